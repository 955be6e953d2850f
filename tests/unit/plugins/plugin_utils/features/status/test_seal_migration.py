# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of what a run stores and reports after a seal migration."""

from __future__ import annotations

import re

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Node
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status import seal_migration
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status.evidence import from_mapping
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import changes
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.features.status.test_closing import (
    DEAD,
    HEALTHY,
    NAMES,
    begin,
    cluster,
)

STATIC = {"static": {"disabled": False}}
LEFT = {"static": {"disabled": True}}
MIGRATING = {"node": {"seal_type": "static", "migrates": True}}
STORED = {"_hf_job": {"changed": True, "leader": True, "done": ["snapshot"]}}
SCHEDULE = {"holdfast_snapshot_schedule": {"to": "/snapshots"}}
MIGRATED = "migrated the seal from shamir to static"


def inspected(configured, wanted, storage="raft"):
    seal = {"configured": configured, "wanted": wanted}
    return {"_holdfast_node_seen": {"has_data": True, "storage": storage, "seal": seal}}


def with_seal(seal_type):
    return cluster(**{name: {"node": {"seal_type": seal_type}} for name in NAMES})


@pytest.mark.parametrize(
    ("before", "registered", "after", "has_ended"),
    [
        pytest.param(HEALTHY, {}, HEALTHY, False, id="no change"),
        pytest.param(HEALTHY, {}, with_seal("static"), True, id="to auto-unseal"),
        pytest.param(with_seal("static"), {}, HEALTHY, True, id="back"),
        pytest.param(with_seal("static"), {}, with_seal("transit"), True, id="to another seal"),
        pytest.param(HEALTHY, {}, cluster(n2=MIGRATING), False, id="only a standby has begun"),
        pytest.param(HEALTHY, {}, cluster(n1=MIGRATING), False, id="the leader waits"),
        pytest.param(cluster(n2=MIGRATING), {}, with_seal("static"), True, id="continued"),
        pytest.param(cluster(n1=MIGRATING), {}, with_seal("static"), True, id="continued with a waiting leader"),
        pytest.param(DEAD, inspected({}, STATIC), with_seal("static"), True, id="stopped"),
        pytest.param(DEAD, inspected(STATIC, STATIC), with_seal("static"), False, id="only started"),
        pytest.param(DEAD, inspected({}, None), with_seal("static"), False, id="set in the environment"),
        pytest.param(DEAD, inspected({}, STATIC, storage=""), with_seal("static"), False, id="lost configuration"),
        pytest.param(DEAD, {}, with_seal("static"), False, id="new"),
    ],
)
def test_whether_a_migration_has_ended(before, registered, after, has_ended):
    inputs, plan = begin("build", before, registered=registered)
    state = seal_migration.state_of(from_mapping(Node, node) for node in after["nodes"])
    assert seal_migration.has_ended(inputs, plan, state) == has_ended


def test_the_old_seal_of_stopped_servers_is_known_after_their_restart():
    _inputs, plan = begin("build", DEAD, registered=inspected(STATIC, LEFT))
    restarted, _plan = begin("build", HEALTHY, registered=inspected(LEFT, LEFT))
    assert seal_migration.old_seal(restarted, plan) == "static"


def report(playbook, summary, registered, restarting=tuple(NAMES), **variables):
    """Return the lines about the seal and the snapshot job, and the next steps."""
    registered = {"_hf_summary": {"made_at": float("inf"), **summary}, **registered}
    inputs, plan = begin(playbook, HEALTHY, {"restarting": list(restarting)}, registered, **variables)
    run_changes = changes.of_run(inputs, plan)
    lines = [line for line in changes.describe(inputs, run_changes) if "seal" in line or "job" in line]
    return lines, changes.left_to_do(inputs, run_changes)


@pytest.mark.parametrize("playbook", ["build", "rolling_restart"])
@pytest.mark.parametrize(
    ("summary", "registered", "variables", "lines", "note"),
    [
        ({"has_new_seal": True}, STORED, SCHEDULE, [MIGRATED, "stored a snapshot with the new seal"], ""),
        ({"has_new_seal": True}, {}, SCHEDULE, [MIGRATED], ""),  # The summary is made before the job runs.
        ({"has_new_seal": True}, {"_hf_unstored": {"msg": "none"}}, SCHEDULE, [MIGRATED], "need the old seal"),
        ({"has_new_seal": True}, {}, {}, [MIGRATED], "need the old seal"),
        ({"seal_migrates": True}, {}, SCHEDULE, [], "once the seal migration has ended"),
    ],
)
def test_a_snapshot_is_stored_or_left_to_the_operator(playbook, summary, registered, variables, lines, note):
    reported, steps = report(playbook, {"seal_type": "static", **summary}, registered, **variables)
    assert reported == lines
    snapshot_steps = [step for step in steps if re.search(r"\bsnapshot\b", step.command)]
    assert [note in step.note for step in snapshot_steps] == ([True] if note else [])


@pytest.mark.parametrize(
    ("playbook", "wanted", "options", "is_named"),
    [
        ("build", STATIC, {}, True),
        ("rolling_restart", STATIC, {}, True),
        ("build", LEFT, {}, False),
        ("build", None, {}, False),
        ("build", STATIC, {"restarting": []}, False),
        ("build", STATIC, {"limit": ["n2"]}, False),
        ("rolling_restart", STATIC, {"holdfast_reboot": True}, False),
    ],
)
def test_check_mode_names_the_migration(playbook, wanted, options, is_named):
    lines, _steps = report(playbook, {"seal_type": "shamir"}, inspected({}, wanted), check_mode=True, **options)
    assert lines == ([f"would have {MIGRATED}"] if is_named else [])
