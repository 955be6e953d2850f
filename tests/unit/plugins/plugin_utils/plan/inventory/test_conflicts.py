# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of settings that two servers in an inventory must not share."""

from __future__ import annotations

import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.hosts import Member, conflicts

Hosts = dict[str, dict[str, t.Any]]


def found(hosts: Hosts) -> list[str]:
    return conflicts([(Member.of(host, values), values) for host, values in hosts.items()])


def local(number: int, **extra: t.Any) -> dict[str, t.Any]:
    port = 8200 + 10 * number
    return {
        "ansible_connection": "local",
        "holdfast_node_api_addr": f"https://127.0.0.1:{port}",
        "holdfast_node_listen_address": f"127.0.0.1:{port}",
        "holdfast_node_cluster_listen_address": f"127.0.0.1:{port + 1}",
        "holdfast_node_instance": f"i{number}",
        **extra,
    }


FINE: dict[str, Hosts] = {
    "defaults on three machines": {"a": {}, "b": {}, "c": {"ansible_host": "10.0.0.3"}},
    "three on one machine": {"a": local(1), "b": local(2), "c": local(3)},
    "one port on two addresses of one machine": {
        "a": local(1, holdfast_node_listen_address="127.0.0.2:8200", holdfast_node_api_addr="https://127.0.0.2:8200"),
        "b": local(2, holdfast_node_listen_address="127.0.0.3:8200", holdfast_node_api_addr="https://127.0.0.3:8200"),
    },
    "IPv4 only beside an IPv6 address": {
        "a": local(1, holdfast_node_listen_address="0.0.0.0:8200"),
        "b": local(2, holdfast_node_listen_address="[::1]:8200"),
    },
    "two machines behind one address": {
        "a": {"ansible_host": "192.0.2.1", "ansible_port": 2201, "holdfast_node_api_addr": "https://a.example:8200"},
        "b": {"ansible_host": "192.0.2.1", "ansible_port": 2202, "holdfast_node_api_addr": "https://b.example:8200"},
    },
}
SAME: dict[str, tuple[Hosts, str]] = {
    "holdfast_node_id": ({"a": {"holdfast_node_id": "x"}, "b": {"holdfast_node_id": "x"}}, "holdfast_node_id x"),
    "a holdfast_node_id that is another host's name": ({"a": {}, "b": {"holdfast_node_id": "a"}}, "holdfast_node_id a"),
    "api_addr": (
        {"a": {"holdfast_node_api_addr": "https://v:8200"}, "b": {"holdfast_node_api_addr": "https://v:8200"}},
        "holdfast_node_api_addr https://v:8200",
    ),
    "api_addr in another spelling": (
        {
            "a": {"holdfast_node_api_addr": "HTTPS://V.example.:8200/"},
            "b": {"holdfast_node_api_addr": "https://v.example"},
        },
        "holdfast_node_api_addr https://v.example",
    ),
    "IPv6 in another spelling": (
        {
            "a": {"holdfast_node_api_addr": "https://[2001:db8:0:0::1]:8200"},
            "b": {"holdfast_node_api_addr": "https://[2001:db8::1]"},
        },
        "holdfast_node_api_addr",
    ),
    "ansible_host": (
        {"a": {"ansible_host": "10.0.0.1"}, "b": {"ansible_host": "10.0.0.1"}},
        "holdfast_node_api_addr https://10.0.0.1:8200",
    ),
    "cluster_addr": (
        {"a": {"holdfast_node_cluster_addr": "https://x:8201"}, "b": {"holdfast_node_cluster_addr": "https://X:8201/"}},
        "holdfast_node_cluster_addr https://x:8201",
    ),
    "the cluster_addr of one, the api_addr of the other": (
        {"a": {"holdfast_node_api_addr": "https://x:8200"}, "b": {"holdfast_node_api_addr": "https://x:8201"}},
        "holdfast_node_api_addr https://x:8201",
    ),
    "listen address": (
        {"a": local(1), "b": local(2, holdfast_node_listen_address="127.0.0.1:8210")},
        "holdfast_node_listen_address 127.0.0.1:8210",
    ),
    "listen address of localhost": (
        {
            "a": local(1, holdfast_node_listen_address="localhost:8210"),
            "b": local(2, holdfast_node_listen_address="127.0.0.1:8210"),
        },
        "holdfast_node_listen_address 127.0.0.1:8210",
    ),
    "all addresses and one of them": (
        {
            "a": local(1, holdfast_node_listen_address="0.0.0.0:8210"),
            "b": local(2, holdfast_node_listen_address="127.0.0.1:8210"),
        },
        "holdfast_node_listen_address 0.0.0.0:8210",
    ),
    "no address and one of them": (
        {
            "a": local(1, holdfast_node_listen_address=":8210"),
            "b": local(2, holdfast_node_listen_address="127.0.0.1:8210"),
        },
        "holdfast_node_listen_address :8210",
    ),
    "all IPv6 addresses": (
        {
            "a": local(1, holdfast_node_listen_address="[::]:8210"),
            "b": local(2, holdfast_node_listen_address="127.0.0.1:8210"),
        },
        "holdfast_node_listen_address [::]:8210",
    ),
    "the cluster listener of one, the API listener of the other": (
        {"a": local(1), "b": local(2, holdfast_node_listen_address="127.0.0.1:8211")},
        "holdfast_node_cluster_listen_address 127.0.0.1:8211",
    ),
    "both cluster listeners": (
        {"a": local(1), "b": local(2, holdfast_node_cluster_listen_address="0.0.0.0:8211")},
        "holdfast_node_cluster_listen_address 0.0.0.0:8211",
    ),
    "default listeners of one machine": (
        {
            "a": {"ansible_host": "h", "holdfast_node_api_addr": "https://one:8200", "holdfast_node_instance": "a"},
            "b": {"ansible_host": "H", "holdfast_node_api_addr": "https://two:8200", "holdfast_node_instance": "b"},
        },
        "holdfast_node_listen_address 0.0.0.0:8200",
    ),
    "directories": (
        {"a": local(1), "b": local(2, holdfast_node_instance="i1")},
        "holdfast_node_data_dir/holdfast_node_instance /var/lib/holdfast/i1",
    ),
}


@pytest.mark.parametrize("name", FINE)
def test_distinct_settings_do_not_conflict(name: str) -> None:
    assert found(FINE[name]) == []


@pytest.mark.parametrize("name", SAME)
def test_a_conflict_names_both_hosts(name: str) -> None:
    hosts, text = SAME[name]
    for given in (hosts, dict(reversed(hosts.items()))):
        sentences = found(given)
        assert any(text in sentence and "a (" in sentence and "b (" in sentence for sentence in sentences), sentences


def test_the_api_and_cluster_ports_must_differ() -> None:
    assert found({"a": local(1, holdfast_node_cluster_listen_address="127.0.0.1:8210")}) == [
        "a (holdfast_node_listen_address 127.0.0.1:8210, holdfast_node_cluster_listen_address 127.0.0.1:8210)"
    ]


def test_a_shared_installation_must_have_the_same_extras() -> None:
    shared = found({"a": local(1, holdfast_extras="aws"), "b": local(2, holdfast_node_extras=["aws"]), "c": local(3)})
    assert shared == ["a and c (holdfast_node_prefix /opt/holdfast, with different holdfast_extras)"]
    assert found({"a": {"holdfast_extras": ["aws"]}, "b": {}}) == [], "two machines"
