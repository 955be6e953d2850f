# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Initialisation of a cluster's first server."""

from __future__ import annotations

import base64
import contextlib
import dataclasses
import signal
import typing as t

from ..._base import progress, server_texts
from ..._base.address import is_same_url
from ..._base.errors import ApiError, NoConnection, OutcomeUnknown, RaftError, Refused, Unreachable
from ..._base.waiter import Waiter
from ..._http.client import Client
from ..election import wait_for_leader
from ..models import Node
from ..session import RAFT, check_not_removed, read_node, read_nodes, try_node
from ..workers import within
from .key_parser import shares_in, token_in
from .key_store import CHECK_MOUNTS, KeyStore
from .one_leader import LeaderGuard
from .unseal import unseal

SHAMIR = ("secret_shares", "secret_threshold", "pgp_keys")
ROOT_KEY = "root_token_pgp_key"
PUBLIC_KEY = 6  # the tag of the first packet in a public PGP key
AUTOMATIC = ("recovery_shares", "recovery_threshold", "recovery_pgp_keys")
INIT_TIMEOUT_S = 600.0  # With auto-unseal, an initialisation makes several requests to a key service.


def check_numbers(n: int, k: int, shares: str = SHAMIR[0], threshold: str = SHAMIR[1]) -> None:
    """Raise RaftError if a threshold of `k` out of `n` key shares is invalid."""
    if not 1 <= k <= n <= 255 or (k == 1 and n > 1):
        raise RaftError(
            f"{threshold} {k} of {shares} {n} is not possible: "
            "use 1 of 1, or a threshold from 2 up to the number of shares, which is at most 255"
        )


def _packet_tag(packet: bytes) -> int:
    """Return the tag of a PGP packet (RFC 4880, 4.2), or 0 if it is not a packet."""
    if not packet or not packet[0] & 0x80:
        return 0
    has_new_format = packet[0] & 0x40
    if has_new_format:
        return packet[0] & 0x3F
    return (packet[0] >> 2) & 0x0F


def check_key(name: str, key: str) -> None:
    """Raise RaftError unless `key` is a public PGP key in base64.

    Some servers only check the key after they have initialised, and then return an error instead of the unseal keys.
    """
    try:
        packet = base64.b64decode("".join(key.splitlines()), validate=True)
    except ValueError:
        packet = b""
    if _packet_tag(packet) != PUBLIC_KEY:
        raise RaftError(
            f"{name}: not a public PGP key in base64, which gpg --export NAME | base64 prints (keybase:NAME and files "
            "are understood by the command line of the servers only); nothing was initialised"
        )


def request_of(params: t.Mapping[str, t.Any]) -> dict[str, t.Any]:
    """Return the fields of the `sys/init` request from the options. Raises RaftError for invalid values."""
    for shares, threshold, keys in (SHAMIR, AUTOMATIC):
        count = params[shares]
        if shares == AUTOMATIC[0] and count == 0:
            raise RaftError(
                f"{shares}: 0 is not supported, because a cluster without recovery keys cannot replace a lost root "
                "token. Use at least 1; nothing was initialised"
            )
        check_numbers(count, params[threshold], shares, threshold)
        if params[keys] and len(params[keys]) != count:
            raise RaftError(f"{keys} has {len(params[keys])} keys for {count} shares; one PGP key is needed per share")
    for name in (SHAMIR[2], AUTOMATIC[2], ROOT_KEY):
        pgp_keys = params[name] or []
        if isinstance(pgp_keys, str):
            pgp_keys = [pgp_keys]
        for key in pgp_keys:
            check_key(name, key)
    return {name: params[name] for name in (*SHAMIR, *AUTOMATIC, ROOT_KEY) if params[name] is not None}


@contextlib.contextmanager
def _uninterrupted() -> t.Iterator[None]:
    """Delay Ctrl-C, SIGTERM and a closed terminal until the block ends, also for the programs that it starts."""
    previous = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT, signal.SIGTERM, signal.SIGHUP})
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, previous)


@dataclasses.dataclass
class Bootstrap:
    """The steps that start a new cluster on its first server.

    Call `observe`, then `initialize`, `unseal` and `activate_ha_storage`.
    """

    client: Client
    peers: t.Sequence[str]
    key_store: KeyStore
    request: t.Mapping[str, t.Any]
    waiter: Waiter
    patient: bool = True  # whether to wait for unreachable peers
    kept: bytes | None = None
    nodes: t.Sequence[Node] = ()
    formed: bool = False  # this run initialised the cluster
    lacks_leader: bool = False  # the server is unsealed, and the wait for a leader has ended without one

    def observe(self) -> dict[str, t.Any]:
        """Read the status of all servers and any stored unseal keys, and return the state of the server to initialise.

        Raises Refused if continuing could lose or overwrite keys.
        """
        self.waiter.retry(lambda: read_node(self.client), f"{self.client.url} to respond", (Unreachable,))
        peers = [url.rstrip("/") for url in self.peers if not is_same_url(url, self.client.url)]
        self._read([self.client.url, *peers])
        self.kept = self.key_store.read()
        if not self.nodes[0].reachable:
            raise Unreachable(self.nodes[0].error)
        self._refuse()
        return self._state(self.nodes[0])

    def assume(self, stopped: t.Sequence[Node]) -> dict[str, t.Any]:
        """Do the same as `observe` in check mode, with the status that `stopped` servers would have once started."""
        assumed = {node.url: node for node in stopped}
        self._read([self.client.url, *self.peers])
        self.nodes = [assumed.get(node.url, node) for node in self.nodes]
        self.kept = self.key_store.read()
        self._refuse()
        return self._state(self.nodes[0])

    def _read(self, urls: t.Sequence[str]) -> None:
        """Query the status of the servers at `urls`.

        Unless one is initialised, wait for the unreachable ones, which may still be starting.
        """

        waiter = self.waiter if self.patient else Waiter(0.0)
        for _round in waiter.rounds():
            self.nodes = read_nodes(urls, within(self.client.settings, waiter))
            if self.initialized_url or all(node.reachable or node.untrusted for node in self.nodes):
                return

    @property
    def initialized_url(self) -> str:
        """Return the URL of an initialised server, preferring an unsealed leader, or "" if there is none."""
        initialized = [node for node in self.nodes if node.initialized]
        if not initialized:
            return ""
        return min(initialized, key=lambda node: (node.sealed, not node.is_leader)).url

    def predict(self, unseal: bool, ha_storage: bool) -> dict[str, t.Any]:
        """Return the state that the first server would have after the bootstrap, for check mode."""
        state = self._state(self.nodes[0])
        if not self.initialized_url:
            state["initialized"] = True
        if state["initialized"] and unseal:
            state["sealed"] = False
        if ha_storage:
            state["members"] = True
        return state

    def initialize(self) -> bytes | None:
        """Initialise the server, store the response immediately, and return it.

        Return None if the cluster is already initialised.
        """
        if self.initialized_url:
            return None
        automatic = self.nodes[0].seal_type not in ("", "shamir")
        unused_fields = SHAMIR if automatic else AUTOMATIC
        fields = {name: value for name, value in self.request.items() if name not in unused_fields}
        self.key_store.prepare()
        with _uninterrupted():  # The response has the only copy of the keys.
            try:
                response = self.client.put_raw("sys/init", fields, max(INIT_TIMEOUT_S, self.waiter.timeout))
                progress.record(f"initialised {self.client.url}")
            except RaftError as exc:
                self._handle_init_error(exc)
                raise
            self.key_store.keep(response)
        progress.record("stored its keys")
        self.waiter = Waiter(self.waiter.timeout)  # A slow response leaves the next steps their whole time.
        self.kept = response
        self.formed = True
        self.nodes = [dataclasses.replace(self.nodes[0], initialized=True), *self.nodes[1:]]
        return response

    def _handle_init_error(self, error: RaftError) -> None:
        """Handle a failed `sys/init` request.

        Raises Refused if the server was initialised anyway, because its keys are then lost.

        OpenBao and Vault reject some PGP keys only after initialising. The key store's pending file is removed only if
        the request certainly had no effect, because a proxy may time out while the server is still working.
        """
        refused = isinstance(error, ApiError) and error.status == 400
        unsent = isinstance(error, Unreachable) and not isinstance(error, OutcomeUnknown)
        node = try_node(self.client)
        if node.reachable and node.initialized:
            progress.record(f"{self.client.url} was initialised")
            raise Refused(f"{self._lost_keys_message()} (the error: {error})", **error.details) from error
        if unsent or (refused and node.reachable):
            self.key_store.abandon()

    def unseal(self, guard: LeaderGuard, wait: bool) -> None:
        """Unseal the server if it is initialised, and wait for a leader, without which no other server can join."""
        if not self.nodes[0].initialized:
            return
        unseal(self.client, shares_in(self.kept), self.waiter, None if self.formed else guard, wait)
        if not wait:
            return
        if self.formed:
            self.waiter.until(
                lambda: read_node(self.client),
                lambda node: bool(node.is_leader or node.leader_address or not node.ha_enabled),
                f"{self.client.url} to know a leader",
                tolerate=(Unreachable, ApiError),
            )
        elif not self.nodes[0].shared:  # With `ha_storage`, it may have no Raft cluster yet.
            self._wait_for_earlier_cluster()
            guard.finish()

    def activate_ha_storage(self) -> bool:
        """Bootstrap Raft for `ha_storage` if it has no members yet.

        Return False if this server must join an existing cluster instead.
        """
        client = self._with_token()
        if _members(client):
            return True
        try:
            client.put(f"{RAFT}/bootstrap", {})
            progress.record(f"activated Raft on {client.url}")
        except ApiError as exc:
            if exc.says(server_texts.MUST_JOIN):
                return False
            if not exc.says(server_texts.ALREADY_BOOTSTRAPPED):
                raise
            self._wait_for_earlier_cluster()
        if not self.lacks_leader:
            self.waiter.until(lambda: _members(client), bool, f"Raft to be active on {client.url}")
        return True

    def _wait_for_earlier_cluster(self) -> None:
        """Wait for the leader of a cluster that existed before this run, and set `lacks_leader` if there is none."""
        self.lacks_leader = not wait_for_leader(self.client, self.peers, self.waiter)
        check_not_removed(try_node(self.client))

    def _state(self, node: Node) -> dict[str, t.Any]:
        state: dict[str, t.Any] = {"initialized": node.initialized, "sealed": node.sealed}
        if node.initialized and not node.sealed and node.storage_type not in ("", "raft"):
            state["members"] = _members(self._with_token())
        return state

    def _with_token(self) -> Client:
        settings = self.client.settings
        return Client(self.client.url, dataclasses.replace(settings, token=settings.token or token_in(self.kept)))

    def _refuse(self) -> None:
        node = self.nodes[0]
        if self.initialized_url:
            if node.initialized and self.kept is None and self.key_store.interrupted():
                raise Refused(self._lost_keys_message())
            return
        if shares_in(self.kept):
            raise Refused(
                "no server is initialised, but the key store (shares_file or shares_command) holds unseal keys "
                f"already, which are never overwritten. {CHECK_MOUNTS}, and start them on their old data. Move the "
                "keys away only if their cluster is gone"
            )
        unreachable = [peer for peer in self.nodes if not peer.reachable]
        if unreachable:
            urls = ", ".join(peer.url for peer in unreachable)
            raise Unreachable(
                f"{urls} did not respond, so there may be a cluster that is initialised already; nothing "
                "was done. Start these servers, or leave them out of the inventory (in your own play: out of peers and "
                f"holdfast_api), and run again (last error: {unreachable[0].error})"
            )

    def _lost_keys_message(self) -> str:
        urls = ", ".join(node.url for node in self.nodes)
        return (
            f"{self.client.url} was initialised, but this controller's request was interrupted before its unseal keys "
            "were stored. Unless another controller initialised it and has them, they are lost. The cluster holds no "
            f"data yet, so in that case stop all its servers ({urls}), because the others may join by themselves. For "
            "each, move its data directory away. Then start them, and run again"
        )


def _members(client: Client) -> bool:
    """Return whether this server's Raft configuration has any members. Without a leader, it shows none."""
    try:
        configuration = client.get(f"{RAFT}/configuration").data.get("config") or {}
        return bool(configuration.get("servers"))
    except ApiError as exc:
        if exc.status in (400, 404, 500, 503):  # 503 comes from its former leader.
            return False
        raise
    except NoConnection:  # It redirects to its former leader, which is stopped.
        return False
