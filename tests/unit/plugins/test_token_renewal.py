# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a periodic token is renewed before a snapshot, and that a restore warns if it may have expired there."""

from __future__ import annotations

import time
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster import token
from ansible_collections.holdfast.raft.plugins.modules import raft_info, raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import RAFT
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import expecting

DAY = 86400
PERIOD = 32 * DAY
RENEWAL = ("PUT", "auth/token/renew-self")


def periodic(since_renewal, **fields):
    return {"renewable": True, "period": PERIOD, "creation_ttl": PERIOD, "ttl": PERIOD - since_renewal, **fields}


def requests_of(lab):
    return [request for node in lab.nodes.values() for request in node.requests]


@pytest.mark.parametrize(
    ("about_token", "check_mode", "renewals"),
    [
        (periodic(PERIOD // 10), False, 1),
        (periodic(PERIOD // 10 - 1), False, 0),
        (periodic(30), False, 0),
        (periodic(4 * DAY, renewable=False), False, 0),
        (periodic(4 * DAY, period=0), False, 1),
        (periodic(15 * DAY), True, 0),
        (periodic(17 * DAY), True, 1),
    ],
)
def test_a_run_renews_its_token_once(lab, about_token, check_mode, renewals):
    cluster = lab.cluster("n1")
    cluster.about_token = dict(about_token)
    for _task in range(3):
        run_module(raft_info.main, lab.params(cluster, probe=False), check_mode)
    assert requests_of(lab).count(RENEWAL) == renewals


def test_saving_an_idle_cluster_again_writes_nothing(lab, tmp_path):
    cluster = lab.cluster("n1")
    options = lab.params(cluster, path=str(tmp_path / "a.snap"))
    cluster.about_token = periodic(50)
    run_module(raft_snapshot.main, options)
    cluster.about_token = periodic(DAY)
    run_module(raft_info.main, lab.params(cluster, probe=False))
    assert not run_module(raft_snapshot.main, options)["changed"]
    assert RENEWAL not in requests_of(lab)


@pytest.mark.parametrize("clock_offset", [0, 30])
def test_a_token_near_its_maximum_ttl_is_not_renewed_by_each_task(lab, clock_offset):
    cluster = lab.cluster("n1")
    cluster.about_token = periodic(30 * DAY, last_renewal_time=int(time.time()) + clock_offset)
    run_module(raft_info.main, lab.params(cluster, probe=False))
    assert RENEWAL not in requests_of(lab)


@pytest.mark.parametrize("state", ["saved", "restored"])
def test_a_snapshot_has_the_renewed_token(lab, tmp_path, state):
    cluster = lab.cluster("n1")
    options = lab.params(cluster, path=str(tmp_path / "a.snap"))
    run_module(raft_snapshot.main, options)
    cluster.about_token = periodic(4 * DAY)
    run_module(raft_snapshot.main, {**options, "state": state}, True)
    assert RENEWAL not in requests_of(lab)
    run_module(raft_snapshot.main, {**options, "state": state})
    requests = requests_of(lab)
    assert requests[requests.index(RENEWAL) + 1] == ("GET", f"{RAFT}/snapshot")


@pytest.mark.parametrize(
    ("token_days", "snapshot_days", "period", "warns", "error"),
    [
        (35, 21, PERIOD, True, ""),
        (35, None, PERIOD, True, ""),
        (31, 21, PERIOD, False, ""),
        (35, 21, 0, False, ""),
        (35, 33, PERIOD, False, "had to be renewed"),
        (35, 36, PERIOD, False, "after this snapshot"),
    ],
)
def test_a_restore_warns_if_the_token_may_have_expired(token_days, snapshot_days, period, warns, error):
    now = int(time.time())
    client = mock.Mock()
    client.get.return_value.data = {"creation_time": now - token_days * DAY, "period": period}
    made = now - snapshot_days * DAY if snapshot_days else 0
    with mock.patch.object(token, "warn") as warn, expecting(error):
        token.check_survives_restore(client, "a.snap", made)
    assert warn.called == warns
    if warns:
        assert "If you have no token left" in warn.call_args[0][0]
