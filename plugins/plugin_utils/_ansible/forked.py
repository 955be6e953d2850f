# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Runs a module on the controller in a fork of the task's worker, instead of in a new Python process.

Ansible normally packs a module with its libraries, starts Python and compiles them all, which takes half a second for
every task. A fork has the libraries loaded already. It still isolates the module's environment, working directory,
umask and output. See decision 35.
"""

from __future__ import annotations

import functools
import importlib
import json
import os
import signal
import sys
import traceback
import typing as t

from ansible import constants
from ansible.module_utils import basic
from ansible.module_utils.parsing.convert_bool import boolean
from ansible.plugins.action import ActionBase

from ...module_utils._base.memory_file import memory_file
from .versions import CORE

Values = dict[str, t.Any]


# This file uses private parts of ansible-core. With a version that has not been tested, modules run in the usual way.
NEWEST_TESTED_CORE = (2, 22)
TYPED_RESULTS = CORE >= (2, 19)
PROFILE = "legacy"
PACKAGES = {
    "ansible.builtin": "ansible.modules",
    "ansible.legacy": "ansible.modules",
    "holdfast.raft": "ansible_collections.holdfast.raft.plugins.modules",
}
SWITCH = "HOLDFAST_FORK"
JSON = "ansible.module_utils.common.json"
CLEAN = "ansible.vars.clean"
UNSAFE = "ansible.utils.unsafe_proxy"
INTERNAL = "ansible.module_utils._internal"
# The private names that a fork needs. They are looked up late, so that a missing one only turns the fork off.
NEEDED = [
    "ansible.module_utils.basic:_ANSIBLE_ARGS",
    "ansible.plugins.action:ActionBase._update_module_args",
    "ansible.plugins.action:ActionBase._compute_environment_string",
    "ansible.plugins.action:ActionBase._parse_returned_data",
]
if TYPED_RESULTS:
    NEEDED += ["ansible.module_utils.basic:_ANSIBLE_PROFILE", f"{INTERNAL}:is_controller"]
    NEEDED += [f"{JSON}:get_module_encoder", f"{JSON}:Direction.CONTROLLER_TO_MODULE"]
else:
    NEEDED += [f"{JSON}:AnsibleJSONEncoder", f"{UNSAFE}:wrap_var"]
if CORE >= (2, 21):
    NEEDED += [
        f"ansible._internal._task:UnifiedTaskResult.{name}" for name in ("remove_internal_keys", "as_result_dict")
    ]
else:
    NEEDED += [f"{CLEAN}:remove_internal_keys"]


def can_fork() -> bool:
    """Return whether this controller can run modules in forks, and the operator has not turned that off.

    Only Linux is known to allow network calls in a fork. ANSIBLE_KEEP_REMOTE_FILES asks for the packed module.
    """
    wanted = boolean(os.environ.get(SWITCH) or True, strict=False) and not constants.DEFAULT_KEEP_REMOTE_FILES
    return bool(wanted and sys.platform == "linux" and CORE <= NEWEST_TESTED_CORE and all(map(_exists, NEEDED)))


def _exists(name: str) -> bool:
    module, _colon, attributes = name.partition(":")
    try:
        functools.reduce(getattr, attributes.split("."), importlib.import_module(module))
    except (ImportError, AttributeError):
        return False
    return True


def fork_modules(action: ActionBase) -> None:
    """Make `action` run its modules in forks, if that is possible.

    They must be meant for the controller's Python and user.

    This holds only for the action's current connection. If the action returns to its host's connection, modules run on
    that host again.
    """
    connection = action._connection
    execute_in_new_process = action._execute_module
    _use_local_tmp(action)

    def execute(*arguments: t.Any, **options: t.Any) -> t.Any:
        if action._connection is connection:
            return _execute_module(action, *arguments, **options)
        return execute_in_new_process(*arguments, **options)

    if can_fork() and not action._task.async_val:
        action._execute_module = execute


def _use_local_tmp(action: ActionBase) -> None:
    """Keep the temporary files of a module on the controller below HOME.

    A container may lack the account's own home directory.
    """
    action._connection._remote_is_local = True


def _execute_module(
    action: ActionBase,
    module_name: str | None = None,
    module_args: Values | None = None,
    task_vars: Values | None = None,
    ignore_unknown_opts: bool = False,
    **_transfer_options: t.Any,
) -> Values:
    """Run a module in a fork and return its result. This replaces `ActionBase._execute_module`."""
    name = module_name or f"holdfast.raft.{action._task.action.rpartition('.')[2]}"
    arguments = dict(action._task.args if module_args is None else module_args)
    action._update_module_args(name, arguments, task_vars or {}, ignore_unknown_opts=ignore_unknown_opts)
    environment: Values = {}
    action._compute_environment_string(environment)
    request = _encode({"ANSIBLE_MODULE_ARGS": arguments})
    # Files in memory: the output may contain secrets, and a pipe would stay open in any daemon that the module starts.
    with memory_file() as output, memory_file() as errors:
        pid = os.fork()
        if not pid:
            _run_and_exit(name, request, environment, action._loader.get_basedir(), (output.fileno(), errors.fileno()))
        status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        return _decode(action, {"rc": status, "stdout": _text(output), "stderr": _text(errors)})


def _run_and_exit(
    name: str, request: bytes, environment: Values, directory: str, streams: tuple[int, int]
) -> t.NoReturn:
    """Give the fork the surroundings of a module's own process, and run the module.

    This never returns to the worker's code.
    """
    status = 1
    try:
        for number in (signal.SIGTERM, signal.SIGALRM):
            signal.signal(number, signal.SIG_DFL)
        signal.signal(signal.SIGINT, signal.default_int_handler)
        for standard, descriptor in enumerate((os.open(os.devnull, os.O_RDONLY), *streams)):
            os.dup2(descriptor, standard)
        with open(1, "w", encoding="utf-8") as sys.stdout, open(2, "w", encoding="utf-8") as sys.stderr:
            try:
                os.environ.update({variable: str(value) for variable, value in environment.items()})
                os.chdir(directory)
                _run(name, request)
            except SystemExit as exc:
                status = int(bool(exc.code))
            except BaseException:  # Ansible reports this text as the module's failure.
                traceback.print_exc()
    finally:
        os._exit(status)  # pylint: disable=ansible-bad-function


def _run(name: str, request: bytes) -> None:
    collection, _dot, short = name.rpartition(".")
    module = importlib.import_module(f"{PACKAGES[collection]}.{short}")
    basic._ANSIBLE_ARGS = request
    if TYPED_RESULTS:
        basic._ANSIBLE_PROFILE = PROFILE
        # On the controller, warnings would go to the worker's queue instead of into the result.
        sys.modules[INTERNAL].is_controller = False  # type: ignore[attr-defined]
    module.main()


def _encode(request: Values) -> bytes:
    ansible_json = sys.modules[JSON]
    if TYPED_RESULTS:
        encoder = ansible_json.get_module_encoder(PROFILE, ansible_json.Direction.CONTROLLER_TO_MODULE)
        return json.dumps(request, cls=encoder).encode()
    return json.dumps(request, cls=ansible_json.AnsibleJSONEncoder, vault_to_text=True).encode()


def _decode(action: ActionBase, process: Values) -> Values:
    """Return the result in a module's output. As with any module, its text is never treated as a template."""
    result = action._parse_returned_data(process, PROFILE) if TYPED_RESULTS else action._parse_returned_data(process)
    if not isinstance(result, dict):  # ansible-core 2.21 and later
        result.remove_internal_keys()
        return t.cast(Values, result.as_result_dict(for_round_trip=True))
    sys.modules[CLEAN].remove_internal_keys(result)
    return t.cast(Values, result if TYPED_RESULTS else sys.modules[UNSAFE].wrap_var(result))


def _text(stream: t.BinaryIO) -> str:
    stream.seek(0)
    return stream.read().decode("utf-8", "replace")
