# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of inferring API addresses that the cluster does not report."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.address import (
    endpoint,
    infer_api_addresses,
    own_api_addresses,
)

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
