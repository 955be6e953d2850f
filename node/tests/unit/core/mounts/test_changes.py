# SPDX-License-Identifier: Apache-2.0
"""Tests that moves and upgrades of mounts lose nothing, wherever they are interrupted."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from holdfast.core.mounts.entry import DATA_PREFIX, UNMOUNTED_PREFIX
from holdfast.storage.types import EntryTooLarge, NoSpace, OutcomeUnknown
from tests.polling import eventually
from tests.stores import BACKENDS, keys_of

# The first names are also storage keys of KV version 2.
SECRETS = {name: {"v": name} for name in ("config", "metadata/a", "versions/a/1", "a", "a/1", "é ü")}
VERSION_2 = {"options": {"version": "2"}}
Hook = Callable[[Callable[[], Awaitable[Any]], Any], Awaitable[Any]]


@pytest.fixture(params=BACKENDS)
def backend(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Any:
    """Run each test also on a storage backend that suspends at every call, with small batches and quick retries."""
    monkeypatch.setattr("holdfast.core.mounts.upgrades._WRITE_KEYS", 6)
    monkeypatch.setattr("holdfast.core.lifecycle.unsealed._RETRY_DELAY_S", 0.01)
    monkeypatch.setattr("holdfast.core.lifecycle.unsealed._BACKGROUND_WAIT_S", 60)
    return request.param


def intercept(node: Any, patch: pytest.MonkeyPatch, hook: Hook) -> None:
    """Pass each transaction to `hook`, as a function that commits it and the values that it stores."""
    storage = node.cluster.world.storage
    real = storage.transaction
    patch.setattr(storage, "transaction", lambda *args: hook(lambda: real(*args), args[1]))


async def interrupted(node: Any, path: str, body: Any, step: int, commits: bool, failover: bool) -> bool:
    """Send a request whose transaction number `step` has an unknown outcome. Return False if it has fewer."""
    count, reached = itertools.count(), []

    async def hook(commit: Callable[[], Awaitable[Any]], _: Any) -> Any:
        if next(count) != step:
            return await commit()
        reached.append(step)
        if commits:
            await commit()
        if failover:
            node.cluster.world.elect(None)
        raise OutcomeUnknown("the connection was lost")

    with pytest.MonkeyPatch.context() as patch:
        intercept(node, patch, hook)
        await node.call("POST", path, body)
    if failover:
        node.cluster.world.elect(node.cluster)
        await node.followed()
    return bool(reached)


async def version_1(node: Any, path: str = "kv") -> None:
    await node.done("POST", f"sys/mounts/{path}", {"type": "kv"})
    for name, secret in SECRETS.items():
        await node.done("POST", f"{path}/{name}", secret)


async def assert_upgraded(node: Any, path: str = "kv") -> None:
    """Wait for the end of an upgrade, and check that all secrets are there and that no other data is left."""
    await node.core.unsealed().upgrades.finish()
    await node.core.unsealed().mounts.finish()
    for name, secret in SECRETS.items():
        assert (await node.done("GET", f"{path}/data/{name}"))["data"]["data"] == secret
    assert len(await keys_of(node.storage, DATA_PREFIX)) == 2 * len(SECRETS)
    assert not await keys_of(node.storage, UNMOUNTED_PREFIX)


async def logged_in(node: Any, path: str) -> str:
    return str(
        (await node.done("POST", f"auth/{path}/login", {"role_id": "id"}, "", address="::1"))["auth"]["client_token"]
    )


async def approle(node: Any, path: str) -> None:
    await node.done("POST", f"sys/auth/{path}", {"type": "approle"})
    role = {"role_id": "id", "bind_secret_id": False, "secret_id_bound_cidrs": "::1/128"}
    await node.done("POST", f"auth/{path}/role/r", role)


async def rejected(node: Any, token: str) -> bool:
    return bool((await node.call("GET", "auth/token/lookup-self", token=token))[0] == 403)


@pytest.mark.parametrize("failover", [False, True])
@pytest.mark.parametrize("commits", [False, True])
async def test_an_upgrade_that_is_interrupted_at_any_step_loses_nothing(
    leader: Any, commits: bool, failover: bool
) -> None:
    async def serves() -> bool:
        return bool((await leader.call("GET", "kv/data/a"))[0] == 200)

    for step in itertools.count():
        await version_1(leader)
        reached = await interrupted(leader, "sys/mounts/kv/tune", VERSION_2, step, commits, failover)
        if step == 0 and not (commits and failover):  # The request has failed, and version 1 still serves.
            assert (await leader.done("GET", "kv/a"))["data"] == SECRETS["a"]
            await leader.done("POST", "sys/mounts/kv/tune", VERSION_2)
        await eventually(serves)
        await assert_upgraded(leader)
        await leader.done("DELETE", "sys/mounts/kv")
        if not reached:
            break
    assert step > 5


@pytest.mark.parametrize("failover", [False, True])
@pytest.mark.parametrize("commits", [False, True])
@pytest.mark.parametrize("step", range(3))
async def test_an_interrupted_move_is_undone_or_finished(leader: Any, step: int, commits: bool, failover: bool) -> None:
    await approle(leader, "old")
    token = await logged_in(leader, "old")
    assert await interrupted(leader, "sys/remount", {"from": "auth/old", "to": "auth/new"}, step, commits, failover)
    moved = commits or step > 0
    if moved:
        await eventually(lambda: keys_of(leader.storage, "core/moved/"))
    assert await rejected(leader, token) == moved
    assert set((await leader.done("GET", "sys/auth"))["data"]) == {"token/", "new/" if moved else "old/"}
    await logged_in(leader, "new" if moved else "old")


async def test_a_move_revokes_the_token_of_a_login_in_progress(leader: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("holdfast.core.lifecycle.unsealed._BACKGROUND_WAIT_S", 0.2)
    await approle(leader, "old")
    waiting, release = asyncio.Event(), asyncio.Event()

    async def hook(commit: Callable[[], Awaitable[Any]], puts: Any) -> Any:
        if not waiting.is_set() and any(key.startswith("sys/token/") for key in puts):
            waiting.set()
            await release.wait()
        return await commit()

    intercept(leader, monkeypatch, hook)
    login = asyncio.create_task(logged_in(leader, "old"))
    await waiting.wait()
    move_id = (await leader.done("POST", "sys/remount", {"from": "auth/old", "to": "auth/new"}))["migration_id"]
    status = await leader.done("GET", f"sys/remount/status/{move_id}")
    assert status["data"]["migration_info"]["status"] == "in-progress"
    await approle(leader, "old")
    others = [await logged_in(leader, "new"), await logged_in(leader, "old")]
    release.set()
    token = await login
    await leader.core.unsealed().moves.finish()
    assert [await rejected(leader, one) for one in (token, *others)] == [True, False, False]


async def test_the_status_of_a_move_is_deleted_after_a_day(leader: Any, clocks: Any) -> None:
    await version_1(leader)
    move_id = (await leader.done("POST", "sys/remount", {"from": "kv", "to": "new"}))["migration_id"]
    moves = leader.core.unsealed().moves
    await moves.finish()
    for clocks.passed, status in ((80_000, 200), (90_000, 404)):
        await moves.periodic()
        assert (await leader.call("GET", f"sys/remount/status/{move_id}"))[0] == status


async def held_upgrade(node: Any, patch: pytest.MonkeyPatch) -> asyncio.Event:
    """Start an upgrade that stops after its first batch until the returned event is set."""
    patch.setattr("holdfast.core.lifecycle.unsealed._BACKGROUND_WAIT_S", 0)
    waiting, release = asyncio.Event(), asyncio.Event()

    async def hook(commit: Callable[[], Awaitable[Any]], puts: Any) -> Any:
        version = await commit()
        if any("/metadata/" in key for key in puts):
            waiting.set()
            await release.wait()
        return version

    await version_1(node)
    intercept(node, patch, hook)
    assert "will be unavailable" in (await node.done("POST", "sys/mounts/kv/tune", VERSION_2))["warnings"][0]
    await waiting.wait()
    return release


async def test_a_mount_refuses_requests_during_its_upgrade_but_can_be_changed(leader: Any, monkeypatch: Any) -> None:
    release = await held_upgrade(leader, monkeypatch)
    for method, path in (("POST", "kv/a"), ("DELETE", "kv/a"), ("GET", "kv/data/a")):
        status, answer = await leader.call(method, path, {"v": "new"})
        assert (status, answer["errors"][0][:28]) == (400, "Upgrading from non-versioned")
    assert (await leader.call("POST", "sys/mounts/kv/tune", {"options": {"version": "1"}}))[0] == 400
    await leader.done("POST", "sys/mounts/kv/tune", {"description": "d", "options": {"a": "b"}})
    await leader.done("POST", "sys/remount", {"from": "kv", "to": "new"})
    await leader.core.unsealed().mounts.finish()  # This must not delete the copy.
    before = (await leader.done("GET", "sys/mounts/new"))["data"]
    assert (before["description"], before["options"]) == ("d", {"a": "b", "version": "2"})
    release.set()
    await assert_upgraded(leader, "new")
    assert (await leader.done("GET", "sys/mounts/new"))["data"] | {"uuid": before["uuid"]} == before


async def test_disabling_a_mount_during_its_upgrade_leaves_no_data(leader: Any, monkeypatch: Any) -> None:
    release = await held_upgrade(leader, monkeypatch)
    await leader.done("DELETE", "sys/mounts/kv")
    release.set()
    await leader.core.unsealed().upgrades.finish()
    assert (await leader.call("GET", "sys/mounts/kv"))[0] == 400
    assert not await keys_of(leader.storage, DATA_PREFIX)


async def test_an_upgrade_includes_a_write_in_progress(leader: Any, monkeypatch: Any) -> None:
    monkeypatch.setattr("holdfast.core.lifecycle.unsealed._BACKGROUND_WAIT_S", 0.2)
    await version_1(leader)
    waiting, release = asyncio.Event(), asyncio.Event()

    async def hook(commit: Callable[[], Awaitable[Any]], puts: Any) -> Any:
        if any(key.endswith("/late") for key in puts):
            waiting.set()
            await release.wait()
        return await commit()

    intercept(leader, monkeypatch, hook)
    write = asyncio.create_task(leader.done("POST", "kv/late", {"v": 1}))
    await waiting.wait()
    await leader.done("POST", "sys/mounts/kv/tune", VERSION_2)
    release.set()
    await write
    await leader.core.unsealed().upgrades.finish()
    assert (await leader.done("GET", "kv/data/late"))["data"]["data"] == {"v": 1}


@pytest.mark.parametrize("error", [NoSpace, EntryTooLarge])
async def test_a_mount_whose_copy_does_not_fit_stays_at_version_1(leader: Any, monkeypatch: Any, error: Any) -> None:
    await version_1(leader)
    before = await leader.stored(DATA_PREFIX)

    async def hook(commit: Callable[[], Awaitable[Any]], puts: Any) -> Any:
        if any(key.endswith("/metadata/é ü") for key in puts):
            raise error("it does not fit")
        return await commit()

    with pytest.MonkeyPatch.context() as patch:
        intercept(leader, patch, hook)
        status, answer = await leader.call("POST", "sys/mounts/kv/tune", VERSION_2)
    assert (status, answer["errors"][0].endswith("keeps its version and data: it does not fit")) == (400, True)
    assert (await leader.done("GET", "kv/a"))["data"] == SECRETS["a"]
    assert await leader.stored(DATA_PREFIX) == before
    await leader.done("POST", "sys/mounts/kv/tune", VERSION_2)
    await assert_upgraded(leader)


async def test_a_wrapped_response_survives_an_upgrade_also_on_a_standby(leader: Any, standby: Any) -> None:
    await version_1(leader)
    token = (await leader.done("GET", "kv/a", wrap=600))["wrap_info"]["token"]
    assert await standby.core.unsealed().tokens.use(token, count=False)
    await leader.done("POST", "sys/mounts/kv/tune", VERSION_2)
    await leader.core.unsealed().upgrades.finish()
    assert await standby.core.unsealed().tokens.use(token, count=False)
    assert (await leader.done("POST", "sys/wrapping/unwrap", token=token))["data"] == SECRETS["a"]
