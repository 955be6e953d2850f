# SPDX-License-Identifier: Apache-2.0
"""A formatter for HCL that keeps comments. It matches hashicorp/hcl's printer, which `bao policy fmt` uses."""

from __future__ import annotations

import re
import textwrap
from dataclasses import dataclass
from itertools import zip_longest
from typing import NamedTuple

from holdfast.hcl.syntax import tokens

_COMMENT = re.compile(r"#[^\n]*|//[^\n]*|/\*.*?\*/", re.DOTALL)
_INNER_NEWLINE = "\0"  # Marks a line break inside a token, after which nothing is indented.


class _Token(NamedTuple):
    text: str  # "" at the end
    line: int
    last: int  # the line on which it ends
    comment: bool = False


@dataclass(slots=True)
class _Entry:
    """One HCL attribute or block to format, with the comments directly above it.

    If `head` is empty, it holds only standalone comments. `line` is the line of its first key.
    """

    above: list[str]
    line: int
    head: str = ""
    mark: str = " "  # or " = "
    value: str = ""
    behind: str = ""  # a trailing comment
    last: int = 0

    def text(self, head: int = 0, value: int = 0) -> str:
        """Return this HCL attribute or block as text with its comments.

        Its key and value are padded to the widths `head` and `value`.
        """
        if not self.head:
            return "\n".join(self.above)
        behind = f"{self.value:{value}} {self.behind}" if self.behind else self.value
        return "\n".join([*self.above, f"{self.head:{head}}{self.mark}{behind}"])

    def short(self) -> bool:
        return bool(self.head) and len(self.above) < 2 and "\n" not in self.value and _INNER_NEWLINE not in self.value


def formatted(text: str) -> str:
    """Return the HCL `text` in canonical layout, with its meaning and comments unchanged.

    Raise HclError if it is invalid.
    """
    text = text.replace("\r\n", "\n")
    entries = _Reader(text).entries()
    lines = [
        entry.text() + ("\n" if _apart(entry, after) else "") for entry, after in zip_longest(entries, entries[1:])
    ]
    return ("\n".join(lines) + "\n").replace(_INNER_NEWLINE, "\n")


def _apart(entry: _Entry, after: _Entry | None) -> bool:
    """Return whether the formatted HCL needs an empty line between the top-level `entry` and the one `after` it."""
    empty = all(one is not None and not one.above and one.value == "{}" for one in (entry, after))
    return after is not None and not (empty and after.line == entry.line + 1)


def _block(entries: list[_Entry]) -> str:
    """Format the body of a block.

    Adjacent one-line entries are aligned, and all others are separated by empty lines.
    """
    if not entries:
        return "{}"
    groups: list[list[_Entry]] = []
    for entry in entries:
        near = bool(groups) and groups[-1][-1].line + 1 == entry.line and groups[-1][-1].short() and entry.short()
        if near:
            groups[-1].append(entry)
        else:
            groups.append([entry])
    texts = []
    for group in groups:
        head, value = (max(len(getattr(entry, part)) for entry in group) for part in ("head", "value"))
        texts.append("\n".join(entry.text(head, value) for entry in group))
    return "{\n" + textwrap.indent("\n\n".join(texts), "  ") + "\n}"


class _Reader:
    def __init__(self, text: str) -> None:
        self._tokens: list[_Token] = []
        self._at = 0
        self._astray: list[str] = []  # comments inside an item
        end, line = 0, 1
        for start, stop in [*tokens(text), (len(text), len(text))]:
            spans = [(*comment.span(), True) for comment in _COMMENT.finditer(text, end, start)]
            for first, last, comment in [*spans, (start, stop, False)]:
                line += text.count("\n", end, first)
                word = text[first:last].rstrip("\n")
                self._tokens.append(_Token(word.replace("\n", _INNER_NEWLINE), line, line + word.count("\n"), comment))
                line, end = line + text.count("\n", first, last), last

    def _word(self) -> _Token:
        """Return the next token that is not a comment."""
        while (token := self._tokens[self._at]).comment:
            self._astray.append(token.text)
            self._at += 1
        self._at += 1
        return token

    def entries(self) -> list[_Entry]:
        """Read HCL attributes, blocks and comments up to a closing brace or the end of the text.

        The brace is not consumed.
        """
        found: list[_Entry] = []
        above: list[_Token] = []
        while True:
            token = self._tokens[self._at]
            end = not token.comment and token.text in ("}", "")
            if above and (end or token.line > above[-1].last + 1):
                found.append(_Entry([comment.text for comment in above], above[0].line))
                above = []
            if end:
                return found
            if not token.comment:
                found.append(self._entry(above))
                above = []
                continue
            self._at += 1
            if found and found[-1].last == token.line and not above:
                found[-1].behind = token.text
            else:
                above.append(token)

    def _entry(self, above: list[_Token]) -> _Entry:
        line, keys, mark = self._tokens[self._at].line, [], " "
        while (token := self._word()).text not in ("=", "{"):
            keys.append(token.text)
        if token.text == "=":
            token, mark = self._word(), " = "
        value = self._value(token)
        last = self._tokens[self._at - 1].last
        if self._tokens[self._at].text == ",":
            self._at += 1
        comments, self._astray = [comment.text for comment in above] + self._astray, []
        return _Entry(comments, line, " ".join(keys), mark, value, "", last)

    def _value(self, token: _Token) -> str:
        if token.text == "{":
            entries = self.entries()
            self._at += 1
            return _block(entries)
        if token.text != "[":
            return token.text
        items: list[str] = []
        flat, last = True, 0
        while (item := self._tokens[self._at]).text != "]":
            self._at += 1
            if item.comment:
                flat = False
                if item.line == last:
                    items[-1] += f" {item.text}"
                else:
                    items.append(item.text)
            elif item.text != ",":
                flat = flat and item.line == token.line and item.text not in ("{", "[")
                items.append(f"{self._value(item)},")
                last = self._tokens[self._at - 1].last
        self._at += 1
        if flat:
            return f"[{' '.join(items).removesuffix(',')}]"
        return "[\n" + textwrap.indent("".join(f"{text}\n" for text in items), "  ") + "]"
