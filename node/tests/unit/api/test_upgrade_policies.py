# SPDX-License-Identifier: Apache-2.0
"""Tests of the report on the policies that gain rights when an upgrade is finished.

They invent a next format, which adds identity, token roles and moves of mounts.
"""

from __future__ import annotations

from typing import Any

import pytest

from holdfast.api import released_paths

UPGRADE = "sys/storage/raft/upgrade"
WRITE, DENY = '["create", "read", "update"]', '["deny"]'
ALL_SECRETS = {"*": WRITE, "sys/*": DENY, "auth/*": DENY}
NOTHING, HARMLESS, ESCALATES = None, False, True


@pytest.fixture(autouse=True)
def next_format(leader: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    added = {"identity": ("",), "token": ("create/", "roles"), "": ("sys/remount",)}
    kept = {row for row in released_paths._RELEASED if not row[1].startswith(added.get(row[0], ()))}
    monkeypatch.setattr(released_paths, "_RELEASED", kept)
    leader.cluster.reads += 1


async def write(node: Any, name: str, rules: dict[str, str]) -> None:
    text = "\n".join(f'path "{path}" {{ capabilities = {allowed} }}' for path, allowed in rules.items())
    await node.done("PUT", f"sys/policies/acl/{name}", {"policy": text})


async def report(node: Any) -> dict[str, Any]:
    return {one["name"]: one for one in (await node.done("GET", UPGRADE, {"policies": "true"}))["data"]["policies"]}


CASES: list[tuple[dict[str, str], bool | None]] = [
    (ALL_SECRETS, ESCALATES),
    (ALL_SECRETS | {"identity/*": DENY}, NOTHING),
    (ALL_SECRETS | {"identity/entity*": DENY}, ESCALATES),
    ({"auth/token/*": WRITE}, ESCALATES),
    ({"auth/token/*": WRITE, "auth/token/roles/*": DENY}, HARMLESS),
    ({"auth/token/*": '["update", "sudo"]'}, HARMLESS),
    ({"auth/token/create*": WRITE}, HARMLESS),
    ({"auth/token/roles/ci": '["create"]'}, ESCALATES),
    ({"auth/+/roles/team-*": WRITE}, ESCALATES),
    ({"+/+": WRITE}, ESCALATES),
    ({"id*": WRITE}, ESCALATES),
    ({"identity/group/name/a/b": WRITE}, ESCALATES),
    ({"identity/group/name/": '["list"]'}, HARMLESS),
    ({"*": '["read", "list"]'}, HARMLESS),
    ({"*": WRITE}, HARMLESS),
    ({"auth/*": WRITE}, HARMLESS),
    ({"auth/*": WRITE + "\n denied_parameters = { token_policies = [] }"}, ESCALATES),
    ({"auth/token/*": WRITE, "sys/policies/acl/team-*": WRITE}, ESCALATES),
    ({"sys/remount": WRITE}, NOTHING),
    ({"sys/remount": '["update", "sudo"]', "auth/team/*": WRITE}, ESCALATES),  # It can move userpass there.
    (ALL_SECRETS | dict.fromkeys(("identity/+", "identity/+/+", "identity/+/+/+"), DENY), ESCALATES),
    ({"secret/*": WRITE, "auth/userpass/*": WRITE, "identity": WRITE}, NOTHING),
    ({"secret/{{identity.entity.name}}/*": WRITE}, NOTHING),
    ({"identity/entity/id/{{identity.entity.id}}": DENY}, NOTHING),
    ({"identity/entity/id/{{identity.entity.id}}": WRITE}, ESCALATES),
    ({"auth/userpass/users/{{identity.entity.name}}": WRITE}, NOTHING),
    ({"identity/*": WRITE + '\n expiration = "2001-01-01T00:00:00Z"'}, NOTHING),
]


async def test_each_policy_is_judged_by_what_it_could_do_before(leader: Any) -> None:
    await leader.done("POST", "sys/auth/userpass", {"type": "userpass"})
    for number, (rules, _) in enumerate(CASES):
        await write(leader, f"p{number}", rules)
    found = await report(leader)
    judged = [(rules, found.get(f"p{number}", {}).get("can_grant_policies")) for number, (rules, _) in enumerate(CASES)]
    assert judged == CASES
    (rule,) = found["p3"]["rules"]
    assert (rule["path"], rule["allows"][0]) == ("auth/token/*", "update, read on auth/token/roles/:role_name")
    await leader.done("POST", UPGRADE)
    assert await report(leader) == {}


@pytest.mark.parametrize("holder", ["auth/token/create", "auth/userpass/users/ann"])
async def test_a_policy_is_judged_with_those_that_restrict_its_holders(leader: Any, holder: str) -> None:
    await leader.done("POST", "sys/auth/userpass", {"type": "userpass"})
    await write(leader, "all", {"*": WRITE})
    await write(leader, "no-admin", {"sys/*": DENY, "auth/*": DENY})
    assert not (await report(leader))["all"]["can_grant_policies"]
    await leader.done("POST", holder, {"policies": ["all", "no-admin"], "password": "secret"})
    assert (await report(leader))["all"]["can_grant_policies"]


async def test_a_path_that_no_release_had_is_new(leader: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    await write(leader, "seal", {"sys/seal": '["update", "sudo"]'})
    assert "seal" not in await report(leader)
    monkeypatch.setattr(released_paths, "_RELEASED", released_paths._RELEASED - {("", "sys/seal", "u")})
    assert (await report(leader))["seal"]["rules"][0]["allows"] == ["update on sys/seal"]


async def test_only_a_token_that_may_finish_the_upgrade_sees_rules(leader: Any) -> None:
    for capabilities, status in (('["read"]', 403), ('["read", "update"]', 200)):
        token = await leader.token_with(f'path "{UPGRADE}" {{ capabilities = {capabilities} }}')
        assert (await leader.call("GET", UPGRADE, token=token))[0] == 200
        assert (await leader.call("GET", UPGRADE, {"policies": "true"}, token))[0] == status
    assert (await leader.call("GET", UPGRADE, {"policies": "maybe"}))[0] == 400
