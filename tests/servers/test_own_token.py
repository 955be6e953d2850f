# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of how the modules treat their own token, on holdfast and on BAO_BIN: its renewal, and its end."""

from __future__ import annotations

import pytest
from framework import ROOT, configurations
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._cluster import token as own_token
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Client, Settings
from ansible_collections.holdfast.raft.plugins.modules import (
    api_objects,
    raft_autopilot,
    raft_gate,
    raft_info,
    raft_seal,
    raft_snapshot,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

server = configurations.server
POLICIES = ["holdfast-status", "holdfast-members"]


@pytest.fixture(scope="module", autouse=True)
def logins(server):
    for name in ("status", "members"):
        policy = (ROOT / f"playbooks/files/policies/{name}.hcl").read_text()
        server.call(f"sys/policies/acl/holdfast-{name}", policy=policy)
    server.call("sys/auth/userpass", type="userpass")
    server.call("auth/userpass/users/job", password="job", token_policies=POLICIES, token_ttl="10m")
    server.call("auth/token/roles/job", allowed_policies=POLICIES, orphan=True, token_period="10m")


def new_token(server, path="auth/token/create-orphan", **fields):
    return server.call(path, **fields)["auth"]["client_token"]


def shortened(server, token, seconds):
    """Leave a token so many seconds, and return a time at which that is long ago."""
    server.call("auth/token/renew", token=token, increment=seconds)
    return look_up(server, token)["last_renewal_time"] + 300


def look_up(server, token):
    return server.call("auth/token/lookup", token=token)["data"]


def findings(server, token):
    result = run_module(raft_info.main, server.options(token=token))
    return {finding["rule"]: finding["cause"] for finding in result["findings"]}


def test_a_new_login_gets_no_warning_and_is_not_renewed(server):
    token = new_token(server, "auth/userpass/login/job", password="job")
    assert "token_expiring" not in findings(server, token)
    assert "last_renewal_time" not in look_up(server, token)


@pytest.mark.parametrize(
    ("module", "options"),
    [(raft_info, {}), (raft_gate, {"state": "serving"}), (api_objects, {"objects": []})],
)
def test_a_login_is_renewed(server, module, options, monkeypatch):
    token = new_token(server, "auth/userpass/login/job", password="job")
    later = shortened(server, token, 100)
    monkeypatch.setattr(own_token, "time", type("Clock", (), {"time": staticmethod(lambda: later)}))
    if module is raft_gate:
        (member,) = server.read("sys/storage/raft/configuration")["config"]["servers"]
        options = {**options, "node_id": member["node_id"], "members": {member["node_id"]: server.url}}
    run_module(module.main, server.options(token=token, **options))
    assert look_up(server, token)["ttl"] > 500


def test_a_token_near_its_maximum_gets_a_warning(server):
    token = new_token(server, policies=POLICIES, ttl="10m")
    shortened(server, token, 100)  # It was just renewed, and got no more.
    assert "token_expiring" in findings(server, token)


def test_the_period_of_a_role_counts_for_the_renewal_and_for_a_restore(server, monkeypatch):
    server.call("auth/token/roles/brief", allowed_policies=POLICIES, orphan=True, token_period=30)
    token = new_token(server, "auth/token/create/brief")
    created = look_up(server, token)["creation_time"]
    until(lambda: look_up(server, token)["ttl"] < 27)
    assert "token_expiring" not in findings(server, token)
    assert look_up(server, token)["last_renewal_time"] > created

    client = Client(server.url, Settings(token=token, user_urls=(server.url,)))
    own_token.check_survives_restore(client, "a.snap", created)
    monkeypatch.setattr(own_token.time, "time", lambda: created + 31)
    with pytest.raises(Refused, match="had to be renewed since this snapshot"):
        own_token.check_survives_restore(client, "a.snap", created)


@pytest.mark.parametrize("module", [raft_autopilot, raft_snapshot, raft_gate, raft_seal])
def test_a_token_that_has_ended_is_told_from_one_without_a_policy(server, module, tmp_path):
    (member,) = server.read("sys/storage/raft/configuration")["config"]["servers"]
    options = {
        raft_autopilot: {"max_trailing_logs": 5},
        raft_snapshot: {"path": str(tmp_path / "a.snap")},
        raft_gate: {"state": "dispensable", "node_id": member["node_id"], "members": {member["node_id"]: server.url}},
        raft_seal: {},
    }[module]

    def error_with(token):
        with pytest.raises(ModuleFailed) as failure:
            run_module(module.main, server.options(token=token, **options))
        return failure.value.result

    weak = new_token(server, policies=["none"], no_default_policy=True)
    result = error_with(weak)
    assert ("has expired, is used up" in result["msg"], "denied" in str(result["symptoms"])) == (False, True)
    server.call("auth/token/revoke", token=weak)
    result = error_with(weak)
    assert ("has expired, is used up" in result["msg"], "denied" in str(result.get("symptoms"))) == (True, False)


def test_a_token_that_is_used_up_during_the_checks_fails_them(server):
    token = new_token(server, policies=POLICIES, num_uses=1000)
    assert "probe_failed" not in findings(server, token)
    needed = 1000 - look_up(server, token)["num_uses"]
    assert "is used up" in findings(server, new_token(server, policies=POLICIES, num_uses=needed - 3))["probe_failed"]
