# SPDX-License-Identifier: Apache-2.0
"""Handlers for `sys/ha-status`, `sys/leader` and `sys/step-down` (reference/api.md: Status)."""

from __future__ import annotations

from holdfast.api.status import ha_status, leader_status
from holdfast.core.core import HoldfastCore
from holdfast.core.request import AuthRequirement, BodyFormat, Namespaces, Request, ServedBy
from holdfast.core.router import Route
from holdfast.logical.response import Operation, Response

_READ, _UPDATE = Operation.READ, Operation.UPDATE


async def _ha_status(core: HoldfastCore, _: Request) -> Response:
    return Response(ha_status(core), top_level=True)


async def _step_down(core: HoldfastCore, _: Request) -> None:
    if core.ha is not None:
        await core.ha.step_down()


async def _leader(core: HoldfastCore, _: Request) -> Response:
    return Response(leader_status(core))


ROUTES = (
    Route("sys/ha-status", {_READ: _ha_status}, "List the servers of the cluster, as the leader sees them."),
    Route(
        "sys/step-down",
        {_UPDATE: _step_down},
        "Make the leader step down.",
        sudo=frozenset({_UPDATE}),
        namespaces=Namespaces.ROOT_ONLY,
    ),
    Route(
        "sys/leader",
        {_READ: _leader},
        "Read which server is the leader, as far as this server knows.",
        served_by=ServedBy.HERE,
        token=AuthRequirement.NONE,
        namespaces=Namespaces.IGNORED,
        form=BodyFormat.BARE,
    ),
)
