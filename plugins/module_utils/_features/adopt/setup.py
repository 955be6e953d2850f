# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Everything that decides how a server runs: its configuration, its environment and its unit. No I/O."""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base import hcl
from ..._base.address import DEFAULT_ADDRESS, port_of
from ..._base.errors import RaftError
from ..._base.hcl import means_true
from ..._base.products import VAULT, Product
from ..._host.configuration import rendering

Data = dict[str, t.Any]

# The variables that override a setting, without their prefix, in the order of their precedence.
VARIABLES = {
    "api_addr": ("API_ADDR", "REDIRECT_ADDR", "ADVERTISE_ADDR"),
    "cluster_addr": ("CLUSTER_ADDR",),
    "log_format": ("LOG_FORMAT",),
    "log_level": ("LOG_LEVEL",),
}
RAFT_VARIABLES = {"path": ("RAFT_PATH",), "node_id": ("RAFT_NODE_ID",)}
# The settings of the storage block that apply if the top level lacks its own, in the order of their precedence.
STORAGE_ADDRESSES = {"redirect_addr": "api_addr", "advertise_addr": "api_addr", "cluster_addr": "cluster_addr"}
LOG_LEVELS = {"": "info", "notice": "info", "warning": "warn", "err": "error"}


class Block(t.NamedTuple):
    """A block with labels, such as `listener "tcp"`."""

    name: str
    labels: tuple[str, ...]
    body: Data


@dataclasses.dataclass
class Setup:
    """The effective settings of one server.

    - `settings`, `blocks`: its configuration, with the variables and flags that override it.
    - `environment`: its other variables.
    - `unit`: the directives that matter beyond those of our unit, each as a string or as a list of lines.
    """

    product: Product
    settings: Data = dataclasses.field(repr=False)
    blocks: list[Block] = dataclasses.field(repr=False)
    environment: dict[str, str] = dataclasses.field(repr=False)
    unit: Data = dataclasses.field(default_factory=dict, repr=False)

    @classmethod
    def of(
        cls,
        product: Product,
        items: t.Iterable[hcl.Item],
        environment: t.Mapping[str, str],
        files_by_setting: t.Mapping[str, t.Sequence[str]] | None = None,
    ) -> Setup:
        """Combine a configuration with an environment.

        Raise RaftError if a setting has two values, because the servers merge each one in its own way.
        """
        setup = cls(product, {}, [], dict(environment))
        repeated = []
        for item in items:
            name = rendering.OLD_NAMES.get(item.name, item.name)
            blocks = rendering.labelled(item.data, rendering.ALL_LABELS[name]) if name in rendering.ALL_LABELS else None
            value = hcl.unwrapped(item.data)
            if blocks is not None:
                setup.blocks += [Block(name, labels, hcl.unwrapped(body)) for labels, body in blocks]
            elif setup.settings.setdefault(name, value) != value:
                repeated.append(name)
        if len(setup.named("storage")) > 1:
            repeated.append("storage")
        if repeated:
            raise RaftError(_repetition_error(repeated, files_by_setting or {}))
        for storage_name, name in STORAGE_ADDRESSES.items():
            if address := setup.raft.pop(storage_name, ""):
                setup.settings[name] = setup.settings.get(name) or address
        setup.raft.pop("autopilot", None)  # The servers ignore this block of Consul, and the role refuses it.
        setup._apply_variables(setup.settings, VARIABLES)
        setup._apply_variables(setup.raft, RAFT_VARIABLES)
        return setup

    def _apply_variables(self, settings: Data, variables: t.Mapping[str, t.Sequence[str]]) -> None:
        """Move the variables that override `settings` there."""
        prefixes = ("VAULT_",) if self.product == VAULT else ("BAO_", "VAULT_")
        for setting, endings in variables.items():
            values = [self.environment.pop(prefix + ending, "") for ending in endings for prefix in prefixes]
            if value := next(filter(None, values), ""):
                settings[setting] = value

    def named(self, name: str) -> list[Block]:
        """Return the blocks with this name."""
        return [block for block in self.blocks if block.name == name]

    @property
    def raft(self) -> Data:
        """Return the settings of the Raft storage, or none if the server has another one."""
        for block in self.named("storage"):
            if block.labels == ("raft",):
                return block.body
        return {}

    @property
    def log_level(self) -> str:
        level = str(self.settings.get("log_level") or "").strip().lower()
        return LOG_LEVELS.get(level, level)

    @property
    def log_format(self) -> str:
        return str(self.settings.get("log_format") or "standard").strip().lower()

    @property
    def locks_memory(self) -> bool:
        return self.product == VAULT and not means_true(self.settings.get("disable_mlock"))


def _repetition_error(names: t.Iterable[str], files_by_setting: t.Mapping[str, t.Sequence[str]]) -> str:
    repetitions = []
    for name in dict.fromkeys(names):
        files = ", ".join(files_by_setting.get(name, ["the inventory"]))
        repetitions.append(f"{name} more than once (in {files})")
    return f"its configuration sets {' and '.join(repetitions)}. Keep one value, or move another program's file away"


def address_of(listener: Block) -> str:
    """Return the address on which a listener accepts requests."""
    return str(listener.body.get("address") or DEFAULT_ADDRESS)


def cluster_address_of(listener: Block) -> str:
    """Return the address on which a TCP listener accepts the other servers."""
    return str(listener.body.get("cluster_address") or next_port(address_of(listener)))


def next_port(address: str) -> str:
    """Return `HOST:PORT` with the next higher port."""
    return f"{address.rpartition(':')[0]}:{port_of(address) + 1}"
