# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Replacement of the key shares in a user's file, preserving its format, its encoding and all its other content."""

from __future__ import annotations

import base64
import codecs
import json
import os
import re
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._errors import KeyStoreError
from ansible_collections.holdfast.raft.plugins.module_utils._seal.key_sources import (
    ESCAPES,
    RECOVERY_KEY_FIELDS,
    UNSEAL_KEY_FIELDS,
    json_span,
    share_bytes,
    shares_in,
)

BYTE_ORDER_MARKS = ((codecs.BOM_UTF16_LE, "utf-16-le"), (codecs.BOM_UTF16_BE, "utf-16-be"))
# The names of the number of shares and of the threshold, in JSON and YAML.
UNSEAL_COUNTS = (("unseal_shares", "secret_shares"), ("unseal_threshold", "secret_threshold"))
RECOVERY_COUNTS = (("recovery_keys_shares", "recovery_shares"), ("recovery_keys_threshold", "recovery_threshold"))
# The same numbers in the text that `operator init` prints.
PRINTED_COUNTS = (r"(initialized\s+with\s+)\d+", r"(threshold\s+of\s+|at\s+least\s+)\d+(?=\.|\s+of\s+these|\s+keys)")
WORD = re.compile(r"[A-Za-z0-9+/]+={0,2}")


def replace_shares(content: bytes, shares: t.Sequence[bytes], threshold: int) -> bytes:
    """Return `content` with its key shares replaced by `shares`. Call `check_replaceable` first."""
    codec = next((name for mark, name in BYTE_ORDER_MARKS if content.startswith(mark)), "utf-8")
    whole = content.decode(codec, "surrogateescape")
    text = whole.lstrip("\ufeff")
    span = json_span(text) or slice(0, len(text))
    try:
        document = json.loads(text[span])
    except ValueError:
        document = None
    if isinstance(document, (dict, list)):
        dumped = _dumped_like(text[span], _in_json(document, shares, threshold))
        new = text[: span.start] + dumped + text[span.stop :]
    else:
        new = _in_text(text, {share_bytes(share) for share in shares_in(content)} - {None}, shares, threshold)
    return (whole[: len(whole) - len(text)] + new).encode(codec, "surrogateescape")


def check_replaceable(content: bytes, place: str, count: int, threshold: int) -> None:
    """Raise KeyStoreError unless the shares in `content` can be replaced by `count` new ones without changing its
    format.
    """
    trial = [b"\xff1" + os.urandom(31) for _share in range(count)]
    try:
        fits = {share_bytes(share) for share in shares_in(replace_shares(content, trial, threshold))} == set(trial)
    except ValueError:
        fits = False
    if not fits:
        raise KeyStoreError(
            f"{place} cannot take {count} new shares of the key without losing its format or notes; nothing was "
            "changed. Keep the number of shares that the file has, or put them into a file with one share on each line"
        )


def _encoded(share: bytes, like: str) -> str:
    """Encode a share in the same way as the old share `like`, in hexadecimal or base64."""
    if not _is_hex(like):
        return base64.b64encode(share).decode()
    return share.hex().upper() if like.isupper() else share.hex()


def _is_hex(share: str) -> bool:
    return re.fullmatch(r"[0-9a-fA-F]+", share.strip()) is not None


def _in_json(document: t.Any, shares: t.Sequence[bytes], threshold: int) -> t.Any:
    if isinstance(document, list):
        return [_encoded(share, document[0]) for share in shares]
    # After a seal migration, the file still uses its original field names.
    unseal = any(document.get(name) for name in UNSEAL_KEY_FIELDS)
    names, counts = (UNSEAL_KEY_FIELDS, UNSEAL_COUNTS) if unseal else (RECOVERY_KEY_FIELDS, RECOVERY_COUNTS)
    new: dict[str, t.Any] = {
        name: [_encoded(share, str(document[name][0])) for share in shares] for name in names if document.get(name)
    }
    for aliases, number in zip(counts, (len(shares), threshold)):
        new.update({name: number for name in aliases if name in document})
    return {**document, **new}


def _dumped_like(text: str, document: t.Any) -> str:
    """Serialise `document` as JSON with the same indentation, separators and line endings as the JSON in `text`."""
    indent = re.match(r"\s*[{\[]\r?\n([ \t]*)", text)
    separators = (", " if not indent and re.search(r'["\]], "', text) else ",", ": " if '": ' in text else ":")
    dumped = json.dumps(
        document, indent=indent[1] if indent else None, separators=separators, ensure_ascii=text.isascii()
    )
    return (dumped.replace("\n", "\r\n") if "\r\n" in text else dumped) + text[len(text.rstrip()) :]


def _in_text(text: str, old: t.AbstractSet[bytes | None], shares: t.Sequence[bytes], threshold: int) -> str:
    """Replace the shares in printed output, YAML, shell variables or notes.

    YAML may list them twice, in base64 and in hexadecimal.
    """
    for hexadecimal in (False, True):
        plain = ESCAPES.sub(lambda found: " " * len(found[0]), text)
        places = [
            found.span()
            for found in WORD.finditer(plain)
            if share_bytes(found[0]) in old and _is_hex(found[0]) == hexadecimal
        ]
        if places:
            text = _in_places(text, places, shares)
    counts = RECOVERY_COUNTS if re.search(r"recovery_keys_(b64|hex|base64):\s*\n\s*-", text) else UNSEAL_COUNTS
    for aliases, printed, number in zip(counts, PRINTED_COUNTS, (len(shares), threshold)):
        text = re.sub(rf"(?i)(\b(?:{'|'.join(aliases)})\s*[:=]\s*)\d+", rf"\g<1>{number}", text)
        text = re.sub(printed, rf"\g<1>{number}", text)
    return text


def _in_places(text: str, places: t.Sequence[tuple[int, int]], shares: t.Sequence[bytes]) -> str:
    """Return `text` with the key shares at the spans `places` replaced by `shares`.

    Raises ValueError if the number of shares changes and there are notes between the old ones.
    """
    gaps = [text[end:start] for (_start, end), (start, _end) in zip(places, places[1:])]
    if len(shares) != len(places):
        gap = gaps[-1] if gaps else _gap_after_one(text, *places[0])
        if gaps and _has_notes(text[: places[0][0]], gaps):
            raise ValueError("the number of shares in the key file cannot change, because there are notes between them")
        gaps += [_renumbered(gap, step) for step in range(1, len(shares) - len(places) + 1)]
    words = [_encoded(share, text[slice(*places[0])]) for share in shares]
    return (
        text[: places[0][0]]
        + words[0]
        + "".join(gap + word for gap, word in zip(gaps, words[1:]))
        + text[places[-1][1] :]
    )


def _has_notes(head: str, gaps: t.Sequence[str]) -> bool:
    """Return True if a key file seems to have notes about single key shares.

    `head` is the text before the first share, and `gaps` are the texts between the shares. They count as notes if they
    contain comments or extra lines, or differ in more than numbers.
    """
    first, *others = (re.sub(r"\d+", "", part) for part in (head, *gaps))
    lines_differ = "\n" in others[0] and first.rpartition("\n")[2] != others[0].rpartition("\n")[2]
    return len(set(others)) > 1 or lines_differ or re.search(r"#|\n\s*\S.*\n", others[0]) is not None


def _gap_after_one(text: str, start: int, end: int) -> str:
    """Return the text to insert before a second key share in a file that has only one, so that its line looks like that
    of the first.
    """
    before = text[text.rfind("\n", 0, start) + 1 : start]
    if not re.search(r"\d|^[\s-]*$", ESCAPES.sub("", before)):
        raise ValueError(
            "the key file has its only share in a variable, and a second variable of that name would override it"
        )
    return text[end:].partition("\n")[0] + "\n" + before


def _renumbered(gap: str, step: int) -> str:
    """Add `step` to each number in a label such as `Unseal Key 5: `, except to those in terminal colour codes."""
    return re.sub(rf"{ESCAPES.pattern}|(\d+)", lambda found: str(int(found[1]) + step) if found[1] else found[0], gap)
