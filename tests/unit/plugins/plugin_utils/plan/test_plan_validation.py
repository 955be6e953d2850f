# SPDX-License-Identifier: GPL-3.0-or-later
"""Table-driven tests of the validation that each playbook does before contacting a server."""

from __future__ import annotations

import pathlib
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import first_error
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import OVERRIDES, expecting
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import Servers, run_inputs, run_step

SAME = {"a": {"holdfast_node_id": "x"}, "b": {"holdfast_node_id": "x"}}
ROTATE = {"holdfast_rotate_seal_key": "yes", "holdfast_seal": {"static": {}}}
STORED = {"holdfast_restore_from": "latest", "holdfast_snapshot_schedule": {"to": "/mnt/backups"}}
KEYS_IN_STATE = {"holdfast_state_dir": "/state", "holdfast_old_keys_dir": "/state/keys"}
ROWS: list[tuple[str, dict[str, t.Any], str]] = [
    ("build", {}, ""),
    ("build", {"limit": ["n1"]}, ""),
    ("build", {"hosts": SAME}, "a (holdfast_node_id x) and b (holdfast_node_id x)"),
    ("build", {"limit": ["n1"], "holdfast_pki_new_ca": "yes"}, "the play leaves out n2, n3"),
    ("build", {"holdfast_service": "vault"}, "holdfast_service=vault"),
    (
        "build",
        {"holdfast_seal": {"static": {}}, "holdfast_pgp_keys": "a.asc"},
        "with the playbook rekey and -e holdfast_pgp_keys",
    ),
    ("build", {"holdfast_seal": '{"static": {}}'}, ""),  # The role reports this error.
    ("rolling_restart", {"holdfast_service": "vault"}, ""),
    (
        "rolling_restart",
        {"holdfast_before_host": "/no/a.yml", "holdfast_after_host": "/no/b.yml"},
        "/no/a.yml and no file /no/b.yml",
    ),
    ("grow", {}, "prod/pki/ca.pem is not on this controller, so the cluster cannot be asked"),
    ("rotate_certificates", {"holdfast_ca_cert": "/c.pem"}, "are not made by this collection"),
    ("rotate_certificates", {}, "so there is nothing to rotate"),
    ("rekey", {"holdfast_service": "vault"}, ""),
    ("rekey", {**ROTATE, "holdfast_seal": {}}, "replaces only a key that build made"),
    ("rekey", {**ROTATE, "holdfast_seal": {"static": {"current_key": "k"}}}, "replaces only a key that build made"),
    ("rekey", {**ROTATE, "holdfast_seal": {"static": {"disabled": True}}}, "replaces only a key that build made"),
    ("rekey", {**ROTATE, "holdfast_storage": "postgresql"}, "Change the key by hand"),
    ("rekey", {**ROTATE, "limit": ["n1", "n2"]}, "this run leaves out n3"),
    ("rekey", {**ROTATE, "holdfast_remove": "n2"}, "this run leaves out n2"),
    ("rekey", ROTATE, "secrets/seal.key is not on this controller"),
    ("shrink", {"holdfast_remove": "n3"}, ""),
    ("shrink", {"holdfast_remove": "n8"}, "must name hosts of the inventory (not: n8)"),
    ("shrink", {"holdfast_remove": "n1 n2 n3"}, "leave at least one of the group holdfast"),
    (
        "shrink",
        {
            "hosts": {"n1": {}, "m1": {"holdfast_cluster_name": "other"}},
            "groups": {"others": ["m1"]},
            "holdfast_remove": "m1",
        },
        "m1: not of the cluster holdfast, whose group is holdfast, but of another one",
    ),
    ("restore", {}, "Name the file of a snapshot: -e holdfast_snapshot_file=FILE"),
    (
        "restore",
        {"holdfast_snapshot_file": "/no.snap"},
        "There is no file /no.snap on this controller; nothing was restored. Name",
    ),
    ("restore", {"holdfast_result_snapshot": __file__}, ""),
    ("restore", STORED, ""),
    ("restore", {**STORED, "holdfast_restore_from": ""}, "use -e holdfast_restore_from=latest"),
    (
        "restore",
        {**STORED, "holdfast_restore_from": "./yesterday.snap"},
        "must be latest, a time, the ID of a cluster or a history, or",
    ),
    ("restore", {**STORED, "holdfast_restore_from": "yesterday"}, ""),  # The refusal needs the stored names.
    ("restore", {**STORED, "holdfast_snapshot_schedule": False}, "needs the target in holdfast_snapshot_schedule"),
    ("restore", {**STORED, "holdfast_snapshot_file": __file__}, "Set only one of them"),
    ("restore", {**STORED, "holdfast_restore_shares_file": "/no.json"}, "There is no file /no.json"),
    (
        "restore",
        {"holdfast_snapshot_file": __file__, "holdfast_confirm": "other"},
        "This is the cluster holdfast, not other",
    ),
    ("clean", {}, "All data of the cluster holdfast would be lost; to confirm, set holdfast_clean=holdfast"),
    ("clean", {"holdfast_clean": 2026, "holdfast_cluster_name": "2026"}, ""),
    ("clean", {"holdfast_clean": "holdfast", "limit": ["n2"]}, "the play leaves out n1, n3; nothing was removed"),
    ("decommission", {"holdfast_clean": "holdfast"}, "would be gone for good"),
    ("decommission", {"holdfast_confirm": "holdfast"}, ""),
    (
        "decommission",
        {"holdfast_confirm": "holdfast", "holdfast_state_dir": "/home/ada"},
        "The snapshots in /home/ada/prod/snapshots/ would go with holdfast_state_dir",
    ),
    ("decommission", {"holdfast_confirm": "holdfast", "holdfast_state_dir": "/home/ada", "holdfast_backup": "no"}, ""),
    (
        "decommission",
        {"holdfast_confirm": "holdfast", "holdfast_state_dir": "/home/ada", "holdfast_snapshot_file": "/srv/a.snap"},
        "",
    ),
    ("decommission", {"holdfast_confirm": "other"}, "would be gone for good"),
    ("decommission", {"holdfast_confirm": True}, "would be gone for good"),
    ("decommission", {"holdfast_confirm": "holdfast", "holdfast_service": "vault"}, "holdfast_service=vault"),
    ("decommission", {"holdfast_confirm": "holdfast", **KEYS_IN_STATE}, "/state/keys would go with"),
    ("clean", {"holdfast_clean": "holdfast", **KEYS_IN_STATE}, "/state/keys would go with"),
    ("clean", {"holdfast_clean": "holdfast", **KEYS_IN_STATE, "holdfast_old_keys_dir": "/state-keys"}, ""),
    ("clean", {"holdfast_clean": "holdfast", "holdfast_service": "vault"}, "holdfast_service=vault"),
    ("clean", {"holdfast_clean": "other"}, "would be lost"),
    ("clean", {"holdfast_clean": True}, "would be lost"),
    ("clean", {"holdfast_confirm": "holdfast"}, "would be lost"),
    ("restore", {"holdfast_snapshot_file": __file__, "holdfast_confirm": "holdfast"}, ""),
    ("configure", {"holdfast_config_prune": "sys/policies/acl"}, "would delete everything below"),
    ("configure", {"holdfast_config_prune": "sys/policies/acl", "holdfast_config": []}, ""),
    ("status", {"hosts": {"a": {}}}, ""),
]


@pytest.mark.parametrize(("playbook", "given", "text"), ROWS)
def test_invalid_input_is_refused(playbook: str, given: dict[str, t.Any], text: str) -> None:
    found = first_error(run_inputs(playbook, **given))
    assert text in found
    assert bool(found) == bool(text)
    assert first_error(run_inputs(playbook, **given, **OVERRIDES)) == found


def test_earlier_snapshots_are_protected_without_a_last_one(tmp_path: pathlib.Path) -> None:
    paths = {"holdfast_state_dir": str(tmp_path.parent), "holdfast_snapshot_dir": str(tmp_path)}
    run = run_inputs("decommission", holdfast_confirm="holdfast", holdfast_backup=False, **paths, **OVERRIDES)
    assert f"The snapshots in {tmp_path}/ would go" in first_error(run)


def test_the_newest_snapshot_is_named(tmp_path: pathlib.Path) -> None:
    for name in ("holdfast-1.snap", "holdfast-2.snap", "other-3.snap"):
        (tmp_path / name).touch()
    assert first_error(run_inputs("restore", holdfast_snapshot_dir=str(tmp_path))).endswith(
        f"The newest here is {tmp_path}/holdfast-2.snap"
    )


def test_an_encrypted_seal_key_is_not_rotated_without_its_password(tmp_path: pathlib.Path) -> None:
    (tmp_path / "seal.key").write_text("00" * 32)
    assert not first_error(run_inputs("rekey", holdfast_secrets_dir=str(tmp_path), **ROTATE))
    (tmp_path / "seal.key").write_text("$ANSIBLE_VAULT;1.1;AES256\n00")
    assert "cannot be encrypted" in first_error(run_inputs("rekey", holdfast_secrets_dir=str(tmp_path), **ROTATE))


def test_a_build_without_the_password_of_its_token_is_refused(tmp_path: pathlib.Path) -> None:
    (tmp_path / "ca.pem").touch()
    (tmp_path / "init.json").write_text("$ANSIBLE_VAULT;1.1;AES256\n00")
    paths = {"holdfast_secrets_dir": str(tmp_path), "holdfast_pki_dir": str(tmp_path)}
    assert "cannot be decrypted" in first_error(run_inputs("build", **paths))
    assert not first_error(run_inputs("build", holdfast_token="s.other", **paths))


@pytest.mark.parametrize("playbook", ["clean", "decommission", "rebuild", "recover_quorum"])
def test_the_first_step_applies_the_rules(playbook: str) -> None:
    run = run_inputs(playbook, **OVERRIDES)
    with expecting("o confirm, set"):
        run_step(run, run.playbook.first_step, {}, Servers())
