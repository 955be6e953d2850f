#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_unseal
short_description: Unseal servers with shares
version_added: 0.1.0
description:
  - Unseals one or many servers of a cluster, each as soon as it answers and with as many shares as it asks for, and waits until all
    are unsealed.
  - After it has unsealed some of several servers, it also waits until one leads, for 45 seconds at the most. Servers of OpenBao and Vault
    need up to half a minute for that when all of them were sealed.
  - Progress that another client left behind is reset first, unless O(partial). Servers that are unsealed stay as they are.
  - Servers with an automatic seal are only waited for, half a minute at most. They need no shares, and recovery keys in their place do no
    harm. One that was sealed over the API unseals itself only when it is restarted; the error says so.
  - Unsealing needs no token. The options of one are accepted, so that defaults of the action group do no harm.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.full
  - holdfast.raft._attributes.actiongroup_raft
  - holdfast.raft._connection
  - holdfast.raft._connection.many
  - holdfast.raft._connection.token
  - holdfast.raft._shares
  - holdfast.raft._wait
options:
  url:
    description:
      - The API addresses of the servers to unseal, all of them. One that does not answer yet is waited for.
  ignore:
    description:
      - Servers to leave out instead of failing.
    type: list
    elements: str
    choices: [uninitialized, unreachable]
    default: []
  partial:
    description:
      - Give each server the shares though they are fewer than it needs, and leave what others have given. The module waits for a server
        only when its last share was among them. Joining servers take shares too.
    type: bool
    default: false
  recovery_keys:
    description:
      - Give the shares to a sealed server with an automatic seal, too. OpenBao and Vault wait for them while their configuration has a
        disabled seal, also when the seal migration is over.
    type: bool
    default: false
    version_added: 0.3.0
seealso:
  - module: holdfast.raft.raft_seal
  - module: holdfast.raft.raft_bootstrap
"""

EXAMPLES = r"""
- name: Unseal what a restart left sealed
  holdfast.raft.raft_unseal:
    url:
      - https://10.0.0.1:8200
      - https://10.0.0.2:8200
      - https://10.0.0.3:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    shares_file: ~/.holdfast/init.json
  delegate_to: localhost

- name: Give the one share of this keeper to every server that answers
  holdfast.raft.raft_unseal:
    url: [https://10.0.0.1:8200, https://10.0.0.2:8200, https://10.0.0.3:8200]
    shares: ["{{ my_share }}"]
    partial: true
    ignore: [unreachable, uninitialized]
  delegate_to: localhost
"""

RETURN = r"""
unsealed:
  description: The addresses that this call unsealed, or would unseal in check mode.
  returned: success, and failure after a change
  type: list
  elements: str
  sample: [https://10.0.0.2:8200]
progress:
  description: With O(partial), how many shares the servers have that are still sealed, by address.
  returned: success
  type: dict
  sample: {"https://10.0.0.1:8200": "1 of 3 shares"}
"""

import contextlib
import dataclasses
import threading
import time

from ansible.module_utils.basic import AnsibleModule

from ansible_collections.holdfast.raft.plugins.module_utils import _module
from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client
from ansible_collections.holdfast.raft.plugins.module_utils._api.models import Node
from ansible_collections.holdfast.raft.plugins.module_utils._api.session import ELECTION, Cluster, read_nodes, try_node
from ansible_collections.holdfast.raft.plugins.module_utils._api.waiter import Waiter
from ansible_collections.holdfast.raft.plugins.module_utils._api.workers import for_each, within
from ansible_collections.holdfast.raft.plugins.module_utils._errors import KeyStoreError, RaftError, TimedOut, Unreachable
from ansible_collections.holdfast.raft.plugins.module_utils._products import HOLDFAST
from ansible_collections.holdfast.raft.plugins.module_utils._seal.unseal import (
    add,
    needed,
    opens_by_restart,
    submit,
    takes_shares,
)

OPENS_ITSELF = 30.0  # seconds that an automatic seal may take, from the first answer of the server


@dataclasses.dataclass
class Server:
    """One address: how it showed itself when it answered first, how it shows itself now, and what went wrong with it."""

    url: str
    first: Node | None = None
    seen: float = 0.0  # when it answered first
    now: Node | None = None
    given: bool = False  # whether it has taken the shares
    fault: RaftError | None = None


class Unsealing:
    """The servers of one call. Each is unsealed as soon as it answers, by a worker of its own, and no server waits for another."""

    def __init__(self, module: AnsibleModule) -> None:
        self.module = module
        self.settings = _module.settings_of(module, needs_token=False)
        # What check mode has only predicted has no shares yet, and shows itself as not initialised.
        self.predicted = bool(_module.awaited(module))
        self.shares: list[str] = []
        self._no_shares: KeyStoreError | None = None  # automatic seals need none
        try:
            self.shares = [] if self.predicted else _module.shares_of(module)
        except KeyStoreError as exc:
            if sum(bool(module.params[name]) for name in ("shares", "shares_file", "shares_command")) > 1:
                raise
            self._no_shares = exc
        self.ignored: list[str] = module.params["ignore"]
        self.partial: bool = module.params["partial"]
        self.wait: bool = module.params["wait"]
        self.waiter = _module.waiter_of(module) if self.wait else Waiter(0.0)
        self.urls = list(dict.fromkeys(url.rstrip("/") for url in module.params["url"]))
        self._failed = threading.Event()  # one server has failed for good, so the others are not waited for any longer

    def predict(self) -> list[Node]:
        """The state of those that are not left out. Raises RaftError for one that could not be unsealed."""
        nodes = [node for node in read_nodes(self.urls, self.settings) if not self._left_out(node)]
        for node in nodes:
            self._check(node)
        for node in nodes:
            if not node.reachable:
                raise Unreachable(node.error)
        patience = Waiter(min(OPENS_ITSELF, self.waiter.left()))
        shut = [node for node in nodes if node.sealed and opens_by_restart(node) and not self._takes_recovery_keys(node)]
        late = [node for node in shut if not self._opens(node.url, patience)]
        if self.wait and late:
            raise RaftError(_needs_restart(late))
        return nodes

    def _opens(self, url: str, patience: Waiter) -> bool:
        """Whether the automatic seal of a server unseals it."""
        with contextlib.suppress(TimedOut):
            patience.until(lambda: try_node(Client(url, within(self.settings, patience))), lambda node: not node.sealed, "its seal")
            return True
        return False

    def open(self) -> list[Server]:
        """Gives every server the shares and waits until it is unsealed; those that are left out are missing in the result.

        Raises the fault of the first server that cannot be unsealed, and TimedOut with all that are still sealed."""
        servers = for_each(self.urls, self._open)
        opened = [server.url for server in servers if server.first and server.first.sealed and server.now and not server.now.sealed]
        so_far = {"changed": True, "unsealed": opened} if opened else {}
        for fault in [server.fault for server in servers if server.fault]:
            fault.details.update(so_far)
            raise fault
        found = [server for server in servers if server.now and not self._left_out(server.now)]
        nodes = [server.now for server in found if server.now]
        left = [node for node in nodes if self._lacks(node)]
        if self.wait and left and all(map(opens_by_restart, left)):
            raise RaftError(_needs_restart(left), **so_far)
        late = [self._lacks(node) for node in left]
        if late and (self.wait or not all(node.reachable for node in nodes)):
            raise TimedOut(
                f"timed out after {self.waiter.timeout:g} s waiting for the servers to be unsealed (last state: {'; '.join(late)})",
                **so_far,
            )
        if self.wait and opened and len(self.urls) > 1:
            with contextlib.suppress(RaftError):  # with too few servers unsealed nobody leads
                Cluster(self.urls, self.settings, min(ELECTION, self.waiter.left())).leader()
        return found

    def stays_sealed(self, node: Node) -> bool:
        """After the shares were given, in a prediction."""
        if node.sealed and opens_by_restart(node):
            return not self.wait
        return self.partial and node.sealed and node.progress + len(self.shares) < node.threshold

    def _open(self, url: str) -> Server:
        """The work on one server, until it is unsealed, the time is over, or another server has failed."""
        server = Server(url)
        try:
            self.waiter.until(
                lambda: self._advance(server),
                lambda node: self._left_out(node) or not self._lacks(node) or self._failed.is_set() or _stuck(server),
                f"{url} to be unsealed",
            )
        except TimedOut:
            pass  # C(open) tells of all servers at once
        except RaftError as exc:
            server.fault = exc
            self._failed.set()
        return server

    def _advance(self, server: Server) -> Node:
        """Looks, gives the shares to a server that has not taken them yet, and looks again. Raises RaftError where that is of no use."""
        client = Client(server.url, within(self.settings, self.waiter))
        server.now = node = try_node(client)
        if node.untrusted and not self._left_out(node):
            raise Unreachable(node.error)
        if not node.reachable or self._left_out(node) or server.given:
            return node
        self._check(node)
        if server.first is None:
            server.first, server.seen = node, time.monotonic()
        if node.sealed and takes_shares(node):
            try:
                (add if self.partial else submit)(client, node, self.shares)
            except Unreachable:
                if not self.wait:
                    raise
                return node  # the next look tells how far it came, and a share that is given twice counts once
            server.now = try_node(client)
        elif node.sealed and self._takes_recovery_keys(node):
            with contextlib.suppress(Unreachable):
                submit(client, node, self.shares)
            server.now = try_node(client)
        server.given = True
        return server.now

    def _takes_recovery_keys(self, node: Node) -> bool:
        """Return True if the recovery keys are to open this server. holdfast never waits for them after a migration."""
        wanted = self.module.params["recovery_keys"] and len(self.shares) >= max(node.threshold, 1)
        return bool(wanted) and opens_by_restart(node) and node.product != HOLDFAST.name

    def _check(self, node: Node) -> None:
        """Raises RaftError for a server that cannot be unsealed, before it is touched."""
        if self._no_shares and node.reachable and not opens_by_restart(node):
            raise self._no_shares
        if node.reachable and not node.initialized and not self.predicted:
            raise RaftError(f"{node.url} is not initialised: use raft_bootstrap for a new cluster, raft_join for a member")
        if node.reachable and node.initialized and node.sealed and takes_shares(node) and not self.partial:
            needed(node, self.shares)

    def _lacks(self, node: Node) -> str:
        """What is still waited for; with C(partial) not the shares that others have to give."""
        if not node.sealed or (self.partial and node.reachable and 0 < node.progress < node.threshold):
            return ""
        if opens_by_restart(node):
            return _needs_restart([node])
        return node.error or f"{node.url} is sealed, {node.progress} of {node.threshold} shares"

    def _left_out(self, node: Node) -> bool:
        return ("unreachable" if not node.reachable else "" if node.initialized else "uninitialized") in self.ignored


def _needs_restart(nodes: list[Node]) -> str:
    if reasons := [f"{node.url}: {node.seal_warning}" for node in nodes if node.seal_warning]:
        return "; ".join(reasons)
    return (
        f"{', '.join(node.url for node in nodes)} is sealed and has an automatic seal. If it has just started, its seal does not work, and "
        "its log says why. If it was sealed over the API, it opens only when it is restarted"
    )


def _stuck(server: Server) -> bool:
    """Whether its automatic seal would have opened it by now, if it was going to."""
    return server.now is not None and opens_by_restart(server.now) and time.monotonic() - server.seen > OPENS_ITSELF


def run(module: AnsibleModule) -> dict[str, object]:
    job = Unsealing(module)
    if module.check_mode:
        after = job.predict()
        first = {node.url: node for node in after}
        sealed = {node.url: job.stays_sealed(node) for node in after}
    else:
        servers = job.open()
        after = [server.now for server in servers if server.now]
        first = {server.url: server.first for server in servers if server.first}
        sealed = {node.url: node.sealed for node in after}
    before = {url: node.sealed for url, node in first.items()}
    changes = _module.changes({"sealed": before}, {"sealed": {url: sealed[url] for url in before}})
    shut = [node for node in after if sealed[node.url] and opens_by_restart(node)]
    if shut:
        _module.warn(module, _needs_restart(shut))
    unsealed = [url for url, was in before.items() if was and not sealed[url]]
    if not job.partial:
        return {**changes, "unsealed": unsealed, "progress": {}}
    moved = any(first[node.url].progress != node.progress for node in after if node.url in first)
    return {
        **changes,
        "changed": changes["changed"] or moved or (module.check_mode and any(before.values())),
        "unsealed": unsealed,
        "progress": {node.url: f"{node.progress} of {node.threshold} shares" for node in after if node.sealed},
    }


def main() -> None:
    module = AnsibleModule(
        argument_spec={
            **_module.connection(),
            **_module.authentication(),
            **_module.shares(),
            **_module.waiting(),
            "ignore": {"type": "list", "elements": "str", "choices": ["uninitialized", "unreachable"], "default": []},
            "recovery_keys": {"type": "bool", "default": False, "no_log": False},
            "partial": {"type": "bool", "default": False},
        },
        supports_check_mode=True,
    )
    _module.run(module, run)


if __name__ == "__main__":
    main()
