# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The settings that a server starts with: its configuration files, and the environment variables that override them."""

from __future__ import annotations

import dataclasses
import glob
import os
import re
import shlex
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._host import hcl
from ansible_collections.holdfast.raft.plugins.module_utils._host.facts import text_of
from ansible_collections.holdfast.raft.plugins.module_utils._products import VAULT
from ansible_collections.holdfast.raft.plugins.module_utils._seal.blocks import is_disabled

UNIT_PROPERTIES = "ExecStart,Environment,EnvironmentFiles"
# The variable that overrides a setting, without its prefix.
VARIABLES = {"cluster_addr": "CLUSTER_ADDR", "path": "RAFT_PATH", "node_id": "RAFT_NODE_ID"}


class Block(t.NamedTuple):
    """A block with a type, such as `seal "transit"`, and its plain values."""

    kind: str
    values: dict[str, str]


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
    def of_unit(cls, shown: str) -> Settings:
        """Read the settings of a systemd unit. `shown` is the output of `systemctl show` for UNIT_PROPERTIES."""
        words = shlex.split(" ".join(re.findall(r"(?m)^Environment=(.*)", shown)))
        environment = {
            **dict(word.partition("=")[::2] for word in words),
            **read_environment(re.findall(r"(?m)^EnvironmentFiles=(.+) \(ignore_errors", shown)),
        }
        command = re.sub(r"(?m)^Environment.*", "", shown)
        command = re.sub(r"\$(?:\{(\w+)\}|(\w+))", lambda found: environment.get(found[1] or found[2], ""), command)
        program = "".join(re.findall(r"\bpath=(\S+)", command)[:1])
        return cls.of_files(program, _configuration_files(command), environment)

    def variable(self, name: str) -> str:
        """Return the value of BAO_`name` or else of VAULT_`name`, or "". Vault knows only the latter."""
        prefixes = (
            ("VAULT_",) if os.path.basename(os.path.realpath(self.program)) == VAULT.program else ("BAO_", "VAULT_")
        )
        return next((self.environment[prefix + name] for prefix in prefixes if prefix + name in self.environment), "")

    def _override(self, name: str) -> str:
        return self.variable(VARIABLES[name]) if name in VARIABLES else ""

    def value(self, name: str) -> str:
        """Return a top-level setting, or ""."""
        return self._override(name) or hcl.value_of(self.items, name)

    def blocks(self, *names: str) -> list[Block]:
        """Return the top-level blocks with these names. The type is a label, or the name of a nested block."""
        found = []
        for item in (item for item in self.items if item.name in names):
            for kind, body in (
                [(item.labels[0], item.body)] if item.labels else [(inner.name, inner.body) for inner in item.body]
            ):
                found.append(
                    Block(
                        kind.lower(), {inner.name: hcl.value_of(body, inner.name) for inner in body if not inner.body}
                    )
                )
        return found

    def raft(self, name: str) -> str:
        """Return a setting of the Raft storage, or "" if it has none or the server does not use Raft."""
        found = [
            block for block in self.blocks("storage", "backend", "ha_storage", "ha_backend") if block.kind == "raft"
        ]
        return self._override(name) or found[-1].values.get(name, "") if found else ""

    @property
    def certificate_file(self) -> str:
        """Return the certificate file of the first TLS listener, or ""."""
        return next(filter(None, (block.values.get("tls_cert_file") for block in self.blocks("listener"))), "")

    @property
    def has_auto_unseal(self) -> bool:
        """Return whether the server has a seal, other than Shamir, that is not disabled."""
        enabled = [block.kind for block in self.blocks("seal") if not is_disabled(block.values.get("disabled"))]
        return bool(set([self.variable("SEAL_TYPE")] if self.variable("SEAL_TYPE") else enabled) - {"shamir"})

    @property
    def initializes_itself(self) -> bool:
        """Return whether the server founds a new cluster when it starts without data, as OpenBao does with an
        `initialize` block.
        """
        return any(item.name == "initialize" for item in self.items)


def read_environment(files: t.Iterable[str]) -> dict[str, str]:
    """Return the variables in environment files, as systemd reads them."""
    found = {}
    for name, value in re.findall(
        r"(?m)^[ \t]*(\w+)[ \t]*=[ \t]*(.*?)\s*$", "\n".join(hcl.normalized(text_of(file)) for file in files)
    ):
        quoted = len(value) > 1 and value[0] == value[-1] and value[0] in "\"'"
        found[name] = (
            value if not quoted else value[1:-1] if value[0] == "'" else re.sub(r'\\(["\\`$])', r"\1", value[1:-1])
        )
    return found


def _configuration_files(command: str) -> list[str]:
    """Return the files that the `-config` flags of a server's command line name.

    A directory stands for its HCL and JSON files.
    """
    files: list[str] = []
    for path in dict.fromkeys(re.findall(r"\s--?config[= ](\S+)", command)):
        inside = sorted(file for ending in ("hcl", "json") for file in glob.glob(f"{glob.escape(path)}/*.{ending}"))
        files += inside if os.path.isdir(path) else [path]
    return files
