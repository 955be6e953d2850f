# SPDX-License-Identifier: GPL-3.0-or-later
"""The checks of what `status` promises: about a healthy cluster, and about the commands for a broken one."""

from __future__ import annotations

import contextlib
import functools
import gzip
import io
import tarfile

from .cluster import Cluster, Violation, require
from .mounts import Mounts
from .server import Server


def collect(cluster: Cluster, mounts: Mounts, tolerance: int) -> None:
    """Raise Violation unless the cluster is healthy and has this failure tolerance."""
    if 2 * tolerance >= len(cluster.servers):
        raise Violation(f"{len(cluster.servers)} servers cannot have a failure tolerance of {tolerance}")

    def mounts_serve() -> bool:
        return mounts.use_all(cluster.leader())

    require("every mount serves", mounts_serve)
    require("a snapshot can be saved", lambda: _saves_snapshot(cluster))
    for server in cluster.by_role():
        server.systemctl("stop")
        if tolerance:
            require(f"every mount serves without {server.name}", mounts_serve)
        cluster.start(server)
        require(f"{server.name} serves after its restart", functools.partial(mounts.store, server))
    cluster.settle()
    require("no data is lost", lambda: mounts.has_all_data(cluster.leader()))


def _saves_snapshot(cluster: Cluster) -> bool:
    """Download a snapshot. A server whose seal fails may respond with 200, and then end the archive early."""
    content = cluster.request(cluster.leader(), "GET", "sys/storage/raft/snapshot").content
    try:
        with tarfile.open(fileobj=io.BytesIO(gzip.decompress(content))) as archive:
            return archive.getmember("SHA256SUMS.sealed").size > 0
    except (EOFError, KeyError, tarfile.TarError) as error:
        raise OSError(f"the snapshot is incomplete: {error}") from None


def serving_servers(cluster: Cluster, mounts: Mounts) -> list[Server]:
    """Return the servers that accept writes and return them.

    There are several rounds, because a write may reveal a full disk.
    """
    serving = list(cluster.servers)

    def probe(server: Server) -> None:
        if server in serving:
            try:
                mounts.store(server)
            except OSError:
                serving.remove(server)

    for _round in range(5):
        cluster.on_all(probe)
    for server in list(serving):
        try:
            require("it has the writes", functools.partial(mounts.has_all_data, server))
        except Violation:  # An OpenBao standby that gets no log still forwards writes, and returns old data.
            serving.remove(server)
    return serving


def require_no_harm(mounts: Mounts, served_before: list[Server]) -> None:
    """Raise Violation unless these servers still serve all data."""
    for server in served_before:
        require(f"{server.name} still serves", functools.partial(mounts.store, server))
        require("no data is lost", functools.partial(mounts.has_all_data, server))


def require_recoverable(cluster: Cluster, mounts: Mounts) -> None:
    """Raise Violation if a cluster that is still broken has lost data. If it is down, undo the changes to find out."""
    if serving := serving_servers(cluster, mounts):
        require("no data is lost", lambda: mounts.has_all_data(serving[0]))
        return

    def try_to_start(server: Server) -> None:
        with contextlib.suppress(Violation):  # A remedy may have removed it.
            cluster.start(server)

    cluster.undo_changes()
    if cluster.key_service and not cluster.key_service.works():
        cluster.key_service.reset()
    cluster.on_all(try_to_start)
    require("all data is there once the changes are undone", lambda: mounts.has_all_data(cluster.leader()))
