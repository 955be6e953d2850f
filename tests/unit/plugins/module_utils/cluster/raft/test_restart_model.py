# SPDX-License-Identifier: GPL-3.0-or-later
"""Model-based tests that a build never loses an existing quorum and always finishes.

Clusters have up to seven servers, which may be stopped, sealed, empty or outdated. Builds are interrupted at any step
and run again. The model follows the order of the build playbook, and validates each step with the same functions as the
modules.
"""

from __future__ import annotations

import dataclasses
import typing as t

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import ClusterView, Node, Server
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft.planner import check_restart
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft.restart_check import ClusterObservation
from ansible_collections.holdfast.raft.plugins.module_utils._features.servers.members import (
    check_identities,
    check_joins,
    check_restarts,
    is_settled,
    leader_last,
)
from ansible_collections.holdfast.raft.plugins.module_utils._features.servers.work import Host, work_of

pytestmark = pytest.mark.slow


@dataclasses.dataclass
class Machine:
    """An inventory host.

    An empty host is not a member. A lost host does not respond and is excluded from the run (--limit).
    """

    empty: bool
    running: bool
    sealed: bool
    outdated: bool
    lost: bool

    @property
    def answers(self) -> bool:
        return self.running and not self.lost

    @property
    def serves(self) -> bool:
        return self.answers and not self.sealed and not self.empty


class World:
    """The modelled cluster, and the modules' view of it."""

    def __init__(self, machines: t.Sequence[Machine]) -> None:
        self.machines = {f"n{number}": dataclasses.replace(machine) for number, machine in enumerate(machines, 1)}

    @property
    def voters(self) -> list[str]:
        return [name for name, machine in self.machines.items() if not machine.empty]

    @property
    def has_quorum(self) -> bool:
        return sum(self.machines[name].serves for name in self.voters) > len(self.voters) // 2

    def sight(self) -> ClusterObservation:
        serving = {name: not m.sealed and not m.empty if m.answers else None for name, m in self.machines.items()}
        if not self.has_quorum:
            return ClusterObservation(None, serving, "no leader")
        leader = next(name for name in self.voters if self.machines[name].serves)
        servers = tuple(
            Server(name, f"{name}:8201", True, name == leader, self.machines[name].serves, permanent_non_voter=False)
            for name in self.voters
        )
        healthy = sum(1 for server in servers if server.healthy)
        return ClusterObservation(ClusterView(servers, max(0, healthy - len(servers) // 2 - 1)), serving)

    def hosts(self) -> list[Host]:
        return [
            Host(name, name, f"https://{name}:8200", False, True, m.running, not m.empty, m.running and m.outdated)
            if not m.lost
            else Host(name, name, f"https://{name}:8200")
            for name, m in self.machines.items()
        ]

    def nodes(self) -> dict[str, Node]:
        found = {}
        for name, m in self.machines.items():
            url = f"https://{name}:8200"
            answer = Node(
                url,
                initialized=not m.empty,
                sealed=m.sealed or m.empty,
                seal_type="shamir",
                threshold=3,
                storage_type="raft",
            )
            found[url] = answer if m.answers else Node(url, error="refused")
        return found

    def build(self) -> t.Iterator[str]:
        """Yield the steps of a run.

        Raise Refused before the first step, or where the restart check would never pass.
        """
        hosts, sight = self.hosts(), self.sight()
        work = work_of(hosts, self.nodes())
        check_identities(hosts, self.nodes(), sight)
        check_joins(work, sight, False)
        check_restarts(work, hosts, sight, False)
        here = {name: machine for name, machine in self.machines.items() if not machine.lost}
        for name, machine in here.items():
            if not machine.running:
                machine.running, machine.sealed, machine.outdated = True, True, False
                yield f"start {name}"
            elif machine.empty and machine.outdated:
                machine.outdated = False
                yield f"restart the empty {name}"
        for name, machine in here.items():
            if not machine.empty and machine.sealed:
                machine.sealed = False
                yield f"unseal {name}"
        for name in [host.host for host in work.joining]:
            if not self.has_quorum:
                raise Refused("no leader to join")
            self.machines[name] = Machine(empty=False, running=True, sealed=False, outdated=False, lost=False)
            yield f"join {name}"
        for host in leader_last(work.restarting, sight):
            now, machine = self.sight(), self.machines[host.host]
            check_restart(now.view, now.serving, host.node_id, alone=len(self.machines) == 1, unknown=now.unknown)
            machine.running = False
            yield f"stop {host.host}"
            machine.running, machine.sealed, machine.outdated = True, True, False
            yield f"start {host.host} again"
            machine.sealed = False
            yield f"unseal {host.host} again"


MACHINES = st.lists(st.builds(Machine, *[st.booleans()] * 4, st.just(False)), min_size=1, max_size=7)


def run(world: World, steps: int, taken: list[str] | None = None) -> int:
    """Run at most `steps` steps, append them to `taken`, and return their number."""
    count = 0
    had, small = world.has_quorum, len(world.voters) <= 2
    for count, step in enumerate(world.build(), 1):
        if taken is not None:
            taken.append(step)
        assert world.has_quorum or not had or small, f"{step} cost the quorum"
        had = had or world.has_quorum
        small = len(world.voters) <= 2  # A restart always interrupts a cluster of one or two voters.
        if count == steps:
            break
    return count


@settings(max_examples=1500)
@given(MACHINES, st.lists(st.integers(1, 12), max_size=4))
def test_a_build_interrupted_at_any_step_finishes_on_a_rerun(machines: list[Machine], cuts: list[int]) -> None:
    if all(machine.empty for machine in machines):
        return  # There is no cluster yet, which raft_bootstrap handles.
    world = World(machines)
    for steps in cuts:
        run(world, steps)
    # If a run is interrupted after a stop, the next run starts that server without restarting it.
    for _run in range(2):
        run(world, 1000)
    assert run(world, 1000) == 0, "nothing is left to do"
    assert all(machine.serves and not machine.outdated for machine in world.machines.values())
    work = work_of(world.hosts(), world.nodes())
    assert is_settled(work, world.hosts(), world.sight())


@settings(max_examples=1500)
@given(MACHINES, st.sets(st.integers(0, 6), min_size=1), st.lists(st.integers(1, 12), max_size=4))
def test_a_build_without_the_lost_hosts_never_loses_the_quorum(
    machines: list[Machine], lost: set[int], cuts: list[int]
) -> None:
    """Such a build may be refused. A refusal before the first step changes nothing."""
    world = World([dataclasses.replace(machine, lost=number in lost) for number, machine in enumerate(machines)])
    if all(machine.empty for machine in machines):
        return
    for steps in [*cuts, 1000]:
        before = {name: dataclasses.replace(machine) for name, machine in world.machines.items()}
        taken: list[str] = []
        try:
            run(world, steps, taken)
        except Refused:
            assert taken or world.machines == before
