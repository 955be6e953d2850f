# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading a cluster over the API: one node, the leader, the membership. Private to holdfast.raft."""

from __future__ import annotations

import contextlib
import dataclasses
import queue
import threading
import time
import typing as t
from concurrent.futures import ThreadPoolExecutor

from ansible_collections.holdfast.raft.plugins.module_utils._api import capabilities
from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client, Settings
from ansible_collections.holdfast.raft.plugins.module_utils._api.models import ClusterView, Node, parse_node, parse_view
from ansible_collections.holdfast.raft.plugins.module_utils._api.workers import for_each
from ansible_collections.holdfast.raft.plugins.module_utils._errors import (
    ApiError,
    NotFound,
    RaftError,
    Sealed,
    Unreachable,
    Untrusted,
)
from ansible_collections.holdfast.raft.plugins.module_utils._products import HOLDFAST, kind_of

# Every state answers 200, so that the body is there to be read (sys/health puts the state into the status otherwise).
HEALTH = (
    "sys/health?standbyok=true&perfstandbyok=true&sealedcode=200&uninitcode=200&removedcode=200&drsecondarycode=200&haunhealthycode=200"
)
RAFT = "sys/storage/raft"
HEAD_START = 1.0
# What an unsealed standby of OpenBao answers when it is asked for its state, until the leader has given the cluster another seal.
CHANGING = "barrier seal type of"
NO_STORE = "a program that is no secret store"
PROBE = 5.0  # seconds for one who is only asked who it is
ELECTION = 45.0  # seconds in which servers that are unsealed find a leader: OpenBao's take 15 to 30 when all of them were sealed
AGAIN = 0.25
T = t.TypeVar("T")


def read_node(client: Client) -> Node:
    """The state of one address; raises Unreachable or ApiError."""
    try:
        seal = client.get("sys/seal-status").body
    except ApiError as exc:
        if not exc.says(CHANGING):
            raise
        return parse_node(client.url, {"initialized": True, "sealed": False, "commit_date": ""}, {}, client.get("sys/leader").body)
    health = client.get(HEALTH, ok=(200, 429, 472, 473, 474, 501, 503, 530)).body
    leader: t.Mapping[str, t.Any] = {}
    if seal.get("initialized") and not seal.get("sealed"):
        try:
            leader = client.get("sys/leader").body
        except (ApiError, Unreachable):
            leader = {}  # sealed, or cut off from its cluster, between two calls: a state like any other
    return parse_node(client.url, seal, health, leader)


def is_holdfast(leader: Client) -> bool:
    """Whether the server is a holdfast node, not OpenBao or Vault. Only holdfast can be asked how a restore is doing; where the
    token may not ask, its seal status tells."""
    try:
        leader.get(f"{RAFT}/snapshot-status")
        return True
    except NotFound:
        return False
    except ApiError:
        return kind_of(leader.get("sys/seal-status").body) == HOLDFAST


def try_node(client: Client) -> Node:
    """As read_node, but what went wrong is in C(error)."""
    try:
        return read_node(client)
    except (Unreachable, ApiError) as exc:
        silent = isinstance(exc, Unreachable) and not isinstance(exc, Untrusted)
        return Node(url=client.url, error=str(exc), silent=silent, untrusted=isinstance(exc, Untrusted))


def read_nodes(urls: t.Sequence[str], settings: Settings) -> list[Node]:
    """All addresses at once; an address that does not answer costs its time-out only once."""
    with ThreadPoolExecutor(max_workers=max(1, min(16, len(urls)))) as pool:
        return list(pool.map(lambda url: try_node(Client(url, settings.reading(url))), urls))


def cut_off(urls: t.Sequence[str], settings: Settings) -> dict[str, str]:
    """URL -> why this machine cannot reach it, where that is so. A refused connection has reached it."""
    anybody = _anybody(urls, settings)

    def ask(url: str) -> str:
        try:
            Client(url, anybody).get("sys/seal-status")
        except RaftError as exc:
            before, found, reason = str(exc).partition(": ")
            return reason if found and before.startswith("no connection") and "refused" not in reason else ""
        return ""

    return {url: reason for url, reason in zip(urls, for_each(urls, ask)) if reason}


def _anybody(urls: t.Sequence[str], settings: Settings) -> Settings:
    """To ask whoever answers there, whatever certificate they show, since nothing is sent but the question."""
    return dataclasses.replace(
        settings, token=None, ca_cert=None, ca_path=None, validate_certs=False, given=tuple(urls), timeout=min(settings.timeout, PROBE)
    )


def strangers(urls: t.Sequence[str], settings: Settings, nodes: t.Mapping[str, Node], wanted: str = HOLDFAST.name) -> dict[str, str]:
    """URL -> what answers there, where it is no server of the kind C(wanted). C(nodes): URL -> what is known already."""
    known = {url: f"{node.product} {node.version}" for url, node in nodes.items() if node.reachable and node.product}
    anybody = _anybody(urls, settings)

    def ask(url: str) -> str:
        try:
            seal = Client(url, anybody).get("sys/seal-status").body
        except ApiError as exc:
            return "" if exc.status >= 500 else NO_STORE  # a load balancer may have nobody behind it yet
        except RaftError:
            return ""
        kind = kind_of(seal)
        return f"{kind.name} {seal['version']}" if kind else NO_STORE

    unknown = [url for url in urls if url not in known and not (url in nodes and nodes[url].silent)]
    found = {**known, **dict(zip(unknown, for_each(unknown, ask)))}
    return {url: what for url, what in found.items() if what and not what.startswith(f"{wanted} ")}


@dataclasses.dataclass(frozen=True)
class _Leader:
    """The server that led when it was asked last, and the address at which it is known to its cluster. Not C(direct): a standby that
    passes requests on to it, since no token may go to that address."""

    client: Client
    address: str
    direct: bool = True


class _Leaderless(str):
    """What an unsealed server without a leader gives as the reason: an election may be under way."""


class _Sealed(str):
    """What a sealed server gives as the reason."""


class Cluster:
    """A cluster reached through any of C(urls). Remembers every API address it hears of, so that it survives the removal
    of the server it talked to first, and the leader for as long as each view shows that it still leads."""

    def __init__(self, urls: t.Sequence[str], settings: Settings, patience: float = 0.0) -> None:
        """C(patience): seconds that the first search for a leader may take while an unsealed server answers that there is none."""
        if not urls:
            raise RaftError("no API address given; set the option url or the environment variable VAULT_ADDR or BAO_ADDR")
        self.urls = [url.rstrip("/") for url in urls]
        self.settings = settings
        self._clients: dict[str, Client] = {}  # one connection per server, kept open between readings
        self._leader: _Leader | None = None
        self._patience = patience

    def leader(self, confirm: bool = True) -> Client:
        """The client of the leader, which has just said that it leads; without C(confirm) the one that showed the last view.

        Raises Unreachable when no address knows one that answers."""
        known = self._leader
        if known is not None and not confirm:
            return known.client
        self.forget()
        end, self._patience = time.monotonic() + self._patience, 0.0
        while True:
            urls = sorted(self.urls, key=lambda url: known is None or url != known.client.url)
            reasons: list[str] = []
            standby = None
            for found in _one_after_another(self._ask_for_leader, urls):
                if isinstance(found, str):
                    reasons.append(found)
                elif found.direct:
                    return self._led_by(found)
                else:
                    standby = standby or found
            if standby is not None:
                return self._led_by(standby)
            if time.monotonic() >= end or not any(isinstance(reason, _Leaderless) for reason in reasons):
                raise Unreachable("no leader found: " + "; ".join(reasons) + _way_on(reasons))
            time.sleep(AGAIN)

    def _led_by(self, leader: _Leader) -> Client:
        self._leader = leader
        self._learn([leader.client.url])
        return leader.client

    def _ask_for_leader(self, url: str) -> _Leader | str:
        """The leader, which has just said that it leads, or why it could not be found through C(url)."""
        try:
            client = self._client(url)
            named, leads = _leader_of(client)
            address = named
            if named and not leads and self.settings.refuses(named):
                return _Leader(client, named, direct=False)
            if named and not leads:
                client = self._client(named)
                try:
                    address, leads = _leader_of(client)
                except Unreachable as exc:
                    # OpenBao and Vault go on naming it when the majority is gone.
                    return _Leaderless(f"{url} names {named}, which does not answer ({exc})")
            if leads:
                return _Leader(client, address)
            return _Leaderless(f"{url} names {named}, which does not lead any more" if named else f"{url} knows no leader")
        except Sealed:
            return _Sealed(f"{url} is sealed or not initialised")
        except (ApiError, Unreachable) as exc:
            return str(exc)

    def forget(self) -> None:
        """Another server may lead by now: the next reading asks for the leader again."""
        self._leader = None

    def view(self) -> ClusterView:
        """The membership, from the leader.

        The leader of the view before is read without being asked first whether it leads: what it answers shows that. Where it does
        not (it follows by now, is gone, or the token may not read the addresses), the leader is found by C(sys/leader)."""
        if self._leader is not None:
            with contextlib.suppress(RaftError):
                view = self.view_at(self._leader.client)
                if self._still_led(view):
                    return view
            self.forget()
        view = self.view_at(self.leader())
        if not self._still_led(view):
            self.forget()
        return view

    def _still_led(self, view: ClusterView) -> bool:
        """Whether the server that is remembered as the leader is the one that leads in C(view)."""
        shown = view.leader.api_address.rstrip("/") if view.leader else ""
        return bool(shown) and self._leader is not None and shown == self._leader.address

    def view_at(self, client: Client) -> ClusterView:
        """The membership as C(client) shows it."""
        configuration = client.get(f"{RAFT}/configuration").data
        (health, unread), (addresses, unlisted) = (_optional(client, path) for path in (f"{RAFT}/autopilot/state", "sys/ha-status"))
        view = dataclasses.replace(parse_view(configuration, health, addresses), unread=unread, unlisted=unlisted)
        self._learn(server.api_address for server in view.servers)
        return view

    def _client(self, url: str) -> Client:
        return self._clients.get(url) or self._clients.setdefault(url, Client(url, self.settings))

    def _learn(self, urls: t.Iterable[str]) -> None:
        found = [url.rstrip("/") for url in urls if url and not self.settings.refuses(url)]
        self.urls += [url for url in found if url not in self.urls]


def _way_on(reasons: t.Sequence[str]) -> str:
    """What to do when nobody leads, for these C(reasons), one of each server."""
    if any(isinstance(reason, _Sealed) for reason in reasons):
        return ". Unseal them first: raft_unseal, or the playbook unseal"
    leaderless = sum(1 for reason in reasons if isinstance(reason, _Leaderless))
    if 0 < 2 * leaderless <= len(reasons):
        return (
            ". Without a majority nobody can lead: start the servers that do not answer. If they are lost for good, no member can be "
            "removed any more; see docs/quorum-loss.md"
        )
    return ""


def _one_after_another(ask: t.Callable[[str], T], urls: t.Sequence[str]) -> t.Iterator[T]:
    """The answers of C(ask) for each of C(urls), as they come in. The next address is asked when one has answered, or has been silent
    for HEAD_START seconds: so a silent one holds nobody up, and usually only one is asked. Threads that still wait end with the process."""
    answers: queue.Queue[T | Exception] = queue.Queue()

    def run(url: str) -> None:
        try:
            answers.put(ask(url))
        except Exception as exc:
            answers.put(exc)

    waiting, left = 0, list(urls)
    while left or waiting:
        if left:
            threading.Thread(target=run, args=(left.pop(0),), daemon=True).start()
            waiting += 1
        try:
            found = answers.get(timeout=HEAD_START if left else None)
        except queue.Empty:
            continue
        waiting -= 1
        if isinstance(found, Exception):
            raise found
        yield found


def _leader_of(client: Client) -> tuple[str, bool]:
    """The address of the leader that C(client) knows (empty: none), and whether it is that leader."""
    found = client.get("sys/leader").body
    if found.get("ha_enabled") is False:  # a server alone, with storage that no other can share
        return client.url, True
    return found.get("leader_address", "").rstrip("/"), bool(found.get("is_self"))


def _optional(client: Client, path: str) -> tuple[t.Mapping[str, t.Any] | None, str]:
    """None where the server has nothing (autopilot right after an election, or switched off) or, with the reason, where it refuses."""
    try:
        return client.get(path).data, ""
    except NotFound:
        return None, ""
    except ApiError as exc:
        if exc.status in (400, 403, 405, 500):
            return None, str(exc) if exc.status == 403 else ""  # the others pass, or autopilot is off
        raise


def authorised(leader: Client, capability: str, *calls: str, certain: bool) -> None:
    """Raises Forbidden, before anything is done, when the policies of the token do not allow one of the C(calls) below sys/storage/raft.

    A token without the policy C(default) may not ask. C(certain): then it has to read the membership, which a wrong token cannot."""
    if not capabilities.check(leader, {f"{RAFT}/{call}": (capability,) for call in calls}) and certain:
        leader.get(f"{RAFT}/configuration")
