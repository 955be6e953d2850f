# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Resealing of OpenBao's standbys after a restore.

They answer requests from mounts, policies and keys in memory, which a snapshot does not replace. Only unsealing loads
those again. Vault's standbys forward every request, and holdfast's reload by themselves. See decision 65.
"""

from __future__ import annotations

import contextlib
import dataclasses
import typing as t

from ..._base import progress
from ..._base.errors import ApiError, Forbidden, RaftError, Unreachable
from ..._base.products import OPENBAO
from ..._base.text import grouped
from ..._base.waiter import Waiter
from ..._http.client import Client
from .. import capabilities
from ..models import ClusterView, Node, Server
from ..seal.unseal import SHAMIR, add
from ..session import Cluster, check_not_removed, read_node, read_nodes, routes
from ..snapshot.metadata import SnapshotContents
from .membership import informed_view
from .replication import ENTRY

# For each standby, the reason why it cannot be resealed, or "". The key is its own API address, or else its node ID.
Standbys = t.Dict[str, str]

UNSEAL_TIMEOUT_S = 60.0  # A sealed standby gets this time, even if the task has none left.
EFFECT = (
    "OpenBao's standbys use the mounts, policies and transit keys from before a restore until they are unsealed again"
)
TAKEOVER = "after a takeover with auto-unseal, all servers need a restart to agree on the keys of the cluster port"


@dataclasses.dataclass(frozen=True)
class Keys:
    """The keys that a run has, and the seal records of the restored data, or None if those cannot be read."""

    contents: SnapshotContents | None
    shares: t.Sequence[str] = dataclasses.field(repr=False)
    seal_keys: t.Sequence[bytes] = dataclasses.field(default=(), repr=False)
    read_error: str = ""

    def proof_error(self) -> str:
        """Return why the keys are not known to open the restored data, or ""."""
        if self.contents is None:
            return "the keys cannot be verified, because no snapshot can be read"
        name = "unseal keys" if self.contents.seal_type == SHAMIR else "recovery keys"
        if not self.shares:
            return self.read_error or f"no {name} were given"
        accepted = self.contents.accepts(self.shares, self.seal_keys)
        if accepted is None:
            return self.read_error or f"the {name} cannot be verified without the seal key"
        return "" if accepted else f"the {name} are too few, or not those of the restored data"

    def reseal_error(self, node: Node) -> str:
        """Return why a server might stay sealed if it were sealed over the API, or ""."""
        if node.seal_type not in (SHAMIR, "static"):
            return f"its seal {node.seal_type} cannot be tested over the API"
        if error := self.proof_error():
            return error
        # Until a restart, the server may ask for the number of keys that it needed before the restore.
        submitted = list(dict.fromkeys(self.shares))[: node.threshold]
        is_other_threshold = self.contents is not None and self.contents.threshold not in (0, node.threshold)
        are_enough = len(submitted) == node.threshold and not dataclasses.replace(self, shares=submitted).proof_error()
        if is_other_threshold or not are_enough:
            return "the restored data need another number of keys"
        return ""


def find(cluster: Cluster, keys: Keys, waiter: Waiter) -> Standbys:
    """Return the unsealed standbys that a restore leaves with the old state."""
    return waiter.retry(lambda: _find(cluster, keys, waiter), "the list of the standbys", (Unreachable, ApiError))


def _find(cluster: Cluster, keys: Keys, waiter: Waiter) -> Standbys:
    leader = cluster.leader()
    if read_node(leader).product != OPENBAO.name:
        return {}
    given_urls = list(dict.fromkeys(url.rstrip("/") for url in cluster.settings.user_urls))
    try:
        view = informed_view(cluster, waiter)
    except Forbidden:
        return _find_without_membership(cluster, given_urls)

    nodes = read_nodes(addresses(view, given_urls), cluster.settings)
    stale_nodes = [node for node in nodes if _answers_itself(cluster, node)]
    denial = _permission_error(leader) if stale_nodes else ""
    standbys = {node.url: keys.reseal_error(node) or denial for node in stale_nodes}
    for server in out_of_reach(view, nodes):
        name = server.api_address if _has_own_address(view, server) else server.node_id
        standbys[name] = "it cannot be reached at an address of its own"
    return standbys


def _find_without_membership(cluster: Cluster, given_urls: t.Sequence[str]) -> Standbys:
    """Return the standbys among the addresses that the task knows. The restore may have removed its token."""
    urls = given_urls if len(given_urls) > 1 else cluster.urls
    nodes = [node for node in read_nodes(urls, cluster.settings) if _answers_itself(cluster, node)]
    return {node.url: "the token is not valid, or may not read the membership" for node in nodes}


def addresses(view: ClusterView, given_urls: t.Sequence[str]) -> list[str]:
    """Return API addresses that each belong to one member.

    Through a load balancer, the unseal keys could reach another server than the sealed one.
    """
    own_urls = [server.api_address.rstrip("/") for server in view.servers if _has_own_address(view, server)]
    if len(given_urls) == len(view.servers):
        return list(given_urls)  # They may lead through a tunnel.
    if len(given_urls) > len(view.servers) and not set(own_urls) & set(given_urls):
        return list(given_urls)
    return own_urls


def out_of_reach(view: ClusterView, nodes: t.Sequence[Node]) -> list[Server]:
    """Return the followers that receive the leader's log, and that are not among the responding `nodes`."""
    responding = [node.url for node in nodes if node.reachable and node.initialized and not node.is_leader]
    followers = [server for server in view.servers if server.healthy and not server.leader]
    if len(responding) >= len(followers):
        return []
    return [server for server in followers if server.api_address.rstrip("/") not in responding]


def _has_own_address(view: ClusterView, server: Server) -> bool:
    all_addresses = [member.api_address for member in view.servers]
    return bool(server.api_address) and all_addresses.count(server.api_address) == 1


def _answers_itself(cluster: Cluster, node: Node) -> bool:
    """Return whether a server is an unsealed standby that is not known to forward its reads."""
    if not node.reachable or node.sealed or node.is_leader:
        return False
    try:
        return not Client(node.url, cluster.settings).forwards_reads()
    except Unreachable:
        return True


def _permission_error(leader: Client) -> str:
    try:
        capabilities.check(leader, {"sys/seal": capabilities.SUDO})
    except Forbidden:
        return "the token may not seal (policy holdfast-seal)"
    return ""


def reseal_all(cluster: Cluster, standbys: Standbys, keys: Keys, waiter: Waiter) -> Standbys:
    """Seal and unseal the standbys, one at a time, and return those that keep the old state.

    Raise RaftError if one does not come back.
    """
    remaining = dict(standbys)
    for name, obstacle in standbys.items():
        try:
            remaining[name] = obstacle or _reseal(cluster, name, keys, waiter)
        except RaftError as exc:
            raise RaftError(
                f"the snapshot is restored, but {name} has not loaded it: {exc}. {EFFECT}. Restart and unseal "
                f"{', '.join(remaining)}, one at a time",
                stale_standbys=list(remaining),
            ) from exc
        if not remaining[name]:
            del remaining[name]
    return remaining


def _reseal(cluster: Cluster, url: str, keys: Keys, waiter: Waiter) -> str:
    """Reseal one standby, and return "", or the reason why it was left unsealed."""
    client = Client(url, cluster.settings)
    if read_node(client).is_leader:  # A new leader loads everything again.
        return ""
    refusal = "it stays unsealed"
    try:
        client.put("sys/seal", {})
    except (ApiError, Unreachable) as exc:  # The server may have sealed nevertheless.
        refusal = str(exc)

    patience = Waiter(max(waiter.left(), UNSEAL_TIMEOUT_S))
    node = patience.retry(lambda: read_node(client), f"{url} to respond", (Unreachable, ApiError))
    if not node.sealed:
        return f"it cannot be sealed: {refusal}"
    progress.record(f"sealed {url}")

    def submit_keys() -> Node:
        current = read_node(client)
        if current.sealed:
            add(client, current, list(dict.fromkeys(keys.shares)), afresh=bool(current.progress))
        return read_node(client)

    patience.until(submit_keys, lambda now: not now.sealed, f"{url} to be unsealed", (Unreachable, ApiError))
    wait_until_serving(cluster, url, patience)
    return ""


def wait_until_serving(cluster: Cluster, url: str, waiter: Waiter) -> None:
    """Wait until a server has caught up with a leader, and both serve requests."""
    client = Client(url, cluster.settings)
    target_index = 0

    def obstacle() -> str:
        nonlocal target_index
        node = read_node(client)
        check_not_removed(node)
        if node.sealed:
            return "it is sealed"
        leader = cluster.leader()
        if not target_index:
            with contextlib.suppress(Forbidden):  # Only a new entry shows that the leader reaches the server.
                leader.delete(ENTRY)
            target_index = read_node(leader).committed_index or 0
        if (node.applied_index or 0) < target_index:
            return f"it has not reached index {target_index}"
        return "" if routes(leader) and routes(client) else "its requests fail"

    waiter.until(obstacle, lambda reason: not reason, f"{url} to serve again", (Unreachable, ApiError), describe=str)


def describe(obstacles: t.Mapping[str, str]) -> str:
    """Describe the reasons for several servers, and state each reason once."""
    return "; ".join(f"{', '.join(names)} ({reason})" for reason, names in grouped(obstacles.items()).items())
