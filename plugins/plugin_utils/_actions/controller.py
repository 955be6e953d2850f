# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Helpers for action plugins that run modules on the controller, with the controller's Python and user."""

from __future__ import annotations

import abc
import os
import sys
import typing as t

from ansible.errors import AnsibleUndefinedVariable
from ansible.plugins.action import ActionBase

from ...module_utils._base.errors import RaftError
from .._ansible import internals
from .._ansible.forked import fork_modules
from .._ansible.vault_files import serve_cipher, use_passwords
from .._plan.inventory.paths import export_persistent_paths
from .._plan.inventory.values import RunVariables

Values = t.Dict[str, t.Any]
SHARES = ("shares_file", "shares_command")
TOKEN = ("token", "token_file", "token_command")
CONNECTION_OPTIONS = ("url", "ca_cert", *TOKEN)
# The options that each module takes from holdfast_api. The task itself names single servers and files.
API_OPTIONS = {
    "raft_bootstrap": ("ca_cert", *SHARES),
    "raft_dump": ("ca_cert", *TOKEN),
    "raft_join": ("ca_cert", *TOKEN, *SHARES),
    "raft_keys_info": (*CONNECTION_OPTIONS, *SHARES),
    "raft_preflight": (*CONNECTION_OPTIONS, *SHARES),
    "raft_rekey": (*CONNECTION_OPTIONS, *SHARES),
    "raft_unseal": ("url", "ca_cert", *SHARES),
    "standby_reload": (*CONNECTION_OPTIONS, *SHARES),
}


class Templated(t.Mapping[str, t.Any]):
    """A task's variables, templated when they are read.

    A variable that refers to an undefined one counts as not set.
    """

    def __init__(self, values: t.Mapping[str, t.Any], template: t.Callable[[t.Any], t.Any]) -> None:
        self._values = values
        self._template = template

    def __getitem__(self, name: str) -> t.Any:
        try:
            return self._template(self._values[name])
        except AnsibleUndefinedVariable:
            raise KeyError(name) from None

    def __iter__(self) -> t.Iterator[str]:
        return iter(self._values)

    def __len__(self) -> int:
        return len(self._values)


class Action(ActionBase):  # type: ignore[misc]
    """An action plugin whose task fails with the message of any RaftError."""

    def run(self, tmp: str | None = None, task_vars: Values | None = None) -> Values:
        result: Values = super().run(tmp, task_vars)
        try:
            return {**result, **self._run(task_vars or {})}
        except RaftError as exc:
            return {**result, "failed": True, "msg": str(exc)}

    @abc.abstractmethod
    def _run(self, task_vars: Values) -> Values:
        """Do the task's work, and return its result."""


def with_api_defaults(module: str, arguments: t.Mapping[str, t.Any], api: t.Mapping[str, t.Any]) -> Values:
    """Return a task's arguments, completed with the defaults in `api`.

    If the task names any source of the token, no token source is taken from `api`. The same holds for the unseal keys.
    An empty token is left out, so that the environment applies.
    """
    wanted = set(API_OPTIONS.get(module, CONNECTION_OPTIONS))
    wanted.update(name for name in ("proxy", "tls_server_name") if api.get(name))  # Otherwise their defaults apply.
    for sources in (TOKEN, (*SHARES, "shares")):
        if set(sources) & set(arguments):
            wanted -= set(sources)
    if not api.get("token"):
        wanted.discard("token")
    defaults = {name: value for name, value in api.items() if name in wanted}
    if module == "raft_snapshot" and api.get("shares_file"):  # Its own shares_file belongs to the snapshot.
        defaults["cluster_shares_file"] = api["shares_file"]
    return {**defaults, **arguments}


def use_controller(action: ActionBase, values: Values) -> Values:
    """Make `action` run its modules on the controller without `become`, and return the task variables to use."""
    internals.connect_locally(action)
    fork_modules(action)
    use_passwords(action._loader)
    variables = RunVariables(Templated(values, action._templar.template))
    export_persistent_paths(variables)
    return {**values, "ansible_python_interpreter": sys.executable}


def is_controller(action: ActionBase, values: Values) -> bool:
    """Return whether the task's host is the controller itself, with the same Python and the same user."""
    is_local = action._connection.transport.rpartition(".")[2] == "local"
    if not is_local or action._connection.become or action._task.delegate_to:
        return False
    python = str(Templated(values, action._templar.template).get("ansible_python_interpreter") or "")
    # The directory decides the virtual environment, in which python and python3 are the same.
    if os.path.dirname(python) != os.path.dirname(sys.executable):
        return False
    return os.path.realpath(python) == os.path.realpath(sys.executable)


def run_module(action: ActionBase, values: Values, module: str, tolerate: bool = False, **options: t.Any) -> Values:
    """Run a module of this collection and return its result. Call `use_controller` first.

    Raise RaftError if the module fails, unless `tolerate` is true.
    """
    arguments = {name: value for name, value in options.items() if value is not None}
    with serve_cipher(action):
        result = action._execute_module(f"holdfast.raft.{module}", arguments, task_vars=values)
    if result.get("failed") and not tolerate:
        raise RaftError(str(result.get("msg") or f"the module {module} failed without a message"))
    return {name: value for name, value in result.items() if name != "invocation"}
