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

from ....module_utils._base.products import HOLDFAST, OPENBAO, Product
from ....module_utils._cluster import audit
from ....module_utils._cluster.audit import Device, Table
from ....module_utils._cluster.snapshot.conversion import Report
from ..._plan.run_inputs import RunInputs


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
    def of(cls, old: RunInputs, new: RunInputs, target: Product, report: Report) -> AuditMove:
        """Collect the devices from the report on the old cluster, the results of raft_data and the inventory."""
        left_behind = {entry["name"] for entry in report.get("left_behind") or ()}
        old_devices = report.get("audit_devices") or {}
        moving = {path: settings for path, settings in old_devices.items() if f"sys/audit/{path}" not in left_behind}
        declared: set[str] = set()
        if target.declares_audit:
            for blocks in _blocks(old):
                declared.update(blocks)
        wanted = None
        if not new.service:
            devices = audit.devices_in(new.variables.value("holdfast_audit") or [])
            wanted = [_masked(device) for device in devices]
        return cls(target, new.group, moving, declared, _blocks(new), wanted)

    def refusals(self) -> list[str]:
        """Return the reasons why the move, or the next build, would fail or lose a device. Each has its remedy."""
        errors = [self._moving_error(path, settings) for path, settings in self.moving.items()]
        if self.target != HOLDFAST:
            errors += [self._overlap_error(device) for device in self._new_devices()]
        return list(dict.fromkeys(filter(None, errors)))

    def notes(self) -> list[str]:
        """Return a line for each device of the empty cluster that the snapshot replaces."""
        if self.target.declares_audit:
            return []
        lines = []
        for device in self.wanted or ():
            path = f"{device.path}/"
            if path not in self.moving:
                lines.append(f"note: the audit device {path} logs nothing from the move until you run build")
        return lines

    def arriving(self) -> dict[str, t.Any]:
        """Return the devices that each new host must try, as the option audit_devices of raft_data."""
        devices = {}
        for path, settings in self.moving.items():
            entry = "" if self.wanted is None else self._entry(path)
            devices[path] = {**settings, "entry": entry}
        return devices

    def _new_devices(self) -> list[Device]:
        """Return the devices in the new servers' configurations and in their inventory."""
        devices = []
        for blocks in self.blocks:
            devices += [Device.listed(path, settings) for path, settings in blocks.items()]
        devices.extend(self.wanted or ())
        return devices

    def _overlap_error(self, device: Device) -> str:
        old_path = device.overlapping(self.moving)
        if not old_path:
            return ""
        remedy = self._change("give it another path", "give it another path")
        return (
            f"The path of the new cluster's audit device {device.path}/ overlaps with that of the old cluster's "
            f"{old_path}. {remedy}"
        )

    def _wanted_at(self, path: str) -> Device | None:
        for device in self.wanted or ():
            if f"{device.path}/" == path:
                return device
        return None

    def _moving_error(self, path: str, settings: t.Mapping[str, t.Any]) -> str:
        if self.target == OPENBAO and settings["type"] != "http":
            reason = audit.openbao_error(Device.listed(path, settings))
            if reason:
                return (
                    f"In OpenBao, {reason}. In the old cluster, enable such a device at another path, and then disable "
                    f"{path}"
                )

        name = f"The old cluster's audit device {path}"
        wanted = self._wanted_at(path)
        # The blocks that the servers have now, and the one that the next build gives them.
        blocks = [Device.listed(path, host[path]) if path in host else None for host in self.blocks]
        if wanted and wanted.declare and self.target.declares_audit:
            blocks.append(wanted)
        elif self.wanted is not None:
            blocks.append(None)
        present = [block for block in blocks if block]
        differs = not all(block.is_same(settings) for block in present)
        use_entry = f"use the entry {self._entry(path)}"
        if path in self.declared:
            if len(present) == len(blocks) and not differs:
                return ""
            if differs:
                reason = "the new cluster declares it differently"
            else:
                reason = f"{self.target.name} would remove it without a block of its own"
            return f"{name} is declared in its configuration, and {reason}. {self._change(use_entry, 'copy its block')}"
        if present and self.target == OPENBAO:
            reason = (
                "was enabled through the API, and OpenBao cannot become the leader if its configuration declares it too"
            )
        elif differs or (wanted and not wanted.is_like(settings)):
            reason = "differs from the new cluster's device with that path"
        else:
            return ""
        return f"{name} {reason}. {self._change(use_entry, 'remove its block')}"

    def _entry(self, path: str) -> str:
        return audit.entry(path, self.moving[path], declare=path in self.declared or not self.target.declares_audit)

    def _change(self, in_inventory: str, by_hand: str) -> str:
        if self.wanted is None:
            return f"In the configuration of the new servers, {by_hand}, and restart them"
        return f"In holdfast_audit of the group {self.group}, {in_inventory}, and run build for that group"


def _blocks(inputs: RunInputs) -> list[Table]:
    return [inputs.registered(host).data.get("audit_blocks") or {} for host in inputs.wanted]


def _masked(device: Device) -> Device:
    table = audit.masked({device.path: device.request()})
    return dataclasses.replace(device, options=table[device.path]["options"])
