# SPDX-License-Identifier: Apache-2.0
"""Tests of address changes. A member that restarts with a new address is found by all peers or counts as unhealthy."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from tests.polling import eventually

from .conftest import free_port


def addresses(storage: Any) -> dict[str, str]:
    return {server.node_id: server.address for server in storage.membership.servers()}


def leader_of(group: Any) -> Any:
    return next((s for s in group.running.values() if s.high_availability.is_leader()), None)


async def three(group: Any) -> None:
    leader = await group.first()
    leader.high_availability.set_eligible(True)
    for node_id in ("n2", "n3"):
        await group.join(node_id, leader)


def healthy(group: Any) -> bool:
    leader = leader_of(group)
    state = leader.membership.autopilot_state() if leader is not None else None
    return state is not None and state.healthy and state.failure_tolerance == 1


async def moved(group: Any, node_id: str, port: int) -> Any:
    """Stop a server and start it on another port, as a changed cluster_addr does."""
    await group.running[node_id].stop()
    group.ports[node_id] = port
    again = group.storage(node_id)
    await again.start()
    again.high_availability.set_eligible(True)
    return again


@pytest.mark.slow
async def test_addresses_changed_one_after_the_other_are_committed(group: Any) -> None:
    await three(group)
    await eventually(lambda: healthy(group))
    for node_id in ("n2", "n3", "n1"):
        await moved(group, node_id, free_port())
        await eventually(lambda: healthy(group))
    wanted = {node_id: f"127.0.0.1:{port}" for node_id, port in group.ports.items()}
    await eventually(lambda: all(addresses(s) == wanted for s in group.running.values()))
    for node_id in ("n1", "n2", "n3"):  # each finds the others again, at what is committed
        await group.running[node_id].stop()
        again = group.storage(node_id)
        await again.start()
        again.high_availability.set_eligible(True)
        await eventually(lambda: healthy(group))


@pytest.mark.parametrize("leads", ["somebody else", "one of them"])
@pytest.mark.slow
async def test_two_servers_that_swap_addresses(group: Any, leads: str) -> None:
    """At first both dial themselves. Both reach the third server, which tells the leader the other's new address."""
    await three(group)
    await eventually(lambda: healthy(group))
    one, other = (n for n, s in group.running.items() if not s.high_availability.is_leader())
    ports = group.ports[one], group.ports[other]
    await group.running[one].stop()
    await group.running[other].stop()
    for node_id, port in zip((other, one), ports, strict=True):
        group.ports[node_id] = port
        await group.storage(node_id).start()
    third = next(s for n, s in group.running.items() if n not in (one, other))
    led_by_third = leads == "somebody else"
    for storage in group.running.values():
        storage.high_availability.set_eligible((storage is third) == led_by_third)
    await eventually(lambda: (leader := leader_of(group)) is not None and (leader is third) == led_by_third)
    for storage in group.running.values():
        storage.high_availability.set_eligible(True)
    wanted = {node_id: f"127.0.0.1:{port}" for node_id, port in group.ports.items()}
    await eventually(lambda: healthy(group))
    await eventually(lambda: all(addresses(s) == wanted for s in group.running.values()))


async def test_a_server_may_take_the_address_of_a_dead_one(group: Any) -> None:
    await three(group)
    await eventually(lambda: healthy(group))
    dead, victim = (n for n, s in group.running.items() if not s.high_availability.is_leader())
    await group.running.pop(dead).stop()
    port = group.ports[dead]
    await moved(group, victim, port)
    leader = await eventually(lambda: leader_of(group))
    await eventually(lambda: addresses(leader)[victim] == f"127.0.0.1:{port}")
    await eventually(lambda: {s.node_id: s.healthy for s in leader.membership.autopilot_state().servers}[victim])


async def test_a_single_server_commits_its_own_address(group: Any) -> None:
    await group.first()
    again = await moved(group, "n1", free_port())
    await eventually(lambda: addresses(again) == {"n1": f"127.0.0.1:{group.ports['n1']}"})
    await eventually(lambda: again.membership.autopilot_state().healthy)


@pytest.mark.parametrize("kind", ["nobody", "another server"])
async def test_an_address_at_which_it_is_not_reached_is_not_committed(group: Any, kind: str, caplog: Any) -> None:
    await three(group)
    await eventually(lambda: healthy(group))
    before = addresses(leader_of(group))
    victim = next(n for n, s in group.running.items() if not s.high_availability.is_leader())
    other = next(n for n, s in group.running.items() if n != victim and not s.high_availability.is_leader())
    said = "127.0.0.1:1" if kind == "nobody" else f"127.0.0.1:{group.ports[other]}"
    await group.running[victim].stop()
    again = group.storage(victim)
    object.__setattr__(again.settings, "cluster_addr", said)
    await again.start()
    again.high_availability.set_eligible(True)
    leader = await eventually(lambda: leader_of(group))
    await eventually(lambda: leader._life.replica.transport.announced(victim) == said)
    await eventually(lambda: "at which it cannot be reached" in caplog.text)
    state = leader.membership.autopilot_state()
    assert not state.healthy
    assert {s.node_id: s.healthy for s in state.servers}[victim] is False
    assert addresses(leader) == before
    assert caplog.text.count("at which it cannot be reached") == 1
    await moved(group, victim, group.ports[victim])  # put right again
    await eventually(lambda: healthy(group))


async def test_a_cut_between_two_followers_is_seen(group: Any, monkeypatch: Any, caplog: Any) -> None:
    await three(group)
    await eventually(lambda: healthy(group))
    leader = leader_of(group)
    one, other = (s._life.replica.transport for s in group.running.values() if s is not leader)
    for transport, peer in ((one, other.hello.node_id), (other, one.hello.node_id)):
        monkeypatch.setitem(
            transport._dialling, peer, asyncio.create_task(asyncio.sleep(0))
        )  # does not dial it any more
        transport.drop(peer)
    await eventually(lambda: not one.connected(other.hello.node_id))
    await eventually(lambda: not leader.membership.autopilot_state().healthy)
    state = leader.membership.autopilot_state()
    assert state.failure_tolerance == 0
    assert all(server.healthy for server in state.servers), "each of them can still vote"
    await eventually(lambda: "two voters have no connection to each other" in caplog.text)
    for transport, peer in ((one, other.hello.node_id), (other, one.hello.node_id)):
        del transport._dialling[peer]
    await eventually(lambda: healthy(group))
