# SPDX-License-Identifier: Apache-2.0
"""The types that describe a request, its route, and the outcome that is reported to audit devices."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from typing import Any, Generic, Protocol, TypeVar
from urllib.parse import parse_qsl, quote

from holdfast.audit.types import PendingWrite
from holdfast.auth.token.entry import Client
from holdfast.core.mounts.table import Mount
from holdfast.core.policy.acl import Acl
from holdfast.framework.routes import MountRoute
from holdfast.logical.path_spec import PathSpec
from holdfast.logical.response import ApiError, Operation, Response

PREFIX = "/v1/"
MAX_FIELDS = 1000  # Maximum number of fields in a query string or a form.
_NO_HEADERS: Mapping[bytes, bytes] = {}


C = TypeVar("C")


class ServedBy(Enum):
    """A choice of which server handles a route's requests: the leader, or the server that receives them."""

    LEADER = "leader"  # Standbys forward the request to the leader.
    HERE = "here"  # The server that receives the request handles it, in any state.


class AuthRequirement(Enum):
    """The authentication that a route requires."""

    REQUIRED = "required"  # A valid token whose policies allow the request.
    OPTIONAL = "optional"  # No token is needed, but one that is sent must be valid.
    VALID = "valid"  # A valid token. The handler checks its policies.
    NONE = "none"


class Namespaces(Enum):
    """The way a route treats a request that names a namespace. Only the root namespace exists."""

    UNSUPPORTED = "unsupported"  # Respond with 404.
    ROOT_ONLY = "root only"  # Respond with 400, as OpenBao does on these paths.
    IGNORED = "ignored"


class BodyFormat(Enum):
    """The encoding of a route's request and response bodies."""

    ENVELOPE = "envelope"  # JSON, with the response inside the standard envelope (`data`, `auth` and so on).
    BARE = "bare"  # JSON, with no envelope around the response.
    STREAM = "stream"  # Both bodies are streamed in chunks.


@dataclass(slots=True)
class Request:
    """One API request. `path` has no "/v1/" prefix or leading slash, and is canonical once the request has been routed.

    The listener sets the first group of fields:

    - `operation`: None if the HTTP method maps to no operation.
    - `data`: the decoded body, or the query parameters of a read.
    - `headers`: keyed by lower-case name.
    - `body`, `stream`: the whole body, or its chunks on a streaming route.
    - `forwarded`: whether another server of the cluster forwarded the request.
    - `encoded`: the path as it was received, or "" if that is unknown.
    - `client_chain`: returns the client's certificates in DER, if the listener has verified them and allows logins.

    The pipeline sets the rest. `client` and `acl` are None if the route needs no token.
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
    client_chain: Callable[[], Sequence[bytes]] = tuple
    wrap_ttl: float = 0.0  # In seconds. 0 means that the response is not wrapped.

    route: BaseRoute[Any] | None = None
    auth_requirement: AuthRequirement | None = None  # The authentication that this request needs.
    params: Mapping[str, str] = field(default_factory=lambda: _NO_PARAMS)
    mount: Mount | None = None  # The mount that contains the path. Set only on the server that handles the request.
    mount_route: MountRoute | None = None  # The route within that mount. If it is set, `params` belongs to it.
    client: Client | None = None
    acl: Acl | None = None
    audited: Sequence[AuditDevice] = ()  # The audit devices that got the request before its handler ran.
    audit_parts: tuple[object, Any] = field(default=(None, None), repr=False)  # A formatter, and what it can use again.
    # The writes of a request entry that nobody has waited for yet, and whether their failure forwards the request.
    unconfirmed: tuple[list[PendingWrite], bool] | None = None
    creates: bool = False  # Whether the target of an update does not exist yet. Set only for audited requests.
    exists: bool | None = None  # Whether the target existed, if the policy check depended on that.
    login: Response | None = None  # The response to a successful login, before it is wrapped.
    abandoned: bool = False  # Whether the client has closed its connection.
    on_abandon: Callable[[], None] | None = None
    _query: dict[str, list[str]] | None = field(default=None, repr=False)

    def abandon(self) -> None:
        """Record that the client has closed its connection. Only logins and rekeys are aborted because of that."""
        self.abandoned = True
        if self.on_abandon is not None:
            self.on_abandon()

    def gone(self) -> bool:
        """Return whether the client has closed its connection."""
        return self.abandoned

    def caller(self) -> Client:
        """Return the authenticated caller. Raises ApiError 403 if there is none."""
        if self.client is None:
            raise ApiError(403, "permission denied")
        return self.client

    def permissions(self) -> Acl:
        """Return the caller's ACL. Raises ApiError 403 if the request is not authenticated."""
        if self.acl is None:
            raise ApiError(403, "permission denied")
        return self.acl

    def query_values(self) -> dict[str, list[str]]:
        """Return the decoded query string, as a list of values for each name."""
        if self._query is None:
            self._query = {}
            if self.query:
                try:
                    pairs = parse_qsl(self.query.decode("latin-1"), keep_blank_values=True, max_num_fields=MAX_FIELDS)
                except ValueError:
                    raise ApiError(400, f"the URL's query has more than {MAX_FIELDS} fields") from None
                for name, value in pairs:
                    self._query.setdefault(name, []).append(value)
        return self._query

    def target(self) -> str:
        """Return the percent-encoded path and query, for a redirect or for forwarding to the leader."""
        query = self.query.decode("latin-1")
        # Clients would collapse a double slash.
        path = quote(self.path, safe="/:@!$&'()*+,;=~-._").replace("//", "/%2F")
        return PREFIX + path + (f"?{query}" if query else "")


@dataclass(frozen=True, kw_only=True)  # With slots, Python 3.11 cannot instantiate a subscripted generic dataclass.
class BaseRoute(PathSpec[Callable[[C, Request], Awaitable[Response | None]]], Generic[C]):
    """The declaration of one path below /v1/. `C` is the type of the core that its handlers receive.

    - `limit`: the maximum body size in bytes, or 0 for the listener's limit.
    - `struct`: the Go type name used in errors about a bare body. If it is set, parameter types are checked.
    - `open`: returns whether a request needs no token, judging by its path.
    - `open_limit`: the maximum body size in bytes for such a request.
    - `maybe_public`: returns whether an operation may need no token, judging by its path. Its mount then decides.
    - `resolve_auth`: chooses the authentication requirement after the body is parsed. No token is checked before that.
    - `commits`: whether the handler of a write always commits or runs its own read barrier.
    - `standby_readable`: returns whether a standby may serve a read, after catching up with the leader.
    - `disabled_by`: the listener setting that disables this route.
    - `closed`: the status and message that are returned while the route is disabled.
    - `unauthenticated_by`: the listener setting that removes the need for a token (only with `ServedBy.HERE`).
    - `mounted`: whether the path belongs to a mount, whose own routes supply the details.
    - `after_failure`: advice that is appended to the errors of every 5xx response.
    - `repeatable`: whether a standby may send a write again if the leader's response was lost.
    """

    served_by: ServedBy = ServedBy.LEADER
    token: AuthRequirement = AuthRequirement.REQUIRED
    namespaces: Namespaces = Namespaces.UNSUPPORTED
    form: BodyFormat = BodyFormat.ENVELOPE
    limit: int = 0
    struct: str = ""
    open: Callable[[C, Request], bool] | None = None
    open_limit: int = 0
    maybe_public: Callable[[Operation, str], bool] | None = None
    resolve_auth: Callable[[C, Request], Awaitable[AuthRequirement]] | None = None
    commits: bool = False
    standby_readable: Callable[[C, Request], bool] | None = None
    disabled_by: str = ""
    closed: tuple[int, str] = (405, "unsupported operation")
    unauthenticated_by: str = ""
    mounted: bool = False
    after_failure: str = ""
    repeatable: bool = False


@dataclass(frozen=True, slots=True)
class Outcome:
    """The result of a request: its HTTP status, and either error messages or the final response.

    For `cause`, see ApiError.
    """

    status: int
    errors: tuple[str, ...] = ()
    answer: Response | None = None
    cause: str = ""


class AuditDevice(Protocol):
    """The interface of an audit device.

    Each method returns once it no longer needs the request and the response. It returns the pending write, or None if
    the entry is already written. A device must not keep the request, because its body and token are secret and may be
    large.
    """

    async def request(self, request: Request) -> PendingWrite | None:
        """Record a request that has been authorised, before its handler runs."""

    async def response(self, request: Request, outcome: Outcome) -> PendingWrite | None:
        """Record the outcome of a request before the response is sent.

        `request.client` is None if it was not authenticated.
        """


_NO_PARAMS: Mapping[str, str] = {}
