# SPDX-License-Identifier: Apache-2.0
"""Tests of auth methods, logins and response wrapping through the CLI, against a standby in a three-server cluster."""

from __future__ import annotations

import json
import os
import pty
import re
import sys
from pathlib import Path

import pytest

from tests.client.ways import SECRET, Cluster, fresh, role, user
from tests.integration.harness import environment

from .conftest import Cli

pytestmark = pytest.mark.slow

WRAPPING = [
    "wrapping_token:",
    "wrapping_accessor:",
    "wrapping_token_ttl:",
    "wrapping_token_creation_time:",
    "wrapping_token_creation_path:",
    "wrapped_accessor:",  # of a token or a secret id
]


@pytest.fixture
def nobody(cluster: Cluster, tmp_path: Path) -> Cli:
    """Return a CLI that has no token."""
    return Cli(environment(BAO_ADDR=cluster.standbys()[0].address, HOME=str(tmp_path)))


@pytest.fixture
def admin(cluster: Cluster, nobody: Cli) -> Cli:
    return Cli(nobody.environ | {"BAO_TOKEN": cluster.token})


def said(cli: Cli, *words: str, stdin: str = "", **environ: str) -> str:
    """Run a command that must succeed and return its output."""
    done = cli(*words, stdin=stdin, **environ)
    assert done.returncode == 0, done.stderr
    return done.stdout


def rows(text: str) -> dict[str, str]:
    """Parse a key-value table into a dictionary."""
    return dict(line.split(None, 1) for line in text.partition("-----\n")[2].splitlines())


def test_an_auth_method_from_enable_to_disable(admin: Cli, cluster: Cluster) -> None:
    path = fresh()
    made = said(admin, "auth", "enable", f"-path={path}", "-description=People", "-max-lease-ttl=2h", "userpass")
    assert made == f"Success! Enabled userpass auth method at: {path}/\n"
    again = admin("auth", "enable", f"-path={path}", "approle")
    assert (again.returncode, again.stdout, "path is already in use" in again.stderr) == (2, "", True)
    flags = ("-default-lease-ttl=10m", "-user-lockout-threshold=2", "-user-lockout-duration=1h")
    more = ("-user-lockout-counter-reset-duration=5m", "-user-lockout-disable=true", "-audit-non-hmac-request-keys=a")
    assert said(admin, "auth", "tune", *flags, *more, path) == f"Success! Tuned the auth method at: {path}/\n"
    said(admin, "auth", "tune", "-user-lockout-disable=false", path)
    tuned = cluster.root().sys.read_auth_method_tuning(path)["data"]
    lockout = [tuned[f"user_lockout_{name}"] for name in ("threshold", "duration", "counter_reset_duration", "disable")]
    assert (lockout, tuned["audit_non_hmac_request_keys"]) == ([2, 3600, 300, False], ["a"])
    head, *lines = (re.split(" {2,}", line) for line in said(admin, "auth", "list", "-detailed").splitlines())
    listed = {line[0]: dict(zip(head, line, strict=True)) for line in lines}
    shown = [listed[f"{path}/"][name] for name in ("Plugin", "Default TTL", "Max TTL", "Description")]
    assert (shown, listed["token/"]["Max TTL"]) == (["userpass", "600", "7200", "People"], "system")
    assert said(admin, "auth", "disable", path) == f"Success! Disabled the auth method (if it existed) at: {path}/\n"
    assert path not in said(admin, "auth", "list")


def test_login_with_a_password(nobody: Cli, cluster: Cluster, tmp_path: Path) -> None:
    ann, kept = user(cluster.root()), tmp_path / ".vault-token"
    login = ("login", "-method=userpass", f"username={ann['username']}", "password=-")
    kept.write_text("s.of-yesterday")
    echoed = nobody(*login, stdin=ann["password"] + "\n")
    assert (
        echoed.returncode,
        "invalid username or password; the password ends with a line break" in echoed.stderr,
    ) == (2, True)
    assert list(rows(said(nobody, *login, "-no-store", "-wrap-ttl=1m", stdin=ann["password"]))) == WRAPPING
    wrapping = said(nobody, *login, "-token-only", "-wrap-ttl=1m", stdin=ann["password"])
    assert cluster.root().sys.unwrap(wrapping)["auth"]["metadata"] == {"username": ann["username"]}
    assert kept.read_text() == "s.of-yesterday"
    shown = rows(said(nobody, *login, stdin=ann["password"], VAULT_WRAP_TTL="1m"))
    assert (shown["token"], shown["token_meta_username"]) == (kept.read_text(), ann["username"])
    assert said(nobody, "kv", "get", "-field=password", "secret/app") == SECRET["password"]
    assert said(nobody, "login", "-token-only", "-wrap-ttl=1m", shown["token"]) == shown["token"]


def test_the_password_is_asked_for_without_echo(nobody: Cli, cluster: Cluster, tmp_path: Path) -> None:
    root, path = cluster.root(), fresh()
    root.sys.enable_auth_method("userpass", path=path)
    ann = user(root, mount_point=path)
    words = ["login", "-method=userpass", f"-path={path}", f"username={ann['username']}"]
    child, terminal = pty.fork()
    if not child:
        os.execve(sys.executable, [sys.executable, "-m", "holdfast", *words], nobody.environ)
    with os.fdopen(terminal, "r+b", buffering=0) as screen:
        seen = b""
        while b"Password (will be hidden): " not in seen:
            seen += screen.read(4096)
        screen.write(f"{ann['password']}\n".encode())
        while b"token_meta_username" not in seen:
            seen += screen.read(4096)
        assert os.waitpid(child, 0)[1] == 0
    assert ann["password"].encode() not in seen
    assert (tmp_path / ".vault-token").read_bytes() in seen


def test_a_locked_user_is_not_told_to_log_in(nobody: Cli, cluster: Cluster) -> None:
    ann = user(cluster.root())
    for _ in range(5):
        cluster.leader().post(f"auth/userpass/login/{ann['username']}", {"password": "wrong"}, token="")
    locked = nobody("login", "-method=userpass", f"username={ann['username']}", "password=-", stdin=ann["password"])
    assert (locked.returncode, "the login is locked after failures" in locked.stderr) == (2, True)
    assert "run holdfast login" not in locked.stderr


def test_a_disabled_entity_is_named_as_a_cause(nobody: Cli, cluster: Cluster) -> None:
    ann, leader = user(cluster.root()), cluster.leader()
    auth = leader.post(f"auth/userpass/login/{ann['username']}", {"password": ann["password"]}, token="").json["auth"]
    assert leader.post(f"identity/entity/id/{auth['entity_id']}", {"disabled": True}).status == 204
    login = nobody("login", "-method=userpass", f"username={ann['username']}", "password=-", stdin=ann["password"])
    for refused in (login, nobody("token", "lookup", BAO_TOKEN=auth["client_token"])):
        assert (refused.returncode, "the entity is disabled" in refused.stderr) == (2, True), refused.stderr


def test_a_machine_logs_in_with_a_wrapped_secret_id(admin: Cli, nobody: Cli, cluster: Cluster) -> None:
    name, login = role(cluster.root(), token_ttl="1h")
    path = f"auth/approle/role/{name}/secret-id"
    shown = rows(said(admin, "write", "-f", "-wrap-ttl=90s", path))
    assert list(shown) == WRAPPING
    assert (shown["wrapping_token_ttl:"], shown["wrapping_token_creation_path:"]) == ("1m30s", path)
    secret_id = said(nobody, "unwrap", "-field=secret_id", "-", stdin=shown["wrapping_token:"] + "\n")
    again = nobody("unwrap", shown["wrapping_token:"])
    assert (again.returncode, "wrapping token is not valid or does not exist" in again.stderr) == (2, True)
    auth = rows(
        said(nobody, "write", "auth/approle/login", f"role_id={login['role_id']}", "secret_id=-", stdin=secret_id)
    )
    assert (auth["token_duration"], auth["token_meta_role_name"]) == ("1h", name)
    assert said(nobody, "kv", "get", "-field=password", "secret/app", BAO_TOKEN=auth["token"]) == SECRET["password"]


@pytest.mark.parametrize(("command", "inside"), [
    ("kv get secret/app", "planted"),
    ("kv put secret/other a=b", "created_time"),
    ("kv patch -method=rw secret/other a=c", "created_time"),
    ("kv rollback -version=1 secret/other", "created_time"),
    ("kv metadata get secret/app", "current_version"),
    ("kv list secret", "Keys\n----\napp\nother\n"),
    ("list sys/policies/acl", "Keys\n----\napp\n"),
    ("read sys/policies/acl/app", "secret/data/app"),
    ("token create -policy=app", '["app" "default"]'),
])  # fmt: skip
def test_commands_with_a_response_can_wrap_it(admin: Cli, cluster: Cluster, command: str, inside: str) -> None:
    cluster.root().secrets.kv.v2.create_or_update_secret("other", {"a": "a"})
    shown = said(admin, *command.split(), BAO_WRAP_TTL="5m")
    assert (list(rows(shown))[:5], inside in shown) == (WRAPPING[:5], False)
    assert inside in said(admin, "unwrap", rows(shown)["wrapping_token:"], BAO_WRAP_TTL="5m")


def test_other_forms_of_wrapping(admin: Cli, nobody: Cli) -> None:
    token = said(admin, "kv", "get", "-wrap-ttl=1m", "-field=wrapping_token", "secret/app")
    assert json.loads(said(nobody, "unwrap", "-format=json", BAO_TOKEN=token))["data"]["data"] == SECRET
    info = json.loads(said(admin, "write", "-format=json", "sys/wrapping/wrap", "a=b"))["wrap_info"]
    assert (info["ttl"], rows(said(admin, "unwrap", info["token"]))) == (300, {"a": "b"})
    assert "app\n" in said(admin, "policy", "list", BAO_WRAP_TTL="5m"), "it has no way to show a wrapped answer"
