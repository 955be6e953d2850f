# SPDX-License-Identifier: Apache-2.0
"""The order of a scan, and that a deep key takes no memory for each of its folders."""

from __future__ import annotations

import random
import tracemalloc

from holdfast.framework.pagination import _by_folder


def walked(keys: list[str]) -> list[str]:
    """As OpenBao walks: the keys of a folder, then its last folder with all that is in it, then the one before."""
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


async def test_a_deep_key_is_no_burden() -> None:
    """With a text for each of its folders, seven such keys took a gigabyte, and the server three seconds."""
    keys = [f"{name}/" + "a/" * 16_000 + end for name in "abcdefg" for end in "xy"]
    tracemalloc.start()
    try:
        assert len(await _by_folder(keys)) == 14
        assert tracemalloc.get_traced_memory()[1] < 1_000_000
    finally:
        tracemalloc.stop()
