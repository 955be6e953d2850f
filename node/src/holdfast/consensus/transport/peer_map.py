# SPDX-License-Identifier: Apache-2.0
"""The reports from peers about which servers they are connected to, and at which addresses."""

from __future__ import annotations

from collections.abc import Mapping, Set
from typing import Any

import msgpack

from holdfast.consensus.transport.codec import WireError

MAX_PEERS = 1000  # maximum number of servers in a frame


class PeerMap:
    """One server's view of the connections in the cluster. A peer's report is dropped when it disconnects.

    A server that restarts at a new address is still dialled at its old one, and its own list of addresses may be
    outdated too. After two servers swap addresses, for example, each dials itself. Any peer that the server does reach
    tells the others its new address.
    """

    def __init__(self, node_id: str) -> None:
        self._node_id = node_id
        self._links: dict[str, frozenset[str]] = {}
        self._places: dict[str, Mapping[str, str]] = {}
        self._tries: dict[str, int] = {}

    def heard(self, peer: str, payload: bytes) -> None:
        """Store the list of servers that `peer` is connected to. Raises WireError unless it is a list of strings."""
        names = unpack(payload)
        if not isinstance(names, list) or not _all_strings(names):
            raise WireError("the peer's report of its connections is malformed")
        self._links[peer] = frozenset(names)

    def heard_addresses(self, peer: str, payload: bytes) -> None:
        """Store the addresses of the servers that `peer` is connected to.

        Raises WireError unless it is a string map.
        """
        places = unpack(payload)
        if not isinstance(places, dict) or not _all_strings(places) or not _all_strings(places.values()):
            raise WireError("the peer's report of server addresses is malformed")
        self._places[peer] = places

    def forget(self, peer: str) -> None:
        """Forget what `peer` reported, because it has disconnected.

        This drops the list of servers that it was connected to, and the addresses it gave for them.
        """
        self._links.pop(peer, None)
        self._places.pop(peer, None)

    def between(self, one: str, other: str, here: Set[str]) -> bool:
        """Return whether two servers report being connected to each other. `here` holds this server's own peers."""
        links = [here if server == self._node_id else self._links.get(server, frozenset()) for server in (one, other)]
        return other in links[0] and (one in links[1] or self._node_id == one)

    def where(self, peer: str, committed: str) -> str:
        """Return the next address (host:port) at which to dial `peer`.

        Successive calls cycle through `committed`, its address in the configuration, and the addresses that other peers
        report.
        """
        places = [committed, *sorted({said[peer] for said in self._places.values() if peer in said} - {committed})]
        self._tries[peer] = self._tries.get(peer, -1) + 1
        return places[self._tries[peer] % len(places)]


def _all_strings(values: Any) -> bool:
    return len(values) <= MAX_PEERS and all(isinstance(value, str) for value in values)


def unpack(payload: bytes) -> Any:
    """Return the decoded payload of a frame, or None if it is not valid msgpack."""
    try:
        return msgpack.unpackb(payload)
    except (ValueError, TypeError, msgpack.UnpackException):
        return None
