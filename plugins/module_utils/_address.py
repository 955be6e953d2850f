# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Normalisation and comparison of server addresses."""

from __future__ import annotations

import ipaddress
import typing as t
from urllib.parse import urlsplit

DEFAULT_PORT = 8200
Endpoint = t.Tuple[str, int]


def url(address: t.Any, port: int = DEFAULT_PORT, keep: bool = True) -> str:
    """Return `address` as a canonical URL, with a port and with brackets around an IPv6 address.

    `address` is a URL or a host, with or without a port. It may contain an IPv6 address without brackets, as
    `https://{{ ansible_host }}:8200` produces. `port` is the default port. If `keep` is false, it also replaces a given
    port.
    """
    scheme, _sign, rest = str(address).strip().rpartition("://")
    parts = urlsplit(f"//{_bracketed(rest, bool(scheme))}")
    host = parts.hostname or ""
    try:
        port = (parts.port if keep else None) or int(port)
    except ValueError:
        return str(address)  # the server rejects it later
    return f"{scheme or 'https'}://{f'[{host}]' if ':' in host else host}:{port}{parts.path.rstrip('/')}"


def listener(address: t.Any, port: int | None = None) -> str:
    """Return the default listen address for a server that is reached at `address`: the wildcard address of the same IP
    family.
    """
    host, found = endpoint(url(address))
    return f"{'[::]' if ':' in host else '0.0.0.0'}:{port or found}"


def _bracketed(text: str, has_scheme: bool) -> str:
    """Add missing brackets around an IPv6 address. If the address had a scheme, a trailing number is the port."""
    authority, slash, path = text.partition("/")
    if authority.count(":") < 2 or "[" in authority:
        return text
    host, _colon, port = authority.rpartition(":")
    if has_scheme and port.isdecimal() and _is_ip(host):
        return f"[{host}]:{port}{slash}{path}"
    return f"[{authority}]{slash}{path}"


def _is_ip(text: str) -> bool:
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return False
    return True


def endpoint(address: str, port: int = DEFAULT_PORT) -> Endpoint:
    """Return the host and port of a URL or `HOST:PORT`.

    The host is normalised: lower case, no brackets, no trailing dot, and IP addresses in short form.
    """
    scheme, _sign, rest = str(address).strip().rpartition("://")
    parts = urlsplit(f"//{_bracketed(rest, bool(scheme))}")
    try:
        port = parts.port or port
    except ValueError:
        port = 0  # the server rejects it later
    host = (parts.hostname or "").rstrip(".").lower()
    if host == "localhost":
        return "127.0.0.1", port
    try:
        return str(ipaddress.ip_address(host)), port
    except ValueError:
        return host, port


def overlap(one: Endpoint, other: Endpoint) -> bool:
    """Return whether two listen addresses would conflict on one machine."""
    if one[1] != other[1]:
        return False
    hosts = {one[0], other[0]}
    return (
        len(hosts) == 1 or bool(hosts & {"", "::"}) or ("0.0.0.0" in hosts and not any(":" in host for host in hosts))
    )


def infer_api_addresses(
    members: t.Mapping[str, tuple[str, str]], urls: t.Iterable[str], ips: t.Callable[[str], set[str]]
) -> dict[str, str]:
    """Map each member to its API address, inferring the addresses that the cluster does not report.

    `members` maps each member to its API address ("" if unknown) and its cluster address. `ips` resolves a host name.

    An unknown address is taken from an entry of `urls` on the same host. Failing that, the member is assumed to use the
    same API port as all the others, or the same offset from its cluster port. Members that remain unknown are left out.
    """
    found = {name: api for name, (api, _cluster) in members.items() if api}
    taken = {endpoint(api) for api in found.values()}
    free = [address for address in urls if endpoint(address) not in taken]
    lost = {name: endpoint(cluster) for name, (api, cluster) in members.items() if not api}
    hosts = {
        host: {host} | ips(host)
        for host in {endpoint(address)[0] for address in free} | {host for host, _port in lost.values()}
    }
    distances = {_port_offset(members[name][1], api) for name, api in found.items()}
    usual = distances.pop() if len(distances) == 1 else 1
    for exactly in (True, False):  # Match by the usual port offset first, because several members may share a machine.
        for name, (host, port) in lost.items():
            there = [address for address in free if hosts[host] & hosts[endpoint(address)[0]]]
            there = [address for address in there if endpoint(address)[1] + usual == port] if exactly else there
            rivals = [other for other, (at, _port) in lost.items() if other not in found and hosts[at] & hosts[host]]
            if name not in found and len(there) == 1 and (exactly or len(rivals) == 1):
                found[name] = there[0]
                free.remove(there[0])
    schemes, ports = (
        {address.split("://")[0] for address in found.values()},
        {endpoint(address)[1] for address in found.values()},
    )
    distances = {_port_offset(members[name][1], address) for name, address in found.items()}
    if len(schemes) == 1 and (len(ports) == 1 or len(distances) == 1):
        taken = {endpoint(address) for address in found.values()}
        for name, (_host, port) in lost.items():
            guess = url(
                f"{min(schemes)}://{members[name][1]}",
                min(ports) if len(ports) == 1 else port - min(distances),
                keep=False,
            )
            if name not in found and endpoint(guess) not in taken:
                found[name] = guess
    return found


def shared_addresses(addresses: t.Iterable[str]) -> set[str]:
    """Return the API addresses that several members report, such as that of their load balancer."""
    given = [address for address in addresses if address]
    endpoints = [endpoint(address) for address in given]
    return {address for address in given if endpoints.count(endpoint(address)) > 1}


def own_api_addresses(
    members: t.Mapping[str, tuple[str, str]], urls: t.Iterable[str], ips: t.Callable[[str], set[str]]
) -> dict[str, str]:
    """Map each member to the API address that leads to it alone. The arguments are those of `infer_api_addresses`.

    An address that several members report counts as unknown. If nothing else reveals the right one, it is assumed to be
    on the port below the member's cluster port, which is the servers' default.
    """
    shared = shared_addresses(api for api, _cluster in members.values())
    balancers = {endpoint(address) for address in shared}
    own = {name: ("" if api in shared else api, cluster) for name, (api, cluster) in members.items()}
    found = infer_api_addresses(own, [address for address in urls if endpoint(address) not in balancers], ips)
    for name, (_api, cluster) in members.items():
        if shared and name not in found:
            found[name] = url(f"{min(shared).partition('://')[0]}://{cluster}", endpoint(cluster)[1] - 1, keep=False)
    return found


def _port_offset(cluster: str, api: str) -> int:
    """Return the offset of a server's cluster port from its API port."""
    return endpoint(cluster)[1] - endpoint(api)[1]
