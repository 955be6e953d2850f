# SPDX-License-Identifier: Apache-2.0
"""Tests of entities, groups and identity templates, through the API of a core."""

from __future__ import annotations

import asyncio
import gc
import json
import tracemalloc
import uuid
from pathlib import Path
from typing import Any

import pytest

from holdfast.audit.registry import DEVICES
from holdfast.audit.types import AuditSettings, DeviceConfig
from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.identity.records import PREFIX, REVISION, Entity
from holdfast.identity.store import IdentityStore
from holdfast.storage.batches import MAX_KEYS
from holdfast.storage.types import Unavailable
from tests.stores import BACKENDS

READ_ALL = 'path "kv/*" { capabilities = ["read"] }'
OWN_FOLDER = 'path "kv/{{%s}}/*" { capabilities = ["create", "read", "update"] }'


class Site:
    """A node with a KV mount and AppRole. Each user is a role whose role ID is its name and whose policy is `own`."""

    def __init__(self, node: Any) -> None:
        self.node, self.accessor = node, ""

    async def build(self) -> Site:
        await self.post("sys/mounts/kv", type="kv")
        await self.post("sys/auth/approle", type="approle")
        self.accessor = (await self.get("sys/auth"))["approle/"]["accessor"]
        await self.policy("reader", READ_ALL)
        for folder in ("ann", "bob", "ann/inner"):
            await self.post(f"kv/{folder}/a", v=folder)
        return self

    async def post(self, path: str, /, **body: Any) -> Any:
        answer = await self.node.done("POST", path, body)
        return answer and (answer["auth"] or answer["data"])

    async def get(self, path: str, method: str = "GET") -> Any:
        return (await self.node.done(method, path))["data"]

    async def refusal(self, path: str, /, **body: Any) -> str:
        """Send a write that must be refused without storing anything, and return the error."""
        before = await self.node.stored()
        status, answer = await self.node.call("POST", path, body)
        assert (status, await self.node.stored()) == (400, before), answer
        return str(answer["errors"][0])

    async def policy(self, name: str, text: str) -> Any:
        return await self.node.done("PUT", f"sys/policies/acl/{name}", {"policy": text})

    async def role(self, name: str) -> None:
        settings = {"bind_secret_id": False, "secret_id_bound_cidrs": "127.0.0.1/32", "token_policies": "own"}
        await self.post(f"auth/approle/role/{name}", role_id=name, **settings)

    async def log_in(self, name: str) -> Any:
        return await self.node.call("POST", "auth/approle/login", {"role_id": name}, "", address="127.0.0.1")

    async def user(self, name: str, /, **entity: Any) -> tuple[str, str]:
        """Log in as a new user, change its entity, and return its token and its entity's ID."""
        await self.role(name)
        auth = (await self.log_in(name))[1]["auth"]
        if entity:
            await self.post(f"identity/entity/id/{auth['entity_id']}", **entity)
        return auth["client_token"], auth["entity_id"]

    async def external(self, name: str, entity_alias: str) -> str:
        """Make a user a member of a new external group that may read everything, and return the ID of its alias."""
        group = await self.post("identity/group", name=name, type="external", policies=["reader"])
        alias = await self.post(
            "identity/group-alias", name=name, mount_accessor=self.accessor, canonical_id=group["id"]
        )
        await self.node.core.unsealed().identities.log_in(self.accessor, entity_alias, None, [name])
        return str(alias["id"])

    async def reads(self, token: str) -> list[str]:
        """Return the folders in which a token can read."""
        found = {one: await self.node.call("GET", f"kv/{one}/a", token=token) for one in ("ann", "bob", "ann/inner")}
        assert {status for status, _ in found.values()} <= {200, 403}
        return [folder for folder, (status, _) in found.items() if status == 200]


ANN, EVERYTHING = ["ann", "ann/inner"], ["ann", "bob", "ann/inner"]


@pytest.fixture(params=BACKENDS)
def backend(request: pytest.FixtureRequest) -> Any:
    """Run each test also on a storage backend that suspends at every call, as PostgreSQL does."""
    return request.param


@pytest.fixture
async def site(dev: Any) -> Site:
    return await Site(dev).build()


@pytest.mark.parametrize(
    "template",
    [
        "entity.name",
        "entity.metadata.home",
        "entity.aliases.ACCESSOR.name",
        "entity.aliases.ACCESSOR.metadata.role_name",
    ],
)
async def test_users_with_one_templated_policy_never_see_each_others_secrets(site: Site, template: str) -> None:
    await site.policy("own", OWN_FOLDER % f"identity.{template}".replace("ACCESSOR", site.accessor))
    ann, bob = [(await site.user(name, name=name, metadata={"home": name}))[0] for name in ("ann", "bob")]
    nobody = (await site.post("auth/token/create", policies=["own"]))["client_token"]
    for _ in range(2):  # The second time, every ACL comes from a cache.
        assert await asyncio.gather(*map(site.reads, (ann, bob, nobody))) == [ANN, ["bob"], []]
    assert (await site.node.call("POST", "kv/ann/a", {"v": 1}, bob))[0] == 403
    for token, capabilities in ((ann, ["create", "read", "update"]), (bob, ["deny"])):
        assert (await site.post("sys/capabilities", token=token, path="kv/ann/a"))["capabilities"] == capabilities


async def test_a_changed_name_or_policy_counts_for_an_existing_token(site: Site) -> None:
    await site.policy("own", OWN_FOLDER % "identity.entity.name")
    token, entity = await site.user("ann", name="ann")
    assert await site.reads(token) == ANN
    await site.post(f"identity/entity/id/{entity}", name="bob")
    assert await site.reads(token) == ["bob"]
    await site.policy("own", OWN_FOLDER % "identity.entity.metadata.missing")
    assert await site.reads(token) == []


async def test_a_group_template_applies_only_to_members(site: Site) -> None:
    await site.policy("own", OWN_FOLDER % "identity.groups.names.team.metadata.home")
    (ann, entity), (bob, _) = await site.user("ann"), await site.user("bob")
    await site.post("identity/group", name="team", metadata={"home": "ann"}, member_entity_ids=[entity])
    assert (await site.reads(ann), await site.reads(bob)) == (ANN, [])


@pytest.mark.parametrize(("closed", "left"), [("ann", ["bob"]), ("bob", ANN), ("ann/inner", ["ann", "bob"])])
async def test_a_templated_deny_counts_even_if_its_value_has_a_slash(site: Site, closed: str, left: list[str]) -> None:
    await site.policy("own", READ_ALL + '\npath "kv/{{identity.entity.metadata.closed}}/*" { capabilities = ["deny"] }')
    (token, _), (other, _) = await site.user("ann", metadata={"closed": closed}), await site.user("bob")
    assert (await site.reads(token), await site.reads(other)) == (left, EVERYTHING)


@pytest.mark.parametrize(
    ("path", "left"), [("kv/%s*", []), ("kv/%sbob/a", ANN), ("kv/+/%sa", EVERYTHING[2:]), ("kv/%s/*", EVERYTHING)]
)
async def test_a_templated_deny_counts_if_its_value_is_empty(site: Site, path: str, left: list[str]) -> None:
    denied = path % "{{identity.entity.metadata.closed}}"
    await site.policy("own", READ_ALL + f'\npath "{denied}" {{ capabilities = ["deny"] }}')
    (token, _), (other, _) = await site.user("ann", metadata={"closed": ""}), await site.user("bob")
    assert (await site.reads(token), await site.reads(other)) == (left, EVERYTHING)


@pytest.mark.parametrize(("path", "statuses"), [("kv/ann/%s*", [403, 403, 204]), ("kv/%s*", [403, 204, 403])])
async def test_a_narrower_rule_restricts_if_its_value_is_empty(site: Site, path: str, statuses: list[int]) -> None:
    writes = 'capabilities = ["create", "update"]'
    narrower = path % "{{identity.entity.metadata.part}}"
    rule = f'path "{narrower}" {{\n{writes}\ndenied_parameters = {{admin = []}}\n}}'
    await site.policy("own", f'path "kv/*" {{ {writes} }}\n{rule}')
    token, _ = await site.user("ann", metadata={"part": ""})
    requests = [("kv/ann/a", "admin"), ("kv/ann/a", "other"), ("kv/bob/a", "admin")]
    assert [(await site.node.call("POST", secret, {key: "1"}, token))[0] for secret, key in requests] == statuses


async def test_an_empty_value_is_no_name_in_a_role(site: Site) -> None:
    await site.policy("own", 'path "pki/issue/own" { capabilities = ["update"] }')
    await site.post("sys/mounts/pki", type="pki")
    await site.post("pki/root/generate/internal", common_name="ca", key_type="ec", ttl="1h")
    domains = {"allowed_domains": "{{identity.entity.metadata.team}}example.com", "allowed_domains_template": True}
    await site.post("pki/roles/own", key_type="ec", ttl="1m", allow_bare_domains=True, **domains)
    for user, team, status in (("ann", "web.", 200), ("bob", "", 400)):
        token, _ = await site.user(user, metadata={"team": team})
        request = {"common_name": f"{team}example.com"}
        assert (await site.node.call("POST", "pki/issue/own", request, token))[0] == status


@pytest.mark.parametrize("path", ["kv/%s", "kv/%s*", "kv/%s/a", "kv/%s/+", "+/%s/*"])
async def test_a_value_with_a_slash_or_wildcard_or_no_value_grants_nothing(site: Site, path: str) -> None:
    await site.policy("own", f'path "{path % "{{identity.entity.metadata.home}}"}" {{ capabilities = ["read"] }}')
    token, entity = await site.user("ann")
    for value in ("*", "a*", "+", "+/+", "ann/a", "ann/inner", "bob/", "/bob", "ann/../bob", ".", "..", ""):
        await site.post(f"identity/entity/id/{entity}", metadata={"home": value})
        assert await site.reads(token) == [], value


async def test_only_an_unknown_template_gives_a_warning(site: Site) -> None:
    assert await site.policy("own", OWN_FOLDER % "identity.entity.id") == ""
    (warning,) = (await site.policy("own", OWN_FOLDER % "identity.entity.nmae"))["warnings"]
    assert "identity.entity.nmae is not an identity template" in warning


async def test_the_default_policy_shows_a_token_only_its_own_entity(site: Site) -> None:
    (token, ann), (_, bob) = await site.user("ann", name="Ann"), await site.user("bob", name="bob")
    for path, status in ((f"id/{ann}", 200), ("name/Ann", 200), (f"id/{bob}", 403), ("name/bob", 403)):
        assert (await site.node.call("GET", f"identity/entity/{path}", token=token))[0] == status, path
    assert (await site.node.call("POST", f"identity/entity/id/{ann}", {"policies": "reader"}, token))[0] == 403


@pytest.mark.parametrize("kind", ["entity", "group"])
async def test_root_is_refused_in_any_spelling(site: Site, kind: str) -> None:
    made = await site.post(f"identity/{kind}", name="old")
    for path in (kind, f"{kind}/name/new", f"{kind}/name/old", f"{kind}/id/{made['id']}"):
        for policies in (["root"], ["ROOT"], ["a", " Root\t"], "a,rOOt", "root"):
            assert await site.refusal(f"identity/{path}", policies=policies) == "policies cannot contain root"


async def test_nested_groups_pass_policies_down_and_cannot_form_a_cycle(site: Site) -> None:
    token, entity = await site.user("ann")
    inner = (await site.post("identity/group", member_entity_ids=[entity]))["id"]
    middle = (await site.post("identity/group", member_group_ids=[inner]))["id"]
    outer = (await site.post("identity/group", member_group_ids=[middle], policies=["reader"]))["id"]
    for member in (inner, middle, outer):
        assert "cyclic" in await site.refusal(f"identity/group/id/{inner}", member_group_ids=[member])
    assert await site.reads(token) == EVERYTHING
    await site.node.done("DELETE", f"identity/group/id/{middle}")
    assert await site.reads(token) == []
    assert not [key for key in await site.node.stored(PREFIX) if middle in key]


async def test_two_concurrent_writes_cannot_form_a_cycle(site: Site) -> None:
    a, b = [(await site.post("identity/group"))["id"] for _ in range(2)]
    calls = (site.node.call("POST", f"identity/group/id/{x}", {"member_group_ids": [y]}) for x, y in ((a, b), (b, a)))
    assert sorted(status for status, _ in await asyncio.gather(*calls)) == [204, 400]


async def test_concurrent_first_logins_make_one_entity(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    await site.role("ann")
    commit = site.node.storage.transaction

    async def slow(*args: Any, **more: Any) -> Any:
        await asyncio.sleep(0.01)  # Every login finds no entity before the first one has stored it.
        return await commit(*args, **more)

    monkeypatch.setattr(site.node.storage, "transaction", slow)
    found = {body["auth"]["entity_id"] for _, body in await asyncio.gather(*(site.log_in("ann") for _ in range(8)))}
    assert list(found) == (await site.get("identity/entity/id", "LIST"))["keys"]
    assert len(found) == 1


async def test_a_login_that_changes_nothing_writes_only_its_token(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    _, entity = await site.user("ann")
    commit, written = site.node.storage.transaction, []

    async def noted(checks: Any, puts: Any, *args: Any, **more: Any) -> Any:
        written.append(list(puts))
        return await commit(checks, puts, *args, **more)

    monkeypatch.setattr(site.node.storage, "transaction", noted)
    assert (await site.log_in("ann"))[1]["auth"]["entity_id"] == entity
    (keys,) = written
    assert all(key.startswith("sys/token/") for key in keys), keys


@pytest.mark.parametrize("path", ["entity/id", "entity/name", "entity-alias/id"])
async def test_lists_are_paginated(site: Site, path: str) -> None:
    for name in "abcd":
        await site.user(name)
    whole = await site.get(f"identity/{path}", "LIST")
    page = (await site.node.done("LIST", f"identity/{path}", {"after": whole["keys"][0], "limit": 2}))["data"]
    assert page["keys"] == whole["keys"][1:3]
    assert page.get("key_info", {}) == {
        key: info for key, info in whole.get("key_info", {}).items() if key in page["keys"]
    }


async def test_storage_keys_show_no_names(site: Site) -> None:
    await site.user("secret-role-id", name="secret-name")
    keys = await site.node.stored(PREFIX)
    assert keys
    assert not [key for key in keys if "secret" in key]


async def test_a_disabled_entity_can_neither_log_in_nor_use_its_tokens(site: Site) -> None:
    await site.policy("own", READ_ALL)
    token, entity = await site.user("ann")
    assert await site.reads(token) == EVERYTHING
    await site.post(f"identity/entity/id/{entity}", disabled=True)
    assert (await site.reads(token), (await site.log_in("ann"))[0]) == ([], 403)
    for method, path in (("GET", "auth/token/lookup-self"), ("GET", "sys/internal/ui/mounts/kv")):
        assert await site.node.call(method, path, token=token) == (403, {"errors": ["permission denied"]})
    assert (await site.post("sys/capabilities", token=token, path="kv/ann/a"))["capabilities"] == ["deny"]
    await site.post(f"identity/entity/id/{entity}", disabled=False)
    assert (await site.reads(token), (await site.log_in("ann"))[0]) == (EVERYTHING, 200)


async def test_the_tokens_of_a_deleted_entity_stay_refused_after_a_new_login(site: Site) -> None:
    await site.policy("own", READ_ALL)
    token, entity = await site.user("ann")
    await site.post("identity/group", member_entity_ids=[entity])
    assert await site.reads(token) == EVERYTHING
    await site.node.done("DELETE", f"identity/entity/id/{entity}")
    assert not [key for key in await site.node.stored(PREFIX) if entity in key or "/entity" in key]
    again = (await site.log_in("ann"))[1]["auth"]
    assert again["entity_id"] not in ("", entity)
    assert (await site.reads(token), await site.reads(again["client_token"])) == ([], EVERYTHING)


async def test_a_child_token_inherits_the_entity_and_an_orphan_does_not(site: Site) -> None:
    await site.policy("own", 'path "auth/token/create*" { capabilities = ["update"] }')
    token, entity = await site.user("ann", policies=["reader"])
    child, orphan = [
        (await site.node.done("POST", f"auth/token/{path}", {}, token))["auth"] for path in ("create", "create-orphan")
    ]
    assert (child["entity_id"], child["identity_policies"], orphan["entity_id"]) == (entity, ["reader"], "")
    assert (await site.reads(child["client_token"]), await site.reads(orphan["client_token"])) == (EVERYTHING, [])
    await site.post(f"identity/entity/id/{entity}", policies=[])
    assert await site.reads(child["client_token"]) == []


async def test_entity_alias_needs_a_role_that_allows_it(site: Site) -> None:
    await site.post("auth/token/roles/ci", allowed_entity_aliases=["job-*"], allowed_policies=["own"])
    assert "token role" in await site.refusal("auth/token/create", entity_alias="job-1")
    assert "allowed_entity_aliases" in await site.refusal("auth/token/create/ci", entity_alias="admin")
    one, same, other = [
        await site.post("auth/token/create/ci", entity_alias=name) for name in ("job-1", "JOB-1", "job-2")
    ]
    assert one["entity_id"] == same["entity_id"] != other["entity_id"]
    await site.post(f"identity/entity/id/{one['entity_id']}", policies=["reader"])
    assert (await site.reads(one["client_token"]), await site.reads(other["client_token"])) == (EVERYTHING, [])
    await site.post(f"identity/entity/id/{one['entity_id']}", disabled=True)
    assert (await site.node.call("POST", "auth/token/create/ci", {"entity_alias": "job-1"}))[0] == 403


async def test_an_alias_made_in_advance_decides_the_entity(site: Site) -> None:
    entity = (await site.post("identity/entity", name="ann", policies=["reader"]))["id"]
    await site.post("identity/entity-alias", name="ann", mount_accessor=site.accessor, canonical_id=entity)
    token, found = await site.user("ann")
    assert (found, await site.reads(token)) == (entity, EVERYTHING)


async def test_a_login_sets_only_the_external_groups_of_its_own_auth_method(site: Site) -> None:
    _, entity = await site.user("ann")
    other = (await site.get("sys/auth"))["token/"]["accessor"]
    await site.post("identity/entity-alias", name="ann", mount_accessor=other, canonical_id=entity)
    a, b, c = [
        (await site.post("identity/group-alias", name=name, mount_accessor=accessor))["canonical_id"]
        for name, accessor in (("a", site.accessor), ("b", site.accessor), ("a", other))
    ]
    for accessor, names, groups in (
        (other, ["a"], {c}),
        (site.accessor, ["a", "x"], {a, c}),
        (site.accessor, ["B"], {b, c}),
    ):
        assert await site.node.core.unsealed().identities.log_in(accessor, "ann", None, names) == entity
        assert set((await site.get(f"identity/entity/id/{entity}"))["group_ids"]) == groups


async def test_audit_entries_name_the_entity_and_its_policies(new_node: Any, tmp_path: Path) -> None:
    log = tmp_path / "audit.log"
    device = DeviceConfig("main/", "file", "", {"file_path": str(log)})
    node = new_node(audit=AuditSettings(kinds=DEVICES, declared=(device,)))
    await node.init()
    await node.unseal()
    try:
        site = await Site(node).build()
        token, entity = await site.user("ann", policies=["reader"])
        await site.log_in("ann")
        await node.done("GET", "kv/ann/a", token=token)
    finally:
        await node.core.shutdown()
    login, request, response = [json.loads(line) for line in log.read_text().splitlines()[-3:]]
    for auth in (login["response"]["auth"], request["auth"], response["auth"]):
        assert (auth["entity_id"], auth["identity_policies"]) == (entity, ["reader"])
        assert (auth["token_policies"], auth["policies"]) == (["default", "own"], ["default", "own", "reader"])
    assert request["request"]["client_id"] == entity


async def test_two_entities_never_get_the_same_generated_name(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    """A name has 32 bits of the ID, so a collision is likely among 100,000 entities."""
    random = uuid.uuid4
    monkeypatch.setattr(uuid, "uuid4", lambda: f"{random().int % 8:08}{str(random())[8:]}")
    for number in range(2):
        await site.user(f"user{number}")
        await site.user(f"other{number}")
        await site.post("identity/entity")
        await site.post("identity/entity-alias", name=f"later{number}", mount_accessor=site.accessor)
    assert len(set((await site.get("identity/entity/name", "LIST"))["keys"])) == 8


async def test_a_rule_without_capabilities_still_denies_if_its_value_has_a_slash(site: Site) -> None:
    await site.policy("own", READ_ALL + '\npath "kv/{{identity.entity.metadata.closed}}/*" { capabilities = [] }')
    assert await site.reads((await site.user("ann", metadata={"closed": "ann/inner"}))[0]) == ["ann", "bob"]


async def test_a_rule_for_a_name_with_a_slash_ignores_case(site: Site) -> None:
    await site.post("identity/group", name="acme/admins")
    rules = {"*": "read", "acme/admins": "deny"}
    text = "\n".join(
        f'path "identity/group/name/{path}" {{ capabilities = ["{what}"] }}' for path, what in rules.items()
    )
    token = await site.node.token_with(text)
    for name, status in (("acme/admins", 403), ("ACME/admins", 403), ("acme/ADMINS", 403), ("acme/other", 404)):
        assert (await site.node.call("GET", f"identity/group/name/{name}", token=token))[0] == status, name


async def test_external_groups_survive_a_move_of_their_auth_method_but_not_its_removal(site: Site) -> None:
    _, entity = await site.user("ann")
    await site.post("auth/token/roles/ci", allowed_entity_aliases=["ann"], allowed_policies=["own"])
    other = (await site.get("sys/auth"))["token/"]["accessor"]
    await site.post("identity/entity-alias", name="ann", mount_accessor=other, canonical_id=entity)
    token = (await site.post("auth/token/create/ci", entity_alias="ann"))["client_token"]
    alias = await site.external("staff", "ann")
    await site.post("sys/remount", **{"from": "auth/approle", "to": "auth/moved"})
    assert (await site.get(f"identity/group-alias/id/{alias}"))["mount_path"] == "auth/moved/"
    assert await site.reads(token) == EVERYTHING
    await site.node.done("DELETE", "sys/auth/moved")
    assert await site.reads(token) == []


@pytest.mark.parametrize("how", ["deleted", "renamed", "moved"])
async def test_an_entity_loses_its_external_groups_with_its_alias(site: Site, how: str) -> None:
    token, entity = await site.user("ann")
    await site.external("staff", "ann")
    path = f"identity/entity-alias/id/{(await site.get(f'identity/entity/id/{entity}'))['aliases'][0]['id']}"
    await site.post(path, custom_metadata={"a": "b"})
    assert await site.reads(token) == EVERYTHING
    change = {"name": "bob"} if how == "renamed" else {"canonical_id": (await site.post("identity/entity"))["id"]}
    await site.node.done("DELETE" if how == "deleted" else "POST", path, change)
    assert await site.reads(token) == []


async def test_a_login_that_races_a_deletion_leaves_nothing_of_the_old_entity(site: Site) -> None:
    await site.user("ann")
    await site.external("staff", "ann")
    store = site.node.core.unsealed().identities
    for delay in range(12):
        entity = await store.log_in(site.accessor, "ann", None, [])

        async def later(steps: int) -> None:
            for _ in range(steps * 4):
                await asyncio.sleep(0)
            await store.log_in(site.accessor, "ann", {"step": str(steps)}, ["staff"])

        await asyncio.gather(later(delay), site.node.done("DELETE", f"identity/entity/id/{entity}"))
        assert not [key for key in await site.node.stored(PREFIX) if entity in key]


async def test_a_steady_stream_of_changes_refuses_no_request(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    token, entity = await site.user("ann", policies=["reader"])
    listing = site.node.storage.list

    async def slow(*args: Any) -> Any:
        await asyncio.sleep(0.005)  # A database never answers a list from its cache.
        return await listing(*args)

    monkeypatch.setattr(site.node.storage, "list", slow)

    async def write() -> None:
        while True:
            await site.post(f"identity/entity/id/{entity}")
            await asyncio.sleep(0)

    writers = [asyncio.create_task(write()) for _ in range(4)]
    try:
        assert await site.reads(token) == EVERYTHING
    finally:
        for writer in writers:
            writer.cancel()


async def test_a_login_leaves_the_cache_of_other_entities_valid(site: Site) -> None:
    (token, ann), store = await site.user("ann"), site.node.core.unsealed().identities
    await site.external("staff", "bob")
    before = await store.profile(ann)
    await site.user("new")
    assert await store.profile(ann) is before
    for groups, readable in ((["staff"], EVERYTHING), ([], [])):
        await store.log_in(site.accessor, "ann", None, groups)
        assert await site.reads(token) == readable


async def test_entities_share_the_rules_that_have_no_template(cluster: Any) -> None:
    site = await Site(cluster).build()
    await site.policy("own", "\n".join(f'path "kv/{number}" {{ capabilities = ["read"] }}' for number in range(2000)))
    tokens = [(await site.user(f"user{number}", policies=["missing"]))[0] for number in range(21)]
    await site.reads(tokens.pop())
    tracemalloc.start()
    try:
        for token in tokens:
            await site.reads(token)
        assert tracemalloc.get_traced_memory()[0] / len(tokens) < 20_000
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize("count", [4 * MAX_KEYS, pytest.param(10_000, marks=pytest.mark.slow)])
async def test_a_large_group_changes_in_small_transactions(cluster, monkeypatch, count):
    site, store = await Site(cluster).build(), cluster.core.unsealed().identities
    entities = [Entity() for _ in range(count)]

    async def fill(change: Any) -> None:
        for entity in entities:
            change.replace(None, entity)

    await store.change(fill)
    commit, sizes, failing = cluster.storage.transaction, [], 0

    async def noted(checks: Any, puts: Any, deletes: Any = ()) -> Any:
        sizes.append(len(puts) + len(deletes))
        if len(sizes) == failing:
            raise Unavailable("the storage is away")
        return await commit(checks, puts, deletes)

    monkeypatch.setattr(cluster.storage, "transaction", noted)
    path, ids = "identity/group/name/all", sorted(entity.id for entity in entities)
    await site.post(path, member_entity_ids=",".join(ids))
    assert (await site.get(path))["member_entity_ids"] == ids
    failing = len(sizes) + 3
    assert [(await cluster.call("DELETE", path))[0] for _ in range(2)] == [503, 204]
    assert not [key for key in await cluster.stored(PREFIX) if "group" in key or "members" in key]
    assert max(sizes) < MAX_KEYS + 10


@pytest.mark.parametrize("local", [True, False])
async def test_an_alias_is_local_if_its_auth_method_is(site: Site, local: bool) -> None:
    await site.post("sys/auth/people", type="userpass", local=local)
    accessor = (await site.get("sys/auth"))["people/"]["accessor"]
    alias = await site.post("identity/entity-alias", name="ann", mount_accessor=accessor)
    assert (await site.get(f"identity/entity-alias/id/{alias['id']}"))["local"] is local


async def test_a_policy_can_allow_slashes_but_never_wildcards(cluster: Any) -> None:
    site, path = await Site(cluster).build(), "sys/policies/acl/own"
    policy = {"policy": OWN_FOLDER % "identity.entity.metadata.home", "allow_slashes_in_identity_templates": True}
    token, entity = await site.user("ann", metadata={"home": "ann/inner"})
    await site.post(path, **policy)
    assert (await site.get(path))["allow_slashes_in_identity_templates"]
    for _ in range(2):
        assert await site.reads(token) == ["ann/inner"]
        cluster.core.unsealed().policies.forget()
    await site.post(
        path, **policy | {"policy": 'path "{{identity.entity.metadata.home}}/*" { capabilities = ["read"] }'}
    )
    for value, readable in (("kv/bob", ["bob"]), ("kv/+", []), ("/", [])):
        await site.post(f"identity/entity/id/{entity}", metadata={"home": value})
        assert await site.reads(token) == readable, value
    await site.post(f"identity/entity/id/{entity}", metadata={"home": "ann/inner"})
    await site.policy("own", str(policy["policy"]))
    assert await site.reads(token) == []


@pytest.mark.parametrize("field", ["member_entity_ids", "member_group_ids", "policies"])
async def test_null_empties_a_list(site: Site, field: str) -> None:
    token, entity = await site.user("ann")
    inner = (await site.post("identity/group", member_entity_ids=[entity]))["id"]
    members = {"member_entity_ids": [entity]} if field == "member_entity_ids" else {"member_group_ids": [inner]}
    await site.post("identity/group/name/team", policies=["reader"], **members)
    assert await site.reads(token) == EVERYTHING
    await site.post("identity/group/name/team", **{field: None})
    assert await site.reads(token) == []


async def test_a_group_alias_has_no_second_name_for_its_group(site: Site) -> None:
    admins = (await site.post("identity/group", type="external"))["id"]
    alias = await site.post("identity/group-alias", name="mine", mount_accessor=site.accessor, entity_id=admins)
    assert alias["canonical_id"] != admins


@pytest.mark.parametrize("path", ["entity/name", "entity-alias/id"])
async def test_a_short_page_reads_few_records(site: Site, path: str, monkeypatch: pytest.MonkeyPatch) -> None:
    await site.node.core.unsealed().identities.names(Entity)
    for number in range(60):
        await site.post("identity/entity-alias", name=f"user{number}", mount_accessor=site.accessor)
    get, read = site.node.storage.get, []

    async def noted(key: str) -> Any:
        read.append(key)
        return await get(key)

    monkeypatch.setattr(site.node.storage, "get", noted)
    assert len((await site.node.done("LIST", f"identity/{path}", {"limit": 5}))["data"]["keys"]) == 5
    assert len([key for key in read if key.startswith(PREFIX + "entity/")]) <= 5


async def test_the_list_of_names_follows_every_change(site: Site) -> None:
    async def names() -> Any:
        return (await site.get("identity/entity/name", "LIST"))["keys"]

    ids = {name: (await site.post("identity/entity", name=name))["id"] for name in "abcd"}
    first, *_ = await asyncio.gather(  # The changes arrive while the names are being read.
        names(), site.post(f"identity/entity/id/{ids['d']}", name="e"), site.post("identity/entity", name="d")
    )
    assert first[:3] == list("abc")
    assert await names() == list("abcde")
    await site.post("identity/entity/name/B")
    await site.node.done("DELETE", "identity/entity/name/a")
    await site.post("identity/group", name="group")
    assert await names() == list("Bcde")
    state = site.node.core.unsealed()
    other_leader = IdentityStore(state.identities.view, state.tokens.salted, state.identities.is_case_sensitive)
    await other_leader.delete(Entity, ids["c"])
    assert await names() == list("Bde")


async def test_entities_share_their_groups_in_memory(cluster: Any) -> None:
    site = await Site(cluster).build()
    users = [await site.user(f"user{number}") for number in range(21)]
    staff = await site.post("identity/group", member_entity_ids=[entity for _, entity in users])
    for _ in range(200):
        await site.post("identity/group", member_group_ids=[staff["id"]])
    await site.reads(users.pop()[0])
    tracemalloc.start()
    try:
        for token, _ in users:
            await site.reads(token)
        assert tracemalloc.get_traced_memory()[0] / len(users) < 20_000
    finally:
        tracemalloc.stop()


async def test_changes_from_another_server_refuse_no_request(cluster: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """A standby cannot hold changes back. Here one arrives at every pause of a request."""
    site, state = await Site(cluster).build(), cluster.core.unsealed()
    token, entity = await site.user("ann")
    await site.post("identity/group", member_entity_ids=[entity], policies=["reader"])

    async def pause(_: Any) -> None:
        await state.identities.view.transaction({}, {REVISION: uuid.uuid4().bytes})

    monkeypatch.setattr(TimeSlicer, "__call__", pause)
    assert await site.reads(token) == EVERYTHING


async def test_emptying_an_external_group_is_refused(site: Site) -> None:
    await site.user("ann")
    await site.external("staff", "ann")
    assert "can't be set manually" in await site.refusal("identity/group/name/staff", member_entity_ids=None)


async def test_a_profile_keeps_no_acl_that_has_left_its_cache(site: Site) -> None:
    token, entity = await site.user("ann")
    state = site.node.core.unsealed()
    await site.reads(token)
    assert len((await state.identities.profile(entity)).derived) == 1
    state.policies.forget()
    gc.collect()
    assert not (await state.identities.profile(entity)).derived
