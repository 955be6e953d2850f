# SPDX-License-Identifier: GPL-3.0-or-later
"""A check that a file has all its content when it is synced. It watches every writer that a test runs."""

from __future__ import annotations

import inspect
import io
import os
import stat

WRITERS = (io.BufferedWriter, io.BufferedRandom, io.TextIOWrapper)
CALLERS = 10


def has_buffered_content(descriptor):
    """Return whether a file grows when the streams in the callers' variables are flushed."""
    before = os.fstat(descriptor)
    if not stat.S_ISREG(before.st_mode):
        return False
    frame = inspect.currentframe()
    for _depth in range(CALLERS):
        frame = frame.f_back or frame
        for value in list(frame.f_locals.values()):
            stream = getattr(value, "__dict__", {}).get("file", value)  # A temporary file wraps its stream.
            if isinstance(stream, WRITERS) and not stream.closed:
                stream.flush()
    return os.fstat(descriptor).st_size != before.st_size


def checked_sync(descriptor):
    """Replace os.fsync, without a wait for the disk."""
    assert not has_buffered_content(descriptor), "the file is synced before its content is flushed"
