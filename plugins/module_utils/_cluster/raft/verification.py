# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The client side of a holdfast server's verification of its own Raft files."""

from __future__ import annotations

import contextlib
import dataclasses
import math
import time
import typing as t

from ..._base.errors import ApiError, NotPossible, RaftError
from ..._base.products import HOLDFAST
from ..._base.text import shortened
from ..._base.waiter import Waiter
from ..._http.client import Client
from ..models import Node
from ..session import RAFT

PATH = f"{RAFT}/verify"
STATES = ("intact", "repaired", "damaged", "unchecked")
NOT_OFFERED = (404, 405)
REQUEST_WAIT_S = 5  # The server holds each request for at most this long.
LATENCY_S = 1


@dataclasses.dataclass(frozen=True)
class Verification:
    """The result of a server's last pass over its files.

    - `is_current`: the pass began after it was requested.
    - `age`: the seconds since it began, or None if no pass has finished.
    - `size`: the bytes that it has read.
    - `damage`: the damage that the server could not repair, with the reason, or "".
    - `repairs`: the number of repairs since the server started.
    """

    is_current: bool = False
    age: float | None = None
    size: int = 0
    damage: str = ""
    repairs: int = 0


def is_verifiable(node: Node) -> bool:
    """Return whether a server keeps the data in Raft files, and is of a product and in a state to verify them."""
    return node.product == HOLDFAST.name and not (node.sealed or node.removed or node.shared)


def read_last(client: Client, node_id: str) -> Verification:
    """Return the result of the last pass, without starting one. Raise like `verify`."""
    with _if_offered():
        return _parse(client.get(PATH).data, node_id)


def verify(client: Client, node_id: str, waiter: Waiter) -> Verification:
    """Let a server verify and repair its files. Return the result, or at the deadline that of the previous pass.

    `node_id` is the server that should respond, or "" if that is unknown.
    Raise Forbidden or NotPossible if the token or the server does not allow it, and RaftError for any other failure.
    """
    began = time.monotonic()
    timeout = client.settings.timeout + REQUEST_WAIT_S
    for number, _round in enumerate(waiter.rounds()):
        # Later requests accept the pass that the first one has started.
        max_age = math.ceil(time.monotonic() - began + LATENCY_S) if number else 0
        with _if_offered():
            response = client.put(PATH, {"max_age": max_age, "wait": REQUEST_WAIT_S}, timeout)
        result = _parse(response.data, node_id)
        if result.is_current:
            break
    return result


@contextlib.contextmanager
def _if_offered() -> t.Iterator[None]:
    """Raise NotPossible if the server lacks the endpoint."""
    try:
        yield
    except ApiError as exc:
        if exc.status in NOT_OFFERED:
            raise NotPossible("this version of the server cannot verify them") from None
        raise


def _parse(data: t.Mapping[str, t.Any], node_id: str) -> Verification:
    if data.get("state") not in STATES:
        raise RaftError(f"the response of {PATH} is not understood")
    if node_id and data["node_id"] != node_id:
        raise NotPossible(f"{data['node_id']} has responded instead, as through a load balancer")
    damage = ""
    if data["state"] == "damaged":
        problems = [f"{item['file']}: {item['problem']}" for item in data["damage"]]
        damage = f"{shortened(problems, 3)}; it cannot repair that: {data['repair_error']}"
    return Verification(data["current"], data["age"], data["bytes"], damage, data["repairs"])
