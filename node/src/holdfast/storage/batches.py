# SPDX-License-Identifier: Apache-2.0
"""Splitting of large deletions into transactions that each fit in one log entry."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

_MAX_BATCH = 256 * 1024  # bytes of keys in one batch of deletions
MAX_KEYS = 1000  # per batch, because every server deletes them without pausing


def batches(keys: Iterable[str]) -> Iterator[list[str]]:
    """Split the keys to delete into batches that are well below the size limit of an entry."""
    batch: list[str] = []
    size = 0
    for key in keys:
        size += len(key)
        batch.append(key)
        if size >= _MAX_BATCH or len(batch) >= MAX_KEYS:
            yield batch
            batch, size = [], 0
    if batch:
        yield batch
