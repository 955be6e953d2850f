# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Replacement of the key shares in a user's file, preserving its format, its encoding and all its other content."""

from __future__ import annotations

import base64
import json
import os
import re
import typing as t

from ..._base.errors import KeyStoreError
from ..._base.reading import decode, encode_like, json_or_none
from .key_parser import ESCAPES, RECOVERY_KEY_FIELDS, UNSEAL_KEY_FIELDS, json_span, share_bytes, shares_in, skipped_line

# The names of the number of shares and of the threshold, in JSON and YAML.
UNSEAL_COUNTS = (("unseal_shares", "secret_shares"), ("unseal_threshold", "secret_threshold"))
RECOVERY_COUNTS = (("recovery_keys_shares", "recovery_shares"), ("recovery_keys_threshold", "recovery_threshold"))
# The same numbers in the text that `operator init` prints.
PRINTED_COUNTS = (r"(initialized\s+with\s+)\d+", r"(threshold\s+of\s+|at\s+least\s+)\d+(?=\.|\s+of\s+these|\s+keys)")
WORD = re.compile(r"[A-Za-z0-9+/]+={0,2}")


def replace_shares(content: bytes, shares: t.Sequence[bytes], threshold: int) -> bytes:
    """Return `content` with its key shares replaced by `shares`. Call `check_replaceable` first."""
    text = decode(content, "surrogateescape")
    span = json_span(text) or slice(0, len(text))
    document = json_or_none(text[span])
    if isinstance(document, (dict, list)):
        dumped = _dumped_like(text[span], _in_json(document, shares, threshold))
        new_text = text[: span.start] + dumped + text[span.stop :]
    else:
        old_shares = {share_bytes(share) for share in shares_in(content)} - {None}
        new_text = _in_text(text, old_shares, shares, threshold)
    return encode_like(new_text, content)


def check_replaceable(content: bytes, place: str, count: int, threshold: int) -> None:
    """Raise KeyStoreError unless `count` new shares can replace those in `content` without changing its format."""
    trial = [b"\xff1" + os.urandom(31) for _share in range(count)]
    try:
        read_back = shares_in(replace_shares(content, trial, threshold))
        fits = {share_bytes(share) for share in read_back} == set(trial)
    except ValueError:
        fits = False
    if fits:
        return
    advice = "Keep the number of shares that the file has, or put them"
    if line := skipped_line(content):
        advice = f"The key in line {line} is damaged. Correct it, or put the valid shares"
    raise KeyStoreError(
        f"{place} cannot take {count} new shares of the key without losing its format or notes; nothing was "
        f"changed. {advice} into a file with one share on each line"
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
    has_unseal_keys = any(document.get(name) for name in UNSEAL_KEY_FIELDS)
    key_fields = UNSEAL_KEY_FIELDS if has_unseal_keys else RECOVERY_KEY_FIELDS
    count_fields = UNSEAL_COUNTS if has_unseal_keys else RECOVERY_COUNTS
    updated = dict(document)
    for name in key_fields:
        if document.get(name):
            updated[name] = [_encoded(share, str(document[name][0])) for share in shares]
    for aliases, number in zip(count_fields, (len(shares), threshold)):
        for name in aliases:
            if name in document:
                updated[name] = number
    return updated


def _dumped_like(text: str, document: t.Any) -> str:
    """Serialise `document` as JSON with the same indentation, separators and line endings as the JSON in `text`."""
    indent = None
    comma = ","
    if indented := re.match(r"\s*[{\[]\r?\n([ \t]*)", text):
        indent = indented[1]
    elif re.search(r'["\]], "', text):
        comma = ", "
    colon = ": " if '": ' in text else ":"
    dumped = json.dumps(document, indent=indent, separators=(comma, colon), ensure_ascii=text.isascii())
    if "\r\n" in text:
        dumped = dumped.replace("\n", "\r\n")
    trailing_space = text[len(text.rstrip()) :]
    return dumped + trailing_space


def _in_text(text: str, old: t.AbstractSet[bytes | None], shares: t.Sequence[bytes], threshold: int) -> str:
    """Replace the shares in printed output, YAML, shell variables or notes.

    YAML may list them twice, in base64 and in hexadecimal.
    """
    for hexadecimal in (False, True):
        plain = ESCAPES.sub(lambda match: " " * len(match[0]), text)
        spans = []
        for word in WORD.finditer(plain):
            if share_bytes(word[0]) in old and _is_hex(word[0]) == hexadecimal:
                spans.append(word.span())
        if spans:
            text = _in_spans(text, spans, shares)
    if re.search(r"recovery_keys_(b64|hex|base64):\s*\n\s*-", text):
        counts = RECOVERY_COUNTS
    else:
        counts = UNSEAL_COUNTS
    for aliases, printed, number in zip(counts, PRINTED_COUNTS, (len(shares), threshold)):
        text = re.sub(rf"(?i)(\b(?:{'|'.join(aliases)})\s*[:=]\s*)\d+", rf"\g<1>{number}", text)
        text = re.sub(printed, rf"\g<1>{number}", text)
    return text


def _in_spans(text: str, spans: t.Sequence[tuple[int, int]], shares: t.Sequence[bytes]) -> str:
    """Return `text` with the key shares at the spans `spans` replaced by `shares`.

    Raises ValueError if the number of shares changes and there are notes between the old ones.
    """
    gaps = [text[end:start] for (_start, end), (start, _end) in zip(spans, spans[1:])]
    head = text[: spans[0][0]]
    tail = text[spans[-1][1] :]
    if len(shares) != len(spans):
        gap = gaps[-1] if gaps else _gap_after_one(text, *spans[0])
        if gaps and _has_notes(head, gaps):
            raise ValueError("the number of shares in the key file cannot change, because there are notes between them")
        gaps += [_renumbered(gap, step) for step in range(1, len(shares) - len(spans) + 1)]
    old_share = text[slice(*spans[0])]
    words = [_encoded(share, old_share) for share in shares]
    later_shares = "".join(gap + word for gap, word in zip(gaps, words[1:]))
    return head + words[0] + later_shares + tail


def _has_notes(head: str, gaps: t.Sequence[str]) -> bool:
    """Return True if a key file seems to have notes about single key shares.

    `head` is the text before the first share, and `gaps` are the texts between the shares. They count as notes if they
    contain comments or extra lines, or differ in more than numbers.
    """
    unnumbered_gaps = {re.sub(r"\d+", "", gap) for gap in gaps}
    if len(unnumbered_gaps) > 1:
        return True
    gap = unnumbered_gaps.pop()
    first_label = re.sub(r"\d+", "", head).rpartition("\n")[2]
    later_label = gap.rpartition("\n")[2]
    if "\n" in gap and first_label != later_label:
        return True
    return re.search(r"#|\n\s*\S.*\n", gap) is not None


def _gap_after_one(text: str, start: int, end: int) -> str:
    """Return the text to insert before a second key share, so that its line looks like that of the only one."""
    before = text[text.rfind("\n", 0, start) + 1 : start]
    if not re.search(r"\d|^[\s-]*$", ESCAPES.sub("", before)):
        raise ValueError(
            "the key file has its only share in a variable, and a second variable of that name would override it"
        )
    return text[end:].partition("\n")[0] + "\n" + before


def _renumbered(gap: str, step: int) -> str:
    """Add `step` to each number in a label such as `Unseal Key 5: `, except to those in terminal colour codes."""

    def renumber(match: re.Match[str]) -> str:
        if match[1]:
            return str(int(match[1]) + step)
        return match[0]

    return re.sub(rf"{ESCAPES.pattern}|(\d+)", renumber, gap)
