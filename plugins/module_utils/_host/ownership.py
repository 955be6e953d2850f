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

ANY, CLUSTER, LEFT = "any", "cluster", "left"
REMOVAL_TIMEOUT_S = 20.0  # seconds for a server to learn that it was removed from its cluster
HERE = {"0.0.0.0": "127.0.0.1", "::": "::1", "": "127.0.0.1"}


def kind_here(options: Options) -> Product:
    """Return the product (holdfast, OpenBao or Vault) that is installed on this host for the cluster, or holdfast if
    there is none.

    It is read from the configuration files, because the inventory may no longer specify it.
    """
    return next((kind for kind, cluster, _paths in _ours(options) if cluster == options["cluster_name"]), HOLDFAST)


def check_kind(options: Options, wanted: Product) -> None:
    """Raise Refused if this host has a server of another product than `wanted` with the same cluster name or
    configuration directory.

    One product cannot read another's data.
    """
    own = InstancePaths.of(named(options, wanted), wanted)
    for kind, cluster, paths in _ours(options):
        if kind != wanted and (cluster == options["cluster_name"] or paths.config == own.config):
            way = (
                "leave out holdfast_release"
                if kind == HOLDFAST
                else f"set holdfast_release to a release of {kind.name}"
            )
            raise Refused(
                f"this host has a server of {kind.name} in the cluster {cluster} ({paths.configuration}), and one of "
                f"{wanted.name} cannot read its data: {way}, or remove that cluster first, with the playbook clean. "
                "Nothing was changed"
            )


def _ours(options: Options) -> t.Iterator[tuple[Product, str, InstancePaths]]:
    """Yield the product, cluster name and paths of each server that holdfast_node installed on this host under the
    options' instance name.
    """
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
    found = setting(configuration, "cluster_name")
    if found != cluster:
        return f"the server on this host belongs to the cluster {found}, not to {cluster}: it and its data stay"
    ends = time.monotonic() + REMOVAL_TIMEOUT_S
    while only == LEFT and running and is_member(configuration):
        if time.monotonic() >= ends:
            return "the server on this host says that it is a member of its cluster: it and its data stay"
        time.sleep(0.5)
    return ""


def setting(configuration: str, name: str) -> str:
    """Return a string setting from a configuration that holdfast_node wrote, or "" if it is missing."""
    found = re.search(rf'^\s*{name} = ("(?:[^"\\]|\\.)*")', configuration, re.MULTILINE)
    return t.cast(str, json.loads(found.group(1))) if found else ""


def is_member(configuration: str) -> bool:
    """Return whether the local server reports that it is initialised and was not removed.

    Return False if it does not respond.

    Its certificate is not verified, because the request contains no secret.
    """
    host, port = endpoint(setting(configuration, "address"))
    host = HERE.get(host, host)
    if setting(configuration, "tls_cert_file"):
        context = unverified_context()
        client: http.client.HTTPConnection = http.client.HTTPSConnection(host, port, timeout=5, context=context)
    else:
        client = http.client.HTTPConnection(host, port, timeout=5)
    try:
        client.request("GET", "/v1/sys/seal-status")
        about = json.loads(client.getresponse().read(65536))
        return bool(about["initialized"]) and about.get("removed_from_cluster") is False
    except (OSError, http.client.HTTPException, ValueError, LookupError, TypeError):
        return False
    finally:
        client.close()
