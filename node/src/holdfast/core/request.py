# SPDX-License-Identifier: Apache-2.0
"""A request, the route that it takes, and the outcome that an audit device is told."""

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
MAX_FIELDS = 1000  # of a query or a form
_NO_HEADERS: Mapping[bytes, bytes] = {}


C = TypeVar("C")


class ServedBy(Enum):
    """Which server answers."""

    LEADER = "leader"  # standbys carry the request to it
    HERE = "here"  # the server that is asked, whatever its state


class AuthRequirement(Enum):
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


class BodyFormat(Enum):
    """How bodies travel."""

    ENVELOPE = "envelope"  # JSON; the answer in the envelope of logical responses
    BARE = "bare"  # JSON; the answer as it is
    STREAM = "stream"  # both bodies piece by piece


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

    route: BaseRoute[Any] | None = None
    auth_requirement: AuthRequirement | None = None  # what the route asks of the token
    params: Mapping[str, str] = field(default_factory=lambda: _NO_PARAMS)
    mount: Mount | None = None  # where the path lies in one, on the server that answers
    mount_route: MountRoute | None = None  # its row there, which `params` are of then
    client: Client | None = None
    acl: Acl | None = None
    audited: Sequence[AuditDevice] = ()  # the devices that were told of it before its handler
    creates: bool = False  # an update meets nothing; known only where it is audited
    exists: bool | None = None  # whether the target existed, if the policies allowed the write because of that
    login: Response | None = None  # the response to a successful login, before it is wrapped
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

    def permissions(self) -> Acl:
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
                    pairs = parse_qsl(self.query.decode("latin-1"), keep_blank_values=True, max_num_fields=MAX_FIELDS)
                except ValueError:
                    raise ApiError(400, f"the query has more than {MAX_FIELDS} fields") from None
                for name, value in pairs:
                    self._query.setdefault(name, []).append(value)
        return self._query

    def target(self) -> str:
        """Path and query as they go into a redirect or to the leader (percent-encoded)."""
        query = self.query.decode("latin-1")
        path = quote(self.path, safe="/:@!$&'()*+,;=~-._").replace("//", "/%2F")  # clients join slashes
        return PREFIX + path + (f"?{query}" if query else "")


@dataclass(frozen=True, kw_only=True)  # With slots, Python 3.11 cannot instantiate a subscripted generic dataclass.
class BaseRoute(PathSpec[Callable[[C, Request], Awaitable[Response | None]]], Generic[C]):
    """One path below /v1/. `C` is the type of the core that its handlers get.

    `limit`: the largest body in bytes, 0 for that of the listener. `struct`: the Go type that refusals of a bare body name; its
    parameters' types are checked then. `open`: whether a request needs no token, where the path decides; its body may have
    `open_limit` bytes. `resolve_auth`: what is asked of the token, where only the body tells; until then none is.
    `commits`: a write ends in a commit, or in a read barrier of its handler's own.
    `standby_readable`: whether a server that does not lead may answer a read, after asking the leader how far it is.
    `disabled_by`: the setting that takes the path off a listener, which answers `closed` then; `unauthenticated_by`:
    the one with which
    it asks for no token (Where.HERE only). `mounted`: the path lies in a mount, whose own routes say the rest.
    `after_failure`: the next step, which is added to the errors of every 5xx response.
    """

    served_by: ServedBy = ServedBy.LEADER
    token: AuthRequirement = AuthRequirement.REQUIRED
    namespaces: Namespaces = Namespaces.UNSUPPORTED
    form: BodyFormat = BodyFormat.ENVELOPE
    limit: int = 0
    struct: str = ""
    open: Callable[[C, Request], bool] | None = None
    open_limit: int = 0
    resolve_auth: Callable[[C, Request], Awaitable[AuthRequirement]] | None = None
    commits: bool = False
    standby_readable: Callable[[C, Request], bool] | None = None
    disabled_by: str = ""
    closed: tuple[int, str] = (405, "unsupported operation")
    unauthenticated_by: str = ""
    mounted: bool = False
    after_failure: str = ""


@dataclass(frozen=True, slots=True)
class Outcome:
    """How a request ends: the HTTP status, and the texts of `errors` or the answer as it leaves. `cause`: see ApiError."""

    status: int
    errors: tuple[str, ...] = ()
    answer: Response | None = None
    cause: str = ""


class AuditDevice(Protocol):
    """Writes down what passes. A call returns when it needs request and answer no longer, with None where that is all.

    An entry must not keep the request: its body and token are secrets, and memory.
    """

    async def request(self, request: Request) -> PendingWrite | None:
        """A request that its token and the policies permit, before its handler runs."""

    async def response(self, request: Request, outcome: Outcome) -> PendingWrite | None:
        """A request and how it ends, before the answer leaves. `request.client` is None when nobody was authenticated."""


_NO_PARAMS: Mapping[str, str] = {}
