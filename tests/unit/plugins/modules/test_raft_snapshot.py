# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

import base64
import dataclasses
import fcntl
import gzip
import os
import pathlib
import stat
import time
import typing as t
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import ArchiveError, Stalled, Unreachable
from ansible_collections.holdfast.raft.plugins.module_utils._base.products import VAULT
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Node
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot import archive as snapshot_archive
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot import completion, overwriting
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.completion import Completion
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.restore import Restore
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Client, Settings
from ansible_collections.holdfast.raft.plugins.modules import raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeCluster, Lab
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import NAMES, Seal, archive, record
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import failing


def run(params: dict[str, t.Any], check: bool = False) -> dict[str, t.Any]:
    return run_module(raft_snapshot.main, {"wait_timeout": 15, **params}, check)


@pytest.fixture
def cluster(lab: Lab) -> FakeCluster:
    return lab.cluster("n1", "n2", "n3")


@pytest.fixture
def path(tmp_path: pathlib.Path) -> pathlib.Path:
    return tmp_path / "a.snap"


def test_saves_from_the_leader(lab: Lab, cluster: FakeCluster, path: pathlib.Path) -> None:
    wish = lab.params(cluster, url=[lab.nodes["n3"].url], path=str(path))
    assert run(wish, check=True)["changed"]
    assert not path.exists()
    result = run(wish)
    assert result["changed"]
    assert (result["index"], result["size"]) == (cluster.index, len(cluster.state))
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert ("GET", "sys/storage/raft/snapshot") in lab.nodes["n1"].requests
    assert os.listdir(path.parent) == ["a.snap"]


def test_the_same_state_is_no_change(lab: Lab, cluster: FakeCluster, path: pathlib.Path) -> None:
    run(lab.params(cluster, path=str(path)))
    before = path.stat()
    assert not run(lab.params(cluster, path=str(path)))["changed"]
    assert (path.stat().st_ino, path.stat().st_mtime_ns) == (before.st_ino, before.st_mtime_ns)
    cluster.state = b"another"
    assert run(lab.params(cluster, path=str(path)))["changed"]


def test_an_interrupted_download_keeps_the_old_file(lab: Lab, cluster: FakeCluster, path: pathlib.Path) -> None:
    run(lab.params(cluster, path=str(path)))
    before = path.read_bytes()
    cluster.state = b"another"
    lab.nodes["n1"].cut_download = True
    with pytest.raises(ModuleFailed, match=r"arrived damaged or incomplete.*save again") as failure:
        run(lab.params(cluster, path=str(path)))
    assert ".snapshot-" not in failure.value.result["msg"]
    assert path.read_bytes() == before
    assert os.listdir(path.parent) == ["a.snap"]


def test_a_full_disk_is_not_blamed_on_the_server(lab, cluster):
    client = completion.Client(lab.nodes["n1"].url, Settings(token=cluster.token, ca_cert=lab.params()["ca_cert"]))
    with open("/dev/full", "wb", buffering=0) as disk, pytest.raises(OSError, match="No space left"):
        client.download("sys/storage/raft/snapshot", disk.write)


def test_a_stalled_download_has_no_effect(monkeypatch):
    client = completion.Client("https://127.0.0.1:1", Settings())
    monkeypatch.setattr(client, "_send", mock.Mock(side_effect=Stalled(client.url)))
    with pytest.raises(Stalled, match=r"did not respond in time$"):
        client.download("sys/storage/raft/snapshot", len)


def test_a_save_deletes_only_old_files_of_killed_saves(lab, cluster, path):
    for name in (".snapshot-abcd_123", ".snapshot-notes.txt", ".snapshot-running1"):
        path.with_name(name).write_text("part")
        if "running" not in name:
            os.utime(path.with_name(name), (0, 0))
    run(lab.params(cluster, path=str(path)))
    assert sorted(os.listdir(path.parent)) == [".snapshot-notes.txt", ".snapshot-running1", "a.snap"]


@pytest.mark.parametrize("is_saved_meanwhile", [True, False])
def test_a_save_never_replaces_a_newer_snapshot(lab, cluster, path, monkeypatch, is_saved_meanwhile):
    cluster.index = 315
    run(lab.params(cluster, path=str(path)))
    newer = path.read_bytes()
    cluster.index, cluster.state = 313, cluster.state + record("logical/a", b"older")
    if is_saved_meanwhile:
        path.unlink()
        download = completion.Client.download
        monkeypatch.setattr(completion.Client, "download", lambda *args: (download(*args), path.write_bytes(newer)))
    result = run(lab.params(cluster, path=str(path)))
    assert (result["changed"], result["index"]) == ((False, 315) if is_saved_meanwhile else (True, 313))
    assert newer in [file.read_bytes() for file in path.parent.iterdir()]


@pytest.mark.parametrize(
    "start", [b"age-encryption.org/v1\n", b"$ANSIBLE_VAULT;1.1;AES256\n", b"Salted__", b"\x85\x02"]
)
def test_an_encrypted_snapshot_is_suspected(path, start):
    path.write_bytes(start + bytes(range(256)) * 4)
    with pytest.raises(ModuleFailed, match="if it is encrypted, decrypt it first"):
        run({"path": str(path), "state": "checked"})


@pytest.mark.parametrize("layout", ["openbao", "holdfast"])
def test_the_snapshot_of_another_cluster_is_not_replaced(
    lab: Lab, cluster: FakeCluster, path: pathlib.Path, layout: str
) -> None:
    """A workflow over two clusters may use one file name.

    A snapshot of the same cluster can be replaced, even after a rekey.
    """

    def state(origin: bytes, more: bytes) -> bytes:
        names = (*(name for name in NAMES[layout] if name != "core/cluster/local/info"), "core/keyring", "logical/x")
        return record("core/cluster/local/info", origin) + b"".join(record(name, more) for name in names)

    cluster.state = state(b"the first", b"monday")
    run(lab.params(cluster, path=str(path)))
    cluster.state = state(b"the first", b"tuesday")
    assert run(lab.params(cluster, path=str(path)))["changed"]
    before = path.read_bytes()
    cluster.state = state(b"another", b"tuesday")
    with pytest.raises(ModuleFailed, match=r"holds the state of another cluster.*nothing was saved.*=overwrite_file"):
        run(lab.params(cluster, path=str(path)))
    assert path.read_bytes() == before
    assert os.listdir(path.parent) == ["a.snap"]
    assert run(lab.params(cluster, path=str(path), force=True))["changed"]
    assert cluster.state in gzip.decompress(path.read_bytes())


@pytest.mark.parametrize("check", [True, False], ids=["check", "run"])
def test_nothing_is_saved_in_an_awx_container(
    lab: Lab, cluster: FakeCluster, path: pathlib.Path, monkeypatch: pytest.MonkeyPatch, check: bool
) -> None:
    """The snapshot would disappear with the job, although the job succeeded."""
    monkeypatch.setenv("AWX_PRIVATE_DATA_DIR", "/runner")
    wish = lab.params(cluster, path=str(path))
    with pytest.raises(
        ModuleFailed, match=r"a\.snap would be written inside an execution environment.*holdfast_allow_ephemeral"
    ):
        run(wish, check=check)
    assert not path.exists()
    assert run({**wish, "allow_ephemeral": True})["changed"]
    wish["state"] = "restored"
    with pytest.raises(ModuleFailed, match=r"inside an execution environment.*backup=false"):
        run(wish, check=check)
    assert sent(cluster) == []
    assert run({**wish, "backup": False}, check=check)["changed"]


def test_a_missing_directory_is_reported(lab: Lab, cluster: FakeCluster, tmp_path: pathlib.Path) -> None:
    for check in (True, False):
        with pytest.raises(ModuleFailed, match="no file can be created in"):
            run(lab.params(cluster, path=str(tmp_path / "absent" / "a.snap")), check=check)


def test_restores_a_snapshot(lab: Lab, cluster: FakeCluster, path: pathlib.Path) -> None:
    run(lab.params(cluster, path=str(path)))
    good, cluster.state = cluster.state, b"damaged by somebody"
    wish = lab.params(cluster, path=str(path), state="restored")
    assert run(wish, check=True)["changed"]
    assert cluster.state == b"damaged by somebody"
    result = run(wish)
    assert result["changed"]
    assert not result["foreign"]
    assert cluster.state == good


@pytest.mark.parametrize("change", [gzip.compress, gzip.decompress], ids=["gzipped again", "unpacked"])
def test_restores_a_snapshot_that_was_recompressed_in_transit(
    lab: Lab, cluster: FakeCluster, path: pathlib.Path, change: t.Callable[[bytes], bytes]
) -> None:
    run(lab.params(cluster, path=str(path)))
    path.write_bytes(change(path.read_bytes()))
    good, cluster.state = cluster.state, b"damaged by somebody"
    run(lab.params(cluster, path=str(path), state="restored", backup=False))
    assert cluster.state == good
    assert list(path.parent.glob(".snapshot-*")) == []


@pytest.mark.parametrize("state", ["saved", "restored"])
def test_check_mode_tries_the_token(lab: Lab, cluster: FakeCluster, path: pathlib.Path, state: str) -> None:
    run(lab.params(cluster, path=str(path)))
    with pytest.raises(ModuleFailed, match="permission denied") as caught:
        run({**lab.params(cluster, path=str(path), state=state), "token": "s.another"}, check=True)
    assert caught.value.result["status"] == 403


@pytest.mark.parametrize(("state", "needed"), [("saved", "read"), ("restored", "update")])
def test_a_token_is_checked_for_the_permission_that_the_operation_needs(
    lab: Lab, cluster: FakeCluster, path: pathlib.Path, state: str, needed: str
) -> None:
    """Reading the membership proves nothing: a snapshot token may lack that permission, and a status token has it."""
    run(lab.params(cluster, path=str(path)))
    wish = lab.params(cluster, path=str(path), state=state)
    for allowed in ([needed], []):  # Without the default policy, the token cannot query its capabilities.
        cluster.capabilities = allowed
        assert run(wish, check=True)["changed"]
    cluster.capabilities = ["list"]
    with pytest.raises(ModuleFailed, match=f"no policy of this token allows to {needed} sys/storage/raft/snapshot"):
        run(wish, check=True)
    if state == "restored":
        with pytest.raises(ModuleFailed, match="no policy of this token"):
            run(wish)
        assert [file.name for file in path.parent.iterdir()] == [path.name], "the present state was saved for nothing"


def test_a_directory_as_path_is_refused(lab: Lab, cluster: FakeCluster, tmp_path: pathlib.Path) -> None:
    with pytest.raises(ModuleFailed, match="is a directory"):
        run(lab.params(cluster, path=str(tmp_path)), check=True)


def test_an_invalid_snapshot_is_not_sent(lab: Lab, cluster: FakeCluster, path: pathlib.Path) -> None:
    run(lab.params(cluster, path=str(path)))
    for content in (b"", b"garbage", path.read_bytes()[:-1]):
        path.write_bytes(content)
        with pytest.raises(ModuleFailed, match="snapshot"):
            run(lab.params(cluster, path=str(path), state="restored", force=True))
    assert "snapshot" not in cluster.calls


@pytest.fixture
def foreign(lab: Lab, cluster: FakeCluster, path: pathlib.Path) -> FakeCluster:
    """Create another cluster, save its snapshot to `path`, and return the cluster."""
    other = lab.cluster("m1")
    run(lab.params(other, path=str(path)))
    return other


def sent(*clusters: FakeCluster) -> list[str]:
    return [call for cluster in clusters for call in cluster.calls if call.startswith("snapshot")]


def backups(path: pathlib.Path) -> list[pathlib.Path]:
    return sorted(path.parent.glob("before-restore-*.snap"))


def test_another_clusters_snapshot_needs_force_and_shares(
    lab: Lab, cluster: FakeCluster, foreign: FakeCluster, path: pathlib.Path
) -> None:
    before = cluster.state
    with pytest.raises(
        ModuleFailed, match=r"Give the snapshot's keys with shares_file .* With the module, also set force"
    ):
        run(lab.params(cluster, path=str(path), state="restored"))
    with pytest.raises(ModuleFailed, match="holdfast_override=missing_keys and holdfast_leave_sealed=true"):
        run(lab.params(cluster, path=str(path), state="restored", leave_sealed=True))
    with pytest.raises(ModuleFailed, match="Give the unseal keys of the cluster that the snapshot came from"):
        run(lab.params(cluster, path=str(path), state="restored", force=True))
    assert cluster.state == before
    assert not lab.nodes["n1"].sealed
    assert "snapshot-force" not in cluster.calls


@pytest.mark.parametrize("slow", [0, 2])
def test_another_clusters_snapshot_is_restored_and_unsealed(
    lab: Lab, cluster: FakeCluster, foreign: FakeCluster, path: pathlib.Path, slow: int
) -> None:
    """A server rejects the snapshot's keys until it has the snapshot's state, so the module retries them."""
    lab.nodes["n2"].after_force_unsealable = slow
    before = cluster.state
    shares = [base64.b64decode(share).hex() for share in foreign.shares[:1]] + foreign.shares
    result = run(lab.params(cluster, path=str(path), state="restored", force=True, shares=shares))
    assert result["foreign"]
    assert cluster.state == foreign.state
    assert [node.sealed for node in lab.nodes.values()] == [False] * 4
    assert backups(path) == [pathlib.Path(result["backup_file"])]
    assert stat.S_IMODE(backups(path)[0].stat().st_mode) == 0o600
    assert before in gzip.decompress(backups(path)[0].read_bytes())


def test_a_server_that_seals_a_second_time_is_unsealed_again(
    lab: Lab, cluster: FakeCluster, foreign: FakeCluster, path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    leader, is_open = lab.nodes[cluster.leader], Completion._open
    pending = [leader]

    def open_and_seal(self: Completion, url: str, patient: bool = True) -> None:
        is_open(self, url, patient)
        if url == leader.url and pending:
            pending.pop().sealed = True

    monkeypatch.setattr(Completion, "_open", open_and_seal)
    run(lab.params(cluster, path=str(path), state="restored", force=True, shares=foreign.shares))
    assert not pending
    assert [node.sealed for node in lab.nodes.values()] == [False] * 4


def reporting(monkeypatch: pytest.MonkeyPatch, change: t.Callable[[Node], Node]) -> None:
    """Make the fake servers Vault, and let `change` alter the status that a restore reads."""
    finish, read = Completion.wait, completion.try_node

    def finish_as_vault(self: Completion, leader: completion.Client) -> completion.Outcome:
        nodes = [dataclasses.replace(node, product=VAULT.name) for node in self.job.before.nodes]
        before = dataclasses.replace(self.job.before, product=VAULT, nodes=nodes)
        self.job = dataclasses.replace(self.job, before=before)
        monkeypatch.setattr(completion, "try_node", lambda client: change(read(client)))
        monkeypatch.setattr(
            completion,
            "read_nodes",
            lambda urls, settings: [change(read(completion.Client(url, settings))) for url in urls],
        )
        return finish(self, leader)

    monkeypatch.setattr(Completion, "wait", finish_as_vault)


@pytest.mark.parametrize(
    ("state", "key", "advice"),
    [
        ("no cluster ID", "restart", "restart the server"),
        ("no status", "restart", "restart the server"),
        ("old data", "rejoin", "let it join again"),
    ],
)
def test_a_follower_that_the_restore_has_not_reached_is_named(
    lab, cluster, foreign, path, monkeypatch, state, key, advice
):
    slow, own = lab.nodes["n2"].url, cluster.cluster_id
    error_of_openbao = (
        f"{slow}/v1/sys/seal-status answered 500: decryption failed: cipher: message authentication failed"
    )

    def change(node: Node) -> Node:
        if node.url != slow or cluster.cluster_id == own:
            return node
        if state == "no status":
            return Node(url=slow, error=error_of_openbao)
        return dataclasses.replace(node, sealed=False, cluster_id=own if state == "old data" else "")

    reporting(monkeypatch, change)
    monkeypatch.setattr(completion.stalls, "FOLLOWER_WAIT_S", 0.1)
    with pytest.raises(ModuleFailed, match=f"is restored, but {slow} .*{advice}") as caught:
        run(lab.params(cluster, path=str(path), state="restored", force=True, take_over=True, shares=foreign.shares))
    assert (caught.value.result["opened"], caught.value.result[key]) == (True, [slow])
    assert [lab.nodes[name].sealed for name in ("n1", "n3")] == [False, False]


@pytest.mark.parametrize("is_restored", [True, False])
def test_a_timeout_with_auto_unseal_says_whose_recovery_keys_are_valid(
    lab, cluster, foreign, path, monkeypatch, is_restored
):
    slow, cluster_id = lab.nodes["n2"].url, foreign.cluster_id if is_restored else cluster.cluster_id
    reporting(monkeypatch, lambda node: dataclasses.replace(node, sealed=node.url == slow, cluster_id=cluster_id))
    finish = Completion.wait

    def finish_with_auto_unseal(self: Completion, leader: completion.Client) -> completion.Outcome:
        self.foreign = False
        self.job = dataclasses.replace(self.job, waiter=completion.Waiter(0.3))
        monkeypatch.setattr(Restore, "other_recovery_keys", True)
        return finish(self, leader)

    monkeypatch.setattr(Completion, "wait", finish_with_auto_unseal)
    with pytest.raises(ModuleFailed, match=f"{slow} is sealed") as caught:
        run(lab.params(cluster, path=str(path), state="restored", force=True, take_over=True, shares=foreign.shares))
    assert caught.value.result.get("opened", False) is is_restored


@pytest.mark.parametrize("of_another_cluster", [True, False])
def test_a_vault_that_hangs_after_the_upload_is_named(lab, cluster, foreign, path, monkeypatch, of_another_cluster):
    if not of_another_cluster:
        run(lab.params(cluster, path=str(path), force=True))
    index = cluster.index
    reporting(
        monkeypatch, lambda node: node if cluster.index == index else Node(node.url, error="no response", silent=True)
    )
    monkeypatch.setattr(completion.stalls, "SILENCE_S", 0.1)
    shares = foreign.shares if of_another_cluster else []
    with pytest.raises(ModuleFailed, match="Vault is in a deadlock") as caught:
        run(lab.params(cluster, path=str(path), state="restored", force=True, take_over=True, shares=shares))
    assert "opened" not in caught.value.result


def test_a_leader_that_seals_itself_during_a_restore_is_named(lab, cluster, path, monkeypatch):
    run(lab.params(cluster, path=str(path)))
    leader = lab.nodes[cluster.leader].url
    reporting(monkeypatch, lambda node: dataclasses.replace(node, sealed=node.url == leader))

    monkeypatch.setattr(Restore, "audit_advice", lambda _job: "Check the audit devices")
    with pytest.raises(ModuleFailed, match=f"^{leader} is sealed, probably.*restore again.*Check the audit devices"):
        run(lab.params(cluster, path=str(path), state="restored", wait_timeout=5))


def test_a_restore_does_not_wait_for_a_removed_server_that_still_runs(lab, cluster, path, monkeypatch, warnings):
    run(lab.params(cluster, path=str(path)))
    lab.nodes["n2"].removed = True
    removed = lab.nodes["n2"].url
    reporting(monkeypatch, lambda node: dataclasses.replace(node, applied_index=1) if node.url == removed else node)
    assert run(lab.params(cluster, path=str(path), state="restored", wait_timeout=5))["changed"]
    assert f"{removed} was removed from the cluster, and does not get the restored data" in warnings


def test_a_vault_that_has_removed_itself_is_named(lab, cluster, path, monkeypatch):
    run(lab.params(cluster, path=str(path)))
    standby = lab.nodes["n2"].url
    reporting(
        monkeypatch, lambda node: dataclasses.replace(node, sealed=True, removed=True) if node.url == standby else node
    )
    with pytest.raises(
        ModuleFailed, match=f"^Vault has marked {standby} as removed.*the state before the restore is in"
    ):
        run(lab.params(cluster, path=str(path), state="restored"))


def test_a_restore_that_starts_late_is_waited_for(
    lab: Lab, cluster: FakeCluster, foreign: FakeCluster, path: pathlib.Path
) -> None:
    """The leader still serves requests just after it has accepted the snapshot.

    That does not mean that it stays unsealed.
    """
    cluster.restore_delay = 0.7
    run(lab.params(cluster, path=str(path), state="restored", force=True, shares=foreign.shares))
    assert cluster.state == foreign.state
    assert [node.sealed for node in lab.nodes.values()] == [False] * 4


@pytest.mark.parametrize("check", [True, False], ids=["check", "run"])
@pytest.mark.parametrize(
    ("given", "text"),
    [
        (lambda own, other: own, "the unseal keys given do not open"),
        (lambda own, other: other[:2], "needs 3 different unseal keys and 2 were given"),
        (lambda own, other: other[:2] + other[:1], "needs 3 different unseal keys and 2 were given"),
        (lambda own, other: [*other[:2], own[0]], "the unseal keys given do not open"),
        (lambda own, other: [*other[:2], other[2][:-8]], "number 3 of the unseal keys given is not a share"),
        (lambda own, other: ["wcBMA3hF==", *other], "number 1 of the unseal keys given is not a share"),
    ],
    ids=["the own ones", "too few", "one twice", "one of another", "a cut one", "PGP"],
)
@pytest.mark.parametrize("force", [True, False], ids=["force", "normal"])
def test_shares_are_tried_before_anything_is_sent(
    lab: Lab,
    cluster: FakeCluster,
    foreign: FakeCluster,
    path: pathlib.Path,
    given: t.Any,
    text: str,
    force: bool,
    check: bool,
) -> None:
    shares = given(cluster.shares, foreign.shares)
    wish = lab.params(cluster, path=str(path), state="restored", force=force, shares=shares)
    with pytest.raises(ModuleFailed, match=text) as caught:
        run(wish, check=check)
    assert "shares_file" in str(caught.value)
    assert "holdfast_restore_shares_file" in str(caught.value)
    assert not any(share in str(caught.value) for share in shares)
    assert sent(cluster) == []
    assert backups(path) == []


def test_a_single_unseal_key_works(lab: Lab, cluster: FakeCluster, path: pathlib.Path) -> None:
    """A single share is the key itself, without the trailing coordinate byte."""
    other = lab.cluster("m1")
    other.__init__(1, 1)  # type: ignore[misc]
    path.write_bytes(archive(other.state, other.key_id))
    wish = lab.params(cluster, path=str(path), state="restored", force=True)
    with pytest.raises(ModuleFailed, match="do not open"):
        run({**wish, "shares": FakeCluster(1, 1).shares})
    assert run({**wish, "shares": other.shares})["foreign"]


def test_different_key_counts_are_reported_before_anything_is_sent(
    lab: Lab, cluster: FakeCluster, path: pathlib.Path
) -> None:
    path.write_bytes(archive(Seal.make(3, 2).state(), "another"))
    with pytest.raises(ModuleFailed, match="was saved from a cluster with other unseal keys"):
        run(lab.params(cluster, path=str(path), state="restored"), check=True)
    assert sent(cluster) == []


def test_leave_sealed_restores_without_unsealing(
    lab: Lab, cluster: FakeCluster, foreign: FakeCluster, path: pathlib.Path
) -> None:
    result = run(lab.params(cluster, path=str(path), state="restored", force=True, leave_sealed=True))
    assert result["foreign"]
    assert cluster.state == foreign.state
    assert lab.nodes["n1"].sealed
    assert backups(path)


def test_the_state_before_a_restore_is_kept(lab: Lab, cluster: FakeCluster, path: pathlib.Path) -> None:
    """This also applies to a snapshot of the same cluster."""
    path.write_bytes(archive(cluster.state, cluster.key_id))
    before = cluster.state
    result = run(lab.params(cluster, path=str(path), state="restored"))
    assert not result["foreign"]
    assert before in gzip.decompress(pathlib.Path(result["backup_file"]).read_bytes())
    assert run(lab.params(cluster, path=str(path), state="restored", backup=False))["backup_file"] == ""


def test_a_failed_backup_prevents_the_restore(
    lab: Lab, cluster: FakeCluster, foreign: FakeCluster, path: pathlib.Path
) -> None:
    lab.nodes["n1"].cut_download = True
    before = cluster.state
    wish = lab.params(cluster, path=str(path), state="restored", force=True, shares=foreign.shares)
    with pytest.raises(
        ModuleFailed, match=r"could not be saved before the restore.*nothing was restored.*holdfast_backup=false"
    ):
        run(wish)
    with pytest.raises(ModuleFailed, match="no file can be created in /absent"):
        run({**wish, "backup_dir": "/absent"}, check=True)
    assert cluster.state == before
    assert sent(cluster) == []
    assert run({**wish, "backup": False})["backup_file"] == ""
    assert cluster.state == foreign.state


def test_a_leader_that_refuses_proven_shares_is_not_waited_for(
    lab: Lab, cluster: FakeCluster, foreign: FakeCluster, path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """OpenBao keeps its old seal configuration until it is restarted."""
    monkeypatch.setattr(completion, "KEY_RELOAD_TIMEOUT_S", 0.3)
    lab.nodes["n1"].after_force_unsealable = 10**6
    with pytest.raises(ModuleFailed, match=r"restart that server.*the state before the restore is in") as caught:
        run(lab.params(cluster, path=str(path), state="restored", force=True, shares=foreign.shares, wait_timeout=600))
    assert caught.value.result["backup_file"] == str(backups(path)[0])


def test_openbao_asks_for_the_old_number_of_shares_until_it_is_restarted(
    lab: Lab, cluster: FakeCluster, path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """This is reported immediately, and keys that the server cannot accept are not sent."""
    other = lab.cluster("m1")
    other.__init__(3, 2)  # type: ignore[misc]
    path.write_bytes(archive(other.state, other.key_id))
    node = lab.nodes["n1"]
    status = node.seal_status
    monkeypatch.setattr(node, "seal_status", lambda: {**status(), "t": 3, "n": 5})
    with pytest.raises(
        ModuleFailed, match=r"go on asking for 3 of 5 shares, and the snapshot needs 2 of 3\. Restart every server"
    ):
        run(lab.params(cluster, path=str(path), state="restored", force=True, shares=other.shares, wait_timeout=600))
    assert ("PUT", "sys/unseal") not in node.requests


def test_a_follower_that_keeps_rejecting_the_keys_is_reported(
    lab: Lab, cluster: FakeCluster, foreign: FakeCluster, path: pathlib.Path
) -> None:
    lab.nodes["n2"].after_force_unsealable = 10**6
    with pytest.raises(ModuleFailed, match=rf"{lab.nodes['n2'].url} refused the unseal keys") as caught:
        run(lab.params(cluster, path=str(path), state="restored", force=True, shares=foreign.shares, wait_timeout=2))
    assert caught.value.result["backup_file"]


LAYOUTS = [
    ("openbao", False, ""),
    ("vault", False, ""),
    ("none", False, "cannot be identified as a snapshot of holdfast, OpenBao or Vault"),
    ("none", True, "cannot be identified as a snapshot of holdfast, OpenBao or Vault"),
    ("holdfast", True, ""),
    ("openbao", True, "is a snapshot of OpenBao or Vault, and .* is a holdfast node"),
    ("vault", True, "is a snapshot of OpenBao or Vault, and .* is a holdfast node"),
    ("holdfast", False, "is a snapshot of holdfast, and .* is not a holdfast node"),
]


@pytest.mark.parametrize("check", [True, False], ids=["check", "run"])
@pytest.mark.parametrize("limited", [True, False], ids=["limited", "root"])
@pytest.mark.parametrize(("layout", "holdfast", "text"), LAYOUTS)
def test_a_snapshot_is_restored_only_into_a_compatible_product(
    lab: Lab,
    cluster: FakeCluster,
    path: pathlib.Path,
    monkeypatch: pytest.MonkeyPatch,
    layout: str,
    holdfast: bool,
    text: str,
    limited: bool,
    check: bool,
) -> None:
    cluster.holdfast = holdfast
    if limited:  # a token that may not read snapshot-status
        node = lab.nodes["n1"]
        answer = node.answer
        monkeypatch.setattr(
            node,
            "answer",
            lambda m, p, t, r: (403, ["denied"]) if p.endswith("snapshot-status") else answer(m, p, t, r),
        )
    other = lab.cluster("m1")
    other.state = other.seal.state(layout)
    path.write_bytes(archive(other.state, other.key_id))
    for forced in ({"force": True, "shares": other.shares}, {}) if text else ({"force": True, "shares": other.shares},):
        wish = lab.params(cluster, path=str(path), state="restored", **forced)
        if not text:
            assert run(wish, check=check)["changed"]
            continue
        with pytest.raises(ModuleFailed, match=text):
            run(wish, check=check)
        assert sent(cluster) == []
        assert backups(path) == []


def test_a_missing_file_is_reported_before_any_request(lab: Lab, cluster: FakeCluster, path: pathlib.Path) -> None:
    with pytest.raises(ModuleFailed, match=r"does not exist .*nothing was restored"):
        run(lab.params(cluster, path=str(path), state="restored"))
    assert lab.nodes["n1"].requests == []


def test_auto_unseal_needs_no_shares(lab: Lab, cluster: FakeCluster, path: pathlib.Path) -> None:
    lab.nodes["n1"].seal_type = "awskms"
    path.write_bytes(archive(cluster.seal.state(kind="awskms"), cluster.key_id))
    assert run(lab.params(cluster, path=str(path), state="restored"))["changed"]


@pytest.mark.parametrize(
    ("state", "text"),
    [
        (b"", "contains no core/seal-config"),
        (b"state", "state.bin cannot be read"),
        (record("core/seal-config", b"{}"), "impossible numbers of shares"),
        (record("core/seal-config", b"[]"), "a core/seal-config that cannot be read"),
        (Seal.make(5, 3).state()[:-1], "state.bin cannot be read"),
    ],
)
def test_a_snapshot_that_cannot_be_unsealed_is_refused(
    lab: Lab, cluster: FakeCluster, path: pathlib.Path, state: bytes, text: str
) -> None:
    path.write_bytes(archive(state, cluster.key_id))
    with pytest.raises(ModuleFailed, match=text):
        run(lab.params(cluster, path=str(path), state="restored"))
    assert sent(cluster) == []


def test_force_is_not_used_where_it_is_not_needed(lab: Lab, cluster: FakeCluster, path: pathlib.Path) -> None:
    run(lab.params(cluster, path=str(path)))
    result = run(lab.params(cluster, path=str(path), state="restored", force=True))
    assert not result["foreign"]
    assert "snapshot-force" not in cluster.calls
    assert backups(path) == [pathlib.Path(result["backup_file"])]


@pytest.mark.parametrize("leader", ["n1", "n3"])
def test_a_restore_completes_despite_concurrent_writes(
    lab: Lab, cluster: FakeCluster, path: pathlib.Path, monkeypatch: pytest.MonkeyPatch, leader: str
) -> None:
    """With concurrent writes, no server ever matches the leader's latest index.

    A leader change must not matter either.
    """
    run(lab.params(cluster, path=str(path)))
    cluster.leader = leader
    asked: list[str] = []

    def busy(node: t.Any, answer: t.Callable[[], dict[str, t.Any]]) -> dict[str, t.Any]:
        cluster.index += 3
        asked.append(node.node_id)
        if "snapshot" in cluster.calls and len(asked) > 20:
            cluster.leader = "n2"
        return {**answer(), "raft_applied_index": cluster.index - (0 if node.leads else 20)}

    for node in lab.nodes.values():
        monkeypatch.setattr(node, "leader", lambda node=node, answer=node.leader: busy(node, answer))
    assert run(lab.params(cluster, path=str(path), state="restored", backup=False))["changed"]


@pytest.mark.parametrize("leave_sealed", [False, True])
def test_restoring_a_snapshot_from_before_a_rekey_warns_about_the_keys(
    lab: Lab, cluster: FakeCluster, path: pathlib.Path, warnings: list[str], leave_sealed: bool
) -> None:
    """The restore seals no server, so the module must not wait for that. It reports which keys are now valid."""
    run(lab.params(cluster, path=str(path)))
    before, old, cluster.state = cluster.state, cluster.replace_shares(), b"later"
    given = {"leave_sealed": True} if leave_sealed else {"shares": old}
    result = run(lab.params(cluster, path=str(path), state="restored", force=True, **given))
    assert result["foreign"]
    assert cluster.state == before
    assert not any(node.sealed for node in lab.nodes.values())
    assert [
        text for text in warnings if "the unseal keys of the snapshot are the valid ones from now on" in text
    ] == warnings


def test_a_server_that_stays_sealed_is_reported(
    lab: Lab, cluster: FakeCluster, path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    run(lab.params(cluster, path=str(path)))
    snapshot = lab.nodes["n1"]._snapshot

    def seals_itself(update: bool, force: bool, raw: bytes) -> t.Any:
        lab.nodes["n2"].sealed = update
        return snapshot(update, force, raw)

    monkeypatch.setattr(lab.nodes["n1"], "_snapshot", seals_itself)
    with pytest.raises(ModuleFailed, match=rf"restored state.*{lab.nodes['n2'].url} is sealed"):
        run(lab.params(cluster, path=str(path), state="restored", wait_timeout=1))


def test_an_upload_timeout_names_the_server_setting(
    lab: Lab, cluster: FakeCluster, path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """OpenBao and Vault end a request after 30 seconds."""
    run(lab.params(cluster, path=str(path)))
    monkeypatch.setattr(
        lab.nodes["n1"], "_snapshot", lambda update, force, raw: (500, ["read tcp 127.0.0.1:8200: i/o timeout"])
    )
    with pytest.raises(ModuleFailed, match=r"i/o timeout.*http_read_timeout"):
        run(lab.params(cluster, path=str(path), state="restored", backup=False))


@pytest.mark.parametrize(
    ("sent", "message"),
    [
        (200_000, r"0\.2 of 0\.4 MB were sent in 30 s, and nothing was restored.*http_read_timeout: \d+s"),
        (-1, r"unknown whether the restore began.*http_read_timeout: \d+s.*sent the snapshot \(not confirmed\)"),
    ],
)
def test_a_connection_that_ends_a_slow_upload_names_the_server_setting(
    lab: Lab, cluster: FakeCluster, path: pathlib.Path, monkeypatch: pytest.MonkeyPatch, sent: int, message: str
) -> None:
    """Real servers close the connection while the client is still sending."""

    def upload(_client: Client, _path: str, stream: t.BinaryIO, timeout: float) -> None:
        stream.read(sent)
        lab.clock.sleep(30)
        raise Unreachable("no TLS connection: EOF occurred in violation of protocol")

    cluster.state += record("logical/x/z", os.urandom(400_000))
    run(lab.params(cluster, path=str(path)))
    monkeypatch.setattr(Client, "upload", upload)
    with pytest.raises(ModuleFailed, match=message):
        run(lab.params(cluster, path=str(path), state="restored", backup=False))


def test_special_files_and_symlinks_are_never_replaced(lab: Lab, cluster: FakeCluster, tmp_path: pathlib.Path) -> None:
    """For example, /dev/null must not be replaced by a snapshot."""
    os.mkfifo(tmp_path / "pipe")
    (tmp_path / "link").symlink_to("target.snap")
    for name in ("pipe", "link", ""):
        with pytest.raises(ModuleFailed, match="name the regular file in which to save the snapshot"):
            run(lab.params(cluster, path=str(tmp_path / name) if name else ""))
    assert stat.S_ISFIFO((tmp_path / "pipe").lstat().st_mode)
    assert sorted(os.listdir(tmp_path)) == ["link", "pipe"]
    with pytest.raises(ArchiveError):
        overwriting.check_target("a\0b")


def test_an_empty_key_does_not_mask_the_error_message(lab: Lab, cluster: FakeCluster, path: pathlib.Path) -> None:
    """Masking an empty string would affect every character of the message."""
    path.write_bytes(b"none")
    with pytest.raises(ModuleFailed, match="not a complete snapshot"):
        run(lab.params(cluster, path=str(path), state="restored", shares=["abc", ""]))


# The run's token

NOW = int(time.time())


@pytest.fixture
def dated(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make snapshots appear one day old."""
    check = snapshot_archive.check
    monkeypatch.setattr(snapshot_archive, "check", lambda *given: dataclasses.replace(check(*given), made=NOW - 86400))


@pytest.mark.usefixtures("dated")
@pytest.mark.parametrize(
    ("about", "refused"),
    [
        ({"creation_time": NOW - 3600}, "was made at"),
        ({"creation_time": NOW - 90000, "period": 3600, "creation_ttl": 3600}, "had to be renewed since"),
        ({"creation_time": NOW - 90000}, ""),
        ({"creation_time": NOW - 90000, "period": 172800, "creation_ttl": 172800}, ""),
        ({"creation_time": NOW - 3600, "type": "batch"}, ""),
        ({}, ""),  # The token may not look itself up.
    ],
)
def test_a_token_that_is_newer_than_the_snapshot_is_refused(
    lab: Lab, cluster: FakeCluster, path: pathlib.Path, about: dict[str, t.Any], refused: str
) -> None:
    """The restore would invalidate the token, so the operator could not undo it."""
    run(lab.params(cluster, path=str(path)))
    cluster.about_token = about
    wish = lab.params(cluster, path=str(path), state="restored")
    if refused:
        with pytest.raises(ModuleFailed, match=refused):
            run(wish)
        assert sent(cluster) == []
        assert backups(path) == []
    assert run({**wish, "force": bool(refused)})["changed"]


@pytest.mark.usefixtures("dated")
@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"force": True}, ""),
        ({"allow_newer_token": True}, ""),
        ({"force": True, "leave_sealed": True, "allow_newer_token": False}, "holdfast_override=newer_token"),
    ],
)
def test_a_newer_token_has_its_own_override(lab, cluster, path, override_notices, options, error):
    run(lab.params(cluster, path=str(path)))
    cluster.about_token = {"creation_time": NOW - 3600}
    with failing(error):
        run(lab.params(cluster, path=str(path), state="restored", **options))
    assert ["newer_token" in notice for notice in override_notices] == ([] if error else [True])


@pytest.mark.usefixtures("dated", "foreign")
def test_an_earlier_clusters_snapshot_is_refused_for_its_keys_and_not_for_the_token(lab, cluster, path):
    cluster.state = record("core/cluster/local/info", b"a new cluster") + cluster.state
    cluster.about_token = {"creation_time": NOW - 3600}
    with pytest.raises(ModuleFailed, match="was saved from a cluster with other unseal keys"):
        run(lab.params(cluster, path=str(path), state="restored"))
    assert sent(cluster) == []


def test_a_token_is_renewed_when_it_is_used(lab: Lab, cluster: FakeCluster, path: pathlib.Path) -> None:
    """Otherwise scheduled jobs would fail with 403 once the token's TTL has passed."""
    wish = lab.params(cluster, path=str(path))
    for left, renewed in ((100, 0), (90, 1), (100, 1)):
        cluster.about_token = {"renewable": True, "period": 3600, "creation_ttl": 100, "ttl": left}
        run(wish)
        assert sum(node.requests.count(("PUT", "auth/token/renew-self")) for node in lab.nodes.values()) == renewed
    # So is a login's token, which has no period.
    cluster.about_token = {"renewable": True, "creation_ttl": 100, "ttl": 40}
    run(wish)
    assert sum(node.requests.count(("PUT", "auth/token/renew-self")) for node in lab.nodes.values()) == 2


def test_shares_are_tried_without_a_server(lab: Lab, cluster: FakeCluster, path: pathlib.Path) -> None:
    run(lab.params(cluster, path=str(path)))
    lab.stop()
    wish = lab.params(cluster, path=str(path), state="checked")
    assert not run({**wish, "shares": cluster.shares})["changed"]
    for shares, text in ((Seal.make(5, 3).shares, "do not open"), ([], "3 different unseal keys and 0 were given")):
        with pytest.raises(ModuleFailed, match=text):
            run({**wish, "shares": shares})
    path.unlink()
    run({**wish, "shares": cluster.shares}, check=True)
    with pytest.raises(ModuleFailed, match="there are no unseal keys"):
        run({**wish, "shares_file": str(path)}, check=True)


@pytest.mark.parametrize("source", ["shares_file", "shares_command"])
def test_a_check_falls_back_to_the_keys_of_the_cluster(
    cluster: FakeCluster, foreign: FakeCluster, path: pathlib.Path, source: str
) -> None:
    keys = path.with_name("keys")
    value = str(keys) if source == "shares_file" else ["sh", "-c", f"cat '{keys}'"]
    options = {"path": str(path), "state": "checked", f"cluster_{source}": value}
    assert not run({**options, "path": f"{path}.missing"}, check=True)["changed"]
    keys.write_text("\n".join(foreign.shares))
    assert run(options)["seal_type"] == "shamir"
    keys.write_text("\n".join(cluster.shares))
    with pytest.raises(ModuleFailed, match="keys"):
        run(options)
    assert run({**options, "shares": foreign.shares})["seal_type"] == "shamir"


def test_a_repeated_restore_advises_another_token(
    lab: Lab, cluster: FakeCluster, foreign: FakeCluster, path: pathlib.Path
) -> None:
    options = lab.params(cluster, path=str(path), state="restored", force=True, shares=foreign.shares)
    run(options)
    with pytest.raises(ModuleFailed, match=r"403.*Use another token.*the request used the token") as caught:
        run(options)
    assert "backup=false" not in str(caught.value)


@pytest.mark.parametrize(("state", "file_count"), [("saved", 1), ("restored", 2)])
def test_a_snapshot_that_another_task_saves_meanwhile_stays(
    lab: Lab, cluster: FakeCluster, path: pathlib.Path, monkeypatch: pytest.MonkeyPatch, state: str, file_count: int
) -> None:
    run(lab.params(cluster, path=str(path)))
    target = path.parent / "backups" / "b.snap"
    target.parent.mkdir()
    download = Client.download

    def download_slowly(*arguments: t.Any, **options: t.Any) -> t.Any:
        if os.listdir(target.parent):  # The temporary file shows that this download is saved.
            os.link(path, target)
        return download(*arguments, **options)

    monkeypatch.setattr(Client, "download", download_slowly)
    options = lab.params(cluster, state=state, backup_dir=str(target.parent), backup_name=target.name)
    run({**options, "path": str(target if state == "saved" else path)})
    assert target.samefile(path)
    assert len(os.listdir(target.parent)) == file_count


def test_a_directory_that_stays_locked_does_not_prevent_a_save(
    lab: Lab, cluster: FakeCluster, path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(overwriting, "LOCK_TIMEOUT_S", 0)
    descriptor = os.open(path.parent, os.O_RDONLY)
    with overwriting.locking_directory_of(str(path)):
        with pytest.raises(BlockingIOError):
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        assert run(lab.params(cluster, path=str(path)))["changed"]
    fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    os.close(descriptor)


@pytest.mark.parametrize("shares", [[], [""]])
def test_the_keys_of_the_cluster_do_not_hide_an_empty_list_of_keys(
    foreign: FakeCluster, path: pathlib.Path, shares: list[str]
) -> None:
    keys = path.with_name("keys")
    keys.write_text("\n".join(foreign.shares))
    with pytest.raises(ModuleFailed, match="0 were given"):
        run({"path": str(path), "state": "checked", "shares": shares, "cluster_shares_file": str(keys)})


def test_a_check_that_cannot_test_keys_does_not_need_those_of_the_cluster(path: pathlib.Path) -> None:
    """Old versions of Vault did not store the root key."""
    seal = b'{"type": "shamir", "secret_shares": 5, "secret_threshold": 3}'
    path.write_bytes(archive(record("core/seal-config", seal), "old"))
    options = {"path": str(path), "state": "checked", "cluster_shares_file": f"{path}.missing"}
    assert run(options)["seal_type"] == "shamir"
