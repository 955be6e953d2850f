# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the Bolt reader with files that a real OpenBao or Vault server has written."""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import random
import shutil
import struct
import typing as t

import pytest
import requests

if not os.environ.get("BAO_BIN"):
    pytest.skip(
        "no BAO_BIN names the program of an OpenBao or a Vault: no cluster of it is built", allow_module_level=True
    )

from framework.processes import ServerProcess
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_quorum import bolt
from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_quorum.directory import read_log
from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_quorum.log import (
    Peer,
    RaftLog,
    Unreadable,
)
from ansible_collections.holdfast.raft.plugins.modules import raft_bootstrap
from ansible_collections.holdfast.raft.tests.live.conftest import Bao
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module

PAGE_SIZE = os.sysconf("SC_PAGESIZE")


class Written(t.NamedTuple):
    """The data directory of a killed server, and what the server reported last."""

    data: pathlib.Path
    expected: RaftLog


def started(bao: Bao, name: str, **storage: str) -> tuple[ServerProcess, requests.Session]:
    """Start a cluster of one server with these storage settings and a KV mount."""
    server = bao.add(name)
    server.configuration["storage"]["raft"].update(storage)
    keys = server.home / "init.json"
    run_module(
        raft_bootstrap.main, {"url": server.start().url, "unseal": True, "shares_file": str(keys), "ca_cert": bao.ca}
    )
    session = requests.Session()
    session.headers["X-Vault-Token"] = json.loads(keys.read_text())["root_token"]
    until(lambda: session.get(f"{server.url}/v1/sys/mounts").ok)
    session.post(f"{server.url}/v1/sys/mounts/kv", json={"type": "kv"}).raise_for_status()
    return server, session


def killed(server: ServerProcess, session: requests.Session) -> Written:
    """Kill the server once the reader agrees with it. The server may still write entries of its own."""
    found: list[RaftLog] = []

    def agrees() -> bool:
        state = session.get(f"{server.url}/v1/sys/storage/raft/autopilot/state").json().get("data") or {"servers": {}}
        own = state["servers"].get(server.node_id, {})
        log = read_log(str(server.home / "data"))
        if log and log.position == (own.get("last_term"), own.get("last_index")):
            found.append(log)
        return bool(found)

    until(agrees)
    server.stop()
    assert found[0].members == (Peer(server.node_id, server.cluster_address, True),)
    last = bolt.read(str(server.home / "data"))
    assert last.position >= found[0].position
    return Written(server.home / "data", last)


def entries(data: pathlib.Path) -> list[bytes]:
    with open(data / bolt.LOG, "rb") as stream:
        return [value for _key, value in bolt.Database(stream).bucket(b"logs")]


@pytest.fixture(scope="module")
def large(bao: Bao) -> Written:
    """Provide a log with three levels of pages, whose last entry needs overflow pages."""
    server, session = started(bao, "large")
    for number, size in enumerate([1500] * 400 + [200_000]):
        session.post(f"{server.url}/v1/kv/{number}", json={"v": "x" * size}).raise_for_status()
    return killed(server, session)


@pytest.fixture
def copy(large: Written, tmp_path: pathlib.Path) -> pathlib.Path:
    """Provide a copy of the large log's files, without the unused space at their ends."""
    (tmp_path / "raft").mkdir()
    for name in (bolt.LOG, bolt.STATE):
        data = (large.data / name).read_bytes()
        pages = max(struct.unpack_from("<Q", data, offset + 56)[0] for offset in (0, PAGE_SIZE))
        (tmp_path / name).write_bytes(data[: pages * PAGE_SIZE])
    return tmp_path


def test_every_entry_of_a_large_log_is_found(large: Written) -> None:
    found = entries(large.data)
    assert len(found) == large.expected.position.entry > 400
    assert max(map(len, found)) > 200_000


def test_entries_that_are_not_applied_yet_count(bao: Bao, large: Written, copy: pathlib.Path) -> None:
    """The state of a server that was never initialised stands for one that has applied nothing."""
    empty = bao["empty"]
    empty.stop()
    assert read_log(str(empty.home / "data")) is None
    shutil.copy(empty.home / "data" / bolt.STATE, copy)
    assert bolt.read(str(copy)) == large.expected


def test_an_empty_log_has_the_position_of_its_snapshot(bao: Bao) -> None:
    server, session = started(bao, "compacted", trailing_logs="0", snapshot_threshold="1", snapshot_interval="500ms")

    sizes: list[int] = []

    def is_empty() -> bool:
        with contextlib.suppress(ValueError, struct.error):  # The server is writing.
            sizes.append(len(entries(server.home / "data")))
        return 0 in sizes

    until(is_empty)
    assert killed(server, session).expected.position > (1, 10)


@pytest.mark.parametrize("name", [bolt.LOG, bolt.STATE])
@pytest.mark.parametrize(
    ("damage", "message"),
    [
        (lambda data: b"", "no valid meta page"),
        (lambda data: bytes(2 * PAGE_SIZE) + data[2 * PAGE_SIZE :], "no valid meta page"),
        (lambda data: data[: len(data) // 2], "its end is missing"),
        (lambda data: data[: 2 * PAGE_SIZE].ljust(len(data), b"\0"), r"page \d+ is invalid"),
        (None, "cannot be read: No such file"),
    ],
)
def test_a_damaged_file_is_reported(
    copy: pathlib.Path, name: str, damage: t.Callable[[bytes], bytes] | None, message: str
) -> None:
    if damage:
        (copy / name).write_bytes(damage((copy / name).read_bytes()))
    else:
        (copy / name).unlink()
    with pytest.raises(Unreadable, match=f"{name}.*{message}"):
        read_log(str(copy))


@pytest.mark.parametrize("offset", [0, PAGE_SIZE])
def test_a_torn_meta_page_leaves_the_other_transaction(large: Written, copy: pathlib.Path, offset: int) -> None:
    with open(copy / bolt.LOG, "r+b") as stream:
        os.pwrite(stream.fileno(), b"\xff" * 8, offset + 32)
    assert 0 <= large.expected.position.entry - bolt.read(str(copy)).position.entry < 10


def test_random_damage_never_causes_another_error(copy: pathlib.Path) -> None:
    chance, reported = random.Random(50), 0
    for name in (bolt.LOG, bolt.STATE):
        with open(copy / name, "r+b") as stream:
            for page in range(0, os.path.getsize(copy / name), PAGE_SIZE):
                before = os.pread(stream.fileno(), PAGE_SIZE, page)
                for start in (8, 16, chance.randrange(PAGE_SIZE - 64)):
                    os.pwrite(stream.fileno(), chance.randbytes(64), page + start)
                    try:
                        bolt.read(str(copy))
                    except Unreadable:
                        reported += 1
                    os.pwrite(stream.fileno(), before, page)
    assert reported
