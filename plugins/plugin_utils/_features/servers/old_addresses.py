# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The check that a new API address does not lock out the clients of the old one."""

from __future__ import annotations

import typing as t

from ....module_utils._base.address import endpoint, host_of, is_ip, listener
from ....module_utils._base.connections import REFUSED
from ....module_utils._base.errors import RaftError
from ..._plan import addresses
from ..._plan.modules import RunModule
from ..._plan.run_inputs import RunInputs
from ..status import leaders


def check(inputs: RunInputs, run_module: RunModule, hosts: t.Iterable[str], issues: bool) -> None:
    """Raise RaftError if a certificate would lose a former API address that still leads to its server.

    `issues` is true if the run first brings the certificates on the controller up to date.
    """
    in_use = {}
    for host in hosts:
        new_names = addresses.built_names(inputs, host) if issues else addresses.stored_names(inputs, host)
        dropped = addresses.dropped_api_addresses(inputs, host, new_names)
        if urls := [url for url in dropped if _may_lead_to(inputs, run_module, url, host)]:
            in_use[host] = urls
    if in_use:
        losses = [f"that of {host} would lack {', '.join(map(host_of, urls))}" for host, urls in in_use.items()]
        raise RaftError(
            "The new certificates would lock out the clients of an old API address that still leads to its server: "
            f"{'; '.join(losses)}. Nothing was changed. {addresses.safe_order(inputs, in_use)}"
        )


def _may_lead_to(inputs: RunInputs, run_module: RunModule, url: str, host: str) -> bool:
    """Return whether clients may still reach a host's server at `url` after the run."""
    other_endpoints = [endpoint(member.url) for name, member in inputs.members.items() if name != host]
    if endpoint(url) in other_endpoints or _stops_listening(inputs, url, host):
        return False
    states = [node.port_state for node in leaders.statuses(run_module, [url])]
    if "silent" in states or "unreachable" in states:
        return False
    # The port of a stopped server is closed at each of its addresses.
    is_running = inputs.registered(host).inspection.get("running")
    return not (is_running and any(state in REFUSED for state in states))


def _stops_listening(inputs: RunInputs, url: str, host: str) -> bool:
    """Return whether the listener follows the API to another port or IP address."""
    new_url = inputs.members[host].url
    listen_address = inputs.hostvars[host].get("holdfast_node_listen_address") or listener(new_url)
    listen_host, listen_port = endpoint(listen_address)
    new_host, new_port = endpoint(new_url)
    old_host, old_port = endpoint(url)
    if listen_port == new_port and old_port != new_port:
        return True
    return listen_host == new_host and is_ip(new_host) and is_ip(old_host)
