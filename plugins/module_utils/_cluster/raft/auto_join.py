# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Parsing of discovery expressions in go-discover syntax, such as `provider=aws tag_key=...`.

Only the server knows a provider's keys, because anyone can add providers. Secret keys are therefore recognised by their
names here, since their values must be masked before the server is contacted.
"""

from __future__ import annotations

import re
import typing as t

from ..._base.errors import RaftError

# A token is an equals sign, a quoted string or a bare word. Only spaces separate tokens, and a quote is special only at
# the start.
_TOKEN = re.compile(r' *(?:(=)|("(?:[^"\\]|\\.)*")|([^ ="][^ =]*))', re.DOTALL)
_ESCAPE = re.compile(r"\\(?:x([0-9a-fA-F]{2})|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|([0-7]{3})|(.))", re.DOTALL)
_LETTERS = {"n": "\n", "t": "\t", "r": "\r", "a": "\a", "b": "\b", "f": "\f", "v": "\v"}
_SECRET = re.compile(r"secret|token|passw|passphrase|credential|api_?key|access_?key|private_?key", re.IGNORECASE)
_QUOTES = (
    "put a value with a space, an equals sign, a quote or a backslash in double quotes, and escape its quotes and "
    "backslashes"
)
_SHORTEST = 4  # minimum length of a word to mask in a malformed expression; shorter ones are too common
# The environment variable that a provider reads if its expression lacks a secret key.
VARIABLES = {
    ("aws", "access_key_id"): "AWS_ACCESS_KEY_ID",
    ("aws", "secret_access_key"): "AWS_SECRET_ACCESS_KEY",
    ("aws", "session_token"): "AWS_SESSION_TOKEN",
    ("azure", "secret_access_key"): "ARM_CLIENT_SECRET",
    ("linode", "api_token"): "LINODE_TOKEN",
    ("os", "password"): "OS_PASSWORD",
    ("os", "token"): "OS_AUTH_TOKEN",
    ("packet", "auth_token"): "PACKET_AUTH_TOKEN",
    ("softlayer", "api_key"): "SL_API_KEY",
    ("vsphere", "password"): "VSPHERE_PASSWORD",
}
# These providers take their secrets only from the expression.
WITHOUT_VARIABLES = ("aliyun", "digitalocean", "scaleway", "tencentcloud")


class Setting(t.NamedTuple):
    """One `key=value` pair. `raw` is the value as written, with its quotes and escapes."""

    key: str
    value: str
    raw: str


def is_secret(key: str) -> bool:
    """Return whether the value of `key` must be masked."""
    return bool(_SECRET.search(key))


def settings_of(text: str) -> dict[str, str]:
    """Return the settings of an expression, including `provider`.

    Raises RaftError, whose message never contains a value.
    """
    settings: dict[str, str] = {}
    for setting in _parsed(text):
        if setting.key in settings:
            raise RaftError(f"auto_join has the key {setting.key} twice")
        settings[setting.key] = setting.value
    if not settings.get("provider"):
        raise RaftError(
            "auto_join names no provider: it begins with provider=NAME, such as provider=dns host=cluster.example"
        )
    return settings


def without(text: str, key: str) -> str:
    """Return an expression without one of its keys. Raise RaftError if it is malformed."""
    return " ".join(f"{setting.key}={setting.raw}" for setting in _parsed(text) if setting.key != key)


def secrets_in(text: t.Any) -> set[str]:
    """Return the strings in an expression that must be masked.

    For a malformed expression, return everything that might be secret.
    """
    if not isinstance(text, str):
        return set()
    try:
        settings = [setting for setting in _parsed(text) if is_secret(setting.key)]
    except RaftError:
        first = _SECRET.search(text)
        if not first:
            return set()
        words = re.split(r'[ ="]+', text[first.start() :])
        long_words = [word for word in words[1:] if len(word) >= _SHORTEST]
        return {text, *long_words}
    spellings: set[str] = set()
    for setting in settings:
        spellings.update([setting.value, setting.raw.strip('"'), setting.raw])
    return spellings - {""}


def _parsed(text: str) -> list[Setting]:
    """Return the settings of an expression in order. Raises RaftError."""
    settings: list[Setting] = []
    rest = text.strip()
    while rest:
        before = f"after {settings[-1].key}, auto_join" if settings else "auto_join"
        key, rest = _word(rest, f"{before} has no key=value where one is expected; {_QUOTES}")
        equals = _TOKEN.match(rest)
        if equals is None or not equals[1]:
            raise RaftError(f"{before} has a word without an equals sign after it; {_QUOTES}")
        name = _plain(key)
        value, rest = _word(
            rest[equals.end() :], f"the key {name} of auto_join has no value that can be read; {_QUOTES}"
        )
        settings.append(Setting(name, _plain(value), value))
        if rest[:1] not in ("", " "):
            raise RaftError(f"the value of {name} in auto_join is followed by unexpected text; {_QUOTES}")
    return settings


def _word(text: str, problem: str) -> tuple[str, str]:
    """Split `text` into its first word, as written, and the rest.

    Raises `RaftError(problem)` if it does not start with a word.
    """
    token = _TOKEN.match(text)
    if token is None or token[1]:
        raise RaftError(problem)
    return token[2] or token[3], text[token.end() :]


def _plain(word: str) -> str:
    """Return a word with its quotes removed and its escapes decoded."""
    if not word.startswith('"'):
        return word

    def decode(escape: re.Match[str]) -> str:
        code = escape[1] or escape[2] or escape[3]
        if code:
            number = int(code, 16)
            return chr(number) if number < 0x110000 else ""
        return chr(int(escape[4], 8)) if escape[4] else _LETTERS.get(escape[5], escape[5])

    return _ESCAPE.sub(decode, word[1:-1])
