# SPDX-License-Identifier: Apache-2.0
"""Many deletions, in transactions that each fit into one entry."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

_MAX_BATCH = 256 * 1024  # bytes of keys in one batch of deletions
MAX_KEYS = 1000  # in one batch: every server deletes them in one go


def batches(keys: Iterable[str]) -> Iterator[list[str]]:
    """Cut a long list of keys to delete into batches well below the size limit of an entry."""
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
