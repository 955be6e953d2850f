# SPDX-License-Identifier: Apache-2.0
"""The route table, which maps a request path to its handlers and settings.

The table drives dispatch, forwarding, sudo checks, body size limits and `?help=1`. No other code hard-codes routes.
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass, field

from holdfast.core.core import HoldfastCore
from holdfast.core.paths import Paths
from holdfast.core.request import BaseRoute, BodyFormat, Request
from holdfast.logical.response import Response

Route = BaseRoute[HoldfastCore]
Handler = Callable[[HoldfastCore, Request], Awaitable[Response | None]]

SMALL_BODY_BYTES = 65_536  # Maximum body size in bytes for unauthenticated requests and for routes with few parameters.


@dataclass(slots=True)
class _Pattern:
    route: Route
    expression: re.Pattern[str] = field(init=False)

    def __post_init__(self) -> None:
        body = re.sub(r":(\w+)", r"(?P<\1>[^/]+)", re.sub(r"\*(\w+)", r"(?P<\1>.+?)", self.route.path))
        self.expression = re.compile(body + "/?")


class Router:
    """A table that finds the route for a canonical path. Patterns are tried in the order in which they are declared.

    Any path that matches no built-in route belongs to the mounts, which share the single route `mounts`.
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
        # Prefixes of the paths whose bodies are streamed.
        self.streams = tuple(
            re.split(r"[:*]", route.path)[0] for route in self.routes if route.form is BodyFormat.STREAM
        )

    def find(self, path: str) -> tuple[Route, Mapping[str, str]]:
        """Return the route for `path` and the values of its path parameters."""
        if not path.startswith(self.paths.built_in):
            return self.mounts, _NO_PARAMS
        route = self._exact.get(path.rstrip("/"))
        if route is not None:
            return route, _NO_PARAMS
        for pattern in self._patterns:
            if match := pattern.expression.fullmatch(path):
                return pattern.route, match.groupdict()
        return self.mounts, _NO_PARAMS


_NO_PARAMS: Mapping[str, str] = {}
