# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The tasks that must not change one cluster at the same time, and the names by which they recognise that cluster.

Each of them checks the cluster and then acts, so a change by another task in between would outdate the check.
"""

from __future__ import annotations

import contextlib
import typing as t

from ansible.module_utils.parsing.convert_bool import boolean

from ...module_utils._base.address import have_common_url, url_key
from ...module_utils._cluster import client_variables
from .._plan import lock
from .._plan.inventory.values import names
from .controller import Values

TIMEOUT_S = 300.0  # For a task without wait_timeout.
STATUS_TIMEOUT_S = 5.0
UNSEAL_STATUS_TIMEOUT_S = 2.0  # A dead host must hardly delay the others.
LOOPBACK = ("127.0.0.1", "::1")
STATUS_OPTIONS = (
    *("ca_cert", "ca_path", "client_cert", "client_key", "tls_server_name", "validate_certs"),
    *("proxy", "use_proxy", "decrypted_files"),
)


def is_needed(module: str, arguments: Values) -> bool:
    """Return whether a task may initialise a cluster, restore it, or take a vote from a member."""
    if module == "raft_peer":
        demotes = arguments.get("role") == "non_voter" or bool(arguments.get("non_voters"))
        return demotes or arguments.get("state") == "absent"
    if module == "raft_join":
        is_non_voter = boolean(arguments.get("non_voter"), strict=False)
        return is_non_voter and not boolean(arguments.get("keep_role"), strict=False)
    if module == "raft_snapshot":
        return arguments.get("state") == "restored"
    return module == "raft_bootstrap"


def holding(
    module: str, arguments: Values, environment: t.Mapping[str, str], host: str, raft_info: t.Callable[[Values], Values]
) -> t.ContextManager[None]:
    """Return a context manager that waits for the other tasks of this task's cluster, and makes later ones wait.

    `host` is where the module runs, or "" for the controller. `raft_info` runs that module there.
    """
    url_option = "url"
    if module == "raft_join":
        url_option = "cluster_url" if arguments.get("cluster_url") else "leader_api_addr"
    urls = names(arguments.get(url_option) or client_variables.value(environment, "ADDR"))
    if module == "raft_bootstrap":  # A new cluster has no ID, but its keys have one place.
        urls += names(arguments.get("peers"))
        identities = [f"{host} {arguments['shares_file']}"] if arguments.get("shares_file") else []
    else:  # The task of each host may have an address of its own.
        nodes = _read_nodes(urls, arguments, raft_info, STATUS_TIMEOUT_S)
        identities = [node["cluster_id"] for node in nodes if node["cluster_id"]]
    identities += [_server_name(url, host) for url in urls]
    return lock.holding(identities, ", ".join(urls) or host, _timeout(arguments))


def unsealing(module: str, arguments: Values, raft_info: t.Callable[[Values], Values]) -> t.ContextManager[None]:
    """Return a context manager in which one task at a time unseals servers beside a leader.

    Otherwise two old members could elect a second leader. A task waits for nothing while no leader serves.
    """
    urls = names(arguments.get("url"))
    others = _servers_beside(module, arguments)
    if not urls or not others:
        return contextlib.nullcontext()
    nodes = _read_nodes(list(dict.fromkeys([*urls, *others])), arguments, raft_info, UNSEAL_STATUS_TIMEOUT_S)
    has_work = any(node["initialized"] and node["sealed"] for node in nodes if have_common_url([node["url"]], urls))
    identities = [f"unseal {node['cluster_id']}" for node in nodes if has_work and node["is_leader"]]
    return lock.holding(identities, ", ".join(urls), _timeout(arguments))


def _servers_beside(module: str, arguments: Values) -> list[str]:
    """Return the servers that a task watches while it unseals. There are none if it sends no keys."""
    if module == "raft_bootstrap" and boolean(arguments.get("unseal"), strict=False):
        return names(arguments.get("peers"))
    if module in ("raft_unseal", "raft_join"):
        return names(arguments.get("watched") or arguments.get("cluster_url"))
    return []


def _read_nodes(
    urls: list[str], arguments: Values, raft_info: t.Callable[[Values], Values], timeout: float
) -> list[Values]:
    """Return the servers' public status. The task's own module explains why that cannot be read."""
    options = {name: arguments[name] for name in STATUS_OPTIONS if name in arguments}
    if urls:
        options["url"] = urls
    return list(raft_info({**options, "nodes_only": True, "status_timeout": timeout}).get("nodes", []))


def _server_name(url: str, host: str) -> str:
    """Return a name that is equal for all spellings of an address. A loopback address belongs to its host."""
    _scheme, (address, port), path = url_key(url)
    return f"{host if address in LOOPBACK else ''} {address} {port} {path}"


def _timeout(arguments: Values) -> float:
    with contextlib.suppress(KeyError, TypeError, ValueError):  # The module refuses a value that is no number.
        return float(arguments["wait_timeout"])
    return TIMEOUT_S
