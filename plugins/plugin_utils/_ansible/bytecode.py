# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Python's usual cache of compiled code for this collection's libraries.

Ansible's own loader compiles them in every run and task. See decision 35.
"""

from __future__ import annotations

import gc
import importlib.machinery
import importlib.util
import os
import pathlib
import sys

PACKAGE = "ansible_collections.holdfast.raft.plugins."
LIBRARIES = (f"{PACKAGE}module_utils.", f"{PACKAGE}plugin_utils.")
PLUGINS = pathlib.Path(__file__).parents[2]


class Finder:
    """A finder that leaves packages and plugins to Ansible."""

    @staticmethod
    def find_spec(name: str, _path: object = None, _target: object = None) -> importlib.machinery.ModuleSpec | None:
        if not name.startswith(LIBRARIES):
            return None
        file = os.path.join(PLUGINS, *name[len(PACKAGE) :].split(".")) + ".py"
        return importlib.util.spec_from_file_location(name, file) if os.path.isfile(file) else None


def use_cache() -> None:
    """Load the libraries that are not imported yet through `__pycache__`. It does no harm if that cannot be written."""
    if Finder not in sys.meta_path:
        sys.meta_path.insert(0, Finder)
    gc.freeze()  # Those imports would make the garbage collector visit all of Ansible's objects several times.
