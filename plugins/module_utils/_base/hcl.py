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
import textwrap
import typing as t

from .errors import RaftError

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
# The servers leave the text between `${` and `}` as it is.
_ESCAPE = re.compile(r"""\$\{[^{}]*\}|\\(?:[abfnrtv"\\]|[0-7]{3}|x\w{2}|u\w{4}|U\w{8})""")


class Item(t.NamedTuple):
    """One assignment or block. `name` is in lower case, because the servers ignore its case.

    `values` has the value of an assignment or the elements of a list, as strings. `body` has the items between braces.
    `key` is the name as it was written, and `data` the value with its type, nested below the labels.
    """

    name: str
    labels: tuple[str, ...]
    values: tuple[str, ...]
    body: tuple[Item, ...]
    key: str
    data: t.Any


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
            elif kind == "heredoc" and match[0].startswith("<<-"):
                tokens.append(_Token(kind, textwrap.dedent(match[kind]), match.start()))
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
            key, *labels = keys
            values, body, data = self._value(depth + 1)
            for label in reversed(labels):
                data = {label: data}
            items.append(Item(key.lower(), tuple(labels), values, body, key, data))
            self._take(",")
        return tuple(items)

    def _value(self, depth: int) -> tuple[tuple[str, ...], tuple[Item, ...], t.Any]:
        """Read a value, and return the `values`, the `body` and the `data` of its item."""
        if depth > MAX_DEPTH:
            raise self._error(f"at most {MAX_DEPTH} nested blocks or lists")
        if self._take("{"):
            items = self.items("}", depth)
            return (), items, _merged((item.key, item.data) for item in items)
        if self._take("["):
            values: list[str] = []
            body: list[Item] = []
            elements = []
            while not self._take("]"):
                element_values, element_body, element = self._value(depth + 1)
                elements.append(element)
                values += element_values
                body += element_body
                self._take(",")
            return tuple(values), tuple(body), elements
        kinds = ["string", "heredoc", "number"]
        if self._left[-1].text in ("true", "false"):
            kinds.append("word")
        token = self._take(*kinds)
        if token is None:
            raise self._error("a value; a string needs double quotes")
        value = _unescaped(token.text) if token.kind == "string" else token.text
        return (value,), (), _typed(token.kind, value)


def _typed(kind: str, text: str) -> t.Any:
    """Return the value of a token. A number that cannot be read stays a string."""
    if kind == "word":
        return text == "true"
    if kind == "number":
        with contextlib.suppress(ValueError):
            return int(text, 8 if re.fullmatch(r"-?0\d+", text) else 0)
        with contextlib.suppress(ValueError):
            return float(text)
    return text


def _merged(pairs: t.Iterable[tuple[str, t.Any]]) -> dict[str, t.Any]:
    """Return the settings of a block. Repeated blocks become a list, and of other values the last one counts."""
    settings: dict[str, t.Any] = {}
    for key, value in pairs:
        earlier_blocks = as_blocks(settings.get(key))
        if earlier_blocks and as_blocks(value):
            settings[key] = earlier_blocks + as_blocks(value)
        else:
            settings[key] = value
    return settings


def as_blocks(data: t.Any) -> list[dict[str, t.Any]]:
    """Return a block or a list of blocks as a list. Return [] for any other value."""
    elements = data if isinstance(data, list) else [data]
    return elements if all(isinstance(element, dict) for element in elements) else []


def _unescaped(text: str) -> str:
    def replace(escape: re.Match[str]) -> str:
        if escape[0].startswith("\\"):
            with contextlib.suppress(ValueError):
                return escape[0].encode().decode("unicode_escape")
        return escape[0]

    return _ESCAPE.sub(replace, text)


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
        return _items(json.loads(normalized(text), object_pairs_hook=_merged))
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
            items.append(Item(name, (), (text,), _items(inner), name, inner))
    return tuple(items)


def value_of(items: t.Iterable[Item], name: str) -> str:
    """Return the last value that is assigned to `name`, or ""."""
    for item in reversed(list(items)):
        if item.name == name and item.values:
            return str(item.values[0])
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
