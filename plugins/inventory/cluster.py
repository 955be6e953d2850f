# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An inventory plugin that lists the current members of a cluster."""

from __future__ import annotations

DOCUMENTATION = r"""
name: cluster
short_description: Use the members of a running cluster as an inventory
version_added: 0.1.0
description:
  - Reads the members of a Raft cluster of holdfast, OpenBao or Vault. Each member becomes a host, named O(host_prefix)
    plus its node ID.
  - The name of the configuration file must end in C(holdfast.yml) or C(holdfast.yaml).
  - Every host has the variables C(holdfast_voter), C(holdfast_role) (V(voter), V(learner) or V(non_voter)),
    C(holdfast_leader), C(holdfast_healthy), C(holdfast_sealed) and C(holdfast_version). It also has the ID and address
    variables that this collection's playbooks need.
  - The group O(group) contains all members. The groups C(holdfast_leaders), C(holdfast_voters), C(holdfast_non_voters)
    and C(holdfast_sealed_servers) contain subsets of them.
author:
  - The holdfast developers (@holdfast)
requirements:
  - requests
notes:
  - As in the modules, C(BAO_*) environment variables take precedence over C(VAULT_*) ones. An empty variable counts as
    not set.
extends_documentation_fragment:
  - constructed
  - inventory_cache
options:
  plugin:
    description: The name of this plugin.
    type: str
    required: true
    choices: [holdfast.raft.cluster]
  url:
    description:
      - API addresses of members. One reachable member is enough.
      - The cluster does not report the API addresses of sealed or stopped members. The plugin looks for their hosts in
        this list, and otherwise assumes that they use the same port as the other members.
      - If several members report the same API address, such as that of a load balancer, their hosts are taken from
        their cluster addresses. Their API addresses are looked for in this list, and otherwise assumed to be on the
        port below the cluster port.
    type: list
    elements: str
    required: true
    env:
      - name: VAULT_ADDR
      - name: BAO_ADDR
  token:
    description: A token that may read the membership.
    type: str
    env:
      - name: VAULT_TOKEN
      - name: BAO_TOKEN
  token_file:
    description: A file with the token alone, or the JSON with C(root_token) that M(holdfast.raft.raft_bootstrap) saved.
      Takes precedence over O(token).
    type: path
  ca_cert:
    description: A file with the CA certificates that verify the servers' certificates.
    type: path
    env:
      - name: VAULT_CACERT
      - name: BAO_CACERT
  tls_server_name:
    description:
      - The name to verify the servers' certificates against, instead of the host in the URL.
      - The hosts get it as C(holdfast_tls_server_name), so that the playbooks use it too.
    type: str
    env:
      - name: VAULT_TLS_SERVER_NAME
      - name: BAO_TLS_SERVER_NAME
    version_added: 0.3.0
  proxy:
    description:
      - The URL of an HTTP or SOCKS5 proxy, such as C(socks5://proxy.example.com:1080). It resolves the servers' names.
      - The hosts do not get it as a variable, because it may contain a password. Set C(holdfast_proxy) for the
        playbooks.
    type: str
    env:
      - name: HOLDFAST_INVENTORY_PROXY
    version_added: 0.5.0
  timeout:
    description: Seconds to wait for a response before an address counts as unreachable.
    type: float
    default: 10.0
  group:
    description: The group of all members.
    type: str
    default: holdfast
  host_prefix:
    description:
      - A prefix for the host names, such as V(production-).
      - Set it if one inventory has two clusters whose members share node IDs, such as C(vault-0).
    type: str
    default: ""
  strict:
    description:
      - Whether to fail if the members cannot be read (the cluster is sealed, is unreachable or rejects the token), or
        if an entry of O(compose), O(groups) or O(keyed_groups) cannot be evaluated.
      - With V(false), a cluster that cannot be read causes a warning and adds no hosts.
    default: true
"""

EXAMPLES = r"""
# production.holdfast.yml; the token comes from the environment, where AWX's credential puts it.
plugin: holdfast.raft.cluster
url:
  - https://vault1.example:8200
  - https://vault2.example:8200
ca_cert: ~/.holdfast/production/pki/ca.pem
compose:
  ansible_user: "'admin'"
"""

import hashlib
import os
import socket
import typing as t
from urllib.parse import urlsplit

from ansible.errors import AnsibleParserError
from ansible.plugins.inventory import BaseInventoryPlugin, Cacheable, Constructable

from ..module_utils._base.address import is_same_url, own_api_addresses, shared_addresses
from ..module_utils._base.ansible_yaml import is_template
from ..module_utils._base.errors import Forbidden, RaftError, Unreachable
from ..module_utils._cluster.models import NON_VOTER, ClusterView, role_of
from ..module_utils._cluster.seal.key_parser import describe_missing, token_in, word
from ..module_utils._cluster.seal.key_sources import from_file
from ..module_utils._cluster.session import Cluster, read_nodes
from ..module_utils._http.client import Client, Settings
from ..module_utils._http.proxy.url import Proxy
from ..plugin_utils._ansible import vault_files

Host = dict[str, t.Any]
ENDINGS = ("holdfast.yml", "holdfast.yaml")
PERMISSION_HINT = "The token needs the capability read on {}, which the policy holdfast-status gives it"


def _ips(host: str) -> set[str]:
    """Return the IP addresses that `host` resolves to, or an empty set if it does not resolve."""
    try:
        return {str(address_info[4][0]) for address_info in socket.getaddrinfo(host, None)}
    except OSError:
        return set()


def _view(cluster: Cluster) -> tuple[ClusterView, Client]:
    """Return the cluster's Raft membership and the client that has read it.

    A load balancer may connect to a standby, which then names the load balancer as the leader. That standby forwards
    the requests.
    """
    try:
        return cluster.view(), cluster.leader(confirm=False)
    except Unreachable:
        for node in read_nodes(cluster.urls, cluster.settings):
            if node.leader_address:
                client = Client(node.url, cluster.settings)
                try:
                    view = cluster.view_at(client)
                except Forbidden:
                    raise
                except RaftError:
                    continue
                if shared_addresses(server.api_address for server in view.servers):
                    return view, client
        raise


def _read(cluster: Cluster) -> tuple[ClusterView, Client]:
    """Return the result of `_view`, or raise RaftError with advice on what to do.

    The advice avoids playbooks: without a leader, this inventory has no hosts to run one on.
    """
    try:
        return _view(cluster)
    except Forbidden as exc:
        if not cluster.settings.token:
            raise RaftError(
                f"{exc}. No token was given: set token_file, or BAO_TOKEN or VAULT_TOKEN in the environment"
            ) from exc
        raise RaftError(f"{exc}. {PERMISSION_HINT.format('sys/storage/raft/configuration')}") from exc
    except Unreachable as exc:
        nodes = read_nodes(cluster.urls, cluster.settings)
        if any(node.rejection == "other_name" for node in nodes):
            raise RaftError(f"{exc}. Set tls_server_name to a name in the servers' certificates") from exc
        if not any(node.sealed and node.initialized for node in nodes):
            raise
        raise RaftError(
            f"{exc}. The playbook needs an inventory that names the hosts. To unseal without one, run: ansible "
            f"localhost -m holdfast.raft.raft_unseal -a 'url={','.join(cluster.urls)} shares_file=FILE'"
        ) from exc


class InventoryModule(BaseInventoryPlugin, Constructable, Cacheable):  # type: ignore[misc]
    """An inventory plugin that adds the current members of a running cluster as hosts."""

    NAME = "holdfast.raft.cluster"

    def verify_file(self, path: str) -> bool:
        return bool(super().verify_file(path)) and path.endswith(ENDINGS)

    def parse(self, inventory: t.Any, loader: t.Any, path: str, cache: bool = True) -> None:
        super().parse(inventory, loader, path, cache)
        self._file_options = self._read_config_data(path)
        urls = [url for text in self._option("url", "ADDR") for url in str(text).split(",") if url]
        # The addresses may come from the environment, so the file's path alone does not identify the cluster.
        key = f"{self.get_cache_key(path)}_{hashlib.sha256(' '.join(urls).encode()).hexdigest()[:8]}"
        cached = self.get_option("cache") and cache
        hosts: list[Host] | None = self._cache.get(key) if cached else None
        if hosts is None:
            try:
                hosts = self._members(urls)
            except RaftError as exc:
                if self.get_option("strict"):
                    raise AnsibleParserError(f"the members of the cluster cannot be read: {exc}") from exc
                self.display.warning(f"{path}: the members of the cluster cannot be read, so it has no hosts: {exc}")
                return
            if self.get_option("cache"):
                self._cache[key] = hosts
        self._refuse_another({self.get_option("host_prefix") + host["node_id"]: host for host in hosts}, path)
        for host in hosts:
            self._add(dict(host))

    def _option(self, name: str, variable: str) -> t.Any:
        """Return an option from the file or, as the modules do, from the first non-empty environment variable."""
        if self._file_options.get(name):
            return self.get_option(name)
        value = os.environ.get(f"BAO_{variable}") or os.environ.get(f"VAULT_{variable}")
        return [value or ""] if name == "url" else value

    def _settings(self, urls: list[str]) -> Settings:
        """Return the settings of the API client. Raise RaftError if the token is unusable."""
        token = self._option("token", "TOKEN")
        if self.get_option("token_file"):
            path = self.get_option("token_file")
            vault_files.use_passwords(self.loader)
            content = from_file(path)
            token = token_in(content)
            if not token:
                raise RaftError(f"{self.get_option('token_file')} {describe_missing(content, 'token')}")
        proxy = self.get_option("proxy")
        return Settings(
            proxy=Proxy.parse(str(proxy)) if proxy else None,
            token=word(token, "token"),
            ca_cert=self._option("ca_cert", "CACERT"),
            tls_server_name=self._option("tls_server_name", "TLS_SERVER_NAME"),
            timeout=self.get_option("timeout"),
            user_urls=tuple(urls),
        )

    def _members(self, urls: list[str]) -> list[Host]:
        """Return the node ID and host variables of each member. Raises RaftError."""
        settings = self._settings(urls)
        view, client = _read(Cluster(urls, settings))
        reported_addresses = {server.node_id: server.api_address for server in view.servers}
        if view.leader and not view.leader.api_address:
            reported_addresses[view.leader.node_id] = str(client.get("sys/leader").body.get("leader_address") or "")
        address_pairs = {
            server.node_id: (reported_addresses[server.node_id], server.address) for server in view.servers
        }
        # Behind a proxy, a name may have other addresses than here.
        addresses = own_api_addresses(address_pairs, urls, (lambda host: {host}) if settings.proxy else _ips)
        unknown = [server.node_id for server in view.servers if server.node_id not in addresses]
        if view.unlisted:
            detail = f", which does not show those of {', '.join(unknown)}" if unknown else ""
            self.display.warning(
                f"the addresses of the members are taken from url{detail}, since the cluster does not tell them: "
                f"{view.unlisted}. {PERMISSION_HINT.format('sys/ha-status')}"
            )
        elif unknown:
            self.display.warning(f"the API address of {', '.join(unknown)} is not known: add it to url")
        if view.unread:
            self.display.warning(f"holdfast_healthy and holdfast_role of some members are not known: {view.silence}")
        nodes = {node.url: node for node in read_nodes(list(addresses.values()), settings)}
        shared = shared_addresses(reported_addresses.values())
        silent = []
        if shared:
            silent = [address for address in addresses.values() if not nodes[address.rstrip("/")].reachable]
        if silent:
            self.display.warning(
                f"several members report the API address {min(shared)}, so their own addresses were derived from their "
                f"cluster addresses. These do not respond: {', '.join(silent)}. If they are wrong, add each member's "
                "own API address to url"
            )
        hosts = []
        for server in view.servers:
            api_address = addresses.get(server.node_id, "")
            node = nodes.get(api_address.rstrip("/"))
            role = role_of(server)
            sealed = node.sealed if node and node.reachable else None
            host = {
                "node_id": server.node_id,
                "ansible_host": urlsplit(api_address or f"//{server.address}").hostname,
                "holdfast_node_id": server.node_id,
                "holdfast_node_api_addr": api_address,
                "holdfast_node_cluster_addr": f"https://{server.address}",
                "holdfast_node_non_voter": role == NON_VOTER,
                "holdfast_role": role,
                "holdfast_voter": server.voter,
                "holdfast_leader": server.leader,
                # Autopilot notices a sealed server some seconds later.
                "holdfast_healthy": False if sealed else server.healthy,
                "holdfast_sealed": sealed,
                "holdfast_version": node.version if node and node.reachable else "",
            }
            # Before 2.19, ansible-core evaluates the names and variables of an inventory plugin's hosts.
            if any(is_template(str(value)) for value in host.values()):
                raise RaftError(
                    f"the node ID, an address or the version of the member {server.node_id!r} looks like a template, "
                    "which Ansible could evaluate. Correct that server's configuration, or remove the member"
                )
            if settings.tls_server_name:
                host["holdfast_tls_server_name"] = settings.tls_server_name
            hosts.append(host)
        return hosts

    def _refuse_another(self, hosts: t.Mapping[str, Host], path: str) -> None:
        """Raise AnsibleParserError if this plugin already added a host of the same name from another cluster.

        The two hosts would be merged into one. Two clusters that only share a group cause a warning.
        """
        others = {host.name: host for host in self.inventory.hosts.values() if "holdfast_role" in host.vars}
        stem = os.path.basename(path).split(".")[0]
        advice = (
            f"give each cluster a host_prefix and a group of its own, such as 'host_prefix: {stem}-' and 'group: "
            f"{stem}' in {path}"
        )
        for name, host in hosts.items():
            if name not in others:
                continue
            other_address = str(others[name].vars["holdfast_node_api_addr"])
            address = str(host["holdfast_node_api_addr"])
            if not is_same_url(other_address, address):
                raise AnsibleParserError(
                    f"two clusters in the inventory have a host named {name}, one at {other_address} and one at "
                    f"{address}: {advice}"
                )
        group = self.inventory.add_group(self.get_option("group"))  # Ansible may sanitise the name.
        if any(name not in hosts and name in others for name in self.inventory.groups[group].host_names):
            self.display.warning(
                f"the group {group} has the members of two clusters, which the playbooks would treat as one cluster: "
                f"{advice}"
            )

    def _add(self, variables: Host) -> None:
        name = self.get_option("host_prefix") + variables.pop("node_id")
        strict = self.get_option("strict")
        groups = {
            "holdfast_leaders": variables["holdfast_leader"],
            "holdfast_voters": variables["holdfast_voter"],
            "holdfast_non_voters": not variables["holdfast_voter"],
            "holdfast_sealed_servers": variables["holdfast_sealed"],
        }
        everyone = self.inventory.add_group(self.get_option("group"))  # Ansible may sanitise the name.
        self.inventory.add_host(name, group=everyone)
        for group, belongs in groups.items():
            self.inventory.add_group(group)
            if belongs:
                self.inventory.add_host(name, group=group)
        for key, value in variables.items():
            self.inventory.set_variable(name, key, value)
        self._set_composite_vars(self.get_option("compose"), variables, name, strict=strict)
        self._add_host_to_composed_groups(self.get_option("groups"), variables, name, strict=strict)
        self._add_host_to_keyed_groups(self.get_option("keyed_groups"), variables, name, strict=strict)
