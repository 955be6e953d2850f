# SPDX-License-Identifier: Apache-2.0
"""Certificate logins over real TLS connections."""

from __future__ import annotations

import contextlib
import http.client
import json
import signal
import socket
import ssl
from base64 import b64encode
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import hvac
import pytest

from tests.cert_logins import OTHER, ROOT, WEB, Holder
from tests.certificates import issue
from tests.integration.harness import Answer, Server, ServerGroup, environment, run_command
from tests.polling import wait_for

LOGIN = "auth/cert/login"


class Client:
    """A client that opens a connection for each request, and offers to resume its last TLS session."""

    def __init__(self, cluster: ServerGroup, certificate_file: str) -> None:
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.context.load_verify_locations(cluster.tls[0])
        self.context.load_cert_chain(certificate_file)
        self._session = None

    def post(self, server: Server, path: str = LOGIN, token: str = "") -> Answer:
        """Return the response, which has the status 0 if the handshake fails."""
        plain = socket.create_connection(("127.0.0.1", server.api_port), timeout=30)
        with (
            contextlib.suppress(ssl.SSLError, ConnectionError),
            self.context.wrap_socket(plain, server_hostname="127.0.0.1", session=self._session) as stream,
        ):
            connection = http.client.HTTPConnection("127.0.0.1")
            connection.sock = stream
            connection.request("POST", f"/v1/{path}", headers={"X-Vault-Token": token})
            response = connection.getresponse()
            answer = Answer(response.status, response.read())
            self._session = stream.session
            stream.unwrap().close()  # A server forgets a session that was not closed properly.
            return answer
        return Answer(0, b"")


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[ServerGroup]:
    """Provide a group without servers, whose listeners will allow logins with certificates below ROOT."""
    own = issue(tmp_path, "server")
    (tmp_path / "clients.pem").write_text(ROOT.pem)
    group = ServerGroup(tmp_path, (own.cert, own.key), {"unsafe_allow_api_audit_creation": True})
    group.listener = {"tls_client_ca_file": str(tmp_path / "clients.pem"), "tls_cert_logins": True}
    with contextlib.closing(group):
        yield group


def write(server: Server, path: str, **body: Any) -> Any:
    answer = server.post(path, body)
    assert answer.status in (200, 204), answer.body
    return answer.data if answer.body else None


def trust(server: Server, pem: str) -> None:
    write(server, "sys/auth/cert", type="cert")
    write(server, "auth/cert/certs/web", certificate=pem)


@pytest.mark.slow
def test_a_certificate_of_the_clusters_ca_logs_in_until_a_crl_names_it(cluster: ServerGroup, tmp_path: Path) -> None:
    leader = cluster.build(3).leader()
    write(leader, "sys/audit/file", type="file", options={"file_path": str(tmp_path / "audit.log")})
    write(leader, "sys/mounts/pki", type="pki")
    ca = write(leader, "pki/root/generate/internal", common_name="CA", key_type="ec", ttl="9h")["certificate"]
    write(leader, "pki/roles/web", allow_any_name=True, key_type="ec", ttl="1h")
    issued = write(leader, "pki/issue/web", common_name="web.test")
    (tmp_path / "web.pem").write_text(f"{issued['certificate']}\n{issued['private_key']}")
    client = Client(cluster, str(tmp_path / "web.pem"))
    trust(leader, ca)

    def statuses(path: str = LOGIN, token: str = "") -> list[int]:
        return [client.post(server, path, token).status for server in cluster.running()]

    assert statuses() == [0] * 3, "a role must not widen the listener's trust"
    (tmp_path / "clients.pem").write_text(ca)
    for server in cluster.running():
        server.signal(signal.SIGHUP)
    wait_for(lambda: statuses() == [200] * 3, "every server to accept the login")
    token = client.post(leader).json["auth"]["client_token"]

    encoded = b64encode(ssl.PEM_cert_to_DER_cert(issued["certificate"])).decode()
    write(leader, "sys/config/auditing/request-headers/x-holdfast-client-chain")  # Standbys forward audited headers.
    for server in cluster.running():
        answer = server.post(LOGIN, token="", headers={"X-Holdfast-Client-Chain": encoded})
        assert b"no client certificate" in answer.body

    write(leader, "auth/cert/crls/own", crl=leader.get("pki/cert/crl").data["certificate"])
    leader.kill()
    leader = cluster.leader()
    wait_for(lambda: statuses() == [200] * 2, "logins after the failover")
    assert statuses("auth/token/renew-self", token) == [200] * 2
    write(leader, "pki/revoke", serial_number=issued["serial_number"])
    write(leader, "auth/cert/crls/own", crl=leader.get("pki/cert/crl").data["certificate"])
    assert statuses() == statuses("auth/token/renew-self", token) == [400] * 2
    assert b"a CRL names it" in client.post(leader).body

    log = (tmp_path / "audit.log").read_text()
    assert '"common_name":"web.test"' in log
    assert "invalid credentials" in log
    assert token not in log


@pytest.mark.slow
def test_clients_log_in_through_an_intermediate_ca(cluster: ServerGroup, tmp_path: Path) -> None:
    cluster.listener["tls_min_version"] = "tls12"
    server = cluster.build(1).leader()
    trust(server, ROOT.pem)
    file = WEB.write(tmp_path)
    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        client = Client(cluster, file)
        client.context.maximum_version = version
        assert [client.post(server).status for _ in range(3)] == [200] * 3, version

    ca = str(cluster.tls[0])
    library = hvac.Client(server.address, token="", cert=(file, file), verify=ca)
    assert library.auth.cert.login(name="web", cert_pem=file, key_pem=file)["auth"]["renewable"]
    assert library.auth.token.renew_self()

    variables = environment(BAO_ADDR=server.address, BAO_CACERT=ca)
    command = ["login", "-method=cert", "-no-store", "-format=json"]
    assert "needs -client-cert" in run_command(command, variables).stderr
    command.append(f"-client-cert={file}")
    assert json.loads(run_command(command, variables).stdout)["auth"]["metadata"]["cert_name"] == "web"
    assert "invalid certificate" in run_command([*command, "name=other"], variables).stderr


def test_a_listener_without_the_setting_verifies_certificates_but_allows_no_login(
    cluster: ServerGroup, tmp_path: Path
) -> None:
    del cluster.listener["tls_cert_logins"]
    server = cluster.build(1).leader()
    trust(server, ROOT.pem)
    assert b"tls_cert_logins" in Client(cluster, WEB.write(tmp_path)).post(server).body
    assert Client(cluster, Holder("CN=a", OTHER).write(tmp_path)).post(server).status == 0
