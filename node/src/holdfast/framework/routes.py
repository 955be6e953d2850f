# SPDX-License-Identifier: Apache-2.0
"""The paths of a mount: what is declared of each, how one is found, and what its handler sees of a request."""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from holdfast.logical.path_spec import PathSpec
from holdfast.logical.response import Operation, Response, denied

READ, UPDATE, PATCH = Operation.READ, Operation.UPDATE, Operation.PATCH
DELETE, LIST, SCAN = Operation.DELETE, Operation.LIST, Operation.SCAN
_NAME = r"\w[\w.-]*+(?<=\w)"  # as OpenBao has the names of roles and users
NO_PARAMS: Mapping[str, str] = {}


@dataclass(slots=True)
class MountRequest:
    """A request, narrowed to its mount: `path` is relative to it; `route` is its row, and `params` what the path fills in there.

    `owner` identifies the token for engines that keep data per token; it is never the token itself.
    `exists`: whether the target existed when the policies allowed the write, if that mattered to them.
    """

    operation: Operation
    path: str
    data: dict[str, Any] = field(repr=False)
    owner: str
    route: MountRoute | None
    params: Mapping[str, str]
    exists: bool | None = field(default=None, kw_only=True)

    def check_exists(self, exists: bool) -> None:
        """Raise ApiError 403 if another request has turned a permitted create into an update, or the reverse.

        A row with `exists` calls this with what its transaction depends on.
        """
        if self.exists is not None and self.exists != exists:
            raise denied(by_policy=True)


# Both are methods of the kind, and the request is of the class that its table makes.
Handler = Callable[[Any, Any], Awaitable[Response | None]]
Exists = Callable[[Any, Any], Awaitable[bool]]


@dataclass(frozen=True, slots=True, kw_only=True)
class MountRoute(PathSpec[Handler]):
    """One path below a mount. Where it can be listed, it may end in "/" and its rest may be empty.

    `exists`: whether an update meets something, which decides between the capabilities "create" and "update"; None: it is always
    an update. `login`: a path of an auth method that needs no token.
    """

    exists: Exists | None = None
    login: bool = False

    def caseless_segment(self) -> int | None:
        """The number of the segment that has no case."""
        return next((at for at, part in enumerate(self.path.split("/")) if part[1:] in self.caseless), None)


class Routes:
    """Finds the row of a path. Rows are tried in their order, but only those that begin with its first segment, if any does."""

    def __init__(self, *rows: MountRoute) -> None:
        self.rows = rows
        self._by_segment: dict[str, list[tuple[re.Pattern[str], MountRoute]]] = {}
        self._others: list[tuple[re.Pattern[str], MountRoute]] = []
        for row in rows:
            first = row.path.partition("/")[0]
            among = self._others if first[0] in ":*" else self._by_segment.setdefault(first, [])
            among.append((_expression(row), row))

    def find(self, path: str) -> tuple[MountRoute | None, Mapping[str, str]]:
        """The row of `path`, and what its parameters stand for."""
        for expression, row in self._by_segment.get(path.partition("/")[0], self._others):
            if match := expression.fullmatch(path):
                params = match.groupdict()
                for name in row.caseless:
                    params[name] = params[name].lower()
                return row, params
        return None, NO_PARAMS


def _expression(row: MountRoute) -> re.Pattern[str]:
    listed = LIST in row.handlers
    named = re.sub(r":(\w+)", lambda found: f"(?P<{found[1]}>{_NAME})", row.path)
    if "*" in row.path:
        return re.compile(re.sub(r"\*(\w+)$", r"(?P<\1>.*)" if listed else r"(?P<\1>.+)", named), re.ASCII | re.DOTALL)
    return re.compile(named + ("/?" if listed else ""), re.ASCII)
