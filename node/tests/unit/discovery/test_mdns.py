# SPDX-License-Identifier: Apache-2.0
"""The provider mdns against responders of zeroconf, and one made with dnspython, on loopback."""

from __future__ import annotations

import asyncio
import socket
import struct
import threading
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator

import dns.flags
import dns.message
import dns.rrset
import pytest
from zeroconf import InterfacesType, IPVersion, ServiceInfo
from zeroconf.asyncio import AsyncZeroconf

from holdfast.discovery import mdns
from holdfast.discovery.registry import provider
from holdfast.discovery.types import DiscoveryError
from tests.polling import eventually

LOOPBACK: InterfacesType = ["127.0.0.1"]


@pytest.fixture(autouse=True)
def loopback(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(mdns, "INTERFACES", LOOPBACK)


@pytest.fixture
def service() -> str:
    """Return a service name that no other test on this machine uses."""
    return f"_h{uuid.uuid4().hex[:10]}._tcp"


def announced(name: str, service: str, port: int, *addresses: str) -> ServiceInfo:
    return ServiceInfo(
        f"{service}.local.",
        f"{name}.{service}.local.",
        port,
        server=f"{name}-{service[1:9]}.local.",
        parsed_addresses=list(addresses),
    )


Announce = Callable[[ServiceInfo], Awaitable[None]]


@pytest.fixture
async def announce() -> AsyncIterator[Announce]:
    """Yield a function that announces an instance from its own responder, skipping the slow probes."""
    responders: list[AsyncZeroconf] = []

    async def one(info: ServiceInfo) -> None:
        responder = AsyncZeroconf(interfaces=LOOPBACK, ip_version=IPVersion.V4Only)
        responders.append(responder)
        await responder.zeroconf.async_wait_for_start()
        responder.zeroconf.registry.async_add(info)

    yield one
    for responder in responders:
        await responder.async_close()


async def found(settings: dict[str, str], count: int) -> list[str]:
    """Search in half-second rounds and return the addresses. On a busy machine the first round may be too early."""
    finder = provider("mdns").parse({"timeout": "500ms", **settings})
    addresses: list[str] = []
    for _ in range(40):
        addresses = await finder.addresses()
        if len(addresses) == count:
            break
    return addresses


async def test_every_instance_of_the_service(announce: Announce, service: str) -> None:
    await announce(announced("b", service, 8300, "10.0.0.2"))
    await announce(announced("a", service, 8200, "10.0.0.1"))
    await announce(announced("c", f"{service[:6]}x._tcp", 8200, "10.0.0.3"))
    assert await found({"service": service}, 2) == ["10.0.0.1:8200", "10.0.0.2:8300"]


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({}, ["[fd00::1]:8200", "10.0.0.1:8200"]),
        ({"v6": "false"}, ["10.0.0.1:8200"]),
        ({"v4": "false", "v6": "true"}, ["[fd00::1]:8200"]),
        ({"domain": "local."}, ["[fd00::1]:8200", "10.0.0.1:8200"]),
    ],
)
async def test_address_families_can_be_selected(
    announce: Announce, service: str, settings: dict[str, str], expected: list[str]
) -> None:
    await announce(announced("a", service, 8200, "10.0.0.1", "fd00::1", "fe80::1"))
    assert await found({"service": service, **settings}, len(expected)) == expected


async def test_no_responder_gives_an_empty_result(service: str) -> None:
    assert await provider("mdns").parse({"service": service, "timeout": "50ms"}).addresses() == []


class Frugal:
    """A responder for "example.test" that sends one record per query: the instance, its host, then the address."""

    def __init__(self, service: str) -> None:
        self.name = f"{service}.example.test."
        instance, host = f"a.{self.name}", f"host-{service[1:9]}.example.test."
        self._records = {
            (self.name, 12): dns.rrset.from_text(self.name, 60, "IN", "PTR", instance),
            (instance, 33): dns.rrset.from_text(instance, 60, "IN", "SRV", f"0 0 8200 {host}"),
            (host, 1): dns.rrset.from_text(host, 60, "IN", "A", "10.0.0.7"),
        }
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        self._socket.bind(("224.0.0.251", 5353))
        group = struct.pack("4s4s", socket.inet_aton("224.0.0.251"), socket.inet_aton("127.0.0.1"))
        self._socket.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, group)
        self._socket.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton("127.0.0.1"))
        self._socket.settimeout(0.1)
        self._end = threading.Event()
        self._thread = threading.Thread(target=self._answer)
        self._thread.start()

    def _answer(self) -> None:
        while not self._end.is_set():
            try:
                message = dns.message.from_wire(self._socket.recv(9000))
            except (TimeoutError, dns.exception.DNSException):
                continue
            if message.flags & dns.flags.QR:
                continue
            for question in message.question:
                record = self._records.get((question.name.to_text(), int(question.rdtype)))
                if record is not None:
                    answer = dns.message.Message(id=0)
                    answer.flags = dns.flags.QR | dns.flags.AA
                    answer.answer.append(record)
                    self._socket.sendto(answer.to_wire(), ("224.0.0.251", 5353))

    def close(self) -> None:
        self._end.set()
        self._thread.join(20)
        self._socket.close()


@pytest.fixture
def frugal(service: str) -> Iterator[Frugal]:
    responder = Frugal(service)
    yield responder
    responder.close()


async def test_missing_records_are_queried_in_a_custom_domain(frugal: Frugal, service: str) -> None:
    assert await found({"service": service, "domain": "example.test", "timeout": "2s"}, 1) == ["10.0.0.7:8200"]


async def test_it_can_be_cancelled_and_leaves_no_socket(service: str, monkeypatch: pytest.MonkeyPatch) -> None:
    opened: list[AsyncZeroconf] = []

    def remember() -> AsyncZeroconf:
        opened.append(AsyncZeroconf(interfaces=LOOPBACK, ip_version=IPVersion.V4Only))
        return opened[0]

    monkeypatch.setattr(mdns, "_open", remember)
    task = asyncio.create_task(provider("mdns").parse({"service": service, "timeout": "1m"}).addresses())
    await eventually(lambda: opened and opened[0].zeroconf.started, 20)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert opened[0].zeroconf.done


async def test_a_host_without_multicast(service: str, monkeypatch: pytest.MonkeyPatch) -> None:
    def none(**_options: object) -> AsyncZeroconf:
        raise OSError(19, "No such device")

    monkeypatch.setattr(mdns, "AsyncZeroconf", none)
    with pytest.raises(
        DiscoveryError, match=r"mdns cannot be queried \(No such device\): it needs a network with multicast"
    ):
        await provider("mdns").parse({"service": service}).addresses()


async def test_a_host_without_ipv6_asks_on_ipv4(service: str, monkeypatch: pytest.MonkeyPatch) -> None:
    asked: list[IPVersion] = []

    def only_v4(interfaces: InterfacesType, ip_version: IPVersion) -> AsyncZeroconf:
        asked.append(ip_version)
        if ip_version is IPVersion.All:
            raise OSError(97, "Address family not supported by protocol")
        return AsyncZeroconf(interfaces=interfaces, ip_version=ip_version)

    monkeypatch.setattr(mdns, "AsyncZeroconf", only_v4)
    assert await provider("mdns").parse({"service": service, "timeout": "20ms"}).addresses() == []
    assert asked == [IPVersion.All, IPVersion.V4Only]


@pytest.mark.parametrize(
    ("settings", "text"),
    [
        ({}, "the provider mdns needs service"),
        ({"service": "."}, "the provider mdns needs service"),
        ({"service": "_a._tcp", "domain": "a..b"}, "do not form a valid DNS name"),
        ({"service": "_" + "a" * 70}, "do not form a valid DNS name"),
        ({"service": "_a._tcp", "timeout": "soon"}, "timeout must be a duration such as 5s, of at most 60s"),
        ({"service": "_a._tcp", "timeout": "0s"}, "timeout must be a duration"),
        ({"service": "_a._tcp", "timeout": "-1s"}, "timeout must be a duration"),
        ({"service": "_a._tcp", "timeout": "61s"}, "timeout must be a duration"),
        ({"service": "_a._tcp", "v4": "maybe"}, "v4 must be true or false"),
        ({"service": "_a._tcp", "v6": "2"}, "v6 must be true or false"),
        ({"service": "_a._tcp", "v4": "false", "v6": "0"}, "v4 and v6 are both false"),
    ],
)
def test_invalid_settings_are_refused(settings: dict[str, str], text: str) -> None:
    with pytest.raises(DiscoveryError, match=text):
        provider("mdns").parse(settings)


def test_the_timeout_defaults_to_five_seconds() -> None:
    finder = provider("mdns").parse({"service": "_vault._tcp"})
    assert repr(finder) == "Announced(service='_vault._tcp.local.', seconds=5.0, v4=True, v6=True)"
    assert "seconds=1.5" in repr(provider("mdns").parse({"service": "_vault._tcp", "timeout": "1s500ms"}))
