# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the error of a token command, which must show its cause and none of its secrets."""

from __future__ import annotations

import json
import pathlib

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import LoginFailed
from ansible_collections.holdfast.raft.plugins.module_utils._cluster import token_command
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal import key_sources
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.key_parser import token_in

CAUSE = "PUT https://10.0.0.1:8200/v1/auth/ldap/login/administrator2 ConnectionRefusedError"


def error_of(*command: str) -> str:
    with pytest.raises(LoginFailed) as caught:
        token_command.read(command)
    return str(caught.value)


def test_the_error_names_the_variable_the_script_and_its_failure(tmp_path: pathlib.Path) -> None:
    script = tmp_path / "login.sh"
    script.write_text(f"printf '\\033[31mError:\\033[0m\\n\\n{CAUSE}\\n' >&2; exit 2")
    error = error_of("sh", str(script), "tr0ub4dor")
    assert error.startswith(f"holdfast_token_command (sh {script}) failed with status 2: Error: {CAUSE}. ")
    assert "tr0ub4dor" not in error


@pytest.mark.parametrize(
    ("script", "secret"),
    [
        ("set -x; false tr0ub4dor", "tr0ub4dor"),
        ("echo tr0ub4dor", "tr0ub4dor"),
        ("echo \"Command ['bao', 'password=tr0ub4dor'] failed\" >&2", "tr0ub4dor"),
        ("echo 'LDAP_PASSWORD=\"correct horse\"' >&2", "horse"),
        ("""echo '{"secret_id": "correct horse"}' >&2""", "horse"),
        ("echo 'bind password: tr0ub4dor' >&2", "tr0ub4dor"),
        ("echo 'login --password tr0ub4dor failed' >&2", "tr0ub4dor"),
        ("echo \"Command ['login', '--password', 'correct horse'] failed\" >&2", "horse"),
        ("echo 'no answer from https://ann:tr0ub4dor@proxy:3128/' >&2", "tr0ub4dor"),
        ("echo '> Authorization: Basic YW5uOnB3' >&2", "YW5uOnB3"),
        ("echo s.abcdefghijklmnopqrstuvwx >&2", "abcdefgh"),
        ("echo hvs.CAESIabcdefghijklmnopqrstuvwx >&2", "abcdefgh"),
        ("echo 0a1b2c3d-0a1b-0a1b-0a1b-0a1b2c3d4e5f >&2", "0a1b"),
        ("echo eyJhbGciOiJSUzI1NiIsInR5cCI6.eyJzdWIiOiIxMjM0NTY3ODkw >&2", "eyJ"),
        ("echo 4jYbl2CBIv6SpkKj6Hos9iD32k5R/GkLzlosrrq+JgOm >&2", "GkLz"),
    ],
)
def test_the_error_has_no_credential(script: str, secret: str) -> None:
    error = error_of("sh", "-c", f"{script}; echo '{CAUSE}' >&2; exit 1")
    assert CAUSE in error
    assert secret not in error


@pytest.mark.parametrize("argument", ["tr0ub4dor", "--pw=tr0ub4dor"])
def test_the_error_has_no_argument_that_the_command_repeats(argument: str) -> None:
    error = error_of("sh", "-c", 'echo "unknown: $0 ${0#*=}" >&2; exit 2', argument)
    assert "unknown:" in error
    assert "tr0ub4dor" not in error


def test_a_variable_in_place_of_the_program_is_masked() -> None:
    assert "tr0ub4dor" not in error_of("LDAP_PASSWORD=tr0ub4dor", "login")


def test_the_error_of_the_key_store_names_its_variable_and_quotes_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    command = ["sh", "-c", "echo 'cannot index string (\"4jYbl2CBIv...)' >&2; exit 5"]
    monkeypatch.setenv(token_command.KEY_STORE, json.dumps(command))
    error = error_of(*command)
    assert error.startswith("holdfast_shares_command (sh) failed with status 5. ")
    assert "4jYbl" not in error
    assert error_of("false").startswith("holdfast_token_command (false)")


def test_a_long_error_output_is_cut_at_its_beginning() -> None:
    error = error_of("sh", "-c", f"seq 100000 >&2; echo '{CAUSE}' >&2; exit 1")
    assert CAUSE in error
    assert len(error) < 700


@pytest.mark.parametrize("output", ["", "null", "null\nnull", '{"errors": ["denied"]}', '{"auth": null}', "two words"])
def test_an_output_without_a_token_is_a_failure(output: str) -> None:
    assert "contains no token" in error_of("sh", "-c", f"echo '{output}'")


def test_null_in_a_file_is_no_token() -> None:
    assert token_in(b"null\n") is None
    assert token_in(b"VAULT_TOKEN=null\n") is None


def test_a_missing_program_is_named() -> None:
    assert "(/no/such) cannot be started: No such file" in error_of("/no/such")


def test_a_timeout_shows_what_the_command_was_waiting_for(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(key_sources, "COMMAND_TIMEOUT", 1)
    assert "timed out after 1 s: waiting" in error_of("sh", "-c", "echo waiting >&2; exec sleep 60")
