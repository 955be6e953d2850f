# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Checks of which cluster a host's server belongs to, before it is removed with its data."""

from __future__ import annotations

import http.client
import json
import time

from .._base.address import endpoint
from .._http.tls import unverified_context
from .product import cluster_of, setting

ANY = "any"
CLUSTER = "cluster"
LEFT = "left"
REMOVAL_TIMEOUT_S = 20.0  # seconds for a server to learn that it was removed from its cluster
LOOPBACK_FOR_WILDCARD = {"0.0.0.0": "127.0.0.1", "::": "::1", "": "127.0.0.1"}


def reason_to_keep(configuration: str, only: str, cluster: str, running: bool) -> str:
    """Return the reason why this host's server must not be removed, or "" if it may be.

    - `configuration`: the text of the server's configuration.
    - `only`: ANY, CLUSTER or LEFT, from the option `remove_only`.
    - `cluster`: the name of the cluster whose server may be removed.
    """
    if only == ANY or not configuration:
        return ""
    cluster_name = cluster_of(configuration)
    if cluster_name != cluster:
        return f"the server on this host belongs to the cluster {cluster_name}, not to {cluster}: it and its data stay"
    deadline = time.monotonic() + REMOVAL_TIMEOUT_S
    while only == LEFT and running and is_member(configuration):
        if time.monotonic() >= deadline:
            return "the server on this host says that it is a member of its cluster: it and its data stay"
        time.sleep(0.5)
    return ""


def is_member(configuration: str) -> bool:
    """Return whether the local server reports that it is initialised and was not removed.

    Return False if it does not respond.

    Its certificate is not verified, because the request contains no secret.
    """
    host, port = endpoint(setting(configuration, "address"))
    host = LOOPBACK_FOR_WILDCARD.get(host, host)
    if setting(configuration, "tls_cert_file"):
        context = unverified_context()
        client: http.client.HTTPConnection = http.client.HTTPSConnection(host, port, timeout=5, context=context)
    else:
        client = http.client.HTTPConnection(host, port, timeout=5)
    try:
        client.request("GET", "/v1/sys/seal-status")
        status = json.loads(client.getresponse().read(65536))
        return bool(status["initialized"]) and status.get("removed_from_cluster") is False
    except (OSError, http.client.HTTPException, ValueError, LookupError, TypeError):
        return False
    finally:
        client.close()
