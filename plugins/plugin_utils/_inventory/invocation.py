# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The way in which ansible-playbook has reached our playbook: directly, or through the user's own playbooks.

Ansible tells a play nothing about the playbooks that import it, so they are read again from the command line.
"""

from __future__ import annotations

import dataclasses
import pathlib
import typing as t

from ansible import context
from ansible.errors import AnsibleError
from ansible.parsing.dataloader import DataLoader

IMPORT_KEYWORDS = ("import_playbook", "ansible.builtin.import_playbook", "ansible.legacy.import_playbook")


@dataclasses.dataclass
class Invocation:
    """The user's playbooks in this run.

    `directories` has those of the playbooks that import ours, directly or through others. `is_direct` is true if the run
    has no other purpose than our playbooks. That includes a file with a single plain import, as the jobs of AWX are.
    """

    directories: list[str] = dataclasses.field(default_factory=list)
    is_direct: bool = True


def read_invocation(loader: DataLoader) -> Invocation:
    """Follow the imports of the playbooks on the command line."""
    invocation = Invocation()
    for name in context.CLIARGS.get("args") or ():
        _follow(loader, str(name), pathlib.Path.cwd(), invocation)
    return invocation


def _follow(loader: DataLoader, name: str, directory: pathlib.Path, invocation: Invocation) -> bool:
    """Add the playbook `name` to the invocation, and return whether it may lead to one of ours."""
    path = directory / name
    if name.startswith("holdfast.raft.") or _is_in_this_collection(path):
        return True
    entries = _entries(loader, path)
    if len(entries) != 1 or "when" in entries[0] or "tags" in entries[0] or "hosts" in entries[0]:
        invocation.is_direct = False
    if not entries:  # The name is a template, or that of another collection's playbook.
        return True
    imports = [str(entry[keyword]) for entry in entries for keyword in IMPORT_KEYWORDS if keyword in entry]
    leads_to_ours = [_follow(loader, imported, path.parent, invocation) for imported in imports]
    own_directory = str(path.parent.resolve())
    if any(leads_to_ours) and own_directory not in invocation.directories:
        invocation.directories.append(own_directory)
    return any(leads_to_ours)


def _is_in_this_collection(playbook: pathlib.Path) -> bool:
    """Return whether a file is one of our playbooks. It may be in a clone, while the plugins are installed elsewhere."""
    directory = playbook.parent.resolve()
    return directory.name == "playbooks" and (directory.parent / "plugins/lookup/cluster_hosts.py").is_file()


def _entries(loader: DataLoader, playbook: pathlib.Path) -> list[t.Mapping[str, t.Any]]:
    """Return a playbook's plays and imports, or nothing if it cannot be read again."""
    if not playbook.is_file():
        return []
    try:
        # Ansible's cache must not get this copy, whose templates are not marked as trusted.
        content = loader.load_from_file(str(playbook), cache="none")
    except AnsibleError:
        return []
    return [entry for entry in content or () if isinstance(entry, dict)]
