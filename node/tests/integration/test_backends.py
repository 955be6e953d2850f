# SPDX-License-Identifier: Apache-2.0
"""Tests of the `storage.types.Storage` contract on every backend but Raft, including a real PostgreSQL."""

from __future__ import annotations

import asyncio
import itertools
import random
import uuid
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

import pytest

from holdfast.storage import bulk
from holdfast.storage.database import Database
from holdfast.storage.file import FileStorage
from holdfast.storage.inmem import InmemStorage
from holdfast.storage.postgresql.settings import PostgresSettings
from holdfast.storage.postgresql.table import PostgresTable
from holdfast.storage.shared_file import SharedFileTable
from holdfast.storage.types import ABSENT, Backend, EntryTooLarge, PreconditionFailed, StorageError, Version
from tests.modes import NIGHTLY, SEED
from tests.postgres import Postgres
from tests.stores import keys_of, value_of

NAMES = ("a", "a/", "b", "ab", "a\x7f", "ä", "😀", "a0", "-")
PERSISTENT = ["file", "shared file", pytest.param("postgresql", marks=pytest.mark.postgres)]


@pytest.fixture(params=["inmem", *PERSISTENT])
def make(request: pytest.FixtureRequest, tmp_path: Path) -> Callable[[], Backend]:
    if request.param == "postgresql":
        database: Postgres = request.getfixturevalue("postgres")
        settings = PostgresSettings(database.url(), table=f"t{uuid.uuid4().hex[:12]}")
        return lambda: Database("postgresql", PostgresTable(settings))
    terms = itertools.count(1)
    kinds: dict[str, Callable[[], Backend]] = {
        "inmem": InmemStorage,
        "file": lambda: FileStorage(tmp_path),
        "shared file": lambda: Database("file", SharedFileTable(tmp_path, Leader(next(terms)), always)),
    }
    return kinds[request.param]


@pytest.fixture
async def storage(make: Callable[[], Backend]) -> AsyncIterator[Backend]:
    found = make()
    await found.start()
    yield found
    await found.stop()


class Leader:
    """A fake that reports this server as the leader in `term`, or as a standby if that is None."""

    def __init__(self, term: int | None) -> None:
        self.term = term

    def __call__(self) -> tuple[str, int] | None:
        return None if self.term is None else ("c", self.term)


async def always() -> None:
    """Confirm leadership unconditionally."""


async def version_at(storage: Backend, key: str) -> Version:
    item = await storage.get(key)
    return ABSENT if item is None else item.version


async def test_a_written_value_is_read_with_the_version_of_its_write(storage: Backend) -> None:
    assert await storage.get("k") is None
    written = await storage.transaction({"k": ABSENT}, {"k": b"1"})
    item = await storage.get("k")
    assert item is not None
    assert item == (b"1", written)
    again = await storage.transaction({"k": written}, {"k": b"2"})
    assert again != written
    with pytest.raises(PreconditionFailed) as failed:
        await storage.transaction({"k": written, "l": ABSENT}, {"k": b"3", "l": b"3"})
    assert failed.value.key == "k"
    assert (await value_of(storage, "k"), await storage.get("l")) == (b"2", None)
    await storage.transaction({}, {"l": b""}, ["k", "never"])
    assert (await storage.get("k"), await value_of(storage, "l")) == (None, b"")


def children_of(model: dict[str, bytes], prefix: str, after: str, limit: int) -> list[str]:
    found = set()
    for key in model:
        if key.startswith(prefix):
            head, slash, _ = key[len(prefix) :].partition("/")
            found.add(head + slash)
    kept = sorted(name for name in found if name > after)
    return kept[:limit] if limit else kept


@pytest.mark.parametrize("seed", range(SEED, SEED + (4 if NIGHTLY else 1)))
async def test_lists_and_scans_are_those_of_a_model(storage: Backend, seed: int) -> None:
    chance = random.Random(seed)
    model: dict[str, bytes] = {}
    for _ in range(12):
        puts, deletes = {}, set()
        for _ in range(chance.randrange(1, 40)):
            key = "/".join(chance.choice(NAMES).strip("/") for _ in range(chance.randrange(1, 5)))
            if chance.random() < 0.2:
                deletes.add(key)
            else:
                puts[key] = chance.randbytes(chance.randrange(0, 9))
        deletes -= set(puts)
        await storage.transaction({}, puts, deletes)
        model.update(puts)
        for key in deletes:
            model.pop(key, None)
        for prefix in ("", "a", "a/", "b/a/", "😀/", "none/"):
            below = sorted(key for key in model if key.startswith(prefix))
            assert await keys_of(storage, prefix) == below
            if below:
                some = chance.choice(below)
                rest = [key async for page in storage.scan(prefix, some) for key in page]
                assert rest == [key for key in below if key > some]
            if not prefix or prefix.endswith("/"):
                for after in ("", "a", "a/", "a0", "zz"):
                    for limit in (0, 1, 3):
                        expected = children_of(model, prefix, after, limit)
                        assert await storage.list(prefix, after, limit) == expected, (prefix, after, limit)
    for key in {*model, "none"}:
        item = await storage.get(key)
        assert (item.value if item else None) == model.get(key)


async def test_a_folder_of_many_is_one_child_and_a_long_list_comes_whole(storage: Backend) -> None:
    puts = {f"big/{number:05}": b"x" for number in range(3000)}
    await storage.transaction({}, {**puts, "big": b"", "c": b"", "big0": b""})
    assert await storage.list("") == ["big", "big/", "big0", "c"]
    assert await storage.list("big/") == [f"{number:05}" for number in range(3000)]
    assert [len(page) async for page in storage.scan("big/")] in ([1000, 1000, 1000], [1000, 1000, 1000, 0])


async def test_one_of_several_writers_expecting_the_same_version_wins(storage: Backend) -> None:
    """Afterwards each writer sees its own value or a later one."""
    wins = 0

    async def add(number: int) -> None:
        nonlocal wins
        for _ in range(60):
            item = await storage.get("counter")
            seen = int(item.value) if item else 0
            try:
                await storage.transaction(
                    {"counter": item.version if item else ABSENT},
                    {"counter": b"%d" % (seen + 1), f"mine/{number}": b"x"},
                )
            except PreconditionFailed:
                continue
            wins += 1
            assert int(await value_of(storage, "counter")) >= seen + 1

    await asyncio.gather(*(add(number) for number in range(16)))
    assert int(await value_of(storage, "counter")) == wins > 0


async def test_grouped_writes_behave_as_if_sequential(storage: Backend) -> None:
    results = await asyncio.gather(
        storage.transaction({"k": ABSENT}, {"k": b"1"}),
        storage.transaction({"k": ABSENT}, {"k": b"2"}),
        storage.transaction({}, {"k": b"3"}),
        storage.transaction({}, {}, ["k"]),
        storage.transaction({"k": ABSENT}, {"k": b"4"}),
        return_exceptions=True,
    )
    assert [type(result) is PreconditionFailed for result in results] == [False, True, False, False, False]
    assert await storage.get("k") == (b"4", results[-1])


@pytest.mark.parametrize("make", PERSISTENT, indirect=True)
async def test_invalid_operations_are_refused(storage: Backend) -> None:
    with pytest.raises(EntryTooLarge):
        await storage.transaction({}, {"ä" * 16_385: b""})


@pytest.mark.parametrize("make", PERSISTENT, indirect=True)
async def test_what_was_written_outlives_the_process(make: Callable[[], Backend]) -> None:
    first = make()
    await first.start()
    await first.transaction({}, {"a": b"1", "b/c": b"2"})
    await first.stop()
    with pytest.raises(StorageError):
        await first.transaction({}, {"a": b"3"})
    second = make()
    await second.start()
    assert [await value_of(second, key) for key in await keys_of(second)] == [b"1", b"2"]
    await second.stop()


async def test_a_cancelled_caller_does_not_affect_others(storage: Backend) -> None:
    gone = asyncio.create_task(storage.transaction({}, {"gone": b"1"}))
    others: list[Any] = [asyncio.create_task(storage.transaction({}, {f"k{n}": b"1"})) for n in range(3)]
    await asyncio.sleep(0)
    gone.cancel()
    await asyncio.gather(*others)
    assert len(await keys_of(storage, "k")) == 3


async def test_bulk_reads(storage: Backend) -> None:
    await storage.transaction({}, {"a/1": b"1", "b/c/2": b"2", "b0": b"3", "ä/4": b"4", "D/5": b"5"})
    found = await bulk.get_many(storage, ["a/1", "a/2", "b/c/2"])
    assert found == {key: await storage.get(key) for key in ("a/1", "b/c/2")}
    assert await bulk.occupied(storage, ["a/", "b/", "b/c/", "b/d/", "c/", "ä/", "d/", "b0/"]) == {
        "a/",
        "b/",
        "b/c/",
        "ä/",
    }
    assert (await bulk.get_many(storage, []), await bulk.occupied(storage, [])) == ({}, set())
