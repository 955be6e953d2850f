# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rules by which the old cluster's audit devices must fit the new cluster's configuration.

The snapshot brings the devices, and each one stays what it was: declared in a block, or enabled through the API. A
leader of OpenBao or holdfast removes a declared device that it has no block for. OpenBao cannot lead if it has a block
for a device from the API.
"""

from __future__ import annotations

import dataclasses
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils import _audit
from ansible_collections.holdfast.raft.plugins.module_utils._audit import Device, Table
from ansible_collections.holdfast.raft.plugins.module_utils._products import HOLDFAST, OPENBAO, Product
from ansible_collections.holdfast.raft.plugins.module_utils._snapshot.conversion import Report
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Plan


@dataclasses.dataclass(frozen=True)
class AuditMove:
    """The audit devices of both clusters. All values that may be secrets are masked.

    - `moving`: the old cluster's devices that are not left behind.
    - `declared`: the paths of those that arrive as declared devices.
    - `blocks`: the devices in the configuration of each new server.
    - `wanted`: holdfast_audit of the new group, or None if the playbooks do not configure its servers.
    """

    target: Product
    group: str
    moving: Table
    declared: t.Collection[str]
    blocks: t.Sequence[Table]
    wanted: t.Sequence[Device] | None

    @classmethod
    def of(cls, old: Plan, new: Plan, target: Product, report: Report) -> AuditMove:
        """Collect the devices from the report on the old cluster, from the results of raft_data and from the
        inventory.
        """
        left = {entry["name"] for entry in report.get("left_behind") or ()}
        moving = {
            path: known
            for path, known in (report.get("audit_devices") or {}).items()
            if f"sys/audit/{path}" not in left
        }
        declared = {path for blocks in _blocks(old) for path in blocks if target.declares_audit}
        wanted = (
            None
            if new.service
            else [_masked(device) for device in _audit.devices_in(new.variables.value("holdfast_audit") or [])]
        )
        return cls(target, new.group, moving, declared, _blocks(new), wanted)

    def refusals(self) -> list[str]:
        """Return the reasons why the move, or the next build, would fail or lose a device. Each has its remedy."""
        found = [self._moving_error(path, known) for path, known in self.moving.items()]
        own = [*(Device.listed(*block) for blocks in self.blocks for block in blocks.items()), *(self.wanted or ())]
        for device in own if self.target != HOLDFAST else ():
            if other := device.overlapping(self.moving):
                found.append(
                    f"The path of the new cluster's audit device {device.path}/ overlaps with that of the old "
                    f"cluster's {other}. " + self._change("give it another path", "give it another path")
                )
        return list(dict.fromkeys(filter(None, found)))

    def notes(self) -> list[str]:
        """Return a line for each device of the empty cluster that the snapshot replaces."""
        paths = [f"{device.path}/" for device in self.wanted or () if not self.target.declares_audit]
        return [
            f"note: the audit device {path} logs nothing from the move until you run build"
            for path in paths
            if path not in self.moving
        ]

    def arriving(self) -> dict[str, t.Any]:
        """Return the devices that each new host must try, as the option audit_devices of raft_data."""
        return {
            path: {**known, "entry": "" if self.wanted is None else self._entry(path)}
            for path, known in self.moving.items()
        }

    def _moving_error(self, path: str, known: t.Mapping[str, t.Any]) -> str:
        name, product = f"The old cluster's audit device {path}", self.target.name
        if (
            self.target == OPENBAO
            and known["type"] != "http"
            and (fault := _audit.openbao_error(Device.listed(path, known)))
        ):
            return (
                f"In OpenBao, {fault}. In the old cluster, enable such a device at another path, and then disable "
                f"{path}"
            )
        wanted = next((device for device in self.wanted or () if f"{device.path}/" == path), None)
        # The blocks that the servers have now, and the one that the next build gives them.
        blocks = [Device.listed(path, host[path]) if path in host else None for host in self.blocks]
        if self.wanted is not None:
            blocks.append(wanted if wanted and wanted.declare and self.target.declares_audit else None)
        present = [block for block in blocks if block]
        differs = not all(block.is_same(known) for block in present)
        use = f"use the entry {self._entry(path)}"
        if path in self.declared:
            if len(present) == len(blocks) and not differs:
                return ""
            fault = (
                "the new cluster declares it differently"
                if differs
                else f"{product} would remove it without a block of its own"
            )
            return f"{name} is declared in its configuration, and {fault}. {self._change(use, 'copy its block')}"
        if present and self.target == OPENBAO:
            fault = (
                "was enabled through the API, and OpenBao cannot become the leader if its configuration declares it too"
            )
        elif differs or (wanted and not wanted.is_like(known)):
            fault = "differs from the new cluster's device with that path"
        else:
            return ""
        return f"{name} {fault}. {self._change(use, 'remove its block')}"

    def _entry(self, path: str) -> str:
        return _audit.entry(path, self.moving[path], declare=path in self.declared or not self.target.declares_audit)

    def _change(self, in_inventory: str, by_hand: str) -> str:
        if self.wanted is None:
            return f"In the configuration of the new servers, {by_hand}, and restart them"
        return f"In holdfast_audit of the group {self.group}, {in_inventory}, and run build for that group"


def _blocks(plan: Plan) -> list[Table]:
    return [plan.registered(host).data.get("audit_blocks") or {} for host in plan.wanted]


def _masked(device: Device) -> Device:
    return dataclasses.replace(device, options=_audit.masked({device.path: device.request()})[device.path]["options"])
