# SPDX-License-Identifier: Apache-2.0
"""Response wrapping: the response is stored in the cubbyhole of a new single-use token, and the client gets that token.

The token and the response are stored in one transaction. They are also deleted in one transaction, which requires that
the token is unchanged. If two clients unwrap at once, exactly one gets the response, even across a leader change. An
unwrap that finds no leader does not consume the token.
"""

from __future__ import annotations

import time
from typing import Any

from holdfast.auth.token.entry import WRAPPING, Client, TokenEntry, random_text
from holdfast.auth.token.store import TokenStore
from holdfast.barrier.barrier import Barrier
from holdfast.core.field_limits import exceeds
from holdfast.core.mounts.table import MountTable
from holdfast.core.request import Request
from holdfast.framework.records import SECOND
from holdfast.logical import fields, numbers
from holdfast.logical.response import ApiError, Response
from holdfast.storage.space_freeing import frees_space
from holdfast.storage.types import EntryTooLarge

_RESPONSE, _INFO = "response", "wrapinfo"  # Key names in the cubbyhole.
_STATUS = "http_status_code"  # Stored next to the response if the status is not 200.
# Maximum characters in a response if the storage has no limit. Encoding it blocks the event loop.
_MAX_RESPONSE_CHARS = 1_048_576


class Wrapping:
    """Response wrapping for an unsealed server. All methods may raise StorageError."""

    def __init__(self, barrier: Barrier, tokens: TokenStore, mounts: MountTable) -> None:
        self._barrier = barrier
        self._tokens = tokens
        self._mounts = mounts

    async def wrap(self, answer: Response, request: Request) -> Response:
        """Store `answer` under a new wrapping token, and return a response that carries only `wrap_info`."""
        most = self._barrier.value_limit or _MAX_RESPONSE_CHARS
        too_large = EntryTooLarge(f"the response is too large to be wrapped: the limit is {most} bytes of JSON")
        if await exceeds(answer.data, most):
            raise too_large
        text = numbers.encode(answer.envelope(request.request_id)).decode()
        response = numbers.encode({_RESPONSE: text, **({_STATUS: answer.status} if answer.status else {})})
        origin = answer.origin or (request.path, request.mount.entry.accessor if request.mount is not None else "")
        # The caller is itself a wrapping token that reads cubbyhole/response.
        if request.client is not None and request.client.entry.policies == [WRAPPING]:
            origin = _origin(request.client.entry)
        token, entry, values, info = self._new(response, request.wrap_ttl, origin, request.path)
        try:
            await self._tokens.add(token, entry, {}, values, ())
        except EntryTooLarge:
            raise too_large from None
        if accessor := (answer.auth or {}).get("accessor") or answer.accessor:
            info["wrapped_accessor"] = accessor
        return Response(wrap_info=info)

    async def holder(self, token: str) -> Client:
        """Authenticate a wrapping token without counting a use. Raises ApiError 400 for any other token."""
        client = await self._tokens.use(token, count=False)
        if client is None or client.entry.policies != [WRAPPING]:
            raise _invalid()
        return client

    async def lookup(self, token: str) -> dict[str, Any]:
        """Return the creation time, creation path and TTL of a wrapping token. Raises ApiError 400 if it is invalid."""
        info = numbers.decode_stored(await self._read(await self.holder(token), _INFO))
        return {**info, "creation_ttl": info["creation_ttl"] // SECOND}

    @frees_space
    async def unwrap(self, token: str) -> Response:
        """Return the wrapped response and revoke the wrapping token. Raises ApiError 400 if the token is invalid."""
        client = await self.holder(token)
        stored = numbers.decode_stored(await self._read(client, _RESPONSE))
        if not await self._tokens.take(
            client.salted, lambda expected, gone: self._barrier.transaction(expected, {}, gone)
        ):
            raise _invalid()
        return Response(
            **numbers.decode_stored(stored[_RESPONSE].encode()),
            status=stored.get(_STATUS),
            origin=_origin(client.entry),
        )

    async def rewrap(self, token: str) -> Response:
        """Replace a wrapping token with a new one that has the same response and the full original TTL.

        Raises ApiError 400 if the token is invalid.
        """
        client = await self.holder(token)
        response, old = await self._read(client, _RESPONSE), numbers.decode_stored(await self._read(client, _INFO))
        new, entry, values, info = self._new(
            response, old["creation_ttl"] / SECOND, _origin(client.entry), old["creation_path"]
        )
        if not await self._tokens.take(
            client.salted, lambda expected, gone: self._tokens.add(new, entry, expected, values, gone)
        ):
            raise _invalid()
        return Response(wrap_info=info)

    async def _read(self, client: Client, name: str) -> bytes:
        item = await self._barrier.get(self._mounts.cubbyhole(client.entry.cubbyhole_id) + name)
        if item is None:  # Another request has already unwrapped it.
            raise _invalid()
        return item.value

    def _new(
        self, response: bytes, ttl: float, origin: tuple[str, str], creation_path: str
    ) -> tuple[str, TokenEntry, dict[str, bytes], dict[str, Any]]:
        """Build a wrapping token, and return it with its entry, its cubbyhole contents and its `wrap_info`.

        `origin` is the path and the mount accessor that the response came from. Disabling that mount revokes the token.
        """
        path, accessor = origin
        token, now = "s." + random_text(), time.time()
        entry = TokenEntry(
            random_text(), "", [WRAPPING], path, "", now, ttl, explicit_max_ttl=ttl, num_uses=1, expires=now + ttl
        )
        entry.internal_meta = {"mount_accessor": accessor} if accessor else None
        about = {"creation_path": creation_path, "creation_time": fields.format_time(now)}
        place = self._mounts.cubbyhole(entry.cubbyhole_id)
        values = {
            place + _RESPONSE: response,
            place + _INFO: numbers.encode({**about, "creation_ttl": round(ttl * SECOND)}),
        }
        return token, entry, values, {"token": token, "accessor": entry.accessor, "ttl": int(ttl), **about}


def _origin(entry: TokenEntry) -> tuple[str, str]:
    return entry.path, (entry.internal_meta or {}).get("mount_accessor", "")


def _invalid() -> ApiError:
    return ApiError(400, "wrapping token is not valid or does not exist")
