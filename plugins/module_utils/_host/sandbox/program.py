# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Inspection of the server program that a host runs, and of the files that it needs inside a sandbox."""

from __future__ import annotations

import json
import os
import re
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..._base import versions
from ..._base.errors import Refused
from ..._base.products import KINDS, Product
from ..facts import text_of
from ..location import Installation

PROGRAMS = {kind.program for kind in KINDS.values()}
# Prints the files and directories that a Python interpreter needs.
PLACES_SCRIPT = """
import json, os, sys
parts = ("bin", "lib", "lib64", "pyvenv.cfg")
homes = [os.path.join(home, part) for home in (sys.prefix, sys.base_prefix) for part in parts]
print(json.dumps([sys.executable, *homes, *sys.path]))
"""


def executable(server: Installation) -> str:
    """Return the executable that the server runs, or else the one that it would start. Raise Refused if there is none.

    They differ if a new version was installed without a restart.
    """
    pid = server.service.pid
    words = text_of(f"/proc/{pid}/cmdline").split("\0")[:3] if pid else []
    if pid and os.path.exists(f"/proc/{pid}/exe"):
        words.append(os.path.realpath(f"/proc/{pid}/exe"))
    for path in (*words, server.program):
        if os.path.isabs(path) and os.path.basename(path) in PROGRAMS and os.access(path, os.X_OK):
            return os.path.realpath(path)
    location = f" at {server.program}" if server.program else ""
    raise Refused(
        f"this host has no program of holdfast, OpenBao or Vault{location}. "
        "Run the playbook build, correct holdfast_service, or name another host in holdfast_drill_host"
    )


def product(module: AnsibleModule, program: str) -> tuple[Product, str]:
    """Return the product and version of an executable. Raise Refused if it does not tell them."""
    # Some releases of Vault create directories in HOME and TMPDIR, and start a D-Bus daemon with every command.
    quiet = {"HOME": os.devnull, "TMPDIR": os.devnull, "DBUS_SESSION_BUS_ADDRESS": os.devnull}
    _status, output, error = module.run_command([program, "version"], environ_update=quiet)
    name, version = versions.in_output(output)
    if name not in KINDS:
        reason = " ".join((error or output).split())[-200:]
        raise Refused(f"{program} does not tell its version: {reason}. Repair the installation")
    return KINDS[name], version


def places(module: AnsibleModule, program: str, *pythons: str) -> list[str]:
    """Return the paths that `program` and the interpreters `pythons` need, besides the system's libraries."""
    with open(program, "rb") as stream:  # A long interpreter path is on the second line.
        script = re.match(rb"#!(?:/bin/sh\n'''exec' [\"']?)?(/[^\"\n]*/python[\d.]*)", stream.read(4096))
    interpreters = list(pythons)
    if script:
        interpreters.append(os.fsdecode(script[1]))
    needed_paths = [program]
    for python in dict.fromkeys(interpreters):
        status, output, _error = module.run_command([python, "-I", "-c", PLACES_SCRIPT])
        if not status:
            needed_paths += json.loads(output.splitlines()[-1])
    paths_with_links: set[str] = set()
    for path in needed_paths:
        if os.path.exists(path):
            paths_with_links.update(_links(path))
    return sorted(paths_with_links)


def _links(path: str) -> t.Iterator[str]:
    """Yield an existing path, and each one that its symbolic links lead through."""
    yield from (path, os.path.realpath(path))
    while os.path.islink(path):
        path = os.path.normpath(os.path.join(os.path.realpath(os.path.dirname(path)), os.readlink(path)))
        yield path
