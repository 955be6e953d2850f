# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A test of the auto-unseal of running servers, which needs no token and stores nothing. See decision 54."""

from __future__ import annotations

import dataclasses
import http
import secrets
import time
import typing as t

from ..._base.errors import ApiError, NotPossible, OutcomeUnknown
from ..._base.products import HOLDFAST
from ..._http.client import Client, Settings
from ..models import Node
from ..session import RAFT
from ..workers import for_each

TIMEOUT_S = 15.0
RETRY_DELAY_S = 0.5
MAX_QUOTE = 300  # characters
NOT_OFFERED = (400, 403, 404, 405)


def seal_errors(nodes: t.Iterable[Node], settings: Settings) -> dict[str, str]:
    """Return the error of each server whose seal does not work, by API address. Raise like `run_test`."""
    return {url: error for url, error in run_test(nodes, settings).items() if error}


def run_test(nodes: t.Iterable[Node], settings: Settings) -> dict[str, str]:
    """Return the error of each tested server's seal, or "" if it works, by API address.

    Every holdfast server is tested. Of OpenBao and Vault, only the leader can be.
    Raise NotPossible if it does not offer the test, and RaftError if a request fails for another reason than the seal.
    """
    settings = dataclasses.replace(settings, token=None, recent=None, timeout=min(settings.timeout, TIMEOUT_S))
    testable = [node for node in nodes if _is_testable(node)]
    errors = for_each(testable, lambda node: _confirmed_error(node, Client(node.url, settings)))
    return {node.url: error for node, error in zip(testable, errors)}


def _is_testable(node: Node) -> bool:
    if not node.reachable or node.sealed or node.seal_type in ("", "shamir"):
        return False
    return node.is_leader or node.product == HOLDFAST.name


def _confirmed_error(node: Node, client: Client) -> str:
    try:
        if node.product == HOLDFAST.name:
            return _self_test_error(client)
        if not _encryption_error(client):
            return ""
        time.sleep(RETRY_DELAY_S)
        return _encryption_error(client)
    except OutcomeUnknown:
        client.get("sys/leader")  # This raises if the whole server has stopped responding.
        return f"its test did not end in {client.settings.timeout:.0f} seconds"


def _self_test_error(client: Client) -> str:
    """Let holdfast test its seal."""
    status = client.get("sys/seal-status?test_seal=true").body
    return "; ".join(map(str, status.get("warnings") or ()))


def _encryption_error(leader: Client) -> str:
    """Request the challenge for a joining server, which the leader encrypts with its seal. It is never answered."""
    server_id = f"holdfast-seal-test-{secrets.token_hex(4)}"  # Vault would repeat its response for a known ID.
    try:
        leader.put(f"{RAFT}/bootstrap/challenge", {"server_id": server_id})
    except ApiError as exc:
        if exc.status == http.HTTPStatus.INTERNAL_SERVER_ERROR:
            return "; ".join(exc.errors)[:MAX_QUOTE] or str(exc)
        if exc.status in NOT_OFFERED:
            raise NotPossible(str(exc)) from exc
        raise
    return ""
