# SPDX-License-Identifier: Apache-2.0
"""Handling of X-Forwarded-For as in OpenBao: it determines the client's address, or refuses the request."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable
from dataclasses import dataclass
from typing import TYPE_CHECKING

from holdfast.logical.response import ApiError

if TYPE_CHECKING:  # The configuration check needs this module, but not the core and its engines.
    from holdfast.core.request import Request

Network = ipaddress.IPv4Network | ipaddress.IPv6Network
_HEADER = b"x-forwarded-for"


@dataclass(frozen=True, slots=True)
class Proxies:
    """The proxies that may send X-Forwarded-For.

    `hop_skips` is the number of trailing addresses in it that are proxies too.
    """

    authorized: tuple[Network, ...]
    hop_skips: int = 0
    reject_not_present: bool = False
    reject_not_authorized: bool = False

    def headers(self, received: Iterable[tuple[bytes, bytes]]) -> dict[bytes, bytes]:
        """Return the headers by name.

        The first of repeated headers counts, except that all X-Forwarded-For values are joined.
        """
        received = list(received)
        found = dict(received[::-1])
        if _HEADER in found:
            found[_HEADER] = b",".join(value for name, value in received if name == _HEADER)
        return found

    def check(self, request: Request) -> None:
        """Set `request.remote_addr` to the client's address. Raise ApiError 400 if the settings reject the request."""
        value = request.headers.get(_HEADER)
        if value is None:
            if self.reject_not_present:
                raise ApiError(400, "missing x-forwarded-for header and configured to reject when not present")
            return
        if not self._trusts(request.remote_addr):
            if self.reject_not_authorized:
                raise ApiError(
                    400, "client address not authorized for x-forwarded-for and configured to reject connection"
                )
            return
        hops = [hop.strip() for hop in value.decode("latin-1").split(",")]
        if self.hop_skips >= len(hops):
            raise ApiError(
                400,
                f"malformed x-forwarded-for configuration or request, hops to skip ({self.hop_skips}) would skip "
                f"before earliest chain link (chain length {len(hops)})",
            )
        request.remote_addr = hops[-1 - self.hop_skips]

    def _trusts(self, text: str) -> bool:
        address = ipaddress.ip_address(text.partition("%")[0])
        address = getattr(address, "ipv4_mapped", None) or address  # an IPv4 client on a dual-stack socket
        return any(address in network for network in self.authorized)
