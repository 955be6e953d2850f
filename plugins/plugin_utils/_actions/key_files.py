# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The operations of on_controller on key files."""

from __future__ import annotations

import os
import secrets
import typing as t

from ...module_utils._base import secret_files


def copy_key(check_mode: bool, src: str, dest: str) -> bool:
    """Copy a key file, and return whether that changes `dest`."""
    if secret_files.same_content(src, dest):
        return False
    if not check_mode:
        secret_files.copy(src, dest)
    return True


def generate_seal_key(check_mode: bool, dest: str, like: str = "", force: bool = False) -> bool:
    """Generate a static seal key, and return whether that changes `dest`. Only `force` replaces an existing one."""
    if os.path.exists(dest) and not force:
        return False
    if not check_mode:
        secret_files.write(dest, secrets.token_hex(32).encode(), like)
    return True


# Ansible's copy would write the plaintext to a temporary file.
KEY_OPERATIONS: dict[str, t.Callable[..., bool]] = {"copy_key": copy_key, "seal_key": generate_seal_key}
