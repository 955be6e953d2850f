# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks of a playbook's variables that need them as Ansible has them, before they are templated."""

from __future__ import annotations

import dataclasses
import functools
import os
import typing as t

from ansible.parsing.dataloader import DataLoader

from ...module_utils._base.errors import RaftError
from .._ansible import run_state
from .inventory.extra_vars import refusal, refusal_of
from .inventory.invocation import read_invocation
from .inventory.templates import check_templates, used_names
from .inventory.unknown import foreign_variable_warnings, host_errors, of_all_hosts, unused_option_errors
from .inventory.unseen import UnseenVariables, import_warnings
from .inventory.values import Variables
from .inventory.variables import role_only_errors
from .repeated import in_option
from .run_inputs import RunInputs

CONFIG = "holdfast_config"


@dataclasses.dataclass(frozen=True)
class TaskVariables:
    """The untemplated variables of a planning task. `import_variables` are the `vars` of the playbook's import."""

    values: Variables
    import_variables: Variables
    loader: DataLoader
    templar: t.Any
    warn: t.Callable[[str], None]

    def check(self, inputs: RunInputs, names: t.Collection[str]) -> None:
        """Warn about ignored variables.

        Raise RaftError if one is misspelt, invalid or misplaced, or if one in `names` cannot be templated for a host.
        A recovery only warns of a name in the inventory, and an urgent playbook also of a misplaced one.
        """
        hostvars = self.values["hostvars"]
        run_variables = {**self.import_variables, **run_state.extra_variables(self.loader)}
        if error := refusal_of(run_variables, of_all_hosts(hostvars)):
            raise RaftError(error)
        given = [name for option in run_state.extra_options() for name in in_option(option)]
        written = {**run_state.raw_variables(hostvars, self.values["inventory_hostname"]), **run_variables}
        if error := refusal(unused_option_errors(given, written)):
            raise RaftError(error)

        # The run also reads the variables of hosts that are not in its play.
        hosts = [*inputs.groups[inputs.group], *inputs.leavers, *inputs.groups.get(inputs.old_group, ())]
        is_emergency = inputs.playbook.is_urgent or inputs.playbook.recovers or inputs.is_in_rebuild
        for host, variables in self._of_hosts(hosts):
            errors = host_errors(variables, of_all_hosts(hostvars))
            if errors and not is_emergency:
                raise RaftError(f"the variables of the host {host}: {refusal(errors)}")
            if inputs.playbook.is_urgent:
                errors += role_only_errors(run_state.raw_variables(hostvars, host))
            for warning in errors:
                self.warn(warning)
        ignored = import_warnings(self.import_variables, (variables for _host, variables in self._of_hosts(hosts)))
        if ignored and not inputs.playbook.is_urgent:
            raise RaftError(refusal(ignored))
        for warning in ignored:
            self.warn(warning)
        # A direct call has no playbook of the user's, but a site.yml in the working directory would get these
        # variables.
        directories = read_invocation(self.loader).directories or [os.getcwd()]
        if warning := self._unseen(inputs, directories).message(self._inventory_dir):
            self.warn(warning)

        for host, variables in self._of_hosts(inputs.play_hosts):
            for warning in foreign_variable_warnings(variables):
                self.warn(warning)
            is_repetition = host != self.values["inventory_hostname"] and self.shares_config(host)
            check_templates(self.templar, host, variables, set(names) - {CONFIG} if is_repetition else names)

    def shares_config(self, host: str) -> bool:
        """Return whether a host has the same definitions of holdfast_config and all that it uses as the task's host.

        One evaluation, which takes long for a large configuration, then stands for both hosts.
        """
        own, other = (
            run_state.raw_variables(self.values["hostvars"], name) for name in (self.values["inventory_hostname"], host)
        )
        return all(_is_same(own.get(name), other.get(name)) for name in self._config_names)

    @functools.cached_property
    def _config_names(self) -> set[str]:
        """Return the names of holdfast_config and the variables that it uses, directly or through others."""
        return {CONFIG, *used_names(self.values.get(CONFIG), self.values)}

    def is_from_inventory(self, name: str) -> bool:
        """Return whether a variable is set, but neither with `-e` nor in the import of the playbook."""
        return (
            name in self.values
            and name not in self.import_variables
            and name not in run_state.extra_variables(self.loader)
        )

    def unseen_settings(self, inputs: RunInputs) -> str:
        """Describe the settings beside the user's playbooks that this playbook does not get, if there are any."""
        unseen = self._unseen(inputs, read_invocation(self.loader).directories)
        return unseen.message(self._inventory_dir) if unseen.has_settings else ""

    @property
    def _inventory_dir(self) -> str:
        return str(self.values.get("inventory_dir") or "the inventory's directory")

    def _unseen(self, inputs: RunInputs, directories: t.Iterable[str]) -> UnseenVariables:
        hosts = [*inputs.play_hosts, *inputs.groups.get(inputs.old_group, ())]
        unseen = UnseenVariables(
            self.loader, self.values["hostvars"], self.import_variables, inputs.playbook.all_variables
        )
        for directory in directories:
            unseen.search(directory, hosts)
        return unseen

    def _of_hosts(self, hosts: t.Iterable[str]) -> t.Iterator[tuple[str, Variables]]:
        """Yield each host with its variables and the play's. The task itself receives only those of the first host."""
        first_host = self.values["inventory_hostname"]
        hostvars = self.values["hostvars"]
        of_first_host = run_state.raw_variables(hostvars, first_host)
        of_play = {name: value for name, value in self.values.items() if name not in of_first_host}
        for host in hosts:
            yield host, self.values if host == first_host else {**of_play, **run_state.raw_variables(hostvars, host)}


def _is_same(value: t.Any, other: t.Any) -> bool:
    """Return whether two untemplated values are certainly equal. Comparing encrypted ones would decrypt them."""
    # pylint: disable-next=unidiomatic-typecheck
    return value is other or (type(value) is str and type(other) is str and value == other)
