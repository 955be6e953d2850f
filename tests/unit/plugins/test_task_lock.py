# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the tasks that several hosts of a play run for one cluster at the same time."""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import signal
import threading

import pytest
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.plugin_utils._actions import task_lock
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeNode
from ansible_collections.holdfast.raft.tests.unit.plugins.lookup.test_cluster_hosts import play

OWN_ID = "{{ inventory_hostname }}"
OWN_URL = "{{ own_url }}"


def run(home, nodes, task, **variables):
    """Run a task on one host for each of the servers."""
    hosts = {node.node_id: {"own_url": node.url} for node in nodes}
    variables.update(ansible_connection="local", ansible_python_interpreter="{{ ansible_playbook_python }}")
    (home / "hosts.json").write_text(json.dumps({"all": {"hosts": hosts, "vars": variables}}))
    (home / "play.yml").write_text(json.dumps([{"hosts": "all", "gather_facts": False, "tasks": [task]}]))
    return play(str(home / "play"), "-i", str(home / "hosts.json"), home=home)


def delay(monkeypatch, method, seconds):
    """Hold back the first request that reaches a method of the servers until a second one arrives, or for `seconds`."""
    barrier = threading.Barrier(2, timeout=seconds)
    handle = getattr(FakeNode, method)

    def delayed(*arguments):
        with contextlib.suppress(threading.BrokenBarrierError):
            barrier.wait()
        return handle(*arguments)

    monkeypatch.setattr(FakeNode, method, delayed)
    return barrier


@pytest.mark.slow
@pytest.mark.parametrize(
    ("module", "options"),
    [
        ("raft_peer", {"url": OWN_URL, "state": "absent"}),
        ("raft_join", {"url": OWN_URL, "leader_api_addr": OWN_URL, "non_voter": True}),
    ],
)
def test_two_changes_that_are_safe_only_alone_leave_a_quorum(lab, tmp_path, monkeypatch, module, options):
    cluster = lab.cluster("n1", "n2", "n3", "n4")
    lab.nodes["n4"].stop()
    cluster.members["n4"].healthy = False
    delay(monkeypatch, "_change", 4)
    task = {f"holdfast.raft.{module}": lab.params(node_id=OWN_ID, token=cluster.token, wait_timeout=15, **options)}
    status, text = run(tmp_path, [lab.nodes["n2"], lab.nodes["n3"]], task)
    voters = [node_id for node_id, member in cluster.members.items() if member.voter]
    assert voters in (["n1", "n2", "n4"], ["n1", "n3", "n4"]), text
    assert status != 0


@pytest.mark.slow
def test_two_hosts_initialise_one_cluster(lab, tmp_path, monkeypatch):
    nodes = [lab.node("n1"), lab.node("n2")]
    delay(monkeypatch, "init", 4)
    task = {"holdfast.raft.raft_bootstrap": lab.params(return_shares=True), "environment": {"VAULT_ADDR": OWN_URL}}
    status, text = run(tmp_path, nodes, task, holdfast_api={"url": [node.url for node in nodes]})
    assert status == 0, text
    assert sorted(node.initialized for node in nodes) == [False, True]


@pytest.mark.slow
@pytest.mark.parametrize("module", ["raft_unseal", pytest.param("raft_join", marks=pytest.mark.gate)])
def test_the_tasks_of_two_hosts_unseal_only_one_server_that_does_not_follow(lab, tmp_path, monkeypatch, module):
    cluster = lab.cluster("n1", "n2", "n3")
    old_members = [lab.nodes["n2"], lab.nodes["n3"]]
    for node in old_members:
        node.sealed = True
        node.stuck_at = cluster.index - 1
    delay(monkeypatch, "unseal", 4)
    options = {"node_id": OWN_ID, "leader_api_addr": lab.nodes["n1"].url} if module == "raft_join" else {}
    task = {f"holdfast.raft.{module}": lab.params(url=OWN_URL, shares=cluster.shares, wait_timeout=6, **options)}
    status, text = run(tmp_path, old_members, task, holdfast_api={"url": lab.params(cluster)["url"]})
    assert sorted(node.sealed for node in old_members) == [False, True], text
    assert status != 0


@pytest.mark.slow
@pytest.mark.gate
def test_a_waiting_task_ends_with_its_killed_play(lab, tmp_path, monkeypatch):
    cluster = lab.cluster("n1", "n2", "n3", "n4", "n5")
    change = FakeNode._change

    def kill_the_play(*arguments):
        with contextlib.suppress(ProcessLookupError):
            os.kill(int((tmp_path / "pid").read_text()), signal.SIGKILL)
        return change(*arguments)

    monkeypatch.setattr(FakeNode, "_change", kill_the_play)
    task = {"holdfast.raft.raft_peer": lab.params(cluster, node_id=OWN_ID, state="absent")}
    # A lookup's shell is a child of the worker, whose parent is ansible-playbook.
    task["when"] = f"lookup('pipe', 'cut -d \" \" -f 4 /proc/$PPID/stat > {tmp_path}/pid') == ''"
    status, text = run(tmp_path, [lab.nodes["n2"], lab.nodes["n3"]], task)
    assert status == -signal.SIGKILL, text
    until(lambda: not any(str(tmp_path) in command for command in command_lines()))
    assert len(cluster.members) == 4


def command_lines():
    for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            yield path.read_text(errors="replace")


@pytest.mark.slow
def test_the_tasks_of_two_clusters_do_not_wait(lab, tmp_path, monkeypatch):
    clusters = {"a1": lab.cluster("a1", "a2"), "b1": lab.cluster("b1", "b2")}
    barrier = delay(monkeypatch, "_change", 60)
    options = lab.params(url=OWN_URL, node_id="{{ inventory_hostname[0] }}2", state="absent", timeout=90)
    task = {"holdfast.raft.raft_peer": {**options, "token": "{{ tokens[inventory_hostname] }}"}}
    tokens = {name: cluster.token for name, cluster in clusters.items()}
    status, text = run(tmp_path, [lab.nodes[name] for name in clusters], task, tokens=tokens)
    assert status == 0, text
    assert [list(cluster.members) for cluster in clusters.values()] == [["a1"], ["b1"]]
    assert not barrier.broken


@pytest.mark.parametrize(
    ("module", "arguments", "is_needed"),
    [
        ("raft_bootstrap", {}, True),
        ("raft_peer", {"state": "absent"}, True),
        ("raft_peer", {"role": "non_voter"}, True),
        ("raft_peer", {"non_voters": ["n1"]}, True),
        ("raft_peer", {"non_voters": []}, False),
        ("raft_join", {"non_voter": "yes"}, True),
        ("raft_join", {"non_voter": True, "keep_role": True}, False),
        ("raft_join", {"non_voter": "no"}, False),
        ("raft_snapshot", {"state": "restored"}, True),
        ("raft_snapshot", {}, False),
        ("raft_unseal", {}, False),
    ],
)
def test_only_tasks_that_can_outdate_a_check_wait(module, arguments, is_needed):
    assert task_lock.is_needed(module, arguments) is is_needed
