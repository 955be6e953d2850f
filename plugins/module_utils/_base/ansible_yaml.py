# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""YAML from which Ansible gets every string back as it was, without evaluating any. No I/O."""

from __future__ import annotations

import re
import traceback
import typing as t

from .errors import MissingLibrary, RaftError

STRING_TAG = "tag:yaml.org,2002:str"
RESERVED_KEY = "__ansible_type"
# YAML allows 1,024 characters for a key without a question mark, and the escape of one character takes up to ten.
MAX_ESCAPED_KEY_LENGTH = 100
_TEMPLATE = re.compile(r"\{[{%#]|\A#jinja2:")  # That header can choose any other delimiters.
_SURROGATE = re.compile("[\ud800-\udfff]")


def is_template(text: str) -> bool:
    """Return whether Ansible would evaluate a string that it trusts."""
    return bool(_TEMPLATE.search(text))


def has_reserved_key(value: t.Any) -> bool:
    """Return whether data has the key that makes ansible-core 2.19 take a mapping for an object of its own."""
    if isinstance(value, dict):
        return RESERVED_KEY in value or has_reserved_key(list(value.values()))
    return isinstance(value, list) and any(map(has_reserved_key, value))


def comment(text: str) -> str:
    """Return a comment of one line. A character that could end it, or that YAML forbids, is shown as an escape."""
    characters = [character if character.isprintable() else ascii(character)[1:-1] for character in text]
    return "# " + "".join(characters)


def dumper_class(marks_templates: bool = True) -> t.Any:
    """Return a new subclass of PyYAML's dumper, which writes no anchors.

    With `marks_templates`, the file is one of variables, and a string that looks like a template gets the tag !unsafe.
    """
    try:
        import yaml
    except ImportError:
        raise MissingLibrary("PyYAML", traceback.format_exc()) from None

    class Dumper(yaml.SafeDumper):  # type: ignore[misc,unused-ignore]
        def ignore_aliases(self, data: t.Any) -> bool:
            return True

        def check_simple_key(self) -> bool:
            key = getattr(self.event, "value", "")
            if len(key) > MAX_ESCAPED_KEY_LENGTH and not key.isprintable():
                return False
            return bool(super().check_simple_key())

        def choose_scalar_style(self) -> t.Any:
            # PyYAML would quote a policy for one tab, or one space at the end of a line.
            text = t.cast(t.Any, self.event).value
            if _fits_block(text) and not (self.flow_level or self.simple_key_context):
                return "|"
            # Only double quotes have escapes. In any other style, U+0085, U+2028 and U+2029 would end the line.
            return super().choose_scalar_style() if text.isprintable() else '"'

    def represent_text(dumper: t.Any, text: str) -> t.Any:
        if _SURROGATE.search(text):  # Ansible's loader would refuse the whole file.
            raise RaftError("No file was written, because a value is not valid Unicode. Correct it at its source")
        return dumper.represent_scalar("!unsafe" if marks_templates and is_template(text) else STRING_TAG, text)

    Dumper.add_representer(str, represent_text)
    return Dumper


def dump(data: t.Any, dumper: t.Any) -> str:
    """Return data as YAML, whose lines end only at \\n. `dumper` is from `dumper_class`."""
    import yaml

    return str(yaml.dump(data, Dumper=dumper, sort_keys=False, allow_unicode=True, width=1_000_000))


def _fits_block(text: str) -> bool:
    """Return whether a text has a line break, and can be written as a literal block."""
    if "\n" not in text or text.endswith("\n\n") or text.lstrip("\n")[:1] in ("", "\t"):
        return False
    return re.sub(r"[\t\n]", "", text).isprintable()
