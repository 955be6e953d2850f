# SPDX-License-Identifier: Apache-2.0
"""RaftStorage on real disks and sockets in one process."""

from __future__ import annotations

import asyncio
import hashlib
import json
import shutil
from pathlib import Path
from typing import Any

import msgpack
import pytest

from holdfast.consensus.transport.transport import TransportError
from holdfast.consensus.types import VoteReply
from holdfast.consensus.wal import writer
from holdfast.state.records import encode_entry
from holdfast.storage.member import BackendContext
from holdfast.storage.raft import backend
from holdfast.storage.raft.backend import RaftStorage
from holdfast.storage.registry.raft import RaftConfig
from holdfast.storage.types import (
    ABSENT,
    EntryTooLarge,
    MembershipRefused,
    NoSpace,
    NotLeader,
    OutcomeUnknown,
    PreconditionFailed,
    StorageError,
)
from tests.polling import eventually
from tests.stores import keys_of, value_of, values_of

from .conftest import Group


def followers_answered(leader: RaftStorage) -> bool:
    health = leader._life.replica.watch.health() if leader._life.replica is not None else {}
    return len(health) == 2 and all(server.answered for server in health.values())


async def test_a_new_server_refuses_writes_until_it_is_bootstrapped(group: Group) -> None:
    storage = group.storage("n1")
    await storage.start()
    assert not storage.membership.has_state()
    assert storage.membership.servers() == ()
    assert await storage.get("a") is None
    assert await storage.list("") == []
    with pytest.raises(NotLeader, match="not a member of a cluster yet"):
        await storage.transaction({}, {"a": b"1"})
    await storage.membership.bootstrap(group.identity("n1"))
    assert storage.membership.has_state()
    assert storage.high_availability.is_leader()
    assert [s.node_id for s in storage.membership.servers()] == ["n1"]
    await storage.transaction({}, {"core/keyring": b"k"})
    with pytest.raises(StorageError, match="already has state"):
        await storage.membership.bootstrap(group.identity("n1"))


async def test_an_initialisation_that_never_finished_is_replaced(group: Group) -> None:
    storage = await group.first()
    await storage.membership.bootstrap(group.identity("n1"))
    assert storage.high_availability.is_leader()


async def test_commit_preconditions_and_lists(group: Group) -> None:
    storage = await group.first()
    one = await storage.transaction({}, {"a/b": b"1", "a/c/d": b"2"})
    item = await storage.get("a/b")
    assert item is not None
    assert (item.value, item.version) == (b"1", one)
    two = await storage.transaction({"a/b": one, "new": ABSENT}, {"a/b": b"3"})
    assert two != one
    with pytest.raises(PreconditionFailed, match="a/b has changed"):
        await storage.transaction({"a/b": one}, {"a/b": b"4"}, ["a/c/d"])
    assert await storage.list("a/") == ["b", "c/"]
    assert await keys_of(storage, "a/") == ["a/b", "a/c/d"]
    await storage.read_barrier()
    await storage.transaction({}, {}, ["a/b", "a/never"])
    assert await storage.get("a/b") is None


async def test_of_concurrent_check_and_sets_exactly_one_wins(group: Group) -> None:
    storage = await group.first()
    results = await asyncio.gather(
        *(storage.transaction({"k": ABSENT}, {"k": str(n).encode()}) for n in range(40)), return_exceptions=True
    )
    won = [n for n, r in enumerate(results) if isinstance(r, int)]
    assert len(won) == 1
    item = await storage.get("k")
    assert item is not None
    assert item.value == str(won[0]).encode()
    assert sum(isinstance(r, PreconditionFailed) for r in results) == 39


async def test_everything_is_there_after_a_restart(group: Group) -> None:
    storage = await group.first()
    for number in range(30):
        await storage.transaction({}, {f"k{number}": bytes([number]) * 100})
    term, index = storage.high_availability.term, storage.membership.commit_index
    await storage.stop()
    again = group.storage("n1")
    await again.start()
    assert await again.get("k29") is not None  # applied before `start` returns
    assert (again.high_availability.term, again.membership.commit_index) == (term, index)
    assert not again.high_availability.is_leader()
    again.high_availability.set_eligible(True)
    await eventually(again.high_availability.is_leader)
    assert [await value_of(again, f"k{n}") for n in range(30)] == [bytes([n]) * 100 for n in range(30)]
    assert again.membership.cluster_id() == "cl"


@pytest.mark.parametrize("is_sealed_voter", [True, False], ids=["sealed", "non-voter"])
async def test_a_server_that_cannot_campaign_forgets_a_silent_leader(group: Group, is_sealed_voter: bool) -> None:
    leader = await group.first()
    follower = (await group.join("n2", leader, voter=is_sealed_voter)).high_availability
    follower.set_eligible(not is_sealed_voter)
    await eventually(follower.leader)
    await leader.stop()
    await eventually(lambda: follower.leader() is None)


async def test_too_large(group: Group) -> None:
    storage = await group.first(max_entry_size=1000, max_transaction_size=3000)
    await storage.transaction({}, {"a": bytes(1000)})
    with pytest.raises(EntryTooLarge, match="got 1001 bytes, max: 1000 bytes"):
        await storage.transaction({}, {"a": bytes(1001)})
    with pytest.raises(EntryTooLarge, match="key being too large"):
        await storage.transaction({}, {}, ["k" * 32769])
    with pytest.raises(EntryTooLarge, match="the storage transaction is too large"):
        await storage.transaction({}, {f"b{n}": bytes(900) for n in range(4)})
    assert await storage.list("") == ["a"]


@pytest.mark.parametrize(
    ("options", "most"),
    [({}, 8 << 20), ({"max_entry_size": 1000}, 8 << 20), ({"max_entry_size": 20 << 20}, 160 << 20),
     ({"max_entry_size": 20 << 20, "max_transaction_size": 30 << 20}, 30 << 20)],
)  # fmt: skip
def test_large_values_need_large_transactions(tmp_path: Path, options: Any, most: int) -> None:
    """Values above 8 MiB must be accepted if `max_entry_size` allows them."""
    around = BackendContext((("127.0.0.1", 0),), "127.0.0.1:1", "https://127.0.0.1:2", "1")
    storage = RaftConfig(tmp_path, "n1", **options).open_raft(around)
    assert storage.settings.max_transaction_size == most


async def test_restore_of_a_records_file(group: Group, tmp_path: Path) -> None:
    storage = await group.first()
    await storage.transaction({}, {"old": b"1", "both": b"1"})
    path = tmp_path / "state.bin"
    path.write_bytes(encode_entry("both", b"2") + encode_entry("new/x", b"3"))
    sha = hashlib.sha256(path.read_bytes()).hexdigest()
    steps: list[str] = []
    index = await storage.snapshots.restore(
        path, sha, path.stat().st_size, lambda stage, _done, _total: steps.append(stage)
    )
    assert await values_of(storage) == {"both": b"2", "new/x": b"3"}
    assert (await storage.get("both")).version == index
    assert steps[-1] == "done"
    assert not path.exists()
    await storage.transaction({}, {"after": b"4"})
    await storage.stop()
    again = group.storage("n1")
    await again.start()

    async def snapshot_is_loaded() -> bool:
        return await keys_of(again) == ["after", "both", "new/x"]

    await eventually(snapshot_is_loaded)  # loading the file takes a moment


async def test_state_of_another_node_id_is_refused(group: Group) -> None:
    storage = await group.first()
    await storage.stop()
    other = group.storage("n2", folder="n1")
    with pytest.raises(StorageError, match="belongs to server n1, not to n2: set node_id"):
        await other.start()


async def test_a_journal_beside_another_identity_is_refused(group: Group) -> None:
    """A server with n2's write-ahead log and n1's identity could vote twice."""
    leader = await group.first()
    two = await group.join("n2", leader)
    await two.stop()
    await leader.stop()
    shutil.rmtree(group.folder / "n1" / "raft")
    shutil.copytree(group.folder / "n2" / "raft", group.folder / "n1" / "raft")
    with pytest.raises(StorageError, match=r"log belongs to server n2 .* identity files .* belong to n1"):
        await group.storage("n1").start()


@pytest.mark.parametrize("text", ["", "{}", "[1]", '{"cluster_id": 1}', "\x00\xff"])
async def test_a_damaged_identity_is_refused_with_a_clear_error(group: Group, text: str) -> None:
    storage = await group.first()
    await storage.stop()
    (group.folder / "n1" / "identity" / "identity.json").write_text(text)
    with pytest.raises(StorageError, match="identity"):
        await group.storage("n1").start()


async def test_a_damaged_wal_or_snapshot_is_refused_with_a_clear_error(group: Group) -> None:
    storage = await group.first()
    for number in range(5):
        await storage.transaction({}, {f"k{number}": b"x" * 50})
    assert storage._life.replica is not None
    storage._life.replica.raft.request_snapshot()
    raft = group.folder / "n1" / "raft"
    await eventually(lambda: list(raft.glob("snap-*.state")))
    await eventually(lambda: storage._life.replica and storage._life.replica.raft.snapshot)
    await storage.transaction({}, {"more": b"y"})
    await storage.stop()
    snapshot = next(raft.glob("snap-*.state"))
    good = snapshot.read_bytes()
    snapshot.write_bytes(good[:30] + b"\xff" + good[31:])
    with pytest.raises(
        StorageError, match=rf"the snapshot cannot be loaded: the state file {snapshot.name}.*keep its directory"
    ):
        await group.storage("n1").start()
    snapshot.write_bytes(good)
    segment = raft / writer.segment_name(1)
    data = bytearray(segment.read_bytes())
    data[60] ^= 1
    segment.write_bytes(data)
    with pytest.raises(StorageError, match=r"wal-0000000000000001\.seg.*if not, keep its directory"):
        await group.storage("n1").start()


async def test_a_port_in_use_is_reported(group: Group) -> None:
    storage = await group.first()
    await storage.stop()
    taken = await asyncio.start_server(lambda _r, _w: None, "127.0.0.1", group.ports["n1"])
    with pytest.raises(
        StorageError, match=rf"cannot listen on the cluster address 127.0.0.1:{group.ports['n1']}: .*in use"
    ):
        await group.storage("n1").start()
    taken.close()
    await taken.wait_closed()


async def test_writes_are_refused_on_a_full_disk_and_resume_afterwards(
    group: Group, monkeypatch: pytest.MonkeyPatch
) -> None:
    storage = await group.first()
    running = storage._life.replica
    assert running is not None
    free = 0
    monkeypatch.setattr(running.disk, "free", lambda: free)
    running.has_space.asked = float("-inf")
    with pytest.raises(NoSpace, match="the disk is nearly full"):
        await storage.transaction({}, {"a": b"1"})
    await storage.read_barrier()
    free = 1 << 40
    running.has_space.asked = float("-inf")
    await storage.transaction({}, {"a": b"1"})
    assert group.fatal == []


async def test_three_servers_move_leadership_and_remove_the_leader(group: Group) -> None:
    leader = await group.first()
    two = await group.join("n2", leader)
    three = await group.join("n3", leader)
    await leader.transaction({}, {"a": b"1"})

    async def is_replicated() -> bool:
        return await two.get("a") is not None and await three.get("a") is not None

    await eventually(is_replicated)
    with pytest.raises(NotLeader):
        await two.transaction({}, {"b": b"1"})
    with pytest.raises(MembershipRefused, match="belongs to server n2"):
        await leader.membership.add_server("n9", two.membership.cluster_addr, False, two.membership.reads)
    with pytest.raises(MembershipRefused, match="choose another node_id"):
        await leader.membership.add_server("n1", "127.0.0.1:1", False, two.membership.reads)
    assert await leader.membership.remove_server("nobody") is False
    await eventually(lambda: followers_answered(leader))
    assert await leader.membership.remove_server("n1") is True
    await eventually(leader.membership.removed)
    new = await eventually(lambda: next((s for s in (two, three) if s.high_availability.is_leader()), None))
    assert {s.node_id for s in new.membership.servers()} == {"n2", "n3"}
    await new.transaction({}, {"b": b"2"})


async def _ask(storage: RaftStorage, peer: str, body: bytes) -> list[object]:
    assert storage._life.replica is not None
    await eventually(lambda: storage._life.replica and storage._life.replica.transport.connected(peer))
    answer: list[object] = msgpack.unpackb(await storage._life.replica.transport.request(peer, body))
    return answer


@pytest.mark.slow
@pytest.mark.real_clock
async def test_a_leader_that_steps_down_does_not_campaign_if_its_successor_loses(
    group: Group, monkeypatch: pytest.MonkeyPatch
) -> None:
    leader = await group.first(performance_multiplier=1)
    for node_id in ("n2", "n3"):
        follower = await group.join(node_id, leader)
        # It gets no vote in time, as when the voters' disks are slow.
        monkeypatch.setitem(follower._life.need().raft._handlers, VoteReply, lambda *_message: None)
    await eventually(lambda: leader.high_availability.is_leader() and followers_answered(leader))
    term = leader.high_availability.term

    await leader.high_availability.step_down()

    assert leader.high_availability.term > term
    assert not leader._life.need().is_elected


async def test_a_removed_server_is_rejected(group: Group) -> None:
    """Its certificate is still valid, so it could otherwise send remove and demote requests to the leader."""
    leader = await group.first()
    await group.join("n2", leader)
    three = await group.join("n3", leader)
    assert await leader.membership.remove_server("n3")
    await eventually(three.membership.removed)
    transport = three._life.need().transport
    await eventually(lambda: not transport.connected("n1"))
    await transport._dial("n1", leader.membership.cluster_addr)
    for body in (["remove", "n2"], ["demote", "n2"]):
        with pytest.raises(TransportError):
            await transport.request("n1", msgpack.packb(body))
    assert {s.node_id for s in leader.membership.servers() if s.voter} == {"n1", "n2"}


@pytest.mark.parametrize("body", [b"", b"\xc1", b"\x90", b"\x05", b"\x91\x01", b"\x91\xa6remove", b"\x92\xa4boom\x01"])
async def test_malformed_requests_are_answered(group: Group, body: bytes) -> None:
    leader = await group.first()
    two = await group.join("n2", leader)
    ok, text = await _ask(two, "n1", body)
    assert ok is False
    assert isinstance(text, str)
    assert json.dumps(text)
    await leader.transaction({}, {"still": b"here"})


async def test_a_request_fails_with_its_connection_although_there_is_another(group: Group) -> None:
    """Both servers dial, so there are often two connections.

    A request must not wait for its response on the other one.
    """
    leader = await group.first()
    two = await group.join("n2", leader)
    assert leader._life.replica is not None
    assert two._life.replica is not None
    transport = two._life.replica.transport
    await eventually(lambda: transport.connected("n1"))
    if transport._connections["n1"][0].dialled is None:
        await transport._dial("n1", leader.membership.cluster_addr)
    else:
        await leader._life.replica.transport._dial("n2", two.membership.cluster_addr)
    await eventually(lambda: len(transport._connections["n1"]) > 1)
    asked = asyncio.Event()

    async def never(_peer: str, _body: bytes) -> bytes:
        asked.set()
        await asyncio.Event().wait()
        return b""

    leader._life.replica.transport.on_request = never
    task = asyncio.create_task(transport.request("n1", b"?"))
    await asked.wait()
    transport._connections["n1"][0].transport.abort()
    await eventually(task.done)
    with pytest.raises(TransportError, match="broke") as failure:
        await task
    assert failure.value.sent
    assert not transport._answers


async def test_a_removal_by_the_next_leader_that_may_have_happened_is_not_called_refused(
    group: Group, monkeypatch: pytest.MonkeyPatch
) -> None:
    leader = await group.first()
    two = await group.join("n2", leader)
    three = await group.join("n3", leader)

    async def lost(_node_id: str) -> bool:
        raise OutcomeUnknown("leadership moved: the change may or may not take effect")

    for other in (two, three):
        monkeypatch.setattr(other.membership, "_remove_here", lost)
    await eventually(lambda: followers_answered(leader))
    with pytest.raises(OutcomeUnknown, match="may or may not"):
        await leader.membership.remove_server("n1")


async def test_a_scan_goes_on_from_page_to_page(group: Group, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(backend, "PAGE", 3)
    storage = await group.first()
    await storage.transaction({}, {f"k{n}": b"" for n in range(7)})
    pages = [page async for page in storage.scan("k", "k0")]
    assert pages == [["k1", "k2", "k3"], ["k4", "k5", "k6"]]
    seen: list[str] = []
    async for page in storage.scan("k"):
        seen += page
        await storage.transaction({}, {"k9": b""}, page)  # what is removed and added meanwhile does no harm
    assert seen == [*(f"k{n}" for n in range(7)), "k9"]
