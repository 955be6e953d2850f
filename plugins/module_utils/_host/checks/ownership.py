# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Checks of which cluster a host's server belongs to, before it is removed with its data."""

from __future__ import annotations

import json
import typing as t

from ..._base.address import local_endpoint
from ..._base.products import HOLDFAST, kind_of
from ..._base.waiter import Waiter
from ..._http.host_client import CONNECTION_ERRORS, send
from ..._http.tls import unverified_context
from ..configuration.config_file import ConfigFile

ANY = "any"
CLUSTER = "cluster"
LEFT = "left"
REMOVED = "removed"  # The leader has confirmed the removal, so the server need not respond.
REMOVAL_TIMEOUT_S = 20.0  # seconds for a server to learn that it was removed from its cluster


def reason_to_keep(configuration: str, only: str, cluster: str, running: bool) -> str:
    """Return the reason why this host's server must not be removed, or "" if it may be.

    - `configuration`: the text of the server's configuration.
    - `only`: ANY, CLUSTER, LEFT or REMOVED, from the option `remove_only`.
    - `cluster`: the name of the cluster whose server may be removed.
    """
    if only == ANY or not configuration:
        return ""
    installed = ConfigFile(configuration)
    cluster_name = installed.cluster
    must_have_left = only in (LEFT, REMOVED) and running
    if installed.error and (not cluster_name or (must_have_left and not _seal_status(installed))):
        return (
            f"the server on this host cannot be identified by its configuration ({installed.error}): it and its data "
            "stay. Correct that file, and run again"
        )
    if cluster_name != cluster:
        return f"the server on this host belongs to the cluster {cluster_name}, not to {cluster}: it and its data stay"
    if not must_have_left:
        return ""
    status: dict[str, t.Any] = {}
    for _round in Waiter(REMOVAL_TIMEOUT_S).rounds(0.5):
        status = _seal_status(installed)
        if (status or only == REMOVED) and not _is_member(status):
            return ""
        if only == REMOVED and status.get("sealed") and kind_of(status) != HOLDFAST:
            return ""  # Like a stopped server, it serves nothing and cannot learn of its removal.
    if not status:
        return (
            "the server on this host runs but does not report its status, so it may be a member of a cluster: it and "
            "its data stay"
        )
    return "the server on this host says that it is a member of its cluster: it and its data stay"


def _is_member(status: t.Mapping[str, t.Any]) -> bool:
    return bool(status.get("initialized")) and status.get("removed_from_cluster") is False


def _seal_status(configuration: ConfigFile) -> dict[str, t.Any]:
    """Return the local server's seal status, or nothing if it does not respond with one.

    Its certificate is not verified, because the request contains no secret.
    """
    listener = next((block for block in configuration.listeners if "address" in block.values), None)
    if listener is None:
        return {}
    host, port = local_endpoint(listener.values["address"])
    scheme = "http" if listener.is_true("tls_disable") else "https"
    url = f"{scheme}://[{host}]:{port}" if ":" in host else f"{scheme}://{host}:{port}"
    try:
        response = send(url, "GET", "/v1/sys/seal-status", {}, timeout=5, tls_context=unverified_context)
        status = dict(json.loads(response.content))
    except (*CONNECTION_ERRORS, ValueError, TypeError):
        return {}
    return status if "initialized" in status else {}
