# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that OpenBao's standbys load a restored snapshot, and that none is sealed without a way to unseal it."""

from __future__ import annotations

import json

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import ClusterView, Node, Server
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft import standbys
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.metadata import SnapshotContents
from ansible_collections.holdfast.raft.plugins.module_utils._features.restore import resealing
from ansible_collections.holdfast.raft.plugins.modules import raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import Seal, archive
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import StepFunction

RESEAL = StepFunction(resealing.reseal, wait_timeout=120)


@pytest.fixture
def cluster(lab):
    cluster = lab.cluster("n1", "n2", "n3")
    cluster.standby_reads = True
    cluster.members["n3"].voter = False
    cluster.members["n3"].permanent = True
    return cluster


@pytest.fixture
def restore(lab, cluster, tmp_path):
    path = tmp_path / "a.snap"
    path.write_bytes(archive(cluster.non_voter_record() + cluster.state, cluster.key_id))

    def run(check=False, **options):
        options = {"path": str(path), "state": "restored", "shares": cluster.shares, "wait_timeout": 30, **options}
        return run_module(raft_snapshot.main, lab.params(cluster, **options), check)

    return run


def stale_urls(lab):
    return [node.url for node in lab.nodes.values() if node.stale]


def test_standbys_are_resealed_one_at_a_time(lab, cluster, restore, warnings):
    sealed_counts = set()
    for node in lab.nodes.values():

        def unseal(body, original=node.unseal):
            sealed_counts.add(sum(other.sealed for other in lab.nodes.values()))
            return original(body)

        node.unseal = unseal
    assert restore(check=True)["stale_standbys"] == cluster.calls == []
    assert restore(url=[lab.nodes["n1"].url])["stale_standbys"] == stale_urls(lab) == warnings == []
    assert cluster.calls == ["snapshot", "seal", "seal"]
    assert sealed_counts == {1}


@pytest.mark.parametrize("are_right", [True, False])
def test_the_clusters_keys_are_used_only_if_they_open_the_snapshot(lab, cluster, restore, tmp_path, are_right):
    keys = tmp_path / "init.json"
    keys.write_text(json.dumps({"keys_base64": cluster.shares if are_right else Seal.make(5, 3).shares}))
    assert restore(shares=[], cluster_shares_file=str(keys))["stale_standbys"] == stale_urls(lab)
    assert cluster.calls.count("seal") == (2 if are_right else 0)


@pytest.mark.parametrize(
    ("options", "denied", "reason"),
    [
        ({"shares": []}, "", "no unseal keys were given"),
        ({}, "sys/seal", "the token may not seal"),
        ({}, "sys/storage/raft/configuration", "may not read the membership"),
        ({"wait": False}, "", "wait or reseal_standbys is false"),
    ],
)
def test_standbys_that_cannot_be_resealed_are_returned(lab, cluster, restore, warnings, options, denied, reason):
    cluster.denied.add(denied)
    for check in (True, False):
        assert restore(check, **options)["stale_standbys"] == [lab.nodes["n2"].url, lab.nodes["n3"].url]
        assert reason in warnings.pop()
    assert cluster.calls == ["snapshot"]


def test_a_denial_that_could_not_be_predicted(lab, cluster, restore, warnings):
    cluster.capabilities = []
    cluster.denied.add("sys/seal")
    assert restore()["stale_standbys"] == stale_urls(lab) != []
    assert "it cannot be sealed" in warnings[0]


def test_standbys_that_forward_are_left_alone(cluster, restore, warnings):
    cluster.standby_reads = False
    assert restore()["stale_standbys"] == warnings == []
    assert cluster.calls == ["snapshot"]


@pytest.mark.parametrize("is_running", [True, False])
def test_a_standby_that_does_not_respond_counts_if_the_leader_reaches_it(lab, cluster, restore, is_running):
    lab.nodes["n3"].stop()
    cluster.members["n3"].healthy = is_running
    assert restore()["stale_standbys"] == ([lab.nodes["n3"].url] if is_running else [])
    assert not lab.nodes["n2"].stale


def after(node, method, effect):
    """Call `effect` after each call of a fake server's method."""
    original = getattr(node, method)

    def call(*arguments):
        result = original(*arguments)
        effect()
        return result

    setattr(node, method, call)


def share_one_address(lab):
    leader = lab.nodes["n1"]
    rows = [{**row, "api_address": leader.url} for row in leader._ha_nodes()]
    leader._ha_nodes = lambda: rows
    return [leader.url]


def set_health(cluster, healthy):
    for name in ("n2", "n3"):
        cluster.members[name].healthy = healthy


def break_server(node, fault):
    if fault == "sealed":
        node.sealed = True
    elif fault == "stopped":
        node.stop()
    else:
        status = {**node.leader(), "raft_applied_index": 1}
        node.leader = lambda: status


@pytest.mark.parametrize("health", ["drops", "is denied", "has just dropped"])
def test_standbys_behind_a_load_balancer_are_returned_whatever_their_health(lab, cluster, restore, warnings, health):
    urls = share_one_address(lab)
    if health == "drops":
        after(lab.nodes["n1"], "_restore", lambda: set_health(cluster, False))
    elif health == "is denied":
        cluster.denied.add("sys/storage/raft/autopilot/state")
    else:
        set_health(cluster, False)
        after(lab.nodes["n1"], "_autopilot_state", lambda: set_health(cluster, len(lab.clock.pauses) > 3))
    result = restore(url=urls)
    assert result["stale_standbys"] == ["n2", "n3"]
    assert "n2, n3 (it cannot be reached" in warnings[-1]
    options = lab.params(cluster, url=urls, shares=cluster.shares, listed=result["standby_obstacles"])
    assert list(run_module(RESEAL, options)["stale"]) == ["n2", "n3"]


def test_a_sealed_standby_does_not_hide_one_that_is_out_of_reach(lab, cluster, restore):
    lab.nodes["n2"].sealed = True
    cluster.members["n2"].healthy = False
    lab.nodes["n3"].stop()
    assert restore()["stale_standbys"] == [lab.nodes["n3"].url]


@pytest.mark.parametrize("is_rekeyed", [False, True])
@pytest.mark.parametrize("standby_reads", [True, False])
@pytest.mark.parametrize("fault", ["sealed", "stopped", "cut off"])
def test_a_restore_goes_on_without_a_failed_standby(lab, cluster, restore, warnings, fault, standby_reads, is_rekeyed):
    cluster.standby_reads = standby_reads
    shares = cluster.replace_shares() if is_rekeyed else cluster.shares
    failed = lab.nodes["n2"]
    failed.after_force_unsealable = 10_000  # It never gets the snapshot, and so rejects its keys.
    after(lab.nodes["n1"], "_restore", lambda: break_server(failed, fault))
    result = restore(wait_timeout=60, shares=shares, force=is_rekeyed)
    assert result["lost"] == [failed.url]
    assert result["stale_standbys"] == stale_urls(lab) == ([failed.url] if standby_reads else [])
    assert any(text.startswith(failed.url) and "run the playbook status" in text for text in warnings)


def test_a_standby_that_stops_during_its_reseal_does_not_keep_the_next_one_stale(lab, cluster, restore):
    listed = restore(reseal_standbys=False)["standby_obstacles"]
    after(lab.nodes["n2"], "unseal", lab.nodes["n2"].stop)
    result = run_module(RESEAL, lab.params(cluster, shares=cluster.shares, listed=listed))
    assert (result["lost"], result["resealed"]) == ([lab.nodes["n2"].url], [lab.nodes["n3"].url])


def test_a_restore_whose_leader_is_lost_names_the_next_step_and_the_first_backup(lab, cluster, restore):
    first_backup = restore()["backup_file"]

    def fail_over():
        lab.nodes["n1"].stop()
        cluster.leader = "n2"

    after(lab.nodes["n1"], "_restore", fail_over)
    with pytest.raises(ModuleFailed, match=f"restore again; the state before the restore is in {first_backup} "):
        restore(first_backup=first_backup)


@pytest.mark.parametrize("has_address", [True, False])
def test_check_mode_names_a_member_that_may_be_locked_out(lab, cluster, restore, warnings, has_address):
    options = {} if has_address else {"url": share_one_address(lab)}
    lab.nodes["n3"].stop()
    cluster.members["n3"].healthy = False
    restore(check=True, **options)
    assert warnings[0].startswith(lab.nodes["n3"].url if has_address else "n3")
    assert "joined again" in warnings[0]


def test_no_other_standby_is_sealed_after_one_stays_sealed(lab, cluster, restore):
    lab.nodes["n2"].after_force_unsealable = 1
    with pytest.raises(ModuleFailed, match=r"the snapshot is restored, but.*the state before the restore") as failure:
        restore()
    assert failure.value.result["stale_standbys"] == stale_urls(lab)
    assert cluster.calls == ["snapshot", "seal"]


def test_a_playbook_reseals_in_a_later_task(lab, cluster, restore, warnings, tmp_path):
    urls = restore(reseal_standbys=False)["stale_standbys"]
    without_keys = run_module(RESEAL, lab.params(cluster, shares_file=str(tmp_path / "missing")))
    assert without_keys["stale"] == dict.fromkeys(urls, without_keys["key_error"])
    assert str(tmp_path / "missing") in without_keys["key_error"]
    options = lab.params(cluster, shares=cluster.shares)
    assert run_module(RESEAL, options, check=True)["resealed"] == stale_urls(lab) == urls != []
    assert run_module(RESEAL, options)["resealed"] == urls
    assert stale_urls(lab) == warnings == []


@pytest.mark.parametrize(
    ("seal_type", "key_count", "threshold", "error"),
    [
        ("shamir", 3, 3, ""),
        ("shamir", 2, 3, "the unseal keys are too few, or not those of the restored data"),
        ("shamir", 5, 2, "the restored data need another number of keys"),
        ("shamir", 5, 4, "the restored data need another number of keys"),
        ("static", 5, 3, "the recovery keys cannot be verified without the seal key"),
        ("transit", 5, 3, "its seal transit cannot be tested over the API"),
    ],
)
def test_keys_that_allow_a_reseal(seal_type, key_count, threshold, error):
    seal = Seal.make(5, 3)
    contents = SnapshotContents("a.snap")
    contents.feed(seal.state(kind=seal_type))
    node = Node("https://n2", seal_type=seal_type, threshold=threshold)
    assert standbys.Keys(contents, seal.shares[:key_count]).reseal_error(node) == error
    assert standbys.Keys(None, seal.shares).reseal_error(node)


@pytest.mark.parametrize(
    ("reported", "given", "used"),
    [
        ("a b c", "a b c", "a b c"),
        ("a b c", "balancer", "a b c"),
        ("a b c", "balancer a b c", "a b c"),
        ("a b c", "tunnel1 tunnel2 tunnel3", "tunnel1 tunnel2 tunnel3"),
        ("balancer balancer balancer", "a b c", "a b c"),
        ("balancer balancer balancer", "balancer", ""),
    ],
)
def test_no_server_is_sealed_through_a_load_balancer(reported, given, used):
    servers = [Server(f"n{number}", "", True, api_address=url) for number, url in enumerate(reported.split())]
    assert standbys.addresses(ClusterView(tuple(servers)), given.split()) == used.split()
