# SPDX-License-Identifier: Apache-2.0
"""CIDR restrictions on the addresses from which a login or a token may be used. This module does no I/O."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from functools import lru_cache
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network
from typing import Any

from holdfast.logical import fields
from holdfast.logical.response import ApiError

MAX_NETWORKS = 256  # Maximum networks in one list. Every request with a bound token is checked against all of them.


def _unmapped(text: str) -> str:
    """Convert a single IPv4-mapped IPv6 address to IPv4, as client addresses are. Return other values unchanged."""
    single = text.removesuffix("/128")
    return plain(single) if "." in single and "/" not in single and ":" in single else text


@lru_cache(maxsize=4096)
def _network(text: str) -> IPv4Network | IPv6Network | None:
    """Parse a network, or return None for anything else.

    For example, OpenBao's data may have a socket path, which matches no address.
    """
    try:
        return ip_network(_unmapped(text.strip()), strict=False)
    except ValueError:
        return None


def canonical(text: str) -> str:
    """Return the canonical spelling of a network, for comparison with a policy. Return any other string unchanged."""
    network = _network(text) if len(text) <= 100 else None
    return text if network is None else str(network)


def given(data: Mapping[str, Any], name: str, *, masked: bool) -> list[str]:
    """Return the validated CIDR blocks in the request field `name`. See `checked` for `masked`.

    An empty field means no restriction. A field of only blanks is rejected, because that mistake would allow every
    address.
    """
    texts = fields.strings(data, name) or []
    return checked([data[name]] if data.get(name) and not texts else texts, name, masked=masked)


def checked(texts: list[str], name: str, *, masked: bool) -> list[str]:
    """Validate CIDR blocks and return them in their stored form. Raises ApiError 400, naming the field `name`.

    With `masked`, each block must have a prefix length, such as "/24", and is kept as written. Otherwise the prefix
    length is optional, and a single address is stored without it.
    """
    if len(texts) > MAX_NETWORKS:
        raise ApiError(400, f"{name} has more than {MAX_NETWORKS} networks; use fewer, larger CIDR blocks")
    found = []
    for text in texts:
        network = _network(text) if len(text) <= 100 else None
        address, slash, bits = text.strip().partition("/")
        if network is None or (slash and not bits.isdigit()) or (masked and not slash) or "%" in text:
            raise ApiError(400, f'{name}: invalid CIDR address: "{text[:100]}"; write it as 10.0.0.0/8 or 10.1.2.3/32')
        single = network.prefixlen == network.max_prefixlen
        found.append(
            text.strip()
            if masked
            else str(ip_address(plain(address) if single else address)) + ("" if single else f"/{network.prefixlen}")
        )
    return found


def holds(networks: Iterable[str], address: str) -> bool:
    """Return whether `address` is in one of the networks."""
    try:
        found = ip_address(plain(address))
    except ValueError:
        return False
    return any((network := _network(text)) is not None and found in network for text in networks)


def plain(address: str) -> str:
    """Return `address` without its IPv6 zone.

    An IPv4-mapped address from a dual-stack socket is converted to IPv4.
    """
    address = address.partition("%")[0]
    return address.removeprefix("::ffff:") if "." in address else address


def within(inner: Iterable[str], outer: Sequence[str]) -> bool:
    """Return whether each `inner` network is contained in one of the `outer` networks.

    An empty `outer` contains everything.
    """
    wide = [_address_range(network) for network in map(_network, outer) if network is not None]
    for network in map(_network, inner if outer else ()):
        if network is None:
            return False
        version, first, last = _address_range(network)
        if not any(version == other and low <= first and last <= high for other, low, high in wide):
            return False
    return True


def _address_range(network: IPv4Network | IPv6Network) -> tuple[int, int, int]:
    return network.version, int(network.network_address), int(network.broadcast_address)
