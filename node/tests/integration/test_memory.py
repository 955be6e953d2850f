# SPDX-License-Identifier: Apache-2.0
"""Tests of which keys a server holds in memory while unsealed and after sealing (docs/reference/security.md)."""

from __future__ import annotations

import asyncio
import io
import re
import tarfile
from collections.abc import Callable
from pathlib import Path

import pytest

from holdfast.barrier import shamir
from holdfast.barrier.barrier import Barrier
from holdfast.barrier.keyring import Keyring
from holdfast.seals.shamir import Shamir
from holdfast.seals.types import UNSEAL_KEYS_KEY, open_root_key
from holdfast.state.records import decode_entries
from holdfast.storage.inmem import InmemStorage
from tests.integration.harness import Server, ServerGroup
from tests.polling import wait_for

pytestmark = [
    pytest.mark.root(reason="only root may read the memory of a server"),
    pytest.mark.usefixtures("new_interpreters"),
]


def secrets(cluster: ServerGroup, snapshot: bytes) -> dict[str, bytes]:
    """Derive from the unseal keys and a snapshot every key that an unsealed server holds."""
    with tarfile.open(fileobj=io.BytesIO(snapshot), mode="r:gz") as archive:
        state = archive.extractfile("state.bin")
        assert state is not None
        entries = dict(decode_entries(io.BytesIO(state.read())))
    kek = shamir.combine([bytes.fromhex(key) for key in cluster.keys[: cluster.threshold]])

    async def read() -> dict[str, bytes]:
        root_key = await open_root_key(Shamir(kek), entries[UNSEAL_KEYS_KEY])
        keyring = Keyring.open(root_key, entries["core/keyring"])
        barrier = Barrier(InmemStorage())
        barrier.open(keyring)
        salt = barrier.decrypt("sys/token/salt", entries["sys/token/salt"])
        return {"KEK": bytes(kek), "root key": bytes(root_key), "data key": bytes(keyring.active.value), "salt": salt}

    return asyncio.run(read())


def copies(server: Server, wanted: dict[str, bytes]) -> dict[str, int]:
    """Count the copies of each secret in the process's writable memory."""
    assert server.process is not None
    found = dict.fromkeys(wanted, 0)
    folder = Path(f"/proc/{server.process.pid}")
    with (folder / "mem").open("rb", buffering=0) as memory:
        for line in (folder / "maps").read_text().splitlines():
            start, end, rights = re.match(r"(\w+)-(\w+) (\S+)", line).groups()
            if not rights.startswith("rw") or line.endswith(("[vvar]", "[vsyscall]")):
                continue
            memory.seek(int(start, 16))
            try:
                region = memory.read(int(end, 16) - int(start, 16))
            except OSError:
                continue
            for name, secret in wanted.items():
                found[name] += region.count(secret)
    return found


def test_no_key_is_left_after_a_seal(make_cluster: Callable[[int], ServerGroup]) -> None:
    cluster = make_cluster(1)
    server = cluster.leader()
    wanted = secrets(cluster, server.get("sys/storage/raft/snapshot").body)
    for _ in range(2):  # the process that has made the keys, and one that was given them
        for _ in range(3):
            assert server.get("sys/storage/raft/snapshot").status == 200
        before = copies(server, wanted)
        assert min(before.values()) >= 1, before
        assert server.post("sys/seal").status == 204
        assert copies(server, wanted) == dict.fromkeys(wanted, 0)
        server.stop()
        server.start()
        cluster.unseal(server)
        wait_for(lambda: server.get("sys/health").status == 200, "it leads")


def test_a_server_cannot_be_dumped(make_cluster: Callable[[int], ServerGroup]) -> None:
    server = make_cluster(1).leader()
    assert server.process is not None
    folder = Path(f"/proc/{server.process.pid}")
    assert re.search(r"Max core file size +0 +0 ", (folder / "limits").read_text())
    assert re.search(r"VmLck:\s+[1-9]", (folder / "status").read_text())
    assert "the memory of keys is locked" in server.log.read_text()


@pytest.mark.parametrize(
    ("disable_mlock", "text"), [(None, "keys may be swapped out"), (True, ""), (False, "cannot be locked")]
)
def test_startup_when_memory_locking_is_not_permitted(tmp_path: Path, disable_mlock: bool | None, text: str) -> None:
    import json

    server = Server(tmp_path / "n1", "n1")
    config = json.loads(server.config.read_text())
    server.config.write_text(
        json.dumps(config if disable_mlock is None else {**config, "disable_mlock": disable_mlock})
    )
    server.wrapper = [
        "setpriv",
        "--bounding-set=-ipc_lock",
        "--inh-caps=-ipc_lock",
        "sh",
        "-c",
        'ulimit -l 0 && exec "$@"',
        "sh",
    ]
    server.launch()
    try:
        wait_for(lambda: server.ended() or server.get("sys/seal-status").status == 200, "it runs or has ended")
        assert server.ended() is (disable_mlock is False)
        log = server.log.read_text()
        assert text in log
        assert ("swapped out" in log) is (disable_mlock is None)
    finally:
        server.kill()
