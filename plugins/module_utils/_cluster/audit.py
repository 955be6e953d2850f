# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Parsing and comparison of the audit devices in an inventory. This module does no I/O."""

from __future__ import annotations

import dataclasses
import hashlib
import json
import os
import re
import typing as t
import urllib.parse

from .._base.errors import RaftError

# The options of one device, in a module's argument specification.
SPEC = {
    "type": {"type": "str", "required": True},
    "path": {"type": "str"},
    "description": {"type": "str"},
    "options": {"type": "dict", "no_log": False},  # Ansible would mask each value. Use it with a QuietModule.
    "declare": {"type": "bool", "default": True},
}
Table = t.Mapping[str, t.Mapping[str, t.Any]]  # The response of sys/audit. Its paths end with a slash.
# OpenBao's types of devices, each with the option that it requires.
OPENBAO_TYPES = {"file": "file_path", "http": "uri", "socket": "address", "syslog": ""}
_BOOLEAN = ("1|0|t|f|T|F|true|false|True|False|TRUE|FALSE", "true or false")
# The values that OpenBao accepts, as a pattern and in words.
_VALUES = {
    **dict.fromkeys(("elide_list_responses", "hmac_accessor", "log_raw"), _BOOLEAN),
    "format": ("json", "json"),
    "mode": ("0*[0-7]{1,4}", "an octal number, such as '0640'"),
    "write_timeout": (r"\d*|\d+d|([\d.]+(ns|us|µs|ms|s|m|h))+", "a duration, such as 2s"),
}
# The options whose values are no secrets.
PUBLIC = (*_VALUES, "address", "facility", "file_path", "path", "prefix", "skip_test", "socket_type", "tag")


@dataclasses.dataclass(frozen=True)
class Device:
    """An audit device. `options` may contain secrets. Without `declare`, no configuration has a block for it."""

    type: str
    path: str
    description: str
    options: dict[str, str]
    declare: bool = True

    @classmethod
    def of(cls, fields: t.Any) -> Device:
        """Parse a device from a dictionary. Raises RaftError, whose message contains no value except the type."""
        if not isinstance(fields, dict) or not isinstance(fields.get("type"), str) or not fields["type"]:
            raise RaftError(
                "an audit device is a dictionary with a type, such as {type: file, options: {file_path: "
                "/var/log/vault-audit/requests.log}}"
            )
        kind = fields["type"]
        options = fields.get("options") or {}
        unknown = sorted(str(key) for key in fields if key not in SPEC)
        if unknown:
            raise RaftError(
                f"the audit device {kind} has no key {', '.join(unknown)}: device settings belong under options"
            )
        if not _are_scalars(options):
            raise RaftError(f"the options of the audit device {kind} must be a dictionary of strings")
        if isinstance(options.get("mode"), int):
            raise RaftError(
                f"the mode of the audit device {kind} must be a string, such as '0640': without quotes, YAML reads it "
                "as a different number"
            )
        texts = {}
        for name, value in options.items():
            texts[str(name)] = str(value).lower() if isinstance(value, bool) else str(value)
        path = str(fields.get("path") or kind).strip("/")
        if not isinstance(fields.get("declare", True), bool):
            raise RaftError(f"declare must be true or false in the audit device {kind}")
        return cls(kind, path, str(fields.get("description") or ""), texts, fields.get("declare", True))

    @classmethod
    def listed(cls, path: str, listing: t.Mapping[str, t.Any]) -> Device:
        """Return the device that sys/audit lists at `path`."""
        return cls(
            listing["type"], path.strip("/"), listing.get("description") or "", dict(listing.get("options") or {})
        )

    @property
    def file(self) -> str:
        """Return the path that the device opens, or "" if it opens none."""
        path = self.options.get("file_path", self.options.get("path", ""))
        return path if self.type == "file" and path.lower() not in ("stdout", "discard") else ""

    @property
    def directory(self) -> str:
        """Return the directory of the device's log file, or "" if it does not write to a regular file."""
        if not self.file.startswith("/") or self.file.startswith("/dev/"):
            return ""
        return os.path.dirname(self.file)

    @property
    def private_values(self) -> list[str]:
        """Return the options' values that may be secrets, and the parts of them that a server may quote alone."""
        values = [value for name, value in self.options.items() if name not in PUBLIC]
        headers = self.options.get("headers", "")
        if _are_headers(headers):
            values += [value for header in json.loads(headers).values() for value in header]
        # A server's error has the URI without its password.
        return [*values, self.options.get("uri", "").rpartition("@")[2]]

    def request(self) -> dict[str, t.Any]:
        """Return the body of the request that enables the device."""
        return {"type": self.type, "description": self.description, "options": self.options}

    def is_like(self, listing: t.Mapping[str, t.Any]) -> bool:
        """Return whether `listing`, a device from sys/audit, has this device's type and all of its options."""
        enabled_options = {str(name): str(value) for name, value in (listing.get("options") or {}).items()}
        return listing.get("type") == self.type and self.options.items() <= enabled_options.items()

    def is_same(self, listing: t.Mapping[str, t.Any]) -> bool:
        """Return whether this device's block describes `listing`, a device from sys/audit, in every detail."""
        return Device.listed(self.path, listing).request() == self.request() and not listing.get("local")

    def overlapping(self, paths: t.Iterable[str]) -> str:
        """Return the first of `paths` that is above or below this device's path, or "". Each ends with a slash."""
        own_path = f"{self.path}/"
        for path in paths:
            if path != own_path and (path.startswith(own_path) or own_path.startswith(path)):
                return path
        return ""


def devices_in(entries: t.Any) -> list[Device]:
    """Parse a list of devices. Raises RaftError for invalid input."""
    if not isinstance(entries, list):
        raise RaftError("holdfast_audit must be a list of dictionaries")
    devices = [Device.of(device) for device in entries]
    paths = [device.path for device in devices]
    duplicates = sorted({path for path in paths if paths.count(path) > 1})
    if duplicates:
        raise RaftError(f"two audit devices have the path {duplicates[0]}: give each its own")
    for device in devices:
        if re.search(r"[\s%\"'\\]", device.directory):
            raise RaftError(
                f"the file of the audit device {device.path} has a character that is special to systemd (whitespace, "
                "%, a quote or a backslash): choose another name"
            )
    return devices


def masked(table: Table) -> dict[str, dict[str, t.Any]]:
    """Return devices from sys/audit with a hash in place of each value that may be a secret.

    They can still be compared.
    """
    devices = {}
    for path, listing in table.items():
        device = Device.listed(path, listing)
        options = dict(device.options)
        for name, value in device.options.items():
            if name not in PUBLIC:
                options[name] = hashlib.sha256(value.encode()).hexdigest()
        devices[path] = {**device.request(), "options": options, "local": bool(listing.get("local"))}
    return devices


def for_trial(table: Table) -> dict[str, dict[str, t.Any]]:
    """Return masked devices that a host can still try. Each has the `origin` of its URI, or ""."""
    devices = masked(table)
    for path, listing in table.items():
        uri = Device.listed(path, listing).options.get("uri", "")
        devices[path]["origin"] = origin_of(uri)
    return devices


def origin_of(uri: str) -> str:
    """Return the scheme, host and port of an HTTP URL, without its credentials and path. Return "" for any other."""
    try:
        parts = urllib.parse.urlsplit(uri)
    except ValueError:
        return ""
    if parts.scheme not in ("http", "https"):
        return ""
    return f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}"


def entry(path: str, listing: t.Mapping[str, t.Any], declare: bool = True) -> str:
    """Return the entry of holdfast_audit for a device from sys/audit, without the values that may be secrets."""
    device = Device.listed(path, listing)
    options = []
    for name, value in sorted(device.options.items()):
        text = repr(value) if name in PUBLIC else "…"
        options.append(f"{name}: {text}")
    parts = [f"type: {device.type}", f"path: {device.path}"]
    if device.description:
        parts.append(f"description: {device.description!r}")
    parts.append("options: {" + ", ".join(options) + "}")
    if not declare:
        parts.append("declare: false")
    return "{" + ", ".join(parts) + "}"


def check_unchanged(wanted: t.Sequence[Device], enabled: Table) -> None:
    """Refuse a change to an audit device that was enabled through the API."""
    for device in wanted:
        listing = enabled.get(f"{device.path}/")
        if listing is not None and not device.is_like(listing):
            raise RaftError(
                f"there is an audit device {device.path}/ with another type or other options, and an enabled device "
                "cannot be changed. Disable it first, or give the new one another path. Nothing was changed"
            )


def openbao_error(device: Device) -> str:
    """Return why OpenBao cannot set up a device, or "". It finds that out only when it becomes the leader."""
    name = f"the audit device {device.path}/"
    options = device.options
    if not device.path:
        return f"the path of the audit device {device.type} must have more than slashes"
    if device.type not in OPENBAO_TYPES:
        return f"{name} must have one of the types {', '.join(OPENBAO_TYPES)}"
    required = OPENBAO_TYPES[device.type]
    if required and not options.get(required, device.file):
        return f"{name} needs the option {required}"
    ignored = {"mode": device.type != "file", "write_timeout": device.type != "socket"}
    for option, (pattern, words) in _VALUES.items():
        if option in options and not ignored.get(option) and not re.fullmatch(pattern, options[option]):
            return f"the option {option} of {name} must be {words}"
    if device.type == "http" and not _are_headers(options.get("headers", "{}")):
        return f'the option headers of {name} must be JSON with a list for each header, such as {{"X-Name": ["value"]}}'
    return ""


def _are_scalars(options: object) -> bool:
    if not isinstance(options, dict):
        return False
    return not any(value is None or isinstance(value, (dict, list)) for value in options.values())


def _are_headers(text: str) -> bool:
    try:
        header_values = json.loads(text).values()
    except (ValueError, AttributeError):
        return False
    for values in header_values:
        if not isinstance(values, list) or not all(isinstance(value, str) for value in values):
            return False
    return True


def clash(device: Device, enabled: Table, declared: t.Collection[str]) -> str:
    """Return why OpenBao cannot become the leader with the block of `device` and the stored devices `enabled`, or "".

    `declared` has the paths of those that came from a block. The others were enabled through the API.
    """
    path = f"{device.path}/"
    if other := device.overlapping(enabled):
        return (
            f"the path of the audit device {path} overlaps with that of the enabled device {other}. Give it another "
            "path in holdfast_audit"
        )
    listing = enabled.get(path)
    if listing is None or (path in declared and device.is_same(listing)):
        return ""
    if path in declared:
        return (
            f"there is an audit device {path} with another type or other options or description, and an enabled device "
            "cannot be changed. Give the new one another path in holdfast_audit, or keep the entry "
            f"{entry(path, listing)}"
        )
    return (
        f"the audit device {path} was enabled through the API, and OpenBao cannot become the leader if its "
        "configuration declares it too. To keep that device, change its entry in holdfast_audit to "
        f"{entry(path, listing, declare=False)}"
    )
