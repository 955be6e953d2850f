# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Normalisation and comparison of server addresses."""

from __future__ import annotations

import ipaddress
import typing as t
from urllib.parse import urlsplit

DEFAULT_PORT = 8200
SCHEME_PORTS = {"https": 443, "http": 80}
DEFAULT_ADDRESS = "127.0.0.1:8200"  # of a listener
LOOPBACK_FOR_WILDCARD = {"0.0.0.0": "127.0.0.1", "::": "::1", "": "127.0.0.1"}
Endpoint = tuple[str, int]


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
        explicit_port = parts.port if keep else None
        port = explicit_port or int(port)
    except ValueError:
        return str(address)  # the server rejects it later
    if ":" in host:
        host = f"[{host}]"
    scheme = scheme or "https"
    path = parts.path.rstrip("/")
    return f"{scheme}://{host}:{port}{path}"


def listener(address: t.Any, port: int | None = None) -> str:
    """Return the default listen address for a server at `address`: the wildcard address of the same IP family."""
    host, api_port = endpoint(url(address))
    wildcard = "[::]" if ":" in host else "0.0.0.0"
    return f"{wildcard}:{port or api_port}"


def _bracketed(text: str, has_scheme: bool) -> str:
    """Add missing brackets around an IPv6 address. If the address had a scheme, a trailing number is the port."""
    authority, slash, path = text.partition("/")
    if authority.count(":") < 2 or "[" in authority:
        return text
    host, _colon, port = authority.rpartition(":")
    if has_scheme and port.isdecimal() and is_ip(host):
        return f"[{host}]:{port}{slash}{path}"
    return f"[{authority}]{slash}{path}"


def is_ip(text: str) -> bool:
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return False
    return True


def port_of(address: str) -> int:
    """Return the port of `HOST:PORT`, or 0. The host may be a template that only the server can resolve."""
    port = address.rpartition(":")[2]
    return int(port) if port.isdecimal() else 0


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


def is_same_address(configured: str, stored: str) -> bool:
    """Return whether a cluster_addr is the one that Raft has stored. An address without a port matches any port."""
    host, port = endpoint(stored)
    return endpoint(configured, port) == (host, port)


def url_key(address: str) -> tuple[str, Endpoint, str]:
    """Return a value that is equal for all spellings of a URL. A missing port is that of the scheme, as for clients."""
    scheme, _sign, rest = address.strip().rpartition("://")
    scheme = scheme.lower()
    _authority, _slash, path = rest.partition("/")
    try:
        return scheme, endpoint(address, SCHEME_PORTS.get(scheme, DEFAULT_PORT)), path.rstrip("/")
    except ValueError:  # A server can advertise any text.
        return scheme, (rest, 0), ""


def is_same_url(first: str, second: str) -> bool:
    return url_key(first) == url_key(second)


def have_common_url(first: t.Iterable[str], second: t.Iterable[str]) -> bool:
    return not set(map(url_key, first)).isdisjoint(map(url_key, second))


def spelled_as(address: str, known_urls: t.Sequence[str]) -> str:
    """Return a URL in the spelling that it has in `known_urls`, if it is among them, and without a trailing slash.

    URLs from servers and records pass through this where they enter, so that later code can compare strings.
    """
    if address not in known_urls:
        address = next((known for known in known_urls if is_same_url(known, address)), address)
    return address.rstrip("/")


def local_endpoint(listen: str) -> Endpoint:
    """Return the host and port at which a machine reaches its own listen address."""
    host, port = endpoint(listen)
    return LOOPBACK_FOR_WILDCARD.get(host, host), port


def covers(names: t.Iterable[str], host: str) -> bool:
    """Return whether a certificate with these subject alternative names is valid for a host name or an IP address."""
    if is_ip(host):
        return ipaddress.ip_address(host) in [ipaddress.ip_address(name) for name in names if is_ip(name)]
    host = host.lower().rstrip(".")
    wildcard = f"*.{host.partition('.')[2]}"
    return any(name.lower().rstrip(".") in (host, wildcard) for name in names)


def shared_name(certificates: t.Sequence[t.Sequence[str]]) -> str:
    """Return a host name for which all these lists of subject alternative names are valid, or ""."""
    candidates = [name for names in certificates for name in names if not is_ip(name) and "*" not in name]
    for name in sorted(candidates, key=lambda name: name != "localhost"):
        if all(covers(names, name) for names in certificates):
            return name
    return ""


def host_of(address: str) -> str:
    """Return the host of a URL or `HOST:PORT`, as a client looks for it in a certificate."""
    return urlsplit(url(address)).hostname or ""


def overlap(first: Endpoint, second: Endpoint) -> bool:
    """Return whether two listen addresses would conflict on one machine."""
    if first[1] != second[1]:
        return False
    hosts = {first[0], second[0]}
    if len(hosts) == 1 or "" in hosts or "::" in hosts:
        return True
    has_ipv6 = any(":" in host for host in hosts)
    return "0.0.0.0" in hosts and not has_ipv6


def infer_api_addresses(
    members: t.Mapping[str, tuple[str, str]], urls: t.Iterable[str], ips: t.Callable[[str], set[str]]
) -> dict[str, str]:
    """Map each member to its API address, inferring the addresses that the cluster does not report.

    `members` maps each member to its API address ("" if unknown) and its cluster address. `ips` resolves a host name.

    An unknown address is taken from an entry of `urls` on the same host. Failing that, the member is assumed to use the
    same API port as all the others, or the same offset from its cluster port. Members that remain unknown are left out.
    """
    addresses = {name: api for name, (api, _cluster) in members.items() if api}
    addresses.update(_match_by_host(members, addresses, urls, ips))
    addresses.update(_guess_by_port(members, addresses))
    return addresses


def _match_by_host(
    members: t.Mapping[str, tuple[str, str]],
    known: t.Mapping[str, str],
    urls: t.Iterable[str],
    ips: t.Callable[[str], set[str]],
) -> dict[str, str]:
    """Map each member without a `known` API address to the entry of `urls` on its host, if that is unambiguous."""
    taken = {endpoint(api) for api in known.values()}
    free_urls = [address for address in urls if endpoint(address) not in taken]
    unmatched = {name: endpoint(cluster) for name, (_api, cluster) in members.items() if name not in known}
    hosts = {endpoint(address)[0] for address in free_urls}
    hosts.update(host for host, _port in unmatched.values())
    aliases = {host: {host} | ips(host) for host in hosts}
    offsets = {_port_offset(members[name][1], api) for name, api in known.items()}
    usual_offset = offsets.pop() if len(offsets) == 1 else 1

    matches = {}
    # Match by the usual port offset first, because several members may share a machine.
    for by_offset in (True, False):
        for name, (host, port) in list(unmatched.items()):
            candidates = [address for address in free_urls if aliases[host] & aliases[endpoint(address)[0]]]
            if by_offset:
                candidates = [address for address in candidates if endpoint(address)[1] + usual_offset == port]
            on_same_machine = [peer for peer, _port in unmatched.values() if aliases[peer] & aliases[host]]
            if len(candidates) == 1 and (by_offset or len(on_same_machine) == 1):
                matches[name] = candidates[0]
                free_urls.remove(candidates[0])
                del unmatched[name]
    return matches


def _guess_by_port(members: t.Mapping[str, tuple[str, str]], known: t.Mapping[str, str]) -> dict[str, str]:
    """Guess the other members' API addresses, if all `known` ones share a scheme, and a port or a port offset."""
    schemes = {address.split("://")[0] for address in known.values()}
    taken = {endpoint(address) for address in known.values()}
    ports = {port for _host, port in taken}
    offsets = {_port_offset(members[name][1], address) for name, address in known.items()}
    if len(schemes) != 1 or (len(ports) != 1 and len(offsets) != 1):
        return {}

    guesses = {}
    for name, (_api, cluster) in members.items():
        if name in known:
            continue
        if len(ports) == 1:
            port = min(ports)
        else:
            port = endpoint(cluster)[1] - min(offsets)
        guess = url(f"{min(schemes)}://{cluster}", port, keep=False)
        if endpoint(guess) not in taken:
            guesses[name] = guess
    return guesses


def shared_addresses(addresses: t.Iterable[str]) -> set[str]:
    """Return the API addresses that several members report, such as that of their load balancer."""
    reported = [address for address in addresses if address]
    endpoints = [endpoint(address) for address in reported]
    return {address for address in reported if endpoints.count(endpoint(address)) > 1}


def own_api_addresses(
    members: t.Mapping[str, tuple[str, str]], urls: t.Iterable[str], ips: t.Callable[[str], set[str]]
) -> dict[str, str]:
    """Map each member to the API address that leads to it alone. The arguments are those of `infer_api_addresses`.

    An address that several members report counts as unknown. If nothing else reveals the right one, it is assumed to be
    on the port below the member's cluster port, which is the servers' default.
    """
    shared = shared_addresses(api for api, _cluster in members.values())
    balancers = {endpoint(address) for address in shared}
    without_shared = dict(members)
    for name, (api, cluster) in members.items():
        if api in shared:
            without_shared[name] = ("", cluster)
    direct_urls = [address for address in urls if endpoint(address) not in balancers]
    addresses = infer_api_addresses(without_shared, direct_urls, ips)
    for name, (_api, cluster) in members.items():
        if shared and name not in addresses:
            scheme = min(shared).partition("://")[0]
            _host, cluster_port = endpoint(cluster)
            addresses[name] = url(f"{scheme}://{cluster}", cluster_port - 1, keep=False)
    return addresses


def _port_offset(cluster: str, api: str) -> int:
    """Return the offset of a server's cluster port from its API port."""
    return endpoint(cluster)[1] - endpoint(api)[1]
