# SPDX-License-Identifier: Apache-2.0
"""Bootstrap and join for a Raft cluster that is used only as `ha_storage`, next to shared data storage.

The manual has the details (reference/api.md: Bootstrap).
"""

from __future__ import annotations

import contextlib
import uuid
from dataclasses import replace

from holdfast.cluster.ca import ClusterCa
from holdfast.cluster.params import JoinParams
from holdfast.core.lifecycle import leader_record
from holdfast.core.lifecycle.initialize import identity
from holdfast.core.lifecycle.unsealed import UnsealedState
from holdfast.logical.response import ApiError
from holdfast.storage.types import Backend, StorageError

_NO_LEADER = "unable to fetch leadership entry"
_SHARED_STORAGE_HINT = (
    "check that this server uses the same storage as the others (a directory must be on a shared file system)"
)
_NOT_FORMED = "could not bootstrap clustered storage: error bootstrapping cluster"


async def with_leader(opened: UnsealedState | None, params: JoinParams, *, stored: bool) -> JoinParams:
    """Return the join parameters `params` with the API address that the leader has published in the shared storage.

    `stored` is whether that storage is initialised. Raises ApiError 500, as OpenBao does, and StorageError.
    """
    if not stored:
        raise ApiError(500, f"{_NO_LEADER}: the storage is empty; {_SHARED_STORAGE_HINT}")
    if opened is None:
        raise ApiError(500, "node must be unsealed before joining")
    if params.address or params.auto_join:
        raise ApiError(
            500, "leader API address and auto-join metadata must be unset when raft is used exclusively for HA"
        )
    address = await leader_record.address(opened.barrier)
    if not address:
        raise ApiError(
            500,
            f"{_NO_LEADER}: no leader has published its address in this storage; {_SHARED_STORAGE_HINT}, "
            "and that one of them is the leader",
        )
    return replace(params, address=address)


async def bootstrap(storage: Backend, opened: UnsealedState | None) -> None:
    """Form a Raft cluster with this server as its only voter.

    Raises ApiError 400 if it is sealed, or 500 if a cluster already exists.
    """
    cluster = storage.membership
    assert cluster is not None
    if opened is None:
        raise ApiError(400, "node must be unsealed to bootstrap")
    if cluster.has_state() or not storage.shared:
        raise ApiError(500, f"{_NOT_FORMED}: cluster already has state")
    cluster_id = str(uuid.uuid4())  # Identifies the Raft cluster. A later one on the same storage gets a new ID.
    ca = opened.stored_ca or ClusterCa.generate(opened.cluster_id)
    first_server = identity(cluster.node_id, cluster_id, ca)
    try:
        await storage.reserve(cluster_id)
    except StorageError as error:
        raise ApiError(500, f"{_NOT_FORMED}: {error}") from None
    try:
        opened.ca = ca  # If the CA is new, the first leader stores it.
        await cluster.bootstrap(first_server)
    except StorageError as error:
        with contextlib.suppress(StorageError):
            await storage.give_back(cluster_id)
        raise ApiError(500, f"{_NOT_FORMED}: {error}") from None
