# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the refusal to restart a server whose seal does not work."""

from __future__ import annotations

import contextlib

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.blocks import settings_in
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.settings import parse_environment
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers import seal_check
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import all_checks_except
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import JUDGED, run_inputs

FAILS = {"seal_errors": {"n1": "403"}}
NEW_SEAL = {"_holdfast_node_seen": {"seal": {"changes": True}}}
WORKS_ON_HOST = {"_hf_host": {"seal_error": ""}}


def failed_probe(kind):
    return {"probes": {"failed": [{"subject": "a probe", "reason": "403", "kind": kind}]}}


@pytest.mark.parametrize(
    ("api", "host", "variables", "refused"),
    [
        ({}, {}, {}, False),
        (FAILS, {}, {}, True),
        ({**FAILS, "seal_type": "gcpckms"}, {}, {}, True),
        ({}, {"_hf_host": {"seal_error": "403"}}, {}, True),
        ({}, {"_hf_host": failed_probe("key_service")}, {}, True),
        ({"seal_type": "static"}, {"_hf_host": failed_probe("")}, {}, False),
        ({"seal_type": "static"}, {"_hf_host": failed_probe("host")}, {}, True),
        ({"seal_type": "static"}, {"_hf_host": {"obstacles": [{"cause": "403", "is_seal_key": True}]}}, {}, True),
        ({"seal_type": "static"}, {"_hf_host": {"obstacles": [{"cause": "403"}]}}, {}, False),
        (FAILS, WORKS_ON_HOST, {}, False),
        ({**FAILS, "product": "holdfast"}, WORKS_ON_HOST, {}, True),
        (FAILS, NEW_SEAL, {}, False),
        (FAILS, NEW_SEAL, {"holdfast_reboot": True}, True),
        (FAILS, {}, {"holdfast_force": True}, False),
        (FAILS, {}, {"holdfast_override": "seal_test"}, False),
        ({}, {"_hf_host": {"seal_error": "403"}}, {"holdfast_override": "seal_test"}, False),
        (FAILS, {}, {"holdfast_override": all_checks_except("seal_test")}, True),
        ({**FAILS, "unsealing": ["n1"]}, {}, {}, False),
        ({**FAILS, "restarting": []}, {}, {}, False),
    ],
)
def test_a_restart_needs_a_working_or_a_new_seal(api, host, variables, refused):
    run = run_inputs("rolling_restart", hosts={"n1": host}, **variables)
    preflight = {**JUDGED, "restarting": ["n1"], "seal_type": "transit", "product": "OpenBao", **api}
    refusal = pytest.raises(RaftError, match=r"n1: the seal does not work.*403.*Nothing was restarted")
    with refusal if refused else contextlib.nullcontext():
        planned = seal_check.plan_test(run, preflight)
        if planned.get("testing_seal"):
            seal_check.check_seals(run, None, planned)


@pytest.mark.parametrize(
    ("configuration", "environment", "changes"),
    [
        ('seal "transit" {\n  token = "OLD"\n}\n', "", True),
        ('seal "transit" {\n  token = "a"\n}\nlistener "tcp" {\n  address = "OLD"\n}\n', "", False),
        ("", "BAO_TOKEN=OLD", True),
        ("", "AWS_REGION=OLD", True),
        ("", "GOMEMLIMIT=OLD", False),
    ],
)
def test_only_the_seals_own_settings_make_it_new(configuration, environment, changes):
    new_settings = settings_in(
        configuration.replace("OLD", "NEW"), parse_environment(environment.replace("OLD", "NEW"))
    )
    assert (new_settings != settings_in(configuration, parse_environment(environment))) is changes
