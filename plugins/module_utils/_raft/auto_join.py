# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Discovery expressions (C(provider=aws tag_key=...)), in the syntax of go-discover. Private to holdfast.raft.

Which keys a provider has is known to the server alone, for anybody may add providers; which of them are secret is told here by their
names, since a value must be masked before the server is asked.
"""

from __future__ import annotations

import re
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError

# A word, an equals sign, and what they may be surrounded by. Only the space separates; quotes count only where a word begins.
_TOKEN = re.compile(r' *(?:(=)|("(?:[^"\\]|\\.)*")|([^ ="][^ =]*))', re.DOTALL)
_ESCAPE = re.compile(r"\\(?:x([0-9a-fA-F]{2})|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|([0-7]{3})|(.))", re.DOTALL)
_LETTERS = {"n": "\n", "t": "\t", "r": "\r", "a": "\a", "b": "\b", "f": "\f", "v": "\v"}
_SECRET = re.compile(r"secret|token|passw|passphrase|credential|api_?key|access_?key|private_?key", re.IGNORECASE)
_QUOTES = "a value with a space, an equals sign, a quote or a backslash stands in double quotes, its quotes and backslashes escaped"
_SHORTEST = 4  # of a malformed expression only longer words are masked: the others are too common


class Setting(t.NamedTuple):
    """One C(key=value). C(raw) is the value as it is written."""

    key: str
    value: str
    raw: str


def is_secret(key: str) -> bool:
    """Whether the value of C(key) must not be shown."""
    return bool(_SECRET.search(key))


def settings_of(text: str) -> dict[str, str]:
    """The settings of an expression, C(provider) among them. Raises RaftError, which repeats no value."""
    found: dict[str, str] = {}
    for setting in _parsed(text):
        if setting.key in found:
            raise RaftError(f"auto_join has the key {setting.key} twice")
        found[setting.key] = setting.value
    if not found.get("provider"):
        raise RaftError("auto_join names no provider: it begins with provider=NAME, such as provider=dns host=cluster.example")
    return found


def secrets_in(text: t.Any) -> set[str]:
    """What is to be masked wherever it appears; of an expression that cannot be read, whatever might be a secret."""
    if not isinstance(text, str):
        return set()
    try:
        found = [setting for setting in _parsed(text) if is_secret(setting.key)]
    except RaftError:
        first = _SECRET.search(text)
        words = re.split(r'[ ="]+', text[first.start() :]) if first else []
        return {text, *(word for word in words[1:] if len(word) >= _SHORTEST)} if first else set()
    return {form for setting in found for form in (setting.value, setting.raw.strip('"'), setting.raw) if form}


def _parsed(text: str) -> list[Setting]:
    """The settings in order. Raises RaftError."""
    found: list[Setting] = []
    rest = text.strip()
    while rest:
        before = f"after {found[-1].key}, auto_join" if found else "auto_join"
        key, rest = _word(rest, f"{before} has no key=value where one is expected; {_QUOTES}")
        equals = _TOKEN.match(rest)
        if equals is None or not equals[1]:
            raise RaftError(f"{before} has a word that no equals sign follows; {_QUOTES}")
        name = _plain(key)
        value, rest = _word(rest[equals.end() :], f"the key {name} of auto_join has no value that can be read; {_QUOTES}")
        found.append(Setting(name, _plain(value), value))
        if rest[:1] not in ("", " "):
            raise RaftError(f"the value of {name} in auto_join does not end where it should; {_QUOTES}")
    return found


def _word(text: str, problem: str) -> tuple[str, str]:
    """The first word of C(text) as it is written, and what follows it. Raises RaftError(C(problem))."""
    token = _TOKEN.match(text)
    if token is None or token[1]:
        raise RaftError(problem)
    return token[2] or token[3], text[token.end() :]


def _plain(word: str) -> str:
    """A word without its quotes and escapes."""
    if not word.startswith('"'):
        return word

    def meant(escape: re.Match[str]) -> str:
        code = escape[1] or escape[2] or escape[3]
        if code:
            number = int(code, 16)
            return chr(number) if number < 0x110000 else ""
        return chr(int(escape[4], 8)) if escape[4] else _LETTERS.get(escape[5], escape[5])

    return _ESCAPE.sub(meant, word[1:-1])
