# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of when the tasks of a run share the output of a token command, on a real server."""

from __future__ import annotations

import pathlib
import typing as t

import pytest
from framework.products import PRODUCTS
from framework.single_server import SingleServer

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import KeyStoreError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster import login
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Settings


@pytest.mark.parametrize("program", PRODUCTS)
def test_the_command_runs_again_only_when_its_token_is_of_no_use(
    program: str, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(login, "CALLS", login.Calls())
    login.CALLS.open()
    printed = tmp_path / "printed"
    command = ["sh", "-c", f"echo >> {tmp_path}/calls; cat {printed}"]

    def offer(**options: t.Any) -> bytes:
        printed.write_text(server.call("auth/token/create", policies=["default"], **options)["auth"]["client_token"])
        return printed.read_bytes()

    def read(needs_token: bool = True) -> bytes | None:
        return login.output_of(command, Settings(user_urls=(server.url,)), needs_token, timeout=0)

    with SingleServer(program, tmp_path) as server:
        first = offer()
        assert read() == first
        limited = offer(num_uses=5)
        assert read() == first
        server.call("auth/token/revoke", token=first.decode())
        assert read() == limited
        last = offer()
        assert read() == last

        server.call("auth/token/revoke", token=last.decode())
        printed.unlink()
        with pytest.raises(KeyStoreError):
            read(needs_token=False)

    login.CALLS.open()
    (tmp_path / "calls").unlink()
    assert [read(needs_token=False), read(needs_token=False)] == [None, None]
    with pytest.raises(KeyStoreError, match="no leader"):
        read()
    assert (tmp_path / "calls").read_text() == "\n"
