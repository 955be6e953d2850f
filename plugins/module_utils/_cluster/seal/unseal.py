# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Submission of unseal keys to a server."""

from __future__ import annotations

import contextlib
import typing as t

from ..._base import progress, server_texts
from ..._base.errors import ApiError, KeyStoreError, RaftError, SharesRefused, Unreachable
from ..._base.products import HOLDFAST
from ..._base.symptoms import SERVER_FAULT, STAYS_SEALED
from ..._base.waiter import Waiter
from ..._http.client import Client
from .. import admission
from ..models import Node
from ..session import check_not_removed, read_node
from ..workers import within
from .key_parser import share_bytes
from .one_leader import LeaderGuard

SHAMIR = "shamir"
OPENS_BY_RESTART = "uses auto-unseal. After it was sealed over the API, it unseals only when it is restarted"
MISSED_REKEY = (
    "If this server was sealed or stopped during a rekey, it needs the keys from before that, and one more restart "
    "once it has caught up. The playbooks look for those keys in holdfast_old_keys_dir; see docs/operate/rekey.md"
)


class NoData(ApiError):
    """A server cannot use its unseal keys, because it still waits for the data of its join."""

    def __init__(self, url: str, error: ApiError) -> None:
        message = f"{admission.describe_missing_data(url)}. {admission.MISSING_DATA_REMEDY}"
        super().__init__(message, error.status, error.url, error.errors)
        self.own_symptoms.append(STAYS_SEALED)


def opens_by_restart(node: Node) -> bool:
    """Return whether `node` is initialised and uses auto-unseal, so that it unseals at startup without keys."""
    return node.initialized and not takes_shares(node)


def takes_shares(node: Node) -> bool:
    """Return whether `node` is unsealed with keys, because it has a Shamir seal or is in a seal migration."""
    return node.seal_type in ("", SHAMIR) or node.migrates


def needs_keys(node: Node) -> bool:
    """Return whether `node` is sealed, and waits for unseal keys."""
    return node.reachable and node.initialized and node.sealed and takes_shares(node)


def may_need_old_keys(node: Node) -> bool:
    """Return whether `node` would keep its unseal keys if it missed a rekey. A sealed holdfast server does not."""
    return node.seal_type == SHAMIR and node.product != HOLDFAST.name and not (node.shared or node.migrates)


def needed(node: Node, shares: t.Sequence[str]) -> list[str]:
    """Return as many distinct keys as the threshold of `node`. Raises KeyStoreError if there are too few."""
    distinct = list(dict.fromkeys(shares))
    if len(distinct) < node.threshold:
        advice = ". To give one at a time, use raft_unseal with partial=true" if distinct else ""
        raise KeyStoreError(
            f"{node.url} needs {node.threshold} different unseal keys, {len(distinct)} were given{advice}"
        )
    return distinct[: node.threshold]


def unseal(
    client: Client, shares: t.Sequence[str], waiter: Waiter, guard: LeaderGuard | None, wait: bool = True
) -> Node:
    """Unseal one server, unless it is already unsealed, and return its state.

    Progress from another client is reset first. The result is polled for, because a joining server stays sealed until
    it has the cluster's data. Raises SharesRefused if the keys are rejected, and TimedOut if the server stays sealed.
    """
    node = read_node(client)
    if not node.initialized:
        raise RaftError(f"{node.url} is not initialised: use raft_bootstrap for a new cluster, raft_join for a member")
    if node.sealed and takes_shares(node):
        submit(client, node, shares, guard)
    if not wait:
        return read_node(client)
    node = waiter.until(
        lambda: read_node(Client(client.url, within(client.settings, waiter))),
        lambda now: not now.sealed or now.removed,
        f"{node.url} to be unsealed",
        tolerate=(Unreachable, ApiError),
        describe=_describe_sealed,
    )
    check_not_removed(node)
    return node


def _describe_sealed(node: Node) -> str:
    if takes_shares(node):
        return f"sealed, {node.progress} of {node.threshold} shares"
    return node.seal_warning or "sealed"


def submit(client: Client, node: Node, shares: t.Sequence[str], guard: LeaderGuard | None) -> None:
    """Reset any unseal progress and submit the keys that `node` needs, without waiting.

    Raises the same errors as `unseal`.
    """
    add(client, node, needed(node, shares), guard, afresh=bool(node.progress))


def add(client: Client, node: Node, shares: t.Sequence[str], guard: LeaderGuard | None, afresh: bool = False) -> None:
    """Submit keys to `node`, on top of its progress or, with `afresh`, after a reset.

    `guard` may be None only for a server that cannot be an old member of a recovered cluster.
    Raises the same errors as `unseal`.
    """
    if not all(map(share_bytes, shares)):
        raise KeyStoreError(
            f"{node.url} got no unseal keys: those given are encrypted or damaged. Each must be a single word in "
            "hexadecimal or base64"
        )
    with guard.turn(node) if guard else contextlib.nullcontext():
        if afresh:
            client.put("sys/unseal", {"reset": True})
        _send(client, node, shares)


def _send(client: Client, node: Node, shares: t.Sequence[str]) -> None:
    for position, share in enumerate(shares):
        request: dict[str, t.Any] = {"key": share}
        if node.migrates:
            request["migrate"] = True
        try:
            response = client.put("sys/unseal", request)
        except ApiError as exc:
            if exc.says(server_texts.SEAL_MIGRATION_PENDING):
                return
            if node.migrates and exc.says(server_texts.NO_SEAL_MIGRATION):
                # A sealed holdfast server receives the leader's changes, so the migration can end at any moment.
                current = read_node(client)
                if not current.migrates:
                    if takes_shares(current):
                        _send(client, current, shares[position:])
                    return
            if exc.status not in (400, 500):
                raise
            raise _unseal_error(node.url, exc) from exc
        if not response.body.get("sealed", True):
            progress.record(f"unsealed {node.url}")
            return
    if shares:
        progress.record(f"submitted unseal keys to {node.url}")


def _unseal_error(url: str, error: ApiError) -> RaftError:
    """Return an error that says whether the keys or the server caused an unseal request to fail."""
    reason = "; ".join(error.errors) or error.status
    if error.says(server_texts.NO_STORED_KEYS):
        return NoData(url, error)
    if error.says(*server_texts.WRONG_UNSEAL_KEY):
        message = f"{url} refused the unseal keys: {reason}; check that they are the unseal keys of this cluster"
        return SharesRefused(message, status=error.status, url=error.url)
    message = (
        f"{url} accepted the unseal keys but could not be unsealed: {reason}; look at the log of that server, "
        "remove the cause, and run again"
    )
    if error.says(server_texts.ALREADY_BOOTSTRAPPED):
        message = f"{admission.describe_restart(url)} ({reason})"
    failure = ApiError(message, error.status, error.url, error.errors)
    failure.own_symptoms += [SERVER_FAULT, STAYS_SEALED]  # Its status may be below 500.
    return failure
