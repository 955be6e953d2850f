# SPDX-License-Identifier: Apache-2.0
"""Tests of tracking links between servers and of dialling servers whose address has changed."""

from __future__ import annotations

import msgpack
import pytest

from holdfast.consensus.transport.codec import WireError
from holdfast.consensus.transport.peer_map import PeerMap


def test_two_servers_are_linked_when_both_say_so() -> None:
    links = PeerMap("n1")
    links.heard("n2", msgpack.packb(["n1", "n3"]))
    assert not links.between("n2", "n3", {"n2", "n3"})
    links.heard("n3", msgpack.packb(["n1", "n2"]))
    assert links.between("n2", "n3", {"n2", "n3"})
    assert links.between("n1", "n3", {"n2", "n3"})
    links.forget("n3")
    assert not links.between("n2", "n3", {"n2"})


def test_a_moved_server_is_also_dialled_at_the_address_that_others_report() -> None:
    links = PeerMap("n1")
    assert [links.where("n3", "a:1") for _ in range(2)] == ["a:1", "a:1"]
    links.heard_addresses("n2", msgpack.packb({"n3": "b:1"}))
    assert {links.where("n3", "a:1") for _ in range(2)} == {"a:1", "b:1"}
    assert {links.where("n4", "c:1") for _ in range(2)} == {"c:1"}
    links.forget("n2")
    assert {links.where("n3", "a:1") for _ in range(2)} == {"a:1"}


@pytest.mark.parametrize(
    "payload", [b"", b"\xc1", msgpack.packb(1), msgpack.packb([1]), msgpack.packb({"n1": 1}), b"\x81\x01\xa1a"]
)
def test_malformed_frames_are_refused(payload: bytes) -> None:
    links = PeerMap("n1")
    for hear in (links.heard, links.heard_addresses):
        with pytest.raises(WireError):
            hear("n2", payload)
    with pytest.raises(WireError):
        links.heard("n2", msgpack.packb([str(n) for n in range(1001)]))
