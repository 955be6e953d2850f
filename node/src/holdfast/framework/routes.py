# SPDX-License-Identifier: Apache-2.0
"""Routing within a mount: the declaration and lookup of routes, and the request that their handlers receive."""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from holdfast.framework.caller import Caller
from holdfast.logical.path_spec import PathSpec
from holdfast.logical.response import Operation, Response, denied

READ, UPDATE, PATCH = Operation.READ, Operation.UPDATE, Operation.PATCH
DELETE, LIST, SCAN = Operation.DELETE, Operation.LIST, Operation.SCAN
NAME = r"\w[\w.-]*+(?<=\w)"  # OpenBao's pattern for role names and usernames.
LOGIN_LIMITS = "set limits such as token_max_ttl in the role or user"  # The `limits_advice` of a login.
NO_PARAMS: Mapping[str, str] = {}


@dataclass(slots=True)
class MountRequest:
    """A request as the backend of a mount sees it.

    - `path`: relative to the mount.
    - `owner`: an ID of the caller's token, for engines that keep data per token. It is never the token itself.
    - `route`, `params`: the matching route and its path parameters.
    - `exists`: whether the target existed at the policy check, or None if the check did not depend on that.
    - `sender`: the caller's identity, if the backend's type has `needs_sender`.
    - `body`: the body of a write to a `binary` route.
    """

    operation: Operation
    path: str
    data: dict[str, Any] = field(repr=False)
    owner: str
    route: MountRoute | None
    params: Mapping[str, str]
    exists: bool | None = field(default=None, kw_only=True)
    sender: Caller = field(default=Caller(), kw_only=True)
    body: bytes = field(default=b"", kw_only=True, repr=False)

    def check_exists(self, exists: bool) -> None:
        """Raise ApiError 403 if a concurrent request has turned an authorised create into an update, or the reverse.

        Handlers of routes with an existence check must call this with the state that their transaction depends on.
        """
        if self.exists is not None and self.exists != exists:
            raise denied(by_policy=True)


# Both are methods of a backend. The request is an AuthRequest for auth methods, and a MountRequest otherwise.
Handler = Callable[[Any, Any], Awaitable[Response | None]]
Exists = Callable[[Any, Any], Awaitable[bool]]


@dataclass(frozen=True, slots=True, kw_only=True)
class MountRoute(PathSpec[Handler]):
    """A route within a mount. If it supports LIST, its path may end in "/" and its "*name" parameter may be empty.

    - `exists`: the existence check, which decides whether a write needs "create" or "update". If None, it needs
      "update".
    - `login`: whether this is an auth method's path that needs no token.
    - `leader_lists`: whether a standby forwards a list to the leader.
    - `public`: whether this is a path of a secrets engine that anyone may read, and use in its other operations.
    - `binary`: whether the handler of a public write gets the body as it is, instead of its fields.
    - `stateless`: returns whether a write with these path parameters stores nothing, so that a standby can serve it.
    """

    exists: Exists | None = None
    login: bool = False
    leader_lists: bool = False
    public: bool = False
    binary: bool = False
    stateless: Callable[[Any, Mapping[str, str]], Awaitable[bool]] | None = None

    def is_public_for(self, operation: Operation | None) -> bool:
        """Return whether an operation on this route of a secrets engine needs no token."""
        return self.public and (operation in self.handlers or operation in (READ, LIST, SCAN))

    def caseless_segment(self) -> int | None:
        """Return the position of the segment in this route's path that ignores case, such as a role name, or None."""
        return next((at for at, part in enumerate(self.path.split("/")) if part[1:] in self.caseless), None)


class _Pattern:
    """A route with its expression, which is compiled at its first use. Compiling all would delay the server's start."""

    def __init__(self, row: MountRoute) -> None:
        self.row = row

    @cached_property
    def expression(self) -> re.Pattern[str]:
        return _expression(self.row)


class Routes:
    """The route table of a backend.

    The routes that start with a path's first segment are tried in order. If there are none, the routes that start with
    a parameter are tried.
    """

    def __init__(self, *rows: MountRoute) -> None:
        self.rows = rows
        self._by_segment: dict[str, list[_Pattern]] = {}
        self._others: list[_Pattern] = []
        for row in rows:
            first = row.path.partition("/")[0]
            among = self._others if first[0] in ":*" else self._by_segment.setdefault(first, [])
            among.append(_Pattern(row))

    def find(self, path: str) -> tuple[MountRoute | None, Mapping[str, str]]:
        """Return the route for `path` and the values of its path parameters. The route is None if none matches."""
        for pattern in self._by_segment.get(path.partition("/")[0], self._others):
            if match := pattern.expression.fullmatch(path):
                params = match.groupdict()
                for name in pattern.row.caseless:
                    params[name] = params[name].lower()
                return pattern.row, params
        return None, NO_PARAMS


def _expression(row: MountRoute) -> re.Pattern[str]:
    listed = LIST in row.handlers
    named = re.sub(r":(\w+)", lambda found: f"(?P<{found[1]}>{NAME})", row.path)
    if "*" in row.path:
        return re.compile(re.sub(r"\*(\w+)$", r"(?P<\1>.*)" if listed else r"(?P<\1>.+)", named), re.ASCII | re.DOTALL)
    return re.compile(named + ("/?" if listed else ""), re.ASCII)
