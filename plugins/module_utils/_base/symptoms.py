# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The facts about a failure that code inspects, so that no code has to read its message.

An exception carries its own symptoms. Those of connections belong to the process, which runs one task, because a
failed connection often ends up as one reason among several. A failed task returns both in the private key `symptoms`.
"""

from __future__ import annotations

import typing as t

from .connections import PortState

Rejection = t.Literal[
    "expired",  # The server's certificate or its CA has expired.
    "not_yet_valid",
    "other_name",  # The server's certificate lacks the expected name.
    "unknown_ca",
    "client_expired",  # The server rejects the client's certificate, or its CA, as expired.
    "client_unknown",  # The server does not trust the client's certificate. Go also says that of an expired CA.
    "client_required",
]
Kind = t.Literal[
    "denied",
    "no_valid_token",
    "timed_out",
    "server_fault",
    "stays_sealed",
    "has_keys",
    "explained",
    "advised",
    "override",
    "next_playbook",
]


class Symptom(t.NamedTuple):
    """One fact about a failure. The `subject` of a port's state or of a rejection is the server's URL."""

    kind: Kind | PortState | Rejection
    subject: str = ""


DENIED = Symptom("denied")  # A server has denied a request with the run's token.
NO_VALID_TOKEN = Symptom("no_valid_token")  # The run has no token, or one that the cluster does not know.
TIMED_OUT = Symptom("timed_out")
SERVER_FAULT = Symptom("server_fault")  # Only a server's log has the cause.
STAYS_SEALED = Symptom("stays_sealed")  # A server that was given its keys, or needs none, is still sealed.
HAS_KEYS = Symptom("has_keys")  # No server is initialised, but the controller has the keys of a cluster.
EXPLAINED = Symptom("explained")  # The message says how far the playbook has got.
ADVISED = Symptom("advised")  # The message has all its advice.

_connections: dict[Symptom, None] = {}


def next_playbook(words: str) -> Symptom:
    """Return the symptom of a message that ends where the command for a playbook and its options must follow."""
    return Symptom("next_playbook", words)


def note_connection(url: str, outcome: PortState | Rejection) -> None:
    """Record what became of a connection to a server."""
    server, _api, _path = url.partition("/v1/")
    _connections[Symptom(outcome, server)] = None


def of_connections(error: Exception) -> list[Symptom]:
    """Return the outcomes of this task's connections, or nothing if `error` names no URL whose connection failed.

    Many tasks expect stopped servers or old certificates, and then fail for another reason.
    """
    symptoms = [symptom for symptom in _connections if symptom.kind == "open" or symptom.subject in str(error)]
    return symptoms if any(symptom.kind != "open" for symptom in symptoms) else []


def forget_connections() -> None:
    _connections.clear()


def of_result(result: t.Mapping[str, t.Any]) -> list[Symptom]:
    """Return the symptoms in a task's result."""
    return [Symptom(*entry) for entry in result.get("symptoms") or ()]


def as_result(symptoms: t.Iterable[Symptom]) -> dict[str, t.Any]:
    """Return the entry for a failed task's result, which is empty if there are no symptoms."""
    entries = [list(symptom) for symptom in dict.fromkeys(symptoms)]
    return {"symptoms": entries} if entries else {}


def subjects(symptoms: t.Iterable[Symptom], *kinds: str) -> list[str]:
    """Return the subjects of the symptoms that have one of these kinds."""
    return [symptom.subject for symptom in symptoms if symptom.kind in kinds]
