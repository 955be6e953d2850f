# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the tables, inventory, checks and proxy of `python -m bench.playbooks`."""

from __future__ import annotations

import importlib
import pathlib
import socket
import subprocess
import sys
import typing as t

import pytest
from framework import ROOT

from tools import local_make


def load(name: str) -> t.Any:
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(ROOT)
        return importlib.import_module(f"bench.{name}")


report, clusters, delay = load("playbooks_report"), load("playbooks_cluster"), load("delay")


def result(side: str, seconds: float, **fields: t.Any) -> t.Any:
    defaults = {
        "transport": "ssh",
        "size": 3,
        "round": 1,
        "step": "build",
        "servers": 3,
        "lines": 10,
        "tasks": [{}] * 4,
    }
    return report.Result(side=side, seconds=seconds, **{**defaults, **fields})


def test_a_base_is_shown_beside_the_checkout() -> None:
    lines = report.medians(
        [result("checkout", 6, lines=7, tasks=[{}]), result("base", 10), result("checkout", 3, step="clean")]
    )
    assert lines[0] == (
        "| step | transport | servers | base, s | checkout, s | ratio | lines, base / checkout | tasks, base / "
        "checkout |"
    )
    assert lines[2:] == [
        "| first build | ssh | 3 | 10.0 | 6.0 | 0.600 | 10 / 7 | 4 / 1 |",
        "| removal | ssh | 3 | - | 3.0 | - | - / 10 | - / 4 |",
    ]


def test_ratios_are_taken_within_complete_rounds() -> None:
    runs = [result("base", 10), result("checkout", 4), result("checkout", 40, round=2)]
    assert "| 10.0 | 22.0 | 0.400 |" in report.medians(runs)[-1]


def test_one_side_and_one_size_give_no_comparison() -> None:
    runs = [result("checkout", 4)]
    assert report.medians(runs)[::2] == [
        "| step | transport | servers | seconds | lines | tasks |",
        "| first build | ssh | 3 | 4.0 | 10 | 4 |",
    ]
    assert report.growth(runs) == []


def test_growth_names_the_servers_that_took_part() -> None:
    runs = [
        result("checkout", 10, step="restart", servers=5),
        result("checkout", 25, step="restart", size=9, servers=11, lines=20),
    ]
    assert report.growth(runs)[-1].endswith("| 5 to 11 | 2.50 | 2.00 | 1.00 |")


def test_the_profile_accounts_for_the_whole_run() -> None:
    tasks = [
        {"play": "P", "name": name, "seconds": seconds, "skipped": name == "b"}
        for name, seconds in (("a", 3), ("b", 1), ("a", 4))
    ]
    assert report.profile(result("base", 10, tasks=tasks))[2:] == [
        "| 7.00 | 2 | P: a |",
        "| 2.00 | - | (Ansible's start, exit and loading of plays) |",
        "| 1.00 | 1 | (tasks that every host skipped) |",
    ]


def test_a_step_is_compared_with_the_ping_of_its_own_turn() -> None:
    runs = [result("checkout", seconds, step="ping", pair=pair) for pair, seconds in enumerate((1, 4, 2))]
    runs += [result("checkout", seconds, step="unchanged", pair=pair) for pair, seconds in enumerate((9, 6, 2))]
    assert report.pings(runs)[-1] == "| ssh | 3 | checkout | 1.500 | - |"


def test_the_local_cluster_is_that_of_make_cluster(tmp_path: pathlib.Path) -> None:
    cluster = clusters.LocalCluster(ROOT, tmp_path, "127.0.0.1")
    assert cluster.inventory_options(3)[:2] == ["-i", local_make.THREE_SERVERS]
    assert cluster.inventory_options(5)[:2] == ["-i", local_make.FIVE_SERVERS]


def test_each_remote_server_has_its_own_installation_and_ports(tmp_path: pathlib.Path) -> None:
    inventory = clusters.Cluster(ROOT, tmp_path, "127.0.0.1", {"ansible_user": "me"}).inventory(11)["all"]
    hosts = inventory["children"]["holdfast"]["hosts"].values()
    assert inventory["vars"]["ansible_connection"] == "ssh"
    assert len({host["holdfast_node_prefix"] for host in hosts}) == 11
    assert len({host[f"holdfast_node_{name}listen_address"] for host in hosts for name in ("", "cluster_")}) == 22


def test_the_controller_reaches_remote_hosts_only_through_the_delay(tmp_path: pathlib.Path) -> None:
    cluster, sshd = clusters.Cluster(ROOT, tmp_path, "127.0.0.1", {"ansible_user": "me"}), ("127.0.0.1", 2222)
    routes = {f"{front[0]}:{front[1]}": f"{back[0]}:{back[1]}" for front, back in cluster.routes(3, sshd).items()}
    for host in cluster.inventory(3)["all"]["children"]["holdfast"]["hosts"].values():
        assert routes.pop(f"{host['ansible_host']}:{host['ansible_port']}") == "127.0.0.1:2222"
        assert (
            routes.pop(host["holdfast_node_api_addr"].removeprefix("https://")) == host["holdfast_node_listen_address"]
        )
    assert not routes


@pytest.mark.parametrize(
    ("step", "changed", "after", "message"),
    [
        ("unchanged", 1, [1, 2], "changed something"),
        ("unchanged", 0, [1, 3], "changed something"),
        ("restart", 2, [3, 2], "1 of 2"),
    ],
)
def test_a_step_that_did_the_wrong_work_fails(step: str, changed: int, after: list[int], message: str) -> None:
    with pytest.raises(clusters.StepError, match=message):
        clusters.check_changes(step, changed, [1, 2], after)


def test_the_proxy_forwards_data_and_its_end_both_ways() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server, socket.socket() as reserved:
        server.settimeout(120)
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        front = reserved.getsockname()
        with (
            delay.delayed({front: server.getsockname()}, 0.01),
            socket.create_connection(front, 120) as client,
            server.accept()[0] as peer,
        ):
            peer.settimeout(120)
            for sender, receiver in ((client, peer), (peer, client)):
                sender.sendall(b"data" * 1000)
                sender.shutdown(socket.SHUT_WR)
                with receiver.makefile("rb") as stream:
                    assert stream.read() == b"data" * 1000


@pytest.mark.parametrize(
    ("option", "message"), [("--steps=bild", "'bild' is not one of build,"), ("--sizes=3,0", "not a positive number")]
)
def test_bad_options_are_refused(option: str, message: str) -> None:
    done = subprocess.run(
        [sys.executable, "-m", "bench.playbooks", option], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert done.returncode == 2
    assert message in done.stderr
