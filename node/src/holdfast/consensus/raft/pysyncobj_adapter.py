# SPDX-License-Identifier: Apache-2.0
"""The adapter for pysyncobj, and the only module that imports it. It contains no Raft logic.

pysyncobj 0.3.17 keeps its Raft state in name-mangled private attributes and has no way to inject a log, clock or
poller. Unmodified, it loses acknowledged writes and unpickles data from the network (docs/develop/consensus.md lists
the faults B1-B12). Therefore:

- Its source is compared with known hashes before use, and any other source is rejected.
- Its module-level names for pickle, the poller, log creation and the clock are replaced. Every pickle function raises.
- `SyncObjAdapter` gives its private state readable names (`NAMES`) and turns its private callbacks into hooks
  (`HOOKS`).

In identifiers, "stock" means upstream pysyncobj. docs/decisions/0005 lists the decisions that it still makes.
Subclasses still call `_applyCommand`, exchange its two vote messages as dictionaries (voting.py) and implement its
journal interface (log.py).
"""

from __future__ import annotations

import hashlib
import importlib
import importlib.util
import sys
from collections.abc import Callable, Mapping
from operator import attrgetter
from pathlib import Path
from types import ModuleType
from typing import Any

_SOURCES = {
    "config": "fbbc7ff9f18e4d15a7fd563376e42f5bd192956879d4b810b056d5248b955698",
    "fast_queue": "8477fe5fdf36d9766df933310d3d66ee953d1afc195b1e6482b3a1498fc517bd",
    "journal": "9cf1eaf6acc704581a4cf7d3de330a404403913107adc91c929778b7e3f35edf",
    "node": "e4a3f027cd8291f558334bb9c977e952f6b6989e7e1fa1588d3005ef0b990e2c",
    "pickle": "e9327780738065cec5d600484b936c91e7c13875206cb584d5ff7f5d0dc9c474",
    "serializer": "4d39fde2f15000ad8f507ec229ebd4f6a86371b6f84d4dc1439a9cccd52857ee",
    "syncobj": "e8bdf06797085d734df86e24ab4802fe87893dff77268565ec036f7ad4a1cfe4",
    "transport": "0c9d89f9c4781ec9772df8011d7975a1a4a1a5f541357e12eae85a813e92b50b",
}


def _verify(sources: Mapping[str, str] = _SOURCES) -> None:
    spec = importlib.util.find_spec("pysyncobj")
    if spec is None or spec.origin is None:
        raise ImportError("pysyncobj 0.3.17 is not installed: install the node archive again")
    folder = Path(spec.origin).parent
    for name, wanted in sources.items():
        path = folder / f"{name}.py"
        if not path.is_file() or hashlib.sha256(path.read_bytes()).hexdigest() != wanted:
            raise ImportError(
                f"pysyncobj/{name}.py differs from the release 0.3.17 that holdfast is tested with: "
                "install exactly pysyncobj==0.3.17"
            )


_verify()

from pysyncobj import config, journal, node, syncobj, transport  # noqa: E402
from pysyncobj import pickle as pysyncobj_pickle  # noqa: E402

JournalBase = journal.Journal
Peer = node.Node
FOLLOWER, CANDIDATE, LEADER = 0, 1, 2  # syncobj._RAFT_STATE
SUCCESS, DISCARDED, REQUEST_DENIED = 0, 3, 6  # config.FAIL_REASON
_default_clock: Callable[[], float] = syncobj.monotonicTime
_clock: list[Callable[[], float]] = [_default_clock]


class _NoPickle:
    """A replacement for the pickle module whose functions all raise RuntimeError."""

    @staticmethod
    def _refuse(*_args: object, **_kwargs: object) -> Any:
        raise RuntimeError("pickle is switched off: nothing is ever unpickled in this process")

    loads = load = dumps = dump = Unpickler = Pickler = to_bytes = _refuse


class _NullPoller:
    """A poller that does nothing, because all input arrives through `Raft.receive`."""

    def poll(self, timeout: float) -> None:
        """Do nothing when pysyncobj polls for network input, because holdfast's own transport delivers all messages."""


def _disarm() -> None:
    importlib.import_module("pysyncobj.tcp_connection")
    importlib.import_module("pysyncobj.serializer")
    refuse = _NoPickle._refuse
    for name, module in list(sys.modules.items()):
        if name != "pysyncobj" and not name.startswith("pysyncobj."):
            continue
        for attribute in ("pickle", "cPickle"):
            if isinstance(getattr(module, attribute, None), ModuleType):
                setattr(module, attribute, _NoPickle)
        for attribute in ("loads", "load", "dumps", "dump", "Unpickler", "Pickler"):
            if hasattr(module, attribute):
                setattr(module, attribute, refuse)
    for attribute in ("loads", "dumps"):
        setattr(pysyncobj_pickle, attribute, refuse)
    syncobj.createPoller = lambda _kind: _NullPoller()
    syncobj.createJournal = lambda prepared: prepared
    syncobj.monotonicTime = lambda: _clock[0]()


_disarm()


def use_clock(clock: Callable[[], float]) -> None:
    """Make pysyncobj read the time from `clock`. In a simulation, each server has its own clock."""
    _clock[0] = clock


class _Outbox(transport.Transport):
    """A pysyncobj transport that passes the few messages that pysyncobj still sends to the adapter."""

    def __init__(self) -> None:
        super().__init__(None, None, [])
        self.owner: SyncObjAdapter | None = None

    @property
    def ready(self) -> bool:
        return True

    def send(self, peer: Any, message: dict[str, Any]) -> bool:
        if self.owner is not None:
            self.owner.on_stock_send(peer.id, message)
        return True

    def addNode(self, peer: Any) -> None:
        """Ignore pysyncobj's request to connect to a server, because holdfast's `Transport` manages the connections."""

    def dropNode(self, peer: Any) -> None:
        """Ignore pysyncobj's request to disconnect a server, because holdfast's `Transport` manages the connections."""

    def destroy(self) -> None:
        """Do nothing when pysyncobj closes its transport, because this one has no connections."""


NAMES = {
    "state": "raftState",
    "current_term": "raftCurrentTerm",
    "voted_for": "votedForNodeId",
    "votes_count": "votesCount",
    "stock_leader": "raftLeader",
    "log": "raftLog",
    "commit": "raftCommitIndex",
    "applied": "raftLastApplied",
    "stock_match": "raftMatchIndex",
    "other_voters": "otherNodes",
    "other_non_voters": "readonlyNodes",
    "connected": "connectedNodes",
    "callbacks": "commandsWaitingCommit",
    "queue": "commandsQueue",
}
CALLS = {
    "set_term": "setCurrentTerm",
    "set_state": "setState",
    "stock_receive": "onMessageReceived",
}
HOOKS = {
    "sendAppendEntries": "on_stock_replicate",
    "parseChangeClusterRequest": "on_parse_configuration",
    "changeCluster": "on_configuration_proposed",
    "tryLogCompaction": "on_never",
    "loadDumpFile": "on_never",
    "doApplyCommand": "on_never",
}


class SyncObjAdapter(syncobj.SyncObj):
    """A SyncObj whose private state has the readable names listed in `NAMES`. Subclasses implement the hooks."""

    state: int  # FOLLOWER, CANDIDATE or LEADER
    current_term: int  # never decreases; logged with `voted_for` before anything is promised in the term
    voted_for: str | None  # the vote in the current term; once set, it is fixed for that term
    votes_count: int  # pysyncobj's own count; `Election.votes` is authoritative
    stock_leader: Any  # pysyncobj's copy of `leader_id`
    commit: int  # see RaftState
    applied: int  # see RaftState
    stock_match: dict[Any, int]  # read only for a leadership transfer; `Progress.match` is authoritative
    other_voters: set[Any]  # voters of the current configuration, except this server
    other_non_voters: set[Any]
    connected: set[Any]
    callbacks: dict[int, list[tuple[int, Callable[[Any, int], None]]]]  # index -> (term, callback); each is called once
    queue: Any  # proposals that have no index yet; empty unless this server leads
    set_term: Callable[[int, str | None], None]
    set_state: Callable[[int], None]
    stock_receive: Callable[[Any, dict[str, Any]], None]

    def __init__(self, node_id: str, prepared_log: Any, state_changed: Callable[[int, int], None]) -> None:
        outbox = _Outbox()
        conf = config.SyncObjConf(
            autoTick=False,
            appendEntriesUseBatch=True,
            dynamicMembershipChange=True,
            commandsQueueSize=0,
            journalFile=prepared_log,
            fullDumpFile=None,
            onStateChanged=state_changed,
        )
        super().__init__(Peer(node_id), [], conf, transport=outbox)
        outbox.owner = self

    # Hooks that pysyncobj calls.

    def on_stock_send(self, peer: str, message: dict[str, Any]) -> None:
        """Handle a message that pysyncobj wants to send."""
        raise AssertionError("a subclass must handle the messages that pysyncobj sends")

    def on_stock_replicate(self) -> None:
        """Handle pysyncobj's request to replicate entries."""

    def on_parse_configuration(self, command: bytes) -> Any:
        """Return the cluster configuration in a log command, or None if the command is not a configuration change."""

    def on_configuration_proposed(self, request: Any) -> bool:
        """Return whether pysyncobj may append the proposed configuration."""
        return False

    def on_never(self, *_args: object) -> None:
        """Raise AssertionError, because pysyncobj's own code to snapshot, load and apply must never run."""
        raise AssertionError("pysyncobj's own code to snapshot, load or apply was called, which must never happen")

    def drain_commands(self) -> None:
        """Append the commands that `_applyCommand` queued.

        pysyncobj assigns their indexes and terms, registers their callbacks and checks configuration changes.
        """
        self._checkCommandsToApply()

    def transfer_to(self, peer: str) -> None:
        """Have pysyncobj tell `peer` to start an election at once. It does so only for a fully caught-up voter."""
        self.transferLeadership(Peer(peer))


def _alias(private: str) -> property:
    mangled = f"_SyncObj__{private}"

    def write(self: SyncObjAdapter, value: Any) -> None:
        self.__dict__[mangled] = value

    setattr(SyncObjAdapter, mangled, None)  # default until pysyncobj sets it
    return property(attrgetter(mangled), write)  # attrgetter avoids a Python call on the request path


def _call(private: str) -> Any:
    stock = getattr(syncobj.SyncObj, f"_SyncObj__{private}")

    def call(self: SyncObjAdapter, *args: Any) -> Any:
        return stock(self, *args)

    return call


def _hook(name: str) -> Any:
    def hook(self: SyncObjAdapter, *args: Any, **_kwargs: Any) -> Any:
        return getattr(self, name)(*args)

    return hook


for _clean, _private in NAMES.items():
    setattr(SyncObjAdapter, _clean, _alias(_private))
for _clean, _private in CALLS.items():
    setattr(SyncObjAdapter, _clean, _call(_private))
for _private, _name in HOOKS.items():
    setattr(SyncObjAdapter, f"_SyncObj__{_private}", _hook(_name))
