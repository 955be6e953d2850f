# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Installation of system packages on an action's host.

apt-get and dnf run as commands. Ansible's modules need their Python bindings, which RHEL 8 has only for a Python that
is too old.
"""

from __future__ import annotations

import shlex
import typing as t

from ansible.plugins.action import ActionBase

from ...module_utils._base.errors import Refused
from ...module_utils._base.language import C_LOCALE
from .._ansible import internals

OTHER_MANAGER = 99
LOCALE = " ".join(f"{name}={value}" for name, value in C_LOCALE.items())
# needrestart must not act, because restarting every server at once would seal the cluster.
SCRIPT = f"""export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 {LOCALE}
if command -v apt-get >/dev/null && [ -e /etc/debian_version ]; then {{apt}}
elif command -v dnf >/dev/null; then {{dnf}}
else exit {OTHER_MANAGER}; fi"""
# One broken repository fails the update, although the package may come from another.
INSTALL = SCRIPT.format(
    apt='apt-get -qq update; apt-get -qq -y -o DPkg::Lock::Timeout=60 --no-remove install "$1"',
    dnf='dnf -q -y install "$1"',
)
# apt's lists are empty on a new host, and an update would be a change.
SEARCH = SCRIPT.format(apt=f"exit {OTHER_MANAGER}", dnf='dnf -q list "$1"')
SOURCES = {
    "rclone": (
        "On RHEL and its relatives, rclone comes from EPEL, so enable that repository. Where there is no EPEL, as on "
        "Amazon Linux 2023, copy rclone's own binary to /usr/bin. Then run again"
    )
}
ADVICE = "Install it, and run again"
# apt-get has one exit status for all errors.
INSTALL_ADVICE = (
    "If another program holds the package manager's lock, as automatic updates do on a new host, wait for it and run "
    "again. Otherwise install the package yourself, and run again"
)


def package_offered(action: ActionBase, name: str) -> bool:
    """Return whether the host uses dnf, and dnf offers the package."""
    return _run(action, SEARCH, name)[0] == 0


def check_offered(action: ActionBase, name: str) -> None:
    """Raise Refused if the host uses dnf, and dnf does not offer the package."""
    status, error = _run(action, SEARCH, name)
    if status not in (0, OTHER_MANAGER):
        raise Refused(
            f"the package {name} is needed on this host, but dnf does not offer it ({error}). Nothing was changed. "
            f"{SOURCES.get(name, ADVICE)}"
        )


def install_package(action: ActionBase, task_vars: t.Mapping[str, t.Any], name: str) -> None:
    """Install a package with the host's package manager. Raise Refused if that fails."""
    status, error = _run(action, INSTALL, name)
    if status == OTHER_MANAGER:
        status, error = _install_with_module(action, task_vars, name)
    if status:
        advice = SOURCES.get(name, ADVICE) if "match" in error else INSTALL_ADVICE  # dnf says that it finds no match.
        raise Refused(f"the package {name} is needed on this host and cannot be installed: {error}. {advice}")


def _run(action: ActionBase, script: str, name: str) -> tuple[int, str]:
    """Run a script with the task's environment, which may name a proxy.

    Return its status and the end of its error output.
    """
    environment = internals.environment_prefix(action)
    command = shlex.join(["/bin/sh", "-c", script, "sh", name])
    process = internals.run_command(action, f"{environment} {command} </dev/null 2>&1".strip())
    lines = (process["stdout"].strip() or process["stderr"].strip()).splitlines()
    return process["rc"], " ".join(lines[-2:]).rstrip(".")


def _install_with_module(action: ActionBase, task_vars: t.Mapping[str, t.Any], name: str) -> tuple[int, str]:
    arguments = {"name": name, "state": "present", "update_cache": True}
    package = internals.other_action(action, "ansible.builtin.package", arguments)
    result = package.run(task_vars=dict(task_vars))
    return int(bool(result.get("failed"))), str(result.get("msg"))
