# SPDX-License-Identifier: Apache-2.0
"""Tests that a failed start or join reports the file or address at fault and leaves no partial state."""

from __future__ import annotations

import asyncio
import os
import shutil
from pathlib import Path
from typing import Any

import pytest

from holdfast.consensus.replica.replica import Replica
from holdfast.consensus.types import WalError
from holdfast.storage.types import Server, StorageError
from tests.polling import eventually


async def test_a_new_server_takes_its_cluster_port_when_it_starts(group: Any) -> None:
    storage = group.storage("n1")
    taken = await asyncio.start_server(lambda _r, _w: None, "127.0.0.1", group.ports["n1"])
    with pytest.raises(
        StorageError, match=rf"cannot listen on the cluster address 127.0.0.1:{group.ports['n1']}: .*in use"
    ):
        await storage.start()
    taken.close()
    await taken.wait_closed()
    await storage.start()
    with pytest.raises(OSError, match="in use"):
        await asyncio.start_server(lambda _r, _w: None, "127.0.0.1", group.ports["n1"])
    await storage.membership.bootstrap(group.identity("n1"))
    await storage.transaction({}, {"a": b"1"})
    await storage.stop()
    free = await asyncio.start_server(lambda _r, _w: None, "127.0.0.1", group.ports["n1"])
    free.close()
    await free.wait_closed()


@pytest.mark.parametrize("error", [WalError("no"), OSError(28, "No space left on device", "x")])
@pytest.mark.parametrize("kind", ["join", "bootstrap"])
async def test_a_first_start_that_fails_leaves_no_state(
    group: Any, monkeypatch: Any, error: Exception, kind: str
) -> None:
    leader = await group.first()
    node_id = "n2" if kind == "join" else "m1"
    storage = group.storage(node_id)
    await storage.start()
    servers = [Server(s.node_id, s.address, s.voter) for s in leader.membership.servers()]
    identity = group.identity(node_id)

    async def fails(self: Any, sockets: Any) -> None:
        raise error

    with monkeypatch.context() as patch:
        patch.setattr(Replica, "_start", fails)
        with pytest.raises(StorageError):
            await (
                storage.membership.join(identity, servers) if kind == "join" else storage.membership.bootstrap(identity)
            )
    assert not storage.membership.has_state()
    assert {path.name for path in (group.folder / node_id).iterdir()} <= {"holdfast.lock"}
    if kind == "join":
        await storage.membership.join(identity, servers)
        storage.high_availability.set_eligible(True)
        await leader.membership.add_server(node_id, storage.membership.cluster_addr, False, storage.membership.reads)
        await eventually(lambda: any(s.node_id == node_id and s.voter for s in leader.membership.servers()))
    else:
        await storage.membership.bootstrap(identity)
        await storage.transaction({}, {"a": b"1"})


def replaced(path: Path, text: str | None) -> None:
    path.unlink()
    if text is not None:
        path.write_text(text)


@pytest.mark.parametrize("name", ["node.key", "node.crt", "identity.json"])
@pytest.mark.parametrize(
    "text", [None, "", "rubbish", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"]
)
async def test_damaged_credentials_are_named(group: Any, name: str, text: str | None) -> None:
    storage = await group.first()
    await storage.stop()
    replaced(group.folder / "n1" / "identity" / name, text)
    with pytest.raises(StorageError) as caught:
        await group.storage("n1").start()
    said = str(caught.value)
    assert name in said
    assert "restore" in said
    assert "if not, keep its directory" in said
    assert "PEM lib" not in said


async def test_a_missing_snapshot_file_is_named(group: Any) -> None:
    storage = await group.first()
    await storage.transaction({}, {"a": b"1"})
    storage._life.replica.raft.request_snapshot()
    raft = group.folder / "n1" / "raft"
    await eventually(lambda: storage._life.replica.raft.snapshot)
    await storage.stop()
    name = next(raft.glob("snap-*.state"))
    name.unlink()
    with pytest.raises(StorageError, match=rf"{name.name} cannot be read: No such file.*keep its directory"):
        await group.storage("n1").start()


async def test_a_raft_path_that_is_not_a_directory_is_refused(group: Any) -> None:
    """Otherwise it would be treated as a new server, which anyone may initialise."""
    storage = group.storage("n1")
    storage.settings.path.mkdir()
    (storage.settings.path / "raft").write_text("x")
    with pytest.raises(StorageError, match="raft is not a directory"):
        await storage.start()


async def test_an_identity_without_a_wal_is_not_treated_as_a_new_server(group: Any) -> None:
    """Otherwise anyone could initialise it."""
    storage = await group.first()
    await storage.stop()
    folder = group.folder / "n1"
    shutil.move(folder / "raft", folder / "elsewhere")
    for said in (r"n1/raft is missing: restore it", "has no segments"):
        again = group.storage("n1")
        assert again.membership.has_state()
        with pytest.raises(StorageError, match=rf"{said}.*keep its directory, which may be the only copy"):
            await again.start()
        (folder / "raft").mkdir(exist_ok=True)  # as a mount point is, when nothing is mounted
    (folder / "raft").rmdir()
    shutil.move(folder / "elsewhere", folder / "raft")
    await group.storage("n1").start()


@pytest.mark.parametrize("step", range(13))
@pytest.mark.slow
async def test_a_first_start_interrupted_by_a_power_cut_can_be_repeated(
    group: Any, monkeypatch: pytest.MonkeyPatch, step: int
) -> None:
    """The process dies at one of the points where something becomes durable."""
    storage = group.storage("n1")
    await storage.start()

    class Died(BaseException):
        pass

    left = step

    def counted(real: Any) -> Any:
        def call(*arguments: Any) -> Any:
            nonlocal left
            left -= 1
            if left < 0:
                raise Died
            return real(*arguments)

        return call

    with monkeypatch.context() as patch:
        for name in ("rename", "fsync", "fdatasync"):
            patch.setattr(os, name, counted(getattr(os, name)))
        with pytest.raises(Died):
            await storage.membership.bootstrap(group.identity("n1"))
    await storage.stop()
    again = group.storage("n1")
    await again.start()
    if not again.membership.has_state():
        await again.membership.bootstrap(group.identity("n1"))
    again.high_availability.set_eligible(True)
    await eventually(again.high_availability.is_leader)
    await again.transaction({}, {"a": b"1"})
