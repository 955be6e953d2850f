# SPDX-License-Identifier: Apache-2.0
"""Tests of the report on the policies that gain rights when an upgrade is finished."""

from __future__ import annotations

from typing import Any

import pytest

from holdfast.api import released_paths

UPGRADE = "sys/storage/raft/upgrade"
WRITE, DENY = '["create", "read", "update"]', '["deny"]'
ALL_SECRETS = {"*": WRITE, "sys/*": DENY, "auth/*": DENY}
NOTHING, HARMLESS, ESCALATES = None, False, True


async def write(node: Any, name: str, rules: dict[str, str]) -> None:
    text = "\n".join(f'path "{path}" {{ capabilities = {allowed} }}' for path, allowed in rules.items())
    await node.done("PUT", f"sys/policies/acl/{name}", {"policy": text})


async def report(node: Any, before: int = 3) -> dict[str, Any]:
    node.cluster.format = before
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
    ({"secret/{{identity.entity.name}}/*": WRITE}, HARMLESS),
    ({"secret/{{identity.entity.name}}/*": DENY}, NOTHING),
    ({"identity/entity/id/{{identity.entity.id}}": WRITE}, ESCALATES),
    ({"auth/userpass/users/{{identity.entity.name}}": WRITE}, ESCALATES),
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
    assert await report(leader, 5) == {}


@pytest.mark.parametrize("holder", ["auth/token/create", "auth/userpass/users/ann"])
async def test_a_policy_is_judged_with_those_that_restrict_its_holders(leader: Any, holder: str) -> None:
    await leader.done("POST", "sys/auth/userpass", {"type": "userpass"})
    await write(leader, "all", {"*": WRITE})
    await write(leader, "no-admin", {"sys/*": DENY, "auth/*": DENY})
    assert not (await report(leader))["all"]["can_grant_policies"]
    await leader.done("POST", holder, {"policies": ["all", "no-admin"], "password": "secret"})
    assert (await report(leader))["all"]["can_grant_policies"]


async def test_a_path_that_no_release_had_is_new(leader: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    await write(leader, "all", ALL_SECRETS)
    assert await report(leader, 4) == {}
    monkeypatch.delitem(released_paths._FORMATS, ("identity", "group", "u"))
    assert (await report(leader, 4))["all"]["rules"][0]["allows"] == ["update on identity/group"]


async def test_only_a_token_that_may_finish_the_upgrade_sees_rules(leader: Any) -> None:
    for capabilities, status in (('["read"]', 403), ('["read", "update"]', 200)):
        token = await leader.token_with(f'path "{UPGRADE}" {{ capabilities = {capabilities} }}')
        assert (await leader.call("GET", UPGRADE, token=token))[0] == 200
        assert (await leader.call("GET", UPGRADE, {"policies": "true"}, token))[0] == status
    assert (await leader.call("GET", UPGRADE, {"policies": "maybe"}))[0] == 400


async def test_the_engines_of_format_5_gain_only_their_later_paths(leader: Any) -> None:
    for kind in ("pki", "ssh", "transit"):
        await leader.done("POST", f"sys/mounts/{kind}", {"type": kind})
    await write(leader, "client", dict.fromkeys(("pki/issue/web", "ssh/sign/ops", "transit/encrypt/app"), WRITE))
    await write(leader, "all", {"*": '["read", "update", "patch", "delete", "list", "sudo"]'})
    found = await report(leader, 5)
    assert list(found) == ["all"]
    assert {text.split(" on ")[1] for text in found["all"]["rules"][0]["allows"]} == {
        "pki/certs/detailed",
        "pki/issuer/:issuer_ref/sign-self-issued",
        "pki/root/sign-self-issued",
    }
    leader.cluster.format = 6
    await leader.done("POST", "sys/auth/cert", {"type": "cert"})
    assert await report(leader, 6) == {}
