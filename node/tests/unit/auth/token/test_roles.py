# SPDX-License-Identifier: Apache-2.0
"""Tests of token roles where holdfast is stricter than OpenBao. The rest is replayed in test_logins_transcript.py."""

from __future__ import annotations

import json
from typing import Any

from holdfast.auth.token.records import ID_PREFIX, ROLE_PREFIX
from tests.stores import value_of


async def created(node: Any, role: dict[str, Any], request: dict[str, Any]) -> dict[str, Any]:
    """Write a role, and return the `auth` field of a token that is created with it."""
    await node.done("POST", "auth/token/roles/r", role)
    return dict((await node.done("POST", "auth/token/create/r", request))["auth"])


async def test_no_default_policy_applies_to_a_role_that_lists_no_policies(dev: Any) -> None:
    assert (await created(dev, {"token_no_default_policy": True}, {"policies": ["a"]}))["policies"] == ["a"]
    assert (await created(dev, {}, {"policies": ["a", "default"]}))["policies"] == ["a"]


async def test_a_root_token_that_never_expires_is_bound_to_the_roles_networks(dev: Any) -> None:
    token = (await created(dev, {"token_bound_cidrs": "10.0.0.0/8"}, {}))["client_token"]
    for address, status in (("10.1.1.1", 200), ("192.0.2.1", 403)):
        assert (await dev.call("GET", "sys/mounts", token=token, address=address))[0] == status


async def test_a_renewal_respects_the_limits_of_both_the_token_and_its_role(dev: Any) -> None:
    token = (await created(dev, {"allowed_policies": "a"}, {"ttl": 60, "explicit_max_ttl": 7200}))["client_token"]
    for role_limit, longest in ((0, 7200), (3600, 3600), (9000, 7200)):
        await dev.done("POST", "auth/token/roles/r", {"token_explicit_max_ttl": role_limit})
        renewed = await dev.done("POST", "auth/token/renew-self", {"increment": "100h"}, token)
        assert longest - 600 < renewed["auth"]["lease_duration"] <= longest


async def test_a_shorter_period_shortens_a_token_unless_the_renewal_only_extends(dev: Any) -> None:
    token = (await created(dev, {"allowed_policies": "a", "period": 3600}, {}))["client_token"]
    for period, extend_only, expected in ((1200, True, 3600), (7200, True, 7200), (1200, False, 1200)):
        await dev.done("POST", "auth/token/roles/r", {"period": period})
        renewed = await dev.done("POST", "auth/token/renew-self", {"extend_only": extend_only}, token)
        assert expected - 600 < renewed["auth"]["lease_duration"] <= expected


async def test_a_role_is_stored_with_openbaos_fields_and_its_tokens_in_format_4(dev: Any) -> None:
    token = (await created(dev, {"allowed_policies": "a", "period": 60}, {}))["client_token"]
    state = dev.core.unsealed()
    role = json.loads(await value_of(state.barrier, ROLE_PREFIX + "r"))
    assert (role["name"], role["period"], role["token_period"], role["token_type"]) == ("r", 60 * 10**9, 60 * 10**9, 3)
    assert json.loads(await value_of(state.barrier, ID_PREFIX + state.tokens.salted(token)))["format"] == 4


async def test_the_initial_root_token_survives_the_revocation_of_all_tokens(leader: Any) -> None:
    token = (await created(leader, {}, {}))["client_token"]
    await leader.done("POST", "sys/leases/revoke-prefix/auth/")
    assert (await leader.call("GET", "sys/mounts", token=token))[0] == 403
    await leader.done("GET", "sys/mounts")


async def test_only_a_role_can_give_a_token_another_entity(dev: Any) -> None:
    await dev.done("POST", "auth/token/roles/jobs", {"allowed_entity_aliases": "job-*"})
    await dev.done("POST", "auth/token/roles/plain")
    for path, alias, status in (
        ("create/jobs", "Job-1", 200),
        ("create/jobs", "ann", 400),
        ("create/plain", "job-1", 400),
        ("create", "job-1", 400),
    ):
        assert (await dev.call("POST", f"auth/token/{path}", {"entity_alias": alias}))[0] == status, (path, alias)
