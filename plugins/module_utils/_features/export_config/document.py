# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The file of an export: YAML with the variable holdfast_config. This module does no I/O."""

from __future__ import annotations

import decimal
import hashlib
import typing as t

from ..._base import ansible_yaml
from ..configure.entries import Entry
from .reading import Export

FIRST_LINE = (
    "# Written by the playbook export_config, which replaces this file only if nobody has edited it. Checksum: "
)


def render(export: Export) -> str:
    """Return the text of the file. It is the same for every export of an unchanged cluster."""
    heading = "holdfast_config:" if export.entries else "holdfast_config: []"
    lines = ["---", heading]
    lines += [f"  {line}" if line else "" for line in _lines(export.entries)]
    if export.incomplete:
        lines += [
            "",
            "# These entries need a secret, or what the list below names. Supply that, and remove their comment signs.",
        ]
        lines += [f"  # {line}" if line else "" for line in _lines(export.incomplete)]
    if export.left_out:
        lines += ["", "# Left out:"]
        for path, reason in export.left_out.items():
            lines.append(ansible_yaml.comment(f"- {path}: {reason}"))
    body = "\n".join(lines) + "\n"
    return f"{FIRST_LINE}{_checksum(body)}\n{body}"


def is_unedited(text: str) -> bool:
    """Return whether a text is an export as it was written."""
    first, _newline, body = text.partition("\n")
    return first == FIRST_LINE + _checksum(body)


def _checksum(body: str) -> str:
    return hashlib.sha256(body.encode()).hexdigest()[:12]


def _lines(entries: t.Sequence[Entry]) -> list[str]:
    """Return entries as YAML."""
    dumper = ansible_yaml.dumper_class()
    dumper.add_representer(decimal.Decimal, lambda writer, number: writer.represent_float(float(number)))
    if not entries:
        return []
    mappings = []
    for entry in entries:
        mapping = {name: value for name, value in entry.as_dict().items() if value and name != "state"}
        mappings.append(mapping)
    return ansible_yaml.dump(mappings, dumper).split("\n")[:-1]
