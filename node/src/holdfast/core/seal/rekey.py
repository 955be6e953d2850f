# SPDX-License-Identifier: Apache-2.0
"""Rekeying, which replaces the key shares and the root key.

One transaction stores all changes, including a new data key. The old shares are valid before it, and only the new ones
after it. The other servers pick up the new keys automatically (barrier/key_upgrades.py) and need not be unsealed again.

See OpenBao's API documentation: sys/rotate/root, sys/rotate/recovery, sys/rekey.
"""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import json
import uuid
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from holdfast.barrier import shamir
from holdfast.barrier.barrier import Barrier
from holdfast.barrier.keyring import BarrierError, Keyring
from holdfast.barrier.memory import Buffer, Key
from holdfast.core.seal import rekey_response
from holdfast.core.seal.key_holders import KeyHolders
from holdfast.core.seal.rotation import KeyRotation
from holdfast.core.seal.shares import ShareCollector, check_length
from holdfast.logical.response import ApiError, client_gone
from holdfast.seals import pgp
from holdfast.seals.registry import seal_of_shares
from holdfast.seals.types import (
    KEY_SIZE,
    RECOVERY_CONFIG_KEY,
    RECOVERY_KEY_KEY,
    SEAL_CONFIG_KEY,
    SEAL_KEY_KEY,
    UNSEAL_KEYS_KEY,
    Seal,
    SealConfig,
    SealError,
    seal_root_key,
)
from holdfast.storage.types import OutcomeUnknown, Storage, StorageError

_RESTART_HINT = "submit the keys again, starting with the first"
_UNSUPPORTED = "recovery keys not supported"
_OUTCOME_TIMEOUT_S = 10.0  # Seconds to wait for a write with an unknown outcome to appear in storage.
_POLL_INTERVAL_S = 0.1
_STORED_FIELDS = ("shares", "nonce", "fingerprints", "backup", "digest")  # The fields of RekeyResult that are stored.


@dataclass(frozen=True, slots=True)
class RekeyConfig:
    """The settings of a rekey request: the number of new key shares, their threshold, and how they are delivered.

    - `pgp_keys`: base64 public keys, one to encrypt each share.
    - `backup`: whether to store a copy of the encrypted shares.
    - `verify`: whether the new shares must be submitted back before they take effect.
    """

    shares: int
    threshold: int
    pgp_keys: tuple[str, ...] = ()
    backup: bool = False
    verify: bool = False

    def check(self) -> None:
        """Raise ApiError 400 if the rekey's settings are invalid or inconsistent.

        They are the number of shares, the threshold, the PGP keys and the backup option.
        """
        problem = ""
        if self.shares < 1:
            problem = "shares must be at least one"
        elif self.threshold < 1:
            problem = "threshold must be at least one"
        elif self.shares > 1 and self.threshold < 2:
            problem = "threshold must be greater than one for multiple shares"
        elif self.shares > 255:
            problem = "shares must be less than 256"
        elif self.threshold > self.shares:
            problem = "threshold cannot be larger than shares"
        elif self.pgp_keys and len(self.pgp_keys) != self.shares:
            problem = "count mismatch between number of provided PGP keys and number of shares"
        elif self.backup and not self.pgp_keys:
            problem = "cannot request a backup of the new keys without providing PGP keys for encryption"
        if problem:
            raise ApiError(400, f"invalid rotate seal configuration: {problem}")


@dataclass(slots=True)
class Attempt:
    """A rekey in progress.

    - `unseal`: whether the cluster has a Shamir seal.
    - `old_shares`, `new_shares`: the current and the new key shares submitted so far.
    - `key`: the new key, held while its shares await verification.
    - `verification`: the nonce for that verification.
    - `backup`: the encrypted new shares, which are stored only when they take effect.
    """

    wanted: RekeyConfig
    unseal: bool
    fingerprints: list[str]
    nonce: str = field(default_factory=lambda: str(uuid.uuid4()))
    old_shares: ShareCollector = field(default_factory=ShareCollector, repr=False)
    key: Key | None = field(default=None, repr=False)
    verification: str = ""
    backup: bytes = b""
    new_shares: ShareCollector = field(default_factory=ShareCollector, repr=False)


@dataclass(frozen=True, slots=True)
class RekeyResult:
    """The result of a rekey.

    - `shares`: the new shares in hex, PGP-encrypted if requested. Empty if only the root key was replaced.
    - `digest`: the SHA-256 hash of the key that the shares combine to.
    - `verification`: the nonce with which the shares must be verified, if that is required.
    - `certain`: False if it is unknown whether the transaction that stores the new key was committed.
    """

    shares: list[str] = field(repr=False)
    nonce: str
    fingerprints: list[str]
    backup: bool
    digest: str
    verification: str = ""
    certain: bool = True

    @classmethod
    def of(cls, attempt: Attempt, shares: Sequence[bytes], key: Key | None = None) -> RekeyResult:
        """Build the result of the rekey `attempt` from its new key shares and the key that they combine to."""
        texts = [share.hex() for share in shares]
        return cls(
            texts, attempt.nonce, attempt.fingerprints, attempt.wanted.backup, _digest(key), attempt.verification
        )


async def previous_result(storage: Storage, share: Key, nonce: str) -> RekeyResult | None:
    """Return the result of the last rekey if this share and nonce completed it. Raises StorageError."""
    stored: dict[str, Any] | None = await rekey_response.read(storage, share, nonce)
    return None if stored is None else RekeyResult(*(stored[name] for name in _STORED_FIELDS))


class Rekey:
    """The state of a rekey of the unseal keys or, with `recovery`, of the recovery keys.

    At most one attempt runs at a time. It exists only in the leader's memory and is lost when its term ends. With
    auto-unseal there are no unseal keys: a rekey without `recovery` then replaces the root key, and the recovery keys
    that authorise it stay valid.
    """

    def __init__(
        self,
        storage: Storage,
        keyholders: KeyHolders,
        data_keys: KeyRotation,
        barrier: Barrier,
        seal: Callable[[], Awaitable[Seal]],
        *,
        recovery: bool = False,
    ) -> None:
        self._storage = storage
        self._keyholders = keyholders
        self._data_keys = data_keys
        self._barrier = barrier
        self._seal = seal
        self._recovery = recovery
        self._backup = "core/recovery-keys-backup" if recovery else "core/unseal-keys-backup"
        self._one_at_a_time = asyncio.Lock()
        self.attempt: Attempt | None = None

    async def required(self) -> int:
        """Return the number of shares required to authorise a rekey, or 0 if the cluster has none.

        Raises ApiError 400 for a rekey of recovery keys under a Shamir seal.
        """
        if self._recovery and await self._keyholders.unseal():
            raise ApiError(400, _UNSUPPORTED)
        try:
            return await self._keyholders.threshold()
        except ApiError as error:
            if error.status == 400:
                return 0
            raise

    async def begin(
        self, wanted: RekeyConfig, gone: Callable[[], bool], *, authenticated: bool = False
    ) -> RekeyResult | None:
        """Start a rekey. Raises ApiError 400 if the request is invalid or a rekey is already in progress.

        `authenticated` is True if a token authorised the request. A cluster without recovery keys then gets its first
        ones at once, and they are returned. Otherwise the result is None.
        """
        unseal = await self._keyholders.unseal()
        if self._recovery and unseal:
            raise ApiError(400, _UNSUPPORTED)
        if not unseal and not self._recovery:
            if wanted.pgp_keys or wanted.backup or wanted.verify:
                raise ApiError(
                    400,
                    "pgp_keys, backup and require_verification apply to unseal keys, which a cluster with auto-unseal "
                    "does not have",
                )
            wanted = RekeyConfig(1, 1)
        wanted.check()
        fingerprints = await asyncio.to_thread(_fingerprints, wanted.pgp_keys)
        async with self._one_at_a_time:
            if self.attempt is not None:
                raise ApiError(400, "rotation already in progress")
            first = self._recovery and not await self.required()
            if not (first and authenticated):
                # Raises if there are no shares with which the rekey could be continued.
                await self._keyholders.threshold()
            attempt = self.attempt = Attempt(wanted, unseal, fingerprints)
            if not first:
                return None
            try:
                return await self._make(attempt, None, gone)
            except Exception:
                self.forget()  # No shares exist with which the attempt could be continued.
                raise

    async def cancel(self) -> None:
        """Cancel the rekey. If the new shares are already being stored, wait for that, and they take effect."""
        async with self._one_at_a_time:
            self.forget()

    def forget(self) -> None:
        """Discard the rekey in progress without waiting for the lock, for example when this server loses leadership."""
        attempt, self.attempt = self.attempt, None
        if attempt is not None:
            attempt.old_shares.reset()
            attempt.new_shares.reset()
            attempt.key = None

    async def add(self, share: Key, nonce: str, gone: Callable[[], bool]) -> RekeyResult | None:
        """Submit one current key share to authorise the rekey.

        Return the new shares at the threshold, and None before it.

        Repeating the last request returns the same shares. `gone()` returns whether the client has disconnected. Raises
        ApiError 400 for a wrong nonce or share, and StorageError.
        """
        check_length(share)
        required = await self._keyholders.threshold()
        async with self._one_at_a_time:
            made = await previous_result(self._storage, share, nonce)
            # Version 0.2.0 can leave a stale response behind.
            if made is not None and made.digest == _digest(await self._current_key()):
                # The request that completed the attempt was interrupted.
                if self.attempt is not None and self.attempt.nonce == nonce:
                    self.forget()
                return made
            attempt = self._require_attempt()
            if attempt.key is not None:
                raise ApiError(
                    400,
                    "rotation already finished; verification must be performed; nonce for the verification operation "
                    f'is "{attempt.verification}"',
                )
            if nonce != attempt.nonce:
                raise ApiError(400, f'incorrect nonce supplied; nonce for rotation is "{attempt.nonce}"')
            key = _collect(attempt.old_shares, share, required, "rotation")
            if key is None:
                return None
            await self._keyholders.prove(key)
            return await self._make(attempt, share, gone)

    async def verify(self, share: Key, nonce: str) -> bool:
        """Submit one of the new shares for verification, and return whether the new shares have now taken effect.

        Raises the same errors as `add`.
        """
        check_length(share)
        async with self._one_at_a_time:
            attempt = self._require_attempt()
            if attempt.key is None:
                raise ApiError(400, "no rotation verification in progress")
            if nonce != attempt.verification:
                raise ApiError(
                    400, f'incorrect nonce supplied; nonce for this verify operation is "{attempt.verification}"'
                )
            key = _collect(attempt.new_shares, share, attempt.wanted.threshold, "verify operation")
            if key is None:
                return False
            if key != attempt.key:
                attempt.verification = str(uuid.uuid4())
                raise ApiError(400, f"rotation verification failed; incorrect key shares supplied; {_RESTART_HINT}")
            await self._store(attempt, key)
            return True

    async def verify_again(self) -> None:
        """Restart the verification of a rekey's new key shares with a new nonce, discarding those submitted."""
        async with self._one_at_a_time:
            if self.attempt is not None:
                self.attempt.new_shares.reset()
                self.attempt.verification = str(uuid.uuid4())

    async def new_root_key(self) -> None:
        """Replace the root key and the data key, keeping the seal and the key shares.

        Raises ApiError 400 and StorageError.
        """
        seal = await self._seal()

        async def values(keyring: Keyring) -> dict[str, bytes]:
            return {UNSEAL_KEYS_KEY: await seal_root_key(seal, keyring.root_key)}

        expected = {SEAL_CONFIG_KEY: await self._barrier.version(SEAL_CONFIG_KEY)}
        await self._data_keys.change(Keyring.renewed, values, expected, why="the root key was replaced")

    async def backup(self) -> tuple[str, dict[str, list[str]]]:
        """Return the rekey nonce and the backed-up encrypted shares (hex) by PGP fingerprint.

        Raises ApiError 400 if there is no backup.

        While new shares await verification, those are returned, because their key holders may need to look them up.
        """
        value = self.attempt.backup if self.attempt is not None and self.attempt.key is not None else b""
        if not value and (item := await self._barrier.get(self._backup)) is not None:
            value = item.value
        if not value:
            raise ApiError(400, "no backed-up keys found")
        found = json.loads(value)
        return found["Nonce"], found["Keys"]

    async def remove_backup(self) -> None:
        """Delete the backup of a rekey's PGP-encrypted key shares, and the stored response of the last rekey.

        If new shares await verification, only their backup is dropped. Raises StorageError.
        """
        if self.attempt is not None and self.attempt.key is not None and self.attempt.backup:
            self.attempt.backup = b""
        else:
            await self._barrier.transaction({}, {}, [self._backup, rekey_response.RESPONSE_KEY])

    async def _current_key(self) -> Key | None:
        if await self._keyholders.unseal():
            return await self._barrier.secret(SEAL_KEY_KEY)
        return await self._keyholders.recovery_key()

    def _require_attempt(self) -> Attempt:
        if self.attempt is None:
            raise ApiError(400, "no rotation in progress")
        return self.attempt

    async def _make(self, attempt: Attempt, last: Key | None, gone: Callable[[], bool]) -> RekeyResult:
        """Generate a rekey's new key and its shares, and put them into effect unless they must be verified first.

        `last` is the current key share whose submission met the threshold.
        """
        wanted = attempt.wanted
        if not (attempt.unseal or self._recovery):
            await self._store(attempt, None)
            return RekeyResult.of(attempt, [])
        key = Key.random(KEY_SIZE)
        shares = await asyncio.to_thread(shamir.split_key, key, wanted.shares, wanted.threshold)
        if wanted.pgp_keys:
            shares = await asyncio.to_thread(_encrypt, shares, wanted.pgp_keys)
            if wanted.backup:
                kept: dict[str, list[str]] = {}
                for fingerprint, share in zip(attempt.fingerprints, shares, strict=True):
                    kept.setdefault(fingerprint, []).append(share.hex())
                attempt.backup = json.dumps({"Nonce": attempt.nonce, "Keys": kept}).encode()
        if wanted.verify:
            attempt.key, attempt.verification = key, str(uuid.uuid4())
            return RekeyResult.of(attempt, shares)
        made = RekeyResult.of(attempt, shares, key)
        fields = {name: getattr(made, name) for name in _STORED_FIELDS}
        response = rekey_response.encrypt(fields, last, attempt.nonce) if last is not None else b""
        try:
            await self._store(attempt, key, response, gone)
        except OutcomeUnknown:  # Return the shares anyway: if the write did commit, this is their only copy.
            return replace(made, certain=False)
        return made

    async def _store(
        self, attempt: Attempt, key: Key | None, response: bytes = b"", gone: Callable[[], bool] = lambda: False
    ) -> None:
        """Commit the rekey. `key` is the new unseal or recovery key, or None if only the root key changes."""
        if self.attempt is not attempt:
            raise ApiError(
                400, "the rekey was cancelled before it was stored, so the old keys are still valid; start a new rekey"
            )
        before = await self._barrier.version(SEAL_CONFIG_KEY)
        if await self._keyholders.unseal() != attempt.unseal:
            raise ApiError(
                400, "the cluster's seal was migrated after this rekey began: cancel the rekey, and start a new one"
            )
        inside: dict[str, Buffer] = {self._backup: attempt.backup} if attempt.backup else {}
        if key is not None and not self._recovery:
            inside[SEAL_KEY_KEY] = key
        seal = seal_of_shares(key) if key is not None and not self._recovery else await self._seal()
        config = SealConfig(attempt.wanted.shares, attempt.wanted.threshold).to_bytes()
        stored: dict[str, bytes] = {}

        async def values(keyring: Keyring) -> dict[str, bytes]:
            if self._recovery and key is not None:
                stored.update({RECOVERY_KEY_KEY: await seal.wrap(key), RECOVERY_CONFIG_KEY: config})
            else:
                stored[UNSEAL_KEYS_KEY] = await seal_root_key(seal, keyring.root_key)
                if key is not None:
                    stored[SEAL_CONFIG_KEY] = config
            if gone():  # The client has disconnected, so the new shares would be lost.
                raise client_gone()
            # Encrypt with the new data key. Otherwise the old shares would give access to the new unseal key.
            encrypted = {name: keyring.encrypt(name, value) for name, value in inside.items()}
            return stored | encrypted | ({rekey_response.RESPONSE_KEY: response} if response else {})

        # Recovery keys cannot decrypt the root key, so it need not be replaced.
        make = Keyring.rotated if self._recovery else Keyring.renewed
        outdated = [rekey_response.RESPONSE_KEY] if key is not None and not response else []
        try:
            await self._data_keys.change(make, values, {SEAL_CONFIG_KEY: before}, outdated, why="a rekey")
        except OutcomeUnknown:
            if not await self._was_committed(*next(iter(stored.items()))):
                raise
        await self._data_keys.settle()
        if key is not None and not self._recovery:
            with contextlib.suppress(StorageError, BarrierError):
                await self._seal()  # Drops the old unseal key from memory.
        if self.attempt is attempt:
            self.forget()

    async def _was_committed(self, name: str, value: bytes) -> bool:
        """Poll the storage, and return whether a write with an unknown outcome was committed."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(_OUTCOME_TIMEOUT_S):
                while True:
                    with contextlib.suppress(StorageError):
                        item = await self._barrier.stored(name)
                        if item is not None and item.value == value:
                            return True
                    await asyncio.sleep(_POLL_INTERVAL_S)
        return False


def _digest(key: Key | None) -> str:
    return "" if key is None else hashlib.sha256(key).hexdigest()


def _collect(shares: ShareCollector, share: Key, required: int, what: str) -> Key | None:
    """Add a share, and return the combined key once there are enough.

    Raises ApiError 400 for invalid or duplicate shares.
    """
    before = shares.progress
    try:
        key = shares.add(share, required)
    except SealError as error:
        raise ApiError(400, f"{error}; {_RESTART_HINT}") from None
    if key is None and shares.progress == before:
        raise ApiError(400, f"given key has already been provided during this {what}")
    return key


def _fingerprints(keys: Sequence[str]) -> list[str]:
    _encrypt([b""] * len(keys), keys)  # Reject an unusable PGP key before anyone submits a share.
    return [pgp.fingerprint(key) for key in keys]


def _encrypt(shares: Sequence[bytes], keys: Sequence[str]) -> list[bytes]:
    try:
        return pgp.encrypt([share.hex() for share in shares], keys, "pgp_keys") if keys else []
    except pgp.PgpError as error:
        raise ApiError(400, str(error)) from None
