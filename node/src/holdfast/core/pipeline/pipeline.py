# SPDX-License-Identifier: Apache-2.0
"""The way of every request, in two halves (architecture.md: Request flow).

Head, before a byte of the body is kept: canonical path, route, is the token known? It runs on a standby too, on what that
has applied. Whole, when the body is there: decode, policy, audit point, handler, errors, audit point.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

from holdfast.auth.token.entry import Client
from holdfast.core import field_limits
from holdfast.core.core import HoldfastCore
from holdfast.core.lifecycle.unsealed import UnsealedState
from holdfast.core.pipeline.denial_log import DenialLog
from holdfast.core.pipeline.metrics import RequestMetrics
from holdfast.core.pipeline.mount_request import existence_check, normalize_for_acl
from holdfast.core.policy.acl import Acl
from holdfast.core.policy.list_filter import filtered
from holdfast.core.request import AuthRequirement, BodyFormat, Namespaces, Outcome, Request, ServedBy
from holdfast.core.router import Route, Router
from holdfast.core.upgrade_guard import SAFEGUARDS, needs_format
from holdfast.logical.ignored import warn
from holdfast.logical.path_spec import MAX_STRING_CHARS
from holdfast.logical.response import (
    ApiError,
    Operation,
    Response,
    StandbyError,
    denied,
    unsupported_operation,
    unsupported_path,
)
from holdfast.storage.types import NotLeader, StorageError, Unavailable

_ELECTION = 1.0  # seconds that a request with a token that is not known waits for a leader
_REPLACED = 5.0  # seconds that it waits on a standby whose state is being replaced; the leader's has been by then
_POLL = 0.05
_NOT_AUDITED = "no audit device has recorded this response; it is sent anyway, since its keys are valid now"
_LISTS = (Operation.LIST, Operation.SCAN)
_READS = (Operation.READ, Operation.LIST, Operation.SCAN, Operation.HEADER, Operation.HELP)
_STORED = (Operation.READ, *_LISTS)  # reads of what is stored
_WRITES = (Operation.UPDATE, Operation.PATCH)

Decode = Callable[[Request], Awaitable[dict[str, Any]]]


async def _as_it_is(request: Request) -> dict[str, Any]:
    return request.data


class Pipeline:
    """Answers the requests of one server."""

    def __init__(self, core: HoldfastCore, router: Router) -> None:
        self.core = core
        self.router = router
        self.audit = core.audit.point
        self.traffic = RequestMetrics(self.audit)
        self._refusals = DenialLog()

    async def head(self, request: Request) -> Route:
        """The first half: fills in `path`, `route`, `params` and `client`. No use of the token is counted.

        Raises ApiError for what is refused whatever the body is.
        """
        operation = request.operation
        if operation is None:
            logical = self.router.find(self.router.paths.canonical(request.path))[0].form is BodyFormat.ENVELOPE
            if request.method == "OPTIONS" and logical:
                raise ApiError(400, "cannot handle internal-only request operation")
            raise ApiError(405)
        path = self._normal(request)
        route, params = self.router.find(path)
        if request.namespace and route.namespaces is not Namespaces.IGNORED:
            if route.namespaces is Namespaces.ROOT_ONLY:
                raise ApiError(400, "operation unavailable in namespaces")
            raise ApiError(404, "namespaces are not supported; leave the namespace header out")
        request.path, request.params, request.route = path, params, route
        strict = route.form is not BodyFormat.ENVELOPE or operation is Operation.HEADER
        if strict and operation not in route.handlers and operation is not Operation.HELP:
            raise unsupported_path() if route.form is BodyFormat.STREAM and operation in _LISTS else ApiError(405)
        if request.wrap_ttl and route.form is not BodyFormat.ENVELOPE:
            if route.form is BodyFormat.STREAM or operation not in _READS:
                raise ApiError(
                    400, "the answer of this path cannot be wrapped; send the request without X-Vault-Wrap-TTL"
                )
            request.wrap_ttl = 0.0  # a status, which clients ask for with the same header as all else
        if route.served_by is ServedBy.LEADER:
            state = await self.core.ready()
            request.auth_requirement = route.token if route.open is None else self._requirement(route, request)
            if request.auth_requirement is not AuthRequirement.NONE:
                request.client = await self._known(state, request)
        else:
            request.auth_requirement = route.token
        return route

    def _requirement(self, route: Route, request: Request) -> AuthRequirement:
        """Return the token requirement on a route with logins. A standby may not know the mount yet, so it asks for none."""
        assert route.open is not None
        return AuthRequirement.NONE if not self.core.is_active() or route.open(self.core, request) else route.token

    async def run(self, request: Request, decode: Decode = _as_it_is) -> Response | None:
        """Both halves, the first only where it has not been run. None: 204 for a write, 404 for a read.

        `decode` makes `Request.data` of the body; raises ApiError 400.
        Raises ApiError, or StandbyError on a standby that another server has to answer for; that one passes no audit point.
        """
        began = time.perf_counter()
        try:
            response = await self._run(request, decode)
        except StandbyError:
            if request.audited:
                await self._passed_on(request)
            raise
        except Exception as error:
            raise await self.refused(request, error, began) from None
        status = status_of(None, request) if response is None else response.status or 200
        if self.audit.devices or request.audited:
            try:
                await self._record_response(request, response, status)
            except BaseException:
                self.traffic.note(request, 500, began)
                if response is not None and response.stream is not None:
                    await response.stream.aclose()
                raise
        self.traffic.note(request, status, began)
        return response

    async def _record_response(self, request: Request, response: Response | None, status: int) -> None:
        try:
            await self.audit.response(request, Outcome(status, answer=response))
        except ApiError:
            if response is None or not response.irreplaceable:
                raise
            response.warnings = [*(response.warnings or ()), _NOT_AUDITED]

    async def refused(self, request: Request, error: Exception, began: float | None = None) -> Exception:
        """What the client gets for `error`, which the audit point has seen then. StandbyError comes back unseen."""
        known = self.core.translate(error)
        self._refusals.note(request, known)
        if isinstance(known, StandbyError):
            if request.audited:
                await self._passed_on(request)
            return known
        status, texts, cause = (
            (known.status, known.errors, known.cause) if isinstance(known, ApiError) else (500, [], "")
        )
        if self.audit.devices or request.audited:
            try:
                await self.audit.response(request, Outcome(status, tuple(texts), cause=cause))
            except ApiError as failed:
                known, status = failed, failed.status
        self.traffic.note(request, status, began)
        if status >= 500 and isinstance(known, ApiError) and request.route is not None and request.route.after_failure:
            return ApiError(status, *known.errors, request.route.after_failure)
        return known

    async def _run(self, request: Request, decode: Decode) -> Response | None:
        route = request.route or await self.head(request)
        operation = request.operation
        assert operation is not None
        core = self.core
        state, follows = None, False
        if route.served_by is ServedBy.LEADER:
            try:
                state = core.serving() or await core.taking_over()
            except StandbyError:
                if not self._follows(request, route):
                    raise
                state, follows = await core.following(), True
                if state.audit.lacking:
                    raise
        decoded = route.form is BodyFormat.ENVELOPE or route.struct
        if decoded:
            request.data = await decode(request)
        if route.mounted and state is not None:
            request.mount, request.mount_route, request.params = state.mounts.locate(request.path)
            if request.mount is None and route.commits and operation not in _READS:
                await core.storage.read_barrier()  # refused only if that is the latest state
                request.mount, request.mount_route, request.params = state.mounts.locate(request.path)
            if route.open is not None:  # asked anew: a standby could not tell, and mounts change
                request.auth_requirement = (
                    AuthRequirement.NONE
                    if request.mount_route is not None and request.mount_route.login
                    else route.token
                )
        if decoded and request.body and len(request.body) > MAX_STRING_CHARS:
            await field_limits.check(request.mount_route or route, request.data, core.storage.value_limit)
        client: Client | None = None
        if state is not None:
            # A write that ends in a commit needs no round of its own: the commit fails if this node no longer leads. Where
            # none follows, because the request is refused here, the round comes before the refusal; engines do the same.
            current = operation in _READS or not route.commits
            if current and not follows:
                await core.storage.read_barrier()
            if request.wrap_ttl:
                needs_format(core.cluster, SAFEGUARDS, "response wrapping")
            if route.resolve_auth is not None and operation in route.handlers:
                request.auth_requirement = await route.resolve_auth(core, request)
            if request.auth_requirement is not AuthRequirement.NONE and (
                request.token or request.auth_requirement is not AuthRequirement.OPTIONAL
            ):
                client = await self._admit(state, request, route, current=current)
        elif request.auth_requirement is AuthRequirement.REQUIRED:
            await self._admit_here(request, route)
        if request.wrap_ttl and request.client is None and not (request.mount_route and request.mount_route.login):
            raise ApiError(
                400,
                "only the answer to a token or to a login can be wrapped; send this request without X-Vault-Wrap-TTL",
            )
        try:
            if self.audit.devices:
                await self._record(request, follows=follows)
            return await self._act(request, route, operation)
        finally:
            if client is not None and client.spent and state is not None:
                await state.tokens.revoke(client.salted)

    async def _record(self, request: Request, *, follows: bool) -> None:
        """The audit point before the handler. A standby whose devices fail leaves the request to the leader."""
        if request.operation is Operation.UPDATE and request.client is not None:
            with contextlib.suppress(ApiError):  # the handler will say it
                request.creates = await existence_check(request, request.client) is False
        try:
            await self.audit.request(request)
        except ApiError:
            if follows:
                raise StandbyError from None
            raise

    async def _passed_on(self, request: Request) -> None:
        """Leadership was lost after the audit point had seen the request: it ends here, and begins anew at the leader."""
        with contextlib.suppress(ApiError):
            await self.audit.response(request, Outcome(503, ("leadership has moved: the request is passed on",)))
        request.audited = ()

    def _follows(self, request: Request, route: Route) -> bool:
        """Whether this server may answer although it does not lead. Uses of a token are counted by the leader."""
        client = request.client
        return (
            route.standby_readable is not None
            and request.operation in _STORED
            and not (request.forwarded or request.wrap_ttl)
            and client is not None
            and not client.entry.num_uses
            and route.standby_readable(self.core, request)
        )

    async def _act(self, request: Request, route: Route, operation: Operation) -> Response | None:
        if operation is Operation.HELP:
            mount, mount_route = request.mount, request.mount_route
            text = route.help() if mount is None or mount_route is None else mount_route.help(mount.entry.prefix)
            return Response({"help": text, "see_also": None}, bare=True)
        if not route.handlers:
            raise unsupported_path()
        handler = route.handlers.get(operation)
        if handler is None:
            if operation in _LISTS:  # its path is another one, which ends in "/"
                raise unsupported_path()
            raise unsupported_operation()
        response = await handler(self.core, request)
        if operation in _LISTS and request.acl is not None and (template := request.acl.shown(request.path)):
            response = await filtered(response, template, request.path, partial(self._sees, request.acl))
        if route.form is BodyFormat.BARE:
            if response is not None:
                response.bare = True
        elif route.form is BodyFormat.ENVELOPE and not route.any_fields:
            warn(response, operation, request.data, [item.name for item in route.parameters], request.params)
        if request.wrap_ttl and response is not None and not (response.bare or response.wrap_info):
            return await self._wrapped(response, request)
        return response

    async def _wrapped(self, response: Response, request: Request) -> Response:
        try:
            wrapped = await self.core.unsealed().wrapping.wrap(response, request)
        except StorageError as error:
            if request.operation in _READS:
                raise
            # Not as "nothing was changed": neither a client nor this server may take it to the next leader.
            raise ApiError(500, f"the request was carried out, but its answer could not be wrapped: {error}") from None
        wrapped.irreplaceable = response.irreplaceable
        return wrapped

    def _sees(self, acl: Acl, path: str) -> bool:
        """Whether the policies allow to read `path`, or to list it where it ends in "/"."""
        operation = Operation.LIST if path.endswith("/") else Operation.READ
        path = self.router.paths.canonical(path, final_slash=operation is Operation.LIST)
        mount, mount_route, _ = self.core.unsealed().mounts.locate(path)
        acl, path = normalize_for_acl(acl, path, mount, mount_route)
        return acl.allows(operation, path, {}, sudo=operation in (mount_route or self.router.find(path)[0]).sudo)

    def _normal(self, request: Request) -> str:
        """The canonical path, checked; listings always end in "/". Raises ApiError 400 for what can never be served."""
        listing = request.operation in _LISTS
        path = self.router.paths.canonical(request.path, final_slash=listing)
        if not path.isprintable():
            raise ApiError(400, "path cannot contain non-printable characters")
        if ".." in path and ".." in path.split("/"):
            raise ApiError(400, "path cannot contain parent references")
        if listing:
            return path if path.endswith("/") else path + "/"
        if request.operation in _WRITES and path.endswith("/"):
            raise ApiError(400, "cannot write to a path ending in '/'")
        return path

    async def _known(self, state: UnsealedState, request: Request) -> Client | None:
        """The caller, as far as the token goes. A token that this server does not know yet is looked for once more."""
        if not request.token and request.auth_requirement is AuthRequirement.OPTIONAL:
            return None
        try:
            client = await state.tokens.use(request.token, request.remote_addr, count=False)
        except Unavailable:  # the state that it would be in is being replaced
            client = None
        if client is None and request.token:
            await self._catch_up()
            state = await self.core.ready()
            client = await state.tokens.use(request.token, request.remote_addr, count=False)
        if client is None:
            raise denied()
        return client

    async def _catch_up(self) -> None:
        """Return when everything that was acknowledged before is visible here, on a standby too. Waits a bounded time
        for a leader and, on a standby, for a state that is being replaced. Raises StorageError."""
        ha, began = self.core.ha, time.monotonic()
        while True:
            try:
                if ha is None or ha.is_leader():
                    await self.core.storage.read_barrier()
                else:
                    await ha.standby_read_barrier()
                return
            except NotLeader:
                if time.monotonic() - began >= _ELECTION:
                    raise
            except Unavailable:
                if ha is None or ha.is_leader() or time.monotonic() - began >= _REPLACED:
                    raise
            await asyncio.sleep(_POLL)

    async def _admit(self, state: UnsealedState, request: Request, route: Route, *, current: bool) -> Client:
        """Count the use of the token where rights are needed, and ask the policies.

        `current`: what this node has applied is known to be current.
        """
        client = request.client
        if client is None or client.entry.num_uses or not await state.tokens.stands(client):
            client = await state.tokens.use(
                request.token, request.remote_addr, count=request.auth_requirement is AuthRequirement.REQUIRED
            )
        if client is None:  # its time is over since the head half
            raise denied()
        acl = await self._permits(state, request, route, client)
        if acl is None and not current:
            await self.core.storage.read_barrier()
            acl = await self._permits(state, request, route, client)
        if acl is None:
            if client.spent:
                await state.tokens.revoke(client.salted)
            raise denied(by_policy=True)
        request.client, request.acl = client, acl
        return client

    async def _admit_here(self, request: Request, route: Route) -> None:
        """As `_admit`, on whatever server was asked: a standby judges by what it has applied, and a sealed one does nothing."""
        core = self.core
        state = core.unsealed_state
        if state is None:
            return
        if core.is_active():
            client = await self._admit(state, request, route, current=False)
            if client.spent:
                await state.tokens.revoke(client.salted)
            return
        reads = request.operation in _READS  # a scrape comes every few seconds, and needs tokens and policies only
        state = await (core.ready() if reads else core.loaded(again=True))
        known = await state.tokens.use(request.token, request.remote_addr, count=False)
        if known is None and request.token and reads:
            with contextlib.suppress(StorageError):  # without a leader, what is applied here has to do
                await self._catch_up()
            known = await state.tokens.use(request.token, request.remote_addr, count=False)
        if known is None:
            raise denied()
        if await self._permits(state, request, route, known) is None:
            raise denied(by_policy=True)
        if known.entry.num_uses:  # each standby would allow as many uses again
            raise ApiError(
                400, "a standby cannot count the uses of this token (num_uses): use one without such a limit"
            )
        request.client = known

    async def _permits(self, state: UnsealedState, request: Request, route: Route, client: Client) -> Acl | None:
        """The caller's rights; None when they do not cover the request."""
        acl = await state.policies.acl(client.entry.policies)
        operation = request.operation
        if acl.root or request.auth_requirement is not AuthRequirement.REQUIRED or operation is Operation.HELP:
            return acl
        assert operation is not None
        mount_route = request.mount_route
        rules, path = (
            normalize_for_acl(acl, request.path, request.mount, mount_route)
            if mount_route and mount_route.caseless
            else (acl, request.path)
        )
        exists = (
            await existence_check(request, client)
            if operation is Operation.UPDATE and rules.asks(operation, path)
            else None
        )
        request.exists, row = exists, mount_route or route
        allowed = rules.allows(
            operation,
            path,
            request.data,
            exists,
            sudo=operation in row.sudo,
            wrap_ttl=request.wrap_ttl,
            parameters=row.parameters,
        )
        return acl if allowed else None


def status_of(response: Response | None, request: Request) -> int:
    """The HTTP status of a success, and of a read that found nothing."""
    if response is None:
        return 404 if request.operation in _READS else 204
    return response.status or 200
