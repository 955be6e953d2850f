# SPDX-License-Identifier: Apache-2.0
"""Tests of the order of a scan and of its memory use for deeply nested keys."""

from __future__ import annotations

import random
import tracemalloc

from holdfast.framework.pagination import _by_folder


def walked(keys: list[str]) -> list[str]:
    """Return `keys` in OpenBao's scan order: a folder's keys first, then its subfolders in reverse order."""
    here = [key for key in keys if "/" not in key]
    for folder in sorted({key.partition("/")[0] + "/" for key in keys if "/" in key}, reverse=True):
        here += [folder + key for key in walked([key[len(folder) :] for key in keys if key.startswith(folder)])]
    return here


async def test_the_order_is_that_of_a_walk() -> None:
    chance = random.Random(1)
    for _ in range(1000):
        depth = chance.randint(1, 6)
        keys = {
            "/".join(chance.choice(("a", "b", "a-", "a0", "ä")) for _ in range(chance.randint(1, depth)))
            for _ in range(chance.randint(0, 12))
        }
        assert await _by_folder(sorted(keys)) == walked(sorted(keys))


async def test_deeply_nested_keys_use_little_memory() -> None:
    """Keeping a string for every parent folder of these keys would take a gigabyte."""
    keys = [f"{name}/" + "a/" * 16_000 + end for name in "abcdefg" for end in "xy"]
    tracemalloc.start()
    try:
        assert len(await _by_folder(keys)) == 14
        assert tracemalloc.get_traced_memory()[1] < 1_000_000
    finally:
        tracemalloc.stop()
