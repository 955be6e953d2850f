# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Checks of which product and cluster a host's server belongs to, before it is replaced or removed with its data."""

from __future__ import annotations

import http.client
import json
import re
import time
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._address import endpoint
from ansible_collections.holdfast.raft.plugins.module_utils._api.tls import unverified_context
from ansible_collections.holdfast.raft.plugins.module_utils._errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._host.config import MANAGED, InstancePaths, Options, named
from ansible_collections.holdfast.raft.plugins.module_utils._host.facts import text_of
from ansible_collections.holdfast.raft.plugins.module_utils._products import HOLDFAST, KINDS, Product

ANY = "any"
CLUSTER = "cluster"
LEFT = "left"
REMOVAL_TIMEOUT_S = 20.0  # seconds for a server to learn that it was removed from its cluster
LOOPBACK_FOR_WILDCARD = {"0.0.0.0": "127.0.0.1", "::": "::1", "": "127.0.0.1"}


def installed_product(options: Options) -> Product:
    """Return the product that is installed on this host for the cluster, or holdfast if there is none.

    It is read from the configuration files, because the inventory may no longer specify it.
    """
    for kind, cluster, _paths in _managed_servers(options):
        if cluster == options["cluster_name"]:
            return kind
    return HOLDFAST


def check_kind(options: Options, wanted: Product) -> None:
    """Raise Refused if a server of another product has the same cluster name or configuration directory.

    One product cannot read another's data.
    """
    wanted_paths = InstancePaths.of(named(options, wanted), wanted)
    for kind, cluster, paths in _managed_servers(options):
        if kind != wanted and (cluster == options["cluster_name"] or paths.config == wanted_paths.config):
            if kind == HOLDFAST:
                advice = "leave out holdfast_release"
            else:
                advice = f"set holdfast_release to a release of {kind.name}"
            raise Refused(
                f"this host has a server of {kind.name} in the cluster {cluster} ({paths.configuration}), and one of "
                f"{wanted.name} cannot read its data: {advice}, or remove that cluster first, with the playbook clean. "
                "Nothing was changed"
            )


def _managed_servers(options: Options) -> t.Iterator[tuple[Product, str, InstancePaths]]:
    """Yield the product, cluster name and paths of each server that holdfast_node installed as this instance."""
    for kind in KINDS.values():
        paths = InstancePaths.of(named(options, kind), kind)
        text = text_of(paths.configuration)
        if text.startswith(MANAGED):
            yield kind, setting(text, "cluster_name"), paths


def reason_to_keep(configuration: str, only: str, cluster: str, running: bool) -> str:
    """Return the reason why this host's server must not be removed, or "" if it may be.

    - `configuration`: the text of the server's configuration.
    - `only`: ANY, CLUSTER or LEFT, from the option `remove_only`.
    - `cluster`: the name of the cluster whose server may be removed.
    """
    if only == ANY or not configuration:
        return ""
    cluster_name = setting(configuration, "cluster_name")
    if cluster_name != cluster:
        return f"the server on this host belongs to the cluster {cluster_name}, not to {cluster}: it and its data stay"
    deadline = time.monotonic() + REMOVAL_TIMEOUT_S
    while only == LEFT and running and is_member(configuration):
        if time.monotonic() >= deadline:
            return "the server on this host says that it is a member of its cluster: it and its data stay"
        time.sleep(0.5)
    return ""


def setting(configuration: str, name: str) -> str:
    """Return a string setting from a configuration that holdfast_node wrote, or "" if it is missing."""
    match = re.search(rf'^\s*{name} = ("(?:[^"\\]|\\.)*")', configuration, re.MULTILINE)
    return t.cast(str, json.loads(match.group(1))) if match else ""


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
