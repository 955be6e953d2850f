# SPDX-License-Identifier: Apache-2.0
"""The provider srv against a DNS server on loopback, which is made with dnspython."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable

import dns.asyncresolver
import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.resolver
import dns.rrset
import pytest

from holdfast.cluster.params import parse
from holdfast.discovery import srv
from holdfast.discovery.registry import provider
from holdfast.discovery.types import DiscoveryError
from tests.polling import eventually

NAME = "_vault._tcp.example.test."
SETTINGS = {"service": "vault", "domain": "example.test"}


@pytest.fixture
def resolver(monkeypatch: pytest.MonkeyPatch) -> Callable[[int], None]:
    """Return a function that points the provider at a DNS server on a loopback port."""

    def use(port: int) -> None:
        def made() -> dns.asyncresolver.Resolver:
            resolver = dns.asyncresolver.Resolver(configure=False)
            resolver.nameservers = ["127.0.0.1"]
            resolver.port = port
            resolver.search = [dns.name.from_text("search.test.")]
            return resolver

        monkeypatch.setattr(srv, "_resolver", made)

    return use


class Zone(asyncio.DatagramProtocol):
    """A DNS server with SRV records by name. Names in `failing` get SERVFAIL, and names in `silent` get no response."""

    def __init__(self) -> None:
        self.records: dict[str, list[str]] = {}
        self.failing: set[str] = set()
        self.silent: set[str] = set()
        self.asked: list[str] = []
        self._transport: asyncio.DatagramTransport | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = transport

    def datagram_received(self, data: bytes, addr: tuple[str, int]) -> None:
        assert self._transport is not None
        question = dns.message.from_wire(data)
        name = question.question[0].name.to_text()
        self.asked.append(name)
        if name in self.silent:
            return
        answer = dns.message.make_response(question)
        answer.flags |= dns.flags.RA
        records = self.records.get(name)
        if name in self.failing:
            answer.set_rcode(dns.rcode.SERVFAIL)
        elif records is None:
            answer.set_rcode(dns.rcode.NXDOMAIN)
        elif records:
            answer.answer.append(dns.rrset.from_text(name, 60, "IN", "SRV", *records))
        self._transport.sendto(answer.to_wire(), addr)


@pytest.fixture
async def zone(resolver: Callable[[int], None]) -> AsyncIterator[Zone]:
    loop = asyncio.get_running_loop()
    transport, zone = await loop.create_datagram_endpoint(Zone, local_addr=("127.0.0.1", 0))
    resolver(transport.get_extra_info("sockname")[1])
    yield zone
    transport.close()


async def test_priority_then_weight_order_the_list(zone: Zone) -> None:
    zone.records[NAME] = [
        "20 0 8200 last.test.",
        "10 5 8300 light.test.",
        "10 60 8200 heavy.test.",
        "10 60 8200 also.test.",
    ]
    finder = provider("srv").parse(SETTINGS)
    assert await finder.addresses() == ["also.test:8200", "heavy.test:8200", "light.test:8300", "last.test:8200"]


async def test_each_round_queries_again(zone: Zone) -> None:
    finder = provider("srv").parse({**SETTINGS, "proto": "tcp"})
    zone.records[NAME] = ["0 0 1 a.test."]
    assert await finder.addresses() == ["a.test:1"]
    zone.records[NAME] = ["0 0 2 b.test."]
    assert await finder.addresses() == ["b.test:2"]
    assert zone.asked == [NAME, NAME]


async def test_another_protocol_and_a_name_with_a_final_dot(zone: Zone) -> None:
    zone.records["_vault._udp.example.test."] = ["0 0 8200 a.test."]
    assert await provider("srv").parse({**SETTINGS, "proto": "udp", "domain": "example.test."}).addresses() == [
        "a.test:8200"
    ]


async def test_the_search_list_is_used(zone: Zone) -> None:
    zone.records["_vault._tcp.search.test."] = ["0 0 8200 a.test."]
    zone.records["_vault._tcp.inner.search.test."] = ["0 0 8200 b.test."]
    assert await provider("srv").parse({"service": "vault", "domain": "inner"}).addresses() == ["b.test:8200"]


async def test_a_dot_says_that_there_is_no_service(zone: Zone) -> None:
    zone.records[NAME] = ["0 0 0 ."]
    with pytest.raises(
        DiscoveryError, match=r"the SRV record _vault\._tcp\.example\.test says that there is no such service"
    ):
        await provider("srv").parse(SETTINGS).addresses()


async def test_records_that_name_no_server_are_left_out(zone: Zone) -> None:
    zone.records[NAME] = ["0 0 8200 .", "0 0 0 a.test.", "0 1 8200 b.test.", "5 1 8200 b.test."]
    assert await provider("srv").parse(SETTINGS).addresses() == ["b.test:8200"]


@pytest.mark.parametrize("records", [None, []])
async def test_no_record(zone: Zone, records: list[str] | None) -> None:
    if records is not None:
        zone.records[NAME] = records
    with pytest.raises(
        DiscoveryError, match=r"there is no SRV record _vault\._tcp\.example\.test: check service, proto and domain"
    ):
        await provider("srv").parse(SETTINGS).addresses()


async def test_servers_that_fail_or_are_silent(zone: Zone, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(srv, "SEARCH_TIMEOUT_S", 0.2)
    zone.silent.add(NAME)
    with pytest.raises(
        DiscoveryError, match=r"no DNS server responded to the query for _vault\._tcp\.example\.test within 0.2 s"
    ):
        await provider("srv").parse(SETTINGS).addresses()
    monkeypatch.setattr(srv, "SEARCH_TIMEOUT_S", 60)
    zone.silent.clear()
    zone.failing.add(NAME)
    with pytest.raises(DiscoveryError, match=r"cannot be resolved \(NoNameservers\): check the DNS servers"):
        await provider("srv").parse(SETTINGS).addresses()


async def test_a_host_without_a_resolver(monkeypatch: pytest.MonkeyPatch) -> None:
    def none() -> dns.asyncresolver.Resolver:
        raise dns.resolver.NoResolverConfiguration

    monkeypatch.setattr(srv, "_resolver", none)
    with pytest.raises(DiscoveryError, match="NoResolverConfiguration"):
        await provider("srv").parse(SETTINGS).addresses()


async def test_it_can_be_cancelled(zone: Zone) -> None:
    zone.silent.add(NAME)
    task = asyncio.create_task(provider("srv").parse(SETTINGS).addresses())
    await eventually(lambda: zone.asked, 20)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task


@pytest.mark.parametrize(
    ("settings", "text"),
    [
        ({}, "the provider srv needs service and domain"),
        ({"service": "vault"}, "the provider srv needs domain"),
        ({"domain": "example.test"}, "the provider srv needs service"),
        ({"service": "vault", "domain": "a..b"}, "do not form a valid DNS name"),
        ({"service": "v" * 63, "domain": "example.test"}, "do not form a valid DNS name"),
    ],
)
def test_invalid_settings_are_refused(settings: dict[str, str], text: str) -> None:
    with pytest.raises(DiscoveryError, match=text):
        provider("srv").parse(settings)


async def test_a_record_supplies_the_port_and_the_tls_name(zone: Zone) -> None:
    zone.records[NAME] = ["0 0 8300 a.example.test."]
    found = await parse(
        {"auto_join": "provider=srv service=vault domain=example.test", "auto_join_port": 99}
    ).discovered_clients()
    assert [client.address for client in found] == ["https://a.example.test:8300"]
