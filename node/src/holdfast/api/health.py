# SPDX-License-Identifier: Apache-2.0
"""The handler for `sys/health`, which reports the server's state to load balancers as an HTTP status.

The manual has the details (reference/api.md: Status).
"""

from __future__ import annotations

from holdfast.api.status import health_status
from holdfast.core.core import HoldfastCore
from holdfast.core.request import AuthRequirement, BodyFormat, Namespaces, Request, ServedBy
from holdfast.core.router import Route
from holdfast.logical import fields
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError, Operation, Response

_DEFAULTS = {
    "activecode": 200,
    "standbycode": 429,
    "sealedcode": 503,
    "uninitcode": 501,
    "removedcode": 530,
}


async def _health(core: HoldfastCore, request: Request) -> Response:
    """Report the server's health.

    Query parameters can override each status code, and `standbyok` treats a standby as active.
    """
    query = request.query_values()
    codes = {name: _code(query[name][0]) if name in query else default for name, default in _DEFAULTS.items()}
    try:
        as_active = fields.boolean({"standbyok": query["standbyok"][0]}, "standbyok") if "standbyok" in query else False
    except ApiError:
        raise ApiError(400) from None
    if as_active:
        codes["standbycode"] = codes["activecode"]
    body = health_status(core)
    return Response(body, status=codes[_state(body, core.removed())])


def _state(body: dict[str, object], removed: bool) -> str:
    if not body["initialized"]:
        return "uninitcode"
    if removed:
        return "removedcode"
    if body["sealed"]:
        return "sealedcode"
    return "standbycode" if body["standby"] else "activecode"


def _code(text: str) -> int:
    """Parse a status code from the query.

    Raises ApiError 400 unless it is 200 to 599, since a 1xx code would break the connection.
    """
    if not text.isascii() or not text.isdigit() or not 200 <= int(text) <= 599:
        raise ApiError(400)
    return int(text)


ROUTES = (
    Route(
        "sys/health",
        {Operation.READ: _health, Operation.HEADER: _health},
        "Read the state of this server as an HTTP status.",
        served_by=ServedBy.HERE,
        token=AuthRequirement.NONE,
        namespaces=Namespaces.ROOT_ONLY,
        form=BodyFormat.BARE,
        parameters=(
            Parameter("standbyok", "bool", "A standby counts as active."),
            *(
                Parameter(name, "int", f"The status code to return instead of {status}.")
                for name, status in _DEFAULTS.items()
            ),
        ),
    ),
)
