# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Parsing of the forms in which people store unseal keys, seal keys and tokens. This module does no I/O."""

from __future__ import annotations

import base64
import binascii
import json
import re
import typing as t

from ..._base.errors import KeyStoreError
from ..._base.reading import decode

LONGEST_SHARE = 65  # bytes; a share is one byte longer than the key, and a PGP-encrypted share is far longer
SHORTEST_SHARE = 16
LIKE_SHARE = re.compile(r"(?=.*[0-9])(?=.*[A-Za-z])[A-Za-z0-9+/]{20,}={0,2}")
NAMED = re.compile(r"^[A-Za-z_][A-Za-z0-9_]*=(?=[^=])|^[A-Za-z0-9]*_[A-Za-z0-9_]*=$")
ESCAPES = re.compile(r"\x1b\[[0-9;?]*[ -/]*[@-~]")  # terminal colour codes, which script(1) and tmux save
KEY_LENGTHS = (32, 33)  # bytes of a cluster's only key, and of one share among several
FINGERPRINT_LENGTH = 40  # characters; a note may name the PGP key of a key holder
LABEL = r"\b(Unseal|Recovery)\s+Key\s+(\d+)\s*(?:\([^)]*\)\s*)?:"
KEY_LABEL = re.compile(rf"{LABEL}(.*?)(?={LABEL}|$)", re.IGNORECASE | re.MULTILINE)
UNEDITED_KEY = re.compile(r"\s*(?:Unseal|Recovery) Key \d+:\s*\S+\s*")
COMMENT = re.compile(r"(?<!\S)#.*")
TOKEN_VARIABLE = re.compile(r"\b(?:BAO|VAULT)_TOKEN=\S*")
TOKEN_VALUE = r"[ \t\xa0\"'`]*([^\s\"'`]+)"
# The first pattern that matches wins, so that a note cannot replace the line that the server printed.
ROOT_TOKENS = (
    re.compile(rf"(?m)^\s*Initial Root Token:\s*{TOKEN_VALUE}\s*$"),
    re.compile(rf"(?m)^[ \t]*Initial Root Token:{TOKEN_VALUE}"),
    re.compile(rf"(?m)^[ \t]*root_token:{TOKEN_VALUE}"),
    re.compile(rf"(?im)^[^#\n]*?Initial Root Token:(?=\W*\w+[.-]\w){TOKEN_VALUE}"),
)
PRINTED_COUNT = re.compile(r"initialized\s+with\s+(\d+)")
JSON_OPENING = re.compile(r"^[ \t]*\{", re.MULTILINE)
YAML_FIELD = re.compile(r"\s*(\w+):(.*)")
# The field names of the keys in the response of `sys/init` and in the output of `operator init`.
UNSEAL_KEY_FIELDS = ("keys_base64", "keys", "unseal_keys_b64", "unseal_keys_hex")
RECOVERY_KEY_FIELDS = ("recovery_keys_base64", "recovery_keys", "recovery_keys_b64", "recovery_keys_hex")


def share_bytes(share: str) -> bytes | None:
    """Decode a key share from hexadecimal or base64. Return None for anything else, such as a PGP-encrypted share."""
    text = share.strip()
    try:
        content = bytes.fromhex(text)
    except ValueError:
        try:
            content = base64.b64decode(text, validate=True)
        except (binascii.Error, ValueError):
            return None
    if SHORTEST_SHARE <= len(content) <= LONGEST_SHARE and len(text.split()) == 1:
        return content
    return None


def shares_in(content: bytes | None) -> list[str]:
    """Return the unseal keys in `content` or, if it has none, the recovery keys.

    Recovery keys become unseal keys when a cluster migrates away from auto-unseal.

    Accepts the response of `sys/init`, the output of `operator init`, a list, shell variables, or notes with one key
    per line. If any word looks like a damaged key, all words are returned, so that the caller's `share_bytes` check
    fails.
    """
    values = parsed(content)
    if values is None:
        words = _words(_text_of(content))
        shares = [word for word in words if share_bytes(word)]
        has_damaged_share = any(LIKE_SHARE.fullmatch(word) for word in words if word not in shares)
        if has_damaged_share or not shares:
            return words
        return shares
    for name in (*UNSEAL_KEY_FIELDS, *RECOVERY_KEY_FIELDS):
        if values.get(name):
            return [str(share).strip() for share in values[name]]
    return []


def damaged_line(content: bytes | None) -> int:
    """Return the number of the first line with a word that looks like a key share but is invalid, or 0."""
    for number, line in enumerate(_text_of(content).splitlines(), 1):
        labels = list(KEY_LABEL.finditer(line))
        words = [word for word in _words(line.replace("{", " ")) if LIKE_SHARE.fullmatch(word)]
        if labels:
            words = [key for label in labels for key in _labelled_key(label)]
        if not all(map(share_bytes, words)):
            return number
    return 0


def skipped_line(content: bytes | None) -> int:
    """Return the number of the first line that has a damaged key after the label of `operator init`, or 0."""
    for number, line in enumerate(_text_of(content).splitlines(), 1):
        keys = [key for label in KEY_LABEL.finditer(line) for key in _labelled_key(label)]
        if not line.lstrip().startswith("#") and not all(map(share_bytes, keys)):
            return number
    return 0


def _words(text: str) -> list[str]:
    """Split non-JSON text into words, dropping quotes, commas and variable names."""
    if any(line.lstrip().startswith("{") for line in text.splitlines()):
        return []
    words = []
    for part in re.split(r"[\s,;\"'\[\]]+", text):
        without_name = part if LIKE_SHARE.fullmatch(part) else NAMED.sub("", part)
        if without_name:
            words.append(without_name)
    return words


def describe_missing(content: bytes | None, wanted: str) -> str:
    """Return the phrase "contains no `wanted`", with the reason if `content` is empty or invalid JSON."""
    text = _text_of(content)
    reason = "" if text.strip() else " (it is empty)"
    if opening := JSON_OPENING.search(text):
        skipped_lines = "\n" * text.count("\n", 0, opening.start())
        try:
            json.loads(skipped_lines + text[opening.start() :])
        except json.JSONDecodeError as exc:
            reason = f" (it is not valid JSON: line {exc.lineno}, column {exc.colno})"
    return f"contains no {wanted}{reason}"


def has_recovery_keys(content: bytes | None) -> bool:
    """Return whether `content` has recovery keys, as the `sys/init` response of an auto-unseal cluster does."""
    values = parsed(content) or {}
    return any(values.get(name) for name in RECOVERY_KEY_FIELDS)


def token_in(content: bytes | None) -> str | None:
    """Return the token from a `sys/init` or login response, from shell variables, or the only word of a plain file.

    Comments are skipped. Return None if there is no token, or more than one. jq prints `null` for a missing one.
    """
    values = parsed(content)
    if values is None:
        text = COMMENT.sub("", _text_of(content))
        assignments = "\n".join(TOKEN_VARIABLE.findall(text))
        words = set(_words(assignments or text)) - {"export", "null"}
        return words.pop() if len(words) == 1 else None
    token = values.get("root_token") or (values.get("auth") or {}).get("client_token")
    return token if isinstance(token, str) else None


def word(value: t.Any, what: str) -> str:
    """Return `value` stripped, for use in an HTTP header.

    Raises KeyStoreError, without showing the value, if it is not one word.
    """
    text = str(value or "").strip()
    if not all("!" <= character <= "~" for character in text):
        raise KeyStoreError(f"the {what} is not a single word of printable ASCII characters")
    return text


def parsed(content: bytes | None) -> dict[str, t.Any] | None:
    """Parse a JSON object, a JSON list of keys or any output of `operator init` into a dictionary, or return None."""
    text = _text_of(content)
    try:
        values = json.loads(text)
    except ValueError:
        span = json_span(text)
        if span is None:
            if KEY_LABEL.search(text):
                return _printed(text)
            return _yaml(text) or _printed(text)
        values = json.loads(text[span])
    if isinstance(values, list) and values and all(isinstance(value, str) for value in values):
        return {"keys_base64": values}
    return values if isinstance(values, dict) else None


def json_span(text: str) -> slice | None:
    """Find the JSON object with keys or a token among other lines. Return None unless there is exactly one."""
    if any(map(UNEDITED_KEY.fullmatch, text.splitlines())):
        return None  # This is the text of `operator init`, and the JSON is a note.
    spans = []
    end = 0
    for opening in JSON_OPENING.finditer(text):
        start = opening.end() - 1
        if start < end:
            continue
        try:
            document, end = json.JSONDecoder().raw_decode(text, start)
        except ValueError:
            return None
        if any(document.get(name) for name in (*UNSEAL_KEY_FIELDS, *RECOVERY_KEY_FIELDS, "root_token", "auth")):
            spans.append(slice(start, end))
    return spans[0] if len(spans) == 1 else None


def _yaml(text: str) -> dict[str, t.Any] | None:
    """Parse the YAML of `operator init`. A host may have no YAML library."""
    fields: dict[str, list[str]] = {}
    name = ""
    for line in text.splitlines():
        value, _sign, comment = line.partition("#")
        if not _root_token(text) and any(_length(word) in KEY_LENGTHS for word in _key_words(comment)):
            return None  # These are notes that number their keys with #.
        if field := YAML_FIELD.match(value):
            name, value = field.groups()
        if name in (*UNSEAL_KEY_FIELDS, *RECOVERY_KEY_FIELDS):
            item = value.strip()
            keys = _key_among_notes(item[2:]) if item.startswith("- ") else _key_words(item)
            fields.setdefault(name, []).extend(keys)
        elif any(_length(word) == KEY_LENGTHS[1] for word in _key_words(value)):
            return None  # These are notes, with keys under other names too.
    if not any(fields.values()):
        return None
    return {**fields, "root_token": _root_token(text)}


def _printed(text: str) -> dict[str, t.Any] | None:
    """Parse the text of `operator init`, to which people may have added notes.

    A line that someone has edited may have a note instead of a key. It is skipped if the other lines have valid keys.
    """
    lines = [line.strip() for line in text.splitlines() if not line.lstrip().startswith("#")]
    labels = [label for line in lines for label in KEY_LABEL.finditer(line)]
    unedited = [label for label in labels if UNEDITED_KEY.fullmatch(label.string)]
    unedited_names = {label.group(1, 2) for label in unedited}
    has_valid_key = any(share_bytes(key) for label in labels for key in _labelled_key(label))
    keys: dict[str, list[str]] = {"unseal": [], "recovery": []}
    for label in labels:
        is_edited = label not in unedited
        if is_edited and label.group(1, 2) in unedited_names:
            continue  # This is a note on a former key.
        labelled_keys = _labelled_key(label)
        if is_edited and has_valid_key:
            labelled_keys = [key for key in labelled_keys if share_bytes(key)]
        keys[label[1].lower()] += labelled_keys
    token = _root_token(text)
    if not token and not any(keys.values()):
        return None
    shares = keys["unseal"]
    if not shares and keys["recovery"]:
        shares = keys["recovery"]
    count = PRINTED_COUNT.search(text)
    if not count or len(shares) < int(count[1]):
        shares += _unlabelled_keys(lines, shares)
    return {"keys_base64": keys["unseal"], "recovery_keys_base64": keys["recovery"], "root_token": token}


def _unlabelled_keys(lines: t.Sequence[str], labelled: t.Sequence[str]) -> list[str]:
    """Return the keys whose label was reworded, or is on the line before. They have the length of the other keys."""
    other_lines = [line for line in lines if not KEY_LABEL.search(line) and not _root_token(line)]
    words = _key_words("\n".join(other_lines))
    if not labelled:
        return words
    known = {share_bytes(share) for share in labelled}
    return [word for word in words if 0 < _length(word) == _length(labelled[0]) and share_bytes(word) not in known]


def _labelled_key(label: re.Match[str]) -> list[str]:
    """Return the key after a label, or [] for a mere note. In an unedited line, any word counts as a key."""
    keys = _key_among_notes(label[3])
    if not keys and UNEDITED_KEY.fullmatch(label.string):
        return [label[3].strip()]
    return keys


def _key_among_notes(text: str) -> list[str]:
    """Return the first key in a part of a line, or []. A damaged key is returned as an invalid one."""
    if keys := [word for word in _key_words(text) if _length(word) in KEY_LENGTHS]:
        return keys[:1]
    for position, word in enumerate(re.findall(r"[^\s\"'`(),;]+", text)):
        is_path = "/" in word and word.islower()
        if LIKE_SHARE.fullmatch(word) and not is_path and (position == 0 or len(word) > FINGERPRINT_LENGTH):
            return [text.strip().strip("\"'")]
    return []


def _key_words(text: str) -> list[str]:
    """Return the words that are keys or look like damaged ones, whatever punctuation surrounds them."""
    without_links = re.sub(r"://[^\s,;]+", " ", text)
    words = re.findall(r"(?<![\w.+/])[A-Za-z0-9+/]+={0,2}", without_links)
    return [word for word in words if _length(word) in KEY_LENGTHS or LIKE_SHARE.fullmatch(word)]


def _length(share: str) -> int:
    return len(share_bytes(share) or b"")


def _root_token(text: str) -> str:
    for pattern in ROOT_TOKENS:
        if match := pattern.search(text):
            return match[1]
    return ""


def _text_of(content: bytes | None) -> str:
    """Decode `content`, dropping terminal colour codes."""
    return ESCAPES.sub("", decode(content or b""))


def seal_key_in(content: bytes) -> bytes:
    """Decode a static seal key of 32 bytes, given raw, in hexadecimal or in base64. Return b"" for anything else."""
    if len(content) == 32:
        return content
    text = _text_of(content).strip().replace("-", "+").replace("_", "/")
    if len(text) == 43:  # This is base64 without its padding.
        text += "="
    key = share_bytes(text) or b""
    return key if len(key) == 32 else b""


def seal_key_text(content: bytes) -> str:
    """Return a static seal key as its file spells it, or in hexadecimal if the file is binary. Return "" for no key."""
    key = seal_key_in(content)
    text = decode(content).strip()
    return text if key and seal_key_in(text.encode()) == key else key.hex()
