#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_seal
short_description: Seal servers, removing their keys from memory
version_added: 0.1.0
description:
  - Seals each unsealed server in O(url). A sealed server serves no requests, and its data cannot be read until enough
    key holders unseal it.
  - Needs a token that may update C(sys/seal) with the capability C(sudo).
  - On Vault, and on OpenBao without standby reads, the API can seal only the leader. The module therefore seals each
    server when it becomes the leader. The last servers may be too few to elect one. They serve no requests, but keep
    their keys in memory until you restart them or, with auto-unseal, stop them. A warning lists these servers.
  - If O(url) has all members and the token may read the membership, the task fails unless the cluster cannot serve. A
    server that does not respond counts as unsealed. The task first seals the servers that it can. Check mode only
    warns if an election decides the outcome.
  - A sealed server with auto-unseal unseals itself only when it is restarted. A warning lists these servers too.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.many
options:
  url:
    description:
      - The API addresses of the servers to seal.
seealso:
  - module: holdfast.raft.raft_unseal
"""

EXAMPLES = r"""
- name: Seal the whole cluster at once, after a break-in
  holdfast.raft.raft_seal:
    url: [https://10.0.0.1:8200, https://10.0.0.2:8200, https://10.0.0.3:8200]
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/init.json
  run_once: true
  delegate_to: localhost
"""

RETURN = r"""
sealed:
  description: The servers that this run has sealed, or would.
  returned: success, and failure after a change
  type: list
  elements: str
  sample: [https://10.0.0.1:8200]
forwarding:
  description: The standbys that can be sealed only as the leader. They answer no reads themselves.
  returned: success, and failure after a server has responded
  type: list
  elements: str
  sample: [https://10.0.0.2:8200]
  version_added: 0.8.0
members:
  description: Private. The members before the sealing. Empty if there was no leader, or the token may not read them.
  returned: success, and failure after a server has responded
  type: list
  elements: dict
  sample: [{node_id: n1, address: "10.0.0.1:8201", api_address: "", voter: true}]
  version_added: 0.8.0
may_serve:
  description: The servers to stop, because secrets may still be read through them.
  returned: if the task fails for that reason
  type: list
  elements: str
  sample: [https://10.0.0.3:8200]
  version_added: 0.8.0
"""

import contextlib
import dataclasses
import time
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import progress, server_texts
from ..module_utils._base.errors import ApiError, Forbidden, OutcomeUnknown, RaftError, Unreachable
from ..module_utils._base.products import KINDS, OPENBAO
from ..module_utils._base.symptoms import UNREACHED
from ..module_utils._base.waiter import Waiter
from ..module_utils._cluster import capabilities, module_base
from ..module_utils._cluster.models import Node, parse_view
from ..module_utils._cluster.seal import exposure
from ..module_utils._cluster.seal.unseal import OPENS_BY_RESTART, opens_by_restart
from ..module_utils._cluster.session import POLL_INTERVAL_S, RAFT, Cluster, read_nodes
from ..module_utils._cluster.workers import for_each
from ..module_utils._http.client import Client, Settings

NEXT_LEADER_TIMEOUT_S = 20.0  # seconds to wait for the remaining servers to elect a leader
MEMBERSHIP_TIMEOUT_S = 1.0  # Reading the members delays the sealing of the leader.


class Attempt(t.NamedTuple):
    """A server's status before the request to seal it, the error if that request failed, and a leader's members."""

    node: Node
    error: RaftError | None
    members: t.Sequence[exposure.Member] = ()


def seal(module: AnsibleModule) -> dict[str, object]:
    settings = module_base.settings_of(module)
    urls = list(dict.fromkeys(module.params["url"]))
    # Seal in parallel: after a break-in, a slow or unreachable server must not delay sealing the others.
    attempts = for_each(urls, lambda url: _attempt(url, settings, module.check_mode))
    nodes = [attempt.node for attempt in attempts]
    serving = [node for node in nodes if _serves(node)]
    errors = {attempt.node.url: attempt.error for attempt in attempts if attempt.error}
    _check_reached(module, nodes)
    _check_permitted(list(errors.values()), len(serving))

    standby_urls = [url for url, error in errors.items() if _is_standby(error)]
    failed_urls = [url for url in errors if url not in standby_urls]
    failures = [errors[url] for url in failed_urls]
    if module.check_mode:
        standbys = [node for node in serving if not node.is_leader]
        standby_urls = [node.url for node in standbys if _seals_only_as_leader(node, settings)]
        remaining_urls, standby_error = _predict_unsealable(nodes, standby_urls, settings)
    else:
        remaining_urls, standby_error = _seal_each_leader(list(standby_urls), settings)
    if standby_error and not _is_standby(standby_error):
        failures.append(standby_error)

    still_unsealed = [node for node in serving if node.url in remaining_urls or node.url in failed_urls]
    sealed_urls = [node.url for node in serving if node not in still_unsealed]
    members = next((list(attempt.members) for attempt in attempts if attempt.members), [])
    partial_result: dict[str, object] = {"forwarding": standby_urls, "members": members}
    if sealed_urls and not module.check_mode:
        partial_result["sealed"] = sealed_urls
    advice = _manual_seal_advice(still_unsealed)
    if failures:
        reasons = "; ".join(map(str, failures))
        if sealed_urls and any(isinstance(error, Forbidden) for error in errors.values()):
            advice = f"A standby that lags behind may not have received a new token yet. {advice}"
        raise RaftError(f"not every server could be sealed: {reasons}. {advice}", UNREACHED, **partial_result)
    _check_trusted(nodes, partial_result)
    result = {**partial_result, "sealed": sealed_urls}
    after = [exposure.as_sealed(node) if node.url in sealed_urls else node for node in nodes]
    may_fail = _check_out_of_service(after, members, standby_urls, module.check_mode, result)
    if remaining_urls:
        if module.check_mode and sealed_urls:
            advice += ". The elections decide which servers remain in a real run, if any"
        if may_fail:
            advice += ". That run fails if the cluster could still serve, and names the servers to stop"
        module_base.warn(
            module,
            f"{', '.join(remaining_urls)}: cannot be sealed over the API, since no server leads after the others were "
            f"sealed. They keep their keys in memory, and serve again once they can elect a leader. {advice}",
        )
    return {**_report(module, nodes, sealed_urls), **result}


def _attempt(url: str, settings: Settings, check_mode: bool) -> Attempt:
    """Seal one server, unless it serves no requests anyway."""
    (node,) = read_nodes([url], settings)
    if not _serves(node):
        return Attempt(node, None)
    client = Client(url, settings)
    members = _read_members(client) if node.is_leader else []
    error = _may_seal(client) if check_mode else _seal(client)
    return Attempt(node, error, members)


def _read_members(leader: Client) -> list[exposure.Member]:
    """Return the members, or none if they cannot be read at once. Their addresses are needed only to tell the roles."""
    timeout = min(leader.settings.timeout, MEMBERSHIP_TIMEOUT_S)
    client = Client(leader.url, dataclasses.replace(leader.settings, timeout=timeout, deadline=0))
    try:
        configuration = client.get(f"{RAFT}/configuration").data
    except RaftError:
        return []
    view = parse_view(configuration, None, None)
    if len(view.voters) < len(view.servers):
        with contextlib.suppress(RaftError):
            view = parse_view(configuration, None, client.get("sys/ha-status").data)
    return [
        exposure.Member(
            node_id=server.node_id, address=server.address, api_address=server.api_address, voter=server.voter
        )
        for server in view.servers
    ]


def _check_out_of_service(
    nodes: list[Node],
    members: list[exposure.Member],
    forwarding_urls: list[str],
    check_mode: bool,
    result: t.Mapping[str, object],
) -> bool:
    """Raise RaftError if the cluster may still serve after the sealing. `nodes` are the statuses after it.

    The check is skipped unless they cover the whole cluster. In check mode, return True if an election would decide.
    """
    servers = exposure.with_roles([exposure.Server(node.url, node) for node in nodes], members)
    if len(servers) > len(nodes) or any(server.is_voter is None for server in servers):
        return False
    found = exposure.assess(
        servers, members, forwarding_urls, is_forecast=check_mode, is_repetition=not result["sealed"]
    )
    if not found.servers:
        return False
    if check_mode and exposure.depends_on_election(servers, members, forwarding_urls):
        return True
    raise RaftError(
        f"not every server could be sealed, so {found.describe()}. Stop {', '.join(found.servers)}, and keep them "
        "from starting: on each host, run systemctl disable --now with the server's unit",
        may_serve=found.servers,
        **result,
    )


def _check_reached(module: AnsibleModule, nodes: list[Node]) -> None:
    """Raise Unreachable if no server responds. A stopped server serves no requests, so it only causes a warning."""
    unreachable = [node for node in nodes if not node.reachable]
    if len(unreachable) == len(nodes):
        raise Unreachable(f"no server was sealed, because none could be reached: {unreachable[0].error}")
    stopped = [node for node in unreachable if not node.untrusted]
    if stopped:
        urls = ", ".join(node.url for node in stopped)
        module_base.warn(module, f"{urls}: no response, so nothing was sealed there ({stopped[0].error})")


def _check_permitted(errors: list[RaftError], serving_count: int) -> None:
    """Raise Forbidden if no server was sealed, and the token is the only cause."""
    denials = [error for error in errors if isinstance(error, Forbidden)]
    other_errors = [error for error in errors if error not in denials and not _is_standby(error)]
    if denials and not other_errors and len(errors) == serving_count:
        denial = denials[0]
        denial.args = (
            f"{denial}; nothing was sealed. The token needs the capabilities update and sudo on sys/seal, which "
            "the policy holdfast-seal gives it",
        )
        raise denial


def _check_trusted(nodes: list[Node], partial_result: t.Mapping[str, object]) -> None:
    """Raise Unreachable for a server with an untrusted certificate. It is still running, and has not been sealed."""
    untrusted = [node for node in nodes if not node.reachable and node.untrusted]
    if untrusted:
        urls = ", ".join(node.url for node in untrusted)
        raise Unreachable(
            f"{urls}: not sealed, because the TLS certificate check failed ({untrusted[0].error})", **partial_result
        )


def _report(module: AnsibleModule, nodes: list[Node], sealed_urls: list[str]) -> dict[str, object]:
    """Return the changes for the module's result, and warn of sealed servers that a restart would unseal."""
    before = {node.url: node.sealed for node in nodes if node.reachable}
    after = {**before, **dict.fromkeys(sealed_urls, True)}
    auto_unseal_urls = [node.url for node in nodes if after.get(node.url) and opens_by_restart(node)]
    if auto_unseal_urls:
        module_base.warn(module, f"{', '.join(auto_unseal_urls)}: {OPENS_BY_RESTART}")
    return module_base.changes({"sealed": before}, {"sealed": after})


def _manual_seal_advice(nodes: list[Node]) -> str:
    """Return advice on clearing the keys from servers that the API cannot seal."""
    if any(opens_by_restart(node) for node in nodes):
        return "Stop those servers: a restart would unseal them"
    return "Restart those servers: they come up sealed"


def _predict_unsealable(
    nodes: list[Node], forwarding_urls: list[str], settings: Settings
) -> tuple[list[str], RaftError | None]:
    """Predict, for check mode, which servers may stay unsealed, and return them with the error, if any.

    A standby that forwards its requests is sealed once it leads, so those that remain after quorum loss cannot be
    sealed. Which ones remain depends on the elections.
    """
    if not any(node.is_leader for node in nodes):
        return forwarding_urls, _still_led(forwarding_urls, settings)
    elected_count = max(0, len(forwarding_urls) - len(nodes) // 2)
    return forwarding_urls[elected_count:], None


def _seals_only_as_leader(standby: Node, settings: Settings) -> bool:
    """Return whether a standby would refuse to be sealed. OpenBao's does so unless it answers reads."""
    if standby.product != OPENBAO.name:
        return not KINDS[standby.product].seals_standbys
    client = Client(standby.url, settings)
    try:
        if client.forwards_reads():
            return True
        client.get("sys/internal/ui/mounts")  # Without a leader, a standby that forwards has nowhere to redirect to.
    except RaftError as exc:
        return server_texts.NO_ACTIVE_NODE in str(exc)
    return False


def _seal_each_leader(standby_urls: list[str], settings: Settings) -> tuple[list[str], RaftError | None]:
    """Seal each standby as soon as it becomes the leader.

    Returns the standbys that never did, and an error if they may still be serving requests.
    """
    waiter = Waiter(NEXT_LEADER_TIMEOUT_S)
    while standby_urls and waiter.left():
        nodes = read_nodes(standby_urls, settings)
        standby_urls = [node.url for node in nodes if _serves(node) or not node.reachable]
        leaders = [node.url for node in nodes if node.is_leader]
        if not leaders:
            time.sleep(POLL_INTERVAL_S)
            continue
        leader = leaders[0]
        error = _seal(Client(leader, settings))
        if error and not _is_standby(error):
            return standby_urls, error
        if not error:
            standby_urls.remove(leader)
            waiter = Waiter(NEXT_LEADER_TIMEOUT_S)
    return standby_urls, _still_led(standby_urls, settings)


def _still_led(standby_urls: list[str], settings: Settings) -> RaftError | None:
    """Return an error if the standbys could not be sealed because their leader is outside this task, or else None."""
    with contextlib.suppress(Unreachable):
        if standby_urls:
            leader = Cluster(standby_urls, settings).leader()
            return RaftError(f"{', '.join(standby_urls)}: only its leader can be sealed over the API, {leader.url}")
    return None


def _may_seal(client: Client) -> RaftError | None:
    """Return the error if the token may not seal. Return None if it may, or if its capabilities cannot be queried."""
    try:
        capabilities.check(client, {"sys/seal": capabilities.SUDO})
    except Forbidden as exc:
        return exc
    except RaftError:
        return None  # only a real run can find out
    return None


def _is_standby(error: RaftError) -> bool:
    """Return whether the error means that the server can only be sealed while it is the leader."""
    return isinstance(error, ApiError) and error.says(server_texts.IS_STANDBY)


def _serves(node: Node) -> bool:
    return node.reachable and node.initialized and not node.sealed


def _seal(client: Client) -> RaftError | None:
    """Seal the server. Return the error, or None on success."""
    try:
        client.put("sys/seal", {})
    except OutcomeUnknown:
        pass  # the server may close the connection before it responds
    except RaftError as exc:
        return exc
    (node,) = read_nodes([client.url], client.settings)
    if node.reachable and not node.sealed:
        return RaftError(f"{client.url} is still unsealed")
    progress.record(f"sealed {client.url}")
    return None


def main() -> None:
    module = module_base.api_module(options={})
    module_base.run(module, seal, assumed={"sealed": [], "forwarding": [], "members": []})


if __name__ == "__main__":
    main()
