# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the upgrade from OpenBao 2.5 in BAO_BIN_OLDER to 2.6 in BAO_BIN, which exchange no heartbeats."""

from __future__ import annotations

import json
import os
import pathlib
import re
import subprocess
import typing as t

import pytest
import requests
from framework.installed import Installed, Writer
from framework.products import IS_OPENBAO, LIVE
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft.mixed_versions import breaks_heartbeats
from tools.gates.parts import version_of
from tools.live_server import release
from tools.local_cluster import LocalCluster

OLDER = os.environ.get("BAO_BIN_OLDER", "")
AUTOPILOT = "sys/storage/raft/autopilot"
CLEANUP = {"cleanup_dead_servers": True, "dead_server_last_contact_threshold": "1m", "min_quorum": 3}

pytestmark = pytest.mark.gate


@pytest.fixture(autouse=True)
def require_both_versions() -> None:
    if not (IS_OPENBAO and OLDER and breaks_heartbeats(map(version_of, (OLDER, LIVE)))):
        pytest.skip("BAO_BIN_OLDER must name an OpenBao before 2.6, and BAO_BIN a later one")


def prepare(session: requests.Session, url: str) -> None:
    """Store a secret, and turn the cleanup on."""
    writes = {"sys/mounts/kv": {"type": "kv"}, "kv/old": {"v": "kept"}, f"{AUTOPILOT}/configuration": CLEANUP}
    for path, body in writes.items():
        session.put(f"{url}/v1/{path}", json=body, timeout=20).raise_for_status()


def check_clients(session: requests.Session, urls: t.Iterable[str]) -> None:
    """Check that each server has the new version, and serves a client that follows no redirect."""
    options = {"timeout": 20, "allow_redirects": False}
    for url in urls:
        assert session.get(f"{url}/v1/sys/seal-status", **options).json()["version"] in version_of(LIVE)
        assert session.put(f"{url}/v1/kv/new", json={"v": url}, **options).status_code == 204
        assert session.get(f"{url}/v1/kv/old", **options).json()["data"] == {"v": "kept"}


def follow_advice(cluster: LocalCluster, command: str) -> str:
    """Run a printed command in a shell with the cluster's settings, and return its output."""
    script = f". {cluster.state}/cluster/env && {command}"
    done = subprocess.run(
        ["sh", "-c", script], env=cluster.environment, input="", capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_the_advice_upgrades_and_grows_a_cluster_with_auto_unseal_and_a_non_voter(tmp_path: pathlib.Path) -> None:
    cluster = LocalCluster(tmp_path)
    votes = {"n1": True, "n2": True, "n3": True, "n4": False}
    cluster.use_hosts(*votes)
    cluster.variables = {
        "holdfast_release": str(release(OLDER, tmp_path)),
        "holdfast_seal": {"static": {}},
        "holdfast_node_non_voter": "{{ inventory_hostname == 'n4' }}",
    }
    try:
        cluster.play("build")
        prepare(cluster.session(), cluster.url("n1"))
        cluster.use_hosts(*votes, "n5")
        cluster.variables["holdfast_release"] = str(release(LIVE, tmp_path))
        refusal = " ".join(cluster.play("upgrade", "--check", fails=True).output.split())
        follow_advice(cluster, re.search(r"Turn the cleanup off .*?To turn it off: (.*?=false)", refusal)[1])
        preview = cluster.play("upgrade", "--check").output
        upgrade_first = re.search(r'grow only after this upgrade: ([^"\n]+)', preview)[1]

        # The advice must also help an operator who reads it only after the failure.
        output = cluster.play("build", "-e", "holdfast_wait_timeout=40", fails=True).output
        assert "a new server gets no vote" in output
        assert cluster.members() == {**votes, "n5": False}
        assert "no heartbeats" not in follow_advice(cluster, upgrade_first)
        check_clients(cluster.session(), map(cluster.url, votes))

        cluster.play("grow")
        assert cluster.members() == {**votes, "n5": True}
        check_clients(cluster.session(), map(cluster.url, cluster.members()))
    finally:
        cluster.stop_all()


def test_an_interrupted_upgrade_of_unmanaged_servers_is_resumed(tmp_path: pathlib.Path) -> None:
    cluster = Installed(tmp_path)
    for host in cluster.hosts:
        (tmp_path / "units" / host / "bao").symlink_to(OLDER)
    # The API address of vault1 does not lead to its cluster address, so only its host can identify it.
    configuration = tmp_path / "units" / "vault1" / "server.json"
    address = json.loads(configuration.read_text())["listener"]["tcp"]["cluster_address"]
    configuration.write_text(configuration.read_text().replace(address, address.replace("127.0.0.1", "127.0.0.2")))
    link = {"src": LIVE, "dest": f"{tmp_path}/units/{{{{ inventory_hostname }}}}/bao", "state": "link", "follow": False}
    tasks = [
        {"ansible.builtin.fail": {"msg": "no package"}, "when": "inventory_hostname == broken | default('')"},
        {"ansible.builtin.file": link},
    ]
    (tmp_path / "package.yml").write_text(json.dumps(tasks))
    cluster.variables["holdfast_before_host"] = str(tmp_path / "package.yml")

    def upgrade(*arguments: str, status: int = 0) -> str:
        run = cluster.play("rolling_restart", *arguments)
        assert run.status == status, run.text
        return run.text

    def wait_for_a_lost_address() -> None:
        until(lambda: len(cluster.ask("GET", "sys/ha-status").json()["data"]["nodes"]) == 2)

    try:
        cluster.begin()
        session = requests.Session()
        session.trust_env = False
        session.verify = cluster.variables["holdfast_ca_cert"]
        session.headers["X-Vault-Token"] = cluster.root_token
        prepare(session, cluster.urls["vault1"])
        cluster.settle()
        assert "starts OpenBao 2.6 or later. cleanup_dead_servers is on" in upgrade("--check")
        with Writer(cluster) as writer:
            assert "no package" in upgrade("-e", "broken=vault3", status=2)
            wait_for_a_lost_address()
            assert "no package" in upgrade("--limit", "vault1,vault3", "-e", "broken=vault1", status=2)
            wait_for_a_lost_address()  # vault1 has stepped down, and is now the one without heartbeats.
            assert "Only min_quorum (3) keeps it from removing them" in upgrade()
        check_clients(session, cluster.urls.values())
        assert (cluster.members(), writer.most_away) == (set(cluster.hosts.values()), 1)
        stored_keys = cluster.ask("LIST", "kv", host=cluster.leader()).json()["data"]["keys"]
        assert writer.written
        assert set(map(str, writer.written)) <= set(stored_keys)
    finally:
        cluster.end()
