# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of what a restore does about the snapshot's audit devices, and about another product's snapshot."""

from __future__ import annotations

import base64
import gzip
import json
import os

import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import TimedOut
from ansible_collections.holdfast.raft.plugins.module_utils._base.products import HOLDFAST, OPENBAO, VAULT
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.audit import devices_in
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.shamir import combine
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot import audit, completion
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import archive, record
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_raft_snapshot_compatibility import (
    restore,
    untouched,
)

FILE = {"type": "file", "options": {"file_path": "/log/a"}}
KEPT = {**FILE, "declare": False}
FROM_API, FROM_BLOCK = ({**FILE, "path": "file/", "table": table} for table in ("audit", "audit-config"))


def state(seal, *entries):
    """Return a state with these devices, encrypted as OpenBao does it."""

    def encrypted(name, key, value):
        iv = os.urandom(12)
        return record(name, b"\0\0\0\1\2" + iv + AESGCM(key).encrypt(iv, value, name.encode()))

    unseal_key = combine([base64.b64decode(share) for share in seal.shares])
    root_key = base64.b64decode(json.loads(AESGCM(unseal_key).decrypt(seal.blob[2:14], seal.blob[14:], None))[0])
    key = os.urandom(32)
    keyring = json.dumps({"Keys": [{"Term": 1, "Value": base64.b64encode(key).decode()}]}).encode()
    table = b"G" + gzip.compress(json.dumps({"entries": entries or None}).encode())
    return seal.state() + encrypted("core/keyring", root_key, keyring) + encrypted("core/audit", key, table)


@pytest.mark.parametrize("check", [True, False], ids=["check", "run"])
def test_a_conflict_is_refused_before_the_upload(lab, tmp_path, check):
    cluster, path, keys = lab.cluster("n1"), tmp_path / "a.snap", tmp_path / "init.json"
    path.write_bytes(archive(state(cluster.seal, FROM_API), cluster.key_id))
    keys.write_text(json.dumps({"keys_base64": cluster.shares}))
    for source in ({"shares": cluster.shares}, {"cluster_shares_file": str(keys)}):
        with pytest.raises(ModuleFailed, match=r"was enabled through the API.*declare: false.*Nothing was sent"):
            restore(lab, cluster, path, check, audit_devices=[FILE], **source)
    assert untouched(cluster, path)
    assert restore(lab, cluster, path, check, audit_devices=[KEPT], cluster_shares_file=str(keys))["changed"]


@pytest.mark.parametrize(
    ("has_keys", "entries", "named"), [(False, [], True), (True, [FROM_API], True), (True, [], False)]
)
def test_a_timeout_names_the_likely_cause(lab, tmp_path, monkeypatch, has_keys, entries, named):
    def time_out(*_arguments):
        raise TimedOut("no leader serves requests yet")

    cluster, path = lab.cluster("n1"), tmp_path / "a.snap"
    path.write_bytes(archive(state(cluster.seal, *entries), cluster.key_id))
    monkeypatch.setattr(completion.Completion, "wait", time_out)
    with pytest.raises(
        ModuleFailed, match="no leader serves requests yet; the state before the restore is in"
    ) as failed:
        restore(lab, cluster, path, False, **({"shares": cluster.shares} if has_keys else {}))
    assert ("an audit device is the likely cause" in failed.value.result["msg"]) is named


@pytest.mark.parametrize(("layout", "other"), [("openbao", False), ("vault", True)])
def test_another_products_snapshot_is_reported(lab, tmp_path, layout, other):
    cluster, path = lab.cluster("n1"), tmp_path / "a.snap"
    path.write_bytes(archive(cluster.seal.state(layout), cluster.key_id))
    assert restore(lab, cluster, path, True)["other_product"] is other


@pytest.mark.parametrize(
    ("product", "stored", "wanted", "text"),
    [
        (OPENBAO, [FROM_BLOCK], [FILE], ""),
        (OPENBAO, [], [FILE], ""),
        (OPENBAO, [FROM_API], [KEPT], ""),
        (HOLDFAST, [FROM_API], [FILE], ""),
        (VAULT, [FROM_API], [FILE], ""),
        (OPENBAO, [FROM_API], [], "logs to /log. Every server must be able to write there"),
        (HOLDFAST, [FROM_BLOCK], [], "is removed, because the servers do not declare it"),
        (OPENBAO, [], [KEPT], "logs nothing after the restore: remove declare: false"),
        (VAULT, [], [FILE], "logs nothing after the restore: run the playbook build"),
    ],
)
def test_a_device_that_may_stop_logging_gets_a_warning(product, stored, wanted, text):
    found = "".join(audit.compare("a.snap", stored, devices_in(wanted), product))
    assert text in found if text else not found
