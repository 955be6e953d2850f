# SPDX-License-Identifier: Apache-2.0
"""The conversion of audit devices. Their salts move too, so that the hashes in old and new logs can be compared."""

from __future__ import annotations

import json
from dataclasses import replace

from holdfast.audit.registry import DEVICES
from holdfast.audit.types import AuditSettings, DeviceConfig
from holdfast.convert import encoding
from holdfast.convert.move import Move
from holdfast.convert.products import VAULT
from holdfast.core.audit.table import LOCAL_KEY, TABLE_KEY
from holdfast.core.mounts.entry import MountEntry

_VAULT_TYPES = ("file", "socket", "syslog")


def convert(move: Move) -> None:
    """Move the audit devices that the target supports, and report the files that its servers must be able to write."""
    stores = move.stores
    report = move.report
    for key in (TABLE_KEY, LOCAL_KEY):
        if key not in stores.old:
            continue
        kept = []
        table = encoding.decode(stores.take(key))
        for device in map(MountEntry.from_dict, table["entries"] or ()):
            if obstacle := _obstacle(move, device):
                report.left_behind[f"sys/audit/{device.path}"] = f"This audit device will log nothing: {obstacle}."
                continue
            if move.target is VAULT:  # Vault has no devices in its configuration file.
                device = replace(device, table="audit")
            elif device.table != "audit":
                report.notes.append(f"The audit device {device.path} needs its audit block on the new servers.")
            if device.type == "file":
                options = device.options or {}
                file = options.get("file_path", options.get("path", ""))
                if file.lower() not in ("", "stdout", "discard") and file not in report.audit_files:
                    report.audit_files.append(file)
            kept.append(json.loads(device.to_bytes()))
            stores.carry_below(f"audit/{device.uuid}/")
            report.moves["audit_devices"] += 1
        stores.put(key, encoding.table("audit", kept))
    stores.drop_below("audit/")


def _obstacle(move: Move, device: MountEntry) -> str:
    """Return why an audit device cannot move, or "" if it can."""
    supported_types = _VAULT_TYPES if move.target is VAULT else DEVICES
    if device.type not in supported_types:
        return f"{move.target.title} has no devices of the type {device.type}"
    if not move.inward:
        return ""
    options = device.options or {}
    try:
        AuditSettings(kinds=DEVICES).parts(DeviceConfig(device.path, device.type, options=options))
    except ValueError as error:
        return str(error)
    return ""
