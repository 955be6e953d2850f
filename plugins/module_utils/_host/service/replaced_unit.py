# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The record of another tool's systemd unit that this collection has replaced with its own.

A unit in /etc/systemd/system is overwritten, so the record has a copy. A unit in another directory is only overridden.
"""

from __future__ import annotations

import os

from ..._base import durable
from .. import changes
from ..checks.conflicts import is_managed_unit
from ..configuration.config import InstancePaths
from ..facts import text_of


def is_foreign(file: str) -> bool:
    """Return whether a unit file exists, and was not written by this collection."""
    return os.path.isfile(file) and not is_managed_unit(text_of(file))


def origin(paths: InstancePaths) -> str:
    """Return the file of the replaced unit, or "" if none was replaced."""
    return text_of(f"{paths.before_adoption}/origin")


def save(paths: InstancePaths, loaded_file: str) -> None:
    """Record the foreign unit that is about to be replaced, if there is one. systemd has loaded `loaded_file`."""
    file = paths.unit_file if os.path.exists(paths.unit_file) else loaded_file
    if is_foreign(file):
        changes.keep(paths.before_adoption, [paths.unit_file])
        durable.write(f"{paths.before_adoption}/origin", file.encode())


def read(paths: InstancePaths, loaded_file: str) -> tuple[str, str]:
    """Return the file and the text of the foreign unit, whether it has been replaced or not."""
    if is_foreign(paths.unit_file):
        return paths.unit_file, text_of(paths.unit_file)
    file = origin(paths) or loaded_file
    if file == paths.unit_file:
        return file, changes.kept_text(paths.before_adoption, file)
    return file, text_of(file)


def restore(paths: InstancePaths) -> bool:
    """Put the replaced unit back, and return whether there is one. A foreign unit that is in place already stays."""
    if not origin(paths):
        return False
    return is_foreign(paths.unit_file) or changes.restore_files(paths.before_adoption)
