# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that the summary names each key correctly and that wrong keys fail the run."""

from __future__ import annotations

import dataclasses

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status.key_summary import (
    StoredKeys,
    after_migration,
    backups,
    verdict,
)
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status.show import stored_keys
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import run_inputs

ALL = StoredKeys("/init.json", "/seal.key", "/ca.key", "/old-keys")


@pytest.mark.parametrize(
    ("stored", "seal_type", "named"),
    [
        (StoredKeys(), "", []),
        (StoredKeys(unused_seal_key="/seal.key"), "shamir", ["/seal.key: a former seal key"]),
        (StoredKeys(seal_key="/seal.key"), "transit", ["/seal.key: a former seal key", "the key of the seal transit"]),
        (
            StoredKeys(seal_key="/seal.key", previous_seal_key="/p.key"),
            "static",
            ["/seal.key: seal key", "/p.key: the seal key before it"],
        ),
        (
            dataclasses.replace(ALL, seal_key=""),
            "shamir",
            [
                "/init.json: unseal keys and root token",
                "/ca.key and ca.pem: the CA",
                "/old-keys: keys of older snapshots",
            ],
        ),
        (
            StoredKeys("/init.json", "/seal.key"),
            "static",
            ["/init.json: recovery keys and root token", "/seal.key: seal key"],
        ),
        (StoredKeys(next_ca_key="/ca-next.key"), "shamir", ["/ca-next.key and ca-next.pem: the next CA"]),
        (StoredKeys(), "transit", ["the key of the seal transit"]),
    ],
)
def test_the_summary_lists_the_keys_to_back_up(stored: StoredKeys, seal_type: str, named: list[str]) -> None:
    assert [backup.line.partition(". Without ")[0] for backup in backups(stored, seal_type)] == [
        f"back up {name}" for name in named
    ]


@pytest.mark.parametrize(
    ("seal_type", "shares", "seal_key", "held_by_others", "line", "fault"),
    [
        ("shamir", "proven", "wrong", False, "unseal keys: proven", ""),
        ("shamir", "unproven", "unproven", False, "WARNING: unseal keys: not proven (why)", ""),
        ("shamir", "wrong", "unproven", False, "", "does not accept the unseal keys in /init.json,"),
        ("static", "wrong", "proven", True, "WARNING: the recovery keys in /init.json are not this cluster's", ""),
        ("static", "proven", "wrong", True, "recovery keys: proven", "does not accept the seal key in /seal.key,"),
    ],
)
def test_key_verification_results_are_reported(
    seal_type: str, shares: str, seal_key: str, held_by_others: bool, line: str, fault: str
) -> None:
    proofs = {
        "seal_type": seal_type,
        "shares": {"status": shares, "reason": "why"},
        "seal_key": {"status": seal_key, "reason": ""},
    }
    lines, found = verdict(ALL, proofs, held_by_others)
    assert (line in "".join(lines), bool(lines), fault in found, bool(found)) == (True, bool(line), True, bool(fault))


@pytest.mark.parametrize(
    ("denied", "keeps_keys", "warns"), [(True, True, False), (True, False, True), (False, True, True)]
)
def test_only_a_run_that_changes_the_keys_needs_the_permission_to_try_them(denied, keeps_keys, warns) -> None:
    proofs = {"seal_type": "transit", "shares": {"status": "unproven", "reason": "why", "denied": denied}}
    (line,), error = verdict(ALL, proofs, held_by_others=False, keeps_keys=keeps_keys)
    assert (line.startswith("WARNING"), line.startswith("not checked"), error) == (warns, not warns, "")


def test_keys_that_the_key_holders_have_are_no_reason_to_warn() -> None:
    unproven = {"status": "unproven", "reason": "why"}
    proofs = {"seal_type": "static", "shares": unproven, "seal_key": unproven}
    lines = ["recovery keys: not proven (why)", "WARNING: seal key: not proven (why)"]
    assert verdict(ALL, proofs, held_by_others=True) == (lines, "")


@pytest.mark.parametrize(
    ("seal", "seal_type", "warns"),
    [
        ({"static": {"disabled": True}, "transit": {}}, "transit", True),
        ({"static": {"disabled": "true"}}, "shamir", True),
        ({"static": {"disabled": True}}, "static", False),
        ({"static": None}, "shamir", False),
        (None, "shamir", False),
    ],
)
def test_a_disabled_seal_is_reported_after_migration(seal: object, seal_type: str, warns: bool) -> None:
    assert (
        "has left the seal static" in "".join(after_migration(run_inputs(holdfast_seal=seal).disabled_seals, seal_type))
    ) == warns


def test_certificates_that_only_the_hosts_have_are_listed_for_backup() -> None:
    own = {"holdfast_node_listener_settings": {"tls_cert_file": "/tls.crt", "tls_key_file": "/tls.key"}}
    hosts = {
        "n1": own,
        "n2": own,
        "n3": {**own, "holdfast_tls_cert": "/on-controller.pem"},
        "n4": {"holdfast_node_listener_settings": {"tls_disable": True}},
    }
    (backup,) = backups(stored_keys(run_inputs("adopt", hosts=hosts, holdfast_pki=False)), "shamir")
    assert backup.line.startswith("back up /tls.crt and /tls.key on n1, n2: ")
