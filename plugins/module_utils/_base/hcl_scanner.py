# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A scanner for HCL and JSON. It takes linear time, even if strings, comments or heredocs do not end."""

from __future__ import annotations

import bisect
import functools
import re
import textwrap
import typing as t

# Of a block comment, a heredoc and a string with special characters, this matches only the first character.
_TOKEN = re.compile(
    r"""[\s\ufeff]*(?:
    (?P<comment>(?:\#|//)[^\n]*)
    |(?P<string>"[^"\\\n$]*")
    |(?P<number>-?\d+(?=[a-z_]+(?:\s|/\*[^*]*\*/)*[={])  # The next key needs no space before it.
        |-?\.?\d[\w.+-]*)
    |(?P<word>\w[\w.-]*)
    |(?P<sign>[][{}=:,])
    |(?P<other>[^][{}=:,\s\ufeff\w"\#/<.-]+|.)
    |\Z)""",
    re.VERBOSE,
)
_HEREDOC_START = re.compile(r"<<-?(\w+)\r?\n")
_HEREDOC_END = re.compile(r"^[ \t\f\v\r]*(\w+)(?=\r*\n|\s*\Z)", re.MULTILINE)
_PLAIN_STRING_MARK = re.compile(r'\\.|(?P<end>["\n])')
# In HCL, the servers leave the text between `${` and its `}` as it is. This allows two more levels of braces.
INTERPOLATION = r"\$\{[^{}]*(?:\{[^{}]*(?:\{[^{}]*\}[^{}]*)*\}[^{}]*)*\}"
_HCL_STRING_MARK = re.compile(INTERPOLATION + r'|\\.|(?P<end>["\n])')


class Token(t.NamedTuple):
    """One word, value, comment or sign. The `kind` of a sign is the sign itself."""

    kind: str
    text: str
    start: int
    end: int


class Scanner:
    """A scanner for one text. It remembers where an end is missing, so that it does not search there again."""

    def __init__(self, text: str, as_json: bool) -> None:
        self._text = text
        self._last_comment_end = text.rfind("*/")
        string_marks = [_PLAIN_STRING_MARK] if as_json else [_HCL_STRING_MARK, _PLAIN_STRING_MARK]
        self._unclosed_until = dict.fromkeys(string_marks, 0)

    def tokens(self) -> t.Iterator[Token]:
        """Yield the tokens. Invalid characters, and the start of anything that does not end, have the kind `other`."""
        readers = {'"': self._string, "/": self._block_comment, "<": self._heredoc}
        position = 0
        while (match := _TOKEN.match(self._text, position)) and (kind := match.lastgroup):
            content = match[kind]
            start, position = match.span(kind)
            if content in readers and (token := readers[content](start)):
                position = token.end
                yield token
            elif kind == "string":
                yield Token(kind, content[1:-1], start, position)
            else:
                yield Token(content if kind == "sign" else kind, content, start, position)

    def _content(self, start: int, end: int) -> str:
        return self._text[start:end].replace("\r\n", "\n")

    def _string(self, start: int) -> Token | None:
        for pattern, unclosed_until in self._unclosed_until.items():
            if start < unclosed_until:
                continue
            ends = (mark.start() for mark in pattern.finditer(self._text, start + 1) if mark["end"])
            end = next(ends, len(self._text))
            if self._text.startswith('"', end):
                return Token("string", self._content(start + 1, end), start, end + 1)
            self._unclosed_until[pattern] = end
        return None

    def _block_comment(self, start: int) -> Token | None:
        if not self._text.startswith("/*", start) or self._last_comment_end < start + 2:
            return None
        end = self._text.index("*/", start + 2) + 2
        return Token("comment", self._content(start, end), start, end)

    def _heredoc(self, start: int) -> Token | None:
        opening = _HEREDOC_START.match(self._text, start)
        if not opening:
            return None
        ends = self._heredoc_ends.get(opening[1], [])
        index = bisect.bisect_left(ends, (opening.end(), 0))
        if index == len(ends):
            return None
        content_end, end = ends[index]
        content = self._content(opening.end(), content_end)
        if opening[0].startswith("<<-"):
            content = textwrap.dedent(content)
        return Token("heredoc", content, start, end)

    @functools.cached_property
    def _heredoc_ends(self) -> dict[str, list[tuple[int, int]]]:
        """Return the positions of the lines that have only one word, by that word."""
        spans: dict[str, list[tuple[int, int]]] = {}
        for line in _HEREDOC_END.finditer(self._text):
            spans.setdefault(line[1], []).append(line.span())
        return spans
