# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Operations for which Ansible has only private names. A new ansible-core may change any of them."""

from __future__ import annotations

import os
import shlex
import typing as t

from ansible import constants
from ansible.module_utils.common.text.converters import to_text
from ansible.playbook.play_context import PlayContext
from ansible.plugins.action import ActionBase
from ansible.plugins.loader import connection_loader


def run_command(action: ActionBase, command: str) -> dict[str, t.Any]:
    """Run a shell command on the action's host, and return its `rc`, `stdout` and `stderr`."""
    return dict(action._low_level_execute_command(command))


def become_plugin(action: ActionBase) -> t.Any:
    """Return the become plugin that Ansible uses for the action's commands, or None."""
    become = action._connection.become
    if not become or constants.BECOME_ALLOW_SAME_USER:
        return become
    login_user = action._get_remote_user()
    is_same_user = login_user and login_user == action.get_become_option("become_user")
    return None if is_same_user else become


def become_command(action: ActionBase, command: str) -> str:
    """Return the shell command that runs `command` with `become`."""
    return str(action._connection.become.build_become_command(command, action._connection._shell))


def run_as_login_user(action: ActionBase, command: str, stdin: bytes, has_become: bool = False) -> dict[str, t.Any]:
    """Run a shell command like `run_command`, but never add `become` to it.

    With `has_become`, it starts the result of `become_command` itself, and the connection answers a password prompt.
    """
    if not has_become:
        return dict(action._low_level_execute_command(command, sudoable=False, in_data=stdin))
    shell_command = f"{action._play_context.executable or '/bin/sh'} -c {shlex.quote(command)}"
    status, output, errors = action._connection.exec_command(shell_command, in_data=stdin, sudoable=True)
    return {"rc": status or 0, "stdout": to_text(output, errors="replace"), "stderr": to_text(errors, errors="replace")}


def environment_prefix(action: ActionBase) -> str:
    """Return the shell assignments of the task's `environment`."""
    return str(action._compute_environment_string())


def task_environment(action: ActionBase) -> dict[str, t.Any]:
    """Return the variables of the task's `environment`."""
    environment: dict[str, t.Any] = {}
    action._compute_environment_string(environment)
    return environment


def temporary_directory(action: ActionBase) -> str:
    """Return the task's temporary directory on its host. Create it if necessary."""
    return str(action._connection._shell.tmpdir or action._make_tmp_path())


def remove_temporary_directory(action: ActionBase, force: bool = False) -> None:
    """Remove that directory. With `force`, do so even if Ansible is set to keep remote files."""
    action._remove_tmp_path(action._connection._shell.tmpdir, force=force)


def upload(action: ActionBase, path: str) -> str:
    """Copy a file into the task's temporary directory, readable with `become`, and return its path there."""
    directory = temporary_directory(action)
    remote_path = action._connection._shell.join_path(directory, os.path.basename(path))
    action._transfer_file(path, remote_path)
    action._fixup_perms2((directory, remote_path))
    return str(remote_path)


def connect_locally(action: ActionBase) -> None:
    """Replace the action's connection with a local one, without `become`."""
    loader = action._shared_loader_obj.connection_loader
    action._connection = loader.get("ansible.builtin.local", action._play_context, None)


def other_action(action: ActionBase, name: str, arguments: t.Mapping[str, t.Any]) -> ActionBase:
    """Return the action plugin `name` for the same connection, and a copy of the task with these arguments."""
    task = action._task.copy()
    task.args = dict(arguments)
    return action._shared_loader_obj.action_loader.get(
        name,
        task=task,
        connection=action._connection,
        play_context=action._play_context,
        loader=action._loader,
        templar=action._templar,
        shared_loader_obj=action._shared_loader_obj,
    )


def task_variables(task: t.Any, hostvars: t.Any, host: str) -> t.Any:
    """Return the untemplated variables that a task would have for another host."""
    return hostvars._variable_manager.get_vars(play=task.get_play(), host=hostvars._inventory.get_host(host), task=task)


def is_in_role(task: t.Any) -> bool:
    return task._role is not None


def new_ssh_connection() -> t.Any:
    """Return Ansible's SSH plugin, with no options and no task."""
    return connection_loader.get("ansible.builtin.ssh", PlayContext(), None)


def plugin_name(plugin: t.Any) -> str:
    """Return the name under which Ansible keeps a plugin's settings."""
    return str(plugin._load_name)


def describe_exception(result: t.Mapping[str, t.Any]) -> str:
    """Return the message of the exception in a module's result, or "". Since ansible-core 2.19, it is an object."""
    exception = result.get("exception") or ""
    return str(getattr(getattr(exception, "event", None), "msg", exception))
