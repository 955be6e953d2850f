# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A reader for the HCL or JSON of a server's configuration or an ACL policy.

It does no I/O, and its errors quote nothing of the text.
"""

from __future__ import annotations

import contextlib
import json
import re
import typing as t

from .errors import RaftError
from .hcl_scanner import INTERPOLATION, Scanner, Token
from .reading import without_mark

MIN_SECRET_LENGTH = 4  # Masking shorter values would make messages unreadable.
MAX_DEPTH = 50
MAX_LENGTH = 8_000_000  # In characters. By default, Raft storage takes no policy above 1 MiB.
MAX_ERRORS = 10_000  # `salvage` gives up after this many errors and skipped tokens.
TRUE = ("true", "t", "1")
_ESCAPE = re.compile(INTERPOLATION + r"""|\\(?:[abfnrtv"\\]|[0-7]{3}|x\w{2}|u\w{4}|U\w{8})""")

Body = tuple["Item", ...]


class Item(t.NamedTuple):
    """One assignment or block. `name` is in lower case, because the servers ignore its case.

    - `values`: the value of an assignment or the elements of a list, as strings.
    - `bodies`: the items between each pair of braces. A list may have several.
    - `key`: the name as it was written.
    - `data`: the value with its type, nested below the labels.
    - `span`: the position of the value in the text.
    """

    name: str
    labels: tuple[str, ...]
    values: tuple[str, ...]
    bodies: tuple[Body, ...]
    key: str
    data: t.Any
    span: slice

    @property
    def body(self) -> Body:
        """Return the items of all bodies."""
        return tuple(item for body in self.bodies for item in body)


class Block(t.NamedTuple):
    """A block with a type, such as `seal "transit"`. `span` is the position of its braces or their list."""

    label: str
    body: Body
    span: slice

    @property
    def kind(self) -> str:
        return self.label.lower()

    @property
    def values(self) -> dict[str, str]:
        """Return the settings that are not blocks."""
        last_values = {item.name: item.values[0] for item in self.body if item.values}
        return {item.name: last_values.get(item.name, "") for item in self.body if not item.body}

    def is_true(self, name: str) -> bool:
        """Return whether the setting `name` is true."""
        return is_true(self.body, name)


def is_json(text: str) -> bool:
    """Return whether the servers read a text as JSON."""
    return normalized(text).lstrip().startswith("{")


def line_of(text: str, offset: int) -> int:
    """Return the number of the line that contains a position."""
    return text.count("\n", 0, offset) + 1


def tokens(text: str) -> t.Iterator[Token]:
    """Yield the tokens of HCL or JSON of any length. Invalid characters have the kind `other`."""
    return Scanner(text, is_json(text)).tokens()


class _Parser:
    """A parser for one text in HCL 1 or JSON. If it is `tolerant`, it skips invalid lines."""

    def __init__(self, text: str, as_json: bool, tolerant: bool = False) -> None:
        if len(text) > MAX_LENGTH:
            raise RaftError(f"the text has {len(text):,} characters, and must be shortened to {MAX_LENGTH:,}")
        self._text = text
        self._as_json = as_json
        self._tolerant = tolerant
        self._position = 0
        self._error_count = 0
        self._tokens = (token for token in tokens(text) if token.kind != "comment")
        self._end = Token("end", "", len(text.rstrip()), len(text))
        self._next = next(self._tokens, self._end)

    def document(self) -> Body:
        """Read the whole text."""
        if not self._as_json:
            return self._items("end", 0)
        self._take("{")
        items = self._items("}", 0)
        if not self._take("end") and not self._tolerant:
            raise self._error("the end")
        return _joined(items)

    def _take(self, *kinds: str) -> Token | None:
        if self._next.kind not in kinds:
            return None
        token = self._next
        self._position = token.end
        self._next = next(self._tokens, self._end)
        return token

    def _error(self, expected: str) -> RaftError:
        if self._tolerant:  # Nobody sees this error, and finding its line would scan the text again.
            return RaftError(expected)
        language = "JSON" if self._as_json else f"HCL: expected {expected}"
        return RaftError(f"line {line_of(self._text, self._next.start)} is not valid {language}")

    def _items(self, end: str, depth: int) -> Body:
        """Read items up to and including the token `end`."""
        items = []
        while not self._take(end):
            start = self._next.start
            is_unindented = self._text[start - 1] == "\n"
            if self._tolerant and (self._next.kind == "end" or (depth and is_unindented)):
                break  # The block lacks its closing brace.
            try:
                items.append(self._item(depth))
            except RaftError:
                if not self._tolerant:
                    raise
                self._skip_line(start)
        return tuple(items)

    def _skip_line(self, offset: int) -> None:
        """Skip the rest of the line that contains a position. After too many errors, skip the rest of the text."""
        line_end = self._text.find("\n", offset)
        self._error_count += 1
        while self._next.start < line_end and self._next.kind != "end" and self._error_count < MAX_ERRORS:
            self._next = next(self._tokens, self._end)
            self._error_count += 1
        if line_end < 0 or self._error_count >= MAX_ERRORS:
            self._tokens.close()
            self._next = self._end

    def _is_in_line_of(self, offset: int) -> bool:
        return self._text.find("\n", offset, self._next.start) < 0

    def _item(self, depth: int) -> Item:
        keys = []
        while token := self._take("word", "string"):
            keys.append(self._decoded(token))
            if len(keys) > MAX_DEPTH:
                raise self._error(f"= or {{ after at most {MAX_DEPTH} words")
            if self._tolerant and not self._is_in_line_of(token.start):
                break  # A stray word must not turn the next setting into its label.
        if not keys:
            raise self._error("the name of a setting, or }" if depth else "the name of a setting")
        key, *labels = keys
        is_assignment = not labels and self._take(":" if self._as_json else "=")
        if not is_assignment and (self._as_json or self._next.kind != "{"):
            raise self._error("= after the name of a setting, or { after the labels of a block")
        start = self._next.start
        values, bodies, data = self._value(depth + 1)
        span = slice(start, self._position)
        for label in reversed(labels):
            data = {label: data}
        if not self._take(",") and self._as_json and not self._tolerant and self._next.kind != "}":
            raise self._error("a comma")
        return Item(key.lower(), tuple(labels), tuple(values), tuple(bodies), key, data, span)

    def _value(self, depth: int) -> tuple[list[str], list[Body], t.Any]:
        """Read a value, and return the `values`, the `bodies` and the `data` of its item."""
        if depth > MAX_DEPTH:
            raise self._error(f"at most {MAX_DEPTH} nested blocks or lists")
        if self._take("{"):
            items = self._items("}", depth)
            return [], [items], _merged((item.key, item.data) for item in items)
        if self._take("["):
            values: list[str] = []
            bodies: list[Body] = []
            elements = []
            while not self._take("]"):
                if not self._take(","):
                    element_values, element_bodies, element = self._value(depth + 1)
                    elements.append(element)
                    values += element_values
                    bodies += element_bodies
            return values, bodies, elements
        if self._as_json and self._next.text == "null" and self._take("word"):
            return [], [], None
        kinds = ["string", "heredoc", "number"]
        if self._next.text in ("true", "false"):
            kinds.append("word")
        token = self._take(*kinds)
        if token is None:
            raise self._error("a value; a string needs double quotes")
        value = self._decoded(token)
        return [value], [], _typed(token.kind, value)

    def _decoded(self, token: Token) -> str:
        if token.kind != "string":
            return token.text
        if self._as_json:
            with contextlib.suppress(ValueError):  # The servers also accept the escapes of HCL.
                return str(json.loads(f'"{token.text}"', strict=False))
        return _unescaped(token.text)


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
    blocks_by_key: dict[str, list[dict[str, t.Any]]] = {}
    for key, value in pairs:
        new_blocks = as_blocks(value)
        if new_blocks and blocks_by_key.get(key):
            blocks_by_key[key] += new_blocks
            settings[key] = blocks_by_key[key]
        else:
            blocks_by_key[key] = list(new_blocks)
            settings[key] = value
    return settings


def _joined(items: Body) -> Body:
    """Return one item for each key. A repeated key is treated as in `_merged`."""
    groups: dict[str, list[Item]] = {}
    for item in items:
        if item.bodies and item.key in groups and groups[item.key][-1].bodies:
            groups[item.key].append(item)
        else:
            groups[item.key] = [item]
    joined = []
    for group in groups.values():
        bodies = tuple(body for item in group for body in item.bodies)
        data = [block for item in group for block in as_blocks(item.data)]
        joined.append(group[0] if len(group) == 1 else group[-1]._replace(bodies=bodies, data=data))
    return tuple(joined)


def as_blocks(data: t.Any) -> list[dict[str, t.Any]]:
    """Return a block or a list of blocks as a list. Return [] for any other value."""
    elements = data if isinstance(data, list) else [data]
    return elements if all(isinstance(element, dict) for element in elements) else []


def unwrapped(data: t.Any) -> t.Any:
    """Return data in which a list of one block is that block. JSON has both forms."""
    if isinstance(data, dict):
        return {key: unwrapped(value) for key, value in data.items()}
    if not isinstance(data, list):
        return data
    elements = [unwrapped(element) for element in data]
    return elements[0] if len(as_blocks(elements)) == 1 else elements


def _unescaped(text: str) -> str:
    def replace(escape: re.Match[str]) -> str:
        if escape[0].startswith("\\"):
            with contextlib.suppress(ValueError):
                return escape[0].encode().decode("unicode_escape")
        return escape[0]

    return _ESCAPE.sub(replace, text)


def normalized(text: str | None) -> str:
    """Return the text without a byte order mark, Windows line endings and blank space at its end."""
    return without_mark(text or "").replace("\r\n", "\n").rstrip()


def parse(text: str | None) -> Body:
    """Return the top-level items of a text in HCL. Raise RaftError with the number of the first invalid line."""
    return _Parser(text or "", as_json=False).document()


def read(text: str) -> Body:
    """Return the top-level items of a text in HCL or JSON. Raise RaftError like `parse`."""
    return _Parser(text, is_json(text)).document()


def salvage(text: str) -> tuple[Body, str]:
    """Return the items like `read`, and "". For an invalid text, return those that are legible, and its error."""
    try:
        return read(text), ""
    except RaftError as exc:
        if len(text) > MAX_LENGTH:
            return (), str(exc)
        return _Parser(text, is_json(text), tolerant=True).document(), str(exc)


def blocks(items: t.Iterable[Item], *names: str) -> list[Block]:
    """Return the blocks with these names. The type is the first label, or the name of a nested block."""
    typed_blocks = []
    for item in items:
        if item.name in names and item.labels:
            typed_blocks.append(Block(item.labels[0], item.body, item.span))
        elif item.name in names:
            typed_blocks += [Block(inner.key, body, inner.span) for inner in item.body for body in inner.bodies]
    return typed_blocks


def named_blocks(item: Item, second_label: str, outer: tuple[str, ...] = ()) -> t.Iterator[tuple[str, str, Body]]:
    """Yield the type, name and body of each block with two labels, such as `audit "file" "main"`.

    They may also be the names of nested blocks, or the settings `type` and `second_label`.
    """
    labels = (*outer, *item.labels)
    for body in item.bodies:
        if len(labels) < 2 and not value_of(body, second_label):
            for inner in body:
                yield from named_blocks(inner, second_label, (*labels, inner.key))
        else:
            kind, name, *_others = *labels, "", ""
            yield value_of(body, "type") or kind, value_of(body, second_label) or name, body


def walk(items: t.Iterable[Item]) -> t.Iterator[Item]:
    """Yield the items at every depth."""
    for item in items:
        yield item
        yield from walk(item.body)


def value_of(items: t.Iterable[Item], name: str) -> str:
    """Return the last value that is assigned to `name`, or ""."""
    for item in reversed(list(items)):
        if item.name == name and item.values:
            return str(item.values[0])
    return ""


def is_true(items: t.Iterable[Item], name: str) -> bool:
    """Return whether the setting `name` is true."""
    return means_true(value_of(items, name))


def means_true(value: object) -> bool:
    """Return whether a value is true, in any spelling that the servers accept."""
    return str(value).lower() in TRUE


def all_values(items: t.Iterable[Item], *names: str) -> list[str]:
    """Return the values at every depth. With `names`, return only those of such settings."""
    return [value for item in walk(items) if not names or item.name in names for value in item.values]


def redact(message: str, text: str | None) -> str:
    """Return `message` without the values that `text` assigns. A server quotes a value that it rejects."""
    try:
        return redact_values(message, all_values(read(text or "")))
    except RaftError:  # No server was given this text.
        return message


def redact_values(message: str, secrets: t.Iterable[str]) -> str:
    """Return a server's `message` without the lines of `secrets`, except for booleans and very short ones."""
    lines = "\n".join(secrets).splitlines()
    values = {value for value in map(str.strip, lines) if len(value) >= MIN_SECRET_LENGTH} - {"true", "false"}
    quoted = {json.dumps(value, ensure_ascii=False)[1:-1] for value in values}
    for value in sorted(values | quoted, key=len, reverse=True):
        pattern = r"[ |]+".join(re.escape(word) for word in value.split())
        message = re.sub(rf"(?<!\w){pattern}(?!\w)", "…", message)
    return message
