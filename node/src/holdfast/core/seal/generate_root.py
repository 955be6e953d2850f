# SPDX-License-Identifier: Apache-2.0
"""Another root token for who has enough unseal shares, or recovery shares (OpenBao's API documentation: sys/generate-root-token)."""

from __future__ import annotations

import asyncio
import base64
import uuid
from dataclasses import dataclass, field

from holdfast.auth.token.entry import random_text, root_entry
from holdfast.auth.token.store import TokenStore
from holdfast.barrier.memory import Key
from holdfast.core.seal.key_holders import KeyHolders
from holdfast.core.seal.shares import ShareCollector, check_length
from holdfast.logical.response import ApiError
from holdfast.seals import pgp
from holdfast.seals.types import SealError

OTP_LENGTH = 26  # characters, as many as a token has
_ABORTED = "root generation aborted"


@dataclass(slots=True)
class Attempt:
    """What has been asked for: a token that is encoded with `otp`, or else encrypted for `pgp_key` (base64)."""

    otp: str = field(repr=False)
    pgp_key: str
    fingerprint: str
    nonce: str = field(default_factory=lambda: str(uuid.uuid4()))
    shares: ShareCollector = field(default_factory=ShareCollector, repr=False)


@dataclass(frozen=True, slots=True)
class Progress:
    """How far an attempt is. `encoded_token` is "" until the last share has come; `attempt` None: there is none."""

    attempt: Attempt | None
    shares: int
    required: int
    encoded_token: str = field(default="", repr=False)


class RootGeneration:
    """At most one attempt at a time. It is in the leader's memory only, and ends with its term."""

    def __init__(self, keyholders: KeyHolders, tokens: TokenStore) -> None:
        self._keyholders = keyholders
        self._tokens = tokens
        self._attempt: Attempt | None = None
        self._one_at_a_time = asyncio.Lock()

    async def progress(self) -> Progress:
        """The attempt that is under way. Raises ApiError 400 where the seal has no shares."""
        return self._now(await self._keyholders.threshold())

    async def begin(self, otp: str, pgp_key: str) -> Progress:
        """Begin an attempt: exactly one of the two is given. Raises ApiError 400."""
        required = await self._keyholders.threshold()
        if otp and pgp_key:
            raise ApiError(400, "give otp or pgp_key, not both")
        if otp and not (otp.isascii() and len(otp) == OTP_LENGTH):
            raise ApiError(400, "OTP string has incorrect length")
        fingerprint = await asyncio.to_thread(_fingerprint, pgp_key) if pgp_key else ""
        async with self._one_at_a_time:
            if self._attempt is not None:
                raise ApiError(400, "root generation already in progress for this namespace")
            self._attempt = Attempt(otp, pgp_key, fingerprint)
            return self._now(required)

    async def cancel(self) -> None:
        """Forget the attempt and its shares. A token that is being made with the last of them is made before that."""
        async with self._one_at_a_time:
            self.forget()

    def forget(self) -> None:
        """This server leads no more."""
        attempt, self._attempt = self._attempt, None
        if attempt is not None:
            attempt.shares.reset()

    async def add(self, share: Key, nonce: str) -> Progress:
        """Take one share; with the last one the token is made, and the attempt is over.

        Raises ApiError 400 for another attempt's nonce and a wrong share, and StorageError.
        """
        check_length(share)
        required = await self._keyholders.threshold()
        async with self._one_at_a_time:
            attempt = self._attempt
            if attempt is None:
                raise ApiError(400, "no root generation in progress")
            if nonce != attempt.nonce:
                raise ApiError(
                    400, f'incorrect nonce supplied; nonce for this root generation operation is "{attempt.nonce}"'
                )
            before = attempt.shares.progress
            try:
                key = attempt.shares.add(share, required)
            except SealError as error:
                raise ApiError(400, f"{_ABORTED}: {error}; begin again with the first share") from None
            if key is None:
                if attempt.shares.progress == before:
                    raise ApiError(400, "given key has already been provided during this generation operation")
                return self._now(required)
            try:
                await self._keyholders.prove(key)
            except ApiError as error:
                raise ApiError(error.status, f"{_ABORTED}: {error}") from None
            token = "s." + random_text()
            encoded = await asyncio.to_thread(_encode, token, attempt)
            if self._attempt is not attempt:
                raise ApiError(400, "the root generation was cancelled meanwhile")
            await self._tokens.create(token, root_entry())
            if self._attempt is attempt:
                self._attempt = None
            return Progress(attempt, required, required, encoded)

    def _now(self, required: int) -> Progress:
        attempt = self._attempt
        return Progress(attempt, attempt.shares.progress if attempt else 0, required)


def decode(encoded: str, otp: str) -> str:
    """The token in an answer that was encoded with `otp`. Raises ApiError 400."""
    if not encoded or not otp:
        raise ApiError(400, "provided 'encoded_token' or 'otp' is empty")
    try:
        return _xor(base64.b64decode(encoded + "=" * (-len(encoded) % 4), validate=True), otp.encode()).decode()
    except ValueError:
        raise ApiError(400, "this encoded_token was not made with this otp") from None


def _xor(one: bytes, other: bytes) -> bytes:
    return bytes(a ^ b for a, b in zip(one, other, strict=True))


def _encode(token: str, attempt: Attempt) -> str:
    if not attempt.pgp_key:
        return base64.b64encode(_xor(token.encode(), attempt.otp.encode())).decode().rstrip("=")
    (message,) = _encrypt(token, attempt.pgp_key)
    return base64.b64encode(message).decode()


def _fingerprint(pgp_key: str) -> str:
    _encrypt("", pgp_key)  # a key that cannot encrypt is refused before anybody gives a share
    return pgp.fingerprint(pgp_key)


def _encrypt(text: str, pgp_key: str) -> list[bytes]:
    try:
        return pgp.encrypt([text], [pgp_key], "pgp_key")
    except pgp.PgpError as error:
        raise ApiError(400, str(error)) from None
