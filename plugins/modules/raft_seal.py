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
    server when it becomes the leader. The last servers are too few to elect one. They serve no requests, but keep their
    keys in memory until you restart them or, with auto-unseal, stop them. A warning lists these servers.
  - A sealed server with auto-unseal unseals itself only when it is restarted. A warning lists these servers too.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.full
  - holdfast.raft._attributes.actiongroup_raft
  - holdfast.raft._connection
  - holdfast.raft._connection.many
  - holdfast.raft._connection.token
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
  delegate_to: localhost
"""

RETURN = r"""
sealed:
  description: The servers that this run has sealed, or would.
  returned: success, and failure after a change
  type: list
  elements: str
  sample: [https://10.0.0.1:8200]
"""

import contextlib
import time

from ansible.module_utils.basic import AnsibleModule

from ansible_collections.holdfast.raft.plugins.module_utils import _module, _progress
from ansible_collections.holdfast.raft.plugins.module_utils._api import capabilities
from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client, Settings
from ansible_collections.holdfast.raft.plugins.module_utils._api.models import Node
from ansible_collections.holdfast.raft.plugins.module_utils._api.session import POLL_INTERVAL_S, Cluster, read_nodes
from ansible_collections.holdfast.raft.plugins.module_utils._api.waiter import Waiter
from ansible_collections.holdfast.raft.plugins.module_utils._api.workers import for_each
from ansible_collections.holdfast.raft.plugins.module_utils._errors import (
    ApiError,
    Forbidden,
    OutcomeUnknown,
    RaftError,
    Unreachable,
)
from ansible_collections.holdfast.raft.plugins.module_utils._products import KINDS
from ansible_collections.holdfast.raft.plugins.module_utils._seal.unseal import OPENS_BY_RESTART, opens_by_restart

NEXT_LEADER_TIMEOUT_S = 20.0  # seconds to wait for the remaining servers to elect a leader


def seal(module: AnsibleModule) -> dict[str, object]:
    settings = _module.settings_of(module)

    def work(url: str) -> tuple[Node, RaftError | None]:
        """Seal one server. Return its previous state and the error, if sealing failed."""
        (node,) = read_nodes([url], settings)
        return node, (_may_seal if module.check_mode else _seal)(Client(url, settings)) if _serves(node) else None

    # Seal in parallel: after a break-in, a slow or unreachable server must not delay sealing the others.
    done = for_each(list(dict.fromkeys(url.rstrip("/") for url in module.params["url"])), work)
    nodes, faults = [node for node, _fault in done], [fault for _node, fault in done if fault]
    # A stopped server serves no requests. A server with an untrusted certificate is still running, and has not been
    # sealed.
    silent = [node for node in nodes if not node.reachable]
    unknown, stopped = [node for node in silent if node.untrusted], [node for node in silent if not node.untrusted]
    if len(silent) == len(nodes):
        raise Unreachable(f"no server was sealed, because none could be reached: {silent[0].error}")
    if stopped:
        _module.warn(
            module,
            f"{', '.join(node.url for node in stopped)}: no response, so nothing was sealed there ({stopped[0].error})",
        )
    unsealed = [node for node in nodes if _serves(node)]
    refused = [fault for fault in faults if isinstance(fault, Forbidden)]
    if (
        refused
        and all(isinstance(fault, Forbidden) or _is_standby(fault) for fault in faults)
        and len(faults) == len(unsealed)
    ):
        raise Forbidden(
            f"{refused[0]}; nothing was sealed. The token needs the capabilities update and sudo on sys/seal, which "
            "the policy holdfast-seal gives it",
            403,
            refused[0].url,
        )
    standbys = [node.url for node, fault in done if fault and _is_standby(fault)]
    left, fault = _predict_unsealable(nodes, settings) if module.check_mode else _seal_each_leader(standbys, settings)
    faults = [fault for fault in (*faults, fault) if fault and not _is_standby(fault)]
    failed = [node.url for node, fault in done if fault and not _is_standby(fault)]
    sealed = [node for node in unsealed if node.url not in (*left, *failed)]
    so_far = _partial_result([] if module.check_mode else [node.url for node in sealed])
    if faults:
        unsealed = [node for node in unsealed if node.url in (*left, *failed)]
        text = f"not every server could be sealed: {'; '.join(map(str, faults))}"
        cause = "A standby that lags behind may not have received a new token yet. " if refused and sealed else ""
        raise RaftError(f"{text}. {cause}{_manual_seal_advice(unsealed)}", **so_far)
    if unknown:
        raise Unreachable(
            f"{', '.join(node.url for node in unknown)}: not sealed, because the TLS certificate check failed "
            f"({unknown[0].error})",
            **so_far,
        )
    if left:
        _module.warn(
            module,
            f"{', '.join(left)}: cannot be sealed over the API, since no server leads after the others were sealed. "
            "They serve no requests, but keep their keys in memory. "
            f"{_manual_seal_advice([node for node in unsealed if node.url in left])}",
        )
    before = {node.url: node.sealed for node in nodes if node.reachable}
    after = {**before, **{node.url: True for node in sealed}}
    shut = [node.url for node in nodes if after.get(node.url) and opens_by_restart(node)]
    if shut:
        _module.warn(module, f"{', '.join(shut)}: {OPENS_BY_RESTART}")
    return {**_module.changes({"sealed": before}, {"sealed": after}), "sealed": [node.url for node in sealed]}


def _manual_seal_advice(nodes: list[Node]) -> str:
    """Return advice on clearing the keys from servers that the API cannot seal."""
    return (
        "Stop those servers: a restart would unseal them"
        if any(map(opens_by_restart, nodes))
        else "Restart those servers: they come up sealed"
    )


def _predict_unsealable(nodes: list[Node], settings: Settings) -> tuple[list[str], RaftError | None]:
    """Predict, for check mode, which Vault servers would stay unsealed, and return them with the error, if any.

    Vault can only seal its leader, so the standbys that remain after quorum loss cannot be sealed. Which ones remain
    depends on the elections.
    """
    unsealed = sorted(
        (node for node in nodes if _serves(node) and not KINDS[node.product].seals_standbys),
        key=lambda node: not node.is_leader,
    )
    if not unsealed:
        return [], None
    left = [node.url for node in (unsealed[len(unsealed) - len(nodes) // 2 :] if unsealed[0].is_leader else unsealed)]
    return left, None if unsealed[0].is_leader else _still_led(left, settings)


def _seal_each_leader(left: list[str], settings: Settings) -> tuple[list[str], RaftError | None]:
    """Seal each standby as soon as it becomes the leader.

    Returns the standbys that never did, and an error if they may still be serving requests.
    """
    waiter = Waiter(NEXT_LEADER_TIMEOUT_S)
    while left and waiter.left():
        nodes = read_nodes(left, settings)
        left = [node.url for node in nodes if _serves(node) or not node.reachable]
        leader = next((node.url for node in nodes if node.is_leader), "")
        if not leader:
            time.sleep(POLL_INTERVAL_S)
            continue
        fault = _seal(Client(leader, settings))
        if fault and not _is_standby(fault):
            return left, fault
        if not fault:
            left.remove(leader)
            waiter = Waiter(NEXT_LEADER_TIMEOUT_S)
    return left, _still_led(left, settings)


def _still_led(left: list[str], settings: Settings) -> RaftError | None:
    """Return an error if the standbys `left` could not be sealed because their leader is a server outside this task, or
    else None.
    """
    with contextlib.suppress(Unreachable):
        if left:
            return RaftError(
                f"{', '.join(left)}: only its leader can be sealed over the API, {Cluster(left, settings).leader().url}"
            )
    return None


def _partial_result(sealed: list[str]) -> dict[str, object]:
    """Return the result fields that report which servers a failed run did seal."""
    return {"sealed": sealed} if sealed else {}


def _may_seal(client: Client) -> RaftError | None:
    """Return the error if the token may not seal. Return None if it may, or if its capabilities cannot be queried."""
    try:
        capabilities.check(client, {"sys/seal": capabilities.SUDO})
    except Forbidden as exc:
        return exc
    except RaftError:
        return None  # only a real run can find out
    return None


def _is_standby(fault: RaftError) -> bool:
    """Return whether the error means that the server can only be sealed while it is the leader."""
    return isinstance(fault, ApiError) and fault.says("standby")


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
    _progress.record(f"sealed {client.url}")
    return None


def main() -> None:
    module = AnsibleModule(argument_spec={**_module.connection(), **_module.authentication()}, supports_check_mode=True)
    _module.run(module, seal, assumed={"sealed": []})


if __name__ == "__main__":
    main()
