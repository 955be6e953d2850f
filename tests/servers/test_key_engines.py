# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of PKI, SSH and transit mounts in the configuration, the drill, the diagnosis and a restore.

They use one real server.
"""

from __future__ import annotations

import json
import time

import pytest
import yaml
from ansible.module_utils.basic import AnsibleModule
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from framework import ROOT
from framework.configurations import apply, entry, settles
from framework.products import LIVE, PRODUCTS
from framework.single_server import HOLDFAST, SingleServer

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import ApiError, RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._features.drill.contents import Reader
from ansible_collections.holdfast.raft.plugins.module_utils._host.sandbox.browser import Browser
from ansible_collections.holdfast.raft.plugins.module_utils._http.host_client import Api
from ansible_collections.holdfast.raft.plugins.modules import config_export, raft_info, raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

PAGE = (ROOT / "docs/use/configure.md").read_text()
EXAMPLE = yaml.safe_load(PAGE.partition("## PKI, SSH and transit\n\n```yaml")[2].partition("```")[0])["holdfast_config"]
GENERATE = "pki/root/generate/internal"


class Server(SingleServer):
    def call(self, path, method="POST", **body):
        """Send a request that must succeed, and return the response's data."""
        response = self.request(method, path, body or None)
        assert response.ok, f"{path}: {response.text}"
        return response.text and (response.json()["data"] or response.json()["auth"])

    def root(self, name, ttl="9000h"):
        return self.call(GENERATE, common_name=name, issuer_name=name, key_type="ec", ttl=ttl)

    def token_with(self, rules):
        self.call("sys/policies/acl/limited", policy=rules)
        return self.call("auth/token/create", policies=["limited"])["client_token"]

    def unmount(self):
        for path in ("pki", "ssh", "transit"):
            self.call(f"sys/mounts/{path}", "DELETE")

    def contents(self):
        return Reader(Api(self.url, self.token)).read()


@pytest.fixture(scope="module", params=PRODUCTS)
def running(request, tmp_path_factory):
    with Server(request.param, tmp_path_factory.mktemp("server")) as found:
        yield found


@pytest.fixture
def server(running):
    """Provide a server with the manual's example."""
    running.unmount()
    for one in EXAMPLE:
        running.call(one["path"], **one["data"])
    return running


@pytest.fixture
def said(monkeypatch):
    """Provide the warnings of modules."""
    found = []
    monkeypatch.setattr(AnsibleModule, "warn", lambda _module, text: found.append(text))
    return found


def policy(job):
    return (ROOT / "playbooks" / "files" / "policies" / f"{job}.hcl").read_text()


def test_declared_keys_are_generated_once(server):
    assert not apply(server, *EXAMPLE)["changed"]
    server.unmount()
    assert "PRIVATE KEY" not in json.dumps(settles(server, *EXAMPLE))
    assert not apply(server, *EXAMPLE, resend_write_only=True)["changed"]
    other = entry(GENERATE, common_name="Next", issuer_name="next", key_type="ec")
    for refused, text in (
        (other, "differs in issuer_name, common_name"),
        (entry("ssh/config/ca", key_type="ec"), "differs in key_type"),
        (entry("pki/root/generate/exported", common_name="a"), "keeps the key in the cluster"),
        ({"path": GENERATE, "state": "absent"}, "cannot be absent"),
    ):
        with pytest.raises(ModuleFailed, match=text):
            apply(server, refused)
    (first,) = server.call("pki/issuers", "LIST")["keys"]
    assert apply(server, other, resend=[GENERATE])["changed"]
    assert not apply(server, other)["changed"]
    assert server.call("pki/config/issuers", "GET")["default"] == first


def test_an_export_keeps_settings_that_were_turned_off(server, tmp_path):
    for path, more in (("pki/roles/web", {"key_usage": [], "not_before_duration": 0}), ("pki/config/auto-tidy", {})):
        server.call(
            path, **{name: False for name, value in server.call(path, "GET").items() if isinstance(value, bool)}, **more
        )
    server.call(
        "ssh/roles/now",
        key_type="ca",
        allow_host_certificates=True,
        not_before_duration=0,
        allowed_user_key_lengths={"rsa": [4096]},
    )
    server.call("transit/config/keys", disable_upsert=True)
    paths = [
        "pki/roles/web",
        "ssh/roles/ops",
        "ssh/roles/now",
        "transit/config/keys",
        *(f"pki/config/{name}" for name in ("urls", "crl", "auto-tidy")),
    ]
    before = {path: server.call(path, "GET") for path in paths}
    run_module(config_export.main, server.options(path=tmp_path / "config.yml"))
    text = (tmp_path / "config.yml").read_text()
    assert "PRIVATE KEY" not in text
    assert all(f"# - {path}" in text for path in ("pki/issuer/", "ssh/config/ca", "transit/keys/app"))
    entries = yaml.safe_load(text.replace("!unsafe", ""))["holdfast_config"]
    assert not apply(server, *entries)["changed"]
    server.unmount()
    assert [apply(server, *entries)["changed"] for _run in range(2)] == [True, False]
    for path in paths:  # Vault shows the default hash as 0, or as 256 in a mount without an issuer.
        assert server.call(path, "GET") in (before[path], {**before[path], "signature_bits": 256})
    run_module(config_export.main, server.options(path=tmp_path / "config.yml"))  # The mounts have no keys now.
    assert not server.contents().keys


def test_the_drill_uses_keys_whatever_their_restrictions(server):
    end = server.root("expired", "1s")["expiration"]
    server.root("revoked")
    server.call("pki/issuer/revoked/revoke")
    for kind in ("rsa", "ed25519"):
        server.call(GENERATE, common_name=kind, issuer_name=kind, key_type=kind)
        server.call(f"pki/issuer/{kind}", issuer_name=kind, usage="read-only")
    keyless = server.root("keyless")
    server.call("pki/issuer/keyless", "DELETE")
    server.call(f"pki/key/{keyless['key_id']}", "DELETE")
    server.call("pki/issuers/import/cert", pem_bundle=keyless["certificate"])
    keys = [{"type": kind} for kind in ("chacha20-poly1305", "ed25519", "ecdsa-p256", "rsa-2048")]
    if server.program != HOLDFAST:
        keys += [
            {"derived": True, "convergent_encryption": True},
            {"type": "ed25519", "derived": True},
            {"type": "hmac", "key_size": 32},
        ]
        server.call("transit/wrapping_key", "GET")
        for kind, key in (
            ("rsa-2048", rsa.generate_private_key(65537, 2048)),
            ("ecdsa-p256", ec.generate_private_key(ec.SECP256R1())),
        ):
            pem = key.public_key().public_bytes(
                serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo
            )
            server.call(f"transit/keys/{kind}/import", type=kind, public_key=pem.decode())
    for number, settings in enumerate(keys):
        server.call(f"transit/keys/k{number}", **settings)
    for _version in (2, 3):
        server.call("transit/keys/app/rotate")
    server.call("transit/keys/app/config", min_decryption_version=2, min_encryption_version=3)
    time.sleep(max(0, end + 0.1 - time.time()))
    found = server.contents()
    assert (found.counts["keys"], len(found.proofs)) == (7 + len(keys), 2 + len(keys))
    found.check_kept_in(server.contents())


def test_a_key_that_is_missing_or_replaced_is_noticed(server):
    before = server.contents()
    server.call("transit/keys/app/config", deletion_allowed=True)
    server.call("transit/keys/app", "DELETE")
    with pytest.raises(RaftError, match="missing: the key transit/keys/app"):
        before.check_kept_in(server.contents())
    server.call("transit/keys/app")
    with pytest.raises(RaftError, match="version 1 of the key transit/keys/app cannot be used"):
        before.proofs[0].check(Api(server.url, server.token))


def test_a_broken_ca_fails_the_drill(server, monkeypatch):
    other, request = server.call("pki/keys/generate/internal", key_type="ec")["key_id"], Browser.send

    def with_other_key(api, method, path, body=None):
        if path.endswith("/existing"):
            body = json.dumps({**json.loads(body), "key_ref": other}).encode()
        return request(api, method, path, body)

    def unable_to_sign(api, method, path, body=None):
        if path.startswith("ssh/sign/"):
            raise ApiError("failed", 500, path, ["no key found"])
        return request(api, method, path, body)

    for fault, text in (
        (with_other_key, "pki/issuer/root does not belong to its certificate"),
        (unable_to_sign, "ssh/.* cannot be used"),
    ):
        monkeypatch.setattr(Browser, "send", fault)
        with pytest.raises(RaftError, match=text):
            server.contents()


def test_status_warns_of_cas_and_crls_without_failing(server, monkeypatch):
    def status(rules):
        found = run_module(raft_info.main, server.options(token=server.token_with(rules)))
        return {one["rule"]: one["cause"] for one in found["findings"] if one["severity"] == "warning"}, found[
            "not_checked"
        ]

    server.call("sys/mounts/empty", type="pki")
    server.root("old", "24h")
    assert status(policy("status")) == ({}, [])
    now = time.time
    monkeypatch.setattr(time, "time", lambda: now() + 47 * 3600)
    found, _unchecked = status(policy("status"))
    assert found["ca_expiring"].startswith("the CA pki/issuer/old expired on")
    assert found["crl_expiring"].startswith("the CRL of pki/issuer/root expires on")
    found, (unchecked,) = status(policy("status").replace("sys/mounts", "nothing"))
    assert list(found) == ["controller_clock"]  # Only this test's own clock is ahead.
    assert "may not read sys/mounts" in unchecked


def test_a_restore_names_what_it_undoes(server, said, tmp_path):
    def restore(check, **options):
        said.clear()
        return run_module(
            raft_snapshot.main, server.options(path=tmp_path / "a.snap", state="restored", **options), check
        )

    serials = [server.call("pki/issue/web", common_name="a.example.com")["serial_number"] for _number in range(2)]
    server.call("pki/revoke", serial_number=serials[0])
    server.root("spare")
    server.call("transit/keys/same")
    token = server.token_with(policy("restore"))
    run_module(raft_snapshot.main, server.options(path=tmp_path / "a.snap"))
    assert (restore(True)["undone_revocations"], said) == ({}, [])
    server.call("pki/revoke", serial_number=serials[1])
    for path in ("app/rotate", "app/rotate", "new"):
        server.call(f"transit/keys/{path}")
    assert list(restore(True)["undone_revocations"].values()) == [serials[1:]]
    assert "app may lose versions (no given key decrypts its record), new loses all versions." in " ".join(said)
    server.root("later")
    server.call("pki/issuer/spare/revoke")
    server.call("ssh/config/ca", "DELETE")
    server.call("ssh/config/ca", key_type="ed25519")
    for check in (True, False):
        assert (
            serials[1]
            in restore(check, cluster_shares_file=server.keys, token=token, force=True)["undone_revocations"]["pki/"]
        )
        for text in (
            "transit/: app loses versions 2 to 3, new loses all versions.",
            "later is lost",
            "spare is no longer revoked",
            "CAs in ssh/",
        ):
            assert text in " ".join(said)
    assert not server.call(f"pki/cert/{serials[1]}", "GET")["revocation_time"]
    blind = server.token_with(policy("restore").replace('"read", "update"', '"update"'))
    restore(True, token=blind, backup=False, force=True, take_over=True)
    assert "it is unknown which revocations" in " ".join(said)


if LIVE:  # holdfast has no database engine.

    @pytest.mark.live
    @pytest.mark.parametrize("running", [LIVE], indirect=True, ids=["live"])
    def test_a_restore_names_the_database_passwords_that_it_loses(running, said, tmp_path):
        def connect(name, password):
            url = "postgresql://{{username}}:{{password}}@127.0.0.1:1/postgres"
            account = {"username": name, "password": password, "verify_connection": False}
            body = {"plugin_name": "postgresql-database-plugin", "connection_url": url, **account}
            running.request("POST", f"db/config/{name}", body).raise_for_status()

        running.call("sys/mounts/db", type="database")
        for name in ("billing", "archive"):
            connect(name, "first-password")
        run_module(raft_snapshot.main, running.options(path=tmp_path / "a.snap"))
        connect("billing", "second-password")
        connect("archive", "first-password")
        options = running.options(path=tmp_path / "a.snap", state="restored", cluster_shares_file=running.keys)
        run_module(raft_snapshot.main, options, True)
        running.call("sys/mounts/db", "DELETE")
        assert "passwords in db/: the connection billing." in " ".join(said)
        assert "-password" not in " ".join(said)
