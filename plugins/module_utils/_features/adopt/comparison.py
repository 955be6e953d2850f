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
from ..._host.configuration import known_settings, standby_reads
from ..._host.configuration.diff import SECRET_NAME, has_secret
from . import unit
from .setup import Block, Data, Setup, address_of, cluster_address_of


class _Setting(t.NamedTuple):
    """An effective value. `path` has the names that lead to it, without the labels of blocks."""

    path: tuple[str, ...]
    value: t.Any


def differences(old: Setup, new: Setup) -> list[Difference]:
    """Return each setting that has another effect in `new`. Only values that are known to be public are shown."""
    old_settings = _settings(old)
    new_settings = _settings(new)
    changes = []
    for name in sorted({*old_settings, *new_settings}):
        old_setting = old_settings.get(name)
        new_setting = new_settings.get(name)
        if not old_setting or not new_setting or old_setting.value != new_setting.value:
            changes.append(Difference(name=name, old=_describe(old_setting), new=_describe(new_setting)))
    return changes


def as_diff(changes: t.Sequence[Difference]) -> list[dict[str, str]]:
    """Return the differences in the form that Ansible shows with --diff."""
    before = ""
    after = ""
    for change in changes:
        remark = ", and differs" if change["old"] == change["new"] else ""
        before += f"{change['name']}: {change['old']}\n"
        after += f"{change['name']}: {change['new']}{remark}\n"
    headers = {"before_header": "the old settings", "after_header": "the new settings"}
    return [{**headers, "before": before, "after": after}] if changes else []


def effective(setup: Setup) -> dict[str, t.Any]:
    """Return each setting by its full name, with the server's default wherever this collection writes a value."""
    return {name: setting.value for name, setting in _settings(setup).items()}


def _settings(setup: Setup) -> dict[str, _Setting]:
    settings = {
        **setup.settings,
        "api_addr": str(setup.settings.get("api_addr") or "").rstrip("/"),
        # The cluster port always uses TLS, whatever the scheme is.
        "cluster_addr": str(setup.settings.get("cluster_addr") or "").rpartition("://")[2].rstrip("/"),
        "cluster_name": setup.settings.get("cluster_name") or "",
        "disable_mlock": not setup.locks_memory,
        standby_reads.SETTING: means_true(setup.settings.get(standby_reads.SETTING)),
        "log_format": setup.log_format,
        "log_level": setup.log_level,
    }
    values = dict(_flattened("", (), settings))
    taken_names = set(settings)
    for block in setup.blocks:
        name, body = _name_and_body(block)
        while name in taken_names:
            name += "+"
        taken_names.add(name)
        values.update(_flattened(f"{name}.", (block.name,), body) if body else {name: _Setting((block.name,), {})})
    directives = {name: " ".join(value) if isinstance(value, list) else value for name, value in setup.unit.items()}
    for group, table in (("environment", setup.environment), ("unit", directives)):
        values.update({f"{group}.{name}": _Setting((group, name), value) for name, value in table.items()})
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


def _flattened(prefix: str, path: tuple[str, ...], settings: Data) -> t.Iterator[tuple[str, _Setting]]:
    for key, value in settings.items():
        if isinstance(value, dict) and value:
            yield from _flattened(f"{prefix}{key}.", (*path, key), value)
        elif value is not None:
            yield prefix + key, _Setting((*path, key), _comparable(value))


def _comparable(value: t.Any) -> t.Any:
    """Return a value with strings in place of numbers and booleans, as the servers accept both."""
    if isinstance(value, dict):
        return {key: _comparable(inner) for key, inner in value.items()}
    if isinstance(value, list):
        return [_comparable(element) for element in value]
    return value if isinstance(value, str) else json.dumps(value)


def _describe(setting: _Setting | None) -> str:
    if setting is None:
        return "not set"
    path, value = setting
    if path[0] == "unit":
        is_known = not unit.unknown({path[-1]: [str(value)]})
    else:
        is_known = known_settings.is_known(path, value)
    if not is_known or SECRET_NAME.search(path[-1]) or has_secret(value):
        return "a value that is not shown"
    return json.dumps(value, ensure_ascii=False)
