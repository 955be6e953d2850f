# SPDX-License-Identifier: GPL-3.0-or-later
"""The token role of the snapshot jobs with real servers: what it gives, and what it must not give."""

from __future__ import annotations

import pathlib
import typing as t

import pytest
from framework import ROOT
from framework.login import ADMINISTRATOR
from framework.products import PRODUCTS
from framework.single_server import Api, SingleServer

from ansible_collections.holdfast.raft.plugins.module_utils._features.snapshot import token_role
from ansible_collections.holdfast.raft.plugins.modules import snapshot_token
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

pytestmark = pytest.mark.slow
JOB_POLICY = (ROOT / "playbooks/files/policies/snapshot.hcl").read_text()


@pytest.fixture(scope="module", params=PRODUCTS)
def server(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[SingleServer]:
    with SingleServer(request.param, tmp_path_factory.mktemp("server")) as started:
        wide_role = {"allowed_policies_glob": ["*"], "allowed_entity_aliases": ["*"], "token_num_uses": 5}
        started.call(token_role.PATH, **wide_role)
        assert "stored the token role holdfast-snapshot" in started.play("policies")
        run(started, started, host="n1", policy=JOB_POLICY)
        yield started


def run(server: SingleServer, client: Api, **options: t.Any) -> dict[str, t.Any]:
    connection = {"url": [server.url], "token": client.token}
    return run_module(snapshot_token.main, {**connection, **options})


def client_with(server: SingleServer, *policies: str) -> Api:
    token = server.call("auth/token/create-orphan", policies=list(policies))["auth"]["client_token"]
    return Api(server.url, token, server.ca_cert)


def look_up(server: SingleServer, token: str) -> dict[str, t.Any]:
    return dict(server.call("auth/token/lookup", token=token)["data"])


def test_the_role_is_written_once(server: SingleServer) -> None:
    assert not run(server, server, state="role")["changed"]


def test_the_role_is_not_exported(server: SingleServer, tmp_path: pathlib.Path) -> None:
    server.play("export_config", holdfast_export_file=tmp_path / "config.yml")
    lines = (tmp_path / "config.yml").read_text().splitlines()
    assert not [line for line in lines if f"path: {token_role.PATH}" in line]
    assert [line for line in lines if token_role.PATH in line and "the playbooks write it" in line]


def test_a_members_token_creates_a_token_that_does_the_job(server: SingleServer) -> None:
    members = client_with(server, "holdfast-members")
    assert run(server, members, state="permitted")["obstacle"] == ""
    job = Api(server.url, run(server, members, host="n2", policy=JOB_POLICY)["client_token"], server.ca_cert)
    members.call("auth/token/revoke-self")
    token = look_up(server, job.token)
    assert (token["policies"], token["display_name"]) == (["holdfast-snapshot"], "token-snapshot-n2")
    assert (token["creation_ttl"], token["num_uses"]) == (token_role.PERIOD_S, 0)
    assert job.call("auth/token/renew-self")["auth"]["lease_duration"] == token_role.PERIOD_S
    assert job.request("GET", "sys/storage/raft/snapshot").ok
    job.call("holdfast/snapshot", every=1)
    assert job.request("POST", token_role.CREATE_PATH, {}).status_code == 403


@pytest.mark.parametrize(
    "wish",
    [
        {"policies": ["holdfast-members"]},
        {"policies": ["holdfast-snapshot", "holdfast-seal"]},
        {"policies": ["default"]},
        {"policies": ["root"]},
        {"no_default_policy": False},
        {"entity_alias": "admin"},
        {"ttl": "87600h"},
        {"period": "87600h"},
        {"explicit_max_ttl": "87600h"},
        {"type": "batch"},
        {"id": "chosen"},
    ],
    ids=str,
)
def test_the_role_gives_nothing_beyond_the_job(server: SingleServer, wish: dict[str, t.Any]) -> None:
    response = client_with(server, "holdfast-members").request("POST", token_role.CREATE_PATH, wish)
    if not response.ok:
        assert response.status_code in (400, 403)
        return
    created = response.json()["auth"]["client_token"]
    token = look_up(server, created)
    assert (token["policies"], token["entity_id"], token["type"]) == (["holdfast-snapshot"], "", "service")
    assert created != "chosen"
    assert token["ttl"] <= token_role.PERIOD_S
    renewed = Api(server.url, created, server.ca_cert).call("auth/token/renew-self", increment="87600h")
    assert renewed["auth"]["lease_duration"] <= token_role.PERIOD_S


def test_a_token_does_not_inherit_the_entity_of_its_creator(server: SingleServer) -> None:
    server.call("auth/token/roles/person", allowed_policies=["holdfast-members"], allowed_entity_aliases=["admin"])
    person = server.call("auth/token/create/person", entity_alias="admin")["auth"]
    assert person["entity_id"]
    created = Api(server.url, person["client_token"], server.ca_cert).call(token_role.CREATE_PATH)
    assert look_up(server, created["auth"]["client_token"])["entity_id"] == ""


def test_a_members_token_cannot_change_the_role(server: SingleServer) -> None:
    members = client_with(server, "holdfast-members")
    assert members.request("POST", token_role.PATH, {"allowed_policies": ["holdfast-seal"]}).status_code == 403


def test_a_token_that_writes_only_policies_leaves_the_role_usable(server: SingleServer) -> None:
    server.call("sys/policies/acl/writer", policy='path "sys/policies/acl/*" { capabilities = ["read", "update"] }')
    result = run(server, client_with(server, "writer"), state="role")
    assert (result["changed"], result["grants_role"]) == (False, True)


def test_another_token_is_refused_with_its_source(server: SingleServer) -> None:
    status = client_with(server, "holdfast-status")
    assert "the token of the option token" in run(server, status, state="permitted")["obstacle"]
    with pytest.raises(ModuleFailed, match=r"n2 needs a new token.*the token of the option token"):
        run(server, status, host="n2", policy=JOB_POLICY)


def test_the_first_schedule_needs_an_administrator(server: SingleServer) -> None:
    server.call("sys/mounts/holdfast", "DELETE")
    try:
        reader = client_with(server, "holdfast-members", "holdfast-status")
        assert "no mount holdfast/" in run(server, reader, state="permitted")["obstacle"]
        with pytest.raises(ModuleFailed, match="no mount holdfast/"):
            run(server, client_with(server, "holdfast-members"), host="n2", policy=JOB_POLICY)
    finally:
        run(server, server, host="n1", policy=JOB_POLICY)


@pytest.mark.parametrize("policy", ["holdfast-members", "admin"])
@pytest.mark.parametrize("limit", [{"type": "batch"}, {"num_uses": 100}])
def test_a_token_that_cannot_create_tokens_is_found_beforehand(
    server: SingleServer, limit: dict[str, t.Any], policy: str
) -> None:
    server.call("sys/policies/acl/admin", policy=ADMINISTRATOR)
    client = Api(
        server.url, server.call("auth/token/create-orphan", policies=[policy], **limit)["auth"]["client_token"]
    )
    assert "cannot create tokens" in run(server, client, state="permitted")["obstacle"]

    stored = server.read("sys/policies/acl/holdfast-snapshot")
    with pytest.raises(ModuleFailed, match="service token"):
        run(server, client, host="n2", policy=f'{JOB_POLICY}\npath "new" {{ capabilities = ["read"] }}')
    assert server.read("sys/policies/acl/holdfast-snapshot") == stored
