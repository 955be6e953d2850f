# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The inventory variables with which this collection gives a server its present settings. No I/O."""

from __future__ import annotations

import typing as t

from ..._base import address as server_address
from ..._base import hcl
from ..._base.address import port_of
from ..._base.errors import RaftError
from ..._base.hcl import means_true
from ..._host.configuration import known_settings, rendering
from ..._host.configuration.diff import has_secret
from .setup import Block, Data, Setup, address_of, cluster_address_of

# These have a variable of their own, or our configuration cannot have them. The comparison names the latter.
NOT_SETTINGS = ("log_format", "log_level", "entropy", "hsm", "kms", "kms_library")
TLS_VERSIONS = ("tls12", "tls13")


def variables_of(setup: Setup, url: str) -> Data:
    """Return the variables of a server that the controller reaches at `url`. Raise RaftError if it has no listener."""
    listener = _main_listener(setup, url)
    settings, private_settings = _settings(setup, listener)
    variables = {
        **_addresses(settings, listener, url),
        **_storage(setup),
        **_listener(listener),
        "holdfast_node_user": setup.unit["User"],
        "holdfast_node_group": setup.unit["Group"],
        "holdfast_node_log_level": setup.log_level,
        "holdfast_node_log_format": setup.log_format,
        "holdfast_node_settings": settings,
        "holdfast_node_unit_settings": _without(setup.unit, "User", "Group"),
        "holdfast_node_hcl": rendering.plain_hcl(private_settings) if private_settings else "",
        "holdfast_seal": {block.labels[0]: block.body for block in setup.named("seal")},
        "holdfast_audit": [_audit_device(block) for block in setup.named("audit")],
        "holdfast_environment": setup.environment,
    }
    return {name: value for name, value in variables.items() if value}


def _main_listener(setup: Setup, url: str) -> Block:
    """Return the listener that `url` leads to. Behind a port mapping, that is a guess which changes no setting."""
    host, port = server_address.endpoint(url)

    def fitness(listener: Block) -> tuple[bool, bool, bool, bool]:
        address = address_of(listener)
        own_host = address.rpartition(":")[0].strip("[]")
        has_scheme = means_true(listener.body.get("tls_disable")) == url.startswith("http:")
        is_loopback = own_host.startswith("127.") or own_host in ("::1", "localhost")
        return has_scheme, own_host == host or not is_loopback, port_of(address) == port, own_host == host

    listeners = [block for block in setup.named("listener") if block.labels == ("tcp",)]
    if not listeners:
        raise RaftError("its configuration has no TCP listener")
    return max(listeners, key=fitness)


def _settings(setup: Setup, main_listener: Block) -> tuple[Data, Data]:
    """Return the other top-level settings and blocks: those known to be public, and the rest."""
    everything = _without(setup.settings, *NOT_SETTINGS)
    for block in setup.blocks:
        if block.name in rendering.LABELS and block is not main_listener:
            nested = block.body
            for label in reversed(block.labels):
                nested = {label: nested}
            everything.setdefault(block.name, []).append(nested)
    settings: Data = {"cluster_name": ""}  # An empty name keeps the one that the cluster has generated.
    private_settings = {}
    for name, value in everything.items():
        if has_secret({name: value}) or not known_settings.is_known_at_top_level(name, value):
            private_settings[name] = value
        else:
            settings[name] = value
    for name, default in setup.product.settings.items():
        if name not in everything:
            settings[name] = False if isinstance(default, bool) else None
    return settings, private_settings


def _addresses(settings: Data, listener: Block, url: str) -> Data:
    """Return the variables of the addresses, and remove those from `settings` that they replace."""
    variables = {"holdfast_node_api_addr": url}
    if str(settings.get("api_addr")).rstrip("/") == url:
        del settings["api_addr"]
    default_cluster_addr = server_address.url(url, server_address.endpoint(url)[1] + 1, keep=False)
    cluster_addr = default_cluster_addr
    if "{{" not in str(settings.get("cluster_addr")):  # Only the server can resolve its templates.
        cluster_addr = str(settings.pop("cluster_addr", cluster_addr))
    if cluster_addr != cluster_addr.lower():  # The variable is written in lower case, and Raft compares the spelling.
        settings["cluster_addr"] = cluster_addr
    if server_address.endpoint(cluster_addr) != server_address.endpoint(default_cluster_addr):
        variables["holdfast_node_cluster_addr"] = cluster_addr
    if address_of(listener) != server_address.listener(url):
        variables["holdfast_node_listen_address"] = address_of(listener)
    if cluster_address_of(listener) != server_address.listener(cluster_addr):
        variables["holdfast_node_cluster_listen_address"] = cluster_address_of(listener)
    return variables


def _storage(setup: Setup) -> Data:
    return {
        "holdfast_node_id": str(setup.raft["node_id"]),
        "holdfast_node_storage_path": str(setup.raft["path"]).rstrip("/"),
        "holdfast_node_storage_settings": _without(setup.raft, "path", "node_id", "retry_join"),
        "holdfast_retry_join": hcl.as_blocks(setup.raft.get("retry_join")),
    }


def _listener(listener: Block) -> Data:
    settings = _without(listener.body, "address", "cluster_address")
    if means_true(settings.pop("tls_disable", False)):
        return {"holdfast_node_listener_settings": {"tls_disable": True, **settings}}
    variables: Data = {"holdfast_node_listener_settings": settings}
    if settings.get("tls_min_version", "tls12") in TLS_VERSIONS:
        variables["holdfast_node_tls_min_version"] = settings.pop("tls_min_version", "tls12")
    return variables


def _audit_device(block: Block) -> Data:
    device_type, path = block.labels
    fields = {name: block.body[name] for name in ("description", "options") if block.body.get(name)}
    return {"type": device_type, "path": path.strip("/"), **fields}


def _without(settings: t.Mapping[str, t.Any], *names: str) -> Data:
    return {name: value for name, value in settings.items() if name not in names}
