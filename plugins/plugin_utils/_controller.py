# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What action plugins need to work on the controller: its Python, its account, and the variables of the play."""

from __future__ import annotations

import sys
import typing as t

from ansible.errors import AnsibleUndefinedVariable
from ansible.plugins.action import ActionBase

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.vault_files import with_decrypted_files

Values = t.Dict[str, t.Any]
SHARES = ("shares_file", "shares_command")
TOKEN = ("token", "token_file", "token_command")
ASKS = ("url", "ca_cert", *TOKEN)
# Which options a module takes from it. What is about one server, or about a file, a task names itself.
TAKES = {
    "raft_bootstrap": ("ca_cert", *SHARES),
    "raft_dump": ("ca_cert", *TOKEN),
    "raft_join": ("ca_cert", *TOKEN, *SHARES),
    "raft_keys_info": (*ASKS, *SHARES),
    "raft_preflight": (*ASKS, *SHARES),
    "raft_rekey": (*ASKS, *SHARES),
    "raft_unseal": ("url", "ca_cert", *SHARES),
}


class Templated(t.Mapping[str, t.Any]):
    """The variables of a task; each is templated when it is read. One that needs others which are not there was not given."""

    def __init__(self, values: t.Mapping[str, t.Any], template: t.Callable[[t.Any], t.Any]) -> None:
        self._values, self._template = values, template

    def __getitem__(self, name: str) -> t.Any:
        try:
            return self._template(self._values[name])
        except AnsibleUndefinedVariable:
            raise KeyError(name) from None

    def __iter__(self) -> t.Iterator[str]:
        return iter(self._values)

    def __len__(self) -> int:
        return len(self._values)


def completed(module: str, given: t.Mapping[str, t.Any], api: t.Mapping[str, t.Any]) -> Values:
    """The arguments of a task with what C(api) knows beside them. Who names one place of the token, or of the shares, names all of them. An
    empty token was not given, so that the environment counts."""
    wanted = set(TAKES.get(module, ASKS))
    for places in (TOKEN, (*SHARES, "shares")):
        if set(places) & set(given):
            wanted -= set(places)
    return {**{name: value for name, value in api.items() if name in wanted and (value or name != "token")}, **given}


def move(action: ActionBase, values: Values) -> Values:
    """Has C(action) run its modules on the controller, without C(become), whatever its host is. Returns the variables for them."""
    action._connection = action._shared_loader_obj.connection_loader.get("ansible.builtin.local", action._play_context, None)
    return {**values, "ansible_python_interpreter": sys.executable}


def run_module(action: ActionBase, values: Values, module: str, tolerate: bool = False, **options: t.Any) -> Values:
    """The result of a module of this collection, after C(move). Raises RaftError with its reason when it fails, unless that is
    tolerated."""
    given = with_decrypted_files(action._loader, {name: value for name, value in options.items() if value is not None})
    found = action._execute_module(f"holdfast.raft.{module}", given, task_vars=values)
    if found.get("failed") and not tolerate:
        raise RaftError(str(found.get("msg") or "it ended without a reason"))
    return {name: value for name, value in found.items() if name != "invocation"}
