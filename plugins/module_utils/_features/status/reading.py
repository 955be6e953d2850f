# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The reading of a cluster's state with a caller's options, for the module raft_info and for the playbooks' steps."""

from __future__ import annotations

from ..._cluster import module_base
from ..._cluster.key_checks import stored_keys
from ..._cluster.models import Node
from ..._cluster.module_base import Caller
from ..._cluster.session import RAFT
from ..._http.client import Client, Settings
from . import info, mounts
from .state import ClusterState


def read_cluster(
    caller: Caller,
    probe: bool = True,
    read_metrics: bool = True,
    read_snapshot: bool = False,
    mount_scope: mounts.Scope = "all",
    status_timeout: float | None = None,
) -> ClusterState:
    """Read the cluster's state, and try any keys among the caller's options. raft_info documents the arguments."""
    settings = module_base.settings_of(caller, needs_token=False)

    def verify_keys(leader: Client) -> dict[str, object]:
        return stored_keys.verify(caller, lambda: leader, may_begin_rekey=False)

    has_keys = any(caller.params[name] for name in stored_keys.options())
    return info.read(
        caller.params["url"],
        settings,
        _token_hint(caller, settings),
        probe=probe,
        read_metrics=read_metrics,
        timeout=status_timeout or 0,
        verify_keys=verify_keys if read_snapshot or has_keys else None,
        mount_scope=mount_scope,
    )


def read_statuses(caller: Caller) -> list[Node]:
    """Return only the status of each address."""
    return info.read_statuses(caller.params["url"], module_base.settings_of(caller, needs_token=False))


def has_newer_format(caller: Caller) -> bool:
    """Return whether a server of holdfast knows a newer data format than the one that its cluster writes."""
    status = module_base.cluster_of(caller).leader().get(f"{RAFT}/upgrade").data
    return any(highest > status["format"] for highest in status["servers"].values())


def _token_hint(caller: Caller, settings: Settings) -> str:
    """Return a note for an error message that says where the token came from, or where it is missing."""
    if settings.login_error:
        return f"; {settings.login_error}"
    source = caller.params["token_file"]
    if not source and caller.params["token_command"]:
        source = caller.params["token_command"][0]
    if source and not settings.token:
        return f"; there is no token in {source}"
    return module_base.token_source(caller)
