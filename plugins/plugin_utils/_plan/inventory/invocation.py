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

from ansible.errors import AnsibleError
from ansible.parsing.dataloader import DataLoader
from jinja2 import StrictUndefined, TemplateError
from jinja2.sandbox import SandboxedEnvironment

from ..._ansible import run_state
from ..._ansible.task_results import has_our_playbooks

IMPORT_KEYWORDS = ("import_playbook", "ansible.builtin.import_playbook", "ansible.legacy.import_playbook")


@dataclasses.dataclass
class Invocation:
    """The user's playbooks in this run.

    `directories` has those of the playbooks that import ours, directly or through others. `is_direct` is true if the
    run has no other purpose than our playbooks. That includes files with only plain imports for one cluster, such as
    the jobs of AWX. `groups` has the values of holdfast_group in the imports.
    """

    directories: list[str] = dataclasses.field(default_factory=list)
    is_direct: bool = True
    groups: set[str] = dataclasses.field(default_factory=set)


def read_invocation(loader: DataLoader) -> Invocation:
    """Follow the imports of the playbooks on the command line."""
    invocation = Invocation()
    for name in run_state.cli_option("args") or ():
        _follow(loader, str(name), pathlib.Path.cwd(), {}, invocation)
    if len(invocation.groups) > 1:
        invocation.is_direct = False
    return invocation


def _follow(
    loader: DataLoader, name: str, directory: pathlib.Path, variables: dict[str, t.Any], invocation: Invocation
) -> bool:
    """Add the playbook `name` to the invocation, and return whether it may lead to one of ours."""
    path = directory / name
    if name.startswith("holdfast.raft.") or has_our_playbooks(path.parent.resolve()):
        invocation.groups.add(str(variables.get("holdfast_group")))
        return True
    entries = _entries(loader, path)
    if not entries or any({"when", "tags", "hosts"} & set(entry) for entry in entries):
        invocation.is_direct = False
    if not entries:  # The name cannot be rendered, or is that of another collection's playbook.
        return True
    own_directory = str(path.parent.resolve())
    leads_to_ours = []
    for entry in entries:
        for keyword in set(IMPORT_KEYWORDS) & set(entry):
            import_variables = variables
            if isinstance(entry.get("vars"), dict):
                import_variables = {**variables, **entry["vars"]}
            available = {**import_variables, **run_state.extra_variables(loader), "playbook_dir": own_directory}
            imported = _render(str(entry[keyword]), available)
            leads_to_ours.append(_follow(loader, imported, path.parent, import_variables, invocation))
    if any(leads_to_ours) and own_directory not in invocation.directories:
        invocation.directories.append(own_directory)
    return any(leads_to_ours)


def _render(name: str, variables: t.Mapping[str, t.Any]) -> str:
    """Return the file name of an import. Leave it as it is if it needs Ansible's own filters or lookups."""
    try:
        return SandboxedEnvironment(undefined=StrictUndefined).from_string(name).render(variables)
    except (TemplateError, AnsibleError, TypeError):
        return name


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
