# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Checks of the files that a server's configuration names."""

from __future__ import annotations

import base64
import contextlib
import hashlib
import os
import re
import ssl
import time
import typing as t

from ..._base import hcl, pem
from ..._base.results import Obstacle
from ..._cluster.seal.key_parser import seal_key_in
from ..._http.tls import load_cas, load_pair
from ..configuration import audit_blocks
from ..facts import text_of
from ..pki.verification import shake_hands
from . import permissions
from .launch import Launch, obstacle

READING_BLOCKS = ("storage", "backend", "ha_storage", "ha_backend", "seal", "service_registration")
FILE_SETTING = re.compile(r"\w+_file|tls_(ca_cert|ca_path|client_cert|client_key)|credentials")
CA_SETTING = re.compile(r"_ca_(cert|file)")
SEAL_KEY_BYTES = 32
INVALID_TIME = (9, 10)  # OpenSSL's codes for a certificate that is not yet valid, or has expired
UNKNOWN_ISSUER = (7, 18, 19, 20, 21)


def inputs(launch: Launch) -> dict[str, str]:
    """Return each file that the server reads at its start, with the name of the setting."""
    settings = launch.settings
    named = list(_named_files(item for item in settings.items if item.name in READING_BLOCKS))
    for listener in settings.blocks("listener"):
        names = ["tls_cert_file", "tls_key_file"]
        if launch.is_holdfast or listener.is_true("tls_require_and_verify_client_cert"):
            names.append("tls_client_ca_file")
        if listener.kind == "tcp" and not listener.is_true("tls_disable"):
            named += [(name, listener.values.get(name, "")) for name in names]
    if not launch.is_holdfast:
        named.append(("plugin_directory", settings.value("plugin_directory")))
    named += [("seal key", path) for path in seal_key_files(launch)]
    return {launch.absolute(path): name for name, path in named if _is_visible(launch, path)}


def _named_files(items: t.Iterable[hcl.Item]) -> t.Iterator[tuple[str, str]]:
    for item in hcl.walk(items):
        for value in item.values:
            if value.startswith("file://"):
                yield item.name, value[len("file://") :]
            elif FILE_SETTING.fullmatch(item.name) and (value.startswith("/") or item.name.endswith("_file")):
                yield item.name, value


def _is_visible(launch: Launch, path: str) -> bool:
    """Return whether a value is a path, and not one that systemd provides at the start."""
    if not path or "\n" in path or path.startswith(("$", "/run/credentials/", "-----")):
        return False
    return bool(launch.pid) or not path.startswith(("/run/", "/var/run/"))


def check_inputs(launch: Launch) -> t.Iterator[Obstacle]:
    """Find the files that the server could not read or use."""
    readable = []
    seal_keys = [launch.absolute(path) for path in seal_key_files(launch)]
    for path, name in inputs(launch).items():
        yield from permissions.check_parents(launch, path)
        faults = permissions.check_file(launch, name, path)
        yield from map(_of_seal_key, faults) if path in seal_keys else faults
        if not os.access(path, os.R_OK):
            continue
        readable.append(path)
        if not launch.is_holdfast and launch.has_changed(path) and pem.is_misread_by_go(path):
            yield obstacle(launch.repair_of(path), f"its {name} {path} {pem.MISREAD}", f"Save {path} {pem.PLAIN_FORM}")
        elif CA_SETTING.search(name) and launch.has_changed(path) and (error := _ca_error(path)):
            yield obstacle(launch.repair_of(path), f"its {name} {path} {error}", f"Restore {path}")
    for listener in launch.settings.blocks("listener"):
        certificate = launch.absolute(listener.values.get("tls_cert_file", ""))
        key = launch.absolute(listener.values.get("tls_key_file", ""))
        if certificate in readable and key in readable and (error := _pair_error(launch, certificate, key)):
            yield obstacle(launch.repair_of(certificate), error, "Install a valid certificate together with its key")
    for _key_id, source in _seal_sources(launch):
        if _seal_key(launch, source) == b"" and source.startswith("file://"):
            cause = f"its seal key file {source[len('file://') :]} does not hold a key of {SEAL_KEY_BYTES} bytes"
            yield _of_seal_key(obstacle("host", cause, "Copy the key file from another server"))
        elif _seal_key(launch, source) == b"" and launch.is_edited:
            yield launch.misconfigured(f"the key of its static seal does not have {SEAL_KEY_BYTES} bytes")


def _of_seal_key(fault: Obstacle) -> Obstacle:
    return {**fault, "is_seal_key": True}


def _ca_error(path: str) -> str:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        load_cas(context, path)
    except (ssl.SSLError, IsADirectoryError):
        return "holds no valid certificate"
    expiries = [ssl.cert_time_to_seconds(str(ca["notAfter"])) for ca in context.get_ca_certs()]
    return "has expired" if expiries and max(expiries) < time.time() else ""


def _pair_error(launch: Launch, certificate: str, key: str) -> str:
    """Return why a listener could not use a certificate and its key, or ""."""
    has_changed = launch.has_changed(certificate, key)
    if not has_changed and "ENCRYPTED" in text_of(key):  # The server got the passphrase in some way.
        return ""
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.set_ciphers("DEFAULT:@SECLEVEL=0")  # The servers accept keys that this host's policy may not.
    try:
        load_pair(server, certificate, key)
    except (ssl.SSLError, IsADirectoryError) as exc:
        if re.search("MISMATCH|NO_CERTIFICATE_ASSIGNED", str(exc)):
            return f"its key {key} does not match its certificate {certificate}"
        if error := _ca_error(certificate):
            return f"its tls_cert_file {certificate} {error}"
        return f"its tls_key_file {key} holds no usable key"
    if not has_changed:
        return ""
    paths = launch.server.paths
    ca = certificate
    if paths and certificate == paths.certificate and os.path.isfile(paths.ca) and not _ca_error(paths.ca):
        ca = paths.ca
    try:
        shake_hands(server, ca)
    except ssl.SSLCertVerificationError as exc:
        if exc.verify_code in INVALID_TIME or (ca != certificate and exc.verify_code in UNKNOWN_ISSUER):
            return f"clients would reject its certificate {certificate} ({exc.verify_message})"
    return ""


def _seal_sources(launch: Launch) -> t.Iterator[tuple[str, str]]:
    """Yield the ID of each key of the static seal, and the key or its URL."""
    settings = launch.settings
    for block in settings.blocks("seal"):
        for name in ("current_key", "previous_key"):
            source = settings.variable(f"STATIC_SEAL_{name.upper()}") or block.values.get(name, "")
            key_id = settings.variable(f"STATIC_SEAL_{name.upper()}_ID") or block.values.get(f"{name}_id", "")
            if source.startswith("env://"):
                source = settings.environment.get(source[len("env://") :], source)
            if source and block.kind == "static":
                yield key_id, source


def seal_key_files(launch: Launch) -> list[str]:
    """Return the files that hold the keys of the static seal."""
    return [source[len("file://") :] for _key_id, source in _seal_sources(launch) if source.startswith("file://")]


def _seal_key(launch: Launch, source: str) -> bytes | None:
    """Return a key of the static seal. It is empty if it is invalid, and None if it cannot be read."""
    content = source.encode()
    if source.startswith("env://"):
        return None
    if source.startswith("file://"):
        path = launch.absolute(source[len("file://") :])
        if not os.path.isfile(path) or not os.access(path, os.R_OK):
            return None
        with open(path, "rb") as stream:
            content = stream.read(4096)
    candidates = [content, content.strip(), seal_key_in(content) if launch.is_holdfast else b""]
    with contextlib.suppress(ValueError):
        candidates.append(bytes.fromhex(content.decode()))
    with contextlib.suppress(ValueError):
        candidates.append(base64.urlsafe_b64decode(content.strip() + b"=="))
    return next((key for key in candidates if len(key) == SEAL_KEY_BYTES), b"")


def seal_key_checksums(launch: Launch) -> list[str]:
    """Return 24 bits of a hash of each key and its ID, which can only tell keys apart. Return [] if one is unknown."""
    checksums = []
    for key_id, source in _seal_sources(launch):
        key = _seal_key(launch, source)
        if not key:
            return []
        checksums.append(hashlib.sha256(b"holdfast seal key " + key + key_id.encode()).hexdigest()[:6])
    return checksums


def check_outputs(launch: Launch) -> t.Iterator[Obstacle]:
    """Find the files that the server could not write, at its start or as the leader."""
    pid_file = launch.settings.value("pid_file")
    if _is_visible(launch, pid_file):
        yield from permissions.check_output(launch, "pid_file", launch.absolute(pid_file))
    audit_files = _audit_files(launch)
    for path, mode in audit_files.items():
        if path not in ("stdout", "discard", "/dev/stdout", "/dev/stderr") and _is_visible(launch, path):
            yield from permissions.check_output(launch, "audit log", launch.absolute(path), mode)
    for path in _open_logs(launch):
        if path not in audit_files:
            yield from permissions.check_output(launch, "log", path)


def _audit_files(launch: Launch) -> dict[str, int]:
    """Return the audit logs with the mode that the server gives them, or 0.

    Vault's devices are not in its configuration, but the role lists their files for logrotate.
    """
    files = {}
    if launch.server.paths:
        rotation = text_of(f"/etc/logrotate.d/{launch.server.paths.unit}-audit")
        patterns = "".join(re.findall(r'(?m)^"/.*', rotation))
        files = dict.fromkeys(re.findall(r'"(/[^"?[]+)"', patterns), 0)
    for file in launch.settings.files:
        for device in audit_blocks.declared(text_of(file)).values():
            options = device["options"]
            mode = options.get("mode", "600")
            if device["type"] == "file" and re.fullmatch("[0-7]+", mode):
                files[options.get("file_path") or options.get("path", "")] = int(mode, 8)
    return files


def _open_logs(launch: Launch) -> t.Iterator[str]:
    """Yield the files that the server has opened for appending, apart from rotated ones."""
    for link, target in launch.open_files.items():
        path = re.sub(r" \(deleted\)$", "", target)
        is_inherited = int(os.path.basename(link)) <= 2
        if is_inherited or not re.fullmatch(r"/.*(\.log|\.json|audit)", path) or not os.path.isfile(link):
            continue
        details = dict(re.findall(r"(\w+):\s*(\d+)", text_of(link.replace("/fd/", "/fdinfo/"))))
        mounts = re.findall(r"(?m)^\d+", text_of(f"/proc/{launch.pid}/mountinfo"))
        has_full_path = details.get("mnt_id") in mounts  # Below a detached mount, the directory is left out.
        if has_full_path and int(details["flags"], 8) & os.O_APPEND:
            yield path
