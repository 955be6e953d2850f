# SPDX-License-Identifier: Apache-2.0
"""Bound addresses: from where a login or a token may be used. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from functools import lru_cache
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network
from typing import Any

from holdfast.logical import fields
from holdfast.logical.response import ApiError

MOST = 256  # networks in one list: each request of a token is compared with all of them


def _unmapped(text: str) -> str:
    """One IPv4 address in the form of IPv6 as clients are known by it."""
    single = text.removesuffix("/128")
    return plain(single) if "." in single and "/" not in single and ":" in single else text


@lru_cache(maxsize=4096)
def _network(text: str) -> IPv4Network | IPv6Network | None:
    """None for what is none, such as the path of a socket in OpenBao's data: no address lies in it."""
    try:
        return ip_network(_unmapped(text.strip()), strict=False)
    except ValueError:
        return None


def canonical(text: str) -> str:
    """Return the one spelling of a network, for comparison with a policy. Any other text is returned as it is."""
    network = _network(text) if len(text) <= 100 else None
    return text if network is None else str(network)


def given(data: Mapping[str, Any], name: str, *, masked: bool) -> list[str]:
    """The networks in a field of a request, `checked`. An empty one means none; a blank one is a mistake, which would open all."""
    texts = fields.strings(data, name) or []
    return checked([data[name]] if data.get(name) and not texts else texts, name, masked=masked)


def checked(texts: list[str], name: str, *, masked: bool) -> list[str]:
    """`texts` as they are stored. `masked`: each needs its "/", and stays as it is; else one address loses its mask.

    Raises ApiError 400 that names the field `name`.
    """
    if len(texts) > MOST:
        raise ApiError(400, f"{name} has more than {MOST} networks; name fewer and wider ones")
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
    """Whether `address` lies in one of the networks."""
    try:
        found = ip_address(plain(address))
    except ValueError:
        return False
    return any((network := _network(text)) is not None and found in network for text in networks)


def plain(address: str) -> str:
    """An address as people know it: without a zone, and that of an IPv4 client on a socket for both as IPv4."""
    address = address.partition("%")[0]
    return address.removeprefix("::ffff:") if "." in address else address


def within(inner: Iterable[str], outer: Sequence[str]) -> bool:
    """Whether each of the `inner` networks is a part of one of the `outer` ones; where there are none, everything is."""
    wide = [_ends(network) for network in map(_network, outer) if network is not None]
    for network in map(_network, inner if outer else ()):
        if network is None:
            return False
        version, first, last = _ends(network)
        if not any(version == other and low <= first and last <= high for other, low, high in wide):
            return False
    return True


def _ends(network: IPv4Network | IPv6Network) -> tuple[int, int, int]:
    return network.version, int(network.network_address), int(network.broadcast_address)
