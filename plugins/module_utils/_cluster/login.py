# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The use of a token command, which may log in to the cluster itself.

Such a command fails while there is no leader, each call creates a token, and each failure may count towards a lockout
of its user. So the tasks of a playbook share its token for as long as the cluster accepts that, and they share its
failure until the run has restored data.
"""

from __future__ import annotations

import dataclasses
import time
import typing as t

from .._base.errors import ApiError, KeyStoreError, LoginFailed, Unreachable
from .._base.memory_file import SharedLog
from .._base.symptoms import NO_VALID_TOKEN
from .._base.waiter import Waiter
from .._http.client import Client, Settings
from . import token, token_command
from .session import Cluster

STATUS_TIMEOUT_S = 3.0
# A load balancer needs a moment to find a new leader. More attempts with a wrong password could lock the user out.
PAUSES_AFTER_ELECTION_S = (2.0, 10.0)


class Call(t.NamedTuple):
    """A call of a token command for the cluster at `urls`. Only a key store may give neither `token` nor `error`."""

    command: list[str]
    urls: list[str]
    token: str = ""
    error: str = ""
    had_leader: bool = True


class Calls(SharedLog):
    """The calls of one run."""

    def last(self, command: list[str], urls: t.Sequence[str]) -> Call | None:
        """Return the last call of this command for a cluster that has one of these addresses."""
        forgets_failures = False
        for fields in reversed(self.values()):
            if fields is None:
                forgets_failures = True
                continue
            call = Call(*fields)
            if call.command == command and set(call.urls) & set(urls):
                is_forgotten = forgets_failures and call.error and call.had_leader
                return None if is_forgotten else call
        return None

    def forget_failures(self) -> None:
        """Let the next task try a failed login again, because the data may have another login now."""
        self.add(None)


CALLS = Calls()


def log_in(command: list[str], settings: Settings, needs_token: bool, timeout: float) -> Settings:
    """Return `settings` with the command's token or, if it fails beside a leader, with `login_error`.

    With `needs_token`, wait up to `timeout` seconds for a leader, and raise KeyStoreError if there is no token then.
    """
    call = _current_call(command, settings, needs_token, timeout)
    if needs_token and not call.had_leader:
        advice = "There is no leader at which it could log in. The playbook status names the cause"
        raise LoginFailed(call.error, advice)
    if needs_token and call.error:
        raise LoginFailed(call.error)
    if needs_token and not call.token:
        raise KeyStoreError(
            f"{token_command.describe(command)} has no root token. Give a token in BAO_TOKEN, or with "
            "holdfast_token_file or holdfast_token_command",
            NO_VALID_TOKEN,
            missing="token",
        )
    return dataclasses.replace(settings, token=call.token or None, login_error=call.error if call.had_leader else "")


def _current_call(command: list[str], settings: Settings, needs_token: bool, timeout: float) -> Call:
    """Return an earlier call of this run if its outcome still holds, or else a new one."""
    call = CALLS.last(command, settings.user_urls)
    if call is None or (call.token and _is_outdated(call.token, settings)):
        call = _call(command, settings)
    if call.had_leader or not Waiter(timeout if needs_token else 0).poll(lambda: _find_leader(settings), bool):
        return call
    for pause in PAUSES_AFTER_ELECTION_S:
        call = _call(command, settings)
        if not call.error:
            return call
        time.sleep(pause)
    return _call(command, settings)


def _call(command: list[str], settings: Settings) -> Call:
    urls = list(settings.user_urls)
    try:
        call = Call(command, urls, token=token_command.read(command))
    except LoginFailed as exc:
        call = Call(command, urls, error=exc.reason, had_leader=_find_leader(settings) is not None)
    if call.token or call.error:  # The run may yet fill an empty key store.
        CALLS.add(call)
    return call


def _find_leader(settings: Settings) -> Client | None:
    impatient = dataclasses.replace(settings, timeout=min(settings.timeout, STATUS_TIMEOUT_S))
    try:
        return Cluster(settings.user_urls, impatient).leader()
    except Unreachable:
        return None


def _is_outdated(earlier_token: str, settings: Settings) -> bool:
    leader = _find_leader(settings)
    if leader is None:  # No login could replace it.
        return False
    try:
        return not token.is_fresh(Client(leader.url, dataclasses.replace(leader.settings, token=earlier_token)))
    except (ApiError, Unreachable):
        return True
