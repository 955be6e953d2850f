# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The audit blocks in a server's configuration, and the checks of a new device on its host."""

from __future__ import annotations

import os
import socket
import typing as t
import urllib.parse

from ..._base import hcl
from ..._cluster import audit
from ..._cluster.audit import Device
from ..account import Identity
from ..configuration import config, rendering, unit_file
from ..configuration.audit_blocks import declared
from . import access
from .writer import write_error

CONNECT_TIMEOUT_S = 5
PREFIXING = "allow_audit_log_prefixing"
SYSLOG = ("/dev/log", "/var/run/syslog", "/var/run/log")


def added(current: str, wanted: str) -> list[str]:
    """Return the paths of the blocks that are new or changed in the configuration `wanted`."""
    before = declared(current)
    return [path for path, device in declared(wanted).items() if device != before.get(path)]


def block_error(options: config.Options, paths: t.Collection[str], unit: bool) -> str:
    """Return why OpenBao could not become the leader with its blocks, or "".

    Those at `paths` are new, so it would test them first.

    OpenBao's own validation of the configuration finds none of this. `unit` is true if it runs under the unit from
    `unit_file.unit`.
    """
    devices = rendering.declared_devices(options)
    prefixing = str(options["settings"].get(PREFIXING)).lower() in ("true", "1")
    if not prefixing:
        prefixing = hcl.is_true(hcl.parse(options["hcl"]), PREFIXING)
    for device in devices:
        if "prefix" in device.options and not prefixing:
            return (
                f"the audit device {device.path}/ has a prefix, which needs {PREFIXING}: true in holdfast_node_settings"
            )
        if other := device.overlapping(f"{other.path}/" for other in devices):
            return f"the paths of the audit devices {device.path}/ and {other} overlap: give one of them another path"
        if f"{device.path}/" not in paths:
            continue
        error = audit.openbao_error(device) or _output_error(device, unit_file.variables(options))
        if not error and device.file:
            error = access.log_error(options, device.file, unit)
        if error:
            return error
    return ""


def arrival_errors(devices: audit.Table, pid: int, unit: str) -> list[str]:
    """Return why the running server `pid` could not log to devices that a snapshot is about to bring.

    Each device has the `entry` of holdfast_audit that prepares the host for it, or "". `unit` is the server's systemd
    unit, or "".
    """
    if not devices:
        return []
    identity = Identity.of_process(pid)
    if identity is None:
        return ["The server on this host is not running, so its audit logs cannot be tried. Start it"]
    errors = []
    for path, listing in devices.items():
        device = Device.listed(path, listing)
        if not device.file:
            if error := _output_error(device, {}):
                errors.append(f"On this host, {error}")
            continue
        if device.file.startswith("/dev/"):
            continue
        if reason := write_error(identity, device.file, pid):
            directory = os.path.dirname(device.file) or "its working directory"
            advice = f"Create {directory}, and give it and the file to the server's account (user ID {identity.uid})"
            if unit:
                advice += (
                    f". Then add ReadWritePaths={directory} to a drop-in of the unit {unit}, and restart and unseal "
                    "the server"
                )
            if listing["entry"] and device.directory:
                advice += (
                    ". Or let build prepare a new directory, with this entry in the new cluster's holdfast_audit: "
                    f"{listing['entry']}"
                )
            errors.append(
                f"The old cluster's audit device {path} logs to {device.file}, which this server cannot write "
                f"({reason}). {advice}"
            )
    return errors


def _output_error(device: Device, environment: t.Mapping[str, str]) -> str:
    """Return why this host cannot deliver the test entry of a new device, or ""."""
    name = f"the audit device {device.path}/"
    options = device.options
    if device.type == "syslog" and not has_syslog():
        return f"{name} needs a syslog service, and this host has no {SYSLOG[0]}: start one, or use a file"
    if device.file and not options.get("mode", "0600").strip("0") and not os.path.exists(device.file):
        return (
            f"{name} has the mode 0000, with which OpenBao does not create {device.file}: create it, or remove the mode"
        )
    target = receiver_of(device, environment)
    if target and options.get("skip_test") != "true" and not accepts_connections(target):
        return (
            f"the receiver of {name} accepts no connection from this host: start it, or correct its "
            f"{audit.OPENBAO_TYPES[device.type]}"
        )
    return ""


def has_syslog() -> bool:
    return any(map(os.path.exists, SYSLOG))


def receiver_of(device: Device, environment: t.Mapping[str, str]) -> str:
    """Return the URL or Unix socket that a device connects to directly, or "" if there is none to test."""
    options = device.options
    socket_type = options.get("socket_type", "tcp")
    if device.type == "socket" and socket_type.startswith("tcp"):
        return f"tcp://{options['address']}"
    if device.type == "socket" and socket_type == "unix":
        return options["address"]
    has_proxy = any("_proxy" in name.lower() for name in environment)
    if device.type == "http" and options["uri"].startswith("http") and not has_proxy:
        return options["uri"]
    return ""


def accepts_connections(target: str) -> bool:
    """Return whether a connection can be opened to `target`, which is a URL or the path of a Unix socket."""
    try:
        if "://" in target:
            url = urllib.parse.urlsplit(target)
            default_port = 443 if url.scheme == "https" else 80
            socket.create_connection((url.hostname, url.port or default_port), CONNECT_TIMEOUT_S).close()
        else:
            with socket.socket(socket.AF_UNIX) as stream:
                stream.settimeout(CONNECT_TIMEOUT_S)
                stream.connect(target)
    except (OSError, ValueError):
        return False
    return True
