# SPDX-License-Identifier: Apache-2.0
"""The handler for `sys/tools/random`, which returns random bytes from the operating system."""

from __future__ import annotations

from holdfast.core.core import HoldfastCore
from holdfast.core.request import Request
from holdfast.core.router import Route
from holdfast.logical import random_bytes
from holdfast.logical.response import Operation, Response


async def _random(_: HoldfastCore, request: Request) -> Response:
    return random_bytes.respond(request.params, request.data)


ROUTES = tuple(
    Route(f"sys/tools/{path}", {Operation.UPDATE: _random}, random_bytes.SUMMARY, parameters=random_bytes.PARAMETERS)
    for path in random_bytes.PATHS
)
