# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A trial of the audit devices that a server would use as the leader. It writes no entry."""

from __future__ import annotations

import contextlib
import glob
import os
import re
import socket
import ssl
import stat
import typing as t

from ..._base.address import endpoint
from ..._base.results import AuditTrial, Obstacle
from ..._cluster import audit
from ..._cluster.audit import Device
from ..checks.audit import CONNECT_TIMEOUT_S, SYSLOG, accepts_connections, has_syslog, receiver_of
from ..configuration import audit_blocks
from ..facts import text_of
from . import permissions
from .files import INVALID_TIME, UNKNOWN_ISSUER
from .launch import Launch, obstacle

ROLE = "audit log"
STANDARD_STREAMS = ("/dev/stdout", "/dev/stderr")
# OpenBao replaces such a value in the URI and the headers of an http device.
REFERENCE = re.compile(r'(?:^|")(env|file)://([^"]+)')


class _BrokenHandshake(Exception):
    """A TLS handshake has failed before it showed the certificate. The server's own handshake may still work."""


def try_devices(launch: Launch, enabled: audit.Table) -> dict[str, AuditTrial]:
    """Try the devices that the server declares, and the `enabled` ones, which come from `audit.for_trial`."""
    declared = {}
    for file in launch.settings.files:
        declared.update(audit_blocks.declared(text_of(file)))
    blocks = audit.masked(declared)

    trials = {}
    for path, listing in {**enabled, **declared}.items():
        device = Device.listed(path, listing)
        if path not in declared and device.type == "http":
            device.options["uri"] = listing["origin"]
        setup_faults = list(_check_setup(launch, device))
        receiver = receiver_of(device, launch.settings.environment)
        is_tried = bool(receiver or setup_faults) or device.type in ("file", "syslog")
        try:
            obstacles = setup_faults or list(_check_receiver(launch, receiver))
        except _BrokenHandshake:
            obstacles = []
            is_tried = False
        trials[path] = AuditTrial(
            type=device.type,
            block=blocks.get(path, {}),
            obstacles=obstacles,
            can_be_set_up=not setup_faults,
            is_tried=is_tried,
        )
    return trials


def _check_setup(launch: Launch, device: Device) -> t.Iterator[Obstacle]:
    """Find out why the server could not create a device. It connects to a receiver only with the first entry."""
    if device.file and device.file not in STANDARD_STREAMS:
        yield from _check_file(launch, device)
    elif device.type == "syslog" and not has_syslog():
        yield obstacle("host", f"its host has no syslog service at {SYSLOG[0]}", "Start one")
    elif device.type == "http":
        yield from _check_references(launch, device)


def _check_file(launch: Launch, device: Device) -> t.Iterator[Obstacle]:
    path = launch.absolute(device.file)
    target = os.path.realpath(path)
    is_open = os.path.isfile(target) and target in launch.open_files.values()
    if launch.is_holdfast and is_open:  # OpenBao and Vault open it again when they become the leader.
        yield from permissions.check_disk(launch, ROLE, path, target)
        return
    digits = device.options.get("mode", "600")
    mode = int(digits, 8) if re.fullmatch("[0-7]+", digits) else 0
    faults = list(permissions.check_output(launch, ROLE, path, mode))
    yield from faults
    # OpenBao and Vault create a missing directory with the mode of the file, so only root can enter it.
    could_enter = launch.is_holdfast or launch.identity.uid == 0 or mode & stat.S_IXUSR
    directory = os.path.dirname(target)
    if not faults and not could_enter and permissions.is_missing(directory):
        command = permissions.create_directory(launch.identity, directory)
        yield obstacle("host", f"the directory of its {ROLE} {path} is missing", "Create it", command)


def _check_references(launch: Launch, device: Device) -> t.Iterator[Obstacle]:
    for option in ("uri", "headers"):
        for scheme, name in REFERENCE.findall(device.options.get(option, "")):
            if scheme == "file":
                yield from permissions.check_readable(launch, "audit device's file", launch.absolute(name))
            elif name not in launch.settings.environment:
                yield obstacle("host", f"its environment lacks the variable {name}", "Set it, and restart the server")


def _check_receiver(launch: Launch, receiver: str) -> t.Iterator[Obstacle]:
    """Find out why the server could not connect to a URL or a Unix socket."""
    if not receiver:
        return
    is_url = "://" in receiver
    name = audit.origin_of(receiver) or receiver
    if not accepts_connections(receiver):
        remedy = "Start the receiver, or let this host connect to it"
        yield obstacle("host", f"the receiver {name} accepts no connection from its host", remedy)
    elif not is_url and not launch.identity.may(receiver, os.W_OK):
        cause = f"the account {launch.identity.user} may not connect to the receiver {name}"
        yield obstacle("host", cause, permissions.GRANT)
    elif name.startswith("https://") and (error := _certificate_error(launch, name)):
        remedy = "Add the receiver's CA to the host's trust store, and restart the server. Or renew the certificate"
        yield obstacle("host", f"its host rejects the certificate of the receiver {name} ({error})", remedy)


def _certificate_error(launch: Launch, origin: str) -> str:
    """Return why the server would not trust a receiver, or "". Only an unknown issuer and the validity count.

    Raise _BrokenHandshake if that is unknown.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_default_certs()
    environment = launch.settings.environment
    ca_files = [environment.get("SSL_CERT_FILE", "")]
    for directory in filter(None, environment.get("SSL_CERT_DIR", "").split(":")):
        ca_files += glob.glob(f"{glob.escape(directory)}/*")  # OpenSSL would read only those with hashed names.
    for file in filter(os.path.isfile, ca_files):
        with contextlib.suppress(OSError):  # The server also skips a file without certificates.
            context.load_verify_locations(file)
    context.verify_flags |= getattr(ssl, "VERIFY_X509_PARTIAL_CHAIN", 0)
    host, port = endpoint(origin, 443)
    try:
        with socket.create_connection((host, port), CONNECT_TIMEOUT_S) as connection:
            context.wrap_socket(connection, server_hostname=host).close()
    except ssl.SSLCertVerificationError as exc:
        if exc.verify_code in (*INVALID_TIME, *UNKNOWN_ISSUER):
            return str(exc.verify_message)
    except OSError as exc:
        raise _BrokenHandshake from exc
    return ""
