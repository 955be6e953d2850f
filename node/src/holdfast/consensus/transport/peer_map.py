# SPDX-License-Identifier: Apache-2.0
"""What connected servers say of the others: whom they are connected to, and at which addresses those are."""

from __future__ import annotations

from collections.abc import Mapping, Set
from typing import Any

import msgpack

from holdfast.consensus.transport.codec import WireError

MAX = 1000  # servers in a frame


class PeerMap:
    """Of one server; what a peer said is forgotten when its connection ends.

    A server that comes up with another address is dialled at its old one, and its own entry of whom it dials may be old too: after
    two servers have swapped addresses, both dial themselves. Somebody whom it did find tells the others where it is.
    """

    def __init__(self, node_id: str) -> None:
        self._node_id = node_id
        self._links: dict[str, frozenset[str]] = {}
        self._places: dict[str, Mapping[str, str]] = {}
        self._tries: dict[str, int] = {}

    def heard(self, peer: str, payload: bytes) -> None:
        """A peer says whom it is connected to. Raises WireError when it is no list of names."""
        names = unpack(payload)
        if not isinstance(names, list) or not _texts(names):
            raise WireError("malformed links frame")
        self._links[peer] = frozenset(names)

    def heard_addresses(self, peer: str, payload: bytes) -> None:
        """A peer says where those are that it is connected to. Raises WireError when it is no map of texts."""
        places = unpack(payload)
        if not isinstance(places, dict) or not _texts(places) or not _texts(places.values()):
            raise WireError("malformed addresses frame")
        self._places[peer] = places

    def forget(self, peer: str) -> None:
        """Its connection is gone."""
        self._links.pop(peer, None)
        self._places.pop(peer, None)

    def between(self, one: str, other: str, here: Set[str]) -> bool:
        """Whether these two servers are connected, as far as each has told; `here`: whom this server is connected to."""
        links = [here if server == self._node_id else self._links.get(server, frozenset()) for server in (one, other)]
        return other in links[0] and (one in links[1] or self._node_id == one)

    def where(self, peer: str, committed: str) -> str:
        """The address (host:port) to dial `peer` at next: the committed one, and in turn with it those that others say."""
        places = [committed, *sorted({said[peer] for said in self._places.values() if peer in said} - {committed})]
        self._tries[peer] = self._tries.get(peer, -1) + 1
        return places[self._tries[peer] % len(places)]


def _texts(values: Any) -> bool:
    return len(values) <= MAX and all(isinstance(value, str) for value in values)


def unpack(payload: bytes) -> Any:
    """The value in a frame; None for what is no msgpack."""
    try:
        return msgpack.unpackb(payload)
    except (ValueError, TypeError, msgpack.UnpackException):
        return None
