# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of when a run reminds the operator to back up a file."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status import reminders, show
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import run_inputs
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import state_of

FILES = ("secrets/init.json", "pki/ca.key", "pki/ca.pem", "old-keys/first.keys.json", "old-keys/second.keys.json")
EVERYTHING = ["init.json", "ca.key", "old-keys"]


@pytest.fixture
def home(tmp_path):
    for name in FILES:
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(name)
    return tmp_path


def remind(home, succeeds=True, seal_type="shamir", cluster_id="a", has_new_keys=False, **variables):
    """Return the names that a run says to back up. Record them if it succeeds."""
    info = {"nodes": [{"initialized": True, "seal_type": seal_type, "cluster_id": cluster_id}]}
    due = show.due_reminders(run_inputs(holdfast_home=str(home), **variables), state_of(info), has_new_keys)
    if succeeds and due.fingerprints:
        run = run_inputs(holdfast_home=str(home), result={"fingerprints": due.fingerprints}, **variables)
        reminders.record(run, None, {})
    return [line.split()[2].rstrip(":").rpartition("/")[2] for line in due.lines]


def test_a_reminder_is_repeated_until_a_real_run_has_succeeded(home):
    assert remind(home, succeeds=False) == remind(home, check_mode=True) == remind(home) == EVERYTHING
    assert remind(home) == []


@pytest.mark.parametrize(
    ("name", "due"),
    [
        ("secrets/init.json", "init.json"),
        ("secrets/seal.key", "seal.key"),
        ("pki/ca.key", "ca.key"),
        ("pki/ca.pem", "ca.key"),
        ("pki/ca-next.key", "ca-next.key"),
        ("old-keys/third.keys.json", "old-keys"),
    ],
)
def test_only_a_new_or_changed_file_is_named(home, name, due):
    remind(home)
    (home / name).write_text("new")
    assert (remind(home), remind(home)) == ([due], [])


def test_keys_that_come_back_are_named_again(home):
    for content in ("first", "second", "first"):
        (home / "secrets/init.json").write_text(content)
        assert "init.json" in remind(home)


def test_deleting_an_old_key_needs_no_backup(home):
    remind(home)
    (home / "old-keys/first.keys.json").unlink()
    assert remind(home) == []


def test_the_hosts_own_certificates_are_named_again_only_for_a_new_host(home):
    def remind_of(*names):
        own_certificate = {"holdfast_node_listener_settings": {"tls_cert_file": "/tls.crt"}}
        return remind(home, hosts=dict.fromkeys(names, own_certificate), holdfast_pki=False)

    assert "tls.crt" in remind_of("n1", "n2", "n3")
    assert remind_of("n1", "n2") == []
    assert remind_of("n1", "n2", "n3") == ["tls.crt"]


def test_a_new_seal_changes_what_the_keys_are_for(home):
    remind(home)
    assert (remind(home, seal_type="transit"), remind(home, seal_type="transit")) == (["init.json", "the"], [])


def test_keys_that_a_command_stores_are_named_after_each_replacement(home):
    command = {"holdfast_shares_command": "store"}
    assert ("store" in remind(home, **command), remind(home, **command)) == (True, [])
    assert remind(home, has_new_keys=True, **command) == ["store"]
    (home / "old-keys/third.keys.json").write_text("replaced by a restore")
    assert remind(home, **command) == ["store", "old-keys"]
    assert remind(home, cluster_id="b", **command) == ["store"]


def test_everything_is_due_while_the_record_is_unusable(home):
    remind(home)
    record = home / "backup-reminders"
    record.write_bytes(b"\xff")
    assert remind(home) == EVERYTHING
    record.unlink()
    record.mkdir()
    assert remind(home) == remind(home) == EVERYTHING


def test_keys_that_are_encrypted_in_a_repository_get_no_reminder(home):
    for name in ("secrets/init.json", "pki/ca.key", "old-keys/first.keys.json"):
        (home / name).write_text("$ANSIBLE_VAULT;1.1;AES256\n3030\n")
    assert remind(home, succeeds=False) == EVERYTHING
    (home / ".git").mkdir()
    assert remind(home) == ["old-keys"]
