# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The comparison of a snapshot's audit devices with those that the servers declare. This module does no I/O."""

from __future__ import annotations

import typing as t

from ..._base.errors import Refused
from ..._base.products import OPENBAO, Product
from .. import audit
from ..audit import Device

DECLARED = "audit-config"  # The field `table` of a stored device that came from a block.
LIKELY_CAUSE = (
    "If no server leads once all are unsealed, an audit device is the likely cause, and their logs say 'post-unseal "
    "setup failed'. If that line names a device in the configuration, remove its audit block on every server, restart "
    "them, and unseal them with the snapshot's keys. Then run this restore again, and build, which says what "
    "holdfast_audit needs. If it says 'failed to setup audit table', let the servers write the snapshot's audit log "
    "(under systemd, with ReadWritePaths)"
)


def compare(
    path: str, stored: t.Sequence[t.Mapping[str, t.Any]], wanted: t.Sequence[Device], product: Product
) -> list[str]:
    """Raise Refused if the servers could not lead with the devices `stored` in the snapshot at `path`.

    Otherwise return warnings.
    """
    table = {entry["path"]: entry for entry in stored}
    declared = [name for name, entry in table.items() if entry.get("table") == DECLARED]
    blocks = {f"{device.path}/": device for device in wanted if device.declare and product.declares_audit}
    clashes = []
    if product == OPENBAO:
        for device in blocks.values():
            if clash := audit.clash(device, table, declared):
                clashes.append(clash)
    if clashes:
        raise Refused(
            f"No server could become the leader after a restore of {path}. In that snapshot, "
            f"{'. Also, '.join(clashes)}. Run the playbook build after that change, and restore again. Nothing was sent"
        )
    advice = "run the playbook build"
    if product.declares_audit:
        advice = f"remove declare: false from holdfast_audit, and {advice}"
    warnings = []
    for device in wanted:
        name = f"{device.path}/"
        if name not in table and name not in blocks:
            warnings.append(
                f"the audit device {name} is not in the snapshot, so it logs nothing after the restore: {advice}"
            )
    directories = {device.directory for device in wanted}
    for name, entry in table.items():
        directory = Device.listed(name, entry).directory
        if name in declared and name not in blocks:
            warnings.append(
                f"the snapshot's audit device {name} is removed, because the servers do not declare it. To keep it, "
                f"add {audit.entry(name, entry)} to holdfast_audit, and run the playbook build"
            )
        elif name not in blocks and directory and directory not in directories:
            warnings.append(
                f"the snapshot's audit device {name} logs to {directory}. Every server must be able to write there"
            )
    return warnings
