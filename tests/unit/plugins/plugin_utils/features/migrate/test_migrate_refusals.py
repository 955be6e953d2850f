# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the reasons to refuse a migration, and of the protection of a cluster that it has stopped."""

from __future__ import annotations

import pathlib
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import ephemeral
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.migrate import record, rules
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.migrate.clusters import as_restore
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.run_inputs import RunInputs, old_inputs
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import first_error
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import OVERRIDES
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import run_inputs
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import state_of


def both(place: pathlib.Path, of_old: dict[str, t.Any] | None = None, **given: t.Any) -> tuple[RunInputs, RunInputs]:
    """Return the plans of an old and a new cluster that allow a migration, unless the arguments change that."""
    (place / "keys").touch()
    variables = {
        "holdfast_cluster_name": "legacy",
        "holdfast_home": f"{place}/old",
        "holdfast_shares_file": f"{place}/keys",
    }
    given = {"holdfast_home": f"{place}/new", "holdfast_migrate_from": "old", "holdfast_confirm": "legacy", **given}
    new = run_inputs(
        "migrate", hosts={"n1": {}, "o1": {**variables, **(of_old or {})}}, groups={"old": ["o1"]}, **given
    )
    return old_inputs(new), as_restore(new, old_inputs(new))


@pytest.mark.parametrize(
    ("of_old", "given", "error"),
    [
        ({}, {}, ""),
        ({}, {"holdfast_confirm": "", "check_mode": True}, ""),
        ({}, {"holdfast_confirm": ""}, "holdfast_confirm=legacy"),
        ({}, {"holdfast_confirm": "holdfast", "check_mode": True}, "holdfast_confirm=legacy"),
        ({"holdfast_cluster_name": "old one"}, {}, """'{"holdfast_confirm": "old one"}'"""),
        ({}, {"holdfast_migrate_from": "holdfast"}, "share hosts"),
        ({}, {"ansible_limit": "n1"}, "without --limit"),
        ({}, {"holdfast_remove": "n9"}, "and holdfast_remove"),
        ({"holdfast_remove": "o9"}, {}, "and holdfast_remove"),
        ({"holdfast_storage": "postgresql"}, {}, "needs Raft storage"),
        ({}, {"holdfast_storage": "postgresql"}, "needs Raft storage"),
        ({"holdfast_home": "/same"}, {"holdfast_home": "/same"}, "in the same place"),
        ({"holdfast_shares_file": "/same"}, {"holdfast_shares_file": "/same"}, "in the same place"),
        ({"holdfast_shares_command": "keys"}, {}, "must be in a file"),
    ],
)
def test_the_inventory_is_checked(
    tmp_path: pathlib.Path, of_old: dict[str, t.Any], given: dict[str, t.Any], error: str
) -> None:
    for overrides in ({}, OVERRIDES):
        message = rules.inventory_error(*both(tmp_path, of_old, **given, **overrides))
        assert error in message if error else not message


def test_encrypted_keys_are_not_replaced_by_plain_ones(tmp_path: pathlib.Path) -> None:
    (tmp_path / "encrypted").write_text("$ANSIBLE_VAULT;1.1;AES256\n00")
    assert "cannot be encrypted" in rules.inventory_error(*both(tmp_path, holdfast_shares_file=f"{tmp_path}/encrypted"))


@pytest.mark.parametrize("file", ["old/out-of-service", "new/out-of-service"])
def test_the_record_must_outlast_the_run(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch, file: str) -> None:
    monkeypatch.setattr(
        ephemeral, "loss_error", lambda path: "it is in a container" if path == f"{tmp_path}/{file}" else ""
    )
    assert "it is in a container" in rules.inventory_error(*both(tmp_path))
    assert rules.inventory_error(*both(tmp_path, holdfast_allow_ephemeral=True)) == ""


@pytest.mark.parametrize("allowed", [False, True])
def test_the_keys_must_outlast_the_run(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch, allowed: bool) -> None:
    monkeypatch.setattr(
        ephemeral,
        "loss_reason",
        lambda path, is_key=False: (
            f"{path} would be written in a container" if path == f"{tmp_path}/new/secrets/init.json" else ""
        ),
    )
    assert "init.json would be written" in rules.inventory_error(*both(tmp_path, holdfast_allow_ephemeral=allowed))


@pytest.mark.parametrize(
    ("stage", "back", "marks", "error"),
    [
        ("none", False, {}, ""),
        ("none", True, {}, "nothing to undo"),
        ("done", True, {"old": "run"}, ""),
        ("none", False, {"old": "earlier"}, "Another migration"),
        ("stopped", True, {}, "cannot return to it"),
        ("done", True, {}, "cannot return to it"),
        ("done", True, {"old": "run", "new": "later"}, "Another migration"),
        ("returning", True, {"new": "run"}, ""),
        ("returned", True, {"new": "run"}, ""),
        ("returned", False, {"new": "run"}, "build it again"),
    ],
)
def test_a_run_must_fit_the_record(
    tmp_path: pathlib.Path, stage: record.Stage, back: bool, marks: dict[str, str], error: str
) -> None:
    for home, run_id in marks.items():
        record.write(f"{tmp_path}/{home}/out-of-service", run_id)
    progress = record.Record(stage, "run", f"{tmp_path}/old")
    for overrides in ({}, OVERRIDES):
        message = rules.record_error(progress, back, *both(tmp_path, **overrides))
        assert error in message if error else not message


@pytest.mark.parametrize(
    ("seen", "error"),
    [
        ({"unreachable": True, "msg": "no route"}, "no route"),
        ({"installed": False}, "holdfast_service"),
        ({"installed": True, "last_index": 0}, "has no data"),
    ],
)
def test_every_server_must_be_found(tmp_path: pathlib.Path, seen: dict[str, t.Any], error: str) -> None:
    assert error in rules.host_error(both(tmp_path, {"_hf_data": seen})[0])


def test_a_damaged_log_does_not_hide_a_server(tmp_path: pathlib.Path) -> None:
    assert (
        rules.host_error(
            both(tmp_path, {"_hf_data": {"installed": True, "last_index": 0, "damage": "a bad checksum"}})[0]
        )
        == ""
    )


def test_a_member_outside_the_inventory_is_refused(tmp_path: pathlib.Path) -> None:
    assert "could not be stopped" in rules.cluster_error(
        both(tmp_path)[0], state_of({"members": [{"node_id": "o1"}, {"node_id": "o2"}]})
    )


@pytest.mark.parametrize(
    "playbook",
    [
        "build",
        "grow",
        "upgrade",
        "rotate_certificates",
        "rolling_restart",
        "rekey",
        "unseal",
        "restore",
        "recover_quorum",
    ],
)
def test_no_playbook_starts_a_cluster_that_is_out_of_service(tmp_path: pathlib.Path, playbook: str) -> None:
    (tmp_path / "out-of-service").touch()
    assert "out of service" in first_error(run_inputs(playbook, holdfast_home=str(tmp_path)))
