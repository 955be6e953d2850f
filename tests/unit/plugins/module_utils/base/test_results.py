# SPDX-License-Identifier: GPL-3.0-or-later
"""The result types that mypy cannot compare with their producers."""

from __future__ import annotations

import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._base.results import NodeStatus
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Node


def test_node_status_declares_the_keys_and_types_of_a_node():
    declared = t.get_type_hints(NodeStatus)
    assert Node("https://n1:8200").as_dict().keys() == declared.keys()
    assert {**t.get_type_hints(Node), "reachable": bool} == declared
