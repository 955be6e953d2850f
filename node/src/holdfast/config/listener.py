# SPDX-License-Identifier: Apache-2.0
"""Parsing of `listener "tcp"` blocks."""

from __future__ import annotations

import ipaddress
import re
import socket
from dataclasses import replace
from typing import Any

from holdfast.config import telemetry, unsupported
from holdfast.hcl import values as v
from holdfast.hcl.block import Block, as_blocks
from holdfast.hcl.errors import ConfigError
from holdfast.hcl.read import Reader, scalars
from holdfast.http.budget import BODIES_LIMIT
from holdfast.http.headers import STRICT_TRANSPORT, Custom
from holdfast.http.listener import JSON_MEMORY, JSON_STRINGS, Listener
from holdfast.http.message import Headers
from holdfast.http.proxies import Network, Proxies
from holdfast.http.tls import cipher_names


def _version(value: Any) -> str:
    if not (text := v.string(value)):
        raise ValueError("tls12 or tls13 is expected")
    return text


_KEYS: dict[str, Reader] = {
    "address": v.string,
    "cluster_address": v.string,
    "tls_disable": v.boolean,
    "tls_cert_file": v.string,
    "tls_key_file": v.string,
    "tls_min_version": _version,
    "tls_max_version": _version,
    "tls_cipher_suites": lambda value: cipher_names(v.string(value)),
    "tls_client_ca_file": v.string,
    "tls_require_and_verify_client_cert": v.boolean,
    "tls_disable_client_certs": v.boolean,
    "tls_cert_logins": v.boolean,
    "max_request_size": v.integer,
    "max_request_json_memory": lambda value: v.integer(value) or JSON_MEMORY,
    "max_request_json_strings": lambda value: v.integer(value) or JSON_STRINGS,
    "max_request_duration": v.duration,
    "http_read_timeout": v.duration,
    "http_read_header_timeout": v.duration,
    "http_write_timeout": v.duration,
    "http_idle_timeout": v.duration,
    "disable_unauthed_generate_root_endpoints": v.boolean,
    "disable_unauthed_rekey_endpoints": v.boolean,
}
_FORWARDED_FOR = "x_forwarded_for_"
_STATUS = re.compile(r"default|[1-5]xx|[1-5]\d\d")
_HEADER_NAME = re.compile(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+")
_HEADER_VALUE = re.compile(r"[\t\x20-\x7e\x80-\xff]*")


def parse(label: str, block: Block, warnings: list[str], **defaults: Any) -> Listener:
    """Parse a listener block, with `defaults` from the top level. Raise ConfigError if it is invalid."""
    if label != "tcp":
        raise ConfigError(f'{block.where()}: listener "{label}" is not supported, use "tcp"')
    known = {*_KEYS, *_PROXIES, "custom_response_headers", "telemetry"}
    block.fold([*known, *unsupported.LISTENER])
    unsupported.check(block, known, unsupported.LISTENER, 'listener "tcp"', warnings)
    metrics = telemetry.listener_settings(block, warnings)
    # As in OpenBao, 0 selects the default. It never means "none" or "no limit".
    found = defaults | {key: value for key, value in scalars(block, _KEYS).items() if value or not _is_number(value)}
    if found.get("max_request_size", 0) < 0:
        found["max_request_size"] = BODIES_LIMIT
        warnings.append(
            f"{block.where('max_request_size')}: max_request_size cannot be unlimited; the limit is {BODIES_LIMIT} "
            "bytes"
        )
    if found.get("tls_cipher_suites") == "" and block["tls_cipher_suites"]:
        found["tls_min_version"] = "tls13"  # Only TLS 1.3 suites are listed, which OpenSSL always offers.
    elif found.get("tls_max_version") == "tls12":
        found.setdefault("tls_min_version", "tls12")
    addresses: dict[str, tuple[str, int]] = {}
    for key, port in (("address", 8200), ("cluster_address", None)):
        if key in found:
            try:
                addresses[key] = v.host_port(found.pop(key), port)
            except ValueError as error:
                raise ConfigError(f"{block.where(key)}: {key}: {error}") from None
    host, port = addresses.setdefault("address", ("127.0.0.1", 8200))
    cluster_host, cluster_port = addresses.get("cluster_address", (host, port + 1 if port else 0))
    if cluster_host in ("", "::"):  # The cluster port binds exactly the addresses that it is given.
        cluster_host = "" if socket.has_dualstack_ipv6() else "0.0.0.0"  # noqa: S104
    addresses["cluster_address"] = cluster_host, cluster_port
    settings: dict[str, Any] = found | addresses | metrics
    return replace(
        Listener(),
        **settings,
        custom_response_headers=_custom_headers(block, warnings),
        proxies=_proxies(block),
    )


def _is_number(value: Any) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool)


def _addresses(value: Any) -> tuple[Network, ...]:
    """Parse addresses and networks from a list or a comma-separated string. Ports are ignored."""
    parts = value if isinstance(value, list) else v.string(value).split(",")
    found = []
    for part in parts:
        text = v.string(part).strip()
        try:
            found.append(ipaddress.ip_network(text, strict=False))
        except ValueError:
            try:
                found.append(ipaddress.ip_network(v.host_port(text, 0)[0]))
            except ValueError:
                raise ValueError("addresses or networks such as 10.0.0.0/8 are expected") from None
    return tuple(found)


_PROXIES: dict[str, Reader] = {
    _FORWARDED_FOR + "authorized_addrs": _addresses,
    _FORWARDED_FOR + "hop_skips": v.natural,
    _FORWARDED_FOR + "reject_not_present": v.boolean,
    _FORWARDED_FOR + "reject_not_authorized": v.boolean,
}


def _proxies(block: Block) -> Proxies | None:
    """Parse a listener's `x_forwarded_for_*` settings, or return None if no proxy address is authorized.

    Raise ConfigError if one is enabled without `x_forwarded_for_authorized_addrs`. OpenBao ignores it in that case.
    """
    found = {key.removeprefix(_FORWARDED_FOR): value for key, value in scalars(block, _PROXIES).items()}
    authorized = found.pop("authorized_addrs", ())
    if authorized:
        return Proxies(authorized, **found)
    for key, value in found.items():
        if value:
            name = _FORWARDED_FOR + key
            raise ConfigError(f"{block.where(name)}: {name} needs {_FORWARDED_FOR}authorized_addrs")
    return None


def _custom_headers(block: Block, warnings: list[str]) -> Custom:
    found: dict[str, Headers] = {}
    for statuses in as_blocks(block, "custom_response_headers"):
        for status in statuses:
            if not _STATUS.fullmatch(status):
                raise ConfigError(
                    f'{statuses.where(status)}: custom_response_headers: "{status}" is not a status; write default, '
                    "4xx or 404"
                )
            for headers in as_blocks(statuses, status):
                found[status] = tuple(_headers(headers, warnings))
    if found:
        default = dict((STRICT_TRANSPORT,)) | dict(found.get("default", ()))
        found["default"] = tuple(default.items())
    return found


def _headers(block: Block, warnings: list[str]) -> Headers:
    found = []
    for name, values in block.items():
        where = f"{block.where(name)}: custom_response_headers"
        if not isinstance(values, list) or any(not isinstance(value, str) for value in values):
            raise ConfigError(f"{where}: {name} needs a list of strings")
        text = "; ".join(value.strip() for value in values if value.strip())
        if not _HEADER_NAME.fullmatch(name) or not _HEADER_VALUE.fullmatch(text):
            raise ConfigError(
                f"{where}: {name} is not a header that can be sent: its name or value has an invalid character"
            )
        if name.lower().startswith("x-vault-") or not text:
            why = "is reserved" if text else "is empty"
            warnings.append(f"{where}: {name} {why} and is left out")
        else:
            found.append((name.lower().encode("ascii"), text.encode("latin-1")))
    return tuple(found)
