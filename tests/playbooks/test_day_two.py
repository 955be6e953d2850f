# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of routine operations on a running cluster: restart, seal and upgrade.

The tests depend on each other and run in order.
"""

from __future__ import annotations

import json
import pathlib
import re
import shlex
import shutil

import pytest
from ansible.parsing.vault import VaultLib, VaultSecret
from framework.broken_clusters import Report, Victim

from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate

NAMES = ("n1", "n2", "n3")
CHANGE = ("-e", "holdfast_node_log_format=standard")


@pytest.fixture(scope="module", autouse=True)
def built(cluster: LocalCluster) -> None:
    cluster.play("build")


def processes(cluster: LocalCluster) -> dict[str, int]:
    return {name: cluster.pid(name) for name in NAMES}


def test_the_suggested_commands_repair_a_lost_disk(cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    """The host is replaced under its old name. The variables need the run's vault password."""
    operator = Victim(cluster).operator
    cluster.stop("n3")
    for directory in ("lib", "etc"):
        shutil.rmtree(cluster.state / "cluster" / directory / "n3")
    password, variables = tmp_path / "my password", tmp_path / "encrypted.yml"
    password.write_text("open sesame")
    variables.write_bytes(VaultLib().encrypt("unused: true", VaultSecret(b"open sesame")))
    options = ("-e", f"@{variables}", "--vault-password-file", str(password))

    refusal = operator.types(shlex.join(cluster.command("build", *options)))
    assert refusal.returncode != 0
    removal = re.search(r"repeat this run: (.*)", refusal.stdout)[1]
    assert removal.endswith("-e holdfast_remove=n3 -e holdfast_wipe=false"), refusal.stdout
    removed = operator.types(removal)
    assert removed.returncode == 0, removed.stdout
    assert "sesame" not in refusal.stdout + removed.stdout
    operator.follows(Report.parse(True, removed.stdout))
    assert cluster.members() == dict.fromkeys(NAMES, True)


def test_rolling_restart_applies_a_pending_change(cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    """The operator's tasks run before and after each server, and the leader restarts last."""
    before, leader = processes(cluster), cluster.leader()
    (tmp_path / "more.json").write_text(json.dumps({"all": {"vars": {"holdfast_restart": False}}}))
    inventory = ("-i", str(tmp_path / "more.json"))
    waiting = cluster.play("build", *CHANGE, *inventory)
    assert processes(cluster) == before
    order = [*(name for name in NAMES if name != leader), leader]
    assert f"to be restarted, with the playbook rolling_restart: {', '.join(order)}" in " ".join(waiting.output.split())
    notes = tmp_path / "notes"
    for moment in ("before", "after"):
        note = {"name": "Note it", "ansible.builtin.shell": f"echo {moment} {{{{ inventory_hostname }}}} >> {notes}"}
        (tmp_path / f"{moment}.yml").write_text(json.dumps([note]))
    misspelt = cluster.play("rolling_restart", *CHANGE, f"-eholdfast_after_host={tmp_path}/aftr.yml", fails=True)
    assert "Nothing was restarted" in " ".join(misspelt.output.split())
    assert processes(cluster) == before
    around = [f"-eholdfast_{moment}_host={tmp_path}/{moment}.yml" for moment in ("before", "after")]
    assert "to be restarted" not in cluster.play("rolling_restart", *CHANGE, *inventory, *around).output
    now = processes(cluster)
    assert all(now[name] != before[name] for name in NAMES)
    assert notes.read_text().split("\n")[:-1] == [
        f"{moment} {name}" for name in order for moment in ("before", "after")
    ]
    assert cluster.play("build", *CHANGE).changed == 0
    assert cluster.play("rolling_restart", *CHANGE, "--check").changed >= len(NAMES), "also when nothing waits for it"


def test_certificates_are_rotated_without_a_restart(cluster: LocalCluster) -> None:
    key, before = cluster.ca_cert.parent / "n1.key", processes(cluster)
    old = key.read_bytes()
    longer = (*CHANGE, "-e", "holdfast_pki_valid_days=400")  # Otherwise the certificates are not due for renewal.
    assert cluster.play("rotate_certificates", *longer).changed == 1 + len(NAMES)
    assert key.read_bytes() != old
    assert processes(cluster) == before
    assert cluster.play("rotate_certificates", *longer).changed == 0


def test_upgrade_saves_a_snapshot_first(cluster: LocalCluster) -> None:
    kept = cluster.state / "before.snap"
    output = cluster.play(
        "upgrade", "-e", f"holdfast_snapshot_file={kept}", "-e", "holdfast_finish_upgrade=true"
    ).output
    assert kept.stat().st_size > 0
    assert "Enable the data format of the new version" in output


def test_seal_and_unseal(cluster: LocalCluster) -> None:
    assert cluster.play("seal", "--check").changed == 1
    sealed = cluster.play("seal")
    assert (sealed.changed, "cluster local is sealed" in sealed.output) == (1, True)
    assert [cluster.get("sys/seal-status", name)["sealed"] for name in NAMES] == [True] * 3
    assert cluster.play("seal").changed == 0
    cluster.play("unseal")
    assert [cluster.get("sys/seal-status", name)["sealed"] for name in NAMES] == [False] * 3
    cluster.play("status")


def test_decommission_leaves_only_a_final_snapshot(cluster: LocalCluster) -> None:
    refused = cluster.play("decommission", fails=True)
    assert "To confirm, set holdfast_confirm=local" in " ".join(refused.output.split())
    cluster.play("status")
    kept, confirmed = cluster.state / "last.snap", ("-e", "holdfast_confirm=local")
    inside = ("-e", f"holdfast_snapshot_file={cluster.state}/cluster/last.snap")
    assert "nothing was changed" in " ".join(
        cluster.play("decommission", *confirmed, *inside, fails=True).output.split()
    )
    cluster.play("status")
    shared = cluster.state / "shared"  # Shared with another cluster.
    shutil.copytree(cluster.state / "cluster" / "pki", shared / "pki")
    (shared / "secrets").mkdir()
    shutil.copy(cluster.shares_file, shared / "secrets" / "local.json")
    others = {shared / "pki" / "vault1.key", shared / "secrets" / "production.json"}
    for file in others:
        file.write_text("another cluster's")
    places = ("-e", f"holdfast_pki_dir={shared}/pki", "-e", f"holdfast_secrets_dir={shared}/secrets")
    own = ("-e", f"holdfast_shares_file={shared}/secrets/local.json")
    ended = cluster.play("decommission", *confirmed, *places, *own, "-e", f"holdfast_snapshot_file={kept}")
    keys = cluster.state / "cluster-old-keys" / f"{pathlib.Path(kept).name}.keys.json"
    assert f"are in {keys}" in " ".join(ended.output.split())
    assert "removed the servers of n1, n2, n3" in ended.output
    ca = {shared / "pki" / "ca.pem", shared / "pki" / "ca.key"}
    assert {path for path in shared.rglob("*") if path.is_file()} == others | ca
    assert "root_token" in json.loads(keys.read_text())
    assert kept.stat().st_size > 0
    assert not (cluster.state / "cluster").exists()
