# SPDX-License-Identifier: Apache-2.0
"""The mdns provider, which finds local services with RFC 6762 and 6763 (reference/auto-join.md: mdns)."""

from __future__ import annotations

import asyncio
import ipaddress
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import ClassVar

from zeroconf import (
    DNSAddress,
    DNSCache,
    DNSOutgoing,
    DNSPointer,
    DNSQuestion,
    DNSService,
    Error,
    InterfaceChoice,
    InterfacesType,
    IPVersion,
)
from zeroconf.asyncio import AsyncZeroconf

from holdfast.discovery.types import DiscoveryError, Finder, Provider
from holdfast.hcl import values

INTERFACES: InterfacesType = InterfaceChoice.All
MAX_TIMEOUT_S = 60.0

_IN, _A, _PTR, _AAAA, _SRV = 1, 1, 12, 28, 33
_FIRST_RETRY_S = 0.25  # The delay before the second query. It doubles each time.


@dataclass(frozen=True, slots=True)
class Announced:
    """A search for the instances of a service, such as "_vault._tcp.local."."""

    service: str
    seconds: float
    v4: bool
    v6: bool

    async def addresses(self) -> list[str]:
        """Return the host:port of all instances that answer within `seconds`.

        Each instance's IPv6 addresses come first.

        This always takes the full time, because the number of instances is unknown. Raise DiscoveryError if no query
        can be sent.
        """
        try:
            zeroconf = _open()
        except OSError as error:
            raise DiscoveryError(
                f"mdns cannot be queried ({error.strerror or type(error).__name__}): it needs a network with multicast"
            ) from None
        loop = asyncio.get_running_loop()
        end, wait, first = loop.time() + self.seconds, _FIRST_RETRY_S, True
        try:
            await zeroconf.zeroconf.async_wait_for_start()
            cache = zeroconf.zeroconf.cache
            while (left := end - loop.time()) > 0:
                zeroconf.zeroconf.async_send(_question(self._open_questions(cache), first))
                await asyncio.sleep(min(wait, left))
                wait, first = wait * 2, False
            return list(dict.fromkeys(self._found(cache)))
        except Error as error:
            raise DiscoveryError(f"mdns cannot be queried for {self.service} ({type(error).__name__})") from None
        finally:
            await zeroconf.async_close()

    def _open_questions(self, cache: DNSCache) -> Iterator[tuple[str, int]]:
        """Yield the name and type of each mDNS record that still has to be queried to find the service's addresses.

        The list of the service's instances is always queried again.
        """
        yield self.service, _PTR
        for instance in self._instances(cache):
            services = list(_services(cache, instance))
            if not services:
                yield instance, _SRV
            for host, _ in services:
                if not any(self._hosts(cache, host)):
                    yield from ((host, _A), (host, _AAAA))

    def _found(self, cache: DNSCache) -> Iterator[str]:
        for instance in self._instances(cache):
            for host, port in _services(cache, instance):
                for address in self._hosts(cache, host):
                    yield f"[{address}]:{port}" if address.version == 6 else f"{address}:{port}"

    def _instances(self, cache: DNSCache) -> list[str]:
        records = cache.get_all_by_details(self.service, _PTR, _IN)
        return sorted(record.alias for record in records if isinstance(record, DNSPointer))

    def _hosts(self, cache: DNSCache, host: str) -> Iterator[ipaddress.IPv4Address | ipaddress.IPv6Address]:
        for kind, wanted in ((_AAAA, self.v6), (_A, self.v4)):
            records = cache.get_all_by_details(host, kind, _IN) if wanted else []
            found = sorted(record.address for record in records if isinstance(record, DNSAddress))
            for address in map(ipaddress.ip_address, found):
                # A link-local IPv6 address needs an interface name, which a URL does not have.
                if address.version == 4 or not address.is_link_local:
                    yield address


def _services(cache: DNSCache, instance: str) -> Iterator[tuple[str, int]]:
    for record in cache.get_all_by_details(instance, _SRV, _IN):
        if isinstance(record, DNSService) and record.port:
            yield record.server, record.port


def _open() -> AsyncZeroconf:
    """Open mDNS on IPv4 and IPv6, or only on IPv4 if the host has no IPv6. Raise OSError on failure."""
    try:
        return AsyncZeroconf(interfaces=INTERFACES, ip_version=IPVersion.All)
    except OSError:
        return AsyncZeroconf(interfaces=INTERFACES, ip_version=IPVersion.V4Only)


def _question(wanted: Iterator[tuple[str, int]], first: bool) -> DNSOutgoing:
    message = DNSOutgoing(0)
    for name, kind in wanted:
        question = DNSQuestion(name, kind, _IN)
        # The first query asks for a unicast response, which comes without the multicast delay (RFC 6762, 5.4).
        question.unicast = first
        message.add_question(question)
    return message


class Mdns:
    """The provider for `provider=mdns service=_vault._tcp`."""

    keys: ClassVar[Mapping[str, bool]] = {"service": False, "domain": False, "timeout": False, "v4": False, "v6": False}

    def parse(self, settings: Mapping[str, str]) -> Finder:
        """Return the mDNS search that these `auto_join` settings describe.

        Raise DiscoveryError if the service is missing or a value is invalid.
        """
        service = settings.get("service", "").strip(".")
        domain = settings.get("domain", "local").strip(".")
        if not service:
            raise DiscoveryError("the provider mdns needs service, for instance service=_vault._tcp")
        name = f"{service}.{domain}."
        if len(name) > 255 or any(not 0 < len(label.encode()) < 64 for label in name[:-1].split(".")):
            raise DiscoveryError("service and domain do not form a valid DNS name")
        try:
            seconds = values.duration(settings.get("timeout", "5s"))
        except ValueError:
            seconds = 0.0
        if not 0 < seconds <= MAX_TIMEOUT_S:
            raise DiscoveryError(f"timeout must be a duration such as 5s, of at most {MAX_TIMEOUT_S:g}s")
        v4, v6 = (_switch(settings, key) for key in ("v4", "v6"))
        if not v4 and not v6:
            raise DiscoveryError("v4 and v6 are both false, so mdns could find no address: leave one of them out")
        return Announced(name, seconds, v4, v6)


def _switch(settings: Mapping[str, str], key: str) -> bool:
    try:
        return values.boolean(settings.get(key, "true"))
    except ValueError:
        raise DiscoveryError(f"{key} must be true or false") from None


PROVIDER: Provider = Mdns()
