# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The errors in a server's log that may explain a failure. This module does no I/O."""

from __future__ import annotations

import contextlib
import json
import re
import typing as t

from .._base import server_texts
from .._base.duration import unix_time

RECENT_S = 900  # longer than the longest default wait
EXIT_LINES = 8  # the last lines of a server that has exited, including those that systemd adds
MAX_ERRORS = 2
MAX_QUOTE = 600  # characters
CAUSES = (server_texts.SETUP_FAILED, *server_texts.UNSEAL_FAILED, "panic")  # These count even as a warning.
# The loggers of mounts, leases and tokens. Their errors concern one client's request or credential.
CLIENT_ERROR = re.compile(r"(secrets|auth)\.\S+: |(expiration|token): ")
STANDARD = re.compile(r"(\d{4}-\S+?)(?:([+-]\d\d):?(\d\d))? +\[(\w+)\] +(.*)", re.DOTALL)
PLAIN_ERROR = re.compile(r"(?i)error\b|fatal\b|panic\b|.*failed with result")
# An entry continues in indented and empty lines, and in the parts of an error from the API of another server.
ENTRY_END = re.compile(r"\n(?!\s|$|\* |URL: |Code: \d|Namespace: )")


class Entry(t.NamedTuple):
    """One entry of a log.

    `time` is None for a line without one, such as the last words of a server that cannot start.
    """

    time: float | None
    level: str
    text: str


def entries_of(lines: t.Sequence[str]) -> list[str]:
    """Return the entries of a log, each with the lines that continue it."""
    return ENTRY_END.split("\n".join(lines))


def names_address(entry: str, addresses: t.Iterable[str]) -> bool:
    """Return whether an entry has one of these addresses, and not just a longer one that contains it."""
    return any(re.search(rf"(?<![\w.-]){re.escape(address)}(?!\d)", entry) for address in addresses)


def errors_in(lines: t.Sequence[str], now: float, has_clients: bool = False) -> list[str]:
    """Return the recent errors that best explain a failure, the best one first.

    `now` is the Unix time of the server's host. With `has_clients`, the errors of their requests are left out.
    """
    entries = [_parse(text) for text in entries_of(lines)]
    newest: dict[str, tuple[int, int, str]] = {}
    for number, entry in enumerate(entries):
        lower = entry.text.lower()
        is_cause = any(phrase in lower for phrase in CAUSES)
        if entry.time is None:
            is_recent = number >= len(entries) - EXIT_LINES
        else:
            is_recent = now - entry.time < RECENT_S
        is_error = entry.level in ("error", "fatal") or (entry.level == "warn" and is_cause)
        if not is_recent or not is_error:
            continue
        is_routine = any(phrase in lower for phrase in server_texts.ROUTINE_ERRORS)
        if is_cause:
            rank = 2
        elif is_routine or (has_clients and CLIENT_ERROR.match(lower)):
            continue
        elif any(phrase in lower for phrase in server_texts.PEER_IS_DOWN):
            rank = 0
        else:
            rank = 1
        newest[re.sub(r"\d+", "", lower)] = (rank, number, entry.text[:MAX_QUOTE])
    ranked = sorted(newest.values(), reverse=True)
    errors = [text for rank, _number, text in ranked if rank > 0]
    symptoms = [text for rank, _number, text in ranked if rank == 0]
    return (errors or symptoms)[:MAX_ERRORS]


def _parse(text: str) -> Entry:
    """Parse an entry in the format `json` or `standard`, or a plain line."""
    with contextlib.suppress(ValueError, KeyError, TypeError):
        fields = dict(json.loads(text))
        parts = (fields.get(name) for name in ("@module", "@message", "error", "err"))
        message = ": ".join(str(part) for part in parts if part)
        return Entry(unix_time(fields["@timestamp"]), str(fields["@level"]), one_line(message))
    if match := STANDARD.fullmatch(text):
        moment, hours, minutes, level, message = match.groups()
        if hours:
            moment += f"{hours}:{minutes}"
        return Entry(unix_time(moment), level.lower(), one_line(message))
    return Entry(None, "error" if PLAIN_ERROR.match(text) else "", one_line(text))


def one_line(text: str) -> str:
    """Join the lines of an entry."""
    return " ".join(word for word in text.split() if word != "|")
