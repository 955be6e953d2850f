# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests with the OpenBao or Vault command line, and checks that holdfast's command line prints the same output."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import re
import subprocess
import sys

import pytest
from tests.client.ways import SECRET, Cluster, Way, fresh, role, user
from tests.integration.harness import Server

PROGRAM = os.environ.get("BAO_BIN") or os.environ.get("VAULT_BIN", "")
pytestmark = pytest.mark.skipif(
    not PROGRAM, reason="neither BAO_BIN nor VAULT_BIN names the program of an OpenBao or a Vault"
)


@dataclasses.dataclass(frozen=True)
class Shell:
    """A shell that runs commands against one server."""

    environment: dict[str, str]
    server: Server
    token: str = ""
    program: tuple[str, ...] = (PROGRAM,)

    def run(self, line: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        environment = {**self.environment, "VAULT_ADDR": self.server.address, "VAULT_DISABLE_REDIRECTS": "true"}
        environment.update({"VAULT_TOKEN": self.token} if self.token else {})
        command = [*self.program, *line.split()]
        return subprocess.run(
            command, env=environment, input=stdin, capture_output=True, text=True, timeout=120, check=False
        )

    def __call__(self, line: str, stdin: str = "") -> str:
        """Run a command that must succeed, and return its output."""
        done = self.run(line, stdin)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def refused(self, line: str, stdin: str = "") -> str:
        """Run a command that the server must reject, and return its error message."""
        done = self.run(line, stdin)
        assert done.returncode == 2, done.stdout + done.stderr
        return done.stderr


def test_userpass_login_and_management(way: Way, environment: dict[str, str]) -> None:
    path, admin = fresh(), Shell(environment, way.first, way.cluster.token)
    admin(f"auth enable -path={path} -description=People userpass")
    admin(f"auth tune -default-lease-ttl=10m -max-lease-ttl=1h -user-lockout-threshold=2 {path}")
    admin(f"write auth/{path}/users/ann password=- token_policies=app", "secret")
    login = f"login -method=userpass -path={path} username=ann password=-"
    assert re.search(r"token_duration +10m\n", Shell(environment, way.first)(login, "secret"))

    server = way.then()
    admin, ann = Shell(environment, server, way.cluster.token), Shell(environment, server)
    assert ann("kv get -field=password secret/app") == SECRET["password"]
    assert re.search(rf"{path}/ +userpass +auth_userpass_\w+ +600 +3600 .* People ", admin("auth list -detailed"))
    assert json.loads(admin(f"list -format=json auth/{path}/users")) == ["ann"]
    ann(login, "secret")
    assert re.search(r"token_duration +20m\n", ann("token renew -increment=20m"))
    for _turn in range(2):
        assert "invalid username or password" in ann.refused(login, "wrong")
    assert "permission denied" in ann.refused(login, "secret")
    admin(f"auth disable {path}")
    assert path not in admin("auth list")
    assert "Code: 403" in ann.refused("token lookup")


def test_approle_with_a_wrapped_secret_id(way: Way, environment: dict[str, str]) -> None:
    path, admin = fresh(), Shell(environment, way.first, way.cluster.token)
    admin(f"auth enable -path={path} approle")
    admin(f"write auth/{path}/role/web token_policies=app token_ttl=20m secret_id_num_uses=1")
    role_id = admin(f"read -field=role_id auth/{path}/role/web/role-id")
    wrapped = admin(f"write -f -wrap-ttl=10m -field=wrapping_token auth/{path}/role/web/secret-id")
    read = admin("read -wrap-ttl=10m -field=wrapping_token secret/data/app")

    server = way.then()
    admin, machine = Shell(environment, server, way.cluster.token), Shell(environment, server)
    assert (
        machine(f"write -field=creation_path sys/wrapping/lookup token={wrapped}") == f"auth/{path}/role/web/secret-id"
    )
    secret_id = machine(f"unwrap -field=secret_id {wrapped}")
    assert "wrapping token is not valid or does not exist" in machine.refused(f"unwrap {wrapped}")
    assert len(json.loads(admin(f"list -format=json auth/{path}/role/web/secret-id"))) == 1
    login = f"write -field=token auth/{path}/login role_id={role_id} secret_id={secret_id}"
    assert Shell(environment, server, machine(login))("kv get -field=password secret/app") == SECRET["password"]
    assert "invalid role or secret ID" in machine.refused(login)
    assert json.loads(admin(f"unwrap -format=json {read}"))["data"]["data"] == SECRET


def test_an_audit_device_logs_requests_with_hashed_secrets(
    way: Way, environment: dict[str, str], tmp_path: pathlib.Path
) -> None:
    path, log, admin = fresh(), tmp_path / "audit.log", Shell(environment, way.first, way.cluster.token)
    admin(f"audit enable -path={path} file file_path={log}")

    admin = Shell(environment, way.then(), way.cluster.token)
    assert re.search(rf"{path}/ +file .*file_path={re.escape(str(log))}", admin("audit list -detailed"))
    hashed = admin(f"write -field=hash sys/audit-hash/{path} input={SECRET['password']}")
    admin("kv get secret/app")
    admin("unwrap " + admin("read -wrap-ttl=1m -field=wrapping_token secret/data/app"))
    entries = [json.loads(line) for line in log.read_text().splitlines()]
    read = next(
        entry for entry in entries if (entry["type"], entry["request"].get("path")) == ("response", "secret/data/app")
    )
    assert read["response"]["data"]["data"] == {"password": hashed}
    assert any(entry["request"].get("path") == "sys/wrapping/unwrap" for entry in entries)
    assert SECRET["password"] not in log.read_text()
    assert way.cluster.token not in log.read_text()
    admin(f"audit disable {path}")
    assert path not in admin.run("audit list").stdout


def test_metrics_are_readable_only_with_a_token(way: Way, environment: dict[str, str]) -> None:
    server = way.then()
    admin = Shell(environment, server, way.cluster.token)
    gauges = json.loads(admin("read -format=json sys/metrics"))["data"]["Gauges"]
    assert any(gauge["Name"].startswith("vault.") for gauge in gauges)
    assert re.search(
        r"(?m)^vault_core_unsealed(\{.*\})? 1(\.0)?$", admin("read -format=raw sys/metrics format=prometheus")
    )
    assert "Code: 403" in Shell(environment, server).refused("read sys/metrics")


def test_holdfast_prints_what_bao_prints(three: Cluster, environment: dict[str, str]) -> None:
    three.mend()
    root = three.root()
    (name, machine), ann = role(root), user(root, token_ttl="1h")
    theirs = Shell(environment, three.leader(), three.token)
    ours = dataclasses.replace(theirs, program=(sys.executable, "-m", "holdfast"))

    def shapes(*lines: str) -> list[list[str]]:
        """Return each program's output, normalised for random values and Go's map ordering."""
        made_up = re.compile(r"[\w.-]{24,}$|[0-9]{2}:[0-9:.]+")
        texts = ("".join(shell(line, ann["password"]) for line in lines) for shell in (theirs, ours))
        return [sorted(made_up.sub("…", row) for row in text.splitlines()) for text in texts]

    for lines in (
        ("auth enable -path=same approle", "auth tune -max-lease-ttl=1h same", "auth disable same"),
        ("auth list", "auth list -detailed"),
        (f"login -no-store -field=token_duration -method=userpass username={ann['username']} password=-",),
        (f"write auth/approle/login role_id={machine['role_id']} secret_id={machine['secret_id']}",),
        (f"read auth/approle/role/{name}", f"write -f -wrap-ttl=90s auth/approle/role/{name}/secret-id"),
        (
            "kv get -wrap-ttl=1m secret/app",
            "list -wrap-ttl=1m sys/policies/acl",
            "token create -wrap-ttl=1m",
            "write sys/wrapping/wrap a=b",
        ),
    ):
        expected, found = shapes(*lines)
        assert found == expected
    for path in ("secret/data/app", "sys/policies/acl?list=true"):
        tokens = [
            three.leader().get(path, headers={"X-Vault-Wrap-TTL": "1m"}).json["wrap_info"]["token"]
            for _turn in range(2)
        ]
        assert ours(f"unwrap {tokens[0]}") == theirs(f"unwrap {tokens[1]}")


def test_holdfast_handles_the_engines_as_bao_does(three: Cluster, environment: dict[str, str], pki: str) -> None:
    theirs = Shell(environment, three.standbys()[0], three.token)
    ours = dataclasses.replace(theirs, program=(sys.executable, "-m", "holdfast"))
    for line in (
        "secrets enable ssh",
        "write ssh/config/ca key_type=ed25519",
        "secrets enable transit",
        "write -f transit/keys/a",
    ):
        ours(line)
    serial = ours(f"write -field=serial_number {pki}/issue/web common_name=a.example.com ttl=1h")
    for line in (
        f"patch {pki}/roles/web ttl=2h ou=a ou=b",
        f"write {pki}/revoke serial_number={serial}",
        f"read {pki}/issuer/default",
        f"read {pki}/cert/{serial}",
        f"read -field=ca_chain {pki}/issuer/default",
        f"read -format=raw {pki}/crl/pem",
        f"list {pki}/certs",
        f"list -detailed {pki}/certs",
        f"list -detailed {pki}/issuers",
        "write ssh/roles/a key_type=ca allow_user_certificates=true default_extensions=permit-pty=",
        "read ssh/roles/a",
        "read ssh/config/ca",
        "read -format=raw ssh/public_key",
        "list -detailed ssh/roles",
        "read transit/keys/a",
        "write transit/hmac/a input=YQ==",
    ):
        assert ours(line) == theirs(line), line
    assert "-format=raw" in ours.refused(f"read {pki}/ca/pem")
