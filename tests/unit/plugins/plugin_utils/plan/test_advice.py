# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the way of an error's symptoms from a module to the advice of the running playbook."""

from __future__ import annotations

import re

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import overrides, progress, symptoms
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import (
    RaftError,
    Refused,
    TimedOut,
    Unreachable,
)
from ansible_collections.holdfast.raft.plugins.module_utils._base.symptoms import ADVISED, DENIED, TIMED_OUT, Symptom
from ansible_collections.holdfast.raft.plugins.modules import raft_peer
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.api import add_advice
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.changes import timeout_error
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.runner import advised
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import URLS, run_inputs

EXPIRED = Symptom("expired", URLS[1])
IN_AWX = {"awx_job_template_name": "east - restore"}
NONE = "^failed$"


@pytest.mark.parametrize(
    ("playbook", "symptom", "variables", "advice"),
    [
        ("snapshot", DENIED, {}, "The playbook snapshot needs a valid token with the policy holdfast-snapshot"),
        ("policies", DENIED, {}, NONE),
        ("build", TIMED_OUT, {}, NONE),
        ("restore", overrides.NEWER_TOKEN.symptom, IN_AWX, "'east - restore' again.*holdfast_override=newer_token$"),
        ("restore", overrides.NEWER_TOKEN.symptom, {}, NONE),
        ("restore", overrides.YOUNG_CERTIFICATES.symptom, IN_AWX, NONE),
        ("unseal", EXPIRED, {}, "Renew it before you repeat this run: .*renew_certificates.yml$"),
        ("unseal", EXPIRED, {"holdfast_pki_dir": "/missing"}, "the controller that has the CA's key"),
        ("unseal", EXPIRED, {"holdfast_pki": False}, "holdfast_ca_cert.*build.yml -e holdfast_restart=false$"),
        ("unseal", EXPIRED, {"holdfast_service": "vault"}, "reload its server"),
        ("unseal", Symptom("client_expired", URLS[1]), {}, "client certificate.*status.yml$"),
        ("unseal", Symptom("expired", "https://kms:8200"), {}, NONE),
    ],
)
def test_a_symptom_gets_the_same_advice_from_a_step_and_a_module(tmp_path, playbook, symptom, variables, advice):
    (tmp_path / "pki").mkdir()
    (tmp_path / "pki" / "ca.key").touch()
    inputs = run_inputs(playbook, holdfast_home=str(tmp_path), **variables)
    result = {"failed": True, "msg": "failed", **symptoms.as_result([symptom])}
    add_advice(result, "holdfast.raft.raft_peer", inputs.described(), inputs.variables)
    assert re.search(advice, result["msg"])
    assert str(advised(RaftError("failed", symptom), inputs)) == result["msg"]
    assert str(advised(RaftError("failed", symptom, ADVISED), inputs)) == "failed"


@pytest.mark.parametrize(
    ("module", "has_plan", "advice"),
    [("api_objects", True, "holdfast_config"), ("raft_upgrade", True, "holdfast-upgrade"), ("raft_peer", False, NONE)],
)
def test_some_modules_need_other_policies_than_their_playbook(module, has_plan, advice):
    inputs = run_inputs("build")
    result = {"failed": True, "msg": "failed", **symptoms.as_result([DENIED])}
    add_advice(result, f"holdfast.raft.{module}", inputs.described() if has_plan else None, inputs.variables)
    assert re.search(advice, result["msg"])


def test_an_error_has_the_symptoms_of_the_one_that_it_replaces():
    with pytest.raises(Refused) as raised, overrides.checking(overrides.TAKEOVER, is_overridden=False):
        try:
            raise TimedOut("waited")
        except TimedOut as exc:
            raise Refused("refused") from exc
    assert raised.value.symptoms == [overrides.TAKEOVER.symptom, TIMED_OUT]


def failure_of(options):
    with pytest.raises(ModuleFailed) as raised:
        run_module(raft_peer.main, {"node_ids": ["n1"], "wait_timeout": 0, **options})
    return symptoms.of_result(raised.value.result)


def test_a_module_returns_a_denied_token(lab):
    cluster = lab.cluster("n1")
    cluster.denied = ["sys/storage/raft/configuration"]
    assert failure_of(lab.params(cluster)) == [DENIED]
    assert failure_of(lab.params(cluster, token="unknown")) == [symptoms.NO_VALID_TOKEN], "no policy would help"


def test_a_module_returns_its_failed_connections():
    assert Symptom("closed", "http://127.0.0.1:1") in failure_of({"url": ["http://127.0.0.1:1"], "token": "any"})


@pytest.mark.parametrize("outcome", ["closed", "expired"])
@pytest.mark.parametrize(
    ("error", "is_cause"),
    [
        (Unreachable("no response", url=f"{URLS[1]}/v1/sys/health"), True),
        (Unreachable("no leader found"), True),
        (Refused("the members cannot be read", symptoms.UNREACHED), True),
        (TimedOut("no leader was elected"), True),
        (Unreachable("no response", url=f"{URLS[0]}/v1/sys/health"), False),
        (Refused(f"a confirmation is missing for {URLS[1]}"), False),
    ],
)
def test_a_failed_connection_is_no_symptom_of_an_unrelated_error(monkeypatch, outcome, error, is_cause):
    monkeypatch.setattr(symptoms, "_connections", {})
    symptoms.note_connection(URLS[1], outcome)
    assert (Symptom(outcome, URLS[1]) in symptoms.of_result(progress.failure_of(error))) == is_cause
    assert (str(advised(error, run_inputs("unseal"))) != str(error)) == (is_cause and outcome == "expired")


def test_a_cluster_that_does_not_serve_after_a_run_has_timed_out():
    assert TIMED_OUT in timeout_error("east", ["n1 is sealed"], []).symptoms


def test_an_unrelated_error_in_a_handler_has_only_its_own_symptoms():
    unrelated = RaftError("the lock cannot be released")
    unrelated.__context__ = RaftError("too slow", TIMED_OUT)
    assert unrelated.symptoms == []
    unrelated.__cause__ = unrelated.__context__
    assert unrelated.symptoms == [TIMED_OUT]
