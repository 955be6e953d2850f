# SPDX-License-Identifier: Apache-2.0
"""Proof that a new `auto_join` provider needs only one class, like `Listed` below, and one line in the registry."""

from __future__ import annotations

from collections.abc import Mapping
from typing import ClassVar

import pytest

from holdfast.cluster.failure import JoinError
from holdfast.cluster.params import parse
from holdfast.discovery.registry import PROVIDERS
from holdfast.discovery.types import DiscoveryError, Finder


class Listed:
    """A finder that takes its addresses from the expression itself."""

    def __init__(self, hosts: list[str]) -> None:
        self._hosts = hosts

    async def addresses(self) -> list[str]:
        if "broken" in self._hosts:
            raise DiscoveryError("the list is broken")
        return self._hosts


class ListedProvider:
    keys: ClassVar[Mapping[str, bool]] = {"hosts": False, "token": True}

    def parse(self, settings: Mapping[str, str]) -> Finder:
        if "hosts" not in settings and "token" not in settings:
            raise DiscoveryError("the provider listed needs hosts")
        return Listed([host for host in settings.get("hosts", "").split(",") if host])


@pytest.fixture(autouse=True)
def registered(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(PROVIDERS, "listed", ListedProvider)


async def test_every_address_becomes_a_client() -> None:
    params = parse(
        {
            "auto_join": "provider=listed hosts=10.0.0.1,10.0.0.2:8300,fd00::1,[fd00::2]:8301,[fd00::3],n1.test",
            "auto_join_scheme": "http",
            "auto_join_port": 99,
        }
    )
    clients = await params.discovered_clients()
    assert [client.address for client in clients] == [
        "http://10.0.0.1:99",
        "http://10.0.0.2:8300",
        "http://[fd00::1]:99",
        "http://[fd00::2]:8301",
        "http://[fd00::3]:99",
        "http://n1.test:99",
    ]
    assert [client.endpoint for client in clients[:3]] == ["10.0.0.1:99", "10.0.0.2:8300", "[fd00::1]:99"]
    default = parse({"auto_join": "provider=listed hosts=a.test", "auto_join_scheme": "", "auto_join_port": 0})
    assert [client.address for client in await default.discovered_clients()] == ["https://a.test:8200"]


@pytest.mark.parametrize(
    ("expression", "text", "told"),
    [
        ("provider=listed", "auto_join: the provider listed needs hosts", ""),
        (
            "provider=listed token=hunter2",
            "auto_join: no server was found (provider=listed token=<hidden>)",
            "auto_join: no server was found; the log of this server says why",
        ),
        (
            "provider=listed hosts=broken",
            "auto_join: the list is broken (provider=listed hosts=broken)",
            "auto_join: no server was found; the log of this server says why",
        ),
        ("provider=listed hosts=a/b?c", "a/b: the address must be a URL", ""),
        ("nonsense", "auto_join: the expression must have the form key=value", ""),
    ],
)
async def test_provider_errors_and_their_public_messages(expression: str, text: str, told: str) -> None:
    with pytest.raises(JoinError) as caught:
        await parse({"auto_join": expression}).discovered_clients()
    assert text in str(caught.value)
    assert caught.value.told == (told or str(caught.value))
