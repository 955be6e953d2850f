# SPDX-License-Identifier: Apache-2.0
"""What is declared of a path, beside its handlers, and the table that finds it. Nothing else knows a path.

From the table come dispatch, forwarding, the sudo checks, the limits of bodies and `?help=1`.
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass, field
from enum import Enum
from typing import TYPE_CHECKING

from holdfast.core.paths import Paths
from holdfast.logical.path_spec import Row
from holdfast.logical.response import Answer

if TYPE_CHECKING:
    from holdfast.core.core import HoldfastCore
    from holdfast.core.lifecycle.unsealed import Unsealed
    from holdfast.core.request import Request

Handler = Callable[["HoldfastCore", "Request"], Awaitable[Answer | None]]
Open = Callable[["HoldfastCore", "Request"], bool]

SMALL = 65_536  # bytes: the largest body where nobody has shown a token, and where little is to be said


class Where(Enum):
    """Which server answers."""

    LEADER = "leader"  # standbys carry the request to it
    HERE = "here"  # the server that is asked, whatever its state


class Token(Enum):
    """What a route asks of the token."""

    REQUIRED = "required"  # a valid one whose policies permit the request
    OPTIONAL = "optional"  # one that is sent has to be valid
    VALID = "valid"  # a valid one; its policies are the handler's business
    NONE = "none"


class Namespaces(Enum):
    """What a namespace in the request means; there is only the root namespace here."""

    UNSUPPORTED = "unsupported"  # 404
    ROOT_ONLY = "root only"  # 400, as OpenBao answers on such paths
    IGNORED = "ignored"


class Form(Enum):
    """How bodies travel."""

    ENVELOPE = "envelope"  # JSON; the answer in the envelope of logical responses
    BARE = "bare"  # JSON; the answer as it is
    STREAM = "stream"  # both bodies piece by piece


@dataclass(frozen=True, slots=True, kw_only=True)
class Route(Row[Handler]):
    """One path below /v1/.

    `limit`: the largest body in bytes, 0 for that of the listener. `struct`: the Go type that refusals of a bare body name; its
    parameters' types are checked then. `open`: whether a request needs no token, where the path decides; its body may have
    `open_limit` bytes. `decides`: what is asked of the token, where only the body tells; until then none is.
    `commits`: a write ends in a commit, or in a read barrier of its handler's own.
    `follows`: whether a server that does not lead may answer a read, after asking the leader how far it is.
    `unless`: the setting that takes the path off a listener, which answers `closed` then; `token_unless`: the one with which
    it asks for no token (Where.HERE only). `mounted`: the path lies in a mount, whose own routes say the rest.
    `after_failure`: the next step, which is added to the errors of every 5xx response.
    """

    where: Where = Where.LEADER
    token: Token = Token.REQUIRED
    namespaces: Namespaces = Namespaces.UNSUPPORTED
    form: Form = Form.ENVELOPE
    limit: int = 0
    struct: str = ""
    open: Open | None = None
    open_limit: int = 0
    decides: Callable[[Unsealed, Request], Awaitable[Token]] | None = None
    commits: bool = False
    follows: Open | None = None
    unless: str = ""
    closed: tuple[int, str] = (405, "unsupported operation")
    token_unless: str = ""
    mounted: bool = False
    after_failure: str = ""

    def token_for(self, core: HoldfastCore, request: Request) -> Token:
        """What this request has to show. A standby may not know the path yet and leaves the question to the leader."""
        if self.open is None:
            return self.token
        return Token.NONE if not core.is_active() or self.open(core, request) else self.token


@dataclass(slots=True)
class _Pattern:
    route: Route
    expression: re.Pattern[str] = field(init=False)

    def __post_init__(self) -> None:
        body = re.sub(r":(\w+)", r"(?P<\1>[^/]+)", re.sub(r"\*(\w+)", r"(?P<\1>.+?)", self.route.path))
        self.expression = re.compile(body + "/?")


class Router:
    """Finds the route of a canonical path. Patterns are tried in the order of their rows.

    Paths outside the first segments that the rows name belong to the mounts: `mounts` is their one row.
    """

    def __init__(self, routes: Iterable[Route], mounts: Route) -> None:
        self.routes = (*routes, mounts)
        self.mounts = mounts
        self._exact: dict[str, Route] = {}
        self._patterns: list[_Pattern] = []
        for route in self.routes[:-1]:
            if ":" in route.path or "*" in route.path:
                self._patterns.append(_Pattern(route))
            else:
                self._exact[route.path] = route
        built_in = {route.path.partition("/")[0] + "/" for route in self.routes[:-1]}
        caseless = [
            route.path.removesuffix("*" + name)
            for route in self.routes
            for name in route.caseless
            if route.path.endswith("/*" + name)
        ]
        self.paths = Paths(tuple(sorted(built_in)), tuple(caseless))
        # Beginnings of the paths whose bodies travel piece by piece.
        self.streams = tuple(re.split(r"[:*]", route.path)[0] for route in self.routes if route.form is Form.STREAM)

    def find(self, path: str) -> tuple[Route, Mapping[str, str]]:
        """The row of `path` and what its parameters stand for."""
        if not path.startswith(self.paths.built_in):
            return self.mounts, _NOTHING
        route = self._exact.get(path.rstrip("/"))
        if route is not None:
            return route, _NOTHING
        for pattern in self._patterns:
            if match := pattern.expression.fullmatch(path):
                return pattern.route, match.groupdict()
        return self.mounts, _NOTHING


_NOTHING: Mapping[str, str] = {}
