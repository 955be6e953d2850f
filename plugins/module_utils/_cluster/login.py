# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The use of a token command, which may log in to the cluster itself.

Such a command fails while there is no leader, and each call creates a token. So the tasks of a playbook share its
output for as long as the cluster accepts that, and a task without a leader either waits or goes on without a token.
"""

from __future__ import annotations

import dataclasses
import time
import typing as t

from .._base.errors import ApiError, KeyStoreError, Unreachable
from .._base.memory_file import SharedLog
from .._base.symptoms import NO_VALID_TOKEN
from .._base.waiter import Waiter
from .._http.client import Client, Settings
from . import token
from .seal.key_parser import token_in, word
from .seal.key_sources import from_command
from .session import Cluster

STATUS_TIMEOUT_S = 3.0
# A load balancer needs a moment to find a new leader. More attempts with a wrong password could lock the user out.
PAUSES_AFTER_ELECTION_S = (2.0, 10.0)


class Call(t.NamedTuple):
    """A call of a token command for the cluster at `urls`. `token` is empty if it has failed without a leader."""

    command: list[str]
    urls: list[str]
    token: str


class Calls(SharedLog):
    """The calls of one run."""

    def last(self, command: list[str], urls: t.Sequence[str]) -> Call | None:
        """Return the last call of this command for a cluster that has one of these addresses."""
        for fields in reversed(self.values()):
            call = Call(*fields)
            if call.command == command and set(call.urls) & set(urls):
                return call
        return None


CALLS = Calls()


def output_of(command: list[str], settings: Settings, needs_token: bool, timeout: float) -> bytes | None:
    """Return what a token command prints, or has printed earlier in this run. Raise KeyStoreError if it fails.

    If it fails without a leader, return None, or with `needs_token` wait up to `timeout` seconds for a leader.
    """
    last = CALLS.last(command, settings.user_urls)
    if last and last.token:
        leader = _find_leader(settings)
        if leader is None or _is_reusable(leader, last.token):
            return last.token.encode()
    if last is None or last.token:
        try:
            return _call(command, settings)
        except KeyStoreError:
            if _find_leader(settings):
                raise
        CALLS.add(Call(command, list(settings.user_urls), ""))
    if Waiter(timeout if needs_token else 0).poll(lambda: _find_leader(settings), bool):
        return _call_after_election(command, settings) if needs_token else _call(command, settings)
    if needs_token:
        raise KeyStoreError(
            f"{command[0]} read has failed, and there is no leader at which it could log in. The playbook status names "
            "the cause"
        )
    return None


def _call(command: list[str], settings: Settings) -> bytes | None:
    try:
        output = from_command(command)
    except KeyStoreError as exc:
        exc.own_symptoms.append(NO_VALID_TOKEN)
        raise
    if new_token := token_in(output):
        CALLS.add(Call(command, list(settings.user_urls), word(new_token, "token") or ""))
    return output


def _call_after_election(command: list[str], settings: Settings) -> bytes | None:
    for pause in PAUSES_AFTER_ELECTION_S:
        try:
            return _call(command, settings)
        except KeyStoreError:
            time.sleep(pause)
    return _call(command, settings)


def _find_leader(settings: Settings) -> Client | None:
    impatient = dataclasses.replace(settings, timeout=min(settings.timeout, STATUS_TIMEOUT_S))
    try:
        return Cluster(settings.user_urls, impatient).leader()
    except Unreachable:
        return None


def _is_reusable(leader: Client, earlier_token: str) -> bool:
    try:
        return token.is_fresh(Client(leader.url, dataclasses.replace(leader.settings, token=earlier_token)))
    except (ApiError, Unreachable):
        return False
