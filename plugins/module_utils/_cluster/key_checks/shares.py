# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Verification that unseal keys, recovery keys and a static seal key belong to a running cluster."""

from __future__ import annotations

import typing as t

from ..._base.errors import Forbidden, NotPossible, RaftError
from ..._base.products import has_auto_unseal, rekey_path
from ..._http.client import Client
from ..seal.key_parser import share_bytes
from ..seal.rekey import Rekey
from ..snapshot.metadata import SnapshotContents
from ..snapshot.present import read_start


class Proof(t.NamedTuple):
    """The result of testing whether keys belong to a cluster: `proven`, `wrong`, or `unproven` with the `reason`."""

    status: t.Literal["proven", "wrong", "unproven"]
    reason: str = ""
    denied: bool = False  # The token may not try them.


class Proofs(t.NamedTuple):
    """The results of testing a cluster's keys.

    `shares` is the result for its unseal keys or, with auto-unseal, its recovery keys. `seal_key` is that for its
    static seal key.
    """

    shares: Proof
    seal_key: Proof
    seal_type: str
    seal_key_id: str
    seal_key_index: int  # position of the given seal key that protects the root key, or -1
    snapshot_error: str = ""  # the leader's failure to send a snapshot
    snapshot_skipped: str = ""  # the missing permission or feature for which none was read


def prove_keys(
    leader: Client,
    shares: t.Sequence[str],
    seal_keys: t.Sequence[bytes] = (),
    may_begin_rekey: bool = False,
) -> Proofs:
    """Test whether `shares` (unseal or recovery keys) and static `seal_keys` belong to the leader's cluster.

    The keys are tried on the first records of a snapshot, which changes nothing. That cannot work for recovery keys
    without a static seal key, or without Raft storage. With `may_begin_rekey`, the shares are then submitted to a trial
    rekey, which is cancelled before it takes effect.
    """
    seal = leader.get("sys/seal-status").body
    state = None
    unreadable = ""
    snapshot_error = ""
    snapshot_skipped = ""
    try:
        state = _read_state(leader, seal)
    except NotPossible as exc:
        snapshot_skipped = str(exc)
        unreadable = snapshot_skipped
    except RaftError as exc:
        snapshot_error = str(exc)
        unreadable = f"no snapshot can be read: {exc}"

    key_index = -1
    if not seal_keys:
        seal_proof = Proof("unproven", "no seal key was given")
    elif state is None or state.seal_type != "static":
        seal_proof = Proof("unproven", unreadable or "the cluster has no static seal")
    else:
        key_index = _seal_key_index(state, seal_keys)
        seal_proof = _proof(key_index >= 0)

    distinct = {share_bytes(share): share for share in shares if share_bytes(share)}
    usable = list(distinct.values())
    needed = int(seal.get("t") or 1)
    if len(usable) < needed:
        shares_proof = Proof("unproven", f"{len(usable)} readable keys are here, and {needed} are needed")
    else:
        accepted = None if state is None else state.accepts(usable, seal_keys)
        if accepted is not None:
            shares_proof = _proof(accepted)
        elif may_begin_rekey:
            shares_proof = _by_rekey(Rekey(leader, rekey_path(seal), has_auto_unseal(seal)), usable)
        elif state is None:
            shares_proof = Proof("unproven", unreadable)
        else:
            shares_proof = Proof("unproven", "only a rekey attempt could try them")

    seal_type = state.seal_type if state else str(seal.get("type") or "")
    seal_key_id = state.seal_key_id if state else ""
    return Proofs(shares_proof, seal_proof, seal_type, seal_key_id, key_index, snapshot_error, snapshot_skipped)


def _read_state(leader: Client, seal: t.Mapping[str, t.Any]) -> SnapshotContents:
    if (seal.get("storage_type") or "raft") != "raft":
        raise NotPossible("the storage has no snapshots")
    return read_start(leader)


def _seal_key_index(state: SnapshotContents, seal_keys: t.Sequence[bytes]) -> int:
    """Return the position of the seal key that protects the root key, or -1."""
    for index, key in enumerate(seal_keys):
        if state.opens_with_seal_key(key):
            return index
    return -1


def _proof(accepted: bool) -> Proof:
    return Proof("proven" if accepted else "wrong")


def _by_rekey(attempt: Rekey, shares: t.Sequence[str]) -> Proof:
    try:
        if attempt.under_way():
            return Proof("unproven", "a rekey is in progress")
        return _proof(attempt.takes(shares))
    except Forbidden:
        return Proof("unproven", "trying them needs a token with the policy holdfast-rekey", denied=True)
    except RaftError as exc:
        return Proof("unproven", str(exc))
