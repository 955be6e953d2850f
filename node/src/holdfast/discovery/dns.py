# SPDX-License-Identifier: Apache-2.0
"""The dns provider, which resolves one name with this host's resolver (reference/auto-join.md: dns)."""

from __future__ import annotations

import functools
import socket
from collections.abc import Mapping
from dataclasses import dataclass
from typing import ClassVar

from holdfast.discovery.threads import Check, in_thread
from holdfast.discovery.types import DiscoveryError, Finder, Provider


@dataclass(frozen=True, slots=True)
class Addresses:
    """A search for all IPv4 and IPv6 addresses of `host`."""

    host: str

    async def addresses(self) -> list[str]:
        """Return the addresses in the order of getaddrinfo.

        Raise DiscoveryError on failure, or if the name does not exist.
        """
        return await in_thread(functools.partial(_resolve, self.host), f"the name {self.host}")


def _resolve(host: str, _check: Check) -> list[str]:
    try:
        found = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
    except socket.gaierror as error:
        raise DiscoveryError(
            f"the name {host} was not resolved ({error.strerror}): check host, and the resolver of this server"
        ) from None
    except (UnicodeError, ValueError):
        raise DiscoveryError("host is not a host name") from None
    return list(dict.fromkeys(str(address[0]) for *_, address in found))


class Dns:
    """The provider for `provider=dns host=NAME`."""

    keys: ClassVar[Mapping[str, bool]] = {"host": False}

    def parse(self, settings: Mapping[str, str]) -> Finder:
        """Return the DNS lookup that these `auto_join` settings describe. Raise DiscoveryError if `host` is missing."""
        host = settings.get("host")
        if not host:
            raise DiscoveryError("the provider dns needs host, the DNS name to resolve")
        return Addresses(host)


PROVIDER: Provider = Dns()
