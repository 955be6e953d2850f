# SPDX-License-Identifier: GPL-3.0-or-later
"""The limits of file systems such as SMB and FAT."""

from __future__ import annotations

import errno
import os


def refuse(monkeypatch, *calls):
    """Let these functions of `os` fail, without a path in the error."""

    def fail(*_arguments, **_options):
        raise OSError(errno.EPERM, os.strerror(errno.EPERM))

    for call in calls:
        monkeypatch.setattr(os, call, fail)


def fix_modes(monkeypatch):
    """Give each new file the mode 0644, and refuse to change modes and times."""
    real_open, real_fchmod = os.open, os.fchmod

    def open_public(path, flags, *arguments, **options):
        descriptor = real_open(path, flags, *arguments, **options)
        if flags & os.O_CREAT:
            real_fchmod(descriptor, 0o644)
        return descriptor

    monkeypatch.setattr(os, "open", open_public)
    refuse(monkeypatch, "chmod", "fchmod", "utime")
