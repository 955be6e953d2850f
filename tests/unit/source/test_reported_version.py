# SPDX-License-Identifier: GPL-3.0-or-later
"""A test that the collection and the server agree on the version in a seal status."""

from __future__ import annotations

import pytest
from holdfast import api_level

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import parse_node


@pytest.mark.parametrize(
    ("reported", "own"),
    [
        (api_level.for_clients("0.10.0"), "0.10.0"),
        (api_level.for_clients("1.0.0-rc1"), "1.0.0-rc1"),
        ("0.9.0", "0.9.0"),
        ("1.19.2+ent", "1.19.2+ent"),
    ],
)
def test_the_collection_and_the_command_read_a_servers_own_version(reported: str, own: str) -> None:
    assert parse_node("https://n1:8200", {"sealed": False, "version": reported}, {}, {}).version == own
    assert api_level.own_version(reported) == own
