# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.duration import seconds
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.modules import raft_autopilot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Lab


def run(params: dict[str, t.Any], check: bool = False) -> dict[str, t.Any]:
    return run_module(raft_autopilot.main, params, check)


def test_only_changed_settings_are_sent(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = lab.cluster("n1", "n2")
    wish = lab.params(
        cluster, last_contact_threshold="15s", dead_server_last_contact_threshold="24h", max_trailing_logs=1000
    )
    predicted = run(wish, check=True)
    assert cluster.autopilot["last_contact_threshold"] == "10s"
    result = run(wish)
    assert result["changed"]
    assert result["diff"] == predicted["diff"]
    assert cluster.autopilot["last_contact_threshold"] == "15s"
    assert cluster.autopilot["dead_server_last_contact_threshold"] == "24h0m0s"
    assert not run(wish)["changed"]
    assert not run(lab.params(cluster, last_contact_threshold="15"))["changed"]


def test_min_quorum_can_be_reset_on_holdfast(lab: Lab) -> None:
    cluster = lab.cluster("n1", "n2")
    cluster.holdfast = True
    cluster.autopilot["min_quorum"] = 3
    assert run_module(raft_autopilot.main, lab.params(cluster, min_quorum=0))["changed"]
    assert cluster.autopilot["min_quorum"] == 0


@pytest.mark.parametrize("extra", [{"min_quorum": 0}, {"max_trailing_logs": -3}, {"server_stabilization_time": "0s"}])
def test_values_that_the_server_would_misinterpret_are_refused(lab: Lab, extra: dict[str, t.Any]) -> None:
    cluster = lab.cluster("n1")
    with pytest.raises(ModuleFailed, match="must be more than 0"):
        run(lab.params(cluster, **extra))
    assert cluster.calls == []


@pytest.mark.parametrize("check", [True, False])
def test_check_mode_refuses_the_same_values_as_a_real_run(lab: Lab, check: bool) -> None:
    cluster = lab.cluster("n1")
    for extra, text in (
        ({}, "needs a min_quorum of at least 3"),
        ({"min_quorum": 2}, "needs a min_quorum of at least 3"),
        ({"min_quorum": 3, "dead_server_last_contact_threshold": "59s"}, "must be at least 1m"),
    ):
        with pytest.raises(ModuleFailed, match=text):
            run(lab.params(cluster, cleanup_dead_servers=True, **extra), check)
    assert cluster.calls == []


def test_check_mode_detects_a_missing_permission(lab: Lab) -> None:
    cluster = lab.cluster("n1")
    cluster.capabilities = ["read"]
    with pytest.raises(
        ModuleFailed, match="no policy of this token allows to update sys/storage/raft/autopilot/configuration"
    ):
        run(lab.params(cluster, max_trailing_logs=5), check=True)
    assert not run(lab.params(cluster, max_trailing_logs=1000), check=True)["changed"]


def test_a_setting_that_the_server_ignores_is_reported(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = lab.cluster("n1")
    monkeypatch.setattr(
        cluster, "autopilot", type("Stubborn", (dict,), {"update": lambda self, other: None})(cluster.autopilot)
    )
    with pytest.raises(ModuleFailed, match="did not change max_trailing_logs"):
        run(lab.params(cluster, max_trailing_logs=5))


@pytest.mark.parametrize(
    ("text", "value"),
    [("10s", 10), ("1h2m3.5s", 3723.5), ("500ms", 0.5), (30, 30), ("24h0m0s", 86400), ("-1ns", -1e-9)],
)
def test_durations_are_parsed(text: object, value: float) -> None:
    assert seconds(text) == pytest.approx(value)


@pytest.mark.parametrize("text", ["", "rubbish", "10 s", "s", "1.2.3s", "10x"])
def test_invalid_durations_are_refused(text: str) -> None:
    with pytest.raises(RaftError, match="not a duration"):
        seconds(text)
