# SPDX-License-Identifier: Apache-2.0
"""The barrier on the in-memory storage."""

from __future__ import annotations

import pytest

from holdfast.barrier.barrier import Barrier, BarrierSealed
from holdfast.barrier.keyring import BarrierError, Keyring
from holdfast.storage.inmem import InmemStorage
from holdfast.storage.types import ABSENT, PreconditionFailed
from tests.stores import keys_of


@pytest.fixture
def storage() -> InmemStorage:
    return InmemStorage()


@pytest.fixture
def barrier(storage: InmemStorage) -> Barrier:
    barrier = Barrier(storage)
    barrier.open(Keyring.generate())
    return barrier


async def test_storage_sees_ciphertext_only(barrier: Barrier, storage: InmemStorage) -> None:
    version = await barrier.transaction({}, {"a/b": b"plaintext"})
    stored = await storage.get("a/b")
    assert stored is not None
    assert b"plaintext" not in stored.value
    item = await barrier.get("a/b")
    assert item is not None
    assert (item.value, item.version) == (b"plaintext", version)
    assert barrier.encryptions == 1


async def test_a_value_moved_to_another_key_does_not_decrypt(barrier: Barrier, storage: InmemStorage) -> None:
    await barrier.transaction({}, {"a": b"1"})
    stored = await storage.get("a")
    assert stored is not None
    await storage.transaction({}, {"b": stored.value})
    with pytest.raises(BarrierError, match="authentication"):
        await barrier.get("b")


@pytest.mark.parametrize(
    "value", [b"", b"\x00" * 33, b"\x00\x00\x00\x09\x02" + bytes(40), b"\x00\x00\x00\x01\x02" + bytes(40)]
)
async def test_damaged_values(barrier: Barrier, storage: InmemStorage, value: bytes) -> None:
    await storage.transaction({}, {"a": value})
    with pytest.raises(BarrierError):
        await barrier.get("a")


async def test_preconditions_hold_for_the_whole_batch(barrier: Barrier) -> None:
    version = await barrier.transaction({"a": ABSENT}, {"a": b"1"})
    with pytest.raises(PreconditionFailed):
        await barrier.transaction({"a": ABSENT}, {"b": b"2"}, ["a"])
    assert await barrier.get("b") is None
    await barrier.transaction({"a": version}, {"b": b"2"}, ["a"])
    assert await barrier.get("a") is None


async def test_view_is_relative(barrier: Barrier) -> None:
    view = barrier.view("logical/x/")
    version = await view.transaction({"k": ABSENT}, {"k": b"1", "d/e": b"2"})
    assert await view.list("") == ["d/", "k"]
    assert await keys_of(view) == ["d/e", "k"]
    assert await barrier.get("logical/x/k") == await view.get("k")
    with pytest.raises(PreconditionFailed):
        await view.transaction({"k": ABSENT}, {}, ["k"])
    await view.transaction({"k": version}, {}, ["k"])
    assert await view.get("k") is None


async def test_a_closed_barrier_refuses_access(barrier: Barrier) -> None:
    await barrier.transaction({}, {"a": b"1"})
    barrier.close()
    with pytest.raises(BarrierSealed, match="Vault is sealed"):
        await barrier.get("a")
    with pytest.raises(BarrierSealed):
        await barrier.transaction({}, {"a": b"1"})
