# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of when the tasks of a run share the output of a token command, on a real server."""

from __future__ import annotations

import json
import pathlib
import typing as t

import pytest
from framework.products import PRODUCTS
from framework.single_server import SingleServer

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import KeyStoreError, LoginFailed
from ansible_collections.holdfast.raft.plugins.module_utils._cluster import login, token_command
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Settings


@pytest.mark.parametrize("program", PRODUCTS)
def test_the_command_runs_again_only_when_its_token_is_of_no_use(
    program: str, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(login, "CALLS", login.Calls())
    login.CALLS.open()
    printed = tmp_path / "printed"
    command = ["sh", "-c", f"echo >> {tmp_path}/calls; cat {printed}"]

    def offer(**options: t.Any) -> str:
        printed.write_text(server.call("auth/token/create", policies=["default"], **options)["auth"]["client_token"])
        return printed.read_text()

    def log_in(needs_token: bool) -> Settings:
        return login.log_in(command, Settings(user_urls=(server.url,)), needs_token, timeout=0)

    def read(needs_token: bool = True) -> str | None:
        return log_in(needs_token).token

    def count_calls() -> int:
        return len((tmp_path / "calls").read_text())

    with SingleServer(program, tmp_path) as server:
        first = offer()
        assert read() == first
        limited = offer(num_uses=5)
        assert read() == first
        server.call("auth/token/revoke", token=first)
        assert read() == limited
        last = offer()
        assert read() == last

        server.call("auth/token/revoke", token=last)
        printed.unlink()
        (tmp_path / "calls").unlink()
        for _task in range(3):  # Each further failure would count towards a lockout.
            settings = log_in(needs_token=False)
            assert settings.token is None
            assert "printed: No such file" in settings.login_error
        with pytest.raises(LoginFailed, match="printed: No such file"):
            read()
        assert count_calls() == 1

        repaired = offer()
        assert read(needs_token=False) is None
        login.CALLS.forget_failures()
        assert read(needs_token=False) == repaired
        printed.unlink()

    login.CALLS.open()
    (tmp_path / "calls").unlink()
    assert [read(needs_token=False), read(needs_token=False)] == [None, None]
    assert not log_in(needs_token=False).login_error  # The missing leader is the cause.
    with pytest.raises(LoginFailed, match="no leader"):
        read()
    assert count_calls() == 1


@pytest.mark.parametrize("program", PRODUCTS)
def test_a_key_store_without_a_root_token_is_no_failed_login(
    program: str, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(login, "CALLS", login.Calls())
    login.CALLS.open()
    store = tmp_path / "store"
    store.write_text('{"keys": ["aa"]}')
    command = ["sh", "-c", f"cat {store}"]
    monkeypatch.setenv(token_command.KEY_STORE, json.dumps(command))
    with SingleServer(program, tmp_path) as server:
        settings = Settings(user_urls=(server.url,))
        assert login.log_in(command, settings, needs_token=False, timeout=0) == settings
        with pytest.raises(KeyStoreError, match="holdfast_shares_command"):
            login.log_in(command, settings, needs_token=True, timeout=0)

        store.write_text('{"keys": ["aa"], "root_token": "s.stored"}')
        assert login.log_in(command, settings, needs_token=True, timeout=0).token == "s.stored"
