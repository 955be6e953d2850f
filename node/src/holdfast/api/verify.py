# SPDX-License-Identifier: Apache-2.0
"""Handlers for `sys/storage/raft/verify`, where the server that is asked checks and repairs its own files.

The manual describes them (reference/api.md: Verification of stored files).
"""

from __future__ import annotations

from dataclasses import replace

from holdfast.api.raft import cluster_of, raft_route
from holdfast.core.core import HoldfastCore
from holdfast.core.errors import sealed
from holdfast.core.request import Request, ServedBy
from holdfast.logical import fields
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import Operation, Response
from holdfast.storage.types import RaftMembership, Verification

_DEFAULT_WAIT_S = 10.0
_MAX_WAIT_S = 60.0  # below the default max_request_duration


def _cluster(core: HoldfastCore, request: Request) -> RaftMembership:
    if request.client is None:  # A sealed server cannot check tokens, so the request got here unauthenticated.
        raise sealed()
    return cluster_of(core)


def _response(cluster: RaftMembership, verification: Verification) -> Response:
    return Response(
        {
            "node_id": cluster.node_id,
            "state": verification.state,
            "current": verification.current,
            "running": verification.running,
            "age": None if verification.age is None else round(verification.age, 3),
            "bytes": verification.bytes_read,
            "damage": [{"file": file, "problem": problem} for file, problem in verification.damage],
            "repair_error": verification.repair_error,
            "repairs": verification.repairs,
        }
    )


async def _read(core: HoldfastCore, request: Request) -> Response:
    cluster = _cluster(core, request)
    return _response(cluster, cluster.verification())


async def _verify(core: HoldfastCore, request: Request) -> Response:
    cluster = _cluster(core, request)
    max_age = fields.duration(request.data, "max_age")
    wait = min(fields.duration(request.data, "wait", _DEFAULT_WAIT_S), _MAX_WAIT_S)
    return _response(cluster, await cluster.verify(max_age, wait))


_ROUTE = raft_route(
    "verify",
    {Operation.READ: _read, Operation.UPDATE: _verify},
    "Read the last check of this server's own files. A write checks them now, and repairs them from memory.",
    Parameter("max_age", "duration", "Accept a check that began at most this long ago. The default is 0."),
    Parameter("wait", "duration", "Wait at most this long for the check. The default is 10 seconds, the limit 60."),
)
ROUTES = (replace(_ROUTE, served_by=ServedBy.HERE),)
