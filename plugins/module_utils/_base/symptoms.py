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
    "unreached",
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
UNREACHED = Symptom("unreached")  # Any of this task's failed connections may be the cause.
SERVER_FAULT = Symptom("server_fault")  # Only a server's log has the cause.
STAYS_SEALED = Symptom("stays_sealed")  # A server that was given its keys, or needs none, is still sealed.
HAS_KEYS = Symptom("has_keys")  # No server is initialised, but the controller has the keys of a cluster.
EXPLAINED = Symptom("explained")  # The message says how far the playbook has got.
ADVISED = Symptom("advised")  # The message has all its advice.

_connections: dict[Symptom, None] = {}


def next_playbook(words: str) -> Symptom:
    """Return the symptom of a message that ends where the command for a playbook and its options must follow."""
    return Symptom("next_playbook", words)


def unreached(url: str) -> Symptom:
    """Return the symptom of an error about a request to this URL, which got no response."""
    return Symptom("unreached", _server_of(url))


def _server_of(url: str) -> str:
    return url.partition("/v1/")[0]


def note_connection(url: str, outcome: PortState | Rejection) -> None:
    """Record what became of a connection to a server."""
    _connections[Symptom(outcome, _server_of(url))] = None


def with_connections(symptoms: t.Sequence[Symptom]) -> list[Symptom]:
    """Add the outcomes of this task's connections to an error's symptoms, if a failed one may be its cause.

    Many tasks expect stopped servers or old certificates, and then fail for another reason.
    """
    failed = [outcome for outcome in _connections if outcome.kind != "open"]
    if UNREACHED not in symptoms and TIMED_OUT not in symptoms:
        failed = [outcome for outcome in failed if outcome.subject in subjects(symptoms, "unreached")]
    opened = [outcome for outcome in _connections if outcome.kind == "open"]
    return [*symptoms, *failed, *opened] if failed else list(symptoms)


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
