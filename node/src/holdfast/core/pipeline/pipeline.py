# SPDX-License-Identifier: Apache-2.0
"""The request pipeline, which has two phases (develop/architecture.md: Request flow).

The head phase runs before the body is read. It normalizes the path, finds the route and checks that the token exists. A
standby runs it too, on the state that it has applied. The second phase needs the whole body: it decodes the body,
checks the policies, audits the request, runs the handler and audits the response.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

from holdfast.auth.token.entry import Client
from holdfast.barrier.keyring import BarrierError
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
from holdfast.logical import ignored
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

_ELECTION_WAIT_S = 1.0  # How long a request with an unknown token waits for a leader.
# How long it waits on a standby whose state is being replaced. The leader has finished by then.
_REPLACEMENT_WAIT_S = 5.0
_POLL_INTERVAL_S = 0.05
_NOT_AUDITED = (
    "no audit device has recorded this response; it is sent anyway, because the new keys in it are already in effect"
)
_LISTS = (Operation.LIST, Operation.SCAN)
_READS = (Operation.READ, Operation.LIST, Operation.SCAN, Operation.HEADER, Operation.HELP)
_STORAGE_READS = (Operation.READ, *_LISTS)  # reads of stored data
_WRITES = (Operation.UPDATE, Operation.PATCH)

Decode = Callable[[Request], Awaitable[dict[str, Any]]]


async def _already_decoded(request: Request) -> dict[str, Any]:
    return request.data


class Pipeline:
    """Runs one server's requests through authentication, authorization, audit and their handlers."""

    def __init__(self, core: HoldfastCore, router: Router) -> None:
        self.core = core
        self.router = router
        self.audit = core.audit.broker
        self.traffic = RequestMetrics(self.audit)
        self._denials = DenialLog()

    async def head(self, request: Request) -> Route:
        """Route a request and look up its token before the body is read. This does not count as a use of the token.

        Sets the request's `path`, `route`, `params` and `client`. Raises ApiError if the request must be rejected
        regardless of its body.
        """
        operation = request.operation
        if operation is None:
            logical = self.router.find(self.router.paths.canonical(request.path))[0].form is BodyFormat.ENVELOPE
            if request.method == "OPTIONS" and logical:
                raise ApiError(400, "cannot handle internal-only request operation")
            raise ApiError(405)
        path = self._canonical_path(request)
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
                    400, "the response of this path cannot be wrapped; send the request without X-Vault-Wrap-TTL"
                )
            request.wrap_ttl = 0.0  # Clients send the wrap header with every request, including status reads.
        if route.served_by is ServedBy.LEADER:
            state = await self.core.ready()
            request.auth_requirement = route.token if route.open is None else self._requirement(route, request)
            if request.auth_requirement is not AuthRequirement.NONE:
                try:
                    request.client = await self._look_up_token(state, request)
                except ApiError:
                    if not (route.maybe_public and route.maybe_public(operation, path)):
                        raise
                    request.auth_requirement = AuthRequirement.NONE
            elif route.open is not None and request.token and not self.core.is_active():
                with contextlib.suppress(ApiError, StorageError):  # A valid token may send a larger body.
                    request.client = await self._look_up_token(state, request)
        else:
            request.auth_requirement = route.token
        return route

    def _requirement(self, route: Route, request: Request) -> AuthRequirement:
        """Return whether a request to an auth method needs a token. A login path needs none.

        A standby may not know the mount yet, so it requires no token and leaves the check to the leader.
        """
        assert route.open is not None
        return AuthRequirement.NONE if not self.core.is_active() or route.open(self.core, request) else route.token

    async def run(self, request: Request, decode: Decode = _already_decoded) -> Response | None:
        """Authenticate, authorize, audit and handle a request, and return its response.

        This calls `head` first if that has not run yet. A result of None means 204 for a write and 404 for a read.
        `decode` parses the body into `Request.data`, or raises ApiError 400.

        Raises ApiError for a failed request, and StandbyError if the request must be forwarded to the leader.
        """
        began = time.perf_counter()
        try:
            response = await self._run(request, decode)
        except StandbyError:
            if request.audited:
                await self._audit_forwarding(request)
            raise
        except Exception as error:
            raise await self.refused(request, error, began) from None
        status = status_of(None, request) if response is None else response.status or 200
        if self.audit.devices or request.audited:
            try:
                await self._audit_response(request, response, status)
            except StandbyError:
                raise
            except BaseException:
                self.traffic.note(request, 500, began)
                if response is not None and response.stream is not None:
                    await response.stream.aclose()
                raise
        self.traffic.note(request, status, began)
        return response

    async def _audit_response(self, request: Request, response: Response | None, status: int) -> None:
        try:
            await self.audit.response(request, Outcome(status, answer=response))
        except ApiError:
            if response is None or not response.irreplaceable:
                raise
            response.warnings = [*(response.warnings or ()), _NOT_AUDITED]

    async def refused(self, request: Request, error: Exception, began: float | None = None) -> Exception:
        """Translate `error` into the error for the client, and audit it.

        A StandbyError is returned without being audited.
        """
        known = self.core.translate(error)
        self._denials.note(request, known)
        if isinstance(known, StandbyError):
            if request.audited:
                await self._audit_forwarding(request)
            return known
        status, texts, cause = (
            (known.status, known.errors, known.cause) if isinstance(known, ApiError) else (500, [], "")
        )
        if self.audit.devices or request.audited:
            try:
                await self.audit.response(request, Outcome(status, tuple(texts), cause=cause))
            except StandbyError as forwarded:
                return forwarded
            except ApiError as failed:
                known, status = failed, failed.status
        self.traffic.note(request, status, began)
        if status >= 500 and isinstance(known, ApiError) and request.route is not None and request.route.after_failure:
            return ApiError(status, *known.errors, request.route.after_failure)
        return known

    async def _run(self, request: Request, decode: Decode) -> Response | None:
        route = request.route or await self.head(request)
        state, on_standby = await self._serving_state(request, route)
        await self._parse(request, route, state, decode)
        client = await self._authorize(request, route, state, on_standby=on_standby)
        try:
            if self.audit.devices:
                await self._audit_request(request, on_standby=on_standby)
            return await self._handle(request, route)
        finally:
            if client is not None and client.spent and state is not None:
                await state.tokens.revoke(client.salted)

    async def _serving_state(self, request: Request, route: Route) -> tuple[UnsealedState | None, bool]:
        """Return the unsealed state to serve the request from, and whether this server serves it as a standby.

        The state is None on a route that is never forwarded. Raises StandbyError if the leader has to handle the
        request.
        """
        if route.served_by is not ServedBy.LEADER:
            return None, False
        try:
            return self.core.serving() or await self.core.taking_over(), False
        except StandbyError:
            if not await self._standby_may_answer(request, route):
                raise
            state = await self.core.following()
            if state.audit.lacking:
                raise
            return state, True

    async def _parse(self, request: Request, route: Route, state: UnsealedState | None, decode: Decode) -> None:
        """Find the request's mount, decode the body, and check the field lengths against the mount's route."""
        if route.mounted and state is not None:
            request.mount, request.mount_route, request.params = state.mounts.locate(request.path)
            if request.mount is None and route.commits and request.operation not in _READS:
                await self.core.storage.read_barrier()  # Refuse a write only on the latest state.
                request.mount, request.mount_route, request.params = state.mounts.locate(request.path)
            if route.open is not None:  # Decide again, because a standby could not tell and mounts may have changed.
                login = request.mount_route is not None and request.mount_route.login
                request.auth_requirement = AuthRequirement.NONE if login else route.token
                request.client = None if login else request.client
            elif request.mount_route is not None and request.mount_route.public:
                is_public = request.mount_route.is_public_for(request.operation)
                request.auth_requirement = AuthRequirement.NONE if is_public else route.token
                request.client = None if is_public else request.client
                if request.mount_route.binary:
                    return
            else:
                request.auth_requirement = route.token
            is_unchecked = request.client is None and request.auth_requirement is not AuthRequirement.NONE
            if is_unchecked and route.maybe_public and request.body:  # The path only looked public in the head phase.
                request.client = await self._look_up_token(state, request)
        decoded = route.form is BodyFormat.ENVELOPE or route.struct
        if decoded and (request.query or request.operation not in _READS):  # A read has its fields in the query.
            request.data = await decode(request)
        if decoded and request.body and len(request.body) > MAX_STRING_CHARS:
            await field_limits.check(request.mount_route or route, request.data, self.core.storage.value_limit)

    async def _authorize(
        self, request: Request, route: Route, state: UnsealedState | None, *, on_standby: bool
    ) -> Client | None:
        """Check that the request's token is valid and that its policies allow the request. Raises ApiError if not.

        Return the caller whose token may have to be revoked after the request, if this is its last use, or else None.
        """
        core, client = self.core, None
        if state is not None:
            # A write that commits needs no read barrier, because the commit fails if this server is no longer the
            # leader. If such a write is denied, no commit follows, so the barrier comes before the denial. Engines do
            # the same.
            engine = request.mount.engine if request.mount else None
            current = request.operation in _READS or not route.commits or (engine is not None and not engine.commits)
            if current and not on_standby:
                await core.storage.read_barrier()
            if route.resolve_auth is not None and request.operation in route.handlers:
                request.auth_requirement = await route.resolve_auth(core, request)
            required = request.auth_requirement
            if required is not AuthRequirement.NONE and (request.token or required is not AuthRequirement.OPTIONAL):
                client = await self._admit(state, request, route, current=current)
        elif request.auth_requirement is AuthRequirement.REQUIRED:
            await self._admit_here(request, route)
        if request.wrap_ttl and request.client is None and not (request.mount_route and request.mount_route.login):
            raise ApiError(
                400,
                "only the response to a login or to an authenticated request can be wrapped; "
                "send this request without X-Vault-Wrap-TTL",
            )
        return client

    async def _audit_request(self, request: Request, *, on_standby: bool) -> None:
        """Audit the request before its handler runs.

        A standby whose audit devices fail leaves the request to the leader.
        """
        if request.operation is Operation.UPDATE and request.client is not None:
            with contextlib.suppress(ApiError):  # The handler will report the error.
                request.creates = await existence_check(request, request.client) is False
        mount = request.mount
        has_no_effect = (
            request.operation is Operation.READ
            and mount is not None
            and mount.entry.type == "kv"
            and not request.wrap_ttl
        )
        await self.audit.request(request, forwards=on_standby, waits=not has_no_effect)

    async def _audit_forwarding(self, request: Request) -> None:
        """Write a 503 response to the audit log for a request that is forwarded because this server lost leadership.

        The new leader audits the request again.
        """
        with contextlib.suppress(ApiError, StandbyError):
            await self.audit.response(
                request, Outcome(503, ("this server lost leadership, so the request is forwarded to the new leader",))
            )
        request.audited = ()

    async def _standby_may_answer(self, request: Request, route: Route) -> bool:
        """Return whether this standby may serve the request itself instead of forwarding it to the leader.

        It may serve only requests that store nothing, and none with a token that has a use limit, because only the
        leader can count uses.
        """
        client = request.client
        if route.standby_readable is None or request.forwarded or request.wrap_ttl:
            return False
        if client.entry.num_uses if client else route.maybe_public is None:
            return False
        is_write = request.operation is Operation.UPDATE and route.mounted
        if request.operation in _STORAGE_READS or (is_write and await self._stores_nothing(request.path)):
            return route.standby_readable(self.core, request)
        return False

    async def _stores_nothing(self, path: str) -> bool:
        """Return whether a write needs no leader.

        If that is out of date, its commit fails, and it is then forwarded.
        """
        mount, mount_route, params = self.core.unsealed().mounts.locate(path)
        if mount is None:  # A standby loads new mounts only when it needs them.
            mount, mount_route, params = (await self.core.following()).mounts.locate(path)
        if mount is None or mount_route is None or mount_route.stateless is None:
            return False
        try:
            return await mount_route.stateless(mount.engine, params)
        except (StorageError, BarrierError):
            return False

    async def _handle(self, request: Request, route: Route) -> Response | None:
        """Run the route's handler, then filter, annotate and wrap its response."""
        operation = request.operation
        assert operation is not None
        if operation is Operation.HELP:
            return _help(request, route)
        if not route.handlers:
            raise unsupported_path()
        handler = route.handlers.get(operation)
        if handler is None:
            if operation in _LISTS:  # A list has a different path, which ends in "/".
                raise unsupported_path()
            raise unsupported_operation()
        row, sent = request.mount_route or route, request.data
        checked = sent and not row.any_fields
        if checked and not sent.keys() <= row.parameter_names:
            request.data = ignored.declared(operation, sent, row)
        try:
            response = await handler(self.core, request)
        finally:
            used, request.data = request.data, sent  # The audit log shows all fields.
        if operation in _LISTS and request.acl is not None and (template := request.acl.shown(request.path)):
            response = await filtered(response, template, request.path, partial(self._may_see, request.acl))
        if route.form is BodyFormat.BARE:
            if response is not None:
                response.bare = True
        elif checked and route.form is BodyFormat.ENVELOPE:
            if response is None:  # A warning alone is not wrapped.
                return ignored.with_warnings(None, row, sent, used, request.params) if operation in _WRITES else None
            ignored.with_warnings(response, row, sent, used, request.params)
        if request.wrap_ttl and response is not None and not (response.bare or response.wrap_info):
            return await self._wrapped(response, request)
        return response

    async def _wrapped(self, response: Response, request: Request) -> Response:
        try:
            wrapped = await self.core.unsealed().wrapping.wrap(response, request)
        except StorageError as error:
            if request.operation in _READS:
                raise
            # Do not report this as "nothing was changed". Neither the client nor this server may retry it on the next
            # leader.
            raise ApiError(
                500, f"the request was carried out, but its response could not be wrapped: {error}"
            ) from None
        wrapped.irreplaceable = response.irreplaceable
        return wrapped

    def _may_see(self, acl: Acl, path: str) -> bool:
        """Return whether the policies allow reading `path`, or listing it if it ends in "/"."""
        operation = Operation.LIST if path.endswith("/") else Operation.READ
        path = self.router.paths.canonical(path, final_slash=operation is Operation.LIST)
        mount, mount_route, _ = self.core.unsealed().mounts.locate(path)
        acl, path = normalize_for_acl(acl, path, mount, mount_route)
        return acl.allows(operation, path, {}, sudo=operation in (mount_route or self.router.find(path)[0]).sudo)

    def _canonical_path(self, request: Request) -> str:
        """Return the canonical path, which ends in "/" for a list. Raise ApiError 400 for an invalid path."""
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
        if request.operation is Operation.DELETE and path.endswith("/"):
            raise ApiError(400, "cannot delete a path ending in '/'; name one secret or object, without the slash")
        return path

    async def _look_up_token(self, state: UnsealedState, request: Request) -> Client | None:
        """Look up the request's token. If it is unknown, catch up with the leader and look again."""
        if not request.token and request.auth_requirement is AuthRequirement.OPTIONAL:
            return None
        try:
            client = await state.tokens.use(request.token, request.remote_addr, count=False)
        except Unavailable:  # The state is being replaced.
            client = None
        if client is None and request.token:
            await self._catch_up()
            state = await self.core.ready()
            client = await state.tokens.use(request.token, request.remote_addr, count=False)
        if client is None:
            raise denied()
        return client

    async def _catch_up(self) -> None:
        """Wait until every acknowledged write is visible on this server, also on a standby.

        The wait for a leader is bounded, as is a standby's wait for a state that is being replaced. Raise StorageError
        on failure.
        """
        ha, began = self.core.ha, time.monotonic()
        while True:
            try:
                if ha is None or ha.is_leader():
                    await self.core.storage.read_barrier()
                else:
                    await ha.standby_read_barrier()
                return
            except NotLeader:
                if time.monotonic() - began >= _ELECTION_WAIT_S:
                    raise
            except Unavailable:
                if ha is None or ha.is_leader() or time.monotonic() - began >= _REPLACEMENT_WAIT_S:
                    raise
            await asyncio.sleep(_POLL_INTERVAL_S)

    async def _admit(self, state: UnsealedState, request: Request, route: Route, *, current: bool) -> Client:
        """Check that the token's policies allow the request, and return the caller. Raises ApiError 403 if they do not.

        If the route requires permissions, this counts as one use of the token. Unless `current` says that this server's
        data is up to date, a denial is checked again after a read barrier.
        """
        client = request.client
        if client is None or client.entry.num_uses or not await state.tokens.still_valid(client):
            client = await state.tokens.use(
                request.token, request.remote_addr, count=request.auth_requirement is AuthRequirement.REQUIRED
            )
        if client is None:  # The token has expired since the head phase.
            raise denied()
        acl = await self._permits(state, request, route, client)
        if acl is None and not current:
            await self.core.storage.read_barrier()
            acl = await self._permits(state, request, route, client)
        if acl is None:
            if client.spent:
                await state.tokens.revoke(client.salted)
            raise await state.access.denial(client.entry)
        request.client, request.acl = client, acl
        return client

    async def _admit_here(self, request: Request, route: Route) -> None:
        """Authorize a request on a route that is never forwarded to the leader, such as `sys/seal` or `sys/metrics`.

        A standby checks the token against its local copy of the data. A sealed server checks nothing.
        """
        core = self.core
        state = core.unsealed_state
        if state is None:
            return
        if core.is_active():
            client = await self._admit(state, request, route, current=False)
            if client.spent:
                await state.tokens.revoke(client.salted)
            return
        # A metrics scrape comes every few seconds, and needs only tokens and policies.
        reads = request.operation in _READS
        state = await (core.ready() if reads else core.loaded(again=True))
        known = await state.tokens.use(request.token, request.remote_addr, count=False)
        if known is None and request.token and reads:
            with contextlib.suppress(StorageError):  # Without a leader, the applied state has to suffice.
                await self._catch_up()
            known = await state.tokens.use(request.token, request.remote_addr, count=False)
        if known is None:
            raise denied()
        if await self._permits(state, request, route, known) is None:
            raise await state.access.denial(known.entry)
        if known.entry.num_uses:  # Each standby would allow the full number of uses again.
            raise ApiError(
                400, "a standby cannot count the uses of this token (num_uses): use a token without a use limit"
            )
        request.client = known

    async def _permits(self, state: UnsealedState, request: Request, route: Route, client: Client) -> Acl | None:
        """Return the caller's ACL if it permits the request, and None otherwise."""
        acl, client.identity_policies = await state.access.of(client.entry)
        operation = request.operation
        if acl is None:
            return None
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
            if operation is Operation.UPDATE and rules.needs_existence_check(operation, path)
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


def _help(request: Request, route: Route) -> Response:
    """Return a path's help.

    It also lists the capabilities that the path uses, the operations that need sudo, and those that need no policy.
    """
    mount, mount_route = request.mount, request.mount_route
    text = route.help() if mount is None or mount_route is None else mount_route.help(mount.entry.prefix)
    row = mount_route or route
    if mount_route is not None:
        is_open = mount_route.login or mount_route.public
    else:
        is_open = route.token is not AuthRequirement.REQUIRED and route.resolve_auth is None
    body = {
        "help": text,
        "see_also": None,
        "capabilities": _used_capabilities(request, route),
        "needs_sudo": sorted(operation.value for operation in row.handlers if operation in row.sudo),
        "needs_no_policy": sorted(operation.value for operation in row.handlers if is_open),
    }
    return Response(body, bare=True)


def _used_capabilities(request: Request, route: Route) -> list[str]:
    """Return the capabilities, apart from sudo, for which there is a request to this path."""
    mount_route = request.mount_route
    if route.mounted and mount_route is None:
        return []
    operations = (mount_route or route).handlers.keys() - {Operation.HEADER, Operation.HELP}
    if request.path.endswith("/"):
        operations &= set(_LISTS)
    capabilities = [operation.value for operation in operations]
    if Operation.UPDATE in operations and mount_route is not None and mount_route.exists is not None:
        capabilities.append("create")
    return sorted(capabilities)


def status_of(response: Response | None, request: Request) -> int:
    """Return the HTTP status of a successful request, or 404 for a read that found nothing."""
    if response is None:
        return 404 if request.operation in _READS else 204
    return response.status or 200
