# SPDX-License-Identifier: Apache-2.0
"""Parsers for single configuration values: durations, booleans, numbers and addresses. Each raises ValueError."""

from __future__ import annotations

import ipaddress
from typing import Any
from urllib.parse import urlsplit

from holdfast import durations
from holdfast.hcl.template import expand

_TRUE = {"true", "1", "t", "yes"}
_FALSE = {"false", "0", "f", "no"}


def duration(value: Any) -> float:
    """Return a non-negative duration in seconds. See durations.py for the accepted forms."""
    try:
        seconds = durations.parse(value)
    except ValueError:
        seconds = -1.0
    if value in ("", None) or seconds < 0:
        raise ValueError("a duration such as 30s, 5m or 1h is expected")
    return seconds


def boolean(value: Any) -> bool:
    """Return a boolean. As in OpenBao, "true", "false", 1 and 0 are accepted too."""
    if isinstance(value, bool):
        return value
    text = str(value).strip().lower()
    if text in _TRUE:
        return True
    if text in _FALSE:
        return False
    raise ValueError("true or false is expected")


def integer(value: Any) -> int:
    """Return an integer. A string is accepted, as are forms that programs write into JSON, such as 2.0 and 1e3."""
    if isinstance(value, float) and value.is_integer():
        return int(value)
    if isinstance(value, bool) or not isinstance(value, int | str):
        raise ValueError("a whole number is expected")
    try:
        return int(value)
    except ValueError:
        raise ValueError("a whole number is expected") from None


def natural(value: Any) -> int:
    """Parse a configuration value as a non-negative integer. Raise ValueError if it is not one."""
    number = integer(value)
    if number < 0:
        raise ValueError("the number must not be negative")
    return number


def string(value: Any) -> str:
    """Return a configuration value as a string, converting a number. Raise ValueError for any other type."""
    if isinstance(value, str):
        return value
    if isinstance(value, int | float) and not isinstance(value, bool):
        return str(value)
    raise ValueError("a string is expected")


def host_port(value: str, default_port: int | None = None) -> tuple[str, int]:
    """Parse "host:port" or "[ipv6]:port", after expanding templates (hcl/template.py).

    An address without a port gets `default_port`. ":port" means all addresses, and gives an empty host.
    """
    text = expand(value.strip())
    try:
        parts = urlsplit("//" + text)
        port = parts.port
    except ValueError:
        raise ValueError("an address such as 10.0.0.1:8200 is expected") from None
    if not (parts.hostname or text[:1] == ":") or parts.path or parts.query or "@" in parts.netloc:
        raise ValueError("an address such as 10.0.0.1:8200 is expected")
    if port is None:
        if default_port is None:
            raise ValueError("the port is missing from the address; write it as in 10.0.0.1:8200")
        port = default_port
    return parts.hostname or "", port


def join_host_port(host: str, port: int | None) -> str:
    """Join a host and a port, with brackets around an IPv6 address."""
    shown = f"[{host}]" if ":" in host else host
    return shown if port is None else f"{shown}:{port}"


def url(value: str, default_port: int) -> tuple[str, str, int | None]:
    """Return the scheme, host and port of an advertised address such as https://10.0.0.1:8200.

    For "host:port", the scheme is "". A bare host gets `default_port`. A URL without a port gives None, which means its
    scheme's port.
    """
    text = expand(value.strip())
    scheme, separator, rest = text.partition("://")
    if not separator:
        host, port = host_port(text.rstrip("/"), default_port)
        return "", host, port
    if scheme.lower() not in ("http", "https"):
        raise ValueError("the address must begin with https:// or http://")
    rest = rest.rstrip("/")
    if "/" in rest:
        raise ValueError(
            "the address must end after its port, because redirects append the path of the client's request"
        )
    host, port = host_port(rest, 0)
    return scheme.lower(), host, port or None


def is_unspecified(host: str) -> bool:
    """Return True for 0.0.0.0, :: and "", which no client can connect to."""
    if not host:
        return True
    try:
        return ipaddress.ip_address(host).is_unspecified
    except ValueError:
        return False
