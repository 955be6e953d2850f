# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that `vault agent` logs in with AppRole, renews its token and renders a secret, even when servers fail."""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import subprocess
import typing as t

import pytest
from cryptography import x509
from tests.client.ways import SECRET, Way, client, fresh, role, secret_of
from tests.integration.harness import wait_for

PROGRAM = os.environ.get("VAULT_BIN", "")
pytestmark = pytest.mark.skipif(not PROGRAM, reason="no VAULT_BIN names the program of a Vault")
PATIENCE = 180
CONFIGURATION = """
vault { address = "%s" }
auto_auth {
  method "approle" {
    min_backoff = "1s"
    max_backoff = "2s"
    config = {
      role_id_file_path   = "role_id"
      secret_id_file_path = "secret_id"
      %s
    }
  }
  sink "file" {
    config = { path = "token" }
  }
  sink "file" {
    wrap_ttl = "10m"
    config   = { path = "wrapped" }
  }
}
"""
TEMPLATE = """
template_config { static_secret_render_interval = "1s" }
template {
  destination = "out"
  contents    = "{{ with secret `secret/%s` }}{{ .Data.data.password }}{{ end }}"
}
"""
CERTIFICATE = """
template {
  destination = "%s"
  contents    = "{{ with %s `%s/issue/web` `common_name=www.example.com` `ttl=8s` }}{{ %s }}{{ end }}"
}
"""


@contextlib.contextmanager
def agent(
    way: Way, environment: dict[str, str], login: dict[str, str], method: str = "", template: str = ""
) -> t.Iterator[None]:
    """Run an agent in its home directory. It writes its token to the file `token`, and a wrapped copy to `wrapped`."""
    home = pathlib.Path(environment["HOME"])
    for name, value in login.items():
        (home / name).write_text(value)
    # An agent has only one address, so it must not use the server that is killed.
    server = way.cluster.standbys()[0] if way.name == "failover" else way.first
    (home / "agent.hcl").write_text(CONFIGURATION % (server.address, method) + template)
    with (home / "log").open("wb") as log:
        process = subprocess.Popen(
            [PROGRAM, "agent", "-config=agent.hcl"], cwd=home, env=environment, stdout=log, stderr=log
        )
    try:
        yield
        assert process.poll() is None
    finally:
        process.kill()
        process.wait()
        print((home / "log").read_text())


def text(path: pathlib.Path) -> str:
    """Return the content of a file that the agent may not have written yet."""
    return str(wait_for(lambda: path.exists() and path.read_text(), f"the agent has written {path.name}", PATIENCE))


def test_a_template_follows_its_secret_and_the_token_is_renewed(way: Way, environment: dict[str, str]) -> None:
    """The secret ID is wrapped and the agent deletes its file, so later steps must work without it."""
    home, key, root = pathlib.Path(environment["HOME"]), fresh(), way.cluster.root()
    root.sys.create_or_update_acl_policy(key, f'path "secret/data/{key}" {{ capabilities = ["read"] }}')
    root.secrets.kv.v2.create_or_update_secret(key, {"password": "first"})
    name, login = role(root, token_policies=["app", key], token_period="15s")
    login["secret_id"] = root.auth.approle.generate_secret_id(name, wrap_ttl="10m")["wrap_info"]["token"]
    method = f'secret_id_response_wrapping_path = "auth/approle/role/{name}/secret-id"'
    with agent(way, environment, login, method, TEMPLATE % key):
        assert text(home / "out") == "first"
        token, wrapped = text(home / "token"), json.loads(text(home / "wrapped"))
        assert not (home / "secret_id").exists()

        server = way.then()
        root = way.cluster.root(server)
        root.secrets.kv.v2.create_or_update_secret(key, {"password": "second"})
        wait_for(lambda: text(home / "out") == "second", "the file has the new secret", PATIENCE)
        assert client(server, wrapped["token"]).sys.unwrap()["data"] == {"token": token}

        ends: dict[str, set[str]] = {}  # Keyed by token, because the agent logs in again if a renewal fails.

        def renewed() -> bool:
            token = text(home / "token")
            found = server.get("auth/token/lookup-self", token=token)
            ends.setdefault(token, set()).update([found.data["expire_time"]] if found.status == 200 else [])
            return len(ends[token]) > 1

        wait_for(renewed, "the agent has renewed its token", PATIENCE)
        assert secret_of(client(server, text(home / "token"))) == SECRET
        if way.name in ("leader", "standby"):
            assert list(ends) == [token]


def test_the_agent_logs_in_again_when_its_token_expires(way: Way, environment: dict[str, str]) -> None:
    home = pathlib.Path(environment["HOME"])
    _name, login = role(way.cluster.root(), token_ttl="4s", token_max_ttl="8s")
    with agent(way, environment, login):
        text(home / "token")
        server = way.then()
        before = text(home / "token")

        def another() -> bool:
            token = text(home / "token")
            return token != before and server.get("secret/data/app", token=token).data.get("data") == SECRET

        wait_for(another, "the agent has a new token that reads", PATIENCE)
        wait_for(lambda: server.get("secret/data/app", token=before).status == 403, "the earlier token has ended")


def test_the_agent_renews_certificates(way: Way, environment: dict[str, str], pki: str) -> None:
    home, root = pathlib.Path(environment["HOME"]), way.cluster.root()
    root.sys.create_or_update_acl_policy(pki, f'path "{pki}/issue/web" {{ capabilities = ["update"] }}')
    functions = {"secret": ".Data.certificate", "pkiCert": ".Cert"}
    templates = "".join(CERTIFICATE % (name, name, pki, field) for name, field in functions.items())
    with agent(way, environment, role(root, token_policies=[pki])[1], template=templates):
        text(home / "secret")
        server = way.then()
        before = {name: text(home / name) for name in functions}
        wait_for(
            lambda: all(text(home / name) != before[name] for name in functions),
            "both certificates are renewed",
            PATIENCE,
        )
        ca = x509.load_pem_x509_certificate(server.get(f"{pki}/cert/ca").data["certificate"].encode())
        for name in functions:
            x509.load_pem_x509_certificate(text(home / name).encode()).verify_directly_issued_by(ca)
