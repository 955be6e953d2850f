# SPDX-License-Identifier: Apache-2.0
"""Tests of the dns provider, which resolves a name with getaddrinfo."""

from __future__ import annotations

import socket
from typing import Any

import pytest

from holdfast.discovery.registry import provider
from holdfast.discovery.types import DiscoveryError


def known(monkeypatch: pytest.MonkeyPatch, *found: str) -> list[tuple[Any, ...]]:
    """Make getaddrinfo return `found` for every name. Return the list that records its calls."""
    asked: list[tuple[Any, ...]] = []

    def getaddrinfo(*question: Any, **options: Any) -> list[Any]:
        asked.append(question)
        return [
            (
                socket.AF_INET6 if ":" in host else socket.AF_INET,
                options["type"],
                6,
                "",
                (host, 0, 0, 0) if ":" in host else (host, 0),
            )
            for host in found
        ]

    monkeypatch.setattr(socket, "getaddrinfo", getaddrinfo)
    return asked


async def test_the_system_resolver_is_used() -> None:
    assert "127.0.0.1" in await provider("dns").parse({"host": "localhost"}).addresses()


async def test_each_round_resolves_both_families_without_duplicates(monkeypatch: pytest.MonkeyPatch) -> None:
    asked = known(monkeypatch, "fd00::1", "10.0.0.1", "fd00::1", "10.0.0.2")
    finder = provider("dns").parse({"host": "secrets.test"})
    assert await finder.addresses() == ["fd00::1", "10.0.0.1", "10.0.0.2"]
    known(monkeypatch, "10.0.0.9")
    assert await finder.addresses() == ["10.0.0.9"]
    assert asked == [("secrets.test", None)]


@pytest.mark.parametrize(
    ("host", "text"),
    [
        ("no-such-name.invalid", "the name no-such-name.invalid was not resolved .*: check host"),
        ("a" * 64 + ".test", "host is not a host name"),
    ],
)
async def test_names_that_cannot_be_resolved(monkeypatch: pytest.MonkeyPatch, host: str, text: str) -> None:
    if host.endswith(".invalid"):  # no query leaves this machine

        def getaddrinfo(*_question: Any, **_options: Any) -> list[Any]:
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")

        monkeypatch.setattr(socket, "getaddrinfo", getaddrinfo)
    with pytest.raises(DiscoveryError, match=text):
        await provider("dns").parse({"host": host}).addresses()


def test_host_is_needed() -> None:
    with pytest.raises(DiscoveryError, match="the provider dns needs host"):
        provider("dns").parse({})
