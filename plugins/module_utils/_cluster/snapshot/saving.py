# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The files in which a snapshot or a dump is saved. It gets its name only after it has been verified."""

from __future__ import annotations

import contextlib
import os
import typing as t

from ..._base import durable
from ..._base.errors import ArchiveError, KeyStoreError


@contextlib.contextmanager
def temporary_file_for(path: str) -> t.Iterator[t.IO[bytes]]:
    """Yield a new, open file (mode 0600) in the directory of `path`.

    It is deleted afterwards unless `publish` has renamed it.
    """
    with contextlib.ExitStack() as stack:
        try:
            stream = stack.enter_context(durable.temporary_file_for(path, ".snapshot-"))
        except OSError as exc:
            directory = os.path.dirname(os.path.abspath(path))
            raise KeyStoreError(f"no file can be created in {directory}: {exc.strerror}") from exc
        yield stream


def publish(partial: str, path: str) -> None:
    """Rename a complete file to `path` durably."""
    try:
        durable.publish(partial, path)
    except OSError as exc:
        raise ArchiveError(f"{path} could not be written: {exc.strerror}") from exc
