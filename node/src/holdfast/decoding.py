# SPDX-License-Identifier: Apache-2.0
"""Decoding of the text that users save, which Windows tools write with a byte order mark or as UTF-16."""

from __future__ import annotations

import json
import re

_TEXT = re.compile(r"[^\x00-\x08\x0e-\x1f]+")


class NotText(ValueError):
    """A file or standard input is not text. The message names it."""


def decode(content: bytes | bytearray, source: object) -> str:
    """Return the text without its byte order mark. Raise NotText, which names `source`."""
    try:
        return content.decode(json.detect_encoding(content))
    except UnicodeDecodeError:
        raise NotText(f"{source} is not text in UTF-8 or UTF-16: save it as UTF-8") from None


def decode_among_notes(content: bytes | bytearray) -> str:
    """Return the text of a file in which only ASCII counts, such as keys. Its notes may have any encoding."""
    return content.decode(json.detect_encoding(content), "replace")


def is_plain(content: bytes | bytearray) -> bool:
    """Return whether `content` begins like UTF-8 without a byte order mark."""
    return json.detect_encoding(content) == "utf-8"


def is_marked_utf16(content: bytes) -> bool:
    """Return whether `content` is UTF-16 with a byte order mark, and not binary data that begins like that."""
    return json.detect_encoding(content) == "utf-16" and bool(_TEXT.fullmatch(decode_among_notes(content)))


def without_mark(text: str) -> str:
    """Drop the byte order mark that a client has sent along with a file's text."""
    return text.removeprefix("\N{BYTE ORDER MARK}")
