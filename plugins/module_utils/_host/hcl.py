# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A reader for the HCL or JSON of a server's configuration.

It does no I/O, and its errors quote nothing of the text.
"""

from __future__ import annotations

import contextlib
import json
import re
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError

MIN_SECRET_LENGTH = 4  # Masking shorter values would make messages unreadable.
MAX_DEPTH = 50
TRUE = ("true", "t", "1")
_TOKEN = re.compile(
    r"""(?P<blank>\s+|(?:\#|//)[^\n]*|/\*.*?\*/)
    |<<-?(?P<anchor>\w+)\n(?P<heredoc>.*?)^[ \t]*(?P=anchor)$
    |"(?P<string>(?:\$\{[^{}]*\}|[^"\\\n]|\\[^\n])*)"
    |(?P<number>-?\.?\d[\w.+-]*)
    |(?P<word>\w[\w.-]*)
    |(?P<sign>[][{}=,])
    |(?P<other>.)""",
    re.VERBOSE | re.DOTALL | re.MULTILINE,
)


class Item(t.NamedTuple):
    """One assignment or block. `name` is in lower case, because the servers ignore its case.

    `values` has the value of an assignment or the elements of a list, as strings. `body` has the items between braces.
    """

    name: str
    labels: tuple[str, ...]
    values: tuple[str, ...]
    body: tuple[Item, ...]


class _Token(t.NamedTuple):
    """One word, value or sign. The `kind` of a sign is the sign itself."""

    kind: str
    text: str
    offset: int


class _Parser:
    """A parser for one text in HCL 1."""

    def __init__(self, text: str) -> None:
        self._text = text
        tokens = []
        for match in _TOKEN.finditer(text):
            kind = str(match.lastgroup)
            if kind == "sign":
                tokens.append(_Token(match[0], match[0], match.start()))
            elif kind != "blank":
                tokens.append(_Token(kind, match[kind], match.start()))
        self._left = [_Token("end", "", len(text.rstrip())), *reversed(tokens)]

    def _take(self, *kinds: str) -> _Token | None:
        return self._left.pop() if self._left[-1].kind in kinds else None

    def _error(self, expected: str) -> RaftError:
        line = self._text.count("\n", 0, self._left[-1].offset) + 1
        return RaftError(f"line {line} is not valid HCL: expected {expected}")

    def items(self, end: str, depth: int) -> tuple[Item, ...]:
        """Read items up to and including the token `end`."""
        items = []
        while not self._take(end):
            keys = []
            while token := self._take("word", "string"):
                keys.append(_unescaped(token.text))
            if not keys:
                raise self._error("the name of a setting" if end == "end" else "the name of a setting, or }")
            if self._left[-1].kind != "{" and not (len(keys) == 1 and self._take("=")):
                raise self._error("= after the name of a setting, or { after the labels of a block")
            items.append(Item(keys[0].lower(), tuple(keys[1:]), *self._value(depth + 1)))
            self._take(",")
        return tuple(items)

    def _value(self, depth: int) -> tuple[tuple[str, ...], tuple[Item, ...]]:
        if depth > MAX_DEPTH:
            raise self._error(f"at most {MAX_DEPTH} nested blocks or lists")
        if self._take("{"):
            return (), self.items("}", depth)
        if self._take("["):
            values: list[str] = []
            body: list[Item] = []
            while not self._take("]"):
                element_values, element_body = self._value(depth + 1)
                values += element_values
                body += element_body
                self._take(",")
            return tuple(values), tuple(body)
        kinds = ["string", "heredoc", "number"]
        if self._left[-1].text in ("true", "false"):
            kinds.append("word")
        token = self._take(*kinds)
        if token is None:
            raise self._error("a value; a string needs double quotes")
        value = _unescaped(token.text) if token.kind == "string" else token.text
        return (value,), ()


def _unescaped(text: str) -> str:
    with contextlib.suppress(ValueError):  # HCL has a few more escapes than JSON.
        return str(json.loads(f'"{text}"'))
    return text


def normalized(text: str | None) -> str:
    """Return the text without a byte order mark, Windows line endings and blank space at its end."""
    return (text or "").lstrip("\ufeff").replace("\r\n", "\n").rstrip()


def parse(text: str | None) -> tuple[Item, ...]:
    """Return the top-level items of a text. Raises RaftError with the number of the first invalid line."""
    return _Parser(normalized(text)).items("end", 0)


def read(text: str) -> tuple[Item, ...]:
    """Return the top-level items of a configuration in HCL or JSON.

    Raises RaftError with the number of the first invalid line.
    """
    if not normalized(text).lstrip().startswith("{"):
        return parse(text)
    try:
        return _items(json.loads(normalized(text)))
    except json.JSONDecodeError as exc:
        raise RaftError(f"line {exc.lineno} is not valid JSON") from None


def _items(value: t.Any) -> tuple[Item, ...]:
    """Return a JSON object, or a list of them, as the items of HCL."""
    items: list[Item] = []
    if isinstance(value, list):
        for element in value:
            items += _items(element)
    elif isinstance(value, dict):
        for name, inner in value.items():
            text = inner if isinstance(inner, str) else json.dumps(inner)
            items.append(Item(name, (), (text,), _items(inner)))
    return tuple(items)


def value_of(items: t.Iterable[Item], name: str) -> str:
    """Return the last value that is assigned to `name`, or ""."""
    for item in reversed(list(items)):
        if item.name == name and item.values:
            return item.values[0]
    return ""


def is_true(items: t.Iterable[Item], name: str) -> bool:
    """Return whether the setting `name` is true, in any spelling that the servers accept."""
    return value_of(items, name).lower() in TRUE


def _values(items: t.Iterable[Item]) -> t.Iterator[str]:
    for item in items:
        yield from (line.strip() for value in item.values for line in value.splitlines())
        yield from _values(item.body)


def redact(message: str, text: str | None) -> str:
    """Return `message` without the values that `text` assigns. A server quotes a value that it rejects."""
    try:
        values = {value for value in _values(read(text or "")) if len(value) >= MIN_SECRET_LENGTH} - {"true", "false"}
    except RaftError:  # No server was given this text.
        return message
    quoted = {json.dumps(value, ensure_ascii=False)[1:-1] for value in values}
    for value in sorted(values | quoted, key=len, reverse=True):
        pattern = r"[ |]+".join(re.escape(word) for word in value.split())
        message = re.sub(rf"(?<!\w){pattern}(?!\w)", "…", message)
    return message
