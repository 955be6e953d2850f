# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the playbook recover_quorum on OpenBao or Vault servers, both managed and unmanaged."""

from __future__ import annotations

import json
import os
import pathlib
import shutil
import typing as t

import pytest

if not os.environ.get("BAO_BIN"):
    pytest.skip(
        "no BAO_BIN names the program of an OpenBao or a Vault: no cluster of it is built", allow_module_level=True
    )

from framework import quorum_loss
from framework.installed import Installed
from framework.interruptions import killed_at
from framework.processes import FAST
from framework.waiting import until

from tools.live_server import release
from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate
CONFIRMED = ("-e", "holdfast_confirm=production")


@pytest.fixture
def cluster(tmp_path: pathlib.Path) -> t.Iterator[LocalCluster]:
    found = LocalCluster(tmp_path, str(release(os.environ["BAO_BIN"], tmp_path)))
    found.variables = {"holdfast_node_storage_settings": FAST}
    yield found
    found.archive, found.inventory = "", None
    found.clean()


@pytest.fixture
def installed(tmp_path: pathlib.Path) -> t.Iterator[Installed]:
    """Provide an unmanaged cluster in which vault1 and vault2 have `kv/a`, and vault3 is stopped."""
    found = Installed(tmp_path)
    try:
        found.begin()
        found.ask("POST", "sys/mounts/kv", {"type": "kv"}).raise_for_status()
        found.systemctl("stop", "vault3")
        found.ask("POST", "kv/a", {"v": "kept"}).raise_for_status()
        yield found
    finally:
        found.end()


def test_an_interrupted_recovery_keeps_the_longer_log(cluster: LocalCluster) -> None:
    arguments = quorum_loss.lose_two_of_four(cluster)
    cluster.variables["holdfast_override"] = "fencing"
    quorum_loss.check_preview(cluster)
    # These products change their membership only when they are unsealed.
    for task in ("Unseal the servers that have data", "Let every server join"):
        assert killed_at(cluster, task, "recover_quorum", *arguments)
    quorum_loss.check_recovered(cluster, arguments)


def test_unmanaged_servers_without_data_join_the_survivor(installed: Installed) -> None:
    assert "is its leader" in installed.play("recover_quorum", *CONFIRMED).text
    installed.systemctl("stop", "vault1")
    for host in ("vault1", "vault3"):
        shutil.rmtree(installed.place / "units" / host / "data")
    (installed.place / "units" / "vault1" / "data").mkdir()
    installed.systemctl("start", "vault1")
    until(lambda: not installed.ask("GET", "sys/leader", host="vault2").json().get("is_self"))
    run = installed.play("recover_quorum", *CONFIRMED)
    assert run.status == 0, run.text
    assert installed.members() == {"sec-1", "sec-2", "sec-3"}
    assert installed.ask("GET", "kv/a").json()["data"] == {"v": "kept"}
    assert not list(installed.place.glob("units/*/disabled"))
    again = installed.play("recover_quorum", *CONFIRMED)
    assert (again.status, again.text.count(" changed=0 ")) == (0, 3), again.text


def test_unmanaged_servers_recover_at_new_addresses_without_a_bare_host(installed: Installed) -> None:
    units = {host: installed.place / "units" / host / "server.json" for host in installed.hosts}
    for host in ("vault1", "vault2"):
        installed.systemctl("stop", host)
    one, two, three = (json.loads(path.read_text()) for path in units.values())
    for configuration, other in ((one, two), (two, three)):  # Each server takes the next one's cluster port.
        configuration["cluster_addr"] = other["cluster_addr"]
        configuration["listener"]["tcp"]["cluster_address"] = other["listener"]["tcp"]["cluster_address"]
    units["vault1"].write_text(json.dumps(one))
    units["vault2"].write_text(json.dumps(two))
    shutil.rmtree(units["vault3"].parent)
    assert "a quorum of its voters has data" in installed.play("recover_quorum", *CONFIRMED).text
    run = installed.play("recover_quorum", *CONFIRMED, "-e", "holdfast_recover_despite_quorum=true")
    assert run.status == 0, run.text
    assert "No service vault3 is installed on vault3" in run.text
    servers = installed.ask("GET", "sys/storage/raft/configuration").json()["data"]["config"]["servers"]
    assert {server["node_id"]: f"https://{server['address']}" for server in servers} == {
        "sec-1": one["cluster_addr"],
        "sec-2": two["cluster_addr"],
    }
    assert installed.ask("GET", "kv/a").json()["data"] == {"v": "kept"}


def test_unseal_gives_a_recovered_cluster_no_second_leader(cluster: LocalCluster) -> None:
    quorum_loss.check_old_members_elect_no_leader(cluster)
