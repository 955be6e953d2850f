# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Filters for playbooks that use the modules and roles of this collection."""

from __future__ import annotations

import dataclasses
import typing as t

from ..plugin_utils._plan.inventory import hosts as inventory_hosts
from ..plugin_utils._plan.inventory.hosts import Member
from ..plugin_utils._plan.inventory.local import HostsWithLocalDefaults
from ..plugin_utils._plan.inventory.repository import repository
from ..plugin_utils._plan.inventory.unknown import misspelling_errors, of_all_hosts, untemplated
from ..plugin_utils._plan.inventory.values import absolute, flag, names


def members(hostvars: t.Mapping[str, t.Any], hosts: t.Sequence[str], playbook: bool = False) -> list[dict[str, t.Any]]:
    """Describe each server from the inventory alone. No facts are used, so --limit does not affect the result.

    With `playbook`, reject variables that only apply when the roles are used directly.
    """
    for host in hosts:
        errors = misspelling_errors(untemplated(hostvars, host), of_all_hosts(hostvars))
        inventory_hosts.check_host(host, errors)
    hostvars = HostsWithLocalDefaults(hostvars)
    if playbook:
        for host in hosts:
            inventory_hosts.check_role_only_variables(host, hostvars[host])
    return [dataclasses.asdict(Member.of(host, hostvars[host])) for host in hosts]


class FilterModule:
    """The collection's filters."""

    def filters(self) -> dict[str, t.Callable[..., t.Any]]:
        return {
            "members": members,
            "names": names,
            "flag": flag,
            "absolute": absolute,
            "repository": repository,
        }
