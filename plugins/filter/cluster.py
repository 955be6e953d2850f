# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Filters for playbooks that use the modules and roles of this collection."""

from __future__ import annotations

import dataclasses
import typing as t

from ..module_utils._base import ephemeral as ephemeral_paths
from ..plugin_utils._plan.command_line import options
from ..plugin_utils._plan.inventory import hosts as inventory_hosts
from ..plugin_utils._plan.inventory.hosts import Member
from ..plugin_utils._plan.inventory.local import HostsWithLocalDefaults
from ..plugin_utils._plan.inventory.repository import repository
from ..plugin_utils._plan.inventory.values import absolute, argv, flag, names


def members(hostvars: t.Mapping[str, t.Any], hosts: t.Sequence[str], playbook: bool = False) -> list[dict[str, t.Any]]:
    """Describe each server from the inventory alone. No facts are used, so --limit does not affect the result.

    With `playbook`, reject variables that only apply when the roles are used directly.
    """
    hostvars = HostsWithLocalDefaults(hostvars)
    if playbook:
        for host in hosts:
            inventory_hosts.check_role_only_variables(host, hostvars[host])
    return [dataclasses.asdict(Member.of(host, hostvars[host])) for host in hosts]


def conflicts(hostvars: t.Mapping[str, t.Any], hosts: t.Sequence[str]) -> list[str]:
    """Return one message for each pair of hosts whose node IDs, addresses or directories conflict."""
    hostvars = HostsWithLocalDefaults(hostvars)
    return inventory_hosts.conflicts([(Member.of(host, hostvars[host]), hostvars[host]) for host in hosts])


def survey(hostvars: t.Mapping[str, t.Any], hosts: t.Sequence[str], present: t.Sequence[str]) -> list[dict[str, t.Any]]:
    """Describe each of `hosts` as input for raft_preflight, from its inventory variables.

    For the hosts that take part in the run (`present`), the description includes the state that the role found on them.
    """
    hostvars = HostsWithLocalDefaults(hostvars)
    descriptions = []
    for host in hosts:
        member = Member.of(host, hostvars[host])
        descriptions.append(inventory_hosts.preflight_host(member, hostvars[host], host in present))
    return descriptions


def ephemeral(path: str) -> str:
    """Return the reason why `path` would be lost with an AWX job's container, or "" if it is persistent or empty."""
    return ephemeral_paths.loss_error(path) if path else ""


class FilterModule:
    """The collection's filters."""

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
            "repository": repository,
        }
