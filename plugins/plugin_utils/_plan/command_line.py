# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Shell commands that run another playbook with the options of the current run."""

from __future__ import annotations

import contextlib
import json
import os
import re
import shlex
import shutil
import sys
import typing as t

import yaml
from ansible import context
from ansible.errors import AnsibleError
from ansible.parsing.dataloader import DataLoader
from ansible.parsing.splitter import parse_kv

from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.invocation import read_invocation
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.values import absolute
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.variables import LOCATION_VARIABLES

# The Makefile sets this variable when its targets work on the local cluster. Another Makefile has other targets.
LOCAL_MAKE = "HOLDFAST_LOCAL_MAKE"
BY_MAKE = {**dict.fromkeys(("status", "grow", "snapshot"), ""), "build": "cluster", "unseal": "cluster"}


def playbook() -> str:
    """Return the name of the last playbook on the command line, such as `status` for `holdfast.raft.status` or
    `status.yml`.
    """
    given = [os.path.basename(str(name)) for name in context.CLIARGS.get("args") or ()]
    return re.sub(r"\.ya?ml$", "", given[-1]).rpartition(".")[2] if given else ""


def is_imported_dry_run() -> bool:
    """Return whether this run is in check mode, and a playbook of the user's has imported ours."""
    return bool(context.CLIARGS.get("check") and read_invocation(DataLoader()).directories)


def command(words: str, playbooks: str, sources: t.Sequence[str]) -> str:
    """Return the shell command that runs another playbook in the same way as this one.

    `words` is the playbook's name followed by any options. `playbooks` is the directory of the playbooks, and `sources`
    are the inventories.
    """
    name, space, more = words.partition(" ")
    if os.environ.get(LOCAL_MAKE) and name in BY_MAKE and not more:
        return f"make {BY_MAKE[name] or name}"
    installed = "ansible_collections/holdfast/raft" in playbooks
    called = (
        f"holdfast.raft.{name}" if installed else shlex.quote(os.path.relpath(os.path.join(playbooks, f"{name}.yml")))
    )
    sources = [min(source, os.path.relpath(source), key=len) for source in sources]
    return f"{program('ansible-playbook')}{options(sources)} {called}{space}{more}"


def program(name: str) -> str:
    """Return the command for one of Ansible's programs: its name if PATH leads to this installation, or else its
    path.
    """
    beside, found = os.path.join(os.path.dirname(sys.executable), name), shutil.which(name)
    if os.environ.get("MAKELEVEL"):  # The Makefile extends PATH, and the user's shell does not.
        return shlex.quote(min(beside, os.path.join(".", os.path.relpath(beside)), key=len))
    return name if found and os.path.realpath(found) == os.path.realpath(beside) else shlex.quote(beside)


def options(sources: t.Sequence[str] | None) -> str:
    """Return the quoted `-i` and `-e` options with which ansible-playbook finds the same cluster and its keys again.

    Variable files are repeated. Single variables are repeated only if they locate the cluster, because others may be
    secrets.
    """
    found = [("-i", str(source)) for source in sources or ()]
    for given in map(str, context.CLIARGS.get("extra_vars") or ()):
        if given.startswith("@"):
            found.append(("-e", "@" + absolute(given[1:])))
            continue
        values: t.Any = None
        # A value that cannot be parsed, such as a vaulted one, is left out.
        with contextlib.suppress(yaml.YAMLError, AnsibleError):
            values = yaml.safe_load(given) if given.startswith(("{", "[")) else parse_kv(given)
        places = (
            {name: value for name, value in values.items() if name in LOCATION_VARIABLES and value not in ("", None)}
            if values
            else {}
        )
        found += [
            (
                "-e",
                f"{name}={value}"
                if isinstance(value, str) and shlex.quote(value) == value
                else json.dumps({name: value}),
            )
            for name, value in places.items()
        ]
    return "".join(f" {option} {shlex.quote(value)}" for option, value in found)
