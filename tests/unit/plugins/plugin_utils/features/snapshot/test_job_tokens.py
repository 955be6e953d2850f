# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the checks that a run can create the tokens of the snapshot jobs."""

from __future__ import annotations

import contextlib
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import NothingChanged
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.snapshot import job_tokens

JOINING = {"initialized": True, "has_leader": True, "joining": ["n4"], "unsealing": []}


def inputs_of(schedule="present", previous_version=""):
    inputs = mock.Mock(schedule_state=schedule, play_hosts=["n1"])
    inputs.registered.return_value.inspection = {"previous_version": previous_version}
    return inputs


def cluster_of(monkeypatch, kind="", has_mount=True, permitted=None):
    """Return a run_module for a cluster that responds to a token of this kind."""
    monkeypatch.setattr(job_tokens, "module_base", mock.Mock())
    monkeypatch.setattr(job_tokens, "Cluster", mock.Mock())
    monkeypatch.setattr(job_tokens.token_role.api_token, "restricted_kind", lambda _leader: kind)
    monkeypatch.setattr(job_tokens.token_role, "lacks_mount", lambda _leader: not has_mount)

    def run_module(target, **_options):
        if callable(target):
            return target(mock.MagicMock())
        return permitted or {"obstacle": kind}

    return run_module


@pytest.mark.parametrize(
    ("schedule", "preflight", "result", "warns"),
    [
        ("present", {}, {"obstacle": "denied"}, True),
        ("present", {}, {"obstacle": ""}, False),
        ("present", {}, {"failed": True, "msg": "sealed"}, False),
        ("present", {"joining": []}, {"obstacle": "denied"}, False),
        ("present", {"initialized": False}, {"obstacle": "denied"}, False),
        ("", {}, {"obstacle": "denied"}, False),
    ],
)
def test_a_run_warns_only_of_a_host_that_would_join_without_a_job(monkeypatch, schedule, preflight, result, warns):
    inputs = inputs_of(schedule)
    job_tokens.check_build(inputs, cluster_of(monkeypatch, permitted=result), {**JOINING, **preflight})
    assert inputs.warn.called is warns
    if warns:
        assert "n4" in inputs.warn.call_args[0][0]
        assert "denied" in inputs.warn.call_args[0][0]


@pytest.mark.parametrize(
    ("preflight", "previous_version", "has_mount", "outcome"),
    [
        ({}, "", True, "refusal"),
        ({"joining": []}, "", False, "refusal"),
        ({"joining": []}, "", True, "quiet"),
        ({}, "openbao-2.7.4", True, "warning"),  # An emptied host may still have its job.
        ({"unsealing": ["n2"]}, "", True, "warning"),
        ({"joining": [], "unsealing": ["n2"]}, "", False, "warning"),
    ],
)
def test_a_batch_token_stops_only_a_build_that_needs_tokens(
    monkeypatch, preflight, previous_version, has_mount, outcome
):
    inputs = inputs_of(previous_version=previous_version)
    run_module = cluster_of(monkeypatch, "a batch token", has_mount)
    with pytest.raises(NothingChanged) if outcome == "refusal" else contextlib.nullcontext():
        job_tokens.check_build(inputs, run_module, {**JOINING, **preflight})
    assert inputs.warn.called is (outcome == "warning")


def test_a_batch_token_stops_only_the_first_schedule(monkeypatch):
    assert job_tokens.check_schedule(inputs_of(), cluster_of(monkeypatch, "a batch token"), {}) == {}
    run_module = cluster_of(monkeypatch, "a batch token", has_mount=False)
    assert job_tokens.check_schedule(inputs_of("ended"), run_module, {}) == {}
    with pytest.raises(NothingChanged):
        job_tokens.check_schedule(inputs_of(), run_module, {})


def test_a_restore_has_a_note_only_with_a_batch_token_and_a_schedule(monkeypatch):
    assert not job_tokens.restore_note(inputs_of(), cluster_of(monkeypatch))
    assert not job_tokens.restore_note(inputs_of(""), cluster_of(monkeypatch, "a batch token"))
    assert "a batch token" in job_tokens.restore_note(inputs_of(), cluster_of(monkeypatch, "a batch token"))
