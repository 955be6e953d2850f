# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""One worker for each server, so that no server waits for another one. Private to holdfast.raft."""

from __future__ import annotations

import dataclasses
import typing as t
from concurrent.futures import ThreadPoolExecutor

from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Settings
from ansible_collections.holdfast.raft.plugins.module_utils._api.waiter import Waiter

T = t.TypeVar("T")
U = t.TypeVar("U")

LEAST = 2.0  # seconds that the last request before a deadline may take all the same


def for_each(servers: t.Sequence[T], work: t.Callable[[T], U]) -> list[U]:
    """What C(work) returns for each of C(servers), in their order; all are worked on at the same time.

    Raises the error of the first server that has one, when all have ended."""
    with ThreadPoolExecutor(max_workers=max(1, len(servers))) as pool:
        return list(pool.map(work, servers))


def within(settings: Settings, waiter: Waiter) -> Settings:
    """C(settings) for requests that are made now: none of them waits longer than what C(waiter) has left.

    One that waits for nothing looks once, and for that a request may take its time."""
    if not waiter.timeout:
        return settings
    return dataclasses.replace(settings, timeout=min(settings.timeout, max(LEAST, waiter.left())))
