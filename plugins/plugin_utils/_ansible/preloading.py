# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Work that Ansible's main process does once, because each task's worker would otherwise repeat it. See decision 35."""

from __future__ import annotations

import contextlib
import importlib
import os
import ssl

from ansible.errors import AnsibleError
from ansible.plugins.loader import connection_loader, filter_loader, lookup_loader, test_loader

from .forked import PACKAGES, can_fork

# The modules that the playbooks run in a fork for each server. The last one forks only on a local host.
MODULES = ("raft_gate", "raft_join", "raft_unseal", "raft_host_info")
_pending_imports: list[str] = []


def import_after_next_fork(*names: str) -> None:
    """Import modules for the later tasks while the next one runs. This process would otherwise only wait for it."""
    _pending_imports.extend(names)


def import_pending() -> None:
    """Import those modules now."""
    while _pending_imports:
        with contextlib.suppress(ImportError):  # The first task that needs the module reports that.
            importlib.import_module(_pending_imports.pop())


os.register_at_fork(after_in_parent=import_pending, after_in_child=_pending_imports.clear)


def preload() -> None:
    """Load the libraries and plugins that most tasks of the playbooks use."""
    if can_fork():
        import_after_next_fork("requests")
    ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # The first context of a process makes OpenSSL load its algorithms.
    # A filter or test loads the others of its file. Outside a run, as in a linter, the loaders know no collections.
    with contextlib.suppress(AnsibleError, KeyError, ValueError):
        filter_loader.get("ansible.builtin.combine")
        filter_loader.get("holdfast.raft.flag")
        connection_loader.get("ansible.builtin.local", class_only=True)
        test_loader.get("ansible.builtin.changed")
        lookup_loader.get("ansible.builtin.env", class_only=True)
        lookup_loader.get("holdfast.raft.local_defaults", class_only=True)


def preload_module(action: str) -> None:
    """Import the module of a task that is about to start, if it is one of MODULES."""
    collection, _dot, name = action.rpartition(".")
    if collection == "holdfast.raft" and name in MODULES:
        importlib.import_module(f"{PACKAGES[collection]}.{name}")
