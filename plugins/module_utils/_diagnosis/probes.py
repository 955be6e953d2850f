# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The checks that a diagnosis needs beyond each server's status and the membership. None of them changes anything."""

from __future__ import annotations

import calendar
import contextlib
import dataclasses
import re
import socket
import ssl
import time
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._address import endpoint
from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client, Settings
from ansible_collections.holdfast.raft.plugins.module_utils._api.models import ClusterView, Node, Server
from ansible_collections.holdfast.raft.plugins.module_utils._api.session import Cluster
from ansible_collections.holdfast.raft.plugins.module_utils._api.tls import unverified_context
from ansible_collections.holdfast.raft.plugins.module_utils._api.workers import for_each
from ansible_collections.holdfast.raft.plugins.module_utils._backup import record
from ansible_collections.holdfast.raft.plugins.module_utils._diagnosis import issuers
from ansible_collections.holdfast.raft.plugins.module_utils._diagnosis.evidence import Observation, Probe, lagging
from ansible_collections.holdfast.raft.plugins.module_utils._diagnosis.risks import RECENT_ELECTION_S
from ansible_collections.holdfast.raft.plugins.module_utils._errors import Forbidden, NotFound, RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._pki import x509
from ansible_collections.holdfast.raft.plugins.module_utils._products import HOLDFAST
from ansible_collections.holdfast.raft.plugins.module_utils._raft import replication

LISTENER_TIMEOUT_S = 5.0
NO_METRICS = "{}: the token may not read sys/metrics. The playbook policies adds that permission to holdfast-status"
NO_RECORD = f"the token may not read {record.PATH}. The playbook policies adds that permission to holdfast-status"


def listener(url: str, settings: Settings) -> Probe:
    """Connect to an API address and read its certificate. Nothing is sent, so the certificate need not be trusted."""
    host, port = endpoint(url, 443 if url.startswith("https:") else 80)
    try:
        connection = socket.create_connection((host, port), timeout=min(settings.timeout, LISTENER_TIMEOUT_S))
    except (OSError, ValueError) as exc:
        return Probe("refused" if isinstance(exc, ConnectionRefusedError) else "silent")
    context = unverified_context()
    with connection, contextlib.suppress(OSError, ValueError):
        if url.startswith("https:"):
            with context.wrap_socket(connection, server_hostname=settings.tls_server_name or host) as stream:
                pem = ssl.DER_cert_to_PEM_cert(stream.getpeercert(True) or b"")
                return Probe("open", *describe_certificate(pem))
    return Probe("open")


def describe_certificate(pem: str) -> tuple[float | None, list[str], float | None]:
    """Return the expiry, the names and the lifetime of the first certificate in `pem`.

    The times are None if it cannot be read.
    """
    try:
        x509.require_library()
        certificate = x509.load_all(pem.encode())[0]
        expiry = x509.not_after(certificate).timestamp()
        return expiry, x509.host_names(certificate), expiry - x509.not_before(certificate).timestamp()
    except (RaftError, ValueError):
        return None, [], None


def from_status(node: Node) -> Probe:
    """Return what a failed status request reveals about a port, for when the port is not probed."""
    if node.reachable or not node.error.startswith("no connection"):
        return Probe("open")
    return Probe("refused" if "refused" in node.error else "silent")


def examine(
    observed: Observation, cluster: Cluster, nodes: t.Sequence[Node], timeout: float, read_metrics: bool
) -> Observation:
    """Add the results of the checks that need the leader or a token.

    `timeout` limits each wait for a server, in seconds.
    """
    view = observed.view
    if view is None:
        return observed
    if not cluster.settings.use_proxy:
        member_urls = {member.api_address.rstrip("/") for member in view.servers}
        new_urls = sorted(url for url in member_urls if url and url not in observed.probes)
        short = dataclasses.replace(cluster.settings, timeout=timeout)
        listeners = for_each(new_urls, lambda url: listener(url, short))
        advertised = {url: Probe(probe.port) for url, probe in zip(new_urls, listeners)}
        observed = dataclasses.replace(observed, probes={**observed.probes, **advertised})

    leaders = [node for node in nodes if node.is_leader and node.cluster_id in ("", observed.cluster_id)]
    if not leaders:
        return observed
    leader = leaders[0]
    observed = _with_replication(observed, view, cluster, nodes, timeout)
    if not read_metrics:
        return observed
    observed = _with_snapshots(observed, Client(leader.url, cluster.settings))
    observed = issuers.examine(observed, Client(leader.url, cluster.settings))
    try:
        return _with_metrics(observed, cluster.settings, nodes, leader)
    except Forbidden:
        what = "free disk space" if leader.product == HOLDFAST.name else "the number of leases"
        note = NO_METRICS.format(f"{what} and frequent elections")
        return dataclasses.replace(observed, not_checked=[*observed.not_checked, note])


def _with_replication(
    observed: Observation, view: ClusterView, cluster: Cluster, nodes: t.Sequence[Node], timeout: float
) -> Observation:
    """Mark the servers that respond and have not applied the leader's latest entry.

    They are checked by API address, because a member whose cluster address has changed is listed without one.
    """
    unsealed = [node for node in nodes if node.reachable and not node.sealed]
    urls = {node.url for node in unsealed if node.cluster_id in ("", observed.cluster_id)}
    open_urls = {url for url, probe in observed.probes.items() if probe.port == "open"}
    queried_urls = {node.url for node in nodes}
    urls.update(open_urls - queried_urls)
    addresses = ClusterView(tuple(Server(url, "", voter=True, api_address=url) for url in urls))
    try:
        tested = replication.proven(cluster, addresses, write=False, timeout=timeout)
    except RaftError:  # The leader has just changed.
        return observed

    behind = {server.api_address for server in tested.servers if server.behind}
    for member in view.servers:
        if member.api_address.rstrip("/") in behind:
            view = view.having(lagging(member))
    probes = {url: dataclasses.replace(probe, behind=url in behind) for url, probe in observed.probes.items()}
    return dataclasses.replace(observed, view=view, probes=probes)


def _with_snapshots(observed: Observation, leader: Client) -> Observation:
    """Add the record of the scheduled snapshots, or the reason why it cannot be read."""
    try:
        return dataclasses.replace(observed, snapshots=record.Record.parse(leader.get(record.PATH).data))
    except NotFound:
        return dataclasses.replace(observed, snapshots=record.Record())
    except RaftError as exc:
        return dataclasses.replace(observed, snapshots_error=NO_RECORD if isinstance(exc, Forbidden) else str(exc))


def _with_metrics(observed: Observation, settings: Settings, nodes: t.Sequence[Node], leader: Node) -> Observation:
    """Add the values from the servers' metrics. Raises Forbidden if the token may not read them."""
    client = Client(leader.url, settings)
    age = _age(leader, observed.time)
    if age is not None and age < RECENT_ELECTION_S:
        observed = dataclasses.replace(observed, leader_age=age, lost_elections=_lost_elections(client))
    if leader.product != HOLDFAST.name:
        return dataclasses.replace(observed, leases=int(_gauge(client, "expire.num_leases") or 0))
    urls = [node.url for node in nodes if node.reachable and not node.sealed and node.cluster_id == leader.cluster_id]
    free = for_each(urls, lambda url: _gauge(Client(url, settings.reading(url)), "storage.free_bytes"))
    probes = {url: dataclasses.replace(observed.probes[url], free_bytes=number) for url, number in zip(urls, free)}
    return dataclasses.replace(observed, probes={**observed.probes, **probes})


def _age(leader: Node, now: float) -> float | None:
    """Return the seconds since the leader's election, by its own clock."""
    try:
        elected_at = calendar.timegm(time.strptime(leader.active_time[:19], "%Y-%m-%dT%H:%M:%S"))
    except ValueError:
        return None
    leader_time = now + (leader.clock_offset or 0)
    return max(0.0, leader_time - elected_at)


def _gauge(client: Client, ending: str) -> float | None:
    """Return a gauge by the end of its name, which has a configurable prefix.

    Raises Forbidden; other errors give None.
    """
    try:
        gauges = client.get("sys/metrics").data.get("Gauges") or ()
    except Forbidden:
        raise
    except RaftError:
        return None
    for gauge in gauges:
        if gauge["Name"].endswith(f".{ending}"):
            return float(gauge["Value"])
    return None


def _lost_elections(client: Client) -> int:
    """Return how often a server has lost leadership.

    Only the Prometheus format counts from the start, and it may be disabled.
    """
    chunks: list[bytes] = []
    with contextlib.suppress(RaftError):
        client.download("sys/metrics?format=prometheus", chunks.append)
    match = re.search(rb"(?m)^\w+_core_leadership_lost_count(?:\{.*\})? (\d+)", b"".join(chunks))
    return int(match.group(1)) if match else 0
