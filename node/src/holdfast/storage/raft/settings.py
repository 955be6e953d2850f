# SPDX-License-Identifier: Apache-2.0
"""The settings of a Raft server."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

DEFAULT_MAX_TRANSACTION_BYTES = 8 * 1024 * 1024  # bytes


@dataclass(frozen=True, slots=True)
class RaftSettings:
    """The settings of a Raft server, with sizes in bytes and times in seconds.

    Two fields describe the keys that the layers above store:
    - `kept`: the prefixes of the keys that stay readable while the state is being replaced.
    - `first_key`: a key that exists from a cluster's first write on, or "" if unknown.
    """

    path: Path
    node_id: str
    cluster_listen: tuple[tuple[str, int], ...]
    cluster_addr: str
    api_addr: str
    version: str
    performance_multiplier: float = 1
    max_entry_size: int = 1048576
    max_transaction_size: int = DEFAULT_MAX_TRANSACTION_BYTES
    autopilot_update_interval: float = 0.2
    lease_reads: bool = False
    kept: tuple[str, ...] = ()
    first_key: str = ""
    seals: tuple[str, ...] = ()
    node_id_file: str = ""  # the file in `path` that `node_id` comes from, or "" if it is configured
