# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Check mode for a task that depends on changes which earlier tasks have only predicted.

A server or file may be missing only if the forecast explains it. Without a forecast, every error stays an error.
"""

from __future__ import annotations

import dataclasses
import ipaddress
import os
import typing as t

from ansible.module_utils.basic import AnsibleModule

from .._base.address import endpoint
from .._base.errors import Untrusted
from .._http.client import Settings
from .._http.proxy.url import Proxy
from .anonymous import probe_nodes
from .models import ClusterView, Node, Server
from .session import read_nodes

TLS_FILES = ("ca_cert", "ca_path", "client_cert", "client_key")
JOINER_FILES = ("leader_client_cert_file", "leader_client_key_file")


@dataclasses.dataclass(frozen=True)
class Forecast:
    """The changes that the earlier tasks of a run in check mode would have made."""

    started: t.Sequence[str] = ()  # API addresses
    empty: t.Sequence[str] = ()  # those of the started servers that have no data
    opened: t.Sequence[str] = ()  # API addresses of servers that would be initialised, joined or unsealed
    voters: t.Sequence[str] = ()  # node IDs of new members
    non_voters: t.Sequence[str] = ()
    removed: t.Sequence[str] = ()
    files: t.Sequence[str] = ()

    @classmethod
    def of(cls, module: AnsibleModule) -> Forecast:
        """Return the forecast that the action plugin has passed. It is empty outside check mode."""
        if not module.check_mode:
            return cls()
        values = module.params.get("forecast") or {}
        return cls(**{field.name: values.get(field.name, ()) for field in dataclasses.fields(cls)})

    def explains(self, node: Node) -> bool:
        """Return whether a server is not ready, but would be after the earlier tasks."""
        if not node.reachable:
            return node.silent and is_among(node.url, self.started)
        return (node.sealed or not node.initialized) and is_among(node.url, self.opened)

    def waiting(self, urls: t.Sequence[str], settings: Settings) -> list[Node]:
        """Return the servers that wait for an earlier task. Raise Untrusted if a certificate is rejected."""
        if not (self.started or self.opened):
            return []
        nodes = read_nodes(urls, settings)
        for node in nodes:
            if node.rejection:
                raise Untrusted(node.error, node.rejection)
        return [node for node in nodes if self.explains(node)]

    def after_start(self, url: str) -> Node:
        """Return the status that a stopped server would have after its start."""
        return Node(url=url, initialized=not is_among(url, self.empty), sealed=True)

    @property
    def joined(self) -> list[str]:
        """Return the node IDs of the servers that would have joined."""
        return [*self.voters, *self.non_voters]

    def applied_to(self, view: ClusterView) -> ClusterView:
        """Return the membership as it would be after the predicted joins."""
        for node_id in self.joined:
            if view.get(node_id) is None:
                votes = node_id in self.voters
                view = view.having(Server(node_id, "", votes, healthy=True, permanent_non_voter=not votes))
        return view


def is_among(url: str, addresses: t.Iterable[str]) -> bool:
    """Return whether `url` may lead to one of the servers. A name, an IP address and loopback may be one host."""
    host, port = endpoint(url)
    for other_host, other_port in map(endpoint, addresses):
        if port == other_port and (host == other_host or _host_type(host) != _host_type(other_host)):
            return True
    return False


def _host_type(host: str) -> str:
    try:
        return "loopback" if ipaddress.ip_address(host).is_loopback else "address"
    except ValueError:
        return "name"


def predict(module: AnsibleModule, **predictions: t.Sequence[str]) -> dict[str, t.Any]:
    """Return the part of a result that adds to the forecast. The keywords are fields of Forecast."""
    return {} if module.params.get("forecast") is None else {"forecast": predictions}


def unchecked(module: AnsibleModule, what: str, names: t.Iterable[str]) -> dict[str, t.Any]:
    """Warn that `what` was not checked because `names` are not ready, and return that as part of a result."""
    listed = ", ".join(dict.fromkeys(names))
    if not listed:
        return {}
    message = f"check mode could not check {what}: {listed} would be ready only after the earlier tasks"
    module.warn(message)
    return {"unchecked": message}


def prepare(module: AnsibleModule) -> list[str]:
    """Return the task's API addresses if the whole cluster waits for earlier tasks, and otherwise [].

    In that case, change the module's options so that it neither waits nor reads files that do not exist yet.
    """
    forecast = Forecast.of(module)
    params = module.params
    if not (forecast.started or forecast.opened) or not params["url"] or params["timeout"] <= 0:
        return []
    urls = [params["url"]] if isinstance(params["url"], str) else list(params["url"])
    if is_among(urls[0], forecast.empty):
        _omit_missing(params, JOINER_FILES)
    if params.get("cluster_url"):
        urls += params["cluster_url"]
    elif params.get("peers"):
        urls += params["peers"]
    elif params.get("leader_api_addr"):
        urls.append(params["leader_api_addr"])
    if params["proxy"]:
        settings = Settings(timeout=params["timeout"], proxy=Proxy.parse(params["proxy"]))
    else:
        settings = Settings(timeout=params["timeout"], use_proxy=params["use_proxy"])
    nodes = probe_nodes(urls, settings)
    is_serving = any(node.untrusted or (node.initialized and not node.sealed) for node in nodes)
    if is_serving or not any(map(forecast.explains, nodes)):
        return []
    if not any(node.reachable for node in nodes):
        _omit_missing(params, (*TLS_FILES, "leader_ca_cert_file"))
    if not any(node.initialized for node in nodes):
        _omit_missing(params, ["token_file"])
        params["token_command"] = None  # It has no token to print yet.
    if "wait_timeout" in params:
        params["wait_timeout"] = min(params["wait_timeout"], 0)
    return [node.url for node in nodes if forecast.explains(node)]


def _omit_missing(params: dict[str, t.Any], names: t.Iterable[str]) -> None:
    for name in names:
        if params.get(name) and not os.path.lexists(params[name]):
            params[name] = None
