# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The settings that a server starts with: its configuration files, and the environment variables that override them."""

from __future__ import annotations

import dataclasses
import os
import re
import shlex
import typing as t

from ..._base import hcl
from ..._base.errors import RaftError
from ..._base.products import VAULT
from ..facts import configuration_files_in, text_of

UNIT_PROPERTIES = "ExecStart,Environment,EnvironmentFiles"
# The variable that overrides a setting, without its prefix.
VARIABLES = {"cluster_addr": "CLUSTER_ADDR", "path": "RAFT_PATH", "node_id": "RAFT_NODE_ID"}
# In an environment file, quotes count only at the start of a value. They and a backslash continue it on the next line.
_QUOTED = re.compile(r"""'(?P<single>[^']*)'?|"(?P<double>(?:[^"\\]|\\.)*)"?""", re.DOTALL)
_ASSIGNMENT = re.compile(
    rf"""^[ \t]*(?P<name>\w[^=\n]*)=[ \t]*
    (?P<quoted>(?:(?:{_QUOTED.pattern})[ \t]*)*)
    (?P<plain>(?:[^\\\n]|\\.)*)""",
    re.VERBOSE | re.DOTALL | re.MULTILINE,
)


@dataclasses.dataclass(frozen=True)
class Settings:
    """The effective settings of one server.

    - `program`: its executable, if systemd names one.
    - `files`: its configuration files. A later one overrides an earlier one.
    - `items`: their content. `errors` names each file that is left out, because it is invalid.
    """

    program: str
    files: tuple[str, ...]
    environment: t.Mapping[str, str] = dataclasses.field(repr=False)
    items: tuple[hcl.Item, ...] = dataclasses.field(repr=False)
    errors: tuple[str, ...]

    @classmethod
    def of_files(cls, program: str, files: t.Sequence[str], environment: t.Mapping[str, str]) -> Settings:
        items: list[hcl.Item] = []
        errors = []
        for file in files:
            try:
                items += hcl.read(text_of(file))
            except RaftError as exc:
                errors.append(f"{file}: {exc}")
        return cls(program, tuple(files), environment, tuple(items), tuple(errors))

    @classmethod
    def of_unit(cls, properties: str) -> Settings:
        """Read the settings of a systemd unit. `properties` is the output of `systemctl show` for UNIT_PROPERTIES."""
        words = shlex.split(" ".join(re.findall(r"(?m)^Environment=(.*)", properties)))
        environment = {}
        for word in words:
            name, _sign, value = word.partition("=")
            environment[name] = value
        environment_files = re.findall(r"(?m)^EnvironmentFiles=(.+) \(ignore_errors", properties)
        environment.update(read_environment(environment_files))
        command = re.sub(r"(?m)^Environment.*", "", properties)
        command = re.sub(r"\$(?:\{(\w+)\}|(\w+))", lambda match: environment.get(match[1] or match[2], ""), command)
        program = "".join(re.findall(r"\bpath=(\S+)", command)[:1])
        return cls.of_files(program, configuration_files(command), environment)

    def variable(self, name: str) -> str:
        """Return the value of BAO_`name` or else of VAULT_`name`, or "". Vault knows only the latter."""
        is_vault = os.path.basename(os.path.realpath(self.program)) == VAULT.program
        if not is_vault and f"BAO_{name}" in self.environment:
            return self.environment[f"BAO_{name}"]
        return self.environment.get(f"VAULT_{name}", "")

    def _override(self, name: str) -> str:
        return self.variable(VARIABLES[name]) if name in VARIABLES else ""

    def value(self, name: str) -> str:
        """Return a top-level setting, or ""."""
        return self._override(name) or hcl.value_of(self.items, name)

    def blocks(self, *names: str) -> list[hcl.Block]:
        """Return the top-level blocks with these names."""
        return hcl.blocks(self.items, *names)

    def raft(self, name: str) -> str:
        """Return a setting of the Raft storage, or "" if it has none or the server does not use Raft."""
        for block in reversed(self.blocks("storage", "backend", "ha_storage", "ha_backend")):
            if block.kind == "raft":
                return self._override(name) or block.values.get(name, "")
        return ""

    @property
    def certificate_file(self) -> str:
        """Return the certificate file of the first TLS listener, or ""."""
        for listener in self.blocks("listener"):
            if path := listener.values.get("tls_cert_file"):
                return path
        return ""

    @property
    def seal_type(self) -> str:
        """Return the type of the seal that is not disabled."""
        return next(iter(self.auto_seals), "shamir")

    @property
    def auto_seals(self) -> list[str]:
        """Return the types of the server's seals, other than Shamir, that are not disabled."""
        enabled = [block.kind for block in self.blocks("seal") if not block.is_true("disabled")]
        if seal_type := self.variable("SEAL_TYPE"):
            enabled = [seal_type]
        return [kind for kind in enabled if kind != "shamir"]

    @property
    def has_auto_unseal(self) -> bool:
        return bool(self.auto_seals)

    @property
    def initializes_itself(self) -> bool:
        """Return whether the server founds a cluster when it starts empty, as OpenBao's `initialize` block asks."""
        return any(item.name == "initialize" for item in self.items)


def read_environment(files: t.Iterable[str]) -> dict[str, str]:
    """Return the variables in environment files, as systemd reads them."""
    environment = {}
    for file in files:
        environment.update(parse_environment(text_of(file)))
    return environment


def parse_environment(text: str) -> dict[str, str]:
    """Return the variables in the text of an environment file."""
    environment = {}
    for assignment in _ASSIGNMENT.finditer(hcl.normalized(text)):
        name = assignment["name"].rstrip()
        if name.isidentifier():
            quoted = "".join(map(_unquoted, _QUOTED.finditer(assignment["quoted"])))
            environment[name] = quoted + re.sub(r"\\\n|\\(.)|[ \t]+\Z", r"\1", assignment["plain"])
    return environment


def _unquoted(quoted: re.Match[str]) -> str:
    return quoted["single"] or re.sub(r'\\\n|\\(["\\`$])', r"\1", quoted["double"] or "")


def configuration_files(command: str) -> list[str]:
    """Return the files that the `-config` flags of a server's command line name.

    A directory stands for its HCL and JSON files.
    """
    files: list[str] = []
    for path in dict.fromkeys(re.findall(r"\s--?config[= ](\S+)", command)):
        if os.path.isdir(path):
            files += configuration_files_in(path)
        else:
            files.append(path)
    return files
