# SPDX-License-Identifier: Apache-2.0
"""What to do about a data directory that cannot be used. Pure.

Wiping is right only while other voters hold the data: of a cluster's only voter the directory is the only copy.
"""

from __future__ import annotations

from holdfast.consensus.types import MEMBERSHIP, Configuration, Recovered


def what_to_do(node_id: str, configuration: Configuration | None) -> str:
    """The end of a sentence. `configuration` is the newest that can be read here, None when none can; there may be a later one."""
    voters = sorted(configuration.voters - {node_id}) if configuration is not None else []
    if configuration is not None and not voters:
        return (
            "this server was the cluster's only voter, so nothing else may hold the data: do not wipe it; restore its directory "
            "from a backup, or a snapshot into a new cluster"
        )
    others = f"{', '.join(voters)} voted too: " if voters else ""
    return (
        f"{others}if the cluster works without this server, wipe this server and join it again; if not, keep its directory, "
        "which may be the only copy"
    )


def last_configuration(recovered: Recovered) -> Configuration | None:
    """The newest configuration in what could be read of a journal."""
    for entry in reversed(recovered.entries[1:]):
        if entry.command[:1] == bytes([MEMBERSHIP]):
            return Configuration.unpack(entry.command[1:])
    return recovered.snapshot.configuration if recovered.snapshot is not None else None
