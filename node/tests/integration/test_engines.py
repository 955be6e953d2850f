# SPDX-License-Identifier: Apache-2.0
"""PKI, SSH and transit on three servers with an audit device: through a standby, a failover and a restore."""

from __future__ import annotations

import base64
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pytest
from cryptography import x509
from cryptography.x509 import ocsp

from tests.integration.harness import Server, ServerGroup
from tests.polling import wait_for
from tests.unit.engines.test_pki_ocsp import query

pytestmark = pytest.mark.slow

HERE = {"X-Vault-No-Request-Forwarding": "true"}
PLAINTEXT = "cGxhbnRlZC12YWx1ZQ=="


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[ServerGroup]:
    found = ServerGroup(tmp_path, settings={"unsafe_allow_api_audit_creation": True})
    try:
        yield found.build(3)
    finally:
        found.close()


def write(server: Server, path: str, here: bool = False, **body: Any) -> Any:
    answer = server.post(path, body, headers=HERE if here else None)
    assert answer.status in (200, 204), (path, answer.status, answer.body)
    return answer.data if answer.body else None


def revocations(server: Server) -> tuple[int, int]:
    """Return the number of entries in the server's own CRL, and the CRL's number."""
    answer = wait_for(
        lambda: (got := server.get("pki/crl", token="", headers=HERE)).status == 200 and got, "a CRL is served"
    )
    crl = x509.load_der_x509_crl(answer.body)
    return len(crl), crl.extensions.get_extension_for_class(x509.CRLNumber).value.crl_number


def revoke_one(server: Server) -> Any:
    leaf = write(server, "pki/issue/stored", common_name="a")
    write(server, "pki/revoke", serial_number=leaf["serial_number"])
    return leaf


def ocsp_statuses(server: Server, leaf: Any) -> set[str]:
    """Return what the server itself says about a certificate, to a POST and to a GET."""
    der = query(leaf)
    replies = (
        server.post("pki/ocsp", der, token="", headers=HERE),
        server.get(f"pki/ocsp/{quote(base64.b64encode(der), safe='')}", token="", headers=HERE),
    )
    return {ocsp.load_der_ocsp_response(reply.body).certificate_status.name for reply in replies}


def test_keys_and_revocations_are_the_same_on_all_servers(cluster: ServerGroup, tmp_path: Path) -> None:
    leader, log = cluster.leader(), tmp_path / "audit.json"
    standby, other = (server for server in cluster.running() if server is not leader)
    write(standby, "sys/audit/file", type="file", options={"file_path": str(log)})
    for kind in ("pki", "ssh", "transit"):
        write(standby, f"sys/mounts/{kind}", type=kind)
    write(standby, "pki/root/generate/internal", common_name="Root", key_type="ec")
    for name in ("stored", "brief"):
        write(standby, f"pki/roles/{name}", allow_any_name=True, key_type="ec", ttl="1h", no_store=name == "brief")
    public = write(standby, "ssh/config/ca", key_type="ed25519")
    write(standby, "ssh/roles/any", key_type="ca", allow_user_certificates=True, allowed_users="*")
    old = write(standby, "transit/encrypt/app", plaintext=PLAINTEXT)["ciphertext"]

    def serves(server: Server) -> None:
        assert write(server, "transit/decrypt/app", True, ciphertext=old) == {"plaintext": PLAINTEXT}
        assert write(server, "ssh/sign/any", True, valid_principals="ada", **public)["signed_key"]
        assert write(server, "pki/issue/brief", True, common_name="a")["private_key"]
        assert server.get("ssh/public_key", token="", headers=HERE).body.decode() == public["public_key"]

    serves(other)  # It has had no request since the mounts were enabled.
    assert other.post("pki/issue/stored", {"common_name": "a"}, headers=HERE).status == 307
    assert other.get("pki/crl/rotate").status == 200
    assert ocsp_statuses(other, revoke_one(leader)) == {"REVOKED"}
    assert revocations(other)[0] == 1
    snapshot = leader.get("sys/storage/raft/snapshot").body
    for version in range(2, 12):
        write(standby, "transit/keys/app/rotate")
        new = write(other, "transit/encrypt/app", True, plaintext=PLAINTEXT)
        assert new["key_version"] == version
    leaf = revoke_one(standby)
    last = revocations(leader)
    entries = [json.loads(line) for line in log.read_text().splitlines()]
    assert {"pki/crl", "pki/ocsp", "pki/issue/brief", "ssh/sign/any", "transit/decrypt/app"} <= {
        one["request"]["path"] for one in entries
    }
    assert not [one for one in entries if one.get("error")]
    assert not [secret for secret in (PLAINTEXT, "PRIVATE KEY") if secret in log.read_text()]

    leader.kill()
    cluster.leader()
    for server in (standby, other):
        assert revocations(server) == last == (2, last[1])
        assert ocsp_statuses(server, leaf) == {"REVOKED"}
        serves(server)

    assert cluster.leader().post("sys/storage/raft/snapshot", snapshot).status == 204
    for server in (standby, other):
        assert revocations(server)[0] == 1
        assert ocsp_statuses(server, leaf) == {"GOOD"}
        assert server.post("transit/decrypt/app", {"ciphertext": new["ciphertext"]}).status == 400
        serves(server)
    revoke_one(other)
    assert revocations(standby) > last
