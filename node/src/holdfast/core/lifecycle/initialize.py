# SPDX-License-Identifier: Apache-2.0
"""Initialisation of a new cluster: its keys, root token and initial stored state (reference/api.md: Status)."""

from __future__ import annotations

import asyncio
import base64
import contextlib
import json
import logging
import time
import uuid
from dataclasses import dataclass, field
from typing import Any

from holdfast.auth.token import records
from holdfast.auth.token.entry import random_text, root_entry
from holdfast.barrier import shamir
from holdfast.barrier.barrier import Barrier
from holdfast.barrier.keyring import KEYRING_KEY, Keyring
from holdfast.barrier.memory import Buffer, Key
from holdfast.cluster.ca import RAFT_TLS_KEY, ClusterCa, new_request
from holdfast.core.lifecycle import old_data
from holdfast.core.lifecycle.unsealed import CLUSTER_INFO_KEY
from holdfast.core.mounts import entry
from holdfast.core.policy import store
from holdfast.logical.response import ApiError
from holdfast.seals import pgp
from holdfast.seals.registry import SHAMIR, seal_of_shares
from holdfast.seals.types import (
    KEY_SIZE,
    RECOVERY_CONFIG_KEY,
    RECOVERY_KEY_KEY,
    SEAL_CONFIG_KEY,
    SEAL_KEY_KEY,
    UNSEAL_KEYS_KEY,
    Seal,
    SealConfig,
    seal_root_key,
)
from holdfast.storage.types import (
    ABSENT,
    Backend,
    HighAvailability,
    Identity,
    OutcomeUnknown,
    PreconditionFailed,
    Storage,
    StorageError,
)

_ELECTION_TIMEOUT_S = 10.0  # Seconds that init waits for this server to become the leader.
_POLL_INTERVAL_S = 0.05


_UNSEAL = ("secret_shares", "secret_threshold", "pgp_keys")
_RECOVERY = ("recovery_shares", "recovery_threshold", "recovery_pgp_keys")


def parse_params(params: dict[str, Any], kind: str) -> tuple[SealConfig, SealConfig | None]:
    """Validate an init request, and return the seal configuration and the recovery key configuration.

    `kind` is the type of this server's seal. With a Shamir seal, the recovery configuration is None. The types of
    `params` must already have been checked. Raises ApiError 400 for invalid values.
    """
    own, others = (_UNSEAL, _RECOVERY) if kind == SHAMIR else (_RECOVERY, _UNSEAL)
    if unused := [name for name in others if params.get(name)]:
        raise ApiError(400, f"parameters {','.join(unused)} not applicable to seal type {kind}")
    shares, threshold = params.get(own[0]) or 0, params.get(own[1]) or 0
    problem = ""
    if kind == SHAMIR and shares < 1:
        problem = "shares must be at least one"
    elif kind == SHAMIR and threshold < 1:
        problem = "threshold must be at least one"
    elif shares < 0 or threshold < 0:
        problem = "shares and threshold must not be negative"
    elif shares > 1 and threshold < 2:
        problem = "threshold must be greater than one for multiple shares"
    elif shares > 255:
        problem = "shares must be less than 256"
    elif threshold > shares:
        problem = "threshold cannot be larger than shares"
    elif shares and not threshold:
        problem = "threshold must be at least one"
    elif params.get(own[2]) and len(params[own[2]]) != shares:
        problem = "count mismatch between number of provided PGP keys and number of shares"
    if problem:
        raise ApiError(400, f"invalid {'seal' if kind == SHAMIR else 'recovery'} configuration: {problem}")
    found = SealConfig(shares, threshold)
    return (found, None) if kind == SHAMIR else (SealConfig(1, 1, kind), found)


@dataclass(slots=True)
class InitialState:
    """The initial storage entries of a new cluster, and the secrets that init returns only once."""

    values: dict[str, bytes] = field(repr=False)
    shares: list[bytes] = field(repr=False)  # The unseal keys or, with auto-unseal, the recovery keys.
    root_token: str = field(repr=False)
    recovery: bool = False

    def answer(self, params: dict[str, Any]) -> dict[str, Any]:
        """Return the response body of sys/init, PGP-encrypted if `params` asks for it.

        Raises ApiError 400 for an unusable PGP key.
        """
        shares, root_token = self.shares, self.root_token
        option = "recovery_pgp_keys" if self.recovery else "pgp_keys"
        try:
            if keys := params.get(option):
                shares = pgp.encrypt([share.hex() for share in shares], keys, option)
            if key := params.get("root_token_pgp_key"):
                (encrypted,) = pgp.encrypt([root_token], [key], "root_token_pgp_key")
                root_token = base64.b64encode(encrypted).decode()
        except pgp.PgpError as error:
            raise ApiError(400, f"{error}; nothing was initialised") from None
        texts = [share.hex() for share in shares], [base64.b64encode(share).decode() for share in shares]
        if not self.recovery:
            return {"keys": texts[0], "keys_base64": texts[1], "root_token": root_token}
        recovery = {"recovery_keys": texts[0], "recovery_keys_base64": texts[1]} if shares else {}
        return {"keys": [], "keys_base64": [], **recovery, "root_token": root_token}


async def create(
    storage: Storage,
    config: SealConfig,
    recovery: SealConfig | None,
    own_seal: Seal | None,
    cluster_name: str,
    cluster_id: str,
    ca: ClusterCa | None,
    *,
    root_token: str = "",
    dev: bool = False,
) -> InitialState:
    """Generate the keys, key shares, root token and initial storage entries of a new cluster, without storing them.

    All entries except the seal and recovery configurations are encrypted. The key that is split into shares is the
    unseal key or, with auto-unseal (`own_seal`), the recovery key.
    """
    key, split = Key.random(KEY_SIZE), recovery or config
    used = own_seal or seal_of_shares(key)
    keyring = Keyring.generate()
    barrier = Barrier(storage)
    barrier.open(keyring)
    root_token = root_token or "s." + random_text()
    inside: dict[str, Buffer] = {
        CLUSTER_INFO_KEY: json.dumps({"name": cluster_name, "id": cluster_id}).encode(),
        **entry.initial(dev=dev),
        **store.built_in(),
        **records.initial(root_token, root_entry()),
    }
    if recovery is None:
        inside[SEAL_KEY_KEY] = key
    if ca is not None:
        inside[RAFT_TLS_KEY] = ca.to_bytes()
    else:
        inside.update(old_data.MARKER)
    values = {
        **{key: barrier.encrypt(key, value) for key, value in inside.items()},
        SEAL_CONFIG_KEY: config.to_bytes(),
        UNSEAL_KEYS_KEY: await seal_root_key(used, keyring.root_key),
        KEYRING_KEY: keyring.counted(barrier.encryptions).seal(),
    }
    barrier.close()
    if recovery is not None:
        values[RECOVERY_CONFIG_KEY] = recovery.to_bytes()
        if recovery.shares:
            values[RECOVERY_KEY_KEY] = await used.wrap(key)
    shares = shamir.split_key(key, split.shares, split.threshold) if split.shares else []
    return InitialState(values, shares, root_token, recovery is not None)


async def run(
    storage: Backend,
    params: dict[str, Any],
    config: SealConfig,
    recovery: SealConfig | None,
    own_seal: Seal | None,
    name: str,
    logger: logging.Logger,
    *,
    root_token: str = "",
    dev: bool = False,
) -> dict[str, Any]:
    """Form the cluster and store its initial state in one transaction. Return the init response once that is durable.

    Raises ApiError 400 for an unusable PGP key, and SealError if the seal cannot be used. Nothing has changed in those
    cases. Raises ApiError 500 if the storage fails.
    """
    cluster = storage.membership
    cluster_id = str(uuid.uuid4())
    name = name or f"vault-cluster-{cluster_id[:8]}"
    ca = ClusterCa.generate(cluster_id) if cluster is not None else None
    first = await create(storage, config, recovery, own_seal, name, cluster_id, ca, root_token=root_token, dev=dev)
    answer = await asyncio.to_thread(first.answer, params)
    first_server = identity(cluster.node_id, cluster_id, ca) if cluster is not None and ca is not None else None
    if first_server is not None:
        try:
            await storage.reserve(cluster_id)
        except StorageError as error:
            raise ApiError(500, f"initialisation failed, and nothing was changed: {error}") from None
    try:
        await _store(storage, first_server, first.values)
    except StorageError as error:
        if first_server is not None:
            with contextlib.suppress(StorageError):
                await storage.give_back(cluster_id)
        raise _failure(storage, error) from None
    logger.info("initialised cluster %s (%s)", name, cluster_id)
    return answer


async def _store(storage: Backend, first_server: Identity | None, values: dict[str, bytes]) -> None:
    """Bootstrap the Raft cluster, if Raft is used, and store the initial state. Raises StorageError."""
    cluster, ha = storage.membership, storage.high_availability
    try:
        if cluster is not None and first_server is not None:
            if ha is not None:
                ha.set_eligible(True)
            await cluster.bootstrap(first_server)
        elif ha is not None:
            await _lead(ha)
        await storage.transaction({SEAL_CONFIG_KEY: ABSENT}, values)
        if cluster is not None:
            await cluster.flush()
    finally:
        if ha is not None:
            ha.set_eligible(False)


def wipe(storage: Backend, then: str) -> str:
    """Return instructions for an operator to wipe a server's unusable Raft data, with `then` as the last step.

    With `ha_storage`, they name only Raft's directory, and not the storage that all servers share.
    """
    what = "the path of its ha_storage block (not that of storage)" if storage.shared else "its data directory"
    return f"stop the server, wipe {what}, start it and {then}"


async def interrupted_init_error(storage: Backend) -> ApiError:
    """Return the 400 error for an init request on a server whose earlier init was interrupted.

    Also release the reservation of the shared storage that the earlier init made.
    """
    if storage.membership is not None:
        with contextlib.suppress(StorageError):
            await storage.give_back(storage.membership.cluster_id())
    return ApiError(400, f"an earlier initialisation was interrupted and left no keys: {wipe(storage, 'init again')}")


def _failure(storage: Backend, error: StorageError) -> ApiError:
    clustered = storage.membership is not None
    if isinstance(error, PreconditionFailed):
        if not clustered:
            return ApiError(400, "Vault is already initialized")
        advice = wipe(storage, "join the others")
        return ApiError(500, f"initialisation failed: another server has initialised this storage; {advice}")
    advice = wipe(storage, "init again") if clustered else "init again"
    if isinstance(error, OutcomeUnknown) and (storage.shared or not clustered):
        advice += (
            "; if it then reports that it is already initialised and you have no keys for it, empty the storage first"
        )
    return ApiError(500, f"initialisation failed: {error}; {advice}")


async def _lead(ha: HighAvailability) -> None:
    """Wait until this server is the leader. Raises StorageError if that does not happen in time."""
    ha.set_eligible(True)
    end = time.monotonic() + _ELECTION_TIMEOUT_S
    while not ha.is_leader():
        if time.monotonic() >= end:
            raise StorageError("this server did not become the leader in time; see its log")
        await asyncio.sleep(_POLL_INTERVAL_S)


def identity(node_id: str, cluster_id: str, ca: ClusterCa) -> Identity:
    """Issue a cluster certificate and private key for `node_id`, signed directly with `ca`."""
    key_pem, csr = new_request(node_id)
    return Identity(cluster_id, node_id, ca.cert_pem, ca.sign(csr, node_id), key_pem)
