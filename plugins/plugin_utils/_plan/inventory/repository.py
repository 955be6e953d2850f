# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The root of the user's repository, on the command line and in an AWX job."""

from __future__ import annotations

import os
import pathlib

from ....module_utils._base.ephemeral import under_runner

ROOT_ENTRIES = ("ansible.cfg", ".git")
ADVICE = (
    "Start the path from the root of your repository, as in "
    "lookup('file', inventory_dir | holdfast.raft.repository ~ '/files/NAME')"
)


def repository(inventory_dir: str) -> str:
    """Return the nearest directory from `inventory_dir` upwards that has ansible.cfg or .git, or else itself.

    In an AWX job, return the project's directory.
    """
    directory = pathlib.Path(os.path.abspath(str(inventory_dir)))
    if project := _job_project(directory):
        return str(project)
    for candidate in (directory, *directory.parents):
        if any(os.path.exists(candidate / entry) for entry in ROOT_ENTRIES):
            return str(candidate)
    return str(directory)


def starts_at_job_inventory(path: str) -> bool:
    """Return whether a path starts at the inventory_dir of an AWX job, where none of the user's files is."""
    return any(_job_project(directory) for directory in pathlib.Path(path).parents)


def _job_project(inventory_dir: pathlib.Path) -> pathlib.Path | None:
    """Return the project that AWX puts beside the directory of a job's generated inventory, or None."""
    project = inventory_dir.parent / "project"
    if under_runner() and inventory_dir.name == "inventory" and os.path.isdir(project):
        return project
    return None
