# SPDX-License-Identifier: GPL-3.0-or-later
"""A builder for the evidence about a healthy cluster of three servers, with any facts changed."""

from __future__ import annotations

import dataclasses
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import ClusterView, Node, Server
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.evidence import (
    Controller,
    Evidence,
    Expected,
    Observation,
    Probe,
)
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.host_report import HostReport

NOW = 1_800_000_000
DAY = 86400
URL = {f"n{number}": f"https://10.0.0.{number}:8200" for number in (1, 2, 3, 4)}
Changes = dict[str, t.Any]

# States of one server. The keys `node`, `probe`, `member`, `expected` and `report` change the fields of that record.
DOWN = {
    "initialized": False,
    "sealed": True,
    "is_leader": False,
    "cluster_id": "",
    "version": "",
    "product": "",
    "clock_offset": None,
}
DEAD = {"healthy": False, "api_address": ""}
STOPPED = {
    "node": {**DOWN, "error": "refused", "port_state": "closed"},
    "probe": {"port": "refused", "certificate_expiry": None},
    "member": DEAD,
}
LOST = {
    "node": {**DOWN, "error": "timed out", "port_state": "silent"},
    "probe": {"port": "silent", "certificate_expiry": None},
    "member": DEAD,
}
SEALED = {"node": {"sealed": True, "is_leader": False, "cluster_id": ""}}
EMPTY = {"node": {"sealed": True, "initialized": False, "is_leader": False, "cluster_id": ""}, "member": DEAD}
FOLLOWER = {"node": {"is_leader": False}}
NO_LEADER = {"leader": "", "view": None}


def audit_trial(kind: str, cause: str = "", can_be_set_up: bool = True, **block_options: str) -> Changes:
    """Return a host's result for an audit device. With options, its configuration declares the device."""
    obstacles = [{"kind": "host", "cause": cause, "remedy": "Repair it", "commands": []}] if cause else []
    block = {"type": kind, "description": "", "options": block_options, "local": False} if block_options else {}
    return {"type": kind, "block": block, "obstacles": obstacles, "can_be_set_up": can_be_set_up, "is_tried": True}


CONNECTED = audit_trial("socket")
REFUSED = audit_trial("socket", "the receiver accepts no connection")
WRITABLE = audit_trial("file")
UNWRITABLE = audit_trial("file", "it could not write its audit log", can_be_set_up=False)


def audited(enabled: t.Collection[str] | None = None, **trials_by_host: Changes) -> Changes:
    """Return the arguments of `evidence` for hosts that have tried devices. By default, all of those are enabled."""
    facts: Changes = {}
    devices = {}
    for host, trials in trials_by_host.items():
        facts[host] = {"report": {"pid": 7, "next_start": {"audit_devices": trials}}}
        for path, trial in trials.items():
            if enabled is None or path in enabled:
                devices.setdefault(path, trial["block"] or {"type": trial["type"], "options": {}})
    return {**facts, "observed": {"audit_devices": devices}}


def evidence(
    product: str = "holdfast",
    service: str = "",
    hosts: t.Sequence[str] = ("n1", "n2", "n3"),
    observed: Changes | None = None,
    controller: Changes | None = None,
    inventory: bool = True,
    **changed: Changes,
) -> Evidence:
    """Return the evidence about the members n1, n2 and n3, of which n1 leads.

    `member: None` takes a server out of the membership.
    """
    nodes, expected, members, probes = [], [], [], {}
    for name in sorted({"n1", "n2", "n3", *hosts}):
        url, change = URL[name], changed.get(name, {})
        address = url.removeprefix("https://").replace("8200", "8201")
        if name != "n4" and change.get("member", {}) is not None:
            member = Server(
                name, address, voter=True, leader=name == "n1", healthy=True, permanent_non_voter=False, api_address=url
            )
            members.append(dataclasses.replace(member, **change.get("member", {})))
        if name not in hosts:
            continue
        node = Node(
            url, initialized=True, sealed=False, seal_type="shamir", version="2.0", product=product, cluster_id="ours"
        )
        nodes.append(
            dataclasses.replace(node, **{"is_leader": name == "n1", "clock_offset": 0, **change.get("node", {})})
        )
        probes[url] = Probe(**{"certificate_expiry": NOW + 60 * DAY, **change.get("probe", {})})
        known = (
            {"host": name, "node_id": name, "cluster_addr": f"https://{address}", "service": service}
            if inventory
            else {}
        )
        expected.append(
            Expected(url, report=HostReport(**change.get("report", {})), **{**known, **change.get("expected", {})})
        )
    found = {"cluster_id": "ours", "leader": URL["n1"], "view": ClusterView(tuple(members)), **(observed or {})}
    found["probes"] = {**probes, **found.get("probes", {})}
    return Evidence(
        Observation(NOW, **found), nodes, expected, Controller(**{"cluster_name": "prod", **(controller or {})})
    )
