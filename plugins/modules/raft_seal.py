#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_seal
short_description: Seal servers, so that they forget their keys
version_added: 0.1.0
description:
  - Seals each server of O(url) that is unsealed. Until enough keepers of unseal shares unseal it again, it serves nobody and its data
    cannot be read.
  - Needs a token that may update C(sys/seal) with the capability C(sudo).
  - Vault, and an OpenBao whose standbys answer no reads, seal only the leader by their API. So they are sealed one after another, each
    when it leads. The last ones, too few to elect a leader, serve nobody, but keep their keys in memory until they are restarted, or
    stopped where an automatic seal would open them again; a warning names them.
  - A server with an automatic seal that was sealed unseals itself only when it is restarted. A warning names those too.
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

from ansible_collections.holdfast.raft.plugins.module_utils import _module
from ansible_collections.holdfast.raft.plugins.module_utils._api import capabilities
from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client, Settings
from ansible_collections.holdfast.raft.plugins.module_utils._api.models import Node
from ansible_collections.holdfast.raft.plugins.module_utils._api.session import AGAIN, Cluster, read_nodes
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

NEXT_LEADER = 20.0  # seconds in which those that are left elect one, if they can


def seal(module: AnsibleModule) -> dict[str, object]:
    settings = _module.settings_of(module)

    def work(url: str) -> tuple[Node, RaftError | None]:
        """How the server showed itself, and why it is not sealed now."""
        (node,) = read_nodes([url], settings)
        return node, (_may_seal if module.check_mode else _seal)(Client(url, settings)) if _serves(node) else None

    # All at once: after a break-in no server should go on serving while another is sealed, or does not answer.
    done = for_each(list(dict.fromkeys(url.rstrip("/") for url in module.params["url"])), work)
    nodes, faults = [node for node, _fault in done], [fault for _node, fault in done if fault]
    # One that has stopped serves nobody. One that shows another certificate than expected does, and is not sealed.
    silent = [node for node in nodes if not node.reachable]
    unknown, stopped = [node for node in silent if node.untrusted], [node for node in silent if not node.untrusted]
    if len(silent) == len(nodes):
        raise Unreachable(f"no server was sealed, for none could be reached: {silent[0].error}")
    if stopped:
        _module.warn(module, f"{', '.join(node.url for node in stopped)}: no answer, so nothing was sealed there ({stopped[0].error})")
    unsealed = [node for node in nodes if _serves(node)]
    refused = [fault for fault in faults if isinstance(fault, Forbidden)]
    if refused and all(isinstance(fault, Forbidden) or _is_standby(fault) for fault in faults) and len(faults) == len(unsealed):
        raise Forbidden(
            f"{refused[0]}; nothing was sealed. The token needs the capabilities update and sudo on sys/seal, which the policy "
            "holdfast-seal gives it",
            403,
            refused[0].url,
        )
    standbys = [node.url for node, fault in done if fault and _is_standby(fault)]
    left, fault = _foresee(nodes, settings) if module.check_mode else _in_turn(standbys, settings)
    faults = [fault for fault in (*faults, fault) if fault and not _is_standby(fault)]
    failed = [node.url for node, fault in done if fault and not _is_standby(fault)]
    sealed = [node for node in unsealed if node.url not in (*left, *failed)]
    so_far = _so_far([] if module.check_mode else [node.url for node in sealed])
    if faults:
        unsealed = [node for node in unsealed if node.url in (*left, *failed)]
        raise RaftError(f"not every server could be sealed: {'; '.join(map(str, faults))}. {_by_hand(unsealed)}", **so_far)
    if unknown:
        raise Unreachable(
            f"{', '.join(node.url for node in unknown)}: not sealed, since who answers there is not trusted ({unknown[0].error})", **so_far
        )
    if left:
        _module.warn(
            module,
            f"{', '.join(left)}: cannot be sealed over the API, since no server leads without the others. They serve nobody, but keep "
            f"their keys in memory. {_by_hand([node for node in unsealed if node.url in left])}",
        )
    before = {node.url: node.sealed for node in nodes if node.reachable}
    after = {**before, **{node.url: True for node in sealed}}
    shut = [node.url for node in nodes if after.get(node.url) and opens_by_restart(node)]
    if shut:
        _module.warn(module, f"{', '.join(shut)}: {OPENS_BY_RESTART}")
    return {**_module.changes({"sealed": before}, {"sealed": after}), "sealed": [node.url for node in sealed]}


def _by_hand(nodes: list[Node]) -> str:
    """How servers forget their keys that the API does not seal."""
    return "Stop those: a restart would unseal them" if any(map(opens_by_restart, nodes)) else "Restart those: they come up sealed"


def _foresee(nodes: list[Node], settings: Settings) -> tuple[list[str], RaftError | None]:
    """What C(_in_turn) will return, where only a leader can be sealed: any order of leaders is possible, this is one."""
    unsealed = sorted(
        (node for node in nodes if _serves(node) and not KINDS[node.product].seals_standbys), key=lambda node: not node.is_leader
    )
    if not unsealed:
        return [], None
    left = [node.url for node in (unsealed[len(unsealed) - len(nodes) // 2 :] if unsealed[0].is_leader else unsealed)]
    return left, None if unsealed[0].is_leader else _still_led(left, settings)


def _in_turn(left: list[str], settings: Settings) -> tuple[list[str], RaftError | None]:
    """Seals each of these standbys as soon as it leads. Returns those that never do, and why they serve all the same."""
    waiter = Waiter(NEXT_LEADER)
    while left and waiter.left():
        nodes = read_nodes(left, settings)
        left = [node.url for node in nodes if _serves(node) or not node.reachable]
        leader = next((node.url for node in nodes if node.is_leader), "")
        if not leader:
            time.sleep(AGAIN)
            continue
        fault = _seal(Client(leader, settings))
        if fault and not _is_standby(fault):
            return left, fault
        if not fault:
            left.remove(leader)
            waiter = Waiter(NEXT_LEADER)
    return left, _still_led(left, settings)


def _still_led(left: list[str], settings: Settings) -> RaftError | None:
    """The fault of standbys whose leader is not one of the servers to seal."""
    with contextlib.suppress(Unreachable):
        if left:
            return RaftError(f"{', '.join(left)}: only its leader can be sealed over the API, {Cluster(left, settings).leader().url}")
    return None


def _so_far(sealed: list[str]) -> dict[str, object]:
    """For the result of a run that failed, and has sealed some all the same."""
    return {"changed": True, "sealed": sealed} if sealed else {}


def _may_seal(client: Client) -> RaftError | None:
    """Why the token may not; None when it may, or may not ask that."""
    try:
        capabilities.check(client, {"sys/seal": capabilities.SUDO})
    except Forbidden as exc:
        return exc
    except RaftError:
        return None  # the real run will tell
    return None


def _is_standby(fault: RaftError) -> bool:
    """Whether the server can be sealed only while it leads."""
    return isinstance(fault, ApiError) and fault.says("standby")


def _serves(node: Node) -> bool:
    return node.reachable and node.initialized and not node.sealed


def _seal(client: Client) -> RaftError | None:
    """Why it is not sealed; None when it is."""
    try:
        client.put("sys/seal", {})
    except OutcomeUnknown:
        pass  # it may close its connections first
    except RaftError as exc:
        return exc
    (node,) = read_nodes([client.url], client.settings)
    return None if node.sealed or not node.reachable else RaftError(f"{client.url} is still unsealed")


def main() -> None:
    module = AnsibleModule(argument_spec={**_module.connection(), **_module.authentication()}, supports_check_mode=True)
    _module.run(module, seal)


if __name__ == "__main__":
    main()
