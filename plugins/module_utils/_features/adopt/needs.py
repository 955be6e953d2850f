# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The directives that our unit needs for a server's settings, and the files that it would hide. No I/O."""

from __future__ import annotations

import os

from ..._base.hcl import means_true
from ..._host.checks import access
from ..._host.configuration import unit_file
from . import hardening, unit
from .comparison import effective
from .setup import Setup, address_of

# Root's files may belong to another account. The server sets the mode of an audit log, and the owner of a socket.
ROOT_CAPABILITIES = ("CAP_CHOWN", "CAP_DAC_OVERRIDE", "CAP_FOWNER")
VISIBLE_DEVICES = ("/dev/log", "/dev/null", "/dev/random", "/dev/shm", "/dev/stderr", "/dev/stdout", "/dev/urandom")
# The server does not open these, or tolerates that they are missing.
HARMLESS_VARIABLES = ("environment.HOME", "environment.PATH")
# Our unit gives the server its own, empty ones.
TEMPORARY_DIRECTORIES = ("/tmp", "/var/tmp")
TEMPORARY_VARIABLES = ("TMPDIR", "VAULT_PLUGIN_TMPDIR")


def unit_settings(setup: Setup, directives: unit.Directives) -> dict[str, str]:
    """Return the option unit_settings for a server whose old unit has these directives."""
    settings = unit.kept(directives)
    capabilities = []
    if setup.locks_memory:
        capabilities.append("CAP_IPC_LOCK")
        settings.setdefault("LimitMEMLOCK", "infinity")
    else:
        settings.pop("LimitMEMLOCK", None)
    bounds = directives.get("CapabilityBoundingSet", ())
    if unit.last(directives, "User") in ("", "0", "root"):
        capabilities += [name for name in ROOT_CAPABILITIES if hardening.allows(bounds, name)]
    if capabilities:
        settings["AmbientCapabilities"] = " ".join(capabilities)
        settings["CapabilityBoundingSet"] = " ".join(capabilities)

    writable = unit_file.writable_directories({"unit_settings": settings})
    outputs = _output_directories(setup)
    added = [path for path in outputs if not any(access.is_below(path, parent) for parent in writable)]
    if added:
        settings["ReadWritePaths"] = " ".join([*settings.get("ReadWritePaths", "").split(), *added])
    if outputs and "UMask" not in directives:  # Other accounts may read these files.
        settings["UMask"] = "0022"
    return settings


def _output_directories(setup: Setup) -> list[str]:
    """Return the directories that the server writes to, apart from those of its data and its audit logs."""
    files = [str(setup.settings.get(name) or "") for name in ("log_file", "pid_file")]
    files += [address_of(listener) for listener in setup.named("listener") if listener.labels == ("unix",)]
    directories = {os.path.dirname(file) for file in files}
    directories.add(str(setup.settings.get("plugin_tmpdir") or ""))
    directories.update(setup.environment.get(name, "").rstrip("/") for name in TEMPORARY_VARIABLES)
    return sorted(path for path in directories if os.path.isabs(path) and path not in TEMPORARY_DIRECTORIES)


def unsupported_settings(setup: Setup) -> list[str]:
    """Return an error for each setting that an adopted server cannot have."""
    errors = []
    for name in ("log_file", "pid_file", "plugin_tmpdir"):
        if setup.settings.get(name) and not os.path.isabs(str(setup.settings[name])):
            errors.append(f"its {name} is a relative path. Write it out in its configuration")
    for listener in setup.named("listener"):
        has_tls = listener.labels == ("tcp",) and not means_true(listener.body.get("tls_disable"))
        if has_tls and not listener.body.get("tls_cert_file"):
            errors.append(f"its listener {address_of(listener)} has no tls_cert_file. One with ACME cannot be adopted")
    for name, value in setup.environment.items():
        if "\n" in value:
            errors.append(f"its variable {name} has several lines. Write it on one, or move the value into a file")
    if any(means_true(block.body.get("local")) for block in setup.named("audit")):
        errors.append("an audit block has `local`, which holdfast_audit cannot express. Replace that device")
    return errors


def hidden_paths(setup: Setup, directives: unit.Directives) -> list[str]:
    """Return an error for each setting with a path that the old unit shows, and ours does not."""
    shown = ["/dev"]
    if unit.last(directives, "ProtectHome") not in ("yes", "true", "tmpfs"):
        shown += ["/home", "/root", "/run/user"]
    if unit.last(directives, "PrivateTmp") not in ("yes", "true"):
        shown += TEMPORARY_DIRECTORIES
    errors = []
    for name, value in effective(setup).items():
        path = str(value).replace("file://", "", 1)
        if name in HARMLESS_VARIABLES or any(access.is_below(path, device) for device in VISIBLE_DEVICES):
            continue
        if name.lower().endswith("tmpdir") and path.rstrip("/") in TEMPORARY_DIRECTORIES:
            continue
        for directory in shown:
            if access.is_below(path, directory):
                errors.append(f"{name} is a path in {directory}, which our unit hides from the server. Move that file")
    return errors
