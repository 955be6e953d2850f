# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The differences between the settings of two servers. No I/O."""

from __future__ import annotations

import json
import typing as t

from ..._base import hcl
from ..._base.hcl import means_true
from ..._base.results import Difference
from ..._host.configuration.diff import PRIVATE, SECRET_NAME, has_secret
from . import unit
from .setup import Block, Data, Setup, address_of, cluster_address_of


def differences(old: Setup, new: Setup) -> list[Difference]:
    """Return each setting that has another effect in `new`. The values of secrets are left out."""
    old_values = effective(old)
    new_values = effective(new)
    changes = []
    for name in sorted({*old_values, *new_values}):
        old_value = old_values.get(name)
        new_value = new_values.get(name)
        if old_value != new_value:
            changes.append(Difference(name=name, old=_describe(name, old_value), new=_describe(name, new_value)))
    return changes


def effective(setup: Setup) -> dict[str, t.Any]:
    """Return each setting by its full name, with the server's default wherever this collection writes a value."""
    settings = {
        **setup.settings,
        "api_addr": str(setup.settings.get("api_addr") or "").rstrip("/"),
        # The cluster port always uses TLS, whatever the scheme is.
        "cluster_addr": str(setup.settings.get("cluster_addr") or "").rpartition("://")[2].rstrip("/"),
        "cluster_name": setup.settings.get("cluster_name") or "",
        "disable_mlock": not setup.locks_memory,
        "log_format": setup.log_format,
        "log_level": setup.log_level,
    }
    for block in setup.blocks:
        name, body = _name_and_body(block)
        while name in settings:
            name += "+"
        settings[name] = body
    values = dict(_flattened("", settings))
    values.update({f"environment.{name}": value for name, value in setup.environment.items()})
    values.update({f"unit.{name}": value for name, value in setup.unit.items()})
    return values


def _name_and_body(block: Block) -> tuple[str, Data]:
    body = dict(block.body)
    name = ".".join((block.name, *block.labels))
    if name == "storage.raft":
        body["path"] = str(body.get("path") or "").rstrip("/")
        if stanzas := hcl.as_blocks(body.get("retry_join")):
            body["retry_join"] = [{key: value for key, value in stanza.items() if value != ""} for stanza in stanzas]
    if block.name == "audit":
        name = name.rstrip("/")
        body = {key: value for key, value in body.items() if value}
    if block.name == "listener":
        name = f"listener.{address_of(block)}"
        body.update(address=address_of(block), type=block.labels[0], tls_disable=means_true(body.get("tls_disable")))
    if block.name == "listener" and block.labels == ("tcp",):
        body["cluster_address"] = cluster_address_of(block)
        body["tls_min_version"] = None if body["tls_disable"] else body.get("tls_min_version") or "tls12"
    return name, body


def _flattened(prefix: str, settings: Data) -> t.Iterator[tuple[str, t.Any]]:
    for key, value in settings.items():
        if isinstance(value, dict) and value:
            yield from _flattened(f"{prefix}{key}.", value)
        elif value is not None:
            yield prefix + key, _comparable(value)


def _comparable(value: t.Any) -> t.Any:
    """Return a value with strings in place of numbers and booleans, as the servers accept both."""
    if isinstance(value, dict):
        return {key: _comparable(inner) for key, inner in value.items()}
    if isinstance(value, list):
        return [_comparable(element) for element in value]
    return value if isinstance(value, str) else json.dumps(value)


def _describe(name: str, value: t.Any) -> str:
    if value is None:
        return "not set"
    group, _dot, directive = name.partition(".")
    is_secret = group in PRIVATE or SECRET_NAME.search(name) or has_secret(value)
    is_command = group == "unit" and directive in unit.unknown({directive: [value]})
    if is_secret or is_command:
        return "a value that is not shown"
    return json.dumps(value, ensure_ascii=False)
