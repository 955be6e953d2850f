# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the playbook recover_quorum on holdfast servers.

tests/live/test_quorum_loss.py has those for OpenBao and Vault.
"""

from __future__ import annotations

import json
import pathlib
import shutil
import typing as t

import pytest
from framework import quorum_loss, sites
from framework.interruptions import killed_at
from framework.prepared import fill
from framework.quorum_loss import CONFIRMED, copies, destroy, write

from tools.local_cluster import LocalCluster, free_base


@pytest.fixture
def cluster(tmp_path: pathlib.Path, archive: str) -> t.Iterator[LocalCluster]:
    found = LocalCluster(tmp_path, archive)
    yield found
    found.stop_all()


def stop_n3(cluster: LocalCluster) -> None:
    """Stop n3, and then store `kv/late` on n1 and n2."""
    cluster.stop("n3")
    write(cluster, "n1", "kv/late", {"v": "kept"})


def refusal(cluster: LocalCluster, *arguments: str) -> str:
    run = cluster.play("recover_quorum", *CONFIRMED, *arguments, fails=True)
    assert run.changed == 0
    return " ".join(run.output.split())


def check_whole(cluster: LocalCluster) -> None:
    assert cluster.members() == {"n1": True, "n2": True, "n3": True}
    assert cluster.get("kv/late", "n3")["data"] == {"v": "kept"}


@pytest.mark.gate
def test_a_wiped_server_and_a_bare_host_join_the_survivor(built_cluster: LocalCluster) -> None:
    cluster = built_cluster
    stop_n3(cluster)
    destroy(cluster, "n1")
    for folder in ("etc", "lib", "run", "log"):
        shutil.rmtree(cluster.state / "cluster" / folder / "n3")
    quorum_loss.wait_for_no_leader(cluster, "n2")
    assert "Keep the servers on" not in cluster.play("recover_quorum", *CONFIRMED).output
    check_whole(cluster)
    assert [len(copies(cluster, name)) for name in ("n1", "n2", "n3")] == [0, 1, 0]
    assert list(cluster.state.glob("cluster-snapshots/*.snap"))


@pytest.mark.parametrize(
    "steps",
    [
        pytest.param(
            [quorum_loss.RECOVERED], id="once", marks=pytest.mark.promise("a lost quorum keeps the longest log")
        ),
        pytest.param(quorum_loss.STEPS, id="at_each_step", marks=pytest.mark.gate),
    ],
)
def test_a_recovery_that_is_killed_keeps_the_longer_log(cluster: LocalCluster, steps: list[tuple[str, str]]) -> None:
    arguments = quorum_loss.lose_two_of_four(cluster)
    quorum_loss.check_preview(cluster)
    killed = [killed_at(cluster, task, "recover_quorum", *arguments, after=after) for task, after in steps]
    assert all(killed)
    quorum_loss.check_recovered(cluster, arguments)


@pytest.mark.gate
def test_refusals_and_a_recovery_at_new_addresses(cluster: LocalCluster) -> None:
    cluster.variables["holdfast_seal"] = {"static": {}}
    cluster.play("build")
    fill(cluster)
    stop_n3(cluster)
    assert "is its leader" in refusal(cluster, "-e", "holdfast_recover_despite_quorum=true")
    for name in ("n1", "n2"):
        cluster.stop(name)
    assert "a quorum of its voters has data or is running: n1, n2, n3" in refusal(cluster)
    cluster.base = free_base()
    cluster.play("recover_quorum", *CONFIRMED, "-e", "holdfast_recover_despite_quorum=true")
    check_whole(cluster)
    assert cluster.play("build").changed == 0


@pytest.mark.gate
def test_key_holders_finish_a_recovery(built_cluster: LocalCluster) -> None:
    cluster = built_cluster
    stop_n3(cluster)
    destroy(cluster, "n1")
    shutil.rmtree(quorum_loss.data_of(cluster, "n3"))
    quorum_loss.wait_for_no_leader(cluster, "n2")
    token = cluster.state / "token"
    token.write_text(json.loads(cluster.shares_file.read_text())["root_token"])
    no_keys = ("-e", f"holdfast_shares_file={cluster.state}/none.json")
    assert "this needs the unseal keys" in refusal(cluster, *no_keys, "-e", f"holdfast_token_file={token}")
    without_token = (*CONFIRMED, *no_keys, "-e", "holdfast_leave_sealed=true")  # Enough until the survivor leads.
    arguments = (*without_token, "-e", f"holdfast_token_file={token}")
    for sealed, options in (("n2", without_token), ("n1,n3", arguments)):
        output = " ".join(cluster.play("recover_quorum", *options, fails=True).output.split())
        assert f"unseal with --limit {sealed}, holdfast_partial=true" in output
        cluster.play("unseal", "--limit", sealed, "-e", "holdfast_partial=true")
    cluster.play("recover_quorum", *arguments)
    check_whole(cluster)


@pytest.mark.gate
def test_a_standby_site_takes_over(cluster: LocalCluster) -> None:
    sites.switch_over(cluster)
    sites.fail_over_and_return(cluster)


@pytest.mark.gate
def test_roles_change_together_and_recovered_non_voters_can_be_promoted(built_cluster: LocalCluster) -> None:
    cluster = built_cluster
    cluster.use_hosts("n1", "n2", "n3")
    # Host by host, the second build would begin by demoting the only voter.
    for voter in ("n1", "n3"):
        cluster.variables["holdfast_node_non_voter"] = f"{{{{ inventory_hostname != '{voter}' }}}}"
        cluster.play("build")
        assert [name for name, votes in cluster.members().items() if votes] == [voter]
    cluster.stop("n3")
    quorum_loss.disconnect(cluster, "n3")
    output = sites.play(cluster, "recover_quorum", *CONFIRMED, "-e", "holdfast_remove=n3")
    assert "set holdfast_node_non_voter to false for n1, n2 in the inventory, and run the playbook build" in output
    cluster.variables["holdfast_node_non_voter"] = False
    cluster.play("build", "-e", "holdfast_remove=n3")
    assert cluster.members() == {"n1": True, "n2": True}


@pytest.mark.gate
def test_unseal_gives_a_recovered_cluster_no_second_leader(cluster: LocalCluster) -> None:
    quorum_loss.check_old_members_elect_no_leader(cluster)
