# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Rules for unmanaged servers, which were installed without this collection. No I/O."""

from __future__ import annotations

import typing as t

from ....module_utils._base.products import UNMANAGED_PLAYBOOKS

DEFAULT_GROUP = "holdfast"
PRODUCT_GROUPS = ("openbao", "vault")


def group_of(groups: t.Mapping[str, t.Sequence[str]], explicit_group: str = "") -> str:
    """Return the inventory group of the cluster.

    That is `explicit_group` (holdfast_group) if it is set, and otherwise holdfast. If holdfast has no hosts and exactly
    one of the groups openbao and vault has, that group is used.
    """
    if explicit_group:
        return explicit_group
    product_groups = [name for name in PRODUCT_GROUPS if groups.get(name)]
    if len(product_groups) == 1 and not groups.get(DEFAULT_GROUP):
        return product_groups[0]
    return DEFAULT_GROUP


def unmanaged_error(group: str, explicit_group: str, service: str, installs: bool) -> str:
    """Return the reason why a playbook must not restart, install or remove the servers of `group`, or an empty string.

    `installs` is true for playbooks that work only on servers that this collection manages.
    """
    if service and installs:
        return (
            f"somebody else has installed the servers of the group {group} (holdfast_service={service}), and this "
            "playbook installs and removes servers; nothing was changed. The playbook adopt takes them over. These "
            f"playbooks work with unmanaged servers: {UNMANAGED_PLAYBOOKS}"
        )
    if not service and not explicit_group and group in PRODUCT_GROUPS:
        return (
            f"the playbook has to know who has installed the servers of the group {group}; nothing was changed. If "
            f"they exist already, set holdfast_service to their systemd unit, such as {group}. For new ones set "
            "holdfast_release to their version. For servers of holdfast, call the group holdfast, or give -e "
            f"holdfast_group={group}"
        )
    return ""


def unit_error(unit_result: t.Mapping[str, t.Any], unit: str, reboot: bool) -> str:
    """Return the reason why a systemd unit cannot be restarted, or an empty string.

    `unit_result` is the result of systemd_service.
    """
    status = unit_result.get("status") or {}
    if not status:
        reason = str(unit_result.get("msg") or "systemd reports no status for it").rstrip(".")
        return f"the service {unit} cannot be inspected ({reason})"
    state = status.get("LoadState", "not-found")
    if state != "loaded":
        return f"there is no service {unit} that systemd could start ({state}); set holdfast_service to its name"
    if reboot and status.get("UnitFileState") == "disabled":
        return f"the service {unit} would not come back after a reboot: systemctl enable {unit}"
    return ""
