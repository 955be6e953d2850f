# SPDX-License-Identifier: GPL-3.0-or-later
"""Tables of the keys, origins and tokens with which raft_snapshot refuses a snapshot."""

from __future__ import annotations

import itertools
import json
import shutil
import types
from unittest import mock

import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import ApiError, Refused
from ansible_collections.holdfast.raft.plugins.module_utils._base.products import HOLDFAST, OPENBAO, VAULT
from ansible_collections.holdfast.raft.plugins.module_utils._base.server_texts import FOREIGN_SNAPSHOT
from ansible_collections.holdfast.raft.plugins.module_utils._base.waiter import Waiter
from ansible_collections.holdfast.raft.plugins.module_utils._cluster import token
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Node
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.key_sources import seal_key_from_file
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot import (
    compatibility,
    conversion,
    metadata,
    overwriting,
    restore,
)
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.destination import Destination
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.keys import StoredKeys
from ansible_collections.holdfast.raft.plugins.modules import raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import NAMES, archive, record, varint
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import expecting

URL = "https://n1:8200"
SHARE = "01" * 32
OTHER_SHARE = "02" * 32
OVERRIDES = ("force", "leave_sealed", "take_over")
OTHER_RECOVERY_KEYS = "with other recovery keys"
NOT_OURS = "is not known to come from the cluster"


@pytest.fixture(scope="module")
def secrets(tmp_path_factory):
    """Provide a directory with seal keys. A restore does not know foreign.key."""
    directory = tmp_path_factory.mktemp("secrets")
    (directory / "old").mkdir()
    for name in ("seal.key", "previous.seal.key", "old/a.seal.key", "foreign.key"):
        (directory / name).write_text(name.encode().hex().zfill(64))
    return directory


def encrypted(key, value):
    blob = bytes(12) + AESGCM(key).encrypt(bytes(12), value, None)
    return b"\x0a" + varint(len(blob)) + blob


def state(secrets, product=HOLDFAST, seal="static", key_file="seal.key", share=SHARE, origin=b"ours"):
    """Return the state of a cluster whose only unseal key or recovery key is `share`."""
    key = bytes.fromhex(share) if seal == "shamir" else seal_key_from_file(str(secrets / key_file))
    values = {
        **{name.encode(): b"" for name in NAMES[product.name.lower()]},
        metadata.SEAL_CONFIG: json.dumps({"type": seal, "secret_shares": 1, "secret_threshold": 1}).encode(),
        metadata.ROOT_KEY: encrypted(key, b"root key"),
        metadata.RECOVERY_KEY: encrypted(key, bytes.fromhex(share)),
        metadata.ORIGIN: origin,
    }
    return b"".join(record(name.decode(), value) for name, value in values.items())


def contents(secrets, **facts):
    parsed = metadata.SnapshotContents("a.snap")
    parsed.feed(state(secrets, **facts))
    return parsed


def restores(secrets, snapshot, shares, before=None):
    """Yield each combination of the overrides, with a restore that has it."""
    path = secrets / "a.snap"
    path.touch()
    key_file = str(secrets / "seal.key") if snapshot.seal_type == "static" else ""
    keys = StoredKeys(snapshot, key_file, [str(secrets / "old"), str(secrets)])
    for values in itertools.product((False, True), repeat=len(OVERRIDES)):
        options = dict(zip(OVERRIDES, values))
        options.update(given_shares=shares, waiter=Waiter(0), contents=snapshot, keys=keys)
        job = restore.Restore(None, before or Destination(Node(URL), HOLDFAST), str(path), str(path), **options)
        yield set(itertools.compress(OVERRIDES, values)), job


REKEYED = {"share": OTHER_SHARE}
FOREIGN = {**REKEYED, "origin": b"theirs"}
BY_HAND = {"force", "leave_sealed"}
TAKE_OVER = {"take_over"}
ON_OPENBAO = {"product": OPENBAO}
SHAMIR = {"seal": "shamir"}
TRANSIT = {"seal": "transit"}
# The cluster, how the snapshot differs, the given keys, the error, and each set of overrides that lifts it.
SNAPSHOTS = {
    "its own": ({}, {}, [], "", []),
    "its own, on OpenBao": (ON_OPENBAO, {}, [], "", []),
    "the previous seal key": ({}, {"key_file": "previous.seal.key"}, [], "", []),
    "a retired seal key": ({}, {"key_file": "old/a.seal.key"}, [SHARE], "an earlier seal key", []),
    "an unknown seal key": ({}, {"key_file": "foreign.key"}, [], OTHER_RECOVERY_KEYS, [BY_HAND]),
    "another type of seal": ({}, TRANSIT, [SHARE], "with the seal transit", []),
    "another product": ({}, ON_OPENBAO, [SHARE], "is a holdfast node", []),
    "OpenBao's, on Vault": ({"product": VAULT}, ON_OPENBAO, [], "cannot read its mount tables", []),
    "Vault's, on OpenBao": (ON_OPENBAO, {"product": VAULT}, [], "", []),
    "wrong recovery keys": ({}, {}, [OTHER_SHARE], "recovery keys given are not those", []),
    "before a rekey": ({}, REKEYED, [], OTHER_RECOVERY_KEYS, [BY_HAND]),
    "before a rekey, with its keys": ({}, REKEYED, [OTHER_SHARE], "", []),
    "before a rekey, with the new keys": ({}, REKEYED, [SHARE], "recovery keys given are not those", []),
    "recovery keys that cannot be tried": (TRANSIT, REKEYED, [OTHER_SHARE], "", []),
    "another cluster's": ({}, FOREIGN, [], OTHER_RECOVERY_KEYS, [BY_HAND, TAKE_OVER]),
    "another cluster's, with transit": (TRANSIT, FOREIGN, [], OTHER_RECOVERY_KEYS, [BY_HAND, TAKE_OVER]),
    "another cluster's, with its keys": ({}, FOREIGN, [OTHER_SHARE], "", []),
    "another cluster's seal key": (
        {},
        {**FOREIGN, "key_file": "old/a.seal.key"},
        [],
        "another key of static",
        [BY_HAND, TAKE_OVER],
    ),
    "another OpenBao's": (ON_OPENBAO, FOREIGN, [OTHER_SHARE], NOT_OURS, [TAKE_OVER]),
    "the cluster's origin is unknown": ({**ON_OPENBAO, "origin": b""}, {"origin": b"ours"}, [], NOT_OURS, [TAKE_OVER]),
    "the snapshot's origin is unknown": (ON_OPENBAO, {"origin": b""}, [], "", []),
    "both origins are unknown": ({"origin": b""}, REKEYED, [], OTHER_RECOVERY_KEYS, [BY_HAND, TAKE_OVER]),
    "wrong unseal keys": (SHAMIR, REKEYED, [SHARE], "do not open", []),
}


@pytest.fixture
def cluster(secrets):
    """Provide a function that returns what a cluster reports."""

    def prepare(is_readable=True, threshold=1, shares=1, **facts):
        present = contents(secrets, **facts)
        node = Node(URL, seal_type=present.seal_type, threshold=threshold, shares=shares)
        return Destination(node, present.product, present if is_readable else None)

    return prepare


@pytest.mark.parametrize("case", SNAPSHOTS)
def test_which_snapshot_may_be_sent(secrets, cluster, case):
    facts, differences, shares, error, remedies = SNAPSHOTS[case]
    before = cluster(**facts)
    for overrides, job in restores(secrets, contents(secrets, **{**facts, **differences}), shares, before):
        is_lifted = any(remedy <= overrides for remedy in remedies)
        with expecting("" if is_lifted else error):
            job.examine()


@pytest.mark.parametrize("origin", [b"ours", b"theirs"])
@pytest.mark.parametrize(
    ("key_file", "error"),
    [
        ("seal.key", ""),
        ("previous.seal.key", ""),
        ("old/a.seal.key", "previous.seal.key"),
        ("foreign.key", "previous.seal.key"),
    ],
)
def test_a_dry_run_refuses_a_seal_key_that_the_servers_lack(secrets, cluster, origin, key_file, error):
    for _overrides, job in restores(secrets, contents(secrets, key_file=key_file, origin=origin), [SHARE], cluster()):
        with expecting(error):
            assert job.predict_seal_key() == []


@pytest.mark.parametrize(("key_file", "is_in_place"), [("previous.seal.key", True), ("foreign.key", False)])
def test_a_key_that_is_in_place_is_not_asked_for_again(secrets, cluster, key_file, is_in_place):
    upload = mock.Mock(side_effect=ApiError("rejected", 400, URL, [FOREIGN_SNAPSHOT]))
    _overrides, job = next(restores(secrets, contents(secrets, key_file=key_file), [SHARE], cluster()))
    with pytest.raises(Refused) as refusal:
        job.send(types.SimpleNamespace(url=URL, upload=upload, settings=types.SimpleNamespace(timeout=1)))
    assert (str(secrets / key_file) in str(refusal.value)) == is_in_place
    assert ("copy it" in str(refusal.value)) != is_in_place


@pytest.mark.parametrize("origin", [b"ours", b"theirs"])
def test_a_dry_run_says_if_it_cannot_try_the_seal(secrets, cluster, origin):
    _overrides, job = next(restores(secrets, contents(secrets, **TRANSIT, origin=origin), [], cluster(**TRANSIT)))
    assert bool(job.predict_seal_key()) == (origin == b"theirs")


@pytest.mark.parametrize(
    ("product", "version", "warns"), [(VAULT, "1.19.0", True), (VAULT, "2.0.1", False), (OPENBAO, "2.0.0", False)]
)
def test_data_of_a_newer_version_gets_a_warning(secrets, product, version, warns):
    snapshot = contents(secrets, product=VAULT)
    snapshot.feed(record("core/versions/1.9.0", b"x") + record("core/versions/2.0.1", b"x"))
    before = Destination(Node(URL, product=product.name, version=version), product, contents(secrets))
    _overrides, job = next(restores(secrets, snapshot, [], before))
    assert ["Vault 2.0.1 has written" in warning for warning in job.examine()] == [True] * warns


def test_a_cluster_that_cannot_be_read_is_not_taken_for_the_origin(secrets, cluster):
    before = cluster(is_readable=False, **ON_OPENBAO)
    for overrides, job in restores(secrets, contents(secrets, **ON_OPENBAO), [], before):
        with expecting("" if "take_over" in overrides else NOT_OURS):
            (warning,) = job.examine()
            assert "were not compared" in warning


@pytest.mark.parametrize("counts", [{"threshold": 2}, {"shares": 2}])
def test_other_numbers_of_unseal_keys_need_both_overrides(secrets, cluster, counts):
    before = cluster(**SHAMIR, **counts)
    for overrides, job in restores(secrets, contents(secrets, **SHAMIR), [], before):
        with expecting("" if overrides >= BY_HAND else "with other unseal keys"):
            job.examine()


@pytest.mark.parametrize(
    ("seal", "shares", "response", "error", "remedies"),
    [
        ("shamir", [SHARE], FOREIGN_SNAPSHOT, "also set force", [{"force"}]),
        ("shamir", [], FOREIGN_SNAPSHOT, "with other unseal keys", [BY_HAND]),
        ("static", [SHARE], FOREIGN_SNAPSHOT, "even with force", []),
        ("shamir", [SHARE], "the disk is full", "the disk is full", []),
    ],
)
def test_when_a_rejected_snapshot_is_forced(secrets, seal, shares, response, error, remedies):
    for overrides, job in restores(secrets, contents(secrets, seal=seal), shares):
        upload = mock.Mock(side_effect=[ApiError(response, 400, URL, [response]), None])
        is_forced = any(remedy <= overrides for remedy in remedies)
        with expecting("" if is_forced else error):
            job.send(types.SimpleNamespace(url=URL, upload=upload, settings=types.SimpleNamespace(timeout=1)))
        assert upload.call_args.args[0].endswith("snapshot-force") == is_forced


@pytest.mark.parametrize(
    ("seal", "key_file", "force", "passes"),
    [
        ("static", "seal.key", False, True),
        ("static", "foreign.key", False, False),
        ("static", "foreign.key", True, False),
        ("static", "", False, True),
        ("transit", "foreign.key", False, True),
    ],
)
def test_a_seal_key_is_tried_without_a_server(secrets, seal, key_file, force, passes):
    path = secrets / "checked.snap"
    path.write_bytes(archive(state(secrets, seal=seal), "key"))
    options = {"path": str(path), "state": "checked", "force": force}
    if key_file:
        options["seal_key_file"] = str(secrets / key_file)
    for check_mode in (False, True):
        if passes:
            assert run_module(raft_snapshot.main, options, check_mode)["seal_type"] == seal
        else:
            with pytest.raises(ModuleFailed, match=r"foreign\.key does not open"):
                run_module(raft_snapshot.main, options, check_mode)


@pytest.mark.parametrize(
    ("lookup", "snapshot_time", "error"),
    [
        ({"creation_time": 100}, 100, ""),
        ({"creation_time": 101}, 100, "after this snapshot"),
        ({"creation_time": 101}, 0, ""),
        ({"period": 10**10}, 100, ""),
        ({"period": 10**10, "creation_ttl": 60}, 100, "had to be renewed"),
        ({}, 100, ""),
    ],
)
def test_which_token_survives_a_restore(lookup, snapshot_time, error):
    client = mock.Mock()
    client.get.return_value.data = lookup
    with expecting(error):
        token.check_survives_restore(client, "a.snap", snapshot_time)


@pytest.mark.parametrize(
    ("seal", "created", "error"),
    [
        ({}, 101, ""),
        ({"removed_from_cluster": False}, 100, ""),
        ({"removed_from_cluster": False}, 101, "after this snapshot"),
    ],
)
def test_only_holdfast_needs_a_batch_token_to_be_older_than_the_snapshot(seal, created, error):
    client = mock.Mock()
    client.get.return_value.data = {"creation_time": created, "type": "batch"}
    client.get.return_value.body = {"sealed": False, "commit_date": "", **seal}
    with expecting(error):
        token.check_survives_restore(client, "a.snap", 100)


def test_an_unknown_product_gets_no_snapshot(secrets):
    with expecting("does not say whether it is holdfast"):
        compatibility.check_product(contents(secrets), URL, None)


@pytest.mark.parametrize(
    ("options", "report", "error"),
    [
        ({"convert": True}, {}, ""),
        ({}, {}, "Or convert it"),
        ({"convert": True}, {"refusals": ["a key is unknown"]}, "was not converted"),
        ({"convert": True}, {"left_behind": [{"name": "a/", "what": "", "accepted": False}]}, "was not converted"),
        ({"leave_behind": ["a/"]}, {"left_behind": [{"name": "a/", "what": "", "accepted": True}]}, ""),
    ],
)
def test_a_conversion_needs_consent_to_each_loss(secrets, cluster, monkeypatch, options, report, error):
    path = secrets / "openbao.snap"
    path.write_bytes(archive(state(secrets, **ON_OPENBAO), "key"))

    def convert(_file, copy="", *_version, **_options):
        if copy:
            shutil.copy(path, copy)
        return report

    monkeypatch.setattr(conversion.Converter, "of", lambda *_arguments: mock.Mock(run=convert))
    monkeypatch.setattr(conversion, "try_node", mock.Mock(return_value=cluster().leader))
    monkeypatch.setattr(raft_snapshot.module_base, "cluster_of", lambda _module: mock.Mock(urls=[]))
    monkeypatch.setattr(raft_snapshot, "product_of", lambda _leader: HOLDFAST)
    monkeypatch.setattr(raft_snapshot, "_restore", mock.Mock(return_value={}))
    params = {"path": str(path), "convert": False, "leave_behind": [], **dict.fromkeys(OVERRIDES, True), **options}
    with expecting(error):
        raft_snapshot.restore(mock.Mock(params=params), str(path))
    assert raft_snapshot._restore.called == (not error)


@pytest.mark.parametrize(
    ("old", "new", "error", "is_moved"),
    [(b"a", b"a", "", False), (b"a", b"b", "another cluster", False), (b"a", b"", "", True), (b"", b"a", "", True)],
)
def test_only_a_snapshot_of_the_same_cluster_is_overwritten(secrets, monkeypatch, old, new, error, is_moved):
    monkeypatch.setattr(overwriting, "warn", mock.Mock())
    path = secrets / "saved.snap"
    path.write_bytes(b"old")
    with expecting(error):
        overwriting.protect(str(path), contents(secrets, origin=old), contents(secrets, origin=new))
    assert path.exists() != is_moved


def test_only_check_mode_accepts_a_missing_snapshot(secrets):
    options = {"path": str(secrets / "missing.snap"), "state": "checked", "force": True}
    assert not run_module(raft_snapshot.main, options, check=True)["changed"]
    with pytest.raises(ModuleFailed, match=r"missing\.snap"):
        run_module(raft_snapshot.main, options)


@pytest.mark.parametrize("is_holdfast", [True, False])
def test_a_snapshot_that_cannot_be_searched_for_losses_only_causes_a_warning(secrets, tmp_path, is_holdfast):
    backup = tmp_path / "backup.snap"
    backup.write_bytes(archive(state(secrets) + record("logical/1234/revoked/0a-01", b"x"), "ours"))
    before = Destination(Node(URL), HOLDFAST if is_holdfast else OPENBAO)
    _overrides, job = next(restores(secrets, contents(secrets), [], before))  # Its file is empty.
    mounts = {"sys/mounts": {"db/": {"type": "database", "uuid": "5678"}}}
    leader = mock.Mock(get=lambda path: mock.Mock(data=mounts.get(path, {})))
    losses = job.find_losses(leader, restore.Backups(own=str(backup)))
    (warning,) = losses.warnings
    assert f"{job.path} cannot be read" in warning
    assert ("db/" in losses.external) is not is_holdfast
