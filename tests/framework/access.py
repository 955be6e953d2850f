# SPDX-License-Identifier: GPL-3.0-or-later
"""The shipped policies and those of the example pipeline on a real server, and tokens that have them."""

from __future__ import annotations

import base64
import json
import re

import yaml
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature

from ansible_collections.holdfast.raft.plugins.modules import snapshot_token, upgrade_rules
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module
from framework import ROOT

EXAMPLE = ROOT / "examples" / "pipeline"
FILES = ROOT / "playbooks" / "files"
ACL = "sys/policies/acl/"


def token_with(server, *policies):
    return server.call("auth/token/create", policies=policies)["auth"]["client_token"]


def example_entries(issuer_key=None):
    """Return the configuration of the example pipeline, with its templates filled in. The key signs the jobs' JWTs."""
    variables = yaml.safe_load((EXAMPLE / "inventory/group_vars/all.yml").read_text())
    key = (issuer_key or ec.generate_private_key(ec.SECP256R1())).public_key()
    pem = key.public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
    variables["ci_issuer"] = {"jwt_validation_pubkeys": [pem.decode().strip()]}

    def filled(template):
        file = re.search(r"policies/[\w-]+\.hcl", template[1])
        return json.dumps((EXAMPLE / file[0]).read_text() if file else variables[template[1]])

    return json.loads(re.sub(r'"\{\{ (.*?) \}\}"', filled, json.dumps(variables["holdfast_config"])))


def ship_policies(server):
    """Do what the playbooks policies and snapshot_schedule do through the API."""
    texts = {path.stem: path.read_text() for path in (FILES / "policies").glob("*.hcl")}
    run_module(snapshot_token.main, server.options(state="role"))
    run_module(snapshot_token.main, server.options(host="n1", policy=texts["snapshot"]))
    texts["members"] += (FILES / "snapshot_role.hcl").read_text()
    added = run_module(upgrade_rules.main, server.options())
    texts["upgrade"] += added["rules"]
    texts["status"] += added["status_rules"]
    for name, text in texts.items():
        server.call(f"{ACL}holdfast-{name}", policy=text)


def signed_token(key, claims):
    """Return a JWT with the algorithm ES256."""

    def encoded(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    text = b".".join(encoded(json.dumps(part).encode()) for part in ({"alg": "ES256"}, claims))
    numbers = decode_dss_signature(key.sign(text, ec.ECDSA(hashes.SHA256())))
    return (text + b"." + encoded(b"".join(number.to_bytes(32, "big") for number in numbers))).decode()
