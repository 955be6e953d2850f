# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the rules for audit devices, plugins and namespaces, which matter at a change of leader."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._features.status.rules import diagnose
from ansible_collections.holdfast.raft.tests.unit.plugins.clusters import (
    CONNECTED,
    REFUSED,
    UNWRITABLE,
    WRITABLE,
    audit_trial,
    audited,
    evidence,
)

FILE_BLOCK = audit_trial("file", file_path="/a")
OTHER_FILE_BLOCK = audit_trial("file", file_path="/b")
FAILING_FILE_BLOCK = audit_trial("file", "no permission", can_be_set_up=False, file_path="/a")
SOCKET_BLOCK = audit_trial("socket", address="a:1")
FAILING_SOCKET_BLOCK = audit_trial("socket", "refused", address="a:1")
UNTESTED_SOCKET_BLOCK = audit_trial("socket", "refused", address="a:1", skip_test="true")
NOT_ACTIVE = ("audit_unusable", "n3", "could not become active")
FAILS = ("audit_unusable", "n3", "would fail every request")
WARNS = ("audit_device_failing", "n3", "could not use every audit device")
DISABLES = ("audit_device_failing", "n3", "would disable the audit device a/")
READS = {"probe": {"serves_reads": True}}
CHOSEN_READS = {**READS, "expected": {"standby_setting": "false"}}


def unlisted(**trials_by_host):
    return {**audited(**trials_by_host), "observed": {"audit_devices": None}}


def non_voter(facts):
    return {**facts, "n3": {**facts["n3"], "member": {"voter": False}, "expected": {"non_voter": True}}}


CASES = {
    "all work": ("Vault", audited(n3={"a/": WRITABLE, "b/": CONNECTED}), None),
    "no device": ("Vault", audited(n3={}), None),
    "the only receiver": ("Vault", audited(n3={"a/": REFUSED}), FAILS),
    "the only file": ("Vault", audited(n3={"a/": UNWRITABLE}), NOT_ACTIVE),
    "the only file of holdfast": ("holdfast", audited(n3={"a/": UNWRITABLE}), FAILS),
    "both devices": ("Vault", audited(n3={"a/": UNWRITABLE, "b/": REFUSED}), FAILS),
    "a file beside a receiver": ("Vault", audited(n3={"a/": UNWRITABLE, "b/": CONNECTED}), WARNS),
    "an enabled block beside a file": ("OpenBao", audited(n3={"a/": FILE_BLOCK, "b/": FAILING_SOCKET_BLOCK}), WARNS),
    "a new block": ("OpenBao", audited(["a/"], n3={"a/": FILE_BLOCK, "b/": FAILING_SOCKET_BLOCK}), NOT_ACTIVE),
    "a new block without a test": (
        "OpenBao",
        audited(["a/"], n3={"a/": FILE_BLOCK, "b/": UNTESTED_SOCKET_BLOCK}),
        WARNS,
    ),
    "a new block that works": ("OpenBao", audited(["a/"], n3={"a/": REFUSED, "b/": FILE_BLOCK}), WARNS),
    "another block": ("OpenBao", audited(n1={"a/": FILE_BLOCK}, n3={"a/": OTHER_FILE_BLOCK}), NOT_ACTIVE),
    "another block of holdfast": ("holdfast", audited(n1={"a/": FILE_BLOCK}, n3={"a/": OTHER_FILE_BLOCK}), None),
    "a receiver that the standby would remove": (
        "OpenBao",
        audited(n1={"a/": SOCKET_BLOCK}, n3={"a/": REFUSED}),
        DISABLES,
    ),
    "a file that it would set up first": ("OpenBao", audited(n1={"a/": FILE_BLOCK}, n3={"a/": UNWRITABLE}), NOT_ACTIVE),
    "a receiver of the inventory": ("Vault", unlisted(n1={"a/": CONNECTED}, n3={"a/": REFUSED}), FAILS),
    "a block, without the list": ("OpenBao", unlisted(n3={"a/": FAILING_FILE_BLOCK}), FAILS),
    "a file that is not enabled yet": ("Vault", unlisted(n1={"a/": UNWRITABLE}, n3={"a/": UNWRITABLE}), None),
    "beside an untried device": ("OpenBao", audited(n2={"b/": WRITABLE}, n3={"a/": FAILING_SOCKET_BLOCK}), WARNS),
    "the leader": ("Vault", audited(n1={"a/": REFUSED}), ("audit_device_failing", "n1", "after an election")),
}


@pytest.mark.parametrize("name", CASES)
def test_the_audit_devices_decide_whether_a_standby_can_lead(name):
    product, facts, expected = CASES[name]
    findings = diagnose(evidence(product, **facts))
    assert [(finding.rule, finding.server) for finding in findings] == ([expected[:2]] if expected else [])
    assert all(expected[2] in finding.cause and "the audit device" in finding.cause for finding in findings)


def test_a_non_voter_without_a_receiver_is_no_problem():
    findings = diagnose(evidence("OpenBao", **non_voter(audited(n3={"a/": REFUSED}))))
    assert [finding.rule for finding in findings if finding.server == "n3"] == ["audit_device_failing"]


def test_a_standby_that_cannot_open_its_declared_file_must_not_restart():
    (finding,) = diagnose(evidence(**audited(n3={"a/": FAILING_FILE_BLOCK})))
    assert finding.remedy.endswith("Do not restart it before that")


def test_a_file_that_a_restart_needs_too_is_reported_once():
    facts = audited(n3={"a/": UNWRITABLE})
    facts["n3"]["report"]["obstacles"] = UNWRITABLE["obstacles"]
    assert [finding.rule for finding in diagnose(evidence("Vault", **facts))] == ["audit_unusable"]


def with_plugins(files, running=(), **obstacles):
    trial = {"files": files, "running": dict(running), "registration_obstacles": [], "start_obstacles": []}
    for name, cause in obstacles.items():
        trial[name] = [{"kind": "host", "cause": cause, "remedy": "Repair it", "commands": []}]
    return {"report": {"next_start": {"plugins": list(files.values()), "plugin_trial": trial}}}


@pytest.mark.parametrize(
    ("mounts", "running", "n3", "words"),
    [
        ({"otp/": "1"}, {"otp": "1"}, with_plugins({"otp": "1", "other": "2"}), ""),
        ({"otp/": "1"}, {}, with_plugins({"otp-copy": "1"}), "otp/"),
        ({"otp/": "1"}, {}, with_plugins({"otp": "2"}), "otp/"),
        ({}, {"otp": "1"}, with_plugins({}), "the mounts that use the plugin otp"),
        ({}, {"otp": "1"}, with_plugins({"otp": "2"}), "the mounts that use the plugin otp"),
        # OpenBao 2.7 runs a plugin that is declared without a checksum.
        ({}, {"otp": ""}, with_plugins({"otp": "2"}), ""),
        ({}, {"otp": ""}, with_plugins({"other": "1"}), "the mounts that use the plugin otp"),
        ({}, {"otp": ""}, with_plugins({"otp": "1"}, start_obstacles="no socket"), "no socket"),
        ({}, {}, with_plugins({}), ""),
        ({}, {}, with_plugins({}, registration_obstacles="a"), "could not become active"),
        ({"otp/": "1"}, {}, with_plugins({"otp": "1"}, start_obstacles="no socket"), "no socket"),
        ({}, {}, with_plugins({"otp": "1"}, start_obstacles="no socket"), ""),
    ],
)
def test_a_standby_needs_the_plugins_that_are_in_use(mounts, running, n3, words):
    n1 = with_plugins({"otp": "1"}, running)
    findings = diagnose(evidence("OpenBao", observed={"plugins": mounts}, n1=n1, n3=n3))
    assert [(finding.rule, finding.server) for finding in findings] == ([("plugin_missing", "n3")] if words else [])
    assert all(words in finding.cause for finding in findings)


@pytest.mark.parametrize(("version", "rules"), [("v0.2.0", []), ("v0.1.0", ["plugin_missing"])])
def test_a_managed_plugin_may_be_built_for_another_processor(version, rules):
    n1 = with_plugins({"holdfast-plugin-auth-ldap-v0.2.0": "1"})
    n3 = with_plugins({f"holdfast-plugin-auth-ldap-{version}": "2"})
    findings = diagnose(evidence("OpenBao", observed={"plugins": {"auth/ldap/": "1"}}, n1=n1, n3=n3))
    assert [finding.rule for finding in findings] == rules


@pytest.mark.parametrize(
    ("n2", "n3", "rules"),
    [
        ({}, {}, ["namespace_would_seal"]),
        (CHOSEN_READS, {}, ["namespace_would_seal"]),
        (CHOSEN_READS, CHOSEN_READS, []),
        (READS, READS, ["standby_reads"]),
    ],
)
def test_a_namespace_is_named_unless_every_successor_gets_its_key(n2, n3, rules):
    findings = diagnose(evidence("OpenBao", observed={"own_seals": {"team/": False}}, n2=n2, n3=n3))
    assert [finding.rule for finding in findings] == rules
    assert all("team/" in finding.cause + finding.remedy for finding in findings)
    assert all("disable_standby_reads" in finding.remedy for finding in findings)


def test_a_nested_namespace_is_unsealed_in_its_parent():
    (finding,) = diagnose(evidence("OpenBao", observed={"own_seals": {"a/": True, "org/team/": True}}))
    assert "`bao namespace unseal a`, `bao namespace unseal -namespace=org team`" in finding.remedy


@pytest.mark.parametrize("has_all_seals", [True, False])
def test_the_price_of_forwarding_is_named_unless_no_namespace_has_a_seal(has_all_seals):
    (finding,) = diagnose(evidence("OpenBao", observed={"has_all_seals": has_all_seals}, n2=READS, n3=READS))
    assert ("namespace" in finding.remedy) != has_all_seals
