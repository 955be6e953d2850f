# SPDX-License-Identifier: Apache-2.0
"""Tests that each entity has its old or its new groups after every transaction of a change, and so after a crash."""

from __future__ import annotations

import asyncio
import random
from typing import Any

import pytest

from holdfast.identity import change
from holdfast.identity.records import Entity, Group
from tests.modes import NIGHTLY


@pytest.mark.parametrize("seed", range(8 if NIGHTLY else 2))
async def test_no_step_of_a_change_mixes_old_and_new_access(
    dev: Any, monkeypatch: pytest.MonkeyPatch, seed: int
) -> None:
    monkeypatch.setattr(change, "MAX_KEYS", 2)  # Every part of a change gets a transaction of its own.
    draw, store = random.Random(seed), dev.core.unsealed().identities
    await dev.done("POST", "sys/auth/userpass", {"type": "userpass"})
    accessor = (await dev.done("GET", "sys/auth"))["data"]["userpass/"]["accessor"]
    people, external = [f"user{number}" for number in range(8)], [f"team{number}" for number in range(3)]
    for name in external:
        await dev.done("POST", "identity/group-alias", {"name": name, "mount_accessor": accessor})
    entities = [await store.log_in(accessor, name, None, external) for name in people]
    commit, states, own_task = dev.storage.transaction, [], asyncio.current_task()

    async def access() -> list[Any]:
        return [
            await store.get(Entity, one) and {(group.id, *group.policies) for group in await store.all_groups(one)}
            for one in entities
        ]

    async def noted(*arguments: Any) -> Any:
        version = await commit(*arguments)
        if asyncio.current_task() is own_task:  # The keyring is written in the background, in the middle of any step.
            states.append(await access())
        return version

    def some(items: list[str]) -> list[str]:
        return draw.sample(items, draw.randint(0, len(items)))

    monkeypatch.setattr(dev.storage, "transaction", noted)
    split = 0
    for step in range(60):
        states[:] = [await access()]
        path, kind = f"identity/group/name/g{draw.randrange(5)}", draw.random()
        present = [one for one, state in zip(entities, states[0], strict=True) if state is not None]
        if step == 59:
            await dev.done("DELETE", "sys/auth/userpass")
        elif kind < 0.7:
            groups = [group.id async for group in store.all(Group)]
            members = {"member_entity_ids": some(present), "member_group_ids": draw.sample(groups, draw.randint(0, 2))}
            await dev.call("POST", path, {"policies": [f"p{step}"], **members})  # A cycle is refused.
        elif kind < 0.8:
            await dev.done("DELETE", path)
        elif kind < 0.97:
            await store.log_in(accessor, draw.choice(people), None, some(external))
        else:
            await dev.done("DELETE", f"identity/entity/id/{draw.choice(entities)}")
        split += len(states) > 2
        for history in zip(*states, strict=True):
            assert all(state in (history[0], history[-1]) for state in history), step
    assert split > 10
