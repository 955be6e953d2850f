# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of reading a single server's status."""

from __future__ import annotations

import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import ApiError, Sealed
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Node
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.unseal import add
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.session import read_node
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Response, Settings


class Standby:
    """A fake OpenBao 2.6.2 standby during a seal migration."""

    url = "https://n2:8200"
    settings = Settings()

    def __init__(self, said: str) -> None:
        self._said = said

    def get(self, path: str, **_more: t.Any) -> Response:
        if path == "sys/leader" and "does not match" in self._said:
            return Response(200, {"ha_enabled": True, "leader_address": "https://n1:8200", "raft_applied_index": 36})
        raise Sealed(self._said, 500, self.url, [self._said])


def test_a_standby_that_cannot_report_its_seal_counts_as_unsealed() -> None:
    node = read_node(t.cast(t.Any, Standby('barrier seal type of "shamir" does not match loaded type of "static"')))
    assert (node.initialized, node.sealed, node.product, node.leader_address) == (
        True,
        False,
        "OpenBao",
        "https://n1:8200",
    )
    with pytest.raises(ApiError, match="something else"):
        read_node(t.cast(t.Any, Standby("something else")))


def test_the_same_error_after_the_last_key_counts_as_unsealed() -> None:
    given = []

    class Sealed:
        url = "https://n2:8200"

        def put(self, path: str, body: dict[str, t.Any]) -> Response:
            given.append((path, body))
            if len(given) == 2:
                raise ApiError(
                    "500", 500, self.url, ['barrier seal type of "shamir" does not match loaded type of "static"']
                )
            return Response(200, {"sealed": True})

    shares = ["ab" * 33, "cd" * 33]
    add(t.cast(t.Any, Sealed()), Node(Sealed.url, seal_type="static", migrates=True), shares, guard=None)
    assert given == [("sys/unseal", {"key": share, "migrate": True}) for share in shares]
