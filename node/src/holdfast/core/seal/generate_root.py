# SPDX-License-Identifier: Apache-2.0
"""Generation of a new root token from a quorum of unseal or recovery keys.

See OpenBao's API documentation: sys/generate-root-token.
"""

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

OTP_LENGTH = 26  # The same number of characters as a token.
_ABORTED = "root generation aborted"


@dataclass(slots=True)
class Attempt:
    """A root generation in progress. The new token is either encoded with `otp` or encrypted for `pgp_key` (base64)."""

    otp: str = field(repr=False)
    pgp_key: str
    fingerprint: str
    nonce: str = field(default_factory=lambda: str(uuid.uuid4()))
    shares: ShareCollector = field(default_factory=ShareCollector, repr=False)


@dataclass(frozen=True, slots=True)
class Progress:
    """The progress of a root generation.

    `attempt` is None if none is in progress. `encoded_token` is "" until the last key share is submitted.
    """

    attempt: Attempt | None
    shares: int
    required: int
    encoded_token: str = field(default="", repr=False)


class RootGeneration:
    """The state of root token generation, with at most one attempt at a time.

    The attempt exists only in the leader's memory and is lost when its term ends.
    """

    def __init__(self, keyholders: KeyHolders, tokens: TokenStore) -> None:
        self._keyholders = keyholders
        self._tokens = tokens
        self._attempt: Attempt | None = None
        self._one_at_a_time = asyncio.Lock()

    async def progress(self) -> Progress:
        """Return the progress of root token generation. Raises ApiError 400 if the cluster has no key shares."""
        return self._now(await self._keyholders.threshold())

    async def begin(self, otp: str, pgp_key: str) -> Progress:
        """Start generating a root token, which will be encoded with `otp` or encrypted for `pgp_key`.

        Raises ApiError 400 for invalid input or if a generation is already in progress.
        """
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
        """Cancel root token generation and discard the submitted key shares.

        If the token is already being created, wait for that to finish.
        """
        async with self._one_at_a_time:
            self.forget()

    def forget(self) -> None:
        """Discard the root token generation in progress immediately, for example when this server loses leadership."""
        attempt, self._attempt = self._attempt, None
        if attempt is not None:
            attempt.shares.reset()

    async def add(self, share: Key, nonce: str) -> Progress:
        """Submit one unseal or recovery key for root token generation. The last required key creates the token.

        Raises ApiError 400 for a wrong nonce or key, and StorageError.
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
                raise ApiError(400, f"{_ABORTED}: {error}; submit the keys again, starting with the first") from None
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
                raise ApiError(
                    400, "root token generation was cancelled before the token was created; start a new attempt"
                )
            await self._tokens.create(token, root_entry())
            if self._attempt is attempt:
                self._attempt = None
            return Progress(attempt, required, required, encoded)

    def _now(self, required: int) -> Progress:
        attempt = self._attempt
        return Progress(attempt, attempt.shares.progress if attempt else 0, required)


def decode(encoded: str, otp: str) -> str:
    """Decode a root token that was encoded with the one-time password `otp`. Raises ApiError 400 if that fails."""
    if not encoded or not otp:
        raise ApiError(400, "provided 'encoded_token' or 'otp' is empty")
    try:
        return _xor(base64.b64decode(encoded + "=" * (-len(encoded) % 4), validate=True), otp.encode()).decode()
    except ValueError:
        raise ApiError(
            400, "encoded_token cannot be decoded with this otp; use the one-time password of the same attempt"
        ) from None


def _xor(one: bytes, other: bytes) -> bytes:
    return bytes(a ^ b for a, b in zip(one, other, strict=True))


def _encode(token: str, attempt: Attempt) -> str:
    if not attempt.pgp_key:
        return base64.b64encode(_xor(token.encode(), attempt.otp.encode())).decode().rstrip("=")
    (message,) = _encrypt(token, attempt.pgp_key)
    return base64.b64encode(message).decode()


def _fingerprint(pgp_key: str) -> str:
    _encrypt("", pgp_key)  # Reject an unusable PGP key before anyone submits a share.
    return pgp.fingerprint(pgp_key)


def _encrypt(text: str, pgp_key: str) -> list[bytes]:
    try:
        return pgp.encrypt([text], [pgp_key], "pgp_key")
    except pgp.PgpError as error:
        raise ApiError(400, str(error)) from None
