# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that with two clusters in one inventory, managing one never removes the other's servers.

The tests depend on each other.
"""

from __future__ import annotations

import json
import pathlib
import typing as t

import pytest
import yaml
from framework import ROOT
from framework.manual import blocks, run_commands

from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate


class TwoClusters(LocalCluster):
    """An inventory with several clusters.

    `alpha` has n1 and n3, and `beta` has n2. `gamma` has n4, shares alpha's directories and is never built. `retired`
    holds the group of retired hosts.
    """

    retired: t.ClassVar[dict[str, dict[str, str]]] = {}

    def command(self, playbook: str, *arguments: str, nodes: int = 0) -> list[str]:
        place = str(self.state / "cluster")
        text = (ROOT / "inventories" / "local-grow.yml").read_text().replace("{{ holdfast_state_dir }}", place)
        values = yaml.safe_load(text)["all"]["vars"]
        for name in ("holdfast_state_dir", "holdfast_clean", "holdfast_snapshot_dir", "holdfast_cluster_name"):
            del values[name]
        values["holdfast_node_archive_cache"] = str(ROOT / ".state" / "cache")
        number = {
            "n1": {"node_number": 0},
            "n2": {"node_number": 1},
            "n3": {"node_number": 2},
            "n4": {"node_number": 3},
        }
        groups = {"alpha": ("n1", "n3"), "beta": ("n2",), "gamma": ("n4",)}
        children: dict[str, t.Any] = {
            group: {
                "hosts": {host: number[host] for host in hosts if host not in self.retired},
                "vars": {
                    "holdfast_cluster_name": group,
                    "holdfast_home": f"{place}/{'alpha' if group == 'gamma' else group}",
                },
            }
            for group, hosts in groups.items()
        }
        children["holdfast_retired"] = {
            "hosts": {host: {**number[host], **more} for host, more in self.retired.items()}
        }
        inventory = self.state / "two.json"
        inventory.write_text(json.dumps({"all": {"vars": values, "children": children}}))
        return [
            str(self.programs / "ansible-playbook"),
            "-i",
            str(inventory),
            str(ROOT / "playbooks" / f"{playbook}.yml"),
            *arguments,
        ]


def group(name: str, *more: str) -> tuple[str, ...]:
    return ("-e", f"holdfast_group={name}", *more)


@pytest.fixture(scope="module")
def both(tmp_path_factory: pytest.TempPathFactory, archive: str) -> t.Iterator[TwoClusters]:
    found = TwoClusters(tmp_path_factory.mktemp("two"), archive)
    yield found
    found.retired.clear()
    for name in ("alpha", "beta"):
        found.play("clean", *group(name, "-e", f"holdfast_clean={name}"))


def test_only_servers_removed_from_this_cluster_are_wiped(both: TwoClusters) -> None:
    for name in ("alpha", "beta"):
        assert f"cluster/{name}/env && " in both.play("build", *group(name)).output
    pids = {name: both.pid(name) for name in ("n1", "n2", "n3")}
    refused = both.play("shrink", *group("alpha", "-e", "holdfast_remove=n2"), fails=True)
    assert "not of the cluster alpha, whose group is alpha, but of another one" in " ".join(refused.output.split())
    # Skip the first play, so that its results are missing.
    both.play(
        "shrink", *group("alpha", "-e", "holdfast_remove=n3", "--start-at-task", "Try to reach the host"), fails=True
    )
    both.retired["n2"] = {}  # It no longer has its group's variables, so only the host knows its cluster.
    both.play("shrink", *group("alpha"))
    assert {name: both.pid(name) for name in pids} == pids


def test_clean_keeps_the_keys_of_another_cluster(both: TwoClusters) -> None:
    """Building gamma is refused because its key file is in use, so an operator may try to clean it next."""
    both.retired.clear()  # A retired host without a cluster name would count as gamma's.
    home = both.state / "cluster" / "alpha"
    before = sorted(home.rglob("*"))
    assert "holds unseal keys already (those of https://" in " ".join(
        both.play("build", *group("gamma"), fails=True).output.split()
    )
    told = " ".join(both.play("clean", *group("gamma", "-e", "holdfast_clean=gamma")).output.split())
    assert "not known to be those of the cluster gamma" in told
    assert sorted(home.rglob("*")) == before
    assert "n1" in both.play("status", *group("alpha")).output


def test_a_cluster_is_removed_and_the_other_stays(both: TwoClusters) -> None:
    pid = both.pid("n2")
    both.retired["n2"] = {"holdfast_cluster_name": "beta"}
    both.play("clean", *group("alpha", "-e", "holdfast_clean=alpha"))
    assert both.pid("n2") == pid
    assert [path.name for path in pathlib.Path(both.state / "cluster" / "lib").iterdir()] == ["n2"]
    both.retired.clear()
    assert "n2" in both.play("status", *group("beta")).output


def test_hosts_that_were_joined_by_mistake_are_separated(tmp_path: pathlib.Path, archive: str) -> None:
    cluster = LocalCluster(tmp_path, archive)
    (page_inventory,) = blocks("several-clusters", "yaml")
    local = {
        "ansible_connection": "local",
        "ansible_python_interpreter": "{{ ansible_playbook_python }}",
        "holdfast_local_dir": str(tmp_path / "cluster"),
        "holdfast_home": f"{tmp_path}/{{{{ holdfast_cluster_name }}}}",
        "holdfast_node_archive": archive,
    }
    inventory = {"holdfast": {"children": yaml.safe_load(page_inventory), "vars": local}}
    (tmp_path / "clusters.yml").write_text(json.dumps(inventory))

    def play(words: str, prefix: str = "") -> str:
        output = run_commands(cluster, f"{prefix} ansible-playbook -i clusters.yml holdfast.raft.{words}")
        return " ".join(output.split())

    try:
        assert "has hosts of several clusters" in play("build", "!")
        assert not (tmp_path / "cluster" / "etc").exists()
        play("build -e holdfast_cluster_name=production")  # This has the result of the mistake.
        assert "This run uses the settings of p1 for all hosts" in play("status")

        run_commands(cluster, *blocks("several-clusters", "console", "Separate hosts that were joined by mistake"))
        for name in ("production", "staging"):
            output = play(f"status -e holdfast_group={name}")
            assert f"cluster {name} is healthy, failure tolerance: 1" in output
            assert "WARNING" not in output
    finally:
        cluster.stop_all()
