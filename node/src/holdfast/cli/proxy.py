# SPDX-License-Identifier: Apache-2.0
"""Selection of an HTTP proxy from the environment, as bao and vault do it."""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping
from urllib.parse import urlsplit

_PORTS = {"http": 80, "https": 443}


def proxy_for(url: str, environ: Mapping[str, str]) -> str:
    """Return the URL of the proxy for `url`, or "".

    BAO_PROXY_ADDR and BAO_HTTP_PROXY apply to every server. HTTP_PROXY and HTTPS_PROXY do not apply to loopback
    addresses.
    """
    own = (f"{prefix}_{name}" for name in ("PROXY_ADDR", "HTTP_PROXY") for prefix in ("BAO", "VAULT"))
    if found := _first(environ, *own):
        return found
    parts = urlsplit(url)
    host, name = (parts.hostname or "").rstrip("."), f"{parts.scheme}_proxy"
    found = _first(environ, name.upper(), name)
    if not found or _is_here(host):
        return ""
    exceptions = (environ.get("NO_PROXY") or environ.get("no_proxy") or "").lower().replace(",", " ").split()
    port = parts.port or _PORTS[parts.scheme]
    return "" if any(_covers(word, host, port) for word in exceptions) else found


def _first(environ: Mapping[str, str], *names: str) -> str:
    found = next((environ[name] for name in names if environ.get(name)), "")
    return found if not found or "://" in found else f"http://{found}"


def _address(host: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    try:
        return ipaddress.ip_address(host)
    except ValueError:
        return None


def _is_here(host: str) -> bool:
    address = _address(host)
    return host == "localhost" or (address is not None and address.is_loopback)


def _covers(word: str, host: str, port: int) -> bool:
    """Return whether a NO_PROXY entry matches the server.

    An entry is *, an address, a network, a domain with its subdomains, or .domain for the subdomains only.
    """
    address = _address(host)
    if address is not None and "/" in word:
        try:
            return address in ipaddress.ip_network(word, strict=False)
        except ValueError:
            return False
    name, colon, number = word.rpartition(":")
    if colon and number.isdigit() and (name.count(":") == 0 or name.endswith("]")):
        if int(number) != port:
            return False
        word = name
    word = word.strip("[]")
    if word == "*" or word == host or (address is not None and _address(word) == address):
        return True
    return address is None and host.endswith("." + word.removeprefix("*").removeprefix("."))
