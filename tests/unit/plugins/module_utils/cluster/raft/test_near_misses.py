# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import ClusterView, Server
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft.near_misses import describe_near_misses

VIEW = ClusterView(
    servers=(
        Server("n1", "10.0.0.1:8201", voter=True, api_address="https://10.0.0.1:8200"),
        Server("n2", "bao2.example.com:8201", voter=True),
        Server("n3", "[fd00::3]:8201", voter=False),
    )
)


@pytest.mark.parametrize(
    ("name", "meant"),
    [
        ("n2\nn3", "n2, n3"),
        ("n2\r\nn9", "n2"),
        ("n2\\nn3", "n2, n3"),
        ("n2 n3", "n2, n3"),
        ("n2,n3", "n2, n3"),
        ("n2;n3", "n2, n3"),
        ("['n2'", "n2"),
        ("\ufeffn2", "n2"),
        ("N2", "n2"),
        ("n2.example.com", "n2"),
        ("bao2:8201", "n2"),
        ("10.0.0.1", "n1"),
        ("10.0.0.1:8201", "n1"),
        ("https://10.0.0.1:8200/", "n1"),
        ("[fd00::3]:8201", "n3"),
        ("fd00::3", "n3"),
    ],
)
def test_a_name_that_means_a_member(name, meant):
    (error,) = describe_near_misses(VIEW, [name])
    assert f"It seems to mean {meant}." in error


@pytest.mark.parametrize(
    "names", [["n1"], ["n9"], ["n10"], ["n"], ["n1-old"], ["10"], ["10.0.0.1:8301"], ["bao2.example.org"], ["n2", "N2"]]
)
def test_other_names_are_accepted(names):
    assert describe_near_misses(VIEW, names) == []


@pytest.mark.parametrize("name", ["bao2", "bao2.example.com"])
def test_a_former_member_may_have_had_the_name_of_a_members_host(name):
    assert describe_near_misses(VIEW, [name]) == []
