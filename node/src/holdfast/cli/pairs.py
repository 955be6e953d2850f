# SPDX-License-Identifier: Apache-2.0
"""Parsing of `key=value` arguments into request data, with bao's syntax for files and standard input."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any

import click

from holdfast.cli import stdio, text_files
from holdfast.logical import numbers


def parse(words: Sequence[str]) -> dict[str, Any]:
    r"""Parse `key=value`, `key=@file`, `key=-`, and JSON objects from `@file.json` or `-`.

    `key=\@x` is the string `@x`.

    A repeated key becomes a list. Raise ClickException for invalid input, without showing any value.
    """
    data: dict[str, Any] = {}
    for word in filter(None, words):
        key, separator, value = word.partition("=")
        if not _is_text(word):
            raise click.ClickException(
                f"{key if _is_text(key) else 'a data argument'} is not UTF-8: encode it first, with base64 for instance"
            )
        if not separator:
            data |= _whole(word)
        elif key in data:
            earlier = data[key] if isinstance(data[key], list) else [data[key]]
            data[key] = [*earlier, _value(value)]
        else:
            data[key] = _value(value)
    return data


def _is_text(word: str) -> bool:
    """Return whether an argument is valid UTF-8. Python represents invalid bytes as lone surrogates."""
    try:
        word.encode()
    except UnicodeEncodeError:
        return False
    return True


def _whole(word: str) -> dict[str, Any]:
    if word != "-" and not word.startswith("@"):
        raise click.ClickException(f"the argument {word} is neither key=value nor @FILE with JSON")
    content, name = _read(word)
    try:
        found = numbers.decode(text_files.decode(content, name).encode())
    except json.JSONDecodeError as error:
        place = f"line {error.lineno}, column {error.colno}"
        raise click.ClickException(
            f"{name} is not valid JSON at {place}: {error.msg}. JSON allows no comments and no trailing commas"
        ) from None
    except ValueError:
        raise click.ClickException(
            f"{name} has NaN, Infinity or a number that is too large for JSON. Put that value in quotes"
        ) from None
    if not isinstance(found, dict):
        raise click.ClickException(f"{name} holds no JSON object")
    return found


def _value(text: str) -> str:
    if text.startswith("@") or text == "-":
        return text_files.decode_value(*_read(text))
    return text[1:] if text.startswith("\\@") else text


def _read(source: str) -> tuple[bytes, str]:
    """Return the content and the name of `@file`, or of standard input for `-`."""
    if source == "-":
        return stdio.read_bytes(), stdio.NAME
    return text_files.read_bytes(source[1:]), source[1:]
