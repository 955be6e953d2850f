# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the rules by which audit devices move to another cluster."""

from __future__ import annotations

import re

import pytest
import yaml

from ansible_collections.holdfast.raft.plugins.module_utils._base.products import HOLDFAST, OPENBAO, VAULT
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.audit import devices_in, masked
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.migrate.audit import AuditMove
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import run_inputs

FILE = {"type": "file", "options": {"file_path": "/log/a"}}
OTHER = {"type": "file", "options": {"file_path": "/log/b"}}
KEPT = {**FILE, "declare": False}
HTTP = {"type": "http", "options": {"uri": "https://secret@a"}}


def cluster(blocks, wanted=(), service=""):
    hostvars = {"host": {"_hf_data": {"audit_blocks": masked(blocks)}}}
    variables = {"holdfast_group": "new", "holdfast_audit": list(wanted), "holdfast_service": service}
    return run_inputs("migrate", hosts=hostvars, groups={"new": ["host"]}, **variables)


def move(target, declared, wanted, built=None, old=None, service="", left=()):
    """Describe a move of the device `old` to a cluster that has `wanted` in its inventory.

    It was built with that or with `built`.
    """
    old = old or FILE
    table = {f"{old['type']}/": old}
    devices = devices_in(wanted if built is None else built)
    blocks = {f"{device.path}/": device.request() for device in devices if device.declare and target.declares_audit}
    report = {"audit_devices": masked(table), "left_behind": [{"name": name} for name in left]}
    return AuditMove.of(cluster(table if declared else {}), cluster(blocks, wanted, service), target, report)


@pytest.mark.parametrize(
    ("target", "declared", "wanted"),
    [
        (OPENBAO, False, []),
        (OPENBAO, False, [KEPT]),
        (OPENBAO, False, [{**OTHER, "path": "second"}]),
        (OPENBAO, True, [FILE]),
        (HOLDFAST, False, []),
        (HOLDFAST, False, [FILE]),
        (HOLDFAST, True, [FILE]),
        (VAULT, False, [FILE]),
        (VAULT, True, []),
        (VAULT, True, [FILE]),
    ],
)
def test_devices_that_fit_may_move(target, declared, wanted):
    found = move(target, declared, wanted)
    assert (found.refusals(), found.notes()) == ([], [])


@pytest.mark.parametrize(
    ("target", "declared", "wanted", "built", "text"),
    [
        (OPENBAO, False, [FILE], None, "OpenBao cannot become the leader"),
        (OPENBAO, False, [KEPT], [FILE], "OpenBao cannot become the leader"),
        (OPENBAO, False, [FILE], [], "OpenBao cannot become the leader"),
        (OPENBAO, False, [{**OTHER, "declare": False}], None, "differs from the new cluster's"),
        (OPENBAO, True, [], None, "OpenBao would remove it"),
        (OPENBAO, True, [KEPT], None, "OpenBao would remove it"),
        (OPENBAO, True, [FILE], [], "OpenBao would remove it"),
        (OPENBAO, True, [], [FILE], "OpenBao would remove it"),
        (OPENBAO, True, [{**FILE, "description": "new"}], None, "declares it differently"),
        (HOLDFAST, True, [], None, "holdfast would remove it"),
        (HOLDFAST, True, [OTHER], None, "declares it differently"),
        (HOLDFAST, False, [OTHER], None, "differs from the new cluster's"),
        (VAULT, True, [OTHER], None, "differs from the new cluster's"),
    ],
)
def test_a_refusal_names_the_entry_that_lifts_it(target, declared, wanted, built, text):
    (refusal,) = move(target, declared, wanted, built).refusals()
    assert text in refusal
    entry = re.search(r"In holdfast_audit of the group new, use the entry (.*), and run build", refusal)[1]
    assert move(target, declared, [yaml.safe_load(entry)]).refusals() == []


@pytest.mark.parametrize("target", [OPENBAO, VAULT])
def test_overlapping_paths_are_refused(target):
    (refusal,) = move(target, False, [{**OTHER, "path": "file/new"}]).refusals()
    assert "file/new/ overlaps with that of the old cluster's file/" in refusal


def test_an_option_that_openbao_lacks_is_refused():
    (refusal,) = move(OPENBAO, False, [], old={"type": "syslog", "options": {"format": "jsonx"}}).refusals()
    assert "format of the audit device syslog/ must be json" in refusal


def test_secrets_are_compared_but_not_shown():
    assert move(OPENBAO, True, [HTTP], old=HTTP).refusals() == []
    changed = move(OPENBAO, True, [{**HTTP, "options": {"uri": "https://secret@b"}}], old=HTTP)
    assert "declares it differently" in changed.refusals()[0]
    assert "secret" not in f"{changed} {changed.refusals()}"


def test_a_device_that_is_left_behind_needs_no_block():
    assert move(HOLDFAST, True, [], old=HTTP, left=["sys/audit/http/"]).refusals() == []


def test_unmanaged_servers_are_judged_by_their_configuration():
    assert move(OPENBAO, True, [], [FILE], service="openbao").refusals() == []
    assert "remove its block, and restart them" in move(OPENBAO, False, [], [FILE], service="openbao").refusals()[0]


def test_a_device_that_only_the_empty_vault_has_is_named():
    assert move(VAULT, False, [{**OTHER, "path": "own"}]).notes() == [
        "note: the audit device own/ logs nothing from the move until you run build"
    ]
