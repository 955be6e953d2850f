# SPDX-License-Identifier: GPL-3.0-or-later
"""The checks of a sequence's members, which need more than a client's token."""

from __future__ import annotations

from framework.sequence_servers import Servers
from framework.single_server import shares_in


def check_members(servers: Servers, voters: list[str], seal: str) -> None:
    """Check each server's seal, vote and health, and that the stored keys make a root token."""
    for server in servers.apis().values():
        status = server.request("GET", "sys/seal-status").json()
        assert (status["sealed"], status["type"], status["migration"]) == (False, seal, False), status
    members = servers.members()
    assert members == {host: host in voters for host in servers.hosts}, members
    assert servers.leader().makes_a_root_token(shares_in(servers.controller.shares_file)), "the stored keys are wrong"
    servers.wait_until_healthy()


def check_standby_reads(servers: Servers) -> None:
    """Check that exactly the chosen standbys of OpenBao or Vault answer a read themselves."""
    for host in servers.standbys():
        server = servers.api(host)
        with server.session() as session:
            session.headers["X-Vault-No-Request-Forwarding"] = "true"
            response = session.get(f"{server.url}/v1/sys/mounts", allow_redirects=False, timeout=60)
        expected_status = 200 if host in servers.controller.team.reading_hosts else 307
        assert response.status_code == expected_status, f"{host} responds with {response.status_code}"
