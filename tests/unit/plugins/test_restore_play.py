# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests on fake servers that routine playbooks never leave the operator without a way to recover."""

from __future__ import annotations

import json
import pathlib
import re
import sys
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.modules import raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import RAFT, FakeCluster, Lab
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import record
from ansible_collections.holdfast.raft.tests.unit.plugins.lookup.test_cluster_hosts import ROOT, play

pytestmark = pytest.mark.slow

CUSTODY = """#!{python}
import pathlib, sys
kept = pathlib.Path({path!r})
if sys.argv[-1] == "store":
    kept.write_text(sys.stdin.read())
elif kept.exists():
    print(kept.read_text())
"""


class Controller:
    """A controller with a cluster's files, which runs the playbooks."""

    def __init__(self, lab: Lab, home: pathlib.Path) -> None:
        self.lab, self.home, self.cluster = lab, home, lab.cluster("n1", "n2", "n3")
        self.keys = home / "init.json"
        self.keep(self.cluster, self.keys)
        self.snapshots = home / "snapshots"
        self.hosts: dict[str, t.Any] = {
            node_id: {"holdfast_node_api_addr": lab.nodes[node_id].url} for node_id in ("n1", "n2", "n3")
        }
        self.variables: dict[str, t.Any] = {
            "holdfast_home": str(home),
            "holdfast_shares_file": str(self.keys),
            "holdfast_ca_cert": str(lab.tls / "ca.pem"),
            "holdfast_node_become": False,
            "ansible_connection": "local",
            "ansible_python_interpreter": "{{ ansible_playbook_python }}",
        }

    @staticmethod
    def keep(cluster: FakeCluster, path: pathlib.Path) -> pathlib.Path:
        path.write_text(json.dumps({"keys_base64": cluster.shares, "root_token": cluster.token}))
        return path

    def play(self, name: str, *options: str, **given: t.Any) -> tuple[int, str]:
        inventory = self.home / "hosts.json"
        inventory.write_text(json.dumps({"holdfast": {"hosts": self.hosts, "vars": self.variables}}))
        status, text = play(name, "-i", str(inventory), "-e", json.dumps(given), *options, home=self.home)
        assert "Traceback" not in text
        for share in self.cluster.shares:
            assert share not in text
        return status, text

    def saved(self, cluster: FakeCluster, name: str) -> str:
        path = str(self.home / name)
        run_module(raft_snapshot.main, self.lab.params(cluster, path=path))
        return path

    def backup(self) -> str:
        return str(max(self.snapshots.glob("before-restore-*.snap")))

    def backup_keys(self) -> pathlib.Path:
        return self.home / "old-keys" / f"{pathlib.Path(self.backup()).name}.keys.json"


@pytest.fixture
def here(lab: Lab, tmp_path: pathlib.Path) -> Controller:
    return Controller(lab, tmp_path)


def opened(here: Controller, keys: pathlib.Path) -> None:
    """Assert that only the owner can read `keys`, and that they open the backup taken before the restore."""
    assert keys.stat().st_mode & 0o777 == 0o600
    params = {"path": here.backup(), "state": "checked", "shares_file": str(keys), "url": ["https://127.0.0.1:1"]}
    assert not run_module(raft_snapshot.main, params)["changed"]


def test_the_keys_for_the_pre_restore_backup_are_kept(here: Controller) -> None:
    """The key command receives the new keys. Without a copy of the old ones, the backup would be unusable."""
    program, kept = here.home / "custody", here.home / "kept"
    program.write_text(CUSTODY.format(python=sys.executable, path=str(kept)))
    program.chmod(0o755)
    here.keys.rename(kept)
    here.variables.update(holdfast_shares_file="", holdfast_shares_command=str(program))
    before, other = json.loads(kept.read_text()), here.lab.cluster("m1")
    theirs = here.keep(other, here.home / "old.json")
    status, text = here.play(
        "restore", holdfast_snapshot_file=here.saved(other, "old.snap"), holdfast_restore_shares_file=str(theirs)
    )
    assert status == 0, text
    keys = here.backup_keys()
    assert json.loads(keys.read_text()) == before
    assert str(keys) in text
    assert json.loads(kept.read_text()) == json.loads(theirs.read_text())
    opened(here, keys)


def test_a_restore_that_is_refused_after_its_backup_leaves_no_attempt(here: Controller) -> None:
    snapshot = here.saved(here.cluster, "old.snap")
    here.cluster.replace_shares()
    here.keep(here.cluster, here.keys)
    status, text = here.play("restore", holdfast_snapshot_file=snapshot)
    assert status != 0, text
    assert [path.name for path in here.snapshots.iterdir()] == [pathlib.Path(here.backup()).name], text


def test_restore_into_a_new_cluster_after_losing_the_old_one(here: Controller) -> None:
    """The inventory still has the old cluster's token, but the new cluster knows only its own stored one."""
    lost = here.lab.cluster("m1")
    here.variables["holdfast_token_file"] = str(here.home / "token")
    (here.home / "token").write_text(lost.token)
    theirs = here.keep(lost, here.home / "old.json")
    status, text = here.play(
        "restore", holdfast_snapshot_file=here.saved(lost, "last.snap"), holdfast_restore_shares_file=str(theirs)
    )
    assert status == 0, text
    assert "problem:" not in text
    assert "the cluster does not know the token that was given" in text
    assert here.cluster.token == lost.token
    opened(here, here.backup_keys())


def test_restoring_another_clusters_snapshot_needs_take_over(here: Controller) -> None:
    """This applies to OpenBao and Vault, whose secrets engines modify real databases."""
    lost = here.lab.cluster("m1")
    for cluster, name in ((here.cluster, b"here"), (lost, b"lost")):
        cluster.state = record("core/cluster/local/info", name) + cluster.state
    theirs = here.keep(lost, here.home / "old.json")
    given = {"holdfast_snapshot_file": here.saved(lost, "last.snap"), "holdfast_restore_shares_file": str(theirs)}
    status, text = here.play("restore", "--check", **given)
    assert status != 0
    assert "Nothing was sent" in text
    assert "holdfast_take_over=true" in text
    status, text = here.play("restore", **given, holdfast_take_over="true")
    assert status == 0, text
    assert here.cluster.token == lost.token


def test_a_restore_that_leaves_no_valid_token_fails(here: Controller) -> None:
    """Without a token, the operator cannot undo the restore."""
    path = here.saved(here.cluster, "a.snap")
    (here.home / "token").write_text("s.new")
    here.cluster.newer_tokens.add("s.new")
    here.keep(here.cluster, here.keys).write_text(
        json.dumps({"keys_base64": here.cluster.shares, "root_token": "s.revoked"})
    )
    status, text = here.play("restore", holdfast_snapshot_file=path, holdfast_token_file=str(here.home / "token"))
    assert status != 0
    assert "The cluster serves" in text
    assert "Log in again, or take a token that this data has" in text
    assert here.backup() in text


def test_a_restore_fails_at_its_end_unless_the_standbys_load_it(here: Controller) -> None:
    """These servers have no process on their hosts, so only resealing them can work."""
    here.cluster.standby_reads = True
    path = here.saved(here.cluster, "a.snap")
    here.cluster.denied.add("sys/seal")
    status, text = here.play("restore", holdfast_snapshot_file=path)
    assert status != 0
    assert "It restores anyway" in " ".join(text.split())
    assert re.search(r"could not do that for n2, n3 \(the token may not seal.*rolling_restart", text)
    assert here.cluster.calls == ["snapshot"]

    here.cluster.denied.clear()
    status, text = here.play("restore", holdfast_snapshot_file=path)
    assert status == 0, text
    assert not any(node.stale or node.sealed for node in here.lab.nodes.values())


def test_an_unfinished_restore_and_its_losses_are_reported_until_it_is_repeated(here: Controller, monkeypatch) -> None:
    here.cluster.standby_reads = True
    path = here.saved(here.cluster, "a.snap")
    here.cluster.state += record("logical/1234/revoked/3f-0a", b"revoked")
    here.cluster.denied.add("sys/seal")
    for is_repeated in (False, True):
        log = here.home / f"{is_repeated}.log"  # It has the warnings and the tasks in their order.
        monkeypatch.setenv("ANSIBLE_LOG_PATH", str(log))
        status, text = here.play("restore", holdfast_snapshot_file=path)
        assert (status == 0) is is_repeated, text
        assert re.search(r"3f:0a.*TASK \[Restore\]", log.read_text(), re.DOTALL)
        _status, text = here.play("status", holdfast_status_hosts=False)
        assert ("a restore from this controller has not finished" in text) is not is_repeated
        here.cluster.denied.clear()


def test_decommission_is_refused_without_keys_for_the_last_snapshot(here: Controller) -> None:
    """The controller has a token but no unseal keys. A configured key command is not proof that they exist."""
    (here.home / "token").write_text(here.cluster.token)
    here.variables["holdfast_token_file"] = str(here.home / "token")
    here.keys.unlink()
    status, text = here.play("decommission", holdfast_confirm="holdfast")
    assert status != 0
    assert "Nothing was removed" in text
    assert "Remove the node" not in text


def test_a_denied_token_is_not_replaced_by_the_root_token(here: Controller) -> None:
    """The root token in the key file must not override a token that may not restore."""
    path = here.saved(here.cluster, "a.snap")
    here.variables["holdfast_token"] = here.cluster.token
    here.cluster.about_token = {"ttl": 0, "period": 0}
    here.cluster.denied |= {f"{RAFT}/configuration", f"{RAFT}/snapshot"}
    status, text = here.play("restore", holdfast_snapshot_file=path)
    assert status != 0
    assert "permission denied" in text
    assert "does not know the token" not in text


@pytest.mark.gate
def test_decommission_proceeds_when_the_keys_are_available(here: Controller) -> None:
    """The test uses check mode, so nothing is removed."""
    saved = here.saved(here.cluster, "last.snap")
    status, text = here.play("decommission", "--check", holdfast_confirm="holdfast", holdfast_snapshot_file=saved)
    assert "Remove the server" in text
    assert status == 0, text


@pytest.mark.gate
def test_old_snapshots_are_pruned_when_the_cluster_name_has_a_slash(here: Controller) -> None:
    here.snapshots.joinpath("prod").mkdir(parents=True)
    stem = f"eu-{here.cluster.cluster_id[:8]}"
    for name in (f"{stem}-20260101T000000Z.snap", f"{stem}-20260102T000000Z.snap", "mine.snap"):
        here.snapshots.joinpath("prod", name).touch()
    status, text = here.play(
        "snapshot", holdfast_cluster_name="prod/eu", holdfast_snapshot_keep=1, holdfast_allow_ephemeral=True
    )
    assert status == 0, text
    kept = sorted(path.name for path in here.snapshots.rglob("*.snap"))
    assert (len(kept), kept[1]) == (2, "mine.snap")
    assert not kept[0].startswith(f"{stem}-2026010")


@pytest.mark.gate
def test_certificates_from_a_system_ca_are_trusted(here: Controller, monkeypatch: pytest.MonkeyPatch) -> None:
    """Setting `holdfast_pki` to false is sufficient."""
    monkeypatch.setenv("SSL_CERT_FILE", here.variables.pop("holdfast_ca_cert"))
    status, text = here.play("seal", "--check", holdfast_pki=False)
    assert status == 0, text


def test_a_removed_server_that_keeps_running_is_sealed(here: Controller) -> None:
    """OpenBao does not seal a removed server."""
    here.cluster.standby_reads = True
    status, text = here.play("shrink", holdfast_remove="n3", holdfast_wipe=False)
    assert (status, here.lab.nodes["n3"].sealed) == (0, True), text
    assert "WARNING: n3 leaves the cluster, but holdfast_wipe is false" in text


def test_a_failure_on_the_only_removed_host_does_not_prevent_the_seal(here: Controller) -> None:
    here.cluster.standby_reads = True
    here.hosts["n3"]["ansible_python_interpreter"] = str(here.home / "no-python")
    status, text = here.play("shrink", holdfast_remove="n3")
    assert (status, here.lab.nodes["n3"].sealed) == (2, True), text
    assert "This run has failed on n3" in text


@pytest.mark.gate
def test_a_removed_server_that_is_not_in_the_inventory(here: Controller) -> None:
    del here.hosts["n3"]
    status, text = here.play("shrink")
    assert (status, "n3" in here.cluster.members) == (2, True), text
    assert "n3: not in the inventory group holdfast, and not known to be dead" in text

    here.lab.nodes["n3"].stop()
    here.cluster.members["n3"].healthy = False
    status, text = here.play("shrink")
    assert (status, "n3" in here.cluster.members) == (0, False), text
    assert re.search(
        r"WARNING: n3 \(.+\) leaves the cluster but is not in the inventory.* that host in holdfast_remove", text
    )


@pytest.mark.gate
def test_each_host_has_its_own_wait_timeout(here: Controller) -> None:
    here.hosts["n1"]["holdfast_wait_timeout"] = 77
    here.hosts["n2"]["holdfast_wait_timeout"] = "300"
    tasks = [{"ansible.builtin.debug": {"msg": "{{ inventory_hostname }} waits {{ _hf_wait_timeout }}"}}]
    waits = {
        "hosts": "holdfast",
        "gather_facts": False,
        "vars_files": [str(ROOT / "playbooks/vars/plan.yml")],
        "tasks": tasks,
    }
    (here.home / "waits.yml").write_text(json.dumps([waits]))
    _status, text = here.play(str(here.home / "waits"))
    assert sorted(re.findall(r"n\d waits \d+", text)) == ["n1 waits 77", "n2 waits 300", "n3 waits 120"]
    used = {
        value
        for path in (ROOT / "playbooks").rglob("*.yml")
        for value in re.findall(r"\S*wait_timeout }}", path.read_text())
    }
    assert used == {"_hf_wait_timeout }}"}
