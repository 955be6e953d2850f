# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Parsing and comparison of the audit devices in an inventory. This module does no I/O."""

from __future__ import annotations

import dataclasses
import os
import re
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError

# The options of one device, in a module's argument specification.
SPEC = {
    "type": {"type": "str", "required": True},
    "path": {"type": "str"},
    "description": {"type": "str"},
    "options": {"type": "dict", "no_log": True},
}


@dataclasses.dataclass(frozen=True)
class Device:
    """An audit device. `options` may contain secrets."""

    type: str
    path: str
    description: str
    options: dict[str, str]

    @classmethod
    def of(cls, given: t.Any) -> Device:
        """Parse a device from a dictionary. Raises RaftError, whose message contains no value except the type."""
        if not isinstance(given, dict) or not isinstance(given.get("type"), str) or not given["type"]:
            raise RaftError(
                "an audit device is a dictionary with a type, such as {type: file, options: {file_path: /var/log/vault-audit/requests.log}}"
            )
        kind, options = given["type"], given.get("options") or {}
        unknown = sorted(str(key) for key in given if key not in SPEC)
        if unknown:
            raise RaftError(f"the audit device {kind} has no key {', '.join(unknown)}: device settings belong under options")
        if not isinstance(options, dict) or any(isinstance(value, (dict, list)) or value is None for value in options.values()):
            raise RaftError(f"the options of the audit device {kind} must be a dictionary of strings")
        if isinstance(options.get("mode"), int):
            raise RaftError(
                f"the mode of the audit device {kind} must be a string, such as '0640': without quotes, YAML reads it as a different number"
            )
        texts = {str(name): str(value).lower() if isinstance(value, bool) else str(value) for name, value in options.items()}
        path = str(given.get("path") or kind).strip("/")
        return cls(kind, path, str(given.get("description") or ""), texts)

    @property
    def directory(self) -> str:
        """Return the directory of the device's log file, or "" if it does not write to a regular file."""
        path = self.options.get("file_path", "")
        return os.path.dirname(path) if path.startswith("/") and not path.startswith("/dev/") else ""

    def request(self) -> dict[str, t.Any]:
        """Return the body of the request that enables the device."""
        return {"type": self.type, "description": self.description, "options": self.options}

    def is_like(self, known: t.Mapping[str, t.Any]) -> bool:
        """Return whether `known`, a device from sys/audit, has this device's type and all of its options."""
        there = {str(name): str(value) for name, value in (known.get("options") or {}).items()}
        return known.get("type") == self.type and self.options.items() <= there.items()


def devices_in(given: t.Any) -> list[Device]:
    """Parse a list of devices. Raises RaftError for invalid input."""
    if not isinstance(given, list):
        raise RaftError("holdfast_audit must be a list of dictionaries")
    found = [Device.of(device) for device in given]
    twice = sorted({device.path for device in found if [other.path for other in found].count(device.path) > 1})
    if twice:
        raise RaftError(f"two audit devices have the path {twice[0]}: give each its own")
    for device in found:
        if re.search(r"[\s%\"'\\]", device.directory):
            raise RaftError(
                f"the file of the audit device {device.path} has a character that is special to systemd (whitespace, %, a quote or a "
                "backslash): choose another name"
            )
    return found


def check_unchanged(wanted: t.Sequence[Device], enabled: t.Mapping[str, t.Any], exactly: bool = False) -> None:
    """Refuse a change to an audit device that is enabled. `enabled` is the response of sys/audit.

    With `exactly`, the description and the set of options count too. OpenBao cannot become the leader while its configuration differs
    from the stored device in any of them.
    """
    for device in wanted:
        known = enabled.get(f"{device.path}/")
        if known is None:
            continue
        identical = device.description == (known.get("description") or "") and set(device.options) == set(known.get("options") or {})
        if not device.is_like(known) or (exactly and not identical):
            way = "Give the new one another path" if exactly else "Disable it first, or give the new one another path"
            raise RaftError(
                f"there is an audit device {device.path}/ with another type or other options{' or description' * exactly}, "
                "and an enabled device cannot "
                f"be changed. {way}. Nothing was changed"
            )
