# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The few settings that a quorum recovery takes from the inventory. It leaves every other line as it is. No I/O."""

from __future__ import annotations

import typing as t

from ..._base import hcl
from ..._base.address import port_of
from ..._host.configuration.config import Options
from ..._host.configuration.config_file import ConfigFile

CLIENT_CERTIFICATES = "tls_require_and_verify_client_cert"
# The setting of each advertised address, with that of its listener and the option for the latter.
LISTENERS = {
    "api_addr": ("address", "listen_address"),
    "cluster_addr": ("cluster_address", "cluster_listen_address"),
}


def applied(installed: ConfigFile, wanted: ConfigFile, options: Options) -> str:
    """Return the text of `installed` with the addresses of `wanted`, which was rendered from `options`.

    A requirement of client certificates goes only if `wanted` turns it off, because no server could join otherwise.
    """
    old_listener = installed.listeners[0].body
    new_listener = wanted.listeners[0].body
    edits = []
    for name, (listener_name, option) in LISTENERS.items():
        has_moved = hcl.value_of(installed.items, name) != hcl.value_of(wanted.items, name)
        if _is_from_settings(installed, name) and not _is_from_settings(wanted, name):
            has_moved = False
        if has_moved:
            edits.append((_span(installed.items, name), _span(wanted.items, name)))
        old_port = port_of(hcl.value_of(old_listener, listener_name))
        if has_moved or options[option] or old_port != port_of(hcl.value_of(new_listener, listener_name)):
            edits.append((_span(old_listener, listener_name), _span(new_listener, listener_name)))
    if not hcl.is_true(new_listener, CLIENT_CERTIFICATES):
        edits.append((_span(old_listener, CLIENT_CERTIFICATES), _span(new_listener, CLIENT_CERTIFICATES)))
    edits.append((_joins(installed), _joins(wanted)))

    text = installed.text
    for old, new in sorted(((old, new) for old, new in edits if old and new), key=lambda edit: -edit[0].start):
        text = text[: old.start] + wanted.text[new] + text[old.stop :]
    return text


def _span(items: t.Sequence[hcl.Item], name: str) -> slice | None:
    """Return the position of a setting's value, or None if there is no such setting."""
    return next((item.span for item in reversed(items) if item.name == name), None)


def _is_from_settings(configuration: ConfigFile, name: str) -> bool:
    """Return whether an address comes from the option `settings`, as that of a load balancer does."""
    address = _span(configuration.items, name)
    last_own_setting = _span(configuration.items, "log_format")
    return bool(address and last_own_setting and address.start > last_own_setting.start)


def _joins(configuration: ConfigFile) -> slice | None:
    """Return the position of the retry_join stanzas, which end the storage block, or None if it has none."""
    for storage in hcl.blocks(configuration.items, "storage"):
        for item in storage.body:
            if item.name == "retry_join":
                return slice(item.span.start, storage.span.stop)
    return None
