# SPDX-License-Identifier: GPL-3.0-or-later
"""Certificate logins on holdfast and on BAO_BIN: their verdicts, their configuration, and moves between the two."""

from __future__ import annotations

import pathlib
import runpy
import time
import types

import pytest
import requests
import yaml
from framework import ROOT
from framework.configurations import entry, settles
from framework.processes import PORTS
from framework.products import IS_VAULT, LIVE, OPENBAO_VERSION, PRODUCTS
from framework.single_server import HOLDFAST, SingleServer
from test_converted_identity import dropped, move
from test_converter import convert, saved

from ansible_collections.holdfast.raft.plugins.modules import config_export, raft_info
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import make_tls
from tools.local_cluster import reserve_ports

cases = types.SimpleNamespace(**runpy.run_path(str(ROOT / "node" / "tests" / "cert_logins.py")))
ROLE = {
    "certificate": cases.ROOT.pem,
    "allowed_common_names": ["web.*", "plain"],
    "allowed_metadata_extensions": ["1.2.3.1", "1.2.3.3", "1.2.3.4"],
    "policies": ["web"],
    "bound_cidrs": ["127.0.0.0/8"],
    "ttl": "1h",
}


class CertServer(SingleServer):
    """A server with a second listener for certificate logins. holdfast's trusts every client of the table."""

    def __init__(self, program: str, home: pathlib.Path) -> None:
        super().__init__(program, home)
        home.mkdir()
        make_tls(home)
        self._tls_port, self._tls_reservation = reserve_ports(PORTS, offsets=(0, 1))
        listener = {
            "address": f"127.0.0.1:{self._tls_port}",
            "tls_cert_file": str(home / "server.pem"),
            "tls_key_file": str(home / "server.key"),
        }
        if program == HOLDFAST:
            self_signed = {row.client for row in cases.TABLE if row.client.issuer is None}
            (home / "clients.pem").write_text("".join(ca.pem for ca in (cases.MIDDLE, cases.OTHER, *self_signed)))
            listener |= {"tls_client_ca_file": str(home / "clients.pem"), "tls_cert_logins": True}
        self.configuration["listener"] = [self.configuration["listener"], {"tcp": listener}]

    def auth(self, client, path="cert/login", token="", **body):
        """Send a request with a client's certificate. Return the response's `auth`, or None if it is refused."""
        with requests.Session() as session:
            session.trust_env = False
            session.verify = str(self.home / "ca.pem")
            session.cert = client.write(self.home)
            url = f"https://127.0.0.1:{self._tls_port}/v1/auth/{path}"
            try:
                return session.post(url, json=body, headers={"X-Vault-Token": token}, timeout=30).json().get("auth")
            except requests.ConnectionError:
                return None

    def renews(self, client, auth) -> bool:
        return bool(self.auth(client, "token/renew-self", auth["client_token"]))


@pytest.fixture
def pair(tmp_path):
    with CertServer(HOLDFAST, tmp_path / "holdfast") as holdfast, CertServer(LIVE, tmp_path / "other") as other:
        yield holdfast, other


def entries_in(export):
    return yaml.safe_load(export.read_text().replace("!unsafe ", ""))["holdfast_config"]


def configure(server):
    server.call("sys/auth/cert", type="cert")
    server.call("auth/cert/config", enable_identity_alias_metadata=True)
    server.call("auth/cert/certs/Web", **ROLE)
    server.call("auth/cert/crls/root", crl=cases.CRL)


@pytest.mark.live
def test_both_products_give_the_same_verdicts_and_responses(pair):
    responses = []
    for server in pair:
        configure(server)
        auth = server.auth(cases.WEB)
        token = server.call("auth/token/lookup", token=auth["client_token"])["data"]
        (alias,) = server.read(f"identity/entity/id/{auth['entity_id']}")["aliases"]
        responses.append(
            {
                **server.read("auth/cert/config"),
                **server.read("auth/cert/certs/web"),
                **server.read("auth/cert/crls/root"),
                "token": [token[name] for name in ("display_name", "meta", "policies", "creation_ttl", "path")],
                "alias": [alias["name"], alias["metadata"]],
            }
        )
        wrong = []
        for number, row in enumerate(cases.TABLE):
            server.call(f"auth/cert/certs/r{number}", **row.role)
            if bool(server.auth(row.client, name=f"r{number}")) != row.accepted:
                wrong.append(row.name)
        assert not wrong, server.program
    actual, expected = responses
    if IS_VAULT:
        del actual["token_strictly_bind_ip"]
        expected = {name: expected[name] for name in actual}
    if OPENBAO_VERSION >= (2, 7, 4):  # It stores only the newer names of these.
        actual = {name: value for name, value in actual.items() if name not in ("bound_cidrs", "policies", "ttl")}
    assert actual == expected


@pytest.mark.live
@pytest.mark.gate
@pytest.mark.parametrize("inward", [True, False])
def test_roles_crls_and_tokens_move(pair, inward):
    old, new = reversed(pair) if inward else pair
    configure(old)
    old.call("auth/cert/crls/plain", crl=cases.ROOT.crl(cases.PLAIN))
    auth = old.auth(cases.WEB)
    if inward:
        old.call("auth/cert/certs/ocsp", certificate=cases.OTHER.pem, ocsp_enabled=True)
    report = move(old, new, auth["client_token"])

    keeps_certificate = not (inward and IS_VAULT)
    consents = {item["name"] for item in report["left_behind"]}
    assert "cert-listener" in consents
    assert ("cert-renewal" not in consents) == keeps_certificate
    assert dropped(report) == ({"auth/cert/certs/ocsp"} if inward else set())
    assert new.renews(cases.WEB, auth) == keeps_certificate
    assert not new.renews(cases.Holder("CN=web.shop.test", cases.ROOT), auth)
    assert new.auth(cases.WEB)["entity_id"] == auth["entity_id"]
    assert not new.auth(cases.PLAIN)
    assert not new.auth(cases.Holder("CN=db", cases.ROOT))
    if inward:
        snapshot, keys = saved(old)
        output = convert(snapshot, "holdfast", keys, "--dry-run", "--leave-behind=auth/cert/").stdout
        assert "you have named it" in output
        assert "cert-listener" not in output


def test_a_declared_method_settles_and_is_exported(server, tmp_path):
    paths = ("auth/cert/config", "auth/cert/certs/web")
    settles(server, entry("sys/auth/cert", type="cert"), entry(paths[0], disable_binding=True), entry(paths[1], **ROLE))
    for revoked in (cases.PLAIN, cases.WEB):
        settles(server, entry("auth/cert/crls/root", crl=cases.ROOT.crl(revoked)))
        assert list(server.read("auth/cert/crls/root")["serials"]) == [str(revoked.certificate.serial_number)]
    server.call(paths[1], allowed_dns_sans=[""])  # This allows nobody, unlike an empty list.
    before = [server.read(path) for path in paths]
    result = run_module(config_export.main, server.options(path=tmp_path / "export.yml"))
    assert "auth/cert/crls/root" in result["left_out"]
    server.call("sys/auth/cert", "DELETE")
    settles(server, *entries_in(tmp_path / "export.yml"))
    assert [server.read(path) for path in paths] == before


def test_a_crl_with_a_url_is_compared_and_exported(server, tmp_path):
    server.call("sys/mounts/pki", type="pki")
    server.call("pki/root/generate/internal", common_name="CA", key_type="ec")
    crl = entry("auth/devices/crls/own", url=f"{server.url}/v1/pki/crl")
    settles(server, entry("sys/auth/devices", type="cert"), crl)
    server.call(crl["path"], url=f"{server.url}/v1/pki/crl/pem")
    settles(server, crl)
    run_module(config_export.main, server.options(path=tmp_path / "export.yml"))
    exported = entries_in(tmp_path / "export.yml")
    assert {"path": crl["path"], "data": crl["data"]} in exported


@pytest.mark.parametrize("program", PRODUCTS)
def test_status_warns_of_an_outdated_crl_or_says_that_it_cannot_tell(program, tmp_path, monkeypatch):
    def status(policy):
        server.call("sys/policies/acl/status", policy=policy)
        token = server.call("auth/token/create", policies=["status"])["auth"]["client_token"]
        result = run_module(raft_info.main, server.options(token=token))
        causes = [finding["cause"] for finding in result["findings"] if finding["rule"] == "login_crl_outdated"]
        return [cause.split()[2] for cause in causes], "\n".join(result["not_checked"])

    with SingleServer(program, tmp_path / "server") as server:
        server.call("sys/mounts/pki", type="pki")
        server.call("pki/root/generate/internal", common_name="CA", key_type="ec")
        server.call("sys/auth/cert", type="cert")
        server.call("sys/auth/empty", type="cert")
        server.call("auth/cert/crls/downloaded", url=f"{server.url}/v1/pki/crl")
        server.call("auth/cert/crls/given", crl=cases.ROOT.crl())
        policy = (ROOT / "playbooks/files/policies/status.hcl").read_text()
        earlier_policy = policy.replace("auth/+/crls/*", "nothing")
        outdated, not_checked = status(policy)
        assert outdated == []
        assert "auth/empty/" not in not_checked

        now = time.time
        monkeypatch.setattr(time, "time", lambda: now() + 4 * 86400)
        if program == HOLDFAST:
            assert status(earlier_policy)[0] == ["auth/cert/crls/downloaded", "auth/cert/crls/given"]
        else:
            assert "auth/cert/crls: the token may not read auth/cert/crls/" in status(earlier_policy)[1]
        outdated, not_checked = status(policy.replace("sys/metrics", "nothing"))
        assert outdated == ["auth/cert/crls/downloaded"]
        assert "the CRL auth/cert/crls/given: the server has not stored" in not_checked
