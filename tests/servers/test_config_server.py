# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of what the module api_objects deletes, keeps, refuses and hides."""

from __future__ import annotations

import json

import pytest
import requests

from ansible_collections.holdfast.raft.plugins.module_utils._cluster import module_base
from ansible_collections.holdfast.raft.plugins.module_utils._features.configure.entries import Entry
from ansible_collections.holdfast.raft.plugins.module_utils._features.configure.run import destroys_data
from ansible_collections.holdfast.raft.plugins.modules import api_objects
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

POLICIES = "sys/policies/acl"
RULES = 'path "a" { capabilities = ["read"] }'
EVERYTHING = 'path "*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }'


def entry(path, write_only=None, **data):
    return {"path": path, "data": data, "write_only": write_only}


def absent(path):
    return {"path": path, "state": "absent"}


@pytest.fixture(scope="module", autouse=True)
def mounts(server):
    for path, version in (("one", "1"), ("two", "2")):
        server.call(f"sys/mounts/{path}", type="kv", options={"version": version})
    for path, kind in (("people", "userpass"), ("staff", "userpass"), ("apps", "approle")):
        server.call(f"sys/auth/{path}", type=kind)


@pytest.fixture
def apply(server, monkeypatch):
    """Provide a function that runs the module, and returns its result with its warnings."""

    def run(*objects, check=False, **options):
        warnings = []
        monkeypatch.setattr(module_base, "warn", lambda _module, text: warnings.append(text))
        return {
            **run_module(api_objects.main, server.options(objects=list(objects), **options), check),
            "warnings": warnings,
        }

    return run


@pytest.fixture
def settles(apply):
    """Provide a function that applies a change, which check mode must predict and a second run must find in place."""

    def run(*objects, **options):
        predicted, result = apply(*objects, check=True, **options), apply(*objects, **options)
        assert result["changed"]
        assert (predicted["written"], predicted["deleted"]) == (result["written"], result["deleted"])
        assert not apply(*objects, **options)["changed"]
        return result

    return run


def limited(server, rules):
    server.call(f"{POLICIES}/holdfast-limited", policy=rules)
    return server.call("auth/token/create", policies=["holdfast-limited"])["auth"]["client_token"]


def test_pruning_keeps_declared_built_in_and_own_policies(server, settles):
    for name in ("declared", "stale", "holdfast-snapshot", "of-token", "of-entity"):
        server.call(f"{POLICIES}/{name}", policy=EVERYTHING)
    server.call(
        "auth/people/users/operator", password="secret", token_policies=["of-token"], token_no_default_policy=True
    )
    login = server.call("auth/people/login/operator", password="secret")["auth"]
    server.call(f"identity/entity/id/{login['entity_id']}", policies=["of-entity"])
    result = settles(
        entry(f"{POLICIES}/Declared", policy=EVERYTHING), prune=["sys/policy"], token=login["client_token"]
    )
    assert result["deleted"] == [f"{POLICIES}/stale"]
    assert [warning.split()[0] for warning in result["warnings"]] == [f"{POLICIES}/of-entity", f"{POLICIES}/of-token"]
    assert {"declared", "default", "holdfast-snapshot", "of-token", "of-entity"} <= set(
        server.read(f"{POLICIES}?list=true")["keys"]
    )


def test_pruning_is_refused_if_the_token_cannot_see_its_policies(server, apply):
    rules = EVERYTHING + '\npath "auth/token/lookup-self" { capabilities = ["deny"] }'
    server.call(f"{POLICIES}/undeclared", policy=RULES)
    with pytest.raises(ModuleFailed, match="read on auth/token/lookup-self"):
        apply(prune=[POLICIES], token=limited(server, rules))
    assert server.read(f"{POLICIES}/undeclared")


@pytest.mark.parametrize(
    ("written", "listed"), [("one/pruned", "one/pruned"), ("two/data/pruned", "two/metadata/pruned")]
)
def test_pruning_deletes_only_undeclared_secrets_below_its_path(server, settles, written, listed):
    for name in ("/kept", "/Kept", "/deep", "/deep/kept", "/deep/stale", "-sibling"):
        server.call(written + name, data={"v": "1"})
    result = settles(*(entry(written + name, data={"v": "1"}) for name in ("/kept", "/deep/kept")), prune=[listed])
    assert sorted(result["deleted"]) == [listed + name for name in ("/Kept", "/deep", "/deep/stale")]
    assert all(server.read(written + name) for name in ("/kept", "/deep/kept", "-sibling"))


def test_an_entry_for_a_part_of_a_role_keeps_the_role(server, settles):
    for name in ("kept", "stale"):
        server.call(f"auth/apps/role/{name}", token_ttl=60)
    assert settles(entry("auth/apps/role/kept/role-id", role_id="fixed"), prune=["auth/apps/role"])["deleted"] == [
        "auth/apps/role/stale"
    ]


@pytest.mark.parametrize(
    ("objects", "prune", "message"),
    [
        *(([], [path], "never removes a mount") for path in ("sys/mounts", "sys/auth/people", "sys/namespaces")),
        *(([], [path], "only policies and quotas") for path in ("sys", "sys/audit", "sys/leases/lookup")),
        *(([], [path], "lists credentials") for path in ("auth/token/accessors", "auth/apps/role/kept/secret-id")),
        ([], ["identity/entity/id"], "it lists IDs"),
        ([], ["one/.."], "relative part"),
        ([], ["two/data"], "lists its secrets below two/metadata"),
        ([], ["tow/metadata"], "no mount serves it"),
        ([entry("sys/mounts/one", type="kv-v2")], ["one/metadata"], "in the run that upgrades its mount"),
        ([absent("sys/mounts/one")], [], "removing sys/mounts/one would delete all data"),
        ([absent("sys/auth/people")], [], "removing sys/auth/people would delete all data"),
        ([absent("sys/mounts/one/tune")], [], "cannot be absent"),
        ([absent("sys/mounts/one"), entry("sys/mounts/one/tune", description="a")], [], "one is absent"),
        ([entry("one/a", v="1"), absent("one/a")], [], "have the same path"),
        ([{"path": "one/a", "state": "gone"}], [], "state must be one of"),
        ([entry("sys/mounts/two", type="kv-v1")], [], "version 2, not 1"),
        ([entry("sys/mounts/two", type="kv", local=True)], [], "cannot be changed"),
        ([entry("sys/auth/people", type="approle")], [], "has type userpass, not approle"),
        ([entry("sys/mounts/new", description="a")], [], "has no type"),
        ([entry("sys/mounts/new", type="kv", version="2")], [], "a mount has no field version"),
        ([entry("sys/mounts/new", type="kv", options={"verison": "2"})], [], "did you mean version"),
        ([entry("tow/data/a", data={})], [], "no mount that this token can see"),
        ([entry("two/a", v="1")], [], "the secret's path is two/data/a"),
        ([entry("two/data/a", v="1")], [], "one level deeper"),
        ([entry("auth/people/users/ann", password="s3cret")], [], "move it from data to write_only"),
        ([entry("identity/entity/name/ann", password="s3cret")], [], "move it from data to write_only"),
        ([entry("one/a", **{"password:s3cret": None})], [], "whose name includes its value"),
        (
            [entry("auth/people/users/ann", {"password": "s3cret"}, token_bound_cidr="10.0.0.0/8")],
            [],
            "did you mean token_bound_cidrs",
        ),
        ([entry("auth/people/users/ann", {"passphrase": "s3cret"})], [], "has no field passphrase"),
        ([entry("auth/people/users/ann"), entry("auth/people/users/Ann")], [], "are the same object"),
        ([entry(f"{POLICIES}/FIRST", policy=RULES)], [], "are the same object"),
        ([entry(f"{POLICIES}/empty", policy=" ")], [], "needs the field policy"),
        ([entry("auth/people/uzers/ann")], [], "the server has no path"),
        ([entry("auth/apps/login")], [], "it is an action"),
        ([entry("identity/entity/name/a", aliases={"nowhere": "a"})], [], "is no auth method"),
        ([entry(f"identity/entity/name/{name}", aliases={"people": "a"}) for name in "ab"], [], "have the same alias"),
        ([entry("identity/entity/name/a", alias={"people": "a"})], [], "did you mean aliases"),
        ([entry("identity/group/name/a", aliases={"people": "a"})], [], "only a group with type: external"),
        (
            [entry("identity/group/name/a", type="external", aliases={"people": "a", "staff": "a"})],
            [],
            "only one alias",
        ),
        ([entry("identity/group/name/a", type="external", member_entities=[])], [], "only an internal group"),
        ([entry("identity/group/name/a", member_entities=[], member_entity_ids=[])], [], "either by name or by ID"),
        ([entry("identity/group/name/a", member_entities=["nobody"])], [], "must exist or be declared"),
    ],
)
def test_a_dangerous_configuration_is_refused_before_the_first_write(server, apply, objects, prune, message):
    with pytest.raises(ModuleFailed, match=message) as failure:
        apply(entry(f"{POLICIES}/first", policy=RULES), *objects, prune=prune)
    assert "s3cret" not in json.dumps(failure.value.result)
    assert server.read(f"{POLICIES}/first") is None


def test_removing_a_namespace_needs_a_confirmation_too():
    """holdfast has no namespaces, so the rule is asked directly."""
    entries = (Entry("sys/namespaces/team", present=False), Entry("sys/namespaces/team"), Entry("one/a", present=False))
    assert list(map(destroys_data, entries)) == [True, False, False]


@pytest.mark.parametrize(("timeout", "wait_timeout", "removed"), [(30, 120, True), (120, 0, True), (30, 60, False)])
def test_the_removal_of_a_mount_that_takes_100_seconds(apply, monkeypatch, timeout, wait_timeout, removed):
    send = requests.Session.request

    def request(session, method, url, **options):
        if method == "DELETE" and options["timeout"][1] < 100:
            raise requests.ReadTimeout
        return send(session, method, url, **options)

    apply(entry("sys/mounts/large", type="kv"))
    monkeypatch.setattr(requests.Session, "request", request)
    options = {"allow_unmount": True, "timeout": timeout, "wait_timeout": wait_timeout}
    if removed:
        assert apply(absent("sys/mounts/large"), **options)["deleted"] == ["sys/mounts/large"]
    else:
        with pytest.raises(ModuleFailed, match=r"may still be deleting the data in sys/mounts/large\. .*wait_timeout"):
            apply(absent("sys/mounts/large"), **options)


def test_a_mount_is_tuned_in_place_and_removed_only_on_request(server, settles, apply):
    settles(entry("team/data/a", data={"v": "kept"}), entry("sys/mounts/team", type="kv-v2"), prune=["team/metadata"])
    settles(entry("sys/mounts/team", type="kv-v2", description="new", config={"max_lease_ttl": "2h"}))
    assert (server.read("team/data/a")["data"], server.read("sys/mounts")["team/"]["config"]["max_lease_ttl"]) == (
        {"v": "kept"},
        7200,
    )
    removed = settles(absent("sys/mounts/team"), absent("team/metadata/a"), allow_unmount=True)
    assert (removed["deleted"], removed["warnings"]) == (["sys/mounts/team"], [])
    with pytest.raises(ModuleFailed, match="Nothing was configured: no mount serves team/metadata/a"):
        apply(absent("team/metadata/a"))


@pytest.mark.parametrize(
    ("failing", "message"),
    [
        (
            entry("auth/apps/role/odd", colour="red"),
            "did not store it as written. auth/apps/role/odd has no field colour",
        ),
        (entry("auth/apps/role/bad", token_ttl="soon"), "400"),
    ],
)
def test_nothing_is_deleted_unless_all_writes_are_verified(server, apply, failing, message):
    for name in ("old/a", "gone"):
        server.call(f"one/{name}", v="1")
    with pytest.raises(ModuleFailed, match=message) as failure:
        apply(absent("one/gone"), entry("one/new", v=message), failing, prune=["one/old"])
    assert (failure.value.result["written"][0], failure.value.result["deleted"]) == ("one/new", [])
    assert server.read("one/old/a") == server.read("one/gone") == {"v": "1"}


@pytest.mark.parametrize(
    ("objects", "message"),
    [
        ([absent("two/metadata/hidden")], "cannot tell whether two/metadata/hidden exists"),
        ([absent("sys/mounts/two")], "cannot tell whether sys/mounts/two exists"),
        ([absent("one/read-only")], "delete"),
        ([entry("one/read-only", v="2")], "update"),
        ([absent("one/denied")], "permission denied"),
    ],
)
def test_a_missing_permission_is_found_before_the_first_write(server, apply, objects, message):
    server.call("one/read-only", v="1")
    token = limited(
        server,
        'path "one/read-only" { capabilities = ["read"] } path "one/first" { capabilities = ["read", "create"] }',
    )
    with pytest.raises(ModuleFailed, match=f"Nothing was configured.*{message}"):
        apply(entry("one/first", v="1"), *objects, token=token)


@pytest.mark.parametrize("path", ["one/shown", "two/data/shown"])
def test_secrets_are_compared_exactly_and_never_shown(server, settles, path):
    for value in ({"key": "s3cret", "more": "1"}, {"key": "s3cret"}, {"key": "s3cret "}, {"key": "1"}, {"key": 1}):
        assert "s3cret" not in json.dumps(settles(entry(path, data=value)))
        assert server.read(path)["data"] == value
    assert settles(absent(path))["deleted"] == [path]
    assert server.read(path) is None


def test_a_create_only_secret_is_sent_again_only_on_request(server, apply):
    path = "two/data/once"
    for value, resend, stored in (("first", [], "first"), ("second", [], "first"), ("second", [path], "second")):
        result = apply({"path": path, "create_only": {"data": {"v": value}}}, entry("one/plain", v="1"), resend=resend)
        assert server.read(path)["data"] == {"v": stored}
    assert result["written"] == result["secrets_sent"] == [path]


def test_a_change_by_hand_is_undone_for_every_object(server, settles):
    roles = [
        entry(f"auth/apps/role/r{number}", token_policies="b, A", token_ttl="20m", role_id=f"id{number}")
        for number in range(9)
    ]
    assert len(settles(*roles)["written"]) == 9
    server.call("auth/apps/role/r7", token_policies=["a", "b", "admin"])
    server.call("auth/apps/role/r8/role-id", role_id="other")
    assert settles(*roles)["written"] == ["auth/apps/role/r7", "auth/apps/role/r8"]


def test_aliases_and_members_that_are_not_declared_lose_their_access(server, settles):
    def entity(name, **aliases):
        return entry(f"identity/entity/name/{name}", aliases=aliases)

    def aliases(name):
        return {
            alias["mount_path"]: alias["name"] for alias in server.read(f"identity/entity/name/{name}")["aliases"] or ()
        }

    group = "identity/group/name/team"
    settles(entity("ann", people="ann", staff="ann"), entity("bob"), entry(group, member_entities=["ann", "bob"]))
    settles(entity("ann", people="anna"), entry(group, member_entities=["bob"]))
    assert aliases("ann") == {"auth/people/": "anna"}
    assert server.read(group)["member_entity_ids"] == [server.read("identity/entity/name/bob")["id"]]
    settles(entity("bob", people="anna"), entry(group, member_entities=[]))
    assert (aliases("ann"), aliases("bob")) == ({}, {"auth/people/": "anna"})
    assert not server.read(group)["member_entity_ids"]
    assert settles(absent("identity/entity/name/bob"))["deleted"] == ["identity/entity/name/bob"]


def test_a_field_that_repeats_the_name_needs_no_record(server, apply):
    token = limited(server, 'path "auth/*" { capabilities = ["create", "read", "update"] }')
    user = {**entry("auth/people/users/Kim.Lee", username="Kim.Lee"), "create_only": {"password": "first"}}
    assert [apply(user, token=token)["changed"] for _run in range(2)] == [True, False]


@pytest.mark.parametrize("path", ["sys/policies/password/p", "sys/quotas/rate-limit/q", "sys/config/cors"])
def test_a_feature_that_only_holdfast_lacks_is_named(apply, path):
    with pytest.raises(ModuleFailed, match=f"holdfast does not support {path}; the same playbooks can deploy OpenBao"):
        apply(entry(path, enabled=True), check=True)
