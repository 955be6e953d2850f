# SPDX-License-Identifier: GPL-3.0-or-later
"""Seeded strings of the kinds that YAML or Ansible could take for something else."""

from __future__ import annotations

import random

HEADER = "#jinja2:variable_start_string:'[[',variable_end_string:']]'\n"
PIECES = (
    *("{{ 6 * 7 }}", "{% if 1 %}", "{#", "{{", "}}", "[[ 6 * 7 ]]", HEADER, "#jinja2:"),
    *("\n", "\n", "\n\n", "\r", "\r\n", "\x85", "\u2028", "\u2029", " ", " ", "  ", "\t", "\xa0", "\u3000"),
    *("\x00", "\x07", "\x0b", "\x0c", "\x1b", "\x1c", "\x7f", "\x9f", "\ufeff", "\ufffe", "\uffff", "\U0010ffff"),
    *("1", "0x1F", "1e3", "1:30", ".inf", "2027-01-05", "True", "no", "null", "~", "<<", "=", "[1]", "{'a': 1}"),
    *("#", "# ", "- ", ": ", "? ", "---", "...", "|", ">", "&a", "*a", "!unsafe ", "!vault ", "%", "'", '"', "\\"),
    *("a", "note", "é", "\U0001f511", "$ANSIBLE_VAULT;1.1;AES256\n"),
)
KNOWN = (
    "",
    f"{HEADER}[[ 6 * 7 ]]",
    'w\u2028note: "{{ 6 * 7 }}" #',
    "a space at the end \n\n  of a line\n",
    "\U0001f511" * 110 + "\x07",
    *PIECES,
)


def odd_strings(seed: int, count: int) -> list[str]:
    """Return the known difficult strings, and up to `count` random ones. No two are equal."""
    generator = random.Random(seed)
    strings = ["".join(generator.choices(PIECES, k=generator.randint(2, 6))) for _number in range(count)]
    return list(dict.fromkeys([*KNOWN, *strings]))
