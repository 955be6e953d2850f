# SPDX-License-Identifier: GPL-3.0-or-later
"""Tables of the states in which raft_rekey must leave the valid keys in place. tests/servers has real rekeys."""

from __future__ import annotations

import json

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster import module_base
from ansible_collections.holdfast.raft.plugins.modules import raft_rekey
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeNode
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import Seal
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import failing

BASE = "sys/rotate/root"
OTHER_KEYS = Seal.make(5, 3).shares
OVERRIDES = {"force": True, "allow_ephemeral": True}


class Rekeying:
    """A leader with the endpoints of a rekey, and its key file."""

    def __init__(self, lab, directory):
        self.lab = lab
        self.cluster = lab.cluster("n1")
        self.leader = lab.nodes["n1"]
        self.leader.routed = self.respond
        self.directory = directory
        self.key_file = directory / "init.json"
        self.store(self.cluster.shares)
        self.nonce = ""
        self.submitted = []
        self.new_keys = Seal.make(5, 3).shares
        self.last_status = 200  # That of the response with which the new keys take effect.

    def store(self, keys, name="init.json"):
        (self.directory / name).write_text(json.dumps({"keys_base64": keys}))

    def respond(self, update, path, body, raw):
        if not path.startswith("sys/rotate"):
            return FakeNode.routed(self.leader, update, path, body, raw)
        if "key" in body:
            return self.submit(body["key"], verifies=path.endswith("/verify"))
        if update and self.nonce:
            return 400, ["rotation already in progress"]
        if body:
            self.nonce = "own-run1" if update else ""
            self.submitted = []
        return 200, {"data": {"started": bool(self.nonce), "nonce": self.nonce}}

    def submit(self, key, verifies):
        if key not in (self.new_keys if verifies else self.cluster.shares):
            return 400, ["invalid key"]
        self.submitted.append(key)
        if len(self.submitted) < self.cluster.threshold:
            return 200, {"data": {"complete": False}}
        self.submitted = []
        if verifies:
            self.cluster.shares = self.new_keys
            self.nonce = ""
            return self.last_status, {"data": {"complete": True}}
        return 200, {"data": {"complete": True, "keys": [], "keys_base64": self.new_keys, "verification_nonce": "v"}}

    def run(self, error, **options):
        """Run the module. Unless it fails with `error`, the cluster and the file must have new keys."""
        old_keys = self.cluster.shares
        old_stored_keys = keys_in(self.key_file)
        options = {"shares_file": str(self.key_file), "backup_dir": str(self.directory), **options}
        with failing(error):
            result = run_module(raft_rekey.main, self.lab.params(self.cluster, **options))
        if error:
            assert (self.cluster.shares, keys_in(self.key_file)) == (old_keys, old_stored_keys)
        else:
            assert self.cluster.shares == keys_in(self.key_file) == self.new_keys
            assert keys_in(self.directory / result["former_shares_file"]) == old_keys


def keys_in(path):
    return json.loads(path.read_text())["keys_base64"]


@pytest.fixture
def rekeying(lab, tmp_path):
    return Rekeying(lab, tmp_path)


@pytest.mark.parametrize(
    ("stored", "backup", "error"),
    [
        ("valid", "", ""),
        ("other", "valid", ""),  # An interrupted run has stored keys that never took effect.
        ("other", "", "does not accept the key shares"),
        ("other", "other", "does not accept the key shares"),
        ("too few", "", "does not accept the key shares"),
        ("encrypted", "valid", "has no unseal keys that can be used"),
    ],
)
def test_a_rekey_needs_the_valid_keys(rekeying, stored, backup, error):
    valid = rekeying.cluster.shares
    keys = {"valid": valid, "other": OTHER_KEYS, "too few": valid[:2], "encrypted": ["wcBM" + "A" * 400]}
    rekeying.store(keys[stored])
    if backup:
        rekeying.store(keys[backup], "before-rekey-20260101T000000Z-earlier1.keys.json")
    rekeying.run(error, **OVERRIDES)
    assert not rekeying.nonce


@pytest.mark.parametrize(
    ("nonce", "options", "error"),
    [("earlier1", {}, ""), ("someone1", {"allow_ephemeral": True}, "someone else"), ("someone1", {"force": True}, "")],
)
def test_only_force_cancels_the_rekey_of_someone_else(rekeying, nonce, options, error):
    rekeying.store(rekeying.cluster.shares, "before-rekey-20260101T000000Z-earlier1.keys.json")
    rekeying.nonce = nonce
    rekeying.run(error, **options)
    assert rekeying.nonce == (nonce if error else "")


@pytest.mark.parametrize(("endpoint", "status"), [("init", 500), ("update", 502), ("verify", 400), ("verify", 502)])
def test_a_failed_request_leaves_the_old_keys(rekeying, endpoint, status):
    rekeying.leader.responses[f"{BASE}/{endpoint}"] = (status, ["it broke"])
    rekeying.run("it broke", **OVERRIDES)
    assert not rekeying.nonce


def test_the_new_keys_stay_if_only_the_last_response_is_lost(rekeying):
    rekeying.last_status = 0
    rekeying.run("")


def test_keys_that_cannot_be_read_back_never_take_effect(rekeying):
    command = ["sh", "-c", f'if [ "$0" = read ]; then cat {rekeying.key_file}; else cat > /dev/null; fi']
    rekeying.run("did not return the data", shares_file=None, shares_command=command, **OVERRIDES)


def test_the_old_keys_must_be_saved(rekeying):
    rekeying.run("cannot be written", backup_dir=f"{rekeying.key_file}/below", **OVERRIDES)
    assert not rekeying.nonce


@pytest.mark.parametrize("path", [f"{BASE}/init", f"{BASE}/update", "sys/rotate"])
def test_the_token_needs_every_permission_before_the_first_change(rekeying, path):
    rekeying.cluster.denied.add(path)
    rekeying.run(f"no policy of this token allows .* {path}", **OVERRIDES)


def test_keys_that_end_with_the_job_need_allow_ephemeral(rekeying, monkeypatch):
    monkeypatch.setenv("AWX_PRIVATE_DATA_DIR", "/runner")
    rekeying.run("init.json would be written inside an execution environment", force=True)
    rekeying.run("inside an execution environment", force=True, shares_file=None, shares_command=["true"])
    rekeying.run("", allow_ephemeral=True)


def test_vault_cannot_rotate_only_its_root_key(rekeying):
    rekeying.cluster.vault = True
    rekeying.leader.seal_type = "transit"
    rekeying.run("Vault cannot replace only its root key", rotate_root_key=True, **OVERRIDES)


def test_the_new_keys_are_masked(rekeying, monkeypatch):
    masked = set()
    monkeypatch.setattr(module_base, "register_secrets", masked.update)
    rekeying.run("")
    assert masked >= set(rekeying.new_keys)


def test_a_data_key_that_was_not_rotated_fails_the_task(rekeying):
    def respond(update, path, body, raw):
        return (400, ["no rotation"]) if path == "sys/rotate" else rekeying.respond(update, path, body, raw)

    rekeying.leader.routed = respond
    options = {"shares_file": str(rekeying.key_file), "backup_dir": str(rekeying.directory)}
    with pytest.raises(ModuleFailed, match=r"are valid, but the data key was not rotated: .*no rotation"):
        run_module(raft_rekey.main, rekeying.lab.params(rekeying.cluster, **options))
    assert json.loads(rekeying.key_file.read_text())["keys_base64"] == rekeying.new_keys
