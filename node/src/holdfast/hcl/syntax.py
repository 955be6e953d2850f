# SPDX-License-Identifier: Apache-2.0
"""A parser for HCL 1, the language of OpenBao's and Vault's configurations and policies. It runs in linear time.

It accepts what hashicorp/hcl 1.0 accepts. Items need no separator, but may have a comma or line break between them.
Keys may be quoted. `a {…}`, `a = {…}` and `a` with the brace on the next line mean the same. Bare words are allowed
only as keys.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, NamedTuple

MAX_DEPTH = 100
_SPACE = re.compile(r"(?:[ \t\r\n]+|#[^\n]*|//[^\n]*|/\*.*?\*/)+", re.DOTALL)
_TOKEN = re.compile(
    r"""(?P<mark>[{}\[\],=])
    |(?P<string>"[^"\\\n$]*")
    |(?P<word>[^\W\d][\w.-]*)
    |(?P<number>-?(?:0[xX][0-9a-fA-F]+|(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?))
    |(?P<heredoc><<-?(?P<end>\w+)\n)""",
    re.VERBOSE,
)
_BRACES = re.compile(r'\$\{|[{}"\n]|\\.', re.DOTALL)  # the significant characters in a string with ${…}
_ESCAPE = re.compile(r"\\(?:([abfnrtv\\\"])|([0-7]{3})|x([0-9a-fA-F]{2})|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|(.?))")
_SIMPLE = {"a": "\a", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v", "\\": "\\", '"': '"'}


class Item(NamedTuple):
    """An item such as `a "b" = value`, with at least one key and the line of the first.

    `value` is a string, bool, int, float, list or `Object`.
    """

    keys: tuple[str, ...]
    value: Any
    line: int


class Object(list[Item]):
    """The items between two braces, in order. Keys may repeat."""


class Octal(int):
    """A number that was written with a leading zero, such as a file mode."""


class HclError(ValueError):
    """The text is not valid HCL. The message quotes nothing, because a value may be secret.

    `line` and `column` start at 1.
    """

    def __init__(self, text: str, source: str, position: int) -> None:
        super().__init__(text)
        before = source[:position]
        self.line = before.count("\n") + 1
        self.column = position - before.rfind("\n")


def parse(text: str) -> Object:
    """Return the items of a configuration or policy. Raise HclError if it is invalid."""
    return _Parser(text.replace("\r\n", "\n")).whole()


def tokens(text: str) -> Iterator[tuple[int, int]]:
    """Yield the start and end offset of each token.

    Whitespace and comments lie between them. Raise HclError if the text is invalid.
    """
    parse(text)
    parser = _Parser(text)
    while parser.step():
        yield parser.start, parser.position


class _Parser:
    """A recursive descent parser. `kind` and `value` describe the current token.

    `kind` is the character itself for punctuation, "key" for a word, "string", "value" for any other literal, or "" at
    the end.
    """

    def __init__(self, text: str) -> None:
        self.text = text
        self.kind = ""
        self.value: Any = None
        self.start = self.position = 0
        self.line = 1
        self._counted = self._before = 0

    def whole(self) -> Object:
        """Parse the whole text as one object without braces."""
        self.step()
        found = self.items(0)
        if self.kind:
            raise self.error("a key is expected here")
        return found

    def items(self, depth: int) -> Object:
        """Parse items up to a closing brace or the end of the text."""
        found = Object()
        while self.kind in ("key", "string"):
            line, keys = self.line, [self.value]
            while self.step() in ("key", "string"):
                keys.append(self.value)
            if self.kind == "=" and len(keys) == 1:
                self.step()
            elif self.kind != "{":
                raise self.error('"=" or "{" is expected after a key')
            found.append(Item(tuple(keys), self.element(depth), line))
            if self.kind == ",":
                self.step()
        return found

    def element(self, depth: int) -> Any:
        """Parse the value that begins at the current token."""
        if depth >= MAX_DEPTH:
            raise self.error("the text is nested too deeply")
        if self.kind in ("string", "value"):
            value = self.value
        elif self.kind == "{":
            self.step()
            value = self.items(depth + 1)
            if self.kind != "}":
                raise self.error('a key or "}" is expected here')
        elif self.kind == "[":
            self.step()
            value = self.elements(depth + 1)
        elif self.kind == "key":
            raise self.error("a string needs quotes")
        else:
            raise HclError("a value is expected here", self.text, self._before)
        self.step()
        return value

    def elements(self, depth: int) -> list[Any]:
        """Parse list elements up to the closing bracket."""
        found = []
        while self.kind != "]":
            if self.kind != ",":
                found.append(self.element(depth))
                # A nested list needs no comma after it.
                if self.kind not in (",", "]") and type(found[-1]) is not list:
                    raise self.error('"," or "]" is expected in a list')
            if self.kind == ",":
                self.step()
        return found

    def step(self) -> str:
        """Read the next token and return its kind."""
        text, self._before = self.text, self.start
        if space := _SPACE.match(text, self.position):
            self.position = space.end()
        start = self.start = self.position
        self.line += text.count("\n", self._counted, start)
        self._counted = start
        if start == len(text):
            self.kind = ""
            return ""
        match = _TOKEN.match(text, start)
        if match is None:
            if text[start] != '"':
                raise self.error("there is an unexpected character")
            end = self._long_string()
            self.kind, self.value = "string", self._unquoted(text[start + 1 : end - 1])
            self.position = end
            return self.kind
        self.position = match.end()
        kind, word = match.lastgroup, match[0]
        if kind == "mark":
            self.kind = word
        elif kind == "word":
            self.kind, self.value = ("value", word == "true") if word in ("true", "false") else ("key", word)
        elif kind == "string":
            self.kind, self.value = "string", self._unquoted(word[1:-1])
        elif kind == "number":
            self.kind, self.value = "value", self._number(word)
        else:
            self.kind, self.value = "value", self._heredoc(match)
        return self.kind

    def _long_string(self) -> int:
        """Return the end offset of a string with escapes or "$". Inside ${…}, quotes and line breaks are allowed."""
        braces = 0
        for match in _BRACES.finditer(self.text, self.start + 1):
            mark = match[0]
            if braces == 0:
                if mark == '"':
                    return match.end()
                if mark == "\n":
                    break
            if mark == "${" or (mark == "{" and braces):
                braces += 1
            elif mark == "}" and braces:
                braces -= 1
        raise self.error("a string does not end")

    def _unquoted(self, text: str) -> str:
        if "\\" not in text:
            return text
        found, position = [], 0
        while (start := text.find("${", position)) >= 0:  # Escapes are not processed inside ${…}.
            end, braces = start + 2, 1
            while braces and end < len(text):
                braces += {"{": 1, "}": -1}.get(text[end], 0)
                end += 1
            found += [_ESCAPE.sub(self._escape, text[position:start]), text[start:end]]
            position = end
        found.append(_ESCAPE.sub(self._escape, text[position:]))
        try:
            return "".join(found).encode("utf-8", "surrogateescape").decode("utf-8")
        except UnicodeError:
            raise self.error("a string is not UTF-8") from None

    def _escape(self, match: re.Match[str]) -> str:
        simple, octal, byte, short, long, wrong = match.groups()
        if simple:
            return _SIMPLE[simple]
        if wrong is not None:
            raise self.error("a string has an unknown escape")
        if octal or byte:
            number = int(octal, 8) if octal else int(byte, 16)
            if number > 255:
                raise self.error("a string has an unknown escape")
            return chr(number) if number < 128 else chr(0xDC00 + number)  # one byte of a UTF-8 sequence
        number = int(short or long, 16)
        if number > 0x10FFFF:
            raise self.error("a string has an unknown escape")
        return "\ufffd" if 0xD800 <= number < 0xE000 else chr(number)

    def _number(self, word: str) -> int | float:
        digits = word.lstrip("-")
        try:
            if digits.isdecimal():
                value = int(digits, 8 if digits[0] == "0" else 10)
            elif digits[:2] in ("0x", "0X"):
                value = int(digits, 16)
            else:
                return float(word)
        except ValueError:
            raise self.error("a number is not valid") from None
        return Octal(value) if word[0] == "0" and word.isdecimal() else -value if word[0] == "-" else value

    def _heredoc(self, start: re.Match[str]) -> str:
        """Return the content of a heredoc. With "<<-", the end marker's indentation is removed if every line has it."""
        text, word = self.text, start["end"]
        end = re.compile(rf"^([^\S\n]*){word}\n", re.MULTILINE).search(text, self.position)
        if end is None:
            raise self.error("a heredoc does not end")
        found = text[self.position : end.start()]
        self.position = end.end()
        if start[0][2] != "-":
            return found + end[1]
        lines = found.splitlines(keepends=True)
        if all(line.startswith(end[1]) for line in lines):
            return "".join(line[len(end[1]) :] for line in lines)
        return found

    def error(self, text: str) -> HclError:
        """Return an error with the message `text` at the current token."""
        return HclError(text, self.text, self.start)
