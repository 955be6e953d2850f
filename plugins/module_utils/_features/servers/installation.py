# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Checks that this controller can install the wanted product and version at the inventory's addresses."""

from __future__ import annotations

import importlib.util
import shlex
import sys
import typing as t

from ..._base.errors import Refused
from ..._base.products import HOLDFAST, KINDS, UNMANAGED_PLAYBOOKS, version_numbers
from ..._base.symptoms import ADVISED
from ..._cluster.models import Node
from ..._cluster.raft.mixed_versions import is_too_old
from ..._http.proxy import connect
from .work import UNCHANGED, Host, leader_among

LIBRARIES = ("requests", "cryptography")


def check_libraries() -> None:
    """Raise Refused if a required Python library is missing.

    Otherwise that would only show after the servers were installed.
    """
    missing = [name for name in LIBRARIES if importlib.util.find_spec(name) is None]
    if missing:
        raise Refused(
            f"Python libraries are missing; {UNCHANGED}. Install them for the Python that runs ansible-playbook: "
            f"{shlex.join([sys.executable, '-m', 'pip', 'install', *missing])}"
        )


def kind_to_install(servers: t.Sequence[str], nodes: t.Iterable[Node]) -> str:
    """Return the name of the product to install. `servers` has each host's product and version, such as `Vault 2.0.1`.

    Raises Refused if the products differ, or if a version is older than the leader's.
    """
    leader = leader_among(nodes)
    for server in servers:
        kind, _blank, version = server.partition(" ")
        if leader and is_too_old(kind, version, leader):
            raise Refused(
                f"holdfast_release is {kind} {version}, but the leader runs {leader.version}, which no older version "
                f"can follow; {UNCHANGED}. Set it to a release of {leader.version} or later. To roll back, restore a "
                f"snapshot from before the upgrade into a new cluster of {version}"
            )
    kinds = sorted({server.partition(" ")[0] for server in servers}) or [HOLDFAST.name]
    if len(kinds) > 1:
        raise Refused(
            f"the hosts of the run would get servers of {' and '.join(kinds)}, which cannot form one cluster; "
            f"{UNCHANGED}. Set the same holdfast_release for all of them, for example as a group variable"
        )
    return kinds[0]


def check_oldest(servers: t.Sequence[str]) -> None:
    """Raise Refused if a new cluster would use a version that is too old.

    Existing clusters are exempt, so that they can be upgraded.
    """
    for server in servers:
        name, _blank, version = server.partition(" ")
        if version and version_numbers(version) < KINDS[name].oldest:
            oldest = ".".join(map(str, KINDS[name].oldest))
            raise Refused(
                f"holdfast_release is {name} {version}, and a new cluster needs "
                f"{oldest} or later; {UNCHANGED}. Use a newer release file"
            )


def check_servers(hosts: t.Sequence[Host], programs: t.Mapping[str, str], kind: str) -> None:
    """Raise Refused if something other than the product `kind` responds at an inventory address.

    The run would install a server next to it, which would take over its port at its next restart. `programs` maps each
    such URL to a description.
    """
    clashes = [f"{programs[host.url]} answers at {host.url} ({host.host})" for host in hosts if host.url in programs]
    if clashes:
        raise Refused(
            f"{', '.join(clashes)}, and this playbook installs servers of {kind}; {UNCHANGED}. These playbooks work "
            f"with existing OpenBao and Vault servers: {UNMANAGED_PLAYBOOKS}; for a restart set holdfast_service to "
            f"their systemd unit. To install new servers of {kind} next to them, use other ports "
            "(holdfast_node_api_addr)"
        )


def check_reachable(
    hosts: t.Sequence[Host],
    unreached: t.Mapping[str, str],
    advice: t.Mapping[str, str] | None = None,
    outcome: str = UNCHANGED,
) -> None:
    """Raise Refused if this controller could not reach a server that it installs.

    `unreached` maps each such URL to the reason.

    `advice` says for each host with a firewall how to open its port.
    """
    failures = []
    commands = ""
    for host in hosts:
        if host.url in unreached:
            failures.append(f"{host.url} of {host.host} ({unreached[host.url]})")
            if advice and host.host in advice:
                commands += f"\n{advice[host.host]}"
    if failures:
        remedy = (
            "The playbooks call each server's API from the controller: check its address, and open its port. The "
            "address is holdfast_node_api_addr, or else ansible_host (not ansible_ssh_host), or else the host's name"
        )
        if not connect.has_routes():
            remedy += f". {connect.ADVICE}"
        raise Refused(f"this controller cannot reach {', '.join(failures)}; {outcome}. {remedy}{commands}", ADVISED)
