# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The operations of on_controller that store files. When they return, the file is on disk."""

from __future__ import annotations

import os
import pathlib
import secrets
import time
import typing as t

from ...module_utils._base import durable, secret_files


def write(check_mode: bool, dest: str, src: str = "", content: str | None = None, backup: bool = False) -> bool:
    """Store `content`, or the bytes of the file `src`, with mode 0600. Return whether that changes `dest`.

    With `backup`, different content of `dest` is kept in a file beside it.
    """
    dest = os.path.expanduser(dest)
    new = pathlib.Path(src).expanduser().read_bytes() if content is None else content.encode()
    old = pathlib.Path(dest).read_bytes() if os.path.exists(dest) else None
    changed = old != new or os.stat(dest).st_mode & 0o777 != 0o600
    if check_mode:
        return changed
    if backup and old is not None and old != new:
        durable.write(f"{dest}.{os.getpid()}.{time.strftime('%Y-%m-%d@%H:%M:%S')}~", old)
    if changed:
        durable.write(dest, new)
    else:
        durable.sync_existing(dest)
    return changed


def copy_key(check_mode: bool, src: str, dest: str) -> bool:
    """Copy a key file, and return whether that changes `dest`."""
    if secret_files.same_content(src, dest):
        durable.sync_existing(dest)
        return False
    if not check_mode:
        secret_files.copy(src, dest)
    return True


def generate_seal_key(check_mode: bool, dest: str, like: str = "", force: bool = False) -> bool:
    """Generate a static seal key, and return whether that changes `dest`. Only `force` replaces an existing one."""
    if os.path.exists(dest) and not force:
        durable.sync_existing(dest)
        return False
    if not check_mode:
        secret_files.write(dest, secrets.token_hex(32).encode(), like)
    return True


def sync_result(result: t.Mapping[str, t.Any]) -> None:
    """Sync what Ansible's module file has changed."""
    path = result.get("dest") or result.get("path")
    if path and result.get("changed"):
        durable.sync_with_parents(path)


OPERATIONS: dict[str, t.Callable[..., bool]] = {"write": write, "copy_key": copy_key, "seal_key": generate_seal_key}
