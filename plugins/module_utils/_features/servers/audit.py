# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The comparison of holdfast_audit with a cluster's audit devices, before a build changes a server."""

from __future__ import annotations

import contextlib
import json
import typing as t

from ..._base import overrides
from ..._base.errors import Forbidden, Refused
from ..._base.products import HOLDFAST, KINDS, OPENBAO, Product
from ..._cluster import audit
from ..._cluster.audit import Device
from ..._cluster.module_base import Caller
from ..._cluster.raft.restart_check import ClusterObservation
from ..._cluster.session import Cluster
from .installation import kind_to_install
from .request import Request

# The result `audit_blocks` of holdfast_node by node ID, for the inspected hosts that have data.
Blocks = t.Mapping[str, t.Mapping[str, t.Sequence[str]]]


def compare(
    wanted: t.Sequence[Device], product: Product, enabled: audit.Table, blocks: Blocks, leader: str
) -> list[str]:
    """Raise Refused or RaftError if the wanted devices conflict with the enabled ones. Otherwise return warnings.

    sys/audit does not say where a device came from. But a leader removes each declared device that it has no block for,
    so all others came through the API. If the leader's host is not in the run, the other hosts stand in for it.
    """
    inspected_hosts = [blocks[leader]] if leader in blocks else list(blocks.values())
    declared: set[str] = set()
    for host in inspected_hosts:
        declared.update(host["configured"])
    api_devices = [device for device in wanted if not (device.declare and product.declares_audit)]
    audit.check_unchanged(api_devices, enabled)
    if not product.declares_audit:
        return []

    warnings = []
    for device in wanted:
        path = f"{device.path}/"
        if not device.declare and (path not in enabled or path in declared):
            warnings.append(
                f"the audit device {path} will log nothing: it has declare: false, and was not enabled through the "
                "API. Unless a migration or a restore is about to bring it, remove declare: false from holdfast_audit"
            )
        elif device.declare and product == OPENBAO:
            maybe_declared = declared if inspected_hosts else enabled
            conflict = audit.clash(device, enabled, maybe_declared)
            if conflict:
                if leader not in blocks:
                    conflict += ". If the leader's configuration declares it, include that host in the run instead"
                raise Refused(f"{conflict}. Nothing was changed")
            if path in enabled and not inspected_hosts:
                warnings.append(
                    f"no host in this run shows whether the audit device {path} was enabled through the API. If it "
                    "was, these servers cannot become the leader. Run again without --limit"
                )
    return warnings


def check_uncompared(blocks: Blocks) -> None:
    """Refuse a block that no OpenBao server has yet, while it cannot be compared with the enabled devices."""
    added = [set(host["added"]) for host in blocks.values()]
    if not added:
        return
    paths = set.intersection(*added)
    if paths:
        raise Refused(
            f"holdfast_audit adds or changes the audit device {', '.join(sorted(paths))}, and the enabled devices "
            "cannot be read without a leader and a token that may read sys/audit. A conflict with them would keep "
            "OpenBao from electing a leader. Bring the cluster into service without this change first, and run the "
            "playbook policies to update holdfast-members. If the change is the repair, set "
            f"{overrides.AUDIT_CONFLICT.setting}. Nothing was changed"
        )


def check_devices(
    module: Caller, request: Request, cluster: Cluster, observed: ClusterObservation, changing: bool
) -> None:
    """Refuse an audit device that conflicts with an enabled one, before a server starts with it."""
    wanted = audit.devices_in(json.loads(request.audit_devices or "{}"))
    product = KINDS[kind_to_install(request.servers, ())]
    if all(device.declare for device in wanted) and (product == HOLDFAST or not changing):
        return
    audit_blocks = {}
    for entry in request.hosts:
        if entry["state"] and entry["audit_blocks"]:
            audit_blocks[entry["node_id"]] = entry["audit_blocks"]
    leader = observed.view.leader if observed.view else None
    enabled = None
    if leader:
        with contextlib.suppress(Forbidden):
            enabled = cluster.leader().get("sys/audit").data
    if leader is None or enabled is None:
        if product == OPENBAO:
            with overrides.checking(overrides.AUDIT_CONFLICT, overrides.AUDIT_CONFLICT.name in request.override):
                check_uncompared(audit_blocks)
        return
    for warning in compare(wanted, product, enabled, audit_blocks, leader.node_id):
        module.warn(warning)
