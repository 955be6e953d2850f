# SPDX-License-Identifier: GPL-3.0-or-later
"""A cluster that is built once, and reset from a copy of its files for each test that needs one."""

from __future__ import annotations

import contextlib
import pathlib
import shutil
import subprocess
import sys
import typing as t

from framework.single_server import Api, shares_in
from framework.waiting import until
from tools.local_cluster import SUPERVISOR, LocalCluster, free_base

NAMES = ("n1", "n2", "n3")


def fill(cluster: LocalCluster) -> None:
    """Store "kept" at `kv/a`."""
    api = _client(cluster, "n1")
    api.call("sys/mounts/kv", type="kv")
    api.call("kv/a", v="kept")


class PreparedCluster:
    """Three holdfast servers with default settings.

    Their files name their paths and ports, so only one copy can run.
    """

    def __init__(self, directory: pathlib.Path, archive: str) -> None:
        self._state = directory / "running"
        self._copy = directory / "stopped"
        self._archive = archive
        self._base = free_base()

    @contextlib.contextmanager
    def running(self) -> t.Iterator[LocalCluster]:
        """Provide the unsealed, healthy cluster with the data of `fill`. Any server may be its leader."""
        cluster = LocalCluster(self._state, self._archive, self._base)
        shutil.rmtree(self._state, ignore_errors=True)
        try:
            if self._copy.exists():
                shutil.copytree(self._copy, self._state, symlinks=True)
            else:
                cluster.play("build")
                fill(cluster)
                cluster.stop_all()
                shutil.copytree(self._state, self._copy, symlinks=True)
            _start(cluster)
            yield cluster
        finally:
            cluster.stop_all()


def _start(cluster: LocalCluster) -> None:
    command = [sys.executable, "-I", SUPERVISOR, "again", "--run"]
    starts = [subprocess.Popen([*command, cluster.state / "cluster" / "run" / name]) for name in NAMES]
    assert [start.wait() for start in starts] == [0] * len(NAMES)
    clients = [_client(cluster, name) for name in NAMES]
    for client in clients:
        for share in shares_in(cluster.shares_file):
            client.call("sys/unseal", key=share)
    until(lambda: all(client.request("GET", "kv/a").ok for client in clients))
    until(lambda: cluster.get("sys/storage/raft/autopilot/state")["data"]["failure_tolerance"] == 1)


def _client(cluster: LocalCluster, name: str) -> Api:
    return Api(cluster.url(name), cluster.session().headers["X-Vault-Token"], cluster.ca_cert)
