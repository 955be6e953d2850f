# SPDX-License-Identifier: Apache-2.0
"""Snapshot download and upload over HTTP."""

from __future__ import annotations

import asyncio
import hashlib
import io
import random
import tarfile
from collections.abc import Callable, Iterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from holdfast.core.storage_keys import REQUIRED
from holdfast.logical.response import ApiError, StandbyError
from holdfast.seals.types import WrongSealKey
from holdfast.snapshot.archive import SEALED, SUMS, ArchiveReader
from holdfast.snapshot.restore import FOREIGN, MISMATCH, Restorer
from holdfast.snapshot.sealer import Check
from holdfast.state.records import decode_entries
from holdfast.storage.types import Body, Leader, NotLeader, OutcomeUnknown, Server, StorageError
from tests.polling import eventually

ENTRIES = [("core/keyring", b"k"), ("core/seal-config", b"{}"), *((f"logical/{n:04}", bytes(2000)) for n in range(900))]
REAL = Path(__file__).parents[2] / "fixtures" / "openbao-2.6.2.snap"
PATH = "/v1/sys/storage/raft/snapshot"


@dataclass
class Source:
    fail_after: int | None = None
    closed: bool = False
    index: int = 12
    term: int = 2
    servers: tuple[Server, ...] = (Server("n1", "127.0.0.1:8201", True),)
    configuration_index: int = 1
    passes: int = 0

    def entries(self) -> Iterator[tuple[str, bytes]]:
        self.passes += 1
        for number, entry in enumerate(ENTRIES):
            if self.passes == 2 and number == self.fail_after:
                raise OSError("disk error")
            yield entry

    def close(self) -> None:
        self.closed = True


@dataclass
class FakeCluster:
    node_id: str = "n1"
    source: Source = field(default_factory=Source)
    restored: list[tuple[list[tuple[str, bytes]], str, int]] = field(default_factory=list)
    trouble: Exception | None = None
    gate: asyncio.Event | None = None

    def leader(self) -> Leader:
        return Leader("n9", "127.0.0.1:1", "https://leader:8200/")

    def is_leader(self) -> bool:
        return True

    async def open(self) -> Source:
        return self.source

    def fits(self, size: int, entries: int) -> bool:
        return True

    def spare(self) -> int:
        return 1

    async def restore(self, path: Path, sha256: str, size: int, progress: Callable[[str, int, int], None]) -> int:
        progress("replicating", 0, size)
        if self.gate:
            await self.gate.wait()
        if self.trouble:
            raise self.trouble
        data = path.read_bytes()
        assert (hashlib.sha256(data).hexdigest(), len(data)) == (sha256, size)
        assert path.stat().st_mode & 0o777 == 0o600
        with path.open("rb") as file:
            self.restored.append((list(decode_entries(file)), sha256, size))
        return 99


class FakeSealer:
    key = b"A"

    async def seal_wrap(self, data: bytes) -> bytes:
        return self.key + data

    async def seal_open(self, blob: bytes) -> bytes:
        if not blob.startswith(self.key):
            raise ValueError("authentication failed")
        return blob[1:]

    async def watch_keys(self) -> Check:
        async def unchanged() -> list[str]:
            return []

        return unchanged


@dataclass
class Setup:
    running: Any
    cluster: FakeCluster
    connection: Any
    spool: Path


@pytest.fixture
def setup(serve: Any, tmp_path: Path) -> Any:
    @asynccontextmanager
    async def build(**settings: Any) -> Any:
        cluster: Any = FakeCluster()
        spool = tmp_path / "spool"
        async with serve(
            cluster=cluster, snapshots=Restorer(cluster, FakeSealer(), spool, REQUIRED), **settings
        ) as running:
            running.core.answer = lambda request: None
            yield Setup(running, cluster, await running.connect(), spool)

    return build


async def download(setup: Setup) -> bytes:
    answer = await setup.connection.ask("GET", PATH, X_Vault_Token="t")
    assert answer.status == 200
    assert answer.headers["content-type"] == "application/gzip"
    assert answer.headers["content-disposition"] == "attachment"
    body: bytes = answer.body
    return body


async def test_save_and_restore(setup: Any) -> None:
    async with setup() as found:
        data = await download(found)
        assert found.cluster.source.closed
        assert len(found.running.core.saved) == 1
        state: list[bytes] = []
        reader = ArchiveReader(state.append)
        reader.feed(data)
        verified = reader.finish()
        assert verified.sealed == b"A" + verified.sums
        assert (verified.meta.index, verified.meta.term, verified.meta.configuration_index) == (12, 2, 1)
        answer = await found.connection.ask("POST", PATH, data, X_Vault_Token="t")
        assert (answer.status, answer.body) == (204, b"")
        assert found.cluster.restored == [(ENTRIES, verified.state_sha256, verified.state_size)]
        assert list(found.spool.iterdir()) == []
        body = (await found.connection.ask("GET", PATH + "-status")).json()["data"]
        assert (body["stage"], body["index"], body["last_error"]) == ("done", 99, "")
        tokens = {request.token for request in found.running.core.requests}
        assert tokens == {"t", ""}


async def test_the_response_of_a_restore_carries_its_warnings(setup: Any) -> None:
    async with setup() as found:
        data = await download(found)
        found.running.core.warnings = ['policy "q" cannot be read']
        answer = await found.connection.ask("POST", PATH, data, X_Vault_Token="t")
        assert (answer.status, answer.json()["warnings"]) == (200, ['policy "q" cannot be read'])
        body = (await found.connection.ask("GET", PATH + "-status")).json()
        assert (body["data"]["stage"], body["warnings"]) == ("done", ['policy "q" cannot be read'])


async def test_snapshots_are_not_wrapped(setup: Any) -> None:
    async with setup() as found:
        for method in ("GET", "POST"):
            connection = await found.running.connect()
            answer = await connection.ask(method, PATH, b"x" if method == "POST" else None, X_Vault_Wrap_TTL="1h")
            assert answer.status == 400
            assert "cannot be wrapped" in answer.json()["errors"][0]
        assert not found.running.core.requests
        assert not found.cluster.restored


@pytest.mark.parametrize("rest", [b"x: " + b"y" * 1000 + b"\r\n", b"10\r\n" + b"x" * 16 + b"\r\n"])
async def test_a_refused_upload_does_not_go_on_for_ever(setup: Any, rest: bytes, monkeypatch: Any) -> None:
    monkeypatch.setattr("holdfast.http.protocol.DRAIN", (100, 0.2))
    async with setup() as found:
        found.running.core.answer = lambda request: ApiError(403, "permission denied")
        connection = found.connection
        head = f"POST {PATH} HTTP/1.1\r\nHost: t\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nxx\r\n".encode()
        await connection.send(head + (b"0\r\n" if rest[:1] == b"x" else b""))
        assert (await connection.answer()).status == 403
        async with asyncio.timeout(10):
            while not connection.reader.at_eof():
                connection.writer.write(rest)
                try:
                    await connection.writer.drain()
                    await asyncio.wait_for(connection.reader.read(100), 0.001)
                except TimeoutError:
                    continue
                except OSError:
                    break


def resummed(data: bytes, sums: Callable[[list[str]], list[str]], sealed: Callable[[list[str]], list[str]]) -> bytes:
    """Return the archive with the lines of SHA256SUMS and of its sealed copy transformed."""
    members: dict[str, bytes] = {}
    with tarfile.open(fileobj=io.BytesIO(data)) as tar:
        for info in tar:
            members[info.name] = tar.extractfile(info).read()
    lines = members[SUMS].decode().splitlines()
    members[SUMS] = "".join(f"{line}\n" for line in sums(lines)).encode()
    members[SEALED] = b"A" + "".join(f"{line}\n" for line in sealed(lines)).encode()
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w:gz", format=tarfile.USTAR_FORMAT) as tar:
        for name, content in members.items():
            info = tarfile.TarInfo(name)
            info.size = len(content)
            tar.addfile(info, io.BytesIO(content))
    return out.getvalue()


def reverse(lines: list[str]) -> list[str]:
    return lines[::-1]


@pytest.mark.parametrize("sums", [list, reverse])
@pytest.mark.parametrize("sealed", [list, reverse])
async def test_checksum_lines_may_come_in_any_order(setup: Any, sums: Any, sealed: Any) -> None:
    """In about a quarter of OpenBao's archives, the sealed copy orders its lines differently from SHA256SUMS."""
    async with setup() as found:
        data = resummed(await download(found), sums, sealed)
        assert (await found.connection.ask("POST", PATH, data, X_Vault_Token="t")).status == 204
        assert len(found.cluster.restored) == 1


@pytest.mark.parametrize(
    "sealed",
    [
        lambda lines: lines[:1],
        lambda lines: [*lines, lines[0]],
        lambda lines: ["0" * 64 + lines[0][64:], lines[1]],
        lambda lines: [],
    ],
)
async def test_a_sealed_copy_of_other_sums_is_refused(setup: Any, sealed: Any) -> None:
    async with setup() as found:
        data = resummed(await download(found), list, sealed)
        answer = await found.connection.ask("POST", PATH, data)
        assert (answer.status, answer.json()) == (400, {"errors": [MISMATCH]})
        assert found.cluster.restored == []


async def test_the_refusal_names_the_other_seal(setup: Any, monkeypatch: Any) -> None:
    async def other(*_: Any) -> bytes:
        raise WrongSealKey("it was sealed with the key 2025")

    async with setup() as found:
        data = await download(found)
        monkeypatch.setattr(FakeSealer, "seal_open", other)
        answer = await found.connection.ask("POST", PATH, data)
        assert answer.json() == {"errors": [f"{MISMATCH} (it was sealed with the key 2025)"]}
        assert found.cluster.restored == []


async def test_wrong_seal_key(setup: Any, monkeypatch: Any) -> None:
    async with setup() as found:
        data = await download(found)
        monkeypatch.setattr(FakeSealer, "key", b"B")
        answer = await found.connection.ask("POST", PATH, data)
        assert (answer.status, answer.json()) == (400, {"errors": [MISMATCH]})
        assert found.cluster.restored == []
        assert (await found.connection.ask("PUT", PATH + "-force", data)).status == 204
        assert len(found.cluster.restored[0][0]) == len(ENTRIES)


@pytest.mark.parametrize(
    "key",
    ["core/versions/2.6.2", "core/wrapping/jwtkey", "core/mounts", "core/local-mounts", "core/auth", "core/local-auth"],
)
async def test_a_state_of_a_foreign_layout_is_refused(setup: Any, key: str, monkeypatch: Any) -> None:
    """Even a forced restore is refused. It would leave no valid token, so no further restore would be possible."""
    async with setup() as found:
        monkeypatch.setitem(globals(), "ENTRIES", sorted([*ENTRIES, (key, b"x")]))
        for data in (await download(found), REAL.read_bytes()):
            for path in (PATH, PATH + "-force"):
                answer = await found.connection.ask("POST", path, data)
                assert (answer.status, answer.json()) == (400, {"errors": [FOREIGN]})
        assert found.cluster.restored == []
        assert list(found.spool.iterdir()) == []


@pytest.mark.parametrize("kind", ["empty", "garbage", "truncated", "last byte", "no keyring"])
async def test_bad_bodies_change_nothing(setup: Any, kind: str, monkeypatch: Any) -> None:
    async with setup() as found:
        if kind == "no keyring":
            monkeypatch.setitem(globals(), "ENTRIES", ENTRIES[1:])
        data = await download(found)
        bodies = {"empty": b"", "garbage": b"x" * 700, "truncated": data[: len(data) // 2], "last byte": data[:-1]}
        body = bodies.get(kind, data)
        for path in (PATH, PATH + "-force"):
            answer = await found.connection.ask("POST", path, body)
            assert answer.status == 400
            assert answer.json()["errors"][0]
        assert found.cluster.restored == []
        assert list(found.spool.iterdir()) == []
        status = (await found.connection.ask("GET", PATH + "-status")).json()["data"]
        assert status["stage"] == "failed"
        assert status["last_error"] == answer.json()["errors"][0]


async def test_snapshot_endpoints_need_permission(setup: Any) -> None:
    async with setup() as found:
        found.running.core.answer = lambda request: ApiError(403, "permission denied")
        for method, path in (("GET", PATH), ("POST", PATH), ("POST", PATH + "-force"), ("GET", PATH + "-status")):
            answer = await found.connection.ask(method, path, b"x" if method == "POST" else None)
            assert (answer.status, answer.json()) == (403, {"errors": ["permission denied"]})
        assert found.cluster.source.passes == 0
        assert not found.spool.exists()


async def test_a_standby_redirects_when_forwarding_is_declined(setup: Any) -> None:
    async with setup() as found:
        found.running.core.answer = lambda request: StandbyError()
        for method, path in (("GET", PATH), ("POST", PATH), ("POST", PATH + "-force")):
            body = b"x" if method == "POST" else None
            answer = await found.connection.ask(method, path + "?a=b", body, X_Vault_No_Request_Forwarding="1")
            assert (answer.status, answer.headers["location"]) == (307, f"https://leader:8200{path}?a=b")


async def test_a_download_that_fails_breaks_the_connection(setup: Any) -> None:
    async with setup() as found:
        found.cluster.source.fail_after = 600
        await found.connection.send(f"GET {PATH} HTTP/1.1\r\nHost: t\r\n\r\n".encode())
        data = await asyncio.wait_for(found.connection.reader.read(), 5)
        assert data.startswith(b"HTTP/1.1 200")
        assert not data.endswith(b"0\r\n\r\n")
        assert found.cluster.source.closed
        assert found.running.core.saved == []


async def test_a_download_that_fails_at_once_is_a_500(setup: Any) -> None:
    async with setup() as found:

        async def fails() -> Source:
            raise StorageError("raft error when taking snapshot")

        found.cluster.open = fails
        answer = await found.connection.ask("GET", PATH)
        assert (answer.status, answer.json()) == (500, {"errors": ["raft error when taking snapshot"]})


async def test_one_restore_at_a_time_and_progress(setup: Any) -> None:
    async with setup() as found:
        data = await download(found)
        found.cluster.gate = asyncio.Event()
        other = await found.running.connect()
        first = asyncio.create_task(other.ask("POST", PATH, data))
        status: dict[str, Any] = {"stage": ""}
        while status["stage"] != "replicating":
            await asyncio.sleep(0.005)
            status = (await found.connection.ask("GET", PATH + "-status")).json()["data"]
        assert status["total"] > 0
        answer = await found.connection.ask("POST", PATH, data)
        assert answer.status == 400
        assert "running already" in answer.json()["errors"][0]
        found.cluster.gate.set()
        assert (await first).status == 204


async def test_leadership_lost_during_restore(setup: Any) -> None:
    async with setup() as found:
        data = await download(found)
        found.cluster.trouble = NotLeader("lost")
        answer = await found.connection.ask("POST", PATH, data)
        assert (answer.status, answer.json()["errors"][0].startswith("leadership moved while")) == (503, True)
        assert list(found.spool.iterdir()) == []


async def test_an_interrupted_upload(setup: Any) -> None:
    async with setup() as found:
        data = await download(found)
        await found.connection.send(f"POST {PATH} HTTP/1.1\r\nHost: t\r\nContent-Length: {len(data)}\r\n\r\n".encode())
        await found.connection.send(data[:1000])
        found.connection.writer.close()
        restorer = found.running.core.restorer
        await eventually(
            lambda: restorer.status.stage == "failed" and (not list(found.spool.iterdir())), interval=0.005
        )
        assert found.cluster.restored == []
        assert list(found.spool.iterdir()) == []


async def test_unsupported_methods_return_405(setup: Any) -> None:
    async with setup() as found:
        for method, path in (("DELETE", PATH), ("GET", PATH + "-force"), ("POST", PATH + "-status"), ("HEAD", PATH)):
            assert (await found.connection.ask(method, path)).status == 405


@dataclass
class Standby(FakeCluster):
    """A fake cluster in which this node is a standby. `leader_app` handles the forwarded requests."""

    leader_app: Any = None
    lost: list[Exception] = field(default_factory=list)  # errors that the next attempts raise

    def is_leader(self) -> bool:
        return False

    async def forward(self, head: bytes, body: Body, time_left: float | None) -> tuple[bytes, Body]:
        assert (time_left is None) != (b"snapshot-status" in head)
        if self.lost:
            raise self.lost.pop(0)
        answer: tuple[bytes, Body] = await self.leader_app.forwarded(head, body)
        return answer


@asynccontextmanager
async def behind(setup: Any, serve: Any, tmp_path: Path) -> Any:
    """Yield a leader and a connection to one of its standbys."""
    async with setup() as leader:
        cluster: Any = Standby(leader_app=leader.running.app)
        restorer = Restorer(cluster, FakeSealer(), tmp_path / "never", REQUIRED)
        async with serve(cluster=cluster, snapshots=restorer, election_wait=0.05) as standby:
            standby.core.answer = lambda request: StandbyError()
            yield leader, Setup(standby, cluster, await standby.connect(), tmp_path / "never")


async def test_a_standby_streams_both_ways(setup: Any, serve: Any, tmp_path: Path) -> None:
    async with behind(setup, serve, tmp_path) as (leader, standby):
        data = await download(standby)
        assert leader.cluster.source.closed
        answer = await standby.connection.ask("POST", PATH, data, X_Vault_Token="t")
        assert (answer.status, answer.body) == (204, b"")
        assert [restored[0] for restored in leader.cluster.restored] == [ENTRIES]
        status = (await standby.connection.ask("GET", PATH + "-status")).json()
        assert status["data"]["stage"] == "done"
        answer = await standby.connection.ask("POST", PATH + "-force", data[:-1], X_Vault_Token="t")
        assert (answer.status, answer.headers["content-type"]) == (400, "application/json")
        assert {request.forwarded for request in leader.running.core.requests} == {True}
        assert not (tmp_path / "never").exists()


async def test_a_standby_relays_the_errors_of_the_leader(setup: Any, serve: Any, tmp_path: Path) -> None:
    async with behind(setup, serve, tmp_path) as (leader, standby):
        leader.running.core.answer = lambda request: ApiError(403, "permission denied")
        for method, path in (("GET", PATH), ("POST", PATH), ("POST", PATH + "-force"), ("GET", PATH + "-status")):
            answer = await standby.connection.ask(method, path, b"x" * 100_000 if method == "POST" else None)
            assert (answer.status, answer.json()) == (403, {"errors": ["permission denied"]})
        for method, path in (("DELETE", PATH), ("GET", PATH + "-force")):
            assert (await standby.connection.ask(method, path)).status == 405
        head = f"POST {PATH} HTTP/1.1\r\nHost: t\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nxx\r\n"
        await standby.connection.send(head.encode())  # and no end of the body
        assert (await standby.connection.answer()).status == 403


async def test_a_broken_download_does_not_look_complete_behind_a_standby(
    setup: Any, serve: Any, tmp_path: Path
) -> None:
    async with behind(setup, serve, tmp_path) as (leader, standby):
        leader.cluster.source.fail_after = 600
        await standby.connection.send(f"GET {PATH} HTTP/1.1\r\nHost: t\r\n\r\n".encode())
        data = await asyncio.wait_for(standby.connection.reader.read(), 5)
        assert data.startswith(b"HTTP/1.1 200")
        assert not data.endswith(b"0\r\n\r\n")
        assert leader.cluster.source.closed


async def test_which_requests_are_retried_when_the_leader_is_lost(setup: Any, serve: Any, tmp_path: Path) -> None:
    async with behind(setup, serve, tmp_path) as (leader, standby):
        standby.cluster.lost = [OutcomeUnknown("leadership moved to n3"), NotLeader("not leader")]
        data = await download(standby)
        standby.cluster.lost = [NotLeader("no leader is known")]
        assert (await standby.connection.ask("POST", PATH, data)).status == 204
        standby.cluster.lost = [OutcomeUnknown("leadership moved to n3")]
        answer = await standby.connection.ask("POST", PATH, data)
        assert (answer.status, "is unknown" in answer.json()["errors"][0]) == (500, True)
        leader.cluster.trouble = NotLeader("lost")
        connection = await standby.running.connect()
        answer = await connection.ask("POST", PATH, data)
        assert (answer.status, "nothing was changed" in answer.json()["errors"][0]) == (503, True)


async def test_a_download_stops_when_its_client_disconnects(
    setup: Any, serve: Any, tmp_path: Path, monkeypatch: Any
) -> None:
    monkeypatch.setitem(globals(), "ENTRIES", [(f"{n:06}", random.randbytes(4000)) for n in range(8000)])
    async with behind(setup, serve, tmp_path) as (leader, standby):
        for found in (leader, standby):
            leader.cluster.source.closed = False
            connection = await found.running.connect()
            await connection.send(f"GET {PATH} HTTP/1.1\r\nHost: t\r\n\r\n".encode())
            await connection.reader.readexactly(100_000)
            assert not leader.cluster.source.closed
            connection.writer.transport.abort()
            await eventually(lambda: leader.cluster.source.closed)
        assert leader.running.core.saved == []


@dataclass
class Endless(Source):
    read: int = 0

    def entries(self) -> Iterator[tuple[str, bytes]]:
        while True:
            self.read += 1
            yield f"logical/{self.read:09}", b"x"


@pytest.mark.real_clock  # The endless downloads never leave the loop idle.
async def test_a_disconnect_before_the_first_byte_stops_the_download(setup: Any) -> None:
    """Otherwise abandoned downloads would occupy the threads that policy parsing and Raft snapshots need."""
    async with setup() as s:
        sources = [Endless() for _ in range(40)]
        waiting = iter(sources)

        async def open_next() -> Source:
            return next(waiting)

        s.cluster.open = open_next
        connections = [await s.running.connect() for _ in sources]
        for connection in connections:
            await connection.send(f"GET {PATH} HTTP/1.1\r\nHost: t\r\n\r\n".encode())
        await asyncio.wait_for(asyncio.to_thread(lambda: None), 5)
        for connection in connections:
            connection.writer.close()
        await eventually(lambda: all(source.closed for source in sources), 20)
        ends = [source.read for source in sources]
        await asyncio.sleep(0.05)
        assert [source.read for source in sources] == ends
