# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The file of an export: YAML with the variable holdfast_config. This module does no I/O."""

from __future__ import annotations

import decimal
import hashlib
import re
import traceback
import typing as t

from ..._base.errors import MissingLibrary
from ..configure.entries import Entry
from .reading import Export

FIRST_LINE = (
    "# Written by the playbook export_config, which replaces this file only if nobody has edited it. Checksum: "
)
TEMPLATE = re.compile(r"\{[{%#]")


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
        lines += [f"  # {line}".rstrip() for line in _lines(export.incomplete)]
    if export.left_out:
        lines += ["", "# Left out:"]
        for path, reason in export.left_out.items():
            lines.append(" ".join(f"# - {path}: {reason}".split()))
    body = "\n".join(lines) + "\n"
    return f"{FIRST_LINE}{_checksum(body)}\n{body}"


def is_unedited(text: str) -> bool:
    """Return whether a text is an export as it was written."""
    first, _newline, body = text.partition("\n")
    return first == FIRST_LINE + _checksum(body)


def _checksum(body: str) -> str:
    return hashlib.sha256(body.encode()).hexdigest()[:12]


def _fits_block(text: str) -> bool:
    """Return whether a text has a line break, and can be written as a literal block."""
    if not re.fullmatch(r"\n*[^\t\n].*\n(?<!\n\n)|\n*[^\t\n].*\n.*[^\n]", text, re.DOTALL):
        return False
    return re.sub(r"[\t\n]", "", text).isprintable()


def _lines(entries: t.Sequence[Entry]) -> list[str]:
    """Return entries as YAML.

    Texts of several lines become blocks, and templates are marked so that Ansible leaves them alone.
    """
    try:
        import yaml
    except ImportError:
        raise MissingLibrary("PyYAML", traceback.format_exc()) from None

    class Dumper(yaml.SafeDumper):  # type: ignore[misc,unused-ignore]
        def ignore_aliases(self, data: t.Any) -> bool:
            return True

        def choose_scalar_style(self) -> t.Any:
            # PyYAML would quote a policy for one tab, or one space at the end of a line.
            text = t.cast(t.Any, self.event).value
            if _fits_block(text) and not (self.flow_level or self.simple_key_context):
                return "|"
            return '"' if "\n" in text else super().choose_scalar_style()

    def represent_text(dumper: t.Any, text: str) -> t.Any:
        tag = "!unsafe" if TEMPLATE.search(text) else "tag:yaml.org,2002:str"
        return dumper.represent_scalar(tag, text)

    Dumper.add_representer(str, represent_text)
    Dumper.add_representer(decimal.Decimal, lambda dumper, number: dumper.represent_float(float(number)))
    if not entries:
        return []
    mappings = []
    for entry in entries:
        mapping = {name: value for name, value in entry.as_dict().items() if value and name != "state"}
        mappings.append(mapping)
    document = yaml.dump(mappings, Dumper=Dumper, sort_keys=False, allow_unicode=True, width=1_000_000)
    return str(document).split("\n")[:-1]
