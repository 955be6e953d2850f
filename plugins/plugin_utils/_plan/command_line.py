# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""How a playbook was called, and how the next one is, for a shell."""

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
from ansible.parsing.splitter import parse_kv

from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.values import absolute
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.variables import PLACES

BY_MAKE = {**dict.fromkeys(("status", "grow", "snapshot"), ""), "build": "cluster", "unseal": "cluster"}


def playbook() -> str:
    """The last one that ansible-playbook was called with: C(status) for C(holdfast.raft.status) and C(playbooks/status.yml)."""
    given = [os.path.basename(str(name)) for name in context.CLIARGS.get("args") or ()]
    return re.sub(r"\.ya?ml$", "", given[-1]).rpartition(".")[2] if given else ""


def command(words: str, playbooks: str, sources: t.Sequence[str]) -> str:
    """How whoever has called this playbook calls another one. C(words): its name, and options; C(playbooks): their directory; C(sources):
    the inventories."""
    name, space, more = words.partition(" ")
    if os.environ.get("MAKELEVEL") and name in BY_MAKE:
        return f"make {BY_MAKE[name] or name}"
    installed = "ansible_collections/holdfast/raft" in playbooks
    called = f"holdfast.raft.{name}" if installed else shlex.quote(os.path.relpath(os.path.join(playbooks, f"{name}.yml")))
    beside, found = os.path.join(os.path.dirname(sys.executable), "ansible-playbook"), shutil.which("ansible-playbook")
    program = "ansible-playbook" if found and os.path.realpath(found) == os.path.realpath(beside) else shlex.quote(beside)
    return f"{program}{options([min(source, os.path.relpath(source), key=len) for source in sources])} {called}{space}{more}"


def options(sources: t.Sequence[str] | None) -> str:
    """The options with which C(ansible-playbook) finds the same cluster and its keys again, for a shell: the inventories C(sources), and
    what this run was given with C(-e). Of single variables only those that name places, since others may be secrets."""
    found = [("-i", str(source)) for source in sources or ()]
    for given in map(str, context.CLIARGS.get("extra_vars") or ()):
        if given.startswith("@"):
            found.append(("-e", "@" + absolute(given[1:])))
            continue
        values: t.Any = None
        with contextlib.suppress(yaml.YAMLError, AnsibleError):  # such as a vaulted value: then it is no place
            values = yaml.safe_load(given) if given.startswith(("{", "[")) else parse_kv(given)
        places = {name: value for name, value in values.items() if name in PLACES and value not in ("", None)} if values else {}
        found += [
            ("-e", f"{name}={value}" if isinstance(value, str) and shlex.quote(value) == value else json.dumps({name: value}))
            for name, value in places.items()
        ]
    return "".join(f" {option} {shlex.quote(value)}" for option, value in found)
