# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of comparing addresses, and of inferring API addresses that the cluster does not report."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.address import (
    covers,
    endpoint,
    infer_api_addresses,
    is_same_address,
    is_same_url,
    own_api_addresses,
)
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import parse_view

NAMES = {"vault2.example": {"10.0.0.2"}}
KNOWN = ("https://10.0.0.1:8200", "10.0.0.1:8201")


@pytest.mark.parametrize(
    ("lost", "urls", "found"),
    [
        ("10.0.0.2:8201", ["https://10.0.0.2:443"], "https://10.0.0.2:443"),
        ("10.0.0.2:8201", ["https://VAULT2.example:443/"], "https://VAULT2.example:443/"),
        ("vault2.example:8201", ["https://10.0.0.2:443"], "https://10.0.0.2:443"),
        ("10.0.0.2:8201", ["https://10.0.0.1:8200", "https://balancer:443"], "https://10.0.0.2:8200"),
        ("[2001:db8::2]:8201", [], "https://[2001:db8::2]:8200"),
        (
            "10.0.0.1:8211",
            ["https://10.0.0.1:8200", "https://10.0.0.1:8210", "https://10.0.0.1:8220"],
            "https://10.0.0.1:8210",
        ),
        ("10.0.0.1:9", ["https://10.0.0.1:8200", "https://10.0.0.1:8210"], "https://10.0.0.1:8210"),
        ("10.0.0.1:9", ["https://10.0.0.1:8210", "https://10.0.0.1:8220"], None),
        ("10.0.0.1:9", [], None),
    ],
)
def test_one_unreported_address_is_inferred(lost: str, urls: list[str], found: str | None) -> None:
    assert (
        infer_api_addresses({"n1": KNOWN, "n2": ("", lost)}, urls, lambda host: NAMES.get(host, set())).get("n2")
        == found
    )


def test_addresses_are_inferred_when_none_is_reported() -> None:
    members = {f"n{number}": ("", f"10.0.0.{number}:8201") for number in (1, 2)}
    assert infer_api_addresses(members, ["http://10.0.0.1:82"], lambda _host: set()) == {
        "n1": "http://10.0.0.1:82",
        "n2": "http://10.0.0.2:82",
    }
    assert infer_api_addresses(members, ["https://balancer:443"], lambda _host: set()) == {}


def test_addresses_are_inferred_for_members_on_one_machine() -> None:
    """Their API ports have the same offsets as their cluster ports."""
    members = {f"n{port}": (f"http://127.0.0.1:{port}", f"127.0.0.1:{port + 100}") for port in (8200, 8201, 8202, 8203)}
    for lost, urls in (({"n8202"}, []), ({"n8201", "n8202"}, ["http://localhost:8202", "http://localhost:8201"])):
        told = {name: ("" if name in lost else api, cluster) for name, (api, cluster) in members.items()}
        found = infer_api_addresses(told, urls, lambda _host: set())
        assert {name: endpoint(address) for name, address in found.items()} == {
            name: endpoint(api) for name, (api, _cluster) in members.items()
        }


@pytest.mark.parametrize(
    ("urls", "port"),
    [
        (["https://balancer"], 8200),
        (["https://balancer", "https://10.0.0.1:443"], 443),
        (["https://10.0.0.2:443"], 443),
    ],
)
def test_a_load_balancer_is_no_members_address(urls: list[str], port: int) -> None:
    """The third member is sealed, and reports no address."""
    members = {f"n{number}": ("https://balancer" * (number < 3), f"10.0.0.{number}:8201") for number in (1, 2, 3)}
    assert own_api_addresses(members, urls, lambda _host: set()) == {
        f"n{number}": f"https://10.0.0.{number}:{port}" for number in (1, 2, 3)
    }


@pytest.mark.parametrize(
    ("first", "second", "is_same"),
    [
        ("https://[fd00:0::1]:8200", "https://[FD00::1]:8200", True),
        ("HTTPS://Vault.example.:8200/", "https://vault.example:8200", True),
        ("https://vault.example", "https://vault.example:443", True),
        ("http://vault.example", "http://vault.example:80/", True),
        ("https://vault.example", "https://vault.example:8200", False),
        ("http://vault.example:8200", "https://vault.example:8200", False),
        ("https://balancer/a", "https://balancer/b", False),
        ("https://[fd00::1:8200", "https://[fd00::1]:8200", False),
        ("", "https://vault.example", False),
    ],
)
def test_urls_are_compared_by_their_meaning(first, second, is_same):
    assert is_same_url(first, second) == is_same


@pytest.mark.parametrize(
    ("configured", "stored", "is_same"),
    [
        ("https://[fd00:0::1]:8201", "[fd00::1]:8201", True),
        ("https://N1.example.:8201/", "n1.example:8201", True),
        ("https://[fd00::1]", "[fd00::1]:9201", True),
        ("https://n1:8201", "n1:9201", False),
        ("https://n2:8201", "n1:8201", False),
        ("", "n1:8201", False),
    ],
)
def test_cluster_addresses_are_compared_by_their_meaning(configured, stored, is_same):
    assert is_same_address(configured, stored) == is_same


def test_a_certificate_covers_a_name_with_or_without_its_final_dot():
    assert covers(["vault.example."], "Vault.example")


def test_a_members_api_address_gets_the_users_spelling():
    configuration = {"config": {"servers": [{"node_id": "n1", "address": "[fd00:0::1]:8201"}]}}
    nodes = [{"cluster_address": "https://[fd00::1]:8201/", "api_address": "https://N1.example./"}]
    (server,) = parse_view(configuration, None, {"nodes": nodes}, ["https://n1.example:443"]).servers
    assert server.api_address == "https://n1.example:443"
