# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that the agent and community.hashi_vault log in with a certificate, through a standby."""

from __future__ import annotations

import json
import os
import pathlib
import subprocess
import sys

import pytest
from tests.cert_logins import ROOT, WEB
from tests.integration.harness import Server, wait_for
from tests.integration.test_cert_logins import cluster, trust, write  # noqa: F401  # pylint: disable=unused-import

AGENT = os.environ.get("VAULT_BIN", "")
COLLECTIONS = os.environ.get("HOLDFAST_CLIENT_COLLECTIONS", "")
CONFIGURATION = """
auto_auth {
  method "cert" {
    config = { name = "web" }
  }
  sink "file" {
    config = { path = "token" }
  }
}
"""


@pytest.fixture
def standby(request: pytest.FixtureRequest, environment: dict[str, str], tmp_path: pathlib.Path) -> Server:
    """Provide a standby, and add its address and a client certificate to `environment`."""
    group = request.getfixturevalue("cluster").build(2)
    leader = group.leader()
    trust(leader, ROOT.pem)
    write(leader, "auth/cert/certs/web", token_ttl="1h")
    server = next(server for server in group.running() if server is not leader)
    environment |= {"VAULT_ADDR": server.address, "VAULT_CACERT": str(group.tls[0])}
    environment |= dict.fromkeys(("VAULT_CLIENT_CERT", "VAULT_CLIENT_KEY"), WEB.write(tmp_path))
    return server


@pytest.mark.skipif(not AGENT, reason="no VAULT_BIN names the program of a Vault")
def test_the_agent_logs_in_and_renews(standby: Server, environment: dict[str, str], tmp_path: pathlib.Path) -> None:
    (tmp_path / "agent.hcl").write_text(CONFIGURATION)
    with subprocess.Popen([AGENT, "agent", "-config=agent.hcl"], cwd=tmp_path, env=environment) as agent:
        try:
            wait_for((tmp_path / "token").exists, "the agent's login")
            token = (tmp_path / "token").read_text()
            wait_for(lambda: "last_renewal" in standby.get("auth/token/lookup-self", token=token).data, "a renewal")
        finally:
            agent.kill()


@pytest.mark.skipif(not COLLECTIONS, reason="no HOLDFAST_CLIENT_COLLECTIONS names a folder with community.hashi_vault")
def test_hashi_vault_logs_in(standby: Server, environment: dict[str, str]) -> None:
    options = {
        "auth_method": "cert",
        "cert_auth_public_key": environment.pop("VAULT_CLIENT_CERT"),
        "cert_auth_private_key": environment.pop("VAULT_CLIENT_KEY"),
        "path": "auth/token/lookup-self",
    }
    module = ["-m", "community.hashi_vault.vault_read", "-a", json.dumps(options)]
    done = subprocess.run(
        [sys.executable, "-m", "ansible", "adhoc", "localhost", *module],
        cwd=environment["HOME"],
        env={**environment, "ANSIBLE_COLLECTIONS_PATH": COLLECTIONS, "ANSIBLE_PIPELINING": "1"},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    assert '"common_name": "web.shop.test"' in done.stdout, done.stdout + done.stderr
