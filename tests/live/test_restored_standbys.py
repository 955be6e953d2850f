# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that every server answers from a restored snapshot, whichever keys and access the run has."""

from __future__ import annotations

import contextlib
import re
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest
from framework import ROOT, namespaces
from framework.installed import Installed
from framework.oracle import Mismatch, Oracle
from framework.products import IS_VAULT, LIVE
from framework.single_server import Api, transit_seal
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.modules import raft_rekey, raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module

if not LIVE:
    pytest.skip("no BAO_BIN names the program of an OpenBao or a Vault: none is restored", allow_module_level=True)

pytestmark = pytest.mark.gate
only_openbao = pytest.mark.skipif(IS_VAULT, reason="Vault's standbys forward every request")
SEAL_KEY = "5e" * 32


class Restorable(Installed):
    """A cluster with a snapshot, and with clients that expect it to be restored."""

    def prepare(self):
        self.begin()
        ca_cert = self.place / "tls" / "ca.pem"
        self.servers = {host: Api(url, self.root_token, ca_cert) for host, url in self.urls.items()}
        self.options = {"url": list(self.urls.values()), "ca_cert": str(ca_cert), "token": self.root_token}
        self.keys = self.variables["holdfast_shares_file"]
        self.snapshot = self.variables["holdfast_snapshot_file"] = str(self.place / "a.snap")
        policy = (ROOT / "playbooks/files/policies/restore.hcl").read_text()
        self.ask("PUT", "sys/policies/acl/restore", {"policy": policy})
        self.narrow_token = self.token_for("restore")
        self.oracle = Oracle()
        self.oracle.advance(self.servers)
        run_module(raft_snapshot.main, {**self.options, "path": self.snapshot})

    @contextlib.contextmanager
    def restoring(self):
        """Change the data, and expect the snapshot's at every server after the block."""
        saved = self.oracle.model
        self.oracle.advance(self.servers)
        self.oracle.model = saved
        yield
        self.oracle.compare(self.servers)

    def restore(self, **options):
        options = {**self.options, "path": self.snapshot, "state": "restored", **options}
        return run_module(raft_snapshot.main, options)["stale_standbys"]

    def succeeds(self, *arguments):
        run = self.play(*arguments)
        assert run.status == 0, run.text

    def restart_count(self):
        return sum(self.calls(host).count("restart") for host in self.hosts)


@contextlib.contextmanager
def running(directory, seal=None, settings=None):
    cluster = Restorable(directory, seal, settings)
    try:
        cluster.prepare()
        yield cluster
    finally:
        cluster.end()


@only_openbao
def test_unseal_keys(tmp_path):
    with running(tmp_path) as cluster:
        with cluster.restoring():
            assert cluster.restore(shares_file=cluster.keys) == []

        old_keys = str(shutil.copy(cluster.keys, tmp_path / "old.json"))
        with cluster.restoring():
            run_module(raft_rekey.main, {**cluster.options, "shares_file": cluster.keys, "backup_dir": str(tmp_path)})
            cluster.succeeds("restore", "-e", f"holdfast_restore_shares_file={old_keys}")
        assert cluster.restart_count() == 0

        (tmp_path / "token").write_text(cluster.narrow_token)
        with cluster.restoring():
            stopped = next(host for host in cluster.hosts if host != cluster.leader())
            cluster.systemctl("stop", stopped)
            del cluster.servers[stopped]
            cluster.succeeds("restore")
        assert cluster.restart_count() == 1


@only_openbao
def test_standbys_that_forward_reads_are_restarted_if_a_namespace_has_other_keys(tmp_path):
    with running(tmp_path, settings={"disable_standby_reads": True}) as cluster:
        leader = cluster.servers[cluster.leader()]
        key = namespaces.create(leader, "team/", has_seal=True)
        leader.call("team/kv/a", value="saved")
        run_module(raft_snapshot.main, {**cluster.options, "path": cluster.snapshot})
        leader.call("team/sys/rotate")
        (tmp_path / "token").write_text(cluster.narrow_token)
        cluster.succeeds("restore")
        assert cluster.restart_count() == 2
        assert namespaces.is_sealed(leader, "team/")
        namespaces.unseal(leader, "team/", key)
        assert leader.read("team/kv/a") == {"value": "saved"}


@only_openbao
def test_static_seal(tmp_path):
    (tmp_path / "seal.key").write_text(SEAL_KEY)
    with running(tmp_path, {"static": {"current_key": SEAL_KEY, "current_key_id": "one"}}) as cluster:
        with cluster.restoring():
            assert cluster.restore(shares_file=cluster.keys, seal_key_file=str(tmp_path / "seal.key")) == []

        (tmp_path / "token").write_text(cluster.narrow_token)
        with cluster.restoring():
            run = cluster.play("restore", "--limit", cluster.leader())
            assert run.status != 0
            with pytest.raises(Mismatch):
                cluster.oracle.compare(cluster.servers, lag=0)
            finish = cluster.typed(re.search(r"access to the hosts, run: (.*? --limit [\w,]+)", run.text)[1])
            assert finish.status == 0, finish.text


def test_a_standby_that_reboots_during_the_restore(tmp_path):
    with running(tmp_path) as cluster, cluster.restoring(), ThreadPoolExecutor() as pool:
        rebooted = next(host for host in cluster.hosts if host != cluster.leader())
        del cluster.servers[rebooted]
        restore = pool.submit(cluster.succeeds, "restore")
        until(lambda: restore.done() or any(tmp_path.glob("home/snapshots/before-restore-*.snap")))
        cluster.systemctl("restart", rebooted)
        restore.result()


def test_another_clusters_snapshot_with_a_key_service(tmp_path):
    with transit_seal(LIVE, tmp_path / "service") as settings:
        with running(tmp_path / "lost", {"transit": settings}) as lost:
            pass
        with running(tmp_path / "new", {"transit": settings}) as cluster:
            cluster.variables.update(
                holdfast_snapshot_file=lost.snapshot, holdfast_restore_shares_file=lost.keys, holdfast_take_over=True
            )
            cluster.succeeds("restore")
            assert cluster.restart_count() == 3
            for server in cluster.servers.values():
                server.token = lost.root_token
            lost.oracle.compare(cluster.servers)
            lost.oracle.advance(cluster.servers)
            cluster.catch_up()
