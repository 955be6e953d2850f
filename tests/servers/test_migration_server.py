# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the proof and the canaries of a move. One server is both clusters: it is recorded, changed, and compared."""

from __future__ import annotations

import json

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.contents.reader import Reader
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.contents.source import Unreadable
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate.canaries import canary_token
from ansible_collections.holdfast.raft.plugins.modules import migration_canaries, migration_proof
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.migrate import server_work
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import StepFunction

pytestmark = pytest.mark.slow

RUN, VALUE = "move-1", "a-secret-value"
POLICIES = "sys/policies/acl"
RULES = 'path "one/a" { capabilities = ["read"] }'


@pytest.fixture(scope="module", autouse=True)
def mounts(server):
    for path, version in (("one", "1"), ("two", "2"), ("holdfast", "1")):
        server.call(f"sys/mounts/{path}", type="kv", options={"version": version})
    for path, kind in (("people", "userpass"), ("apps", "approle")):
        server.call(f"sys/auth/{path}", type=kind)


@pytest.fixture
def proof(server, tmp_path):
    """Provide a function that runs migration_proof, and returns its result even if it has found differences."""

    def run(state, **options):
        given = server.options(**{"state": state, "path": tmp_path / "inventory", "run_id": RUN, **options})
        try:
            return run_module(migration_proof.main, given)
        except ModuleFailed as failure:
            assert failure.result.get("differences") != []
            return {**failure.result, "failed": True}

    return run


def problems(result):
    assert bool(result["differences"]) == bool(result.get("failed"))
    return {entry["name"]: entry["problem"] for entry in result["differences"]}


def canaries(server, state, check=False):
    return run_module(migration_canaries.main, server.options(state=state, run_id=RUN), check)


def test_every_kind_of_loss_is_a_difference(server, proof, tmp_path):
    call = server.call
    for path in (
        "one/lost",
        "one/deep/er/a%20b",
        "holdfast/snapshot",
        *(f"two/data/{name}" for name in ("a", "a", "b/c", "d", "gone")),
    ):
        call(path, data={"v": VALUE})
    call("two/data/gone", "DELETE")
    call("two/destroy/a", versions=[2])
    call(f"{POLICIES}/web", policy=RULES)
    call("auth/people/users/ann", password="secret", token_bound_cidrs=["10.0.0.0/8"])
    call("auth/apps/role/web", token_ttl=60)
    call("auth/token/roles/job", orphan=True)
    call("sys/audit/lost", type="file", options={"file_path": str(tmp_path / "lost.log")})
    secret_id = call("auth/apps/role/web/secret-id")["data"]["secret_id_accessor"]
    revoked, _kept = (call("auth/token/create", policies=["web"], ttl="1h")["auth"]["accessor"] for _token in range(2))
    entity = call("identity/entity", name="ann", policies=["web"])["data"]["id"]
    group = call("identity/group", name="team", member_entity_ids=[entity])["data"]["id"]
    assert proof("recorded")["changed"]
    assert VALUE not in (tmp_path / "inventory").read_text()
    call("holdfast/snapshot", begun=1)
    call("sys/audit/added", type="file", options={"file_path": str(tmp_path / "added.log")})
    equal = proof("compared")
    assert (problems(equal), equal["counts"]["secret"], equal["not_compared"]) == (
        {},
        6,
        {"added by the configuration": 1},
    )

    changes = {
        "one/lost": ("is missing", "one/lost", "DELETE", {}),
        "one/added": ("exists only in the new cluster", "one/added", "POST", {"v": "1"}),
        "one/deep/er/a b": ("differs in value", "one/deep/er/a%20b", "POST", {"data": {"v": "other"}}),
        "two/a": ("value of version 1", "two/destroy/a", "POST", {"versions": [1]}),
        "two/b/c": ("custom_metadata", "two/metadata/b/c", "POST", {"custom_metadata": {"owner": "web"}}),
        "two/d": ("deletion_time of version 1", "two/data/d", "DELETE", {}),
        "two/config": ("max_versions", "two/config", "POST", {"max_versions": 7}),
        "one/": ("max_lease_ttl", "sys/mounts/one/tune", "POST", {"max_lease_ttl": "9h"}),
        f"{POLICIES}/web": ("differs in text", f"{POLICIES}/web", "POST", {"policy": RULES.replace("read", "update")}),
        "auth/people/users/ann": ("token_bound_cidrs", "auth/people/users/ann", "POST", {"token_bound_cidrs": []}),
        "auth/apps/role/web": ("differs in role_id", "auth/apps/role/web/role-id", "POST", {"role_id": "other"}),
        f"auth/apps/role/web/secret-id/{secret_id}": (
            "is missing",
            "auth/apps/role/web/secret-id-accessor/destroy",
            "POST",
            {"secret_id_accessor": secret_id},
        ),
        "auth/token/roles/job": ("orphan", "auth/token/roles/job", "POST", {"orphan": False}),
        revoked: ("is missing", "auth/token/revoke-accessor", "POST", {"accessor": revoked}),
        f"identity/entity/id/{entity}": ("policies", f"identity/entity/id/{entity}", "POST", {"policies": ["admin"]}),
        f"identity/group/id/{group}": (
            "member_entity_ids",
            f"identity/group/id/{group}",
            "POST",
            {"member_entity_ids": []},
        ),
        "sys/audit/lost/": ("is missing", "sys/audit/lost", "DELETE", {}),
    }
    for _problem, path, method, body in changes.values():
        call(path, method, **body)
    result = proof("compared")
    call("sys/audit/added", "DELETE")
    assert set(problems(result)) == set(changes)
    assert {name: problem for name, problem in problems(result).items() if changes[name][0] not in problem} == {}
    assert VALUE not in json.dumps(result)


def test_a_token_that_gains_a_capability_is_a_difference(server, proof):
    """The report excuses the new text of one policy, but not its effect on the paths of another."""
    for name, path in (("fixed", "one/shared"), ("replaced", "one/own")):
        server.call(f"{POLICIES}/{name}", policy=RULES.replace("one/a", path))
    accessor = server.call("auth/token/create", policies=["fixed", "replaced"])["auth"]["accessor"]
    proof("recorded")
    server.call(f"{POLICIES}/replaced", policy='path "one/other" { capabilities = ["read"] }')
    assert problems(proof("compared", report={"replaced_policies": ["replaced"]})) == {}
    server.call(f"{POLICIES}/replaced", policy='path "one/shared" { capabilities = ["delete"] }')
    assert problems(proof("compared", report={"replaced_policies": ["replaced"]})) == {
        accessor: "differs in capabilities from fixed"
    }


def test_only_an_accepted_mount_may_stay_behind(server, proof):
    for path in ("left", "left-too"):
        server.call(f"sys/mounts/{path}", type="kv")
        server.call(f"{path}/a", v="1")
    proof("recorded")
    run_module(StepFunction(server_work.tidy_copy), server.options(remove=["left/"], settings=[]))
    assert "left/" not in run_module(StepFunction(server_work.read_new_cluster), server.options()).contents
    server.call("left-too/a", "DELETE")
    for accepted, lost in ((True, {"left-too/a"}), (False, {"left/", "left/a", "left-too/a"})):
        assert (
            set(problems(proof("compared", report={"left_behind": [{"name": "left/", "accepted": accepted}]}))) == lost
        )


def test_a_path_that_was_accepted_as_unusable_is_no_difference(server, proof, monkeypatch):
    path, get = "auth/people/users/broken", Reader.get
    server.call(path, password="secret")
    proof("recorded")

    def failing(reader, name, query=""):
        if name == path:
            raise Unreadable(path, 500)
        return get(reader, name, query)

    monkeypatch.setattr(Reader, "get", failing)
    assert set(problems(proof("compared"))) == {path}
    assert proof("compared", report={"accepted": [f"{path}:unusable"]})["fields_not_compared"] == [f"{path}:unusable"]


def test_an_inventory_fits_only_its_own_run(proof):
    assert "cannot be read" in proof("compared")["msg"]
    proof("recorded")
    assert "another token or run_id" in proof("compared", run_id="move-2")["msg"]
    assert "run_id is empty" in proof("recorded", run_id=" ")["msg"]
    assert "unknown form" in proof("compared", report={"to": "consul"})["msg"]


@pytest.mark.parametrize(
    ("denied", "token", "message"),
    [
        ("two/data/*", {}, "cannot be read completely"),
        ("auth/people/users/*", {}, "cannot be read completely"),
        ("sys/audit-hash/none", {"num_uses": 999}, "limited number of uses"),
    ],
)
def test_a_token_that_could_miss_something_records_nothing(server, proof, tmp_path, denied, token, message):
    server.call("two/data/hidden", data={"v": "1"})
    rules = (
        f'path "*" {{ capabilities = ["read", "list", "update", "sudo"] }} path "{denied}" {{ capabilities = ["deny"] '
        "}"
    )
    server.call(f"{POLICIES}/mover", policy=rules)
    assert (
        message
        in proof(
            "recorded", token=server.call("auth/token/create", policies=["mover"], **token)["auth"]["client_token"]
        )["msg"]
    )
    assert not (tmp_path / "inventory").exists()


def test_the_canaries_show_broken_logins_and_leave_nothing_behind(server, proof, tmp_path):
    server.call("auth/apps/role/client", role_id="client", bind_secret_id=False, secret_id_bound_cidrs="127.0.0.1/32")
    server.call("auth/apps/login", role_id="client")
    before = tmp_path / "before"
    proof("recorded", path=before)
    assert canaries(server, "present", check=True)["changed"]
    assert not canaries(server, "absent")["changed"]
    name = canaries(server, "present")["name"]
    assert not canaries(server, "present")["changed"]
    proof("recorded")
    equal = proof("compared")
    assert (problems(equal), equal["counts"]["canary"]) == ({}, 3)

    def faults(**options):
        return {
            entry["name"]: entry["problem"]
            for entry in proof("compared", **options)["differences"]
            if entry["kind"] == "canary"
        }

    user = f"auth/{name}-userpass/users/canary"
    server.call(f"{user}/password", password="another")
    assert faults() == {"user": "cannot log in (status 400)"}
    report = {"log_in_again": [{"name": user}]}
    for paths, fault in (
        ([f"{name}/*"], f"may read {name}/data/closed"),
        ([f"{name}/data/open", "sys/mounts"], "may read sys/mounts"),
        (["nothing"], "cannot read its secret (status 403)"),
    ):
        server.call(
            f"{POLICIES}/{name}", policy=json.dumps({"path": {path: {"capabilities": ["read"]} for path in paths}})
        )
        assert faults(report=report) == {"token": fault, "AppRole": fault}
    server.call(f"{POLICIES}/{name}", policy=RULES.replace("one/a", f"{name}/data/open"))
    server.call(f"{name}/data/open", data={"value": "another"})
    assert faults(report=report)["token"] == "reads a wrong value"

    assert canaries(server, "absent", check=True)["changed"]
    assert server.request("POST", "auth/token/lookup", {"token": canary_token(server.token, RUN)}).ok
    assert canaries(server, "absent")["changed"]
    assert problems(proof("compared", path=before)) == {}
    assert len(server.read("identity/entity-alias/id?list=true")["keys"]) == 1
