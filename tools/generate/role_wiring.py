# SPDX-License-Identifier: GPL-3.0-or-later
"""The lines of a role's defaults and task that follow from the options of its module."""

from __future__ import annotations

import re
import typing as t

import yaml

MARKER = "# make generate writes the lines below, for each option of the module that has no line above."
GENERATED = re.compile(rf"^( *){re.escape(MARKER)}\n(?:\1.+\n)*", re.MULTILINE)
MAX_COLUMNS = 120
EMPTY_VALUES = {"bool": False, "dict": {}, "list": [], "int": None, "float": None}


def default_of(option: t.Mapping[str, t.Any]) -> str:
    """Return the default of a module's option as YAML. An empty string counts as not set."""
    default = option.get("default", EMPTY_VALUES.get(option["type"], ""))
    if default == "":
        return '""'
    return str(yaml.safe_dump([default], default_flow_style=True, width=float("inf"))).strip()[1:-1]


def argument_of(variable: str, option: t.Mapping[str, t.Any]) -> str:
    """Return the YAML value that passes a role's variable to its module."""
    if option["type"] in ("str", "path"):
        expression = f"{variable} | default(omit, true)"
    elif option["type"] in ("int", "float"):
        expression = f"omit if {variable} in ['', none] else {variable}"
    else:
        expression = variable
    return f'"{{{{ {expression} }}}}"'


def fill(text: str, values: t.Mapping[str, str]) -> str:
    """Replace the entries below the marker with those of `values` that the mapping does not have above it."""
    section = GENERATED.search(text)
    if not section:
        raise ValueError(f"a file of a role lacks the line: {MARKER}")
    indent = section[1]
    head = text[: section.start()]
    lines = [MARKER]
    for key, value in values.items():
        if f"\n{indent}{key}:" in head:
            continue
        if len(f"{indent}{key}: {value}") > MAX_COLUMNS:
            lines += [f"{key}:", f"  {value}"]
        else:
            lines.append(f"{key}: {value}")
    return head + "".join(f"{indent}{line}\n" for line in lines) + text[section.end() :]
