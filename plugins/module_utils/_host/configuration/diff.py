# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Comparison of a server's files with the wanted ones, and their display without secrets. No I/O.

A file on the host may have a secret anywhere. So a value is shown only if the wanted file has the same setting, and
if it does not look like a secret. Comments are never shown.
"""

from __future__ import annotations

import json
import re
import typing as t

from ..._base import hcl
from ..._base.managed_plugins import VERSION
from . import known_settings, rendering
from .config_file import ConfigFile

HIDDEN = '"…"'
JOIN_SETTINGS = ("retry_join", "retry_join_as_non_voter")
# These may hold a secret under any name.
PRIVATE = ("audit", "environment", "initialize", "plugin", "seal", "service_registration")
SECRET_NAME = re.compile(r"token|secret|password|passphrase|credential|key$|key_id$|pin$|submission_url", re.IGNORECASE)
SECRET_TEXT = re.compile(
    r'://[^/]*(:\S*)?@|(token|secret|passw|credential|(api|access|private)_?key)\w*"?\s*=|PRIVATE KEY', re.IGNORECASE
)
# These directives of a unit may hold a secret in any form.
PRIVATE_DIRECTIVES = (
    "Environment=",
    "ExecCondition",
    "ExecReload",
    "ExecStartP",
    "ExecStop",
    "SetCredential",
    "StandardInput",
)
# The lines of a unit or a logrotate file that often change, and cannot hold a secret.
PUBLIC_LINE = re.compile(
    r"Environment=HOLDFAST_CONFIG_HASH=[\w-]*|ExecStart=/\S+( server -config=\S+)?|ExecReload=/bin/kill -HUP \$MAINPID"
    r"| +rotate -?\d+"
)

# The name and the labels of a setting or block, and its value.
Entry = tuple[tuple[str, ...], t.Any]


def has_secret(data: t.Any) -> bool:
    """Return whether a value has a setting that is named like a secret, or a URL or an expression with one."""
    if isinstance(data, dict):
        return any(SECRET_NAME.search(name) or has_secret(value) for name, value in data.items())
    if isinstance(data, list):
        return any(map(has_secret, data))
    return isinstance(data, str) and bool(SECRET_TEXT.search(data))


def needs_reload(installed: ConfigFile, wanted: ConfigFile) -> bool:
    """Return whether two configurations may differ in a way that affects a running server."""
    if installed.error or wanted.error:
        return installed.text != wanted.text
    return _without_joins(installed) != _without_joins(wanted)


def _without_joins(configuration: ConfigFile) -> list[Entry]:
    """Return the entries without retry_join, which only matters to a server that has no data yet."""
    entries = _top_level(configuration.items)
    for head, body in entries:
        if head == ("storage", "raft"):
            for name in JOIN_SETTINGS:
                body.pop(name, None)
    return entries


def masked_configuration(text: str, wanted: ConfigFile, only_known: bool = False) -> str:
    """Return a configuration in a uniform spelling that is safe to show. Of its plain HCL, only names are shown.

    With `only_known`, the same applies to each setting of OpenBao or Vault that is not known to be public.
    """
    configuration = ConfigFile(text)
    if configuration.error:
        return f"# This file is not shown, because {configuration.error}\n"
    lines = list(_lines(_generated(configuration), _generated(wanted), (), only_known))
    if configuration.plain_items:
        lines += [rendering.PLAIN_HCL, *(f"{item.name} = {HIDDEN}" for item in configuration.plain_items)]
    return "".join(f"{line}\n" for line in lines)


def _generated(configuration: ConfigFile) -> list[Entry]:
    """Return the entries that come before the plain HCL."""
    plain_items = configuration.plain_items
    return _top_level(item for item in configuration.items if item not in plain_items)


def _top_level(items: t.Iterable[hcl.Item]) -> list[Entry]:
    """Return sorted entries that are the same for every spelling of the items."""
    label_names = {**rendering.ALL_LABELS, "ha_storage": ("type",)}
    entries: list[Entry] = []
    for item in items:
        name = rendering.OLD_NAMES.get(item.name, item.name)
        data = hcl.unwrapped(item.data)
        blocks = rendering.labelled(data, label_names[name]) if name in label_names else None
        if blocks is None:
            entries.append(((name,), data))
        for labels, body in blocks or ():
            entries.append(((name, *labels), {key.lower(): value for key, value in body.items()}))
    return sorted(entries, key=lambda entry: entry[0])


def _nested(values: t.Iterable[t.Any]) -> list[Entry]:
    """Return the entries inside those of the values that are blocks."""
    blocks = [block for value in values for block in hcl.as_blocks(value)]
    return [((key,), block[key]) for block in blocks for key in sorted(block)]


def _lines(entries: list[Entry], wanted: list[Entry], path: tuple[str, ...], only_known: bool) -> t.Iterator[str]:
    indent = "  " * len(path)
    for head, value in entries:
        name, *labels = head
        counterparts = [wanted_value for wanted_head, wanted_value in wanted if wanted_head == head]
        is_private = name in PRIVATE or name in ("hsm", "kms", "connection_url") or SECRET_NAME.search(name)
        is_unknown = only_known and not known_settings.is_known([*path, name], value)
        is_public = counterparts and not is_private and not is_unknown and not has_secret(value)
        blocks = hcl.as_blocks(value)
        if blocks and (counterparts or labels):
            public_entries = [] if is_private else _nested(counterparts)
            for block in blocks:
                yield indent + " ".join([name, *map(json.dumps, labels), "{"])
                yield from _lines(_nested([block]), public_entries, (*path, name), only_known)
                yield indent + "}"
        elif is_public or ((*path, name) == ("plugin", "version") and VERSION.fullmatch(str(value))):
            yield f"{indent}{name} = {json.dumps(value, ensure_ascii=False)}"
        else:
            yield f"{indent}{name} = {HIDDEN}"


def masked_unit(text: str, wanted: str) -> str:
    """Return a systemd unit or a similar file that is safe to show. Of an edited command, only the name is shown."""
    wanted_lines = wanted.splitlines()
    public_names = {line.partition("=")[0] for line in wanted_lines if re.match(r"(?!Exec)\w+=", line)}
    lines = []
    for line in text.splitlines():
        name = line.partition("=")[0]
        is_expected = line in wanted_lines or name in public_names
        is_private = line.startswith(PRIVATE_DIRECTIVES) or has_secret(line)
        if PUBLIC_LINE.fullmatch(line) or (is_expected and not is_private):
            lines.append(line)
        elif re.match(r"([A-Z][a-z]+)+=", line):
            lines.append(f"{name}=…")
        else:
            lines.append("…")
    return "".join(f"{line}\n" for line in lines)
