# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The login for a tunnel. Ansible's own connection plugin makes it, so all of the host's SSH settings apply."""

from __future__ import annotations

import pathlib
import shlex
import typing as t

from ansible import constants
from ansible.errors import AnsibleError

from ....module_utils._base.errors import Unreachable
from ....module_utils._http.proxy.ssh import Tunnel
from ..._ansible import internals
from ..._plan.inventory.values import Variables

# For each option, ssh takes the first value that it gets.
REQUIRED_OPTIONS = (
    "ControlMaster=yes",
    "ControlPersist=10",  # The supervisor attaches within this time.
    "Compression=no",  # TLS cannot be compressed, so the attempt only costs time.
    "LogLevel=INFO",
    "ClearAllForwardings=yes",
    "ServerAliveInterval=5",
    "ServerAliveCountMax=6",
)
OVERRIDING_FLAGS = ("-C", "-q", "-M")
ARGUMENT_OPTIONS = ("ssh_args", "ssh_common_args", "ssh_extra_args")


def log_in(variables: Variables, keywords: t.Mapping[str, t.Any], tunnel: Tunnel) -> None:
    """Start the SSH client of a tunnel, with a host's variables and the task's keywords. Raise Unreachable."""
    connection = internals.new_ssh_connection()
    names = constants.config.get_plugin_vars("connection", internals.plugin_name(connection))
    connection.set_options(
        task_keys={name: value for name, value in keywords.items() if value},
        var_options={name: variables[name] for name in names if name in variables},
    )
    for option in ARGUMENT_OPTIONS:
        arguments = [word for word in shlex.split(connection.get_option(option) or "") if word not in OVERRIDING_FLAGS]
        if option == ARGUMENT_OPTIONS[0]:
            arguments = [*(f"-o{setting}" for setting in REQUIRED_OPTIONS), *arguments]
        if option == ARGUMENT_OPTIONS[-1]:
            arguments += ["-S", tunnel.control, "-E", tunnel.log]
        connection.set_option(option, shlex.join(arguments))
    try:
        connection.exec_command("true", sudoable=False)
    except AnsibleError as exc:
        reason = _last_message(tunnel.log) or str(exc).strip()
        raise Unreachable(f"{reason}; try it with Ansible's module ping") from None


def _last_message(log: str) -> str:
    lines = pathlib.Path(log).read_text(encoding="utf-8", errors="replace").splitlines()
    messages = [line for line in lines if line and not line.startswith(("debug", "OpenSSH_", "Warning:"))]
    if not messages:
        return ""
    if "UNKNOWN port 65535" in messages[-1]:  # That is how ssh names a host behind a jump host.
        return "the jump host or ProxyCommand made no connection to it"
    return messages[-1].rstrip(".")
