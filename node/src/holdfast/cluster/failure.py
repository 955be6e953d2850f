# SPDX-License-Identifier: Apache-2.0
"""Why a join failed, for two readers: the log is told exactly, callers, whom nobody knows, only what class it was.

A join needs no token and may name any address: exact reasons would tell a stranger which ports of the inner network are open.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from holdfast.remote.client import RemoteClient, RemoteError

NO_ANSWER = "no_answer"  # unreachable, not TLS, not trusted: not told apart; http:// has no other class
SEALED = "sealed"  # or without a leader
MISMATCH = "mismatch"  # another seal type or cluster
REFUSED = "refused"
SEARCH = "auto_join"  # where a search failed
_LOG = "the log of this server says why"
_UNUSABLE = f"no usable answer (unreachable, not TLS, or its certificate is not trusted); {_LOG}"


@dataclass(frozen=True, slots=True)
class JoinFailure:
    """One attempt. `where`: an address as it was given, or auto_join. `endpoint`: host:port, "" where no server was asked.

    `told`: what a caller may read instead of `reason`. `passing`: it may be otherwise in a moment.
    """

    where: str
    reason: str
    told: str = ""
    kind: str = NO_ANSWER
    endpoint: str = ""
    passing: bool = False

    @classmethod
    def of(cls, client: RemoteClient, error: RemoteError) -> JoinFailure:
        """What a call of a server came to."""
        kind = NO_ANSWER if not error.trusted else SEALED if error.status >= 500 else REFUSED
        passing = error.status == 0 or error.status >= 500
        return cls.at(client, str(error), kind, passing=passing, trusted=error.trusted)

    @classmethod
    def at(cls, client: RemoteClient, reason: str, kind: str, *, trusted: bool, passing: bool = False) -> JoinFailure:
        """`trusted`: the certificate of the server was verified; else nothing is told of it."""
        told = reason if trusted else _UNUSABLE
        return cls(client.address, reason, told, kind if trusted else NO_ANSWER, client.endpoint, passing)

    @classmethod
    def searching(cls, shown: str, reason: str) -> JoinFailure:
        """A search that failed or found nothing; `shown` is its expression without secrets."""
        return cls(SEARCH, f"{reason} ({shown})", f"no server was found; {_LOG}", passing=True)


class JoinError(Exception):
    """A join failed. Its text is for the log: the reasons, each after its address; `told` is for the caller."""

    def __init__(self, *failures: JoinFailure) -> None:
        super().__init__("; ".join(_sentence(failure.where, failure.reason) for failure in failures))
        self.failures = failures

    @classmethod
    def plain(cls, reason: str, where: str = "") -> JoinError:
        """One that anybody may read: the request itself, or this server, is the reason."""
        return cls(JoinFailure(where, reason, reason))

    @property
    def told(self) -> str:
        """As the text, with nothing that a stranger should not learn."""
        return "; ".join(_sentence(failure.where, failure.told) for failure in self.failures)

    @property
    def passing(self) -> bool:
        """Whether the same may succeed in a moment: no server has refused."""
        return all(failure.passing for failure in self.failures)


def _sentence(where: str, reason: str) -> str:
    return f"{where}: {reason}" if where else reason


def shown(address: str) -> str:
    """An address as it was given, without user name, password, query and fragment, which may hold secrets."""
    scheme, separator, rest = address.partition("://")
    if not scheme.isalnum() or not separator:
        scheme, separator, rest = "", "", address
    text = scheme + separator + re.split(r"[?#]", rest.rpartition("@")[2])[0]  # a password may hold any of / ? # @
    return "".join(char if char.isprintable() else "?" for char in text[:200])


class JoinProgress:
    """How far the join of this server is, for `join-status`."""

    def __init__(self) -> None:
        self._since = ""
        self._attempts = 0
        self._failures: Sequence[JoinFailure] = ()

    def begin(self) -> None:
        """A join is under way from now on."""
        self._since = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        self._attempts, self._failures = 0, ()

    def failed(self, error: JoinError) -> None:
        """One more round has failed."""
        self._attempts += 1
        self._failures = error.failures

    def found(self) -> None:
        """A challenge is here: what failed before does not matter any more."""
        self._failures = ()

    def as_dict(self) -> dict[str, Any]:
        """`since` in RFC 3339, failed rounds, and of the last of them each server with the class of its failure."""
        classes = {failure.endpoint: failure.kind for failure in self._failures if failure.endpoint}
        candidates = [{"address": address, "class": kind} for address, kind in sorted(classes.items())]
        return {"pending": True, "since": self._since, "attempts": self._attempts, "candidates": candidates}


NOT_PENDING: dict[str, Any] = {"pending": False, "since": None, "attempts": 0, "candidates": []}
