# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the token role for the snapshot jobs. tests/servers/test_snapshot_role.py tries it with real servers."""

from __future__ import annotations

import json
import types
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster import module_base
from ansible_collections.holdfast.raft.plugins.module_utils._features.snapshot import token_role
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Client
from ansible_collections.holdfast.raft.plugins.modules import snapshot_token
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.http_stub import HttpStub

NEW_TOKEN = (200, {"auth": {"client_token": "of-the-job"}})
NO_MOUNT = (404, {"errors": ["no handler for route"]})
NOTHING = (404, {"errors": []})


def with_data(data):
    return 200, {"request_id": "1", "lease_id": "", "data": data}


@pytest.fixture
def leader(monkeypatch, tmp_path):
    """Provide a leader that denies each request without an entry in `responses`. `run` runs the module against it."""
    state = types.SimpleNamespace(responses={}, capabilities={}, writes={}, warnings=[], token_file=tmp_path / "token")
    state.token_file.write_text("of-the-run")

    def respond(request):
        path = request.path.removeprefix("/v1/")
        if path == "sys/capabilities-self":
            paths = json.loads(request.body)["paths"]
            return *with_data({name: state.capabilities.get(name, ["deny"]) for name in paths}), {}
        if request.command != "GET":
            state.writes[path] = json.loads(request.body)
        return *state.responses.get((request.command, path), (403, {"errors": ["permission denied"]})), {}

    def cluster_of(module):
        return mock.Mock(leader=lambda: Client(server.url, module_base.settings_of(module)))

    def run(check=False, **options):
        return run_module(
            snapshot_token.main, {"url": [server.url], "token_file": str(state.token_file), **options}, check
        )

    monkeypatch.setattr(module_base, "cluster_of", cluster_of)
    monkeypatch.setattr(module_base, "warn", lambda _module, text: state.warnings.append(text))
    state.run = run
    with HttpStub(respond) as server:
        yield state


def test_the_role_is_written_unless_it_is_up_to_date(leader):
    leader.responses = {("GET", token_role.PATH): NOTHING, ("PUT", token_role.PATH): (204, b"")}
    leader.capabilities = {token_role.PATH: ["root"]}
    assert leader.run(state="role", check=True)["changed"]
    assert not leader.writes
    assert leader.run(state="role")["grants_role"]
    stored = leader.writes[token_role.PATH]
    leader.responses["GET", token_role.PATH] = with_data({**stored, "allowed_entity_aliases": None})
    assert not leader.run(state="role")["changed"]
    leader.responses["GET", token_role.PATH] = with_data({**stored, "allowed_policies_glob": ["*"]})
    assert leader.run(state="role")["changed"]
    assert not leader.warnings


@pytest.mark.parametrize("status", [400, 403, 404, 405, 501])
@pytest.mark.parametrize("was_granted", [False, True])
def test_a_refused_role_is_a_warning_and_changes_no_permission(leader, status, was_granted):
    policy = f'path "{token_role.CREATE_PATH}" {{}}' if was_granted else ""
    leader.responses = {
        ("GET", token_role.PATH): NOTHING,
        ("PUT", token_role.PATH): (status, {"errors": ["no"]}),
        ("GET", token_role.MEMBERS_POLICY_PATH): with_data({"policy": policy}),
    }
    result = leader.run(state="role")
    assert (result["changed"], result["grants_role"]) == (False, was_granted)
    assert "was not written" in leader.warnings[0]


@pytest.mark.parametrize(
    ("role", "is_written"),
    [
        pytest.param((404, {"errors": ["unsupported path"]}), False, id="no token roles"),
        pytest.param(NOTHING, True, id="token roles"),
    ],
)
def test_check_mode_predicts_whether_the_servers_have_token_roles(
    leader: types.SimpleNamespace, role: object, is_written: bool
) -> None:
    leader.capabilities = {token_role.PATH: ["root"]}
    leader.responses = {("GET", token_role.PATH): role}
    result = leader.run(state="role", check=True)
    assert (result["changed"], result["grants_role"]) == (is_written, is_written)
    assert len(leader.warnings) == (0 if is_written else 1)


def test_a_token_that_may_use_the_role_creates_the_token_of_a_job(leader):
    leader.capabilities = {token_role.CREATE_PATH: ["update"]}
    leader.responses = {("PUT", token_role.CREATE_PATH): NEW_TOKEN}
    assert leader.run(state="permitted")["obstacle"] == ""
    assert leader.run(host="n2", policy="x", check=True)["client_token"] == ""
    assert not leader.writes
    assert leader.run(host="n2", policy="x")["client_token"] == "of-the-job"
    assert leader.writes == {token_role.CREATE_PATH: {"display_name": "snapshot-n2"}}


def test_an_administrator_needs_no_role(leader):
    leader.capabilities = dict.fromkeys(snapshot_token.ADMINISTRATOR_NEEDS, ("root",))
    assert leader.run(state="permitted")["obstacle"] == ""


@pytest.mark.parametrize(
    ("capability", "responses", "reason"),
    [
        ("deny", {}, "no policy of this token allows"),
        ("update", {("GET", token_role.PATH): NOTHING}, "no token role"),
        ("update", {("GET", "holdfast/snapshot"): NO_MOUNT}, "no mount holdfast/"),
    ],
)
def test_an_obstacle_names_its_reason_and_the_source_of_the_token(leader, capability, responses, reason):
    leader.capabilities = {token_role.CREATE_PATH: [capability]}
    leader.responses = responses
    obstacle = leader.run(state="permitted", check=True)["obstacle"]
    assert reason in obstacle
    assert f"the token in {leader.token_file}" in obstacle
    with pytest.raises(ModuleFailed) as failure:
        leader.run(host="n2", policy="x")
    assert obstacle in failure.value.result["msg"]
