# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rules for holdfast_zone and holdfast_active_zone. Like those in validation.py, each returns an error or ""."""

from __future__ import annotations

import typing as t

from ...module_utils._base.products import KINDS
from .inventory.hosts import active_zone_of
from .inventory.values import flag
from .run_inputs import RunInputs


def check_zones(inputs: RunInputs) -> str:
    """Refuse an inventory in which only some hosts have a zone."""
    without_zone = [host for host in inputs.wanted if not inputs.zones[host]]
    has_zones = inputs.active_zone or without_zone != inputs.wanted
    if without_zone and has_zones:
        return f"holdfast_zone is not set for {', '.join(without_zone)}. Nothing was changed. Give every host a zone"
    return ""


def check_active_zone(inputs: RunInputs) -> str:
    """Refuse an active zone from which the servers' roles do not follow."""
    values = {active_zone_of(host, inputs.hostvars[host]) for host in inputs.wanted}
    if value_of_play := inputs.variables.text("holdfast_active_zone").strip():
        values.add(value_of_play)
    if len(values) > 1:
        return (
            "holdfast_active_zone must be the same for all hosts. Nothing was changed. Set it once, for the group "
            f"{inputs.group} in the inventory"
        )
    if not inputs.active_zone:
        return ""
    if error := check_zones(inputs):
        return error
    if inputs.active_zone not in inputs.zones.values():
        zones = ", ".join(sorted(set(inputs.zones.values()) - {""}))
        return (
            f"holdfast_active_zone is {inputs.active_zone}, and no host is in that zone. Nothing was changed. Use one "
            f"of these: {zones}"
        )
    if inputs.in_database:
        return (
            "holdfast_active_zone needs Raft storage, because a non-voter has no copy of the data in PostgreSQL. "
            "Nothing was changed. Leave it out, and replicate the database"
        )
    for host, member in inputs.members.items():
        if flag(inputs.hostvars[host].get("holdfast_node_non_voter"), member.non_voter) != member.non_voter:
            return (
                f"holdfast_node_non_voter of {host} contradicts holdfast_active_zone. Nothing was changed. Remove it, "
                "because the zones decide who votes"
            )
    return ""


def product_error(inputs: RunInputs, product: str, versions: t.Iterable[str]) -> str:
    """Return an error if the running servers cannot have an active zone."""
    if not inputs.active_zone or product not in KINDS or KINDS[product].has_non_voters:
        return ""
    if any("+ent" in version for version in versions):
        return ""
    return (
        f"holdfast_active_zone needs non-voters, which {product} has only in its Enterprise edition. Nothing was "
        "changed. Leave it out, and see docs/operate/sites.md"
    )
