# SPDX-License-Identifier: GPL-3.0-or-later
"""OCSP requests and `pki health-check` must get the same verdicts from all products."""

from __future__ import annotations

import base64
import json
import subprocess
import urllib.parse

import pytest
import requests
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.x509 import ocsp
from framework.products import LIVE

from ansible_collections.holdfast.raft.tests.live.engines import both

pytestmark = pytest.mark.live


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    with both("pki", tmp_path_factory.mktemp("ocsp")) as pair:
        for server in pair:
            server.call("sys/mounts/pki/tune", max_lease_ttl="87600h")
            server.call("pki/root/generate/internal", common_name="Root", key_type="ec", ttl="87000h")
            server.call("pki/roles/web", allow_any_name=True, key_type="ec", ttl="1h")
        yield pair


def query(leaf, digest=hashes.SHA1):
    certificate, issuer = (
        x509.load_pem_x509_certificate(leaf[name].encode()) for name in ("certificate", "issuing_ca")
    )
    request = ocsp.OCSPRequestBuilder().add_certificate(certificate, issuer, digest()).build()
    return request.public_bytes(serialization.Encoding.DER)


def verdict(server, der, method):
    url = f"{server.url}/v1/pki/ocsp"
    with requests.Session() as session:
        session.trust_env = False
        if method == "GET":
            reply = session.get(f"{url}/{urllib.parse.quote(base64.b64encode(der), safe='')}", timeout=60)
        else:
            reply = session.post(url, der, headers={"Content-Type": "application/ocsp-request"}, timeout=60)
    response = ocsp.load_der_ocsp_response(reply.content)
    if not reply.ok:
        return reply.status_code, reply.headers["Content-Type"], response.response_status
    lifetime = response.next_update_utc and response.next_update_utc - response.this_update_utc
    return response.certificate_status, lifetime, response.signature_algorithm_oid, response.hash_algorithm.name


def verdicts(server):
    server.call("pki/root/generate/internal", common_name="Second", issuer_name="second")
    good, revoked = (server.write("pki/issuer/second/issue/web", common_name="a") for _number in range(2))
    of_default = server.write("pki/issue/web", common_name="a")
    server.call("pki/revoke", serial_number=revoked["serial_number"])
    queries = {
        "good": query(good),
        "revoked": query(revoked, hashes.SHA384),
        "default issuer": query(of_default, hashes.SHA256),
        "unknown issuer": query({**of_default, "issuing_ca": of_default["certificate"]}),
        "damaged": query(good)[:-1],
    }
    changes = (
        ("POST", "issuer/second", {"issuer_name": "second", "revocation_signature_algorithm": "SHA512WithRSAPSS"}),
        ("POST", "config/crl", {"ocsp_disable": True}),
        ("POST", "config/crl", {"ocsp_disable": False, "ocsp_expiry": "0", "disable": True}),
        ("POST", "config/crl", {"ocsp_expiry": "10m", "disable": False}),
        ("POST", "issuer/second", {"issuer_name": "second", "usage": "crl-signing"}),
        ("DELETE", "issuer/second", {}),
    )
    results = {}
    for step, (method, path, body) in enumerate(changes):
        server.call(f"pki/{path}", method, **body)
        for name, der in queries.items():
            results[step, name] = verdict(server, der, "POST")
            if server.program != LIVE or b"//" not in base64.b64encode(der):  # Vault redirects such a path.
                assert verdict(server, der, "GET") == results[step, name]
    return results


def health(server):
    command = [LIVE, "pki", "health-check", "-format=json", "pki"]
    environment = {"VAULT_ADDR": server.url, "VAULT_TOKEN": server.token, "HOME": str(server.home)}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60, check=False)
    assert not done.stderr
    checks = json.loads(done.stdout)
    return done.returncode, {name: {finding["status"] for finding in checks[name] or ()} for name in checks}


def test_the_health_check_has_the_same_findings(servers):
    for server in servers:
        server.call("pki/config/auto-tidy", enabled=True, tidy_cert_store=True)
        server.call("pki/issue/web", common_name="a")
    assert health(servers[0]) == health(servers[1])


def test_the_responders_give_the_same_verdicts(servers):
    assert verdicts(servers[0]) == verdicts(servers[1])
