# SPDX-License-Identifier: Apache-2.0
"""A parser for `auto_join` expressions such as `key=value key="quoted value"`, compatible with go-discover 1.3.0.

Errors name keys, but never the words after a value. Those may be the rest of a secret that should have been quoted.
"""

from __future__ import annotations

import re

from holdfast.discovery.types import DiscoveryError

_MAX_CHARS = 8192  # characters
_TOKEN = re.compile(r' *(?:(?P<equal>=)|"(?P<quoted>(?:[^"\\]|\\.)*)"|(?P<text>[^ ="][^ =]*))', re.DOTALL)
_ESCAPE = re.compile(
    r"\\(?:(?P<octal>[0-3][0-7]{2})|x(?P<byte>[0-9a-fA-F]{2})|(?:u(?P<short>[0-9a-fA-F]{4})|U(?P<long>[0-9a-fA-F]{8}))"
    r"|(?P<one>.)|\Z)",
    re.DOTALL,
)
_ONE = {"a": "\a", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v", "\\": "\\", '"': '"'}
_NEEDS_QUOTES = re.compile(r'[ "\\=]|[^\x21-\x7e]')


def parse(expression: str) -> dict[str, str]:
    r"""Return the keys and values of an expression, in order. Raise DiscoveryError if it is invalid.

    Only spaces separate pairs. A value with spaces, backslashes, double quotes or = must be in double quotes. Go's
    escapes apply there, such as \n, \\, \x41, \101, \u0041 and \U00000041.
    """
    text = expression.strip()
    if len(text) > _MAX_CHARS:
        raise DiscoveryError(f"the expression is longer than {_MAX_CHARS} characters")
    tokens = _Tokens(text)
    found: dict[str, str] = {}
    last = ""
    while (key := tokens.key(last)) is not None:
        if key in found:
            raise DiscoveryError(f"the key {key} is given twice")
        found[key] = tokens.value(key)
        last = key
    return found


def quoted(text: str) -> str:
    """Quote a key or value for an expression, if it needs quotes."""
    if text and not _NEEDS_QUOTES.search(text):
        return text
    return '"' + "".join(_escaped(char) for char in text) + '"'


def _escaped(char: str) -> str:
    if char in '"\\':
        return "\\" + char
    return char if char.isprintable() else f"\\U{ord(char):08x}"


class _Tokens:
    """A tokenizer that reads words and equals signs from `text`."""

    def __init__(self, text: str) -> None:
        self._text = text
        self._at = 0

    def _next(self) -> re.Match[str] | None:
        """Return the next token. Return None without advancing at the end of the text or at an unterminated quote."""
        match = _TOKEN.match(self._text, self._at)
        if match is not None:
            self._at = match.end()
        return match

    def key(self, last: str) -> str | None:
        """Read the next `key=` of an `auto_join` expression and return the key, or None at the end.

        `last` is the previous key.
        """
        match = self._next()
        if match is None:
            if self._at < len(self._text):
                raise DiscoveryError(_broken(last))
            return None
        if match["equal"]:
            if not last:
                raise DiscoveryError("the expression must begin with a key, as in provider=aws")
            raise DiscoveryError(f"the value of {last} has an equals sign: put it in double quotes")
        key = _word(match, last)
        sign = self._next()
        if not key or sign is None or not sign["equal"]:
            raise DiscoveryError(_broken(last))
        return key

    def value(self, key: str) -> str:
        """Read and return the value that follows `key=`. Raise DiscoveryError if it is missing or badly quoted."""
        match = self._next()
        if match is None and self._at < len(self._text):
            raise DiscoveryError(f"the value of {key} has no closing double quote")
        if match is None or match["equal"]:
            raise DiscoveryError(f'the value of {key} is missing: write {key}="" for none')
        return _word(match, key)


def _broken(last: str) -> str:
    if not last:
        return "the expression must have the form key=value key=value, as in provider=aws tag_key=cluster"
    return f"what follows the value of {last} is not of the form key=value: put values with spaces in double quotes"


def _word(match: re.Match[str], key: str) -> str:
    """Return one word of an `auto_join` expression, with its quotes removed and its escapes decoded.

    The word may be a secret, so an error names only the `key` that it belongs to.
    """
    if match["quoted"] is None:
        return match["text"].strip()
    about = f"the value of {key}" if key else "the expression"
    if "\n" in match["quoted"]:
        raise DiscoveryError(f"{about} has a line break: write it as \\n")
    try:
        raw = b"".join(_pieces(match["quoted"]))
        return raw.decode()
    except (ValueError, KeyError):
        raise DiscoveryError(f"{about} has an unknown escape: write a backslash as \\\\") from None


def _pieces(text: str) -> list[bytes]:
    """Return the UTF-8 parts of a quoted string with its escapes resolved.

    Raise ValueError or KeyError for an invalid escape.
    """
    pieces: list[bytes] = []
    at = 0
    for match in _ESCAPE.finditer(text):
        pieces.append(text[at : match.start()].encode())
        at = match.end()
        if match["octal"]:
            pieces.append(bytes([int(match["octal"], 8)]))
        elif match["byte"]:
            pieces.append(bytes([int(match["byte"], 16)]))
        elif code := match["short"] or match["long"]:
            pieces.append(chr(int(code, 16)).encode())
        else:
            pieces.append(_ONE[match["one"]].encode())
    pieces.append(text[at:].encode())
    return pieces
