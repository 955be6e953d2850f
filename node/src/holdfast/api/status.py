# SPDX-License-Identifier: Apache-2.0
"""The response bodies of the status endpoints (reference/api.md: Status)."""

from __future__ import annotations

import socket
import time
from datetime import UTC, datetime
from typing import Any
from urllib.parse import urlsplit

from holdfast import api_level
from holdfast.core.core import HoldfastCore
from holdfast.core.errors import sealed
from holdfast.seals.registry import SHAMIR

_NEVER = "0001-01-01T00:00:00Z"  # Go's zero time.
# Vault always sends these, with 0 where it has no measurement.
_UNMEASURED = {"echo_duration_ms": 0, "clock_skew_ms": 0, "replication_primary_canary_age_ms": 0}


def rfc3339(seconds: float) -> str:
    """Format a Unix time as an RFC 3339 string in UTC, ending in "Z"."""
    return datetime.fromtimestamp(seconds, UTC).isoformat().replace("+00:00", "Z")


def _names(core: HoldfastCore) -> dict[str, Any]:
    opened = core.unsealed_state
    return {} if opened is None else {"cluster_name": opened.name, "cluster_id": opened.cluster_id}


def seal_status(core: HoldfastCore) -> dict[str, Any]:
    """Return the response body of sys/seal-status and sys/unseal."""
    config, unsealer = core.seal_config(), core.unsealer
    holders = core.seal_config_cache.holders if core.seal_config_cache.stored else config
    kind = config.type if config is not None and not unsealer.changing else core.seals.kind
    return {
        "type": kind,
        "initialized": core.initialized(),
        "sealed": core.sealed(),
        "t": holders.threshold if holders else 0,
        "n": holders.shares if holders else 0,
        "progress": unsealer.shares.progress,
        "nonce": unsealer.shares.nonce,
        "recovery_seal": kind != SHAMIR,
        **({"recovery_seal_type": SHAMIR} if kind != SHAMIR else {}),
        "version": api_level.for_clients(core.version),
        "commit_date": "",
        "build_date": "",
        "migration": unsealer.changing,
        "storage_type": core.storage.storage_type,
        "removed_from_cluster": core.removed(),
        **({"leader_api_addr": core.joining()} if core.joining() else {}),  # The cluster whose unseal keys are needed.
        **_warnings(core),
        **_names(core),
    }


def _warnings(core: HoldfastCore) -> dict[str, Any]:
    """Return a `warnings` field if auto-unseal is failing, or would fail after a restart.

    It is shown without a token.
    """
    if core.sealed():
        trouble = core.unsealer.trouble
        return {"warnings": [f"the server stays sealed and tries again: {trouble}"]} if trouble else {}
    if core.seal_health.failing_for is None:
        return {}
    return {"warnings": ["the seal does not work: do not restart this server until it does; its log says why"]}


def health_status(core: HoldfastCore) -> dict[str, Any]:
    """Return the response body of sys/health."""
    unsealed = not core.sealed()
    return {
        "initialized": core.initialized(),
        "sealed": not unsealed,
        "standby": not core.is_active(),
        "performance_standby": False,
        "replication_performance_mode": "primary" if unsealed else "unknown",
        "replication_dr_mode": "disabled" if unsealed else "unknown",
        "server_time_utc": int(time.time()),
        "version": api_level.for_clients(core.version),
        "enterprise": False,
        "removed_from_cluster": core.removed(),
        **_UNMEASURED,
        **_warnings(core),
        **_names(core),
    }


def leader_status(core: HoldfastCore) -> dict[str, Any]:
    """Return the response body of sys/leader. Raises ApiError 503 on a sealed server."""
    if core.sealed():
        raise sealed()
    ha, raft = core.storage.high_availability, core.storage.membership
    # OpenBao omits empty fields, but the typed clients of Vault require them.
    body: dict[str, Any] = {
        "ha_enabled": ha is not None,
        "is_self": False,
        "active_time": _NEVER,
        "leader_address": "",
        "leader_cluster_address": "",
        "performance_standby": False,
        "performance_standby_last_remote_wal": 0,
    }
    if ha is None:
        return body
    if core.is_active():
        body |= {"is_self": True, "active_time": rfc3339(core.active_since() or time.time())}
    known = None if core.removed() else ha.leader()
    if known is not None:
        if known.api_addr:
            body["leader_address"] = known.api_addr
        if known.address:
            body["leader_cluster_address"] = f"https://{known.address}"
    if raft is not None:
        body |= {"raft_committed_index": raft.commit_index, "raft_applied_index": raft.applied_index}
    return body


def ha_status(core: HoldfastCore) -> dict[str, Any]:
    """Return the data of sys/ha-status, as the leader sees it.

    The API address of a standby that has never connected is "".
    """
    cluster, api_addr, version = core.cluster, core.api_addr, core.version
    own = {
        "hostname": socket.gethostname(),
        "api_address": api_addr,
        "cluster_address": f"https://{cluster.cluster_addr}" if cluster else "",
        "active_node": True,
        "last_echo": None,
        "version": version,
        "upgrade_version": version,
        **_UNMEASURED,
    }
    if cluster is None:
        return {"nodes": [own]}
    state = cluster.autopilot_state()
    seen = {server.node_id: server for server in state.servers} if state else {}
    nodes = [own]
    for server in cluster.servers():
        if server.node_id == cluster.node_id:
            continue
        health = seen.get(server.node_id)
        contact = health.last_contact if health else None
        nodes.append(
            {
                "hostname": urlsplit(f"//{server.address}").hostname or "",
                "api_address": health.api_addr if health else "",
                "cluster_address": f"https://{server.address}",
                "active_node": False,
                "last_echo": None if contact is None else rfc3339(time.time() - contact),
                "version": health.version if health else "",
                "upgrade_version": health.version if health else "",
                **_UNMEASURED,
            }
        )
    return {"nodes": nodes}
