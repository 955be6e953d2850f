# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Installation of holdfast into a Python environment, with the role's script install.py."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import json
import os
import shutil
import sys
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..._base.errors import RaftError
from .installer import locked, make_current
from .integrity import MARK

MIN_PYTHON = (3, 11)
DEFAULT_PYTHON = "python3"
OTHER_PYTHONS = ("python3.15", "python3.14", "python3.13", "python3.12", "python3.11")
PYTHON_PACKAGE = "python3.12"

# This script runs on the node's interpreter, which may differ from the one that runs this module.
FACTS_SCRIPT = """
import json, platform, sys, sysconfig
name, version = platform.libc_ver()
soabi = sysconfig.get_config_var("SOABI") or ""
libc = "glibc" + version if name == "glibc" else "musl" if "musl" in soabi or not name else name + version
target = "cp%d%d-%s-%s" % (*sys.version_info[:2], platform.machine(), libc)
places = [getattr(sys, "_base_executable", sys.executable), sys.base_prefix, sys.base_exec_prefix]
facts = {"version": list(sys.version_info[:4]), "soabi": soabi, "target": target, "places": places}
"""
PROBE_SCRIPT = f"{FACTS_SCRIPT}print(json.dumps(facts))"


class NoPython(RaftError):
    """An error for a host on which the search finds no suitable Python."""


@dataclasses.dataclass(frozen=True)
class Python:
    """A Python interpreter on the host.

    - `soabi`: its ABI tag, which is part of the names of its environments.
    - `target`: the wheels that it can use, such as `cp311-x86_64-glibc2.36`.
    - `places`: the paths that its environments depend on.
    - `is_final`: false for a release candidate or an earlier preview.
    """

    path: str
    soabi: str
    target: str
    places: tuple[str, ...]
    is_final: bool = True

    @classmethod
    def find(cls, module: AnsibleModule, name: str, installation: str) -> Python:
        """Return the interpreter `name`.

        For the default, return that of an existing installation, or else the first suitable one.
        """
        if name != DEFAULT_PYTHON:
            return cls.of(module, name)
        with contextlib.suppress(RaftError):
            installed_python = os.path.realpath(f"{installation}/bin/python")
            if installed_python == os.path.realpath(shutil.which(name) or "/"):
                return cls.of(module, name)
            return cls.of(module, installed_python)
        for candidate in (name, *OTHER_PYTHONS):
            with contextlib.suppress(RaftError):
                python = cls.of(module, candidate)
                if python.is_final:
                    return python
        raise NoPython(
            f"the holdfast server needs Python {'.'.join(map(str, MIN_PYTHON))} or later, and no release candidate. "
            f"This host has none as {', '.join((name, *OTHER_PYTHONS))}. Nothing was changed. Install one and name it "
            "in holdfast_node_python, or deploy OpenBao with holdfast_release"
        )

    @classmethod
    def of(cls, module: AnsibleModule, name: str) -> Python:
        """Inspect the interpreter `name`. Raises RaftError if it is missing, broken or too old."""
        path = shutil.which(os.path.expanduser(name))
        if path is None:
            raise RaftError(
                f"there is no Python interpreter {name} on this host; name one with holdfast_node_python. Nothing was "
                "changed"
            )
        is_own_interpreter = path == sys.executable and "PYTHONHOME" not in os.environ
        facts = _own_facts() if is_own_interpreter else _facts_of(module, name, path)
        if tuple(facts["version"][:2]) < MIN_PYTHON:
            raise RaftError(
                f"the host has Python {'.'.join(map(str, facts['version'][:3]))} as {name}; the node needs "
                f"{'.'.join(map(str, MIN_PYTHON))} or later. Nothing was changed. Name another interpreter with "
                "holdfast_node_python"
            )
        return cls(
            path,
            facts["soabi"],
            facts["target"],
            tuple(facts.get("places", ())),
            facts["version"][3:] in ([], ["final"]),
        )


def _own_facts() -> dict[str, t.Any]:
    """Return the facts about the interpreter that runs this module, without starting it again."""
    variables: dict[str, t.Any] = {}
    exec(FACTS_SCRIPT, variables)  # pylint: disable=exec-used
    return dict(variables["facts"])


def _facts_of(module: AnsibleModule, name: str, path: str) -> dict[str, t.Any]:
    """Return the facts about the interpreter at `path`. Raises RaftError if it is broken."""
    status, output, error = module.run_command([path, "-I", "-c", PROBE_SCRIPT])
    try:
        facts = json.loads(output.strip().splitlines()[-1]) if status == 0 else {}
    except (IndexError, ValueError):
        facts = {}
    if not facts:
        lines = (error or output).strip().splitlines()
        reason = lines[-1] if lines else f"status {status}"
        raise RaftError(f"{name} is not a working Python interpreter ({reason}). Nothing was changed")
    return dict(facts)


class Holdfast:
    """The installer for holdfast, which creates a Python environment from its archive.

    It implements `installer.Server`.
    """

    def __init__(self, module: AnsibleModule, prefix: str) -> None:
        self._module = module
        self._prefix = prefix
        self._version = module.params["_given"]["version"]

    @functools.cached_property
    def _python(self) -> Python:
        # This is a dry run, and the real one installs the package first.
        if self._module.params["_given"].get("gets_python"):
            return Python(PYTHON_PACKAGE, PYTHON_PACKAGE, "", ())
        return Python.find(self._module, self._module.params["python"], f"{self._prefix}/current")

    @property
    def name(self) -> str:
        return f"{self._version}-{self._python.soabi}"

    @property
    def target(self) -> str:
        return self._python.target

    @property
    def needs(self) -> t.Sequence[str]:
        return self._python.places

    def install(self, archive: str, home: str) -> None:
        """Run the script with the interpreter that the node will use.

        The copy of the script in an archive is not used, because that of an old version syncs and repairs nothing.
        """
        prefix = os.path.dirname(home)
        if not archive:
            with locked(prefix):
                make_current(home)
            return
        script = self._module.params["_given"]["installer"]
        command = [self._python.path, "-I", script, prefix, self._version, "--archive", archive]
        if os.path.exists(f"{home}/{MARK}"):
            command.append("--repair")
        status, output, error = self._module.run_command(command)
        if status:
            raise RaftError(" ".join((error or output).split()))
