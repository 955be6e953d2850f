# SPDX-License-Identifier: Apache-2.0
"""Tests that stored objects work with fields from a later version and keep them on update (docs/decisions/0014)."""

from __future__ import annotations

import json
from typing import Any

import pytest

from holdfast.auth.token.records import ID_PREFIX

MORE = {"next": {"a": [1]}}


async def add_more(node: Any, prefix: str, more: Any = MORE) -> dict[str, Any]:
    """Add fields to every object below `prefix`, as a later version would. Return the objects by key."""
    barrier = node.core.unsealed().barrier
    found = {}
    async for page in barrier.scan(prefix):
        for key in page:
            found[key] = {**json.loads((await barrier.get(key)).value), **more}
            await barrier.transaction({}, {key: json.dumps(found[key]).encode()})
    assert found
    return found


async def stored(node: Any, key: str) -> Any:
    return json.loads((await node.core.unsealed().barrier.get(key)).value)


async def test_tokens_keep_unknown_fields(leader: Any) -> None:
    _, body = await leader.call("POST", "auth/token/create", {"policies": ["default"], "ttl": "1h"})
    token = body["auth"]["client_token"]
    found = await add_more(leader, ID_PREFIX)
    assert len(found) == 2
    assert (await leader.call("POST", "auth/token/renew-self", token=token))[0] == 200
    assert (await leader.call("GET", "auth/token/lookup-self"))[0] == 200
    for key in found:
        assert (await stored(leader, key))["next"] == MORE["next"]


async def test_policies_keep_unknown_fields(leader: Any) -> None:
    text = 'path "sys/mounts" { capabilities = ["read"] }'
    assert (await leader.call("PUT", "sys/policies/acl/p", {"policy": text}))[0] == 204
    (key,) = await add_more(leader, "sys/policy/p")
    assert (await leader.call("PUT", "sys/policies/acl/p", {"policy": text + " "}))[0] == 204
    assert (await stored(leader, key))["next"] == MORE["next"]


async def test_mounts_and_their_settings_keep_unknown_fields(leader: Any) -> None:
    assert (await leader.call("POST", "sys/mounts/kv", {"type": "kv"}))[0] == 204
    found = await add_more(leader, "core/mounts/")
    await leader.replaced()
    assert (await leader.call("POST", "sys/mounts/kv/tune", {"description": "new"}))[0] == 204
    key = next(key for key, entry in found.items() if entry["path"] == "kv/")
    assert (await stored(leader, key)) == {
        **found[key],
        "description": "new",
        "config": (await stored(leader, key))["config"],
    }


async def test_the_autopilot_configuration_keeps_unknown_fields(leader: Any) -> None:
    path = "sys/storage/raft/autopilot/configuration"
    assert (await leader.call("POST", path, {"max_trailing_logs": 500}))[0] == 204
    (key,) = await add_more(leader, "core/raft/autopilot/configuration")
    assert (await leader.call("POST", path, {"max_trailing_logs": 600}))[0] == 204
    assert (await stored(leader, key))["next"] == MORE["next"]


@pytest.mark.parametrize("record", [False, True])
async def test_secrets_keep_unknown_fields(leader: Any, record: bool) -> None:
    assert (await leader.call("POST", "sys/mounts/kv", {"type": "kv", "options": {"version": "2"}}))[0] == 204
    assert (await leader.call("POST", "kv/config", {"max_versions": 5}))[0] in (200, 204)
    assert (await leader.call("POST", "kv/data/a", {"data": {"v": 1}}))[0] == 200
    mounts = {path: entry for path, entry in (await leader.call("GET", "sys/mounts"))[1]["data"].items()}
    barrier = leader.core.unsealed().barrier
    keys = [key async for page in barrier.scan(f"logical/{mounts['kv/']['uuid']}/") for key in page]
    changed = {}
    for key in keys:
        found = json.loads((await barrier.get(key)).value)
        if "max_versions" not in found:  # a version's data
            continue
        if record and "versions" in found:
            found["versions"]["1"].append("next")
        changed[key] = {**found, **MORE}
        await barrier.transaction({}, {key: json.dumps(changed[key]).encode()})
    assert len(changed) == 2
    assert (await leader.call("GET", "kv/data/a"))[1]["data"]["data"] == {"v": 1}
    assert (await leader.call("POST", "kv/data/a", {"data": {"v": 2}}))[0] == 200
    assert (await leader.call("POST", "kv/config", {"max_versions": 6}))[0] in (200, 204)
    for key in changed:
        now = await stored(leader, key)
        assert now["next"] == MORE["next"]
        if "versions" in now:
            assert now["versions"]["1"][3:] == (["next"] if record else [])
