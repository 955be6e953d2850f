# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The errors and remedies for OpenBao and Vault servers that stall after accepting a snapshot. No I/O."""

from __future__ import annotations

import typing as t

from ..._base.errors import RaftError
from ..._base.products import HOLDFAST, OPENBAO, Product
from ..._base.symptoms import SERVER_FAULT
from ..models import Node

FOLLOWER_WAIT_S = 30.0  # A follower gets this time to seal after the leader is unsealed.
SILENCE_S = 60.0  # The leader gets this time to respond after the upload.
BYTES_PER_S = 2_000_000  # Both waits grow with the size of the snapshot, at this rate.
OUTAGE_S = 5.0  # A restore goes on without a follower that is out of service for this long.


def missed_restore_advice(product: Product | None) -> str:
    """Return what a server needs if it misses a restore."""
    if product == HOLDFAST:
        return "It gets the restored data when it is back"
    advice = (
        "A server that misses a restore may be locked out, and must then be wiped and joined again. When it is back, "
        "run the playbook status"
    )
    if product == OPENBAO:
        advice += (
            ". Without disable_standby_reads, it serves the old state: keep clients away, and restart it again if it "
            "catches up"
        )
    return advice


def describe_loss(url: str, product: Product | None) -> str:
    """Return the warning about a server that has failed during a restore."""
    return (
        f"{url} was sealed, stopped or cut off during the restore, which went on without it. "
        f"{missed_restore_advice(product)}"
    )


def lost_leader(url: str) -> RaftError:
    """Return the error for a leader that another one has replaced before the restore was confirmed."""
    return RaftError(
        f"{url} has accepted the snapshot and stopped responding, and another server leads now. It is unknown which "
        "data the servers have. Bring that server back if you can, and restore again"
    )


def followers_left_behind(nodes: t.Sequence[Node], leader: str) -> RaftError:
    """Return the error for followers that another cluster's snapshot has not sealed.

    They cannot catch up by themselves.

    One without a cluster ID has the snapshot, but missed the log entry after it. One with its old ID has missed the
    snapshot too.
    """
    restart = [node.url for node in nodes if not node.cluster_id]
    rejoin = [node.url for node in nodes if node.cluster_id]
    steps = []
    if restart:
        steps.append(
            f"{', '.join(restart)} cannot read the restored data yet: restart the server, and unseal it with the "
            "snapshot's keys"
        )
    if rejoin:
        steps.append(
            f"{', '.join(rejoin)} has missed the snapshot, and the other servers now reject it: remove it from the "
            "cluster, move its data aside, and let it join again. The playbook status prints those commands"
        )
    message = f"the snapshot is restored, but {'. Also, '.join(steps)}"
    return RaftError(message, restart=restart, rejoin=rejoin, leader=leader)


def removed_by_original(urls: t.Sequence[str]) -> RaftError:
    """Return the error for Vault servers that have marked themselves as removed during a restore.

    See leader_lock.py for the cause.
    """
    return RaftError(
        f"Vault has marked {', '.join(urls)} as removed from the cluster, which cannot be undone. That happens if the "
        "snapshot's own cluster is still running, and these servers can reach its cluster port. Stop that cluster or "
        "block the port. Then build this cluster again with empty data directories, and repeat the restore"
    )


def silent_leader(url: str, seconds: float) -> RaftError:
    """Return the error for a leader that has accepted a snapshot, and has not responded since."""
    return RaftError(
        f"{url} has accepted the snapshot, and has not responded for {seconds:.0f} s. If its log ends with 'stopping "
        "raft active node', Vault is in a deadlock, and its data is probably unchanged: kill it, start it, unseal it "
        "with its own keys, and restore again",
        SERVER_FAULT,
    )


class SealedLeader(RaftError):
    """The leader is sealed, although the snapshot has the cluster's own keys."""


def sealed_leader(url: str) -> SealedLeader:
    """Return the error for a leader that has sealed itself because it could not finish a restore.

    Unsealing it is not enough, because another server may have become leader with the old data.
    """
    return SealedLeader(
        f"{url} is sealed, probably because the restore has failed, for example at a change of leader. Its log has the "
        "cause. The servers may have different data now. Unseal that server, remove the cause, and restore again"
    )
