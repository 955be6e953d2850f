# SPDX-License-Identifier: Apache-2.0
"""Selection of an HTTP proxy from the environment variables that bao and vault read."""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping
from urllib.parse import urlsplit

_PORTS = {"http": 80, "https": 443}
_LOOPBACK = ("localhost", "127.0.0.0/8", "::1")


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
    if not found:
        return ""
    exceptions = (environ.get("NO_PROXY") or environ.get("no_proxy") or "").replace(",", " ").split()
    address = f"[{host}]" if ":" in host else host
    address += f":{parts.port or _PORTS[parts.scheme]}"
    return "" if any(_covers(entry, host, address) for entry in (*_LOOPBACK, *exceptions)) else found


def _first(environ: Mapping[str, str], *names: str) -> str:
    found = next((environ[name] for name in names if environ.get(name)), "")
    return found if not found or "://" in found else f"http://{found}"


def _covers(entry: str, host: str, address: str) -> bool:
    """Return whether an entry of NO_PROXY matches the server. The library knows no networks, and no *.domain."""
    from urllib import request  # Most commands have no proxy, and start faster without it.

    try:
        return ipaddress.ip_address(host) in ipaddress.ip_network(entry, strict=False)
    except ValueError:
        proxies = {"no": entry.removeprefix("*.")}
        return bool(request.proxy_bypass_environment(address, proxies))  # type: ignore[attr-defined]
