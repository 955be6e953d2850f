# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that saving a snapshot loses no other file."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import overrides, symptoms
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot import overwriting
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.saving import described
from ansible_collections.holdfast.raft.plugins.modules import raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import archive, record


@pytest.fixture
def cluster(lab):
    cluster = lab.cluster("n1")
    cluster.state = record("core/cluster/local/info", b"here") + cluster.state
    return cluster


@pytest.fixture
def warnings(monkeypatch):
    texts = []
    monkeypatch.setattr(overwriting, "warn", texts.append)
    return texts


@pytest.mark.parametrize("force", [False, True])
@pytest.mark.parametrize(
    "option",
    [
        "token_file",
        "token_command",
        "shares_file",
        "shares_command",
        "cluster_shares_file",
        "seal_key_file",
        "ca_cert",
        "ca_path",
        "client_cert",
        "client_key",
    ],
)
def test_the_tasks_own_files_are_refused(tmp_path, option, force):
    path = tmp_path / "init.json"
    path.write_text("the only copy")
    link = tmp_path / "0a1b2c3d.0"
    link.symlink_to(path)
    value = str(tmp_path if option == "ca_path" else link)
    if option.endswith("command"):
        value = ["cat", value]
    options = {"url": "https://127.0.0.1:1", "path": str(path), "force": force, option: value}
    for check in (True, False):
        with pytest.raises(ModuleFailed, match=f"also used by the option {option},"):
            run_module(raft_snapshot.main, options, check)
    assert path.read_text() == "the only copy"


@pytest.mark.parametrize(
    ("content", "force", "is_kept"),
    [
        ("text", False, True),
        ("truncated", False, True),
        ("unknown origin", False, True),
        ("empty", False, False),
        ("older", False, False),
        ("text", True, False),
    ],
)
def test_an_unrecognised_file_is_moved_aside(lab, cluster, tmp_path, warnings, content, force, is_kept):
    older = archive(cluster.state + record("deleted", b"since"), cluster.key_id, 5)
    old_bytes = {
        "text": b"notes",
        "truncated": older[:100],
        "unknown origin": archive(b"unreadable", cluster.key_id, 5),
        "empty": b"",
        "older": older,
    }[content]
    path = tmp_path / "a.snap"
    path.write_bytes(old_bytes)
    assert run_module(raft_snapshot.main, lab.params(cluster, path=str(path), force=force))["changed"]
    assert described(str(path)).index == cluster.index
    moved = list(tmp_path.glob("a.snap.replaced-*"))
    assert [file.read_bytes() for file in moved] == ([old_bytes] if is_kept else [])
    assert len(warnings) == (1 if force else len(moved))
    assert any("overwrite_file was overridden" in warning for warning in warnings) is force
    assert all(str(file) in warnings[0] for file in moved)


@pytest.mark.parametrize("lead", [-1, 1000])
def test_another_clusters_snapshot_stays_in_place_whatever_its_index(lab, cluster, tmp_path, lead):
    foreign = archive(record("core/cluster/local/info", b"elsewhere"), "other keys", cluster.index + lead)
    path = tmp_path / "a.snap"
    path.write_bytes(foreign)
    with pytest.raises(ModuleFailed) as failure:
        run_module(raft_snapshot.main, lab.params(cluster, path=str(path)))
    assert symptoms.of_result(failure.value.result) == [overrides.OVERWRITE_FILE.symptom]
    assert {file: file.read_bytes() for file in tmp_path.iterdir()} == {path: foreign}


def test_the_file_stays_unless_a_snapshot_is_saved(lab, cluster, tmp_path, warnings):
    path = tmp_path / "notes"
    path.write_text("notes")
    options = lab.params(cluster, path=str(path))
    run_module(raft_snapshot.main, options, check=True)
    assert "a real run moves it aside" in warnings[0]
    lab.nodes["n1"].cut_download = True
    with pytest.raises(ModuleFailed, match="arrived damaged or incomplete"):
        run_module(raft_snapshot.main, options)
    assert [file.read_text() for file in tmp_path.iterdir()] == ["notes"]
