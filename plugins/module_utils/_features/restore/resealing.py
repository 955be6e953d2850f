# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The resealing of OpenBao's standbys after a playbook's restore. In a user's play, raft_snapshot does that."""

from __future__ import annotations

import contextlib
import typing as t

from ..._base.errors import KeyStoreError, RaftError
from ..._base.products import OPENBAO
from ..._cluster.module_base import Caller, cluster_of, masked, shares_of, waiter_of
from ..._cluster.raft import standbys
from ..._cluster.seal.key_sources import seal_key_from_file
from ..._cluster.snapshot.present import read_start
from ..._cluster.snapshot.stalls import describe_loss
from ..._http.client import Client


class Resealing(t.TypedDict):
    """The standbys that answer requests themselves, by API address."""

    changed: bool
    resealed: list[str]  # those that were sealed and unsealed
    lost: list[str]  # those that were sealed or stopped during the restore
    stale: standbys.Standbys  # the others
    key_error: str  # the reason why the keys are not known to be the cluster's, or empty


def wait_until_serving(caller: Caller, restarted: str) -> None:
    standbys.wait_until_serving(cluster_of(caller), restarted, waiter_of(caller))


def reseal(caller: Caller, listed: standbys.Standbys | None = None, includes_forwarding: bool = False) -> Resealing:
    """Seal and unseal the standbys, one at a time. `listed` has those that the restore has found."""
    cluster = cluster_of(caller)
    waiter = waiter_of(caller)
    keys = _read_keys(caller, cluster.leader())
    obstacles = standbys.find(cluster, keys, waiter, listed, includes_forwarding)
    if caller.check_mode:
        stale = {name: obstacle for name, obstacle in obstacles.items() if obstacle}
    else:
        stale = standbys.reseal_all(cluster, obstacles, keys, waiter)
    resealed = [name for name in obstacles if name not in stale]
    lost = [name for name, obstacle in stale.items() if obstacle == standbys.LOST]
    for url in lost:
        caller.warn(describe_loss(url, OPENBAO))
        del stale[url]
    return {
        "changed": bool(resealed),
        "resealed": resealed,
        "lost": lost,
        "stale": stale,
        "key_error": keys.proof_error(),
    }


def _read_keys(caller: Caller, leader: Client) -> standbys.Keys:
    """Return whichever keys and seal records can be read. No server is sealed without them."""
    contents = None
    shares = []
    seal_keys = []
    with contextlib.suppress(RaftError):
        contents = read_start(leader)
    try:
        shares = shares_of(caller)
        if caller.params["seal_key_file"]:
            seal_keys.append(seal_key_from_file(caller.params["seal_key_file"]))
    except KeyStoreError as exc:
        return standbys.Keys(contents, shares, read_error=masked(caller, str(exc)))
    return standbys.Keys(contents, shares, seal_keys)
