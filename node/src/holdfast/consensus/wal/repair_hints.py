# SPDX-License-Identifier: Apache-2.0
"""Advice for operators about an unusable data directory. This module does no I/O.

Wiping a directory is safe only while other voters hold the data. If the server is the only voter, its directory is the
only copy.
"""

from __future__ import annotations

from holdfast.consensus.types import MEMBERSHIP, Configuration, Recovered


def repair_hint(node_id: str, configuration: Configuration | None) -> str:
    """Return repair advice to append to an error message.

    `configuration` is the newest one that is readable on this server, or None. The cluster may have a newer one.
    """
    voters = sorted(configuration.voters - {node_id}) if configuration is not None else []
    if configuration is not None and not voters:
        return (
            "this server was the cluster's only voter, so nothing else may hold the data: do not wipe it; restore its "
            "directory from a backup, or a snapshot into a new cluster"
        )
    others = f"the other voters are {', '.join(voters)}: " if voters else ""
    return (
        f"{others}if the cluster works without this server, wipe this server and join it again; if not, keep its "
        "directory, which may be the only copy"
    )


def last_configuration(recovered: Recovered) -> Configuration | None:
    """Return the newest cluster configuration in the readable part of the log, or None."""
    for entry in reversed(recovered.entries[1:]):
        if entry.command[:1] == bytes([MEMBERSHIP]):
            return Configuration.unpack(entry.command[1:])
    return recovered.snapshot.configuration if recovered.snapshot is not None else None
