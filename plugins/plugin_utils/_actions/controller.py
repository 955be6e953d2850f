# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Helpers for action plugins that run modules on the controller, with the controller's Python and user."""

from __future__ import annotations

import abc
import contextlib
import json
import os
import re
import sys
import typing as t

from ansible.errors import AnsibleError, AnsibleUndefinedVariable
from ansible.module_utils.common.warnings import warn
from ansible.module_utils.parsing.convert_bool import boolean
from ansible.plugins.action import ActionBase

from ...module_utils._base import symptoms
from ...module_utils._base.address import have_common_url
from ...module_utils._base.connections import PortState
from ...module_utils._base.errors import RaftError
from ...module_utils._base.masking import ON_CONTROLLER
from ...module_utils._cluster import client_variables, token_command
from ...module_utils._cluster.seal.key_sources import COMMAND_DIRECTORY
from .._ansible import internals
from .._ansible.forked import fork_modules
from .._ansible.task_warnings import with_warnings
from .._ansible.vault_files import serve_cipher, use_passwords
from .._plan.connection import Connection, Target
from .._plan.inventory.paths import export_persistent_paths
from .._plan.inventory.values import RunVariables, names

Values = dict[str, t.Any]
SHARES = ("shares_file", "shares_command")
TOKEN = ("token", "token_file", "token_command")
CONNECTION_OPTIONS = ("url", "ca_cert", *TOKEN)
ROUTE_OPTIONS = ("proxy", "tls_server_name")
API_KEYS = (*CONNECTION_OPTIONS, *SHARES, *ROUTE_OPTIONS)
HOME_KEY = "_home"  # Only the playbooks' holdfast_api has it.
# The options that each module takes from holdfast_api. doc_fragments/_connection.py names the exceptions.
API_OPTIONS: dict[Target, tuple[str, ...]] = {
    "raft_bootstrap": ("ca_cert", *SHARES),
    "raft_dump": ("ca_cert", *TOKEN),
    "raft_join": ("ca_cert", *TOKEN, *SHARES),
    "raft_keys_info": (*CONNECTION_OPTIONS, *SHARES),
    "raft_rekey": (*CONNECTION_OPTIONS, *SHARES),
    "raft_unseal": ("url", "ca_cert", *SHARES),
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
        return with_warnings(lambda: {**result, **self._outcome(task_vars or {})})

    def _outcome(self, task_vars: Values) -> Values:
        try:
            return self._run(task_vars)
        except RaftError as exc:
            failed_with = symptoms.with_connections(exc.symptoms)
            return {"failed": True, "msg": str(exc), **symptoms.as_result(failed_with)}

    @abc.abstractmethod
    def _run(self, task_vars: Values) -> Values:
        """Do the task's work, and return its result."""


def with_api_defaults(module: Target, arguments: t.Mapping[str, t.Any], api: t.Mapping[str, t.Any]) -> Values:
    """Return a task's arguments, completed with the defaults in `api`.

    If the task names any source of the token, no token source is taken from `api`. The same holds for the unseal keys.
    An empty token is left out, so that the environment applies.
    """
    wanted = set(API_OPTIONS.get(module, CONNECTION_OPTIONS))
    wanted.update(name for name in ROUTE_OPTIONS if api.get(name))  # Otherwise their defaults apply.
    for sources in (TOKEN, (*SHARES, "shares")):
        if set(sources) & set(arguments):
            wanted -= set(sources)
    if boolean(arguments.get("return_shares", False), strict=False):
        wanted -= set(SHARES)
    if not api.get("token"):
        wanted.discard("token")
    defaults = {name: value for name, value in api.items() if name in wanted}
    if module == "raft_snapshot":  # Its own options for keys belong to the snapshot.
        defaults.update({f"cluster_{name}": api[name] for name in SHARES if api.get(name)})
    options = {**defaults, **arguments}
    if HOME_KEY not in api:
        return options
    return {**_shielded_from_the_shell(module, options, api[HOME_KEY]), "leaders_checked": True}


def _shielded_from_the_shell(module: Target, options: Values, home: str) -> Values:
    """Return a playbook's options, so that the shell supplies neither another cluster's token nor `*_SKIP_VERIFY`."""
    shielded = dict(options)
    takes_token = "token" in API_OPTIONS.get(module, CONNECTION_OPTIONS)
    if takes_token and options.get("token") is None and client_variables.TOKEN_MARK in os.environ:
        shielded["token"] = client_variables.token_for(os.environ, home)
    if os.path.isfile(options.get("ca_cert") or ""):
        shielded.setdefault("validate_certs", True)
    return shielded


def with_listed_servers(
    arguments: Values, api: t.Mapping[str, t.Any], environment: t.Mapping[str, t.Any], is_whole_environment: bool
) -> Values:
    """Return raft_bootstrap's arguments, with the servers of `api` among its `peers`, and the first as its default.

    An empty `peers` stays empty. A task is for another cluster if its address is not listed, and it has its own peers
    or another key store than `api`. On another host or account, `environment` may lack an address that the module gets.
    """
    listed = names(api.get("url"))
    url = str(arguments.get("url") or client_variables.value(environment, "ADDR"))
    if listed and not url and is_whole_environment:
        url = listed[0]
        arguments = {"url": url, **arguments}
    peers = names(arguments.get("peers"))
    own_store, listed_store = (source.get("shares_file") or source.get("shares_command") for source in (arguments, api))
    has_own_keys = own_store and listed_store and own_store != listed_store
    is_unlisted = bool(url) and not have_common_url([url], listed)
    if not listed or arguments.get("peers") == [] or (is_unlisted and (peers or has_own_keys)):
        return arguments
    return {**arguments, "peers": [*peers, *(peer for peer in listed if not have_common_url([peer], [url, *peers]))]}


def with_watched_servers(arguments: Values, api: t.Mapping[str, t.Any]) -> Values:
    """Return the arguments of raft_unseal or raft_join, so that a task for some servers of `api` watches all."""
    urls = [url for option in ("url", "cluster_url", "leader_api_addr") for url in names(arguments.get(option))]
    others = [url for url in names(api.get("url")) if not have_common_url([url], urls)]
    if others and have_common_url(urls, names(api["url"])):
        return {"watched": [*urls, *others], **arguments}
    return arguments


def api_error(api: object) -> str:
    """Return an error if holdfast_api or one of its keys would have no effect, or "". It quotes no value."""
    if not api:
        return ""
    if not isinstance(api, dict):
        return "holdfast_api is not a dictionary; nothing was changed. Write it like {url: ADDRESS, token_file: PATH}"
    # A missing space after a colon makes the value a part of the key.
    unknown_keys = sorted(re.sub(r"(?s)([^\w-]).+", r"\1...", str(key)) for key in set(api) - {*API_KEYS, HOME_KEY})
    if not unknown_keys:
        return ""
    return (
        f"holdfast_api has unknown keys: {', '.join(unknown_keys)}. Nothing was changed. Its keys are "
        f"{', '.join(API_KEYS)}. Set other options in the task, or in module_defaults for group/holdfast.raft.raft"
    )


def use_controller(action: ActionBase, values: Values) -> Values:
    """Make `action` run its modules on the controller without `become`, and return the task variables to use."""
    internals.connect_locally(action)
    os.environ[ON_CONTROLLER] = "1"
    fork_modules(action)
    use_passwords(action._loader)
    variables = RunVariables(Templated(values, action._templar.template))
    export_persistent_paths(variables)
    export_key_store(variables)
    return {**values, "ansible_python_interpreter": sys.executable}


def export_key_store(variables: RunVariables) -> None:
    """Tell this task's modules which command stores the keys. They get it as `token_command` for the root token."""
    with contextlib.suppress(AnsibleError, TypeError, ValueError):  # The check of the variables reports that.
        os.environ[token_command.KEY_STORE] = json.dumps(variables.argv("holdfast_shares_command"))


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
    _note_connections(result)
    if result.get("failed"):
        result["msg"] = _describe_failure(module, result)
    if result.get("failed") and not tolerate:
        raise RaftError(result["msg"], *symptoms.of_result(result))
    return {name: value for name, value in result.items() if name != "invocation"}


def run_for_step(action: ActionBase, values: Values, target: Target, tolerate: bool = False, **options: t.Any) -> t.Any:
    """Run a module, or call a function, as `RunModule` describes. Call `use_controller` first."""
    if isinstance(target, str):
        return run_module(action, values, target, tolerate, **options)
    with _surroundings_of_a_module(action):
        return Connection.of(options, bool(action._task.check_mode), warn).call(target)


@contextlib.contextmanager
def _surroundings_of_a_module(action: ActionBase) -> t.Iterator[None]:
    """Give this process the task's `environment` for a while, and its commands a module's working directory.

    The process keeps its own directory, to which its account may be unable to return.
    """
    environment = dict(os.environ)
    try:
        os.environ.update({name: str(value) for name, value in internals.task_environment(action).items()})
        os.environ[COMMAND_DIRECTORY] = action._loader.get_basedir()
        yield
    finally:
        os.environ.clear()
        os.environ.update(environment)


def _describe_failure(module: str, result: Values) -> str:
    """Return a failed module's message. If it crashed before it could report that, return its exception."""
    if error_lines := str(result.get("module_stderr") or "").strip().splitlines():
        return f"the module {module} crashed: {error_lines[-1]}"
    return str(result.get("msg") or internals.describe_exception(result) or f"the module {module} failed")


def _note_connections(result: Values) -> None:
    """Record what became of a module's connections, in case the action fails because of that."""
    for node in result.get("nodes") or ():
        symptoms.note_connection(node["url"], node["rejection"] or node["port_state"])
    for kind, url in symptoms.of_result(result):
        if kind in t.get_args(symptoms.Rejection) + t.get_args(PortState):
            symptoms.note_connection(url, t.cast(PortState, kind))
