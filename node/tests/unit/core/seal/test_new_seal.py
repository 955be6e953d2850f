# SPDX-License-Identifier: Apache-2.0
"""Proof that a new seal type needs only one file, like pocket.py, and one line in the registry."""

from __future__ import annotations

import logging
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from holdfast.api.status import health_status, seal_status
from holdfast.config import load_config
from holdfast.core.seal.configured import ConfiguredSeals
from holdfast.core.snapshot_sealer import CurrentSeal
from holdfast.seals.registry import AUTO
from holdfast.seals.types import AutoSeal
from tests import pocket
from tests.http_stub import reasons, serving
from tests.polling import eventually

NewNode = Callable[..., Any]


@pytest.fixture
def registered(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(AUTO, pocket.KIND, pocket.parse)


def configured(folder: Path, key: str = "07" * 32) -> AutoSeal:
    """Return the seal that the server builds from a `seal "pocket"` block."""
    file = folder / "server.hcl"
    file.write_text(
        f'storage "inmem" {{}}\nlistener "tcp" {{\n tls_disable = 1\n}}\nseal "pocket" {{\n key = "{key}"\n}}\n'
    )
    seal = load_config(file, {}).seal
    assert seal is not None
    return seal


async def started(new_node: NewNode, name: str, seal: AutoSeal | None = None) -> Any:
    node = new_node(name, seals=ConfiguredSeals(seal))
    await node.core.start()
    return node


async def test_a_server_with_the_new_seal_type_auto_unseals(
    registered: None, new_node: NewNode, restart: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: Any
) -> None:
    monkeypatch.setattr("holdfast.core.seal.unseal._RETRY_DELAY_S", 0.01)
    seal: Any = configured(tmp_path)
    node = await started(new_node, "raft1", seal)
    assert seal_status(node.core)["type"] == "pocket"
    status, body = await node.call("PUT", "sys/init", {"secret_shares": 1, "secret_threshold": 1})
    assert (status, body["errors"]) == (
        400,
        ["parameters secret_shares,secret_threshold not applicable to seal type pocket"],
    )
    status, body = await node.call("PUT", "sys/init", {})
    assert (status, body["keys"]) == (200, [])
    await eventually(lambda: not node.core.sealed())
    assert (await node.core.ready()).tokens.salted("s.x"), "also on a standby that has just been unsealed"
    await eventually(node.core.is_active)
    status, found = await node.call("GET", "auth/token/lookup-self", token=body["root_token"])
    assert (status, found.get("errors")) == (200, None)
    await node.core.shutdown()
    assert node.core.sealed()

    caplog.set_level(logging.WARNING)
    seal.away.append("the pocket is away")
    again = await restart(node, seals=ConfiguredSeals(seal))
    await eventually(lambda: "the pocket is away" in caplog.text)
    assert again.core.sealed()
    assert (
        "its seal pocket cannot be used now; the server's log has the reason" in seal_status(again.core)["warnings"][0]
    )
    assert health_status(again.core)["warnings"] == seal_status(again.core)["warnings"]
    seal.away.clear()
    await eventually(lambda: not again.core.sealed())
    assert "warnings" not in seal_status(again.core)
    sealer = CurrentSeal(again.core)
    assert await sealer.seal_open(await sealer.seal_wrap(b"x")) == b"x"

    async with serving(again) as server:
        second = await started(new_node, "raft2", seal)
        assert (await second.call("POST", "sys/storage/raft/join", {"leader_api_addr": server.url}))[0] == 200
        await eventually(lambda: not second.core.sealed())  # no unseal key was entered
        other = await started(new_node, "raft3", configured(tmp_path, "08" * 32))
        status, body = await other.call("POST", "sys/storage/raft/join", {"leader_api_addr": server.url})
        assert (status, "message authentication failed" in body["errors"][0]) == (500, True)
        shares = await started(new_node, "raft4")
        status, body = await shares.call("POST", "sys/storage/raft/join", {"leader_api_addr": server.url})
        assert status == 500
        assert "mismatching seal types between raft leader (pocket) and follower (shamir)" in reasons(caplog)
    for found in (again, second, other, shares):
        await found.core.shutdown()
