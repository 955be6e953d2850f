# SPDX-License-Identifier: Apache-2.0
"""Join failures, with the exact reason for the log and only a broad class for the caller.

A join needs no token and may name any address. Exact reasons would let an unauthenticated client discover which ports
are open on the internal network.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from holdfast.remote.client import RemoteClient, RemoteError

NO_ANSWER = "no_answer"  # unreachable, not TLS or untrusted, deliberately alike; also any failure over http://
SEALED = "sealed"  # or without a leader
MISMATCH = "mismatch"  # a different seal type or cluster
REFUSED = "refused"
SEARCH = "auto_join"  # the value of `where` for a failed search
_LOG = "the log of this server says why"
_UNUSABLE = f"no usable answer (unreachable, not TLS, or its certificate is not trusted); {_LOG}"


@dataclass(frozen=True, slots=True)
class JoinFailure:
    """One failed join attempt.

    - `where`: the address as it was given, or "auto_join".
    - `reason`: the exact reason, for the log.
    - `told`: the version of the reason that is safe to show to the caller.
    - `endpoint`: host:port, or "" if no server was contacted.
    - `passing`: whether a retry may soon succeed.
    """

    where: str
    reason: str
    told: str = ""
    kind: str = NO_ANSWER
    endpoint: str = ""
    passing: bool = False

    @classmethod
    def of(cls, client: RemoteClient, error: RemoteError) -> JoinFailure:
        """Build the JoinFailure for a join request to another server that failed with `error`."""
        kind = NO_ANSWER if not error.trusted else SEALED if error.status >= 500 else REFUSED
        passing = error.status == 0 or error.status >= 500
        return cls.at(client, str(error), kind, passing=passing, trusted=error.trusted)

    @classmethod
    def at(cls, client: RemoteClient, reason: str, kind: str, *, trusted: bool, passing: bool = False) -> JoinFailure:
        """Build the JoinFailure for an attempt to join through the server that `client` connects to.

        The API caller is shown `reason` only if that server's TLS certificate was verified (`trusted`).
        """
        told = reason if trusted else _UNUSABLE
        return cls(client.address, reason, told, kind if trusted else NO_ANSWER, client.endpoint, passing)

    @classmethod
    def searching(cls, shown: str, reason: str) -> JoinFailure:
        """Build the JoinFailure for an auto-join search that failed or found no server.

        `shown` is the auto-join expression with its secrets removed.
        """
        return cls(SEARCH, f"{reason} ({shown})", f"no server was found; {_LOG}", passing=True)


class JoinError(Exception):
    """A failed join. The message lists each address with its exact reason, for the log. Show `told` to the caller."""

    def __init__(self, *failures: JoinFailure) -> None:
        super().__init__("; ".join(_sentence(failure.where, failure.reason) for failure in failures))
        self.failures = failures

    @classmethod
    def plain(cls, reason: str, where: str = "") -> JoinError:
        """Build a JoinError whose reason any client may see, because the request or this server caused it."""
        return cls(JoinFailure(where, reason, reason))

    @property
    def told(self) -> str:
        """Return the message without the details that an unauthenticated client must not learn."""
        return "; ".join(_sentence(failure.where, failure.told) for failure in self.failures)

    @property
    def passing(self) -> bool:
        """Return whether a retry may soon succeed, because every failure was temporary."""
        return all(failure.passing for failure in self.failures)


def _sentence(where: str, reason: str) -> str:
    return f"{where}: {reason}" if where else reason


def redact_address(address: str) -> str:
    """Return an address without its user name, password, query and fragment, which may hold secrets."""
    scheme, separator, rest = address.partition("://")
    if not scheme.isalnum() or not separator:
        scheme, separator, rest = "", "", address
    text = scheme + separator + re.split(r"[?#]", rest.rpartition("@")[2])[0]  # a password may hold any of / ? # @
    return "".join(char if char.isprintable() else "?" for char in text[:200])


class JoinProgress:
    """The progress of this server's join, for `join-status`."""

    def __init__(self) -> None:
        self._since = ""
        self._attempts = 0
        self._failures: Sequence[JoinFailure] = ()

    def begin(self) -> None:
        """Record the start of a join."""
        self._since = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        self._attempts, self._failures = 0, ()

    def failed(self, error: JoinError) -> None:
        """Count one failed round of join attempts, and keep its failures for `join-status`."""
        self._attempts += 1
        self._failures = error.failures

    def found(self) -> None:
        """Clear the recorded join failures, because a server of the cluster has responded with a challenge."""
        self._failures = ()

    def as_dict(self) -> dict[str, Any]:
        """Return the response body of `join-status` for a pending join.

        It has the start time (RFC 3339), the number of failed rounds, and the class of the last failure at each server.
        """
        classes = {failure.endpoint: failure.kind for failure in self._failures if failure.endpoint}
        candidates = [{"address": address, "class": kind} for address, kind in sorted(classes.items())]
        return {"pending": True, "since": self._since, "attempts": self._attempts, "candidates": candidates}


NOT_PENDING: dict[str, Any] = {"pending": False, "since": None, "attempts": 0, "candidates": []}
