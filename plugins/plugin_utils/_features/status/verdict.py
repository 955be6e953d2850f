# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rule that decides whether a playbook which changes a cluster has succeeded. No I/O."""

from __future__ import annotations

import dataclasses
import typing as t

from ....module_utils._cluster.split_brain import describe_rivals


@dataclasses.dataclass(frozen=True)
class Run:
    """The facts about a run. Its collections have host names."""

    hosts: t.Collection[str] = ()  # those that --limit has left in
    started: t.Collection[str] = ()  # It has started, restarted, unsealed or joined their servers.
    updated: t.Collection[str] = ()  # It has changed their servers in another way, and they served before.
    leaders_before: t.Collection[str] = ()
    check_mode: bool = False
    unused_database: bool = False  # It has restored into a database that no server uses yet.
    leaves_sealed: bool = False  # The key holders unseal its servers.
    is_partial: bool = False  # It is a repair that cannot bring a quorum of voters back by itself.
    only_files: bool = False  # It changes only files on the hosts, so it cannot help an election.

    @property
    def is_exempt(self) -> bool:
        """Return whether the run succeeds in any state of the cluster."""
        return self.check_mode or self.unused_database


@dataclasses.dataclass(frozen=True)
class State:
    """The cluster at the end of a run, without the removed and retired hosts. Its mappings have a cause by host."""

    rival_leaders: t.Sequence[str] = ()  # the servers that each lead a copy of the cluster
    leader: str = ""
    leader_error: str = ""  # the reason why no leader serves requests
    quorum_unsealed: bool = False
    sealed: t.Collection[str] = ()  # the servers that run, and wait for unseal keys
    not_serving: t.Mapping[str, str] = dataclasses.field(default_factory=dict)
    cut_off: t.Mapping[str, str] = dataclasses.field(default_factory=dict)  # These do not get the leader's log.


def find_errors(run: Run, state: State) -> list[str]:
    """Return the reasons why a run that ends in this state has failed, or nothing if it has succeeded."""
    if run.is_exempt:
        return []

    leaders = list(state.rival_leaders)
    if len(run.leaders_before) > 1:  # The run has not caused that, and has left the other site alone.
        leaders = [host for host in leaders if host in run.hosts or host not in run.leaders_before]
    if len(leaders) > 1:
        return [describe_rivals(leaders)]

    if state.leader_error:
        return [] if _may_end_without_leader(run, state) else [state.leader_error]

    errors = []
    for host in sorted({*run.started, *run.updated}):
        if run.leaves_sealed and host in state.sealed:
            continue
        if host in state.not_serving:
            errors.append(state.not_serving[host])
        elif host in state.cut_off and host in run.started:  # An updated server may have been cut off before.
            errors.append(state.cut_off[host])
    return errors


def _may_end_without_leader(run: Run, state: State) -> bool:
    """Return whether a later run, or the key holders, are expected to give the cluster its leader."""
    if state.quorum_unsealed and not run.only_files:
        return False
    if run.leaves_sealed and state.sealed:
        return True
    return run.is_partial and not run.leaders_before
