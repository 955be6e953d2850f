# SPDX-License-Identifier: Apache-2.0
"""The srv provider, which reads names and ports from DNS SRV records, RFC 2782 (reference/auto-join.md: srv)."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import ClassVar

import dns.asyncresolver
import dns.exception
import dns.name
import dns.resolver

from holdfast.discovery.types import DiscoveryError, Finder, Provider

SEARCH_TIMEOUT_S = 8.0  # for one search, including all name servers and retries


@dataclass(frozen=True, slots=True)
class Records:
    """A search for the SRV records of a name such as "_vault._tcp.example.com"."""

    name: str

    async def addresses(self) -> list[str]:
        """Return the host:port of each record, by lower priority and then higher weight.

        Raise DiscoveryError if there is none.

        All servers are contacted at once, so the random selection of RFC 2782 is not needed.
        """
        try:
            # Use the search list of resolv.conf, as other programs on this host do.
            answer = await _resolver().resolve(self.name, "SRV", search=True, lifetime=SEARCH_TIMEOUT_S)
        except (dns.resolver.NXDOMAIN, dns.resolver.NoAnswer):
            raise DiscoveryError(f"there is no SRV record {self.name}: check service, proto and domain") from None
        except dns.exception.Timeout:
            raise DiscoveryError(
                f"no DNS server responded to the query for {self.name} within {SEARCH_TIMEOUT_S:g} s"
            ) from None
        except (dns.exception.DNSException, OSError) as error:
            raise DiscoveryError(
                f"the SRV record {self.name} cannot be resolved ({type(error).__name__}): check the DNS servers in "
                "/etc/resolv.conf"
            ) from None
        records = sorted(answer, key=lambda record: (record.priority, -record.weight, record.target, record.port))
        if records and all(record.target == dns.name.root for record in records):
            raise DiscoveryError(f"the SRV record {self.name} says that there is no such service")
        usable = (record for record in records if record.target != dns.name.root and record.port)
        return list(dict.fromkeys(f"{record.target.to_text(omit_final_dot=True)}:{record.port}" for record in usable))


def _resolver() -> dns.asyncresolver.Resolver:
    """Return a resolver that has just read /etc/resolv.conf. Raise NoResolverConfiguration if that fails."""
    return dns.asyncresolver.Resolver()


class Srv:
    """The provider for `provider=srv service=vault proto=tcp domain=example.com`."""

    keys: ClassVar[Mapping[str, bool]] = {"service": False, "proto": False, "domain": False}

    def parse(self, settings: Mapping[str, str]) -> Finder:
        """Return the SRV lookup that these `auto_join` settings describe.

        Raise DiscoveryError if a key is missing or the domain name is invalid.
        """
        missing = [key for key in ("service", "domain") if not settings.get(key)]
        if missing:
            raise DiscoveryError(f"the provider srv needs {' and '.join(missing)}")
        name = f"_{settings['service']}._{settings.get('proto', 'tcp')}.{settings['domain']}"
        try:
            dns.name.from_text(name)
        except (dns.exception.DNSException, UnicodeError):
            raise DiscoveryError("service, proto and domain do not form a valid DNS name") from None
        return Records(name)


PROVIDER: Provider = Srv()
