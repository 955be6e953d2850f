# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Filters for playbooks that use the modules and roles of this collection."""

from __future__ import annotations

import dataclasses
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils import _ephemeral
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory import hosts as inventory_hosts
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.hosts import Member
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.values import absolute, argv, flag, names
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.command_line import options


def members(hostvars: t.Mapping[str, t.Any], hosts: t.Sequence[str], playbook: bool = False) -> list[dict[str, t.Any]]:
    """What the inventory says of every server (no facts, so that --limit is harmless).

    C(playbook): variables that are for the roles alone are refused."""
    for host in hosts if playbook else ():
        inventory_hosts.refuse_taken(host, hostvars[host])
    return [dataclasses.asdict(Member.of(host, hostvars[host])) for host in hosts]


def conflicts(hostvars: t.Mapping[str, t.Any], hosts: t.Sequence[str]) -> list[str]:
    """What two servers of the inventory cannot both have: one text for each pair, with both hosts."""
    return inventory_hosts.conflicts([(Member.of(host, hostvars[host]), hostvars[host]) for host in hosts])


def survey(hostvars: t.Mapping[str, t.Any], hosts: t.Sequence[str], present: t.Sequence[str]) -> list[dict[str, t.Any]]:
    """C(members) and what the role has seen of those that take part in the run (C(present)), for raft_preflight."""
    return [inventory_hosts.surveyed(Member.of(host, hostvars[host]), hostvars[host], host in present) for host in hosts]


def ephemeral(path: str) -> str:
    """Why C(path) would be gone with the container of an AWX job; empty when it lasts, or is none."""
    return _ephemeral.fault(path) if path else ""


class FilterModule:
    """Registers the filters."""

    def filters(self) -> dict[str, t.Callable[..., t.Any]]:
        return {
            "members": members,
            "survey": survey,
            "conflicts": conflicts,
            "names": names,
            "argv": argv,
            "flag": flag,
            "absolute": absolute,
            "ephemeral": ephemeral,
            "options": options,
        }
