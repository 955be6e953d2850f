# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The way to run another playbook like the current one: a shell command, or the launch of an AWX job."""

from __future__ import annotations

import json
import os
import shlex
import shutil
import sys
import typing as t

from ansible.parsing.dataloader import DataLoader

from ...module_utils._base.text import PLAYBOOK_COMMAND
from .._ansible import run_state
from . import login_options
from .inventory.invocation import read_invocation
from .inventory.values import RunVariables, Variables, absolute
from .inventory.variables import LAUNCH_VARIABLES
from .login_options import Need
from .repeated import REPEATED, SELECTING, in_option, may_be_secret

# The Makefile sets this variable when its targets work on the local cluster. Another Makefile has other targets.
LOCAL_MAKE = "HOLDFAST_LOCAL_MAKE"
# `make restore` sets this variable to the command that runs it again, without FILE.
MAKE_RESTORE = "HOLDFAST_MAKE_RESTORE"
OUTSIDE_AWX = "outside AWX, with a copy of holdfast_home: "
BY_MAKE = {
    "build": "cluster",
    "unseal": "cluster",
    "status": "status",
    "grow": "grow",
    "shrink": "shrink",
    "snapshot": "snapshot",
    "restore": "restore",
}


def is_imported_dry_run() -> bool:
    """Return whether this run is in check mode, and a playbook of the user's has imported ours."""
    return bool(run_state.cli_option("check") and read_invocation(DataLoader()).directories)


def command(words: str, playbooks: str, sources: t.Sequence[str], repeated: Variables | None = None) -> str:
    """Return the shell command that runs another playbook in the same way as this one.

    `words` is the playbook's name followed by any options. `playbooks` is the directory of the playbooks, and `sources`
    are the inventories. `repeated` has the variables that only this run has, and the next one needs.
    """
    name, space, extra_options = words.partition(" ")
    login = login_options.of_this_run()
    if os.environ.get(LOCAL_MAKE) and name in BY_MAKE and not (extra_options or login or repeated):
        return f"make {BY_MAKE[name]}"
    if "ansible_collections/holdfast/raft" in playbooks:
        playbook_argument = f"holdfast.raft.{name}"
    else:
        directory = playbooks.removesuffix("/steps")  # The plays that several playbooks share are there.
        playbook_argument = shlex.quote(os.path.relpath(os.path.join(directory, f"{name}.yml")))
    sources = [min(source, os.path.relpath(source), key=len) for source in sources]
    shared_options = options(sources, repeated) + login
    return f"{program('ansible-playbook')}{shared_options} {playbook_argument}{space}{extra_options}"


def for_another_controller(words: str, variables: RunVariables) -> str:
    """Return a command that names this run's cluster, but none of its files. The user fills in the inventory."""
    chosen = dict(variables.value(REPEATED) or {})
    for option in run_state.extra_options():
        chosen = {**in_option(option), **chosen}
    if group := chosen.get("holdfast_group") or variables.text("holdfast_group"):  # It may come from a file.
        chosen["holdfast_group"] = group
    names = [name for name in ("holdfast_group", "holdfast_cluster_name") if chosen.get(name)]
    selection = "".join(f" -e {shlex.quote(_assignment(name, chosen[name]))}" for name in names)
    return f"{PLAYBOOK_COMMAND}{words}{selection}"


def ad_hoc(variables: RunVariables, has_routes: bool) -> str:
    """Return the beginning of a command that runs a module on the controller.

    With `has_routes`, the module needs holdfast_proxy and the hosts' SSH settings. Otherwise it still loads any
    inventory in ansible.cfg, which may be encrypted. It never needs to become another user.
    """
    if is_awx_job(variables):
        return f"{OUTSIDE_AWX}ansible{' -i INVENTORY' if has_routes else ''}"
    if not has_routes:
        return program("ansible") + login_options.of_this_run(Need.VAULT)
    inventory = options(variables.value("ansible_inventory_sources"), variables.value(REPEATED))
    return program("ansible") + inventory + login_options.of_this_run(Need.VAULT | Need.CONNECTION)


def restore_by_make(path: str) -> str:
    """Return the command that restores the file `path`, or an empty string if `make restore` did not start this run."""
    make_command = os.environ.get(MAKE_RESTORE)
    if not make_command:
        return ""
    return f"{make_command} FILE={shlex.quote(min(path, os.path.relpath(path), key=len))}"


def for_this_inventory(words: str, variables: RunVariables) -> str:
    """Return the `command` for a playbook with the inventory of this run. In an AWX job, return its `launch`."""
    if is_awx_job(variables):
        return launch(words, variables)
    sources = list(map(str, variables.value("ansible_inventory_sources") or ()))
    return command(words, variables.text("playbook_dir"), sources, variables.value(REPEATED))


def in_sequence(playbooks: t.Sequence[str], variables: RunVariables) -> str:
    """Return one line that runs several playbooks, each as in `for_this_inventory`, until one fails."""
    separator = ", then " if is_awx_job(variables) else " && "
    return separator.join(for_this_inventory(words, variables) for words in playbooks)


def is_awx_job(variables: RunVariables) -> bool:
    """Return whether AWX has started this run. The files of its inventory and its variables end with it."""
    return variables.has("awx_job_id") or variables.has("tower_job_id")


def launch(words: str, variables: RunVariables) -> str:
    """Return the job template, the limit and the answers that do the same as a playbook's name and options.

    If no survey accepts one of the variables, return a command for another controller.
    """
    name, *arguments = shlex.split(words)
    if name == "recover_quorum" and "--check" in arguments:  # That dry run has its own template.
        arguments.remove("--check")
        name = "recovery_plan"
    inputs = []
    for option, value in zip(arguments[::2], arguments[1::2]):
        if option == "--limit":
            inputs.append(f"the limit {value}")
            continue
        answers = json.loads(value) if value.startswith("{") else run_state.parse_assignments(value)
        if not set(answers) <= set(LAUNCH_VARIABLES):
            return f"{OUTSIDE_AWX}{for_another_controller(words, variables)}"
        inputs += [f"{variable}={answer}" for variable, answer in answers.items()]
    launch_text = f"launch {template_name(name.replace('_', ' '), variables)}"
    return f"{launch_text} with {' and '.join(inputs)}" if inputs else launch_text


def template_name(job: str, variables: RunVariables) -> str:
    """Return the quoted name of a job template, with the prefix of the one that is running."""
    prefix = variables.text("awx_job_template_name").rpartition(" - ")[0]
    return f"'{prefix or 'holdfast'} - {job}'"


def program(name: str) -> str:
    """Return the name of one of Ansible's programs if PATH leads to this installation, or else its path."""
    # Outside a virtual environment, pip installs the programs in another directory than Python's.
    paths = [os.path.join(os.path.dirname(os.path.abspath(file)), name) for file in (sys.executable, sys.argv[0])]
    own_program = next(filter(os.path.isfile, paths), "")
    if not own_program:
        return name
    program_on_path = shutil.which(name)
    if os.environ.get("MAKELEVEL"):  # The Makefile extends PATH, and the user's shell does not.
        return shlex.quote(min(own_program, os.path.join(".", os.path.relpath(own_program)), key=len))
    if program_on_path and os.path.realpath(program_on_path) == os.path.realpath(own_program):
        return name
    return shlex.quote(own_program)


def options(sources: t.Sequence[str] | None, repeated: Variables | None = None) -> str:
    """Return the quoted `-i` and `-e` options with which ansible-playbook finds the same cluster and its keys again.

    Variable files are repeated. Single variables are repeated only if they locate the cluster or describe the login,
    because others may be secrets. The variables in `repeated` follow them.
    """
    arguments = [("-i", str(source)) for source in sources or ()]
    for extra_vars in run_state.extra_options():
        for value in _repeatable_values(str(extra_vars)):
            arguments.append(("-e", value))
    for name, value in (repeated or {}).items():
        arguments.append(("-e", _assignment(name, value)))
    return "".join(f" {option} {shlex.quote(value)}" for option, value in arguments)


def _repeatable_values(extra_vars: str) -> list[str]:
    """Return the parts of one `-e` option that the next command needs."""
    if extra_vars.startswith("@"):
        return ["@" + absolute(extra_vars[1:])]
    return [
        _assignment(name, value)
        for name, value in in_option(extra_vars).items()
        if name in SELECTING and value not in ("", None) and not may_be_secret(name, value)
    ]


def _assignment(name: str, value: t.Any) -> str:
    """Return the argument of `-e` that sets a variable."""
    if isinstance(value, str) and shlex.quote(value) == value:
        return f"{name}={value}"
    return json.dumps({name: value})
