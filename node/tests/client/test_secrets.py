# SPDX-License-Identifier: Apache-2.0
"""Tests of everyday CLI use, starting from an empty server."""

from __future__ import annotations

import json
import shlex
import stat
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from holdfast.cli.main import run

pytestmark = pytest.mark.slow

Call = Callable[..., tuple[int, str, str]]


@pytest.fixture
def call(start_server: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: Any) -> Call:
    """Return a function that runs a command as root on a dev server and returns (exit status, stdout, stderr)."""
    server = start_server("", "-dev", "-dev-listen-address=127.0.0.1:0", "-dev-root-token-id=root")
    for name in ("ADDR", "TOKEN", "FORMAT", "CACERT", "NAMESPACE", "TOKEN_PATH"):
        monkeypatch.delenv(f"VAULT_{name}", raising=False)
        monkeypatch.delenv(f"BAO_{name}", raising=False)
    monkeypatch.setenv("BAO_ADDR", server.address)
    monkeypatch.setenv("BAO_TOKEN", "root")
    monkeypatch.setenv("HOME", str(tmp_path))
    server.expect_output("Root Token")

    def type_in(*arguments: str) -> tuple[int, str, str]:
        status = run(arguments)
        shown = capsys.readouterr()
        return status, shown.out, shown.err

    return type_in


def test_commands_from_runbooks(call: Call) -> None:
    assert call("auth", "list")[1].splitlines()[0].split() == ["Path", "Type", "Accessor", "Description", "Version"]
    assert "token/" in json.loads(call("auth", "list", "-format=json")[1])
    assert call("operator", "key-status")[1].startswith("Key Term            1\nInstall Time        ")
    call("secrets", "enable", "-path=kv", "kv-v2")
    status, shown, _ = call("kv", "put", "-output-curl-string", "kv/a", "k=v'x")
    words = shlex.split(shown)
    assert (status, words[:3], words[-1][-13:]) == (0, ["curl", "-X", "PUT"], "/v1/kv/data/a")
    assert json.loads(words[-2])["data"] == {"k": "v'x"}
    assert '-H "X-Vault-Token: $(holdfast print token)"' in shown
    assert call("kv", "get", "kv/a")[0] == 2  # nothing was sent
    assert "namespace" in call("kv", "list", "-namespace=team", "kv")[2]
    assert "secrets enable -path=none kv-v2" in call("write", "none/a", "k=v")[2]
    assert "secrets enable" not in call("write", "auth/none/login", "k=v")[2]


def test_secrets_with_versions(call: Call) -> None:
    assert call("secrets", "enable", "-path=kv", "kv-v2") == (
        0,
        "Success! Enabled the kv-v2 secrets engine at: kv/\n",
        "",
    )
    status, shown, _ = call("kv", "put", "kv/app", "password=one")
    assert (status, shown.split("\n")[:2]) == (0, ["== Secret Path ==", "kv/data/app"])
    assert call("kv", "put", "-cas=0", "-mount=kv", "app", "password=two")[0] == 2
    assert call("kv", "put", "-cas=1", "-mount=kv", "-field=version", "app", "password=two", "more=x") == (0, "2", "")
    assert (
        "====== Data ======\nKey         Value\n---         -----\nmore        x\npassword    two\n"
        in call("kv", "get", "kv/app")[1]
    )
    assert call("kv", "get", "-field=password", "-version=1", "kv/app")[1] == "one"
    assert call("kv", "patch", "-remove-data=more", "kv/app", "password=three")[0] == 0
    assert json.loads(call("kv", "get", "-format=json", "kv/app")[1])["data"]["data"] == {"password": "three"}
    assert call("kv", "delete", "kv/app") == (0, "Success! Data deleted (if it existed) at: kv/data/app\n", "")
    assert call("kv", "get", "-field=password", "kv/app")[0] == 2
    assert "deletion_time" in call("kv", "get", "kv/app")[1]
    assert call("kv", "undelete", "-versions=3", "kv/app")[0] == 0
    assert call("kv", "get", "-field=password", "kv/app")[1] == "three"
    assert call("kv", "rollback", "-version=1", "kv/app")[0] == 0
    assert call("kv", "get", "-field=password", "kv/app")[1] == "one"
    assert call("kv", "destroy", "-versions=1,2", "kv/app")[0] == 0
    assert call("kv", "rollback", "-version=2", "kv/app")[0] == 2
    assert (
        call("kv", "metadata", "put", "-max-versions=2", "-cas-required=true", "-custom-metadata=a=b", "kv/app")[0] == 0
    )
    assert call("kv", "put", "kv/app", "password=four")[0] == 2
    assert call("kv", "metadata", "patch", "-cas-required=false", "-remove-custom-metadata=a", "kv/app")[0] == 0
    settings = json.loads(call("kv", "metadata", "get", "-format=json", "kv/app")[1])["data"]
    assert (settings["max_versions"], settings["cas_required"], settings["custom_metadata"]) == (2, False, None)
    assert "== Version 4 ==" in call("kv", "metadata", "get", "kv/app")[1]
    assert call("kv", "list", "kv") == (0, "Keys\n----\napp\n", "")
    assert call("kv", "metadata", "delete", "kv/app")[0] == 0
    assert call("kv", "get", "kv/app") == (2, "", "Error: No value found at kv/data/app\n")


def test_a_patch_without_its_capability(call: Call, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Without the patch capability, `bao` falls back to a read followed by a write."""
    (tmp_path / "p.hcl").write_text('path "kv/data/*" {\n  capabilities = ["read", "update"]\n}\n')
    assert call("policy", "write", "p", str(tmp_path / "p.hcl"))[0] == 0
    assert call("secrets", "enable", "-path=kv", "kv-v2")[0] == 0
    assert call("kv", "put", "kv/app", "a=1", "b=2")[0] == 0
    monkeypatch.setenv("BAO_TOKEN", call("token", "create", "-policy=p", "-field=token")[1])
    assert call("kv", "patch", "-method=patch", "kv/app", "b=3")[0] == 2
    assert call("kv", "patch", "-cas=7", "kv/app", "b=3")[0] == 2
    assert call("kv", "patch", "-remove-data=a", "kv/app", "b=3", "c=4")[0] == 0
    assert call("kv", "patch", "-method=rw", "kv/none", "b=3")[0] == 2
    assert json.loads(call("kv", "get", "-format=json", "kv/app")[1])["data"]["data"] == {"b": "3", "c": "4"}


def test_generic_commands_work_on_any_path(call: Call, tmp_path: Path) -> None:
    assert call("secrets", "enable", "-path=one", "-version=1", "kv")[0] == 0
    (tmp_path / "key.pem").write_text("PEM\n")
    assert call("write", "one/a b?", f"key=@{tmp_path}/key.pem", "x=y") == (
        0,
        "Success! Data written to: one/a b?\n",
        "",
    )
    assert call("read", "-field=key", "one/a b?") == (0, "PEM\n", "")
    assert call("kv", "get", "one/a b?")[1].startswith("=== Data ===\n")
    assert call("list", "one") == (0, "Keys\n----\na b?\n", "")
    assert call("write", "one/a")[0] == 1
    assert call("kv", "metadata", "get", "one/a")[0] == 1
    assert call("delete", "one/a b?")[0] == 0
    assert call("read", "one/a b?") == (2, "", "Error: No value found at one/a b?\n")
    assert call("list", "-format=json", "one") == (2, "{}\n", "Error: No value found at one\n")
    assert call("secrets", "tune", "-description=old", "one")[0] == 0
    assert "old" in call("secrets", "list")[1]
    assert "map[version:1]" in call("secrets", "list", "-detailed")[1]
    assert call("kv", "put", "one/a", "k=v")[0] == 0
    assert call("kv", "enable-versioning", "one")[:2] == (0, "Success! Tuned the secrets engine at: one/\n")
    assert call("kv", "get", "-version=1", "-field=k", "one/a")[:2] == (0, "v")
    assert call("secrets", "disable", "one")[0] == 0
    assert "one/" not in json.loads(call("secrets", "list", "-format=json")[1])


def test_moves_and_token_roles(call: Call) -> None:
    call("secrets", "enable", "-path=old", "kv")
    call("kv", "put", "old/a", "k=v")
    assert "Success! Finished moving secrets engine old/ to new/" in call("secrets", "move", "old", "new/")[1]
    assert call("kv", "get", "-field=k", "new/a")[:2] == (0, "v")
    assert 'no matching mount at "old/"' in call("secrets", "move", "old", "other")[2]
    call("auth", "enable", "approle")
    assert "Finished moving auth method auth/approle/ to auth/apps/" in call("auth", "move", "auth/approle", "apps")[1]
    assert call("write", "auth/token/roles/ci", "allowed_policies=build")[0] == 0
    made = json.loads(call("token", "create", "-role=ci", "-format=json")[1])["auth"]
    assert made["policies"] == ["build", "default"]
    assert call("token", "lookup", made["client_token"])[0] == 0
    assert call("token", "revoke", "-mode=path", "auth/token/create/ci")[0] == 0
    assert "bad token" in call("token", "lookup", made["client_token"])[2]


def test_tokens_and_policies(call: Call, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "p.hcl").write_text('path "kv/*" { capabilities = ["read", "list"] }\n')
    assert call("policy", "write", "Reader", f"{tmp_path}/p.hcl") == (0, "Success! Uploaded policy: reader\n", "")
    assert call("policy", "list")[1] == "default\nreader\nroot\n"
    assert call("policy", "read", "reader")[1] == (tmp_path / "p.hcl").read_text()
    status, token, _ = call(
        "token", "create", "-orphan", "-policy=reader", "-ttl=1h", "-metadata=for=tests", "-field=token"
    )
    assert status == 0
    assert call("token", "capabilities", token, "kv/x")[1] == "list, read\n"
    assert call("token", "renew", "-field=token_duration", "-increment=30m", token)[1] == "1800"
    about = json.loads(call("token", "lookup", "-format=json", token)[1])["data"]
    assert (about["orphan"], about["meta"]) == (True, {"for": "tests"})
    monkeypatch.delenv("BAO_TOKEN")
    assert call("login", "-no-print", token) == (0, "", "")
    kept = tmp_path / ".vault-token"
    assert (kept.read_text(), stat.S_IMODE(kept.stat().st_mode)) == (token, 0o600)
    assert call("print", "token")[1] == f"{token}\n"
    assert call("token", "capabilities", "kv/x")[1] == "list, read\n"
    assert call("policy", "list")[0] == 2
    assert call("login", "-no-print", "wrong")[0] == 2
    assert kept.read_text() == token
    monkeypatch.setenv("BAO_TOKEN", "root")
    assert call("token", "revoke", "-accessor", about["accessor"]) == (
        0,
        "Success! Revoked token (if it existed)\n",
        "",
    )
    assert call("token", "lookup", token)[0] == 2
    assert call("token", "revoke")[0] == 1
    assert call("policy", "delete", "reader")[0] == 0
    assert call("policy", "read", "reader") == (2, "", "Error: No policy named: reader\n")


def test_generating_a_new_root_token(cli: Any) -> None:
    keys = json.loads(cli("operator", "init", "-key-shares=2", "-key-threshold=2", "-format=json").stdout)
    for key in keys["unseal_keys_b64"]:
        cli("operator", "unseal", "-", stdin=key)
    root = {"BAO_TOKEN": keys["root_token"]}
    assert "begin with -init" in cli("operator", "generate-root", keys["unseal_keys_b64"][0], **root).stderr
    begun = json.loads(cli("operator", "generate-root", "-init", "-format=json", **root).stdout)
    first = cli("operator", "generate-root", f"-nonce={begun['nonce']}", "-", stdin=keys["unseal_keys_b64"][0], **root)
    assert "Progress    1/2" in first.stdout
    last = cli(
        "operator", "generate-root", "-format=json", f"-nonce={begun['nonce']}", keys["unseal_keys_b64"][1], **root
    )
    encoded = json.loads(last.stdout)["encoded_token"]
    made = cli("operator", "generate-root", f"-decode={encoded}", f"-otp={begun['otp']}", **root).stdout
    assert cli("token", "lookup", "-field=policies", BAO_TOKEN=made).stdout == "[root]"
    assert cli("operator", "generate-root", f"-decode={encoded}", "-otp=short", **root).returncode == 1
    assert cli("operator", "generate-root", "-cancel", **root).returncode == 0
