# SPDX-License-Identifier: Apache-2.0
"""One request, from the listener to its handler."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any
from urllib.parse import parse_qsl, quote

from holdfast.logical.response import Answer, ApiError, Operation

if TYPE_CHECKING:
    from holdfast.auth.token.entry import Client
    from holdfast.core.audit.broker import AuditDevice
    from holdfast.core.mounts.table import Mount
    from holdfast.core.policy.acl import Acl
    from holdfast.core.router import Route, Token
    from holdfast.framework.routes import MountRoute

PREFIX = "/v1/"
MOST_FIELDS = 1000  # of a query or a form
_NO_HEADERS: Mapping[bytes, bytes] = {}


@dataclass(slots=True)
class Request:
    """One request. `path` has neither "/v1/" nor a leading slash; from the head half on it is canonical.

    The listener fills in the first block: `operation` is None for a method without one; header names are lower case;
    `body` is whole, `stream` is its pieces where the route takes them as they come. `forwarded`: another server of the
    cluster has carried the request here. `data` is the decoded body, or the query of a read. The pipeline fills in the rest:
    `client` and `acl` are None where the route needs no token. `encoded`: the path as it came, "" where that is not known.
    """

    operation: Operation | None
    path: str
    data: dict[str, Any] = field(default_factory=dict, repr=False)
    token: str = field(default="", repr=False)
    namespace: str = ""
    method: str = ""
    query: bytes = b""
    headers: Mapping[bytes, bytes] = field(default_factory=lambda: _NO_HEADERS, repr=False)
    body: bytes = field(default=b"", repr=False)
    stream: AsyncIterator[bytes] | None = field(default=None, repr=False)
    remote_addr: str = ""
    request_id: str = ""
    forwarded: bool = False
    encoded: str = ""
    wrap_ttl: float = 0.0  # seconds, 0 where the answer is not to be wrapped

    route: Route | None = None
    asks: Token | None = None  # what the route asks of the token
    params: Mapping[str, str] = field(default_factory=lambda: _NO_PARAMS)
    mount: Mount | None = None  # where the path lies in one, on the server that answers
    inner: MountRoute | None = None  # its row there, which `params` are of then
    client: Client | None = None
    acl: Acl | None = None
    audited: Sequence[AuditDevice] = ()  # the devices that were told of it before its handler
    creates: bool = False  # an update meets nothing; known only where it is audited
    exists: bool | None = None  # whether the target existed, if the policies allowed the write because of that
    login: Answer | None = None  # the response to a successful login, before it is wrapped
    abandoned: bool = False  # the client has closed its connection
    on_abandon: Callable[[], None] | None = None
    _query: dict[str, list[str]] | None = field(default=None, repr=False)

    def abandon(self) -> None:
        """Note that the client has closed its connection. Only logins and rekeys stop for that."""
        self.abandoned = True
        if self.on_abandon is not None:
            self.on_abandon()

    def gone(self) -> bool:
        """Return whether the client has closed its connection."""
        return self.abandoned

    def caller(self) -> Client:
        """The authenticated caller. Raises ApiError 403 where there is none."""
        if self.client is None:
            raise ApiError(403, "permission denied")
        return self.client

    def rights(self) -> Acl:
        """The caller's permissions. Raises ApiError 403 where there is no caller."""
        if self.acl is None:
            raise ApiError(403, "permission denied")
        return self.acl

    def query_values(self) -> dict[str, list[str]]:
        """The decoded query string: every value of every name."""
        if self._query is None:
            self._query = {}
            if self.query:
                try:
                    pairs = parse_qsl(self.query.decode("latin-1"), keep_blank_values=True, max_num_fields=MOST_FIELDS)
                except ValueError:
                    raise ApiError(400, f"the query has more than {MOST_FIELDS} fields") from None
                for name, value in pairs:
                    self._query.setdefault(name, []).append(value)
        return self._query

    def target(self) -> str:
        """Path and query as they go into a redirect or to the leader (percent-encoded)."""
        query = self.query.decode("latin-1")
        path = quote(self.path, safe="/:@!$&'()*+,;=~-._").replace("//", "/%2F")  # clients join slashes
        return PREFIX + path + (f"?{query}" if query else "")


_NO_PARAMS: Mapping[str, str] = {}
