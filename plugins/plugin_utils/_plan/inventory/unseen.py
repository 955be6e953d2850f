# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Detection of settings in the `vars` of an import, and in the group_vars and host_vars beside the user's playbook.

Ansible gives each play only the variables beside its own file, so an imported playbook does not see the latter.
"""

from __future__ import annotations

import os
import typing as t

from ansible.errors import AnsibleError
from ansible.parsing.dataloader import DataLoader

from ..._ansible import run_state
from .templates import referenced_names
from .values import Variables
from .variables import PREFIX, RELEASE_VARIABLES, ROLE_ONLY, known, role_only_errors, role_variables

FOLDERS = ("group_vars", "host_vars")
NOT_SETTINGS = {"holdfast_api", "holdfast_plan", *ROLE_ONLY}  # These are for the user's own plays.
# These have no effect on the servers' files.
OF_CONTROLLER = {"holdfast_node_become", "holdfast_node_archive_cache", "holdfast_pki_dir", "holdfast_state_dir"}
OF_ONE_RUN = {"holdfast_node_backup_id", "holdfast_node_restart_pending"}
# The settings that last on the servers. A run without the import would undo them.
INVENTORY_ONLY = (
    *sorted(set(role_variables()) - {*ROLE_ONLY, *OF_CONTROLLER, *OF_ONE_RUN}),
    *RELEASE_VARIABLES,
    "holdfast_active_zone",
    "holdfast_audit",
    "holdfast_auto_join",
    "holdfast_auto_join_port",
    "holdfast_auto_join_scheme",
    "holdfast_config",
    "holdfast_config_prune",
    "holdfast_environment",
    "holdfast_extras",
    "holdfast_firewall",
    "holdfast_leader_tls_servername",
    "holdfast_pki",
    "holdfast_plugins",
    "holdfast_postgresql_table",
    "holdfast_postgresql_url",
    "holdfast_retry_join",
    "holdfast_seal",
    "holdfast_snapshot_schedule",
    "holdfast_storage",
    "holdfast_tls_cert",
    "holdfast_tls_key",
    "holdfast_tls_server_name",
    "holdfast_zone",
)


def import_warnings(names: t.Collection[str], variables: t.Iterable[Variables] = ()) -> list[str]:
    """Return a warning for each of the `names` in the `vars` of an import that does not belong there.

    `variables` has the untemplated variables of each host. A name of the user's own is misplaced if a lasting setting
    uses it.
    """
    lasting = set(INVENTORY_ONLY)
    own_names = set(names) - known()
    if own_names:
        for of_host in variables:
            lasting |= own_names & _with_references(set(INVENTORY_ONLY), of_host)
    warnings = [
        f"{name} does not work in the vars of import_playbook, because other runs would lack it; set it in the "
        "inventory"
        for name in sorted(lasting.intersection(names))
    ]
    return warnings + role_only_errors(names)


class UnseenVariables:
    """The variables that the user's own plays get, and ours do not.

    `has_settings` is true if one of them is in `read_names`, which the running playbook reads, or is used by one.
    """

    def __init__(
        self, loader: DataLoader, hostvars: t.Any, play_variables: Variables, read_names: t.AbstractSet[str]
    ) -> None:
        self._loader = loader
        self._hostvars = hostvars
        self._play_variables = play_variables
        self._read_names = set(read_names)
        self._names_by_file: dict[str, set[str]] = {}
        self._unreadable_files: set[str] = set()
        self.has_settings = False

    def search(self, directory: str, hosts: t.Iterable[str]) -> None:
        """Compare the variables of `hosts` with those that a play in `directory` has."""
        if not any(os.path.isdir(os.path.join(directory, folder)) for folder in FOLDERS):
            return
        for host in hosts:
            self._search_host(directory, host)

    def message(self, inventory_dir: str) -> str:
        """Return the names of the unseen variables with their files and the remedy, or an empty string."""
        findings = [f"{', '.join(sorted(names))} in {file}" for file, names in sorted(self._names_by_file.items())]
        for file in sorted(self._unreadable_files):
            findings.append(f"any settings in {file}, which cannot be read or decrypted")
        if not findings:
            return ""
        return (
            f"The playbooks of holdfast.raft cannot see {'; '.join(findings)}. Ansible gives a collection's playbook "
            "only the group_vars and host_vars beside the inventory. Move these variables to that folder in "
            f"{inventory_dir}, or link the folder there; see docs/start/own-repository.md"
        )

    def _search_host(self, directory: str, host: str) -> None:
        visible = run_state.raw_variables(self._hostvars, host)
        files = self._read_files(directory, host, visible["group_names"])
        try:
            intended = self._variables_beside(directory, host)
        except AnsibleError:  # A file cannot be read. The others still show which variables are missing altogether.
            intended = {name: value for content in files.values() for name, value in content.items()}
            intended.update(visible)
        intended = {**intended, **self._play_variables}
        settings = _with_references(known() - NOT_SETTINGS, intended)
        read_settings = _with_references(self._read_names - NOT_SETTINGS, intended)
        for name, value in intended.items():
            if name in self._play_variables or name in NOT_SETTINGS or name == "playbook_dir":
                continue
            if name not in settings and not str(name).startswith(PREFIX):
                continue
            if name in visible and _is_equal(value, visible[name]):
                continue
            self.has_settings |= name in read_settings
            sources = [file for file, content in files.items() if name in content]
            # Another vars plugin has loaded it.
            for file in sources or [f"the group_vars or host_vars of {directory}"]:
                self._names_by_file.setdefault(file, set()).add(name)

    def _variables_beside(self, directory: str, host: str) -> dict[str, t.Any]:
        """Ask Ansible for a host's variables in a play in `directory`, so that its own precedence rules apply."""
        with run_state.playing_in(self._loader, directory):
            return dict(run_state.raw_variables(self._hostvars, host))

    def _read_files(self, directory: str, host: str, groups: t.Sequence[str]) -> dict[str, Variables]:
        """Return the content of each variable file in `directory` that applies to the host."""
        paths = list(self._loader.find_vars_files(os.path.join(directory, "host_vars"), host))
        for group in ("all", *groups):
            paths += self._loader.find_vars_files(os.path.join(directory, "group_vars"), group)
        files: dict[str, Variables] = {}
        for path in map(os.fsdecode, paths):
            try:
                files[path] = dict(self._loader.load_from_file(path, cache="none") or {})
            except (AnsibleError, OSError, TypeError, ValueError):
                self._unreadable_files.add(path)
        return files


def _with_references(names: set[str], variables: Variables) -> set[str]:
    """Return those of `names` that are set, and all variables that their templates use."""
    result: set[str] = set()
    pending = names & set(variables)
    while pending:
        name = pending.pop()
        result.add(name)
        pending |= (referenced_names(variables[name]) & set(variables)) - result - NOT_SETTINGS
    return result


def _is_equal(value: t.Any, other: t.Any) -> bool:
    try:
        return value is other or bool(value == other)
    except AnsibleError:  # An encrypted value cannot be compared without its password.
        return False
