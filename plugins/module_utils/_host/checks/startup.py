# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Checks for errors that a server finds at its start, but not when it validates its configuration."""

from __future__ import annotations

import os
import typing as t

from ..._base import hcl
from ..._base.address import DEFAULT_ADDRESS, endpoint, overlap
from ..._base.products import HOLDFAST
from ..configuration import config, rendering
from ..configuration.config_file import ConfigFile
from ..facts import text_of
from .conflicts import holder_of, is_local

REGISTRATIONS = ("consul", "kubernetes")
TLS_FILES = ("tls_cert_file", "tls_key_file")


def startup_error(options: config.Options, paths: config.InstancePaths, pid: int) -> str:
    """Return the reason why the server would not start with the host's own certificate or its added blocks, or "".

    `pid` is that of the running server, or 0.
    """
    if missing := _missing_tls_files(options):
        return (
            f"holdfast_node_listener_settings: this host has no {' and no '.join(missing.values())}. Put its "
            "certificate and key there, or set holdfast_tls_cert and holdfast_tls_key for it"
        )
    items = [item for item in rendering.added_items(options) if item.labels]
    listeners = [item.body for item in items if (item.name, item.labels) == ("listener", ("tcp",))]
    errors = [
        *_tls_errors(listeners, paths),
        *_address_errors(listeners, config.Addresses.of(options), pid, text_of(paths.configuration)),
    ]
    registrations = {item.labels[0] for item in items if item.name == "service_registration"}
    if paths.kind != HOLDFAST and not registrations.issubset(REGISTRATIONS):
        errors.append(f"the type of service_registration must be {' or '.join(REGISTRATIONS)}")
    return f"holdfast_node_settings or holdfast_node_hcl: {errors[0]}" if errors else ""


def _missing_tls_files(options: config.Options) -> dict[str, str]:
    """Return the settings of the listener that name a certificate or key which this host lacks."""
    settings = options["listener_settings"]
    if hcl.means_true(settings.get("tls_disable")):
        return {}
    files = {name: str(settings.get(name) or "") for name in TLS_FILES}
    return {name: file for name, file in files.items() if os.path.isabs(file) and not os.path.exists(file)}


def with_provided_certificate(options: config.Options) -> dict[str, t.Any]:
    """Return the options so that a host which lacks its own certificate uses the one from the controller."""
    missing = _missing_tls_files(options) if (options["_given"] or {}).get("tls") else {}
    settings = {name: value for name, value in options["listener_settings"].items() if name not in missing}
    return {**options, "listener_settings": settings}


def _tls_errors(listeners: t.Iterable[t.Sequence[hcl.Item]], paths: config.InstancePaths) -> t.Iterator[str]:
    for body in listeners:
        if hcl.is_true(body, "tls_disable"):
            continue
        for name in TLS_FILES:
            path = hcl.value_of(body, name)
            if path not in (paths.certificate, paths.key) and not os.path.isfile(path):
                yield (
                    f"the {name} of an added listener is not set, or does not exist on this host. Set tls_disable, or "
                    f"name the server's own files in {paths.config}"
                )


def _address_errors(
    listeners: t.Iterable[t.Sequence[hcl.Item]], addresses: config.Addresses, pid: int, current: str
) -> t.Iterator[str]:
    """Yield an error for each listener that cannot use its address.

    `current` is the configuration that the server runs with.
    """
    taken = [endpoint(addresses.listen), endpoint(addresses.cluster_listen)]
    for body in listeners:
        address = hcl.value_of(body, "address") or DEFAULT_ADDRESS
        if "{{" in address:  # The server resolves this template itself.
            continue
        wanted = endpoint(address)
        already_listens = pid and address in ConfigFile(current).values("address", "cluster_address")
        if any(overlap(wanted, other) for other in taken):
            yield "an added listener has a port that the server uses already: choose another port"
        elif not already_listens and (holder := holder_of(address, pid, current)):
            yield f"the port of an added listener is held by {holder}: stop that process, or choose another port"
        elif not already_listens and not is_local(wanted[0]):
            yield (
                "the address of an added listener does not belong to this host: use 0.0.0.0, or the host's own address"
            )
        taken.append(wanted)
