# SPDX-License-Identifier: Apache-2.0
"""Tests of the database cache, which must never hold stale values or exceed its limit."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping
from typing import Any

import pytest

from holdfast.storage.database import Cache, Database, version_of
from holdfast.storage.types import ABSENT, Item, OutcomeUnknown, StorageError, Unavailable
from tests.stores import SlowTable, value_of


def item(value: bytes) -> Item:
    return Item(value, version_of(value))


def test_a_read_overtaken_by_a_write_is_not_cached() -> None:
    cache = Cache()
    early = cache.reading(["a", "b"])
    cache.writing(["a"])
    late = cache.reading(["a"])
    assert late == {}
    cache.written({"a": item(b"new")}, known=True)
    cache.read(early, {"a": item(b"old"), "b": item(b"b")})
    cache.read(late, {"a": item(b"old")})
    assert cache.get("a", "?") == item(b"new")
    assert cache.get("b", "?") == item(b"b")


def test_a_write_with_unknown_outcome_evicts_the_key() -> None:
    cache = Cache()
    cache.read(cache.reading(["a", "none"]), {"a": item(b"old")})
    assert (cache.get("a", "?"), cache.get("none", "?")) == (item(b"old"), None)
    cache.writing(["a", "none"])
    assert cache.get("a", "?") == item(b"old")  # until it is acknowledged
    cache.written({"a": item(b"new"), "none": None}, known=False)
    assert (cache.get("a", "?"), cache.get("none", "?")) == ("?", "?")


def test_a_failed_read_caches_nothing_and_clear_invalidates_pending_reads() -> None:
    cache = Cache()
    cache.read(cache.reading(["a"]), None)
    assert cache.get("a", "?") == "?"
    marks = cache.reading(["a"])
    cache.clear()
    cache.read(marks, {"a": item(b"of another owner")})
    assert cache.get("a", "?") == "?"
    assert cache._reading == {}


def test_the_cache_keeps_recently_used_items_within_its_limit() -> None:
    cache = Cache(10_000)
    for number in range(100):
        cache.read(cache.reading([f"{number:04}"]), {f"{number:04}": item(b"x" * 100)})
        assert cache.get("0000", "?") != "?"
    assert cache._size <= 10_000
    assert cache.get("0001", "?") == "?"
    assert cache.get("0099", "?") != "?"
    cache.read(cache.reading(["huge"]), {"huge": item(b"x" * 5_000)})
    assert cache.get("huge", "?") == "?"
    assert cache.get("0099", "?") != "?"


class Table(SlowTable):
    """A table that counts calls, waits at `gate`, and fails with `error`."""

    def __init__(self) -> None:
        super().__init__()
        self.gate = asyncio.Event()
        self.gate.set()
        self.error: Exception | None = None
        self.groups: list[int] = []
        self.reads = 0

    async def read(self, keys: Collection[str]) -> dict[str, bytes]:
        self.reads += 1
        return await super().read(keys)

    async def write(self, puts: Mapping[str, bytes], deletes: Collection[str], epoch: int) -> None:
        self.groups.append(len(puts) + len(deletes))
        await self.gate.wait()
        if self.error is not None:
            raise self.error
        await super().write(puts, deletes, epoch)


async def test_writers_that_wait_for_a_commit_share_the_next_one() -> None:
    table = Table()
    storage = Database("file", table)
    table.gate.clear()
    writers = [asyncio.create_task(storage.transaction({f"k{n}": ABSENT}, {f"k{n}": b"1"})) for n in range(50)]
    for _ in range(20):
        await asyncio.sleep(0)
    table.gate.set()
    await asyncio.gather(*writers)
    more = [storage.transaction({}, {f"l{n}": b"1"}) for n in range(50)]
    await asyncio.gather(*more)
    assert len(table.groups) <= 4
    assert sum(table.groups) == 100


async def test_written_and_read_values_are_served_from_the_cache() -> None:
    table = Table()
    storage = Database("file", table)
    await storage.transaction({}, {"a": b"1"}, ["b"])
    assert (await value_of(storage, "a"), await storage.get("b")) == (b"1", None)
    assert table.reads == 0
    assert await storage.get("c") is None
    assert await storage.get("c") is None
    assert table.reads == 1
    table.owned = False
    assert await value_of(storage, "a") == b"1"
    assert await value_of(storage, "a") == b"1"
    assert table.reads == 3


@pytest.mark.parametrize("error", [OutcomeUnknown("lost"), Unavailable("away")])
async def test_a_failed_commit_fails_its_group_and_no_other(error: Any) -> None:
    table = Table()
    storage = Database("file", table)
    await storage.transaction({}, {"a": b"1"})
    table.error = error
    failed = await asyncio.gather(
        storage.transaction({}, {"a": b"2"}), storage.transaction({}, {"b": b"2"}), return_exceptions=True
    )
    assert list(failed) == [error, error]
    table.error = None
    assert await value_of(storage, "a") == b"1"
    await storage.transaction({}, {"a": b"3"})
    assert await value_of(storage, "a") == b"3"


@pytest.mark.parametrize("error", [StorageError("the database answered with an error (54000)"), TypeError("no text")])
async def test_a_write_refused_by_the_database_does_not_fail_other_callers(error: Exception) -> None:
    table = Table()
    storage = Database("postgresql", table)
    write = table.write

    async def refuse(puts: Mapping[str, bytes], deletes: Collection[str], epoch: int) -> None:
        if "bad" in puts:
            raise error
        await write(puts, deletes, epoch)

    table.write = refuse
    writers = [storage.transaction({f"k{n}": ABSENT}, {f"k{n}": b"1"}) for n in range(20)]
    bad = [storage.transaction({}, {"bad": b"1", "x": b"1"}) for _ in range(2)]
    after_bad = storage.transaction({"x": ABSENT}, {"x": b"2"})
    found = await asyncio.wait_for(
        asyncio.gather(*writers[:7], bad[0], *writers[7:], bad[1], after_bad, return_exceptions=True), 30
    )
    failed = [number for number, outcome in enumerate(found) if isinstance(outcome, BaseException)]
    assert failed == [7, 21]
    assert all(isinstance(found[number], StorageError) for number in failed)
    assert await value_of(storage, "x") == b"2"


async def test_a_write_that_may_have_been_committed_before_an_unexpected_error_is_not_called_refused() -> None:
    table = Table()
    storage = Database("postgresql", table)
    write = table.write

    async def cut(puts: Mapping[str, bytes], deletes: Collection[str], epoch: int) -> None:
        table.write = write
        await write(puts, deletes, epoch)
        raise TypeError("of the answer")

    table.write = cut
    writers = [storage.transaction({f"k{n}": ABSENT}, {f"k{n}": b"1"}) for n in range(4)]
    found = await asyncio.gather(*writers, return_exceptions=True)
    assert {type(outcome) for outcome in found} == {OutcomeUnknown}


async def test_retries_stop_when_the_table_has_been_rolled_back() -> None:
    """The write was based on a state that no longer exists."""
    table = Table()
    storage = Database("postgresql", table)
    sizes: list[int] = []

    async def refuse(puts: Mapping[str, bytes], deletes: Collection[str], epoch: int) -> None:
        sizes.append(len(puts))
        if len(sizes) == 1:
            raise StorageError("refused")
        storage._replaced()
        raise Unavailable("gone back")

    table.write = refuse
    writers = [storage.transaction({}, {f"k{n}": b"1"}) for n in range(4)]
    found = await asyncio.gather(*writers, return_exceptions=True)
    assert {type(outcome) for outcome in found} == {Unavailable}
    assert sizes == [4, 2]


async def test_stopping_ends_pending_writes_and_refuses_new_ones() -> None:
    table = Table()
    storage = Database("file", table)
    table.gate.clear()
    first = asyncio.create_task(storage.transaction({}, {"a": b"1"}))
    await asyncio.sleep(0.01)
    second = asyncio.create_task(storage.transaction({}, {"b": b"1"}))
    await asyncio.sleep(0)
    stopping = asyncio.create_task(storage.stop())
    await asyncio.sleep(0)
    table.gate.set()
    await stopping
    await first
    with pytest.raises(Exception, match="the server is stopping"):
        await second
    with pytest.raises(Exception, match="the server is stopping"):
        await storage.transaction({}, {"c": b"1"})
