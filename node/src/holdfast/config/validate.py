# SPDX-License-Identifier: Apache-2.0
"""Checks that involve several settings, and the derivation of default addresses.

This reads files but changes nothing.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import replace

from holdfast.config.tree import Config
from holdfast.hcl import values as v
from holdfast.hcl.errors import ConfigError
from holdfast.http.listener import Listener

LOG_LEVELS = ("trace", "debug", "info", "warn", "error")
_LEVEL_NAMES = {"notice": "info", "warning": "warn", "err": "error", "": "info"}
_FORMATS = {"": "standard", "standard": "standard", "json": "json", "unspecified": "standard"}
TLS_VERSIONS = ("tls12", "tls13")


def validate(config: Config, source: str) -> Config:
    """Validate the configuration, and return it with its derived addresses.

    Raise ConfigError, naming `source` as the file.
    """
    level = _LEVEL_NAMES.get(config.log_level.lower(), config.log_level.lower())
    if level not in LOG_LEVELS:
        raise ConfigError(f"{source}: log_level must be one of {', '.join(LOG_LEVELS)}, not {config.log_level}")
    if config.log_format.lower() not in _FORMATS:
        raise ConfigError(f"{source}: log_format must be standard or json, not {config.log_format}")
    if config.max_lease_ttl < config.default_lease_ttl:
        raise ConfigError(f"{source}: default_lease_ttl must not be greater than max_lease_ttl")
    config = replace(config, log_level=level, log_format=_FORMATS[config.log_format.lower()])
    for listener in config.listeners:
        _check_listener(listener, source)
    _check_seals(config, source)
    return _addresses(config, source)


def _check_seals(config: Config, source: str) -> None:
    """Refuse a seal key inside the data directory, where a copy of the data would include it."""
    for seal in (config.seal, config.old_seal):
        for file in seal.secret_files if seal is not None else ():
            for directory in config.storage.directories:
                if file.resolve().is_relative_to(directory.resolve()):
                    raise ConfigError(
                        f"{source}: the key of the seal, {file}, is in the data directory {directory}, so whoever "
                        "copies the data could decrypt it: keep the key elsewhere"
                    )


def _check_listener(listener: Listener, source: str) -> None:
    name = f'listener "tcp" {v.join_host_port(*listener.address)}'
    if listener.tls_cert_logins:
        for key in ("tls_disable", "tls_disable_client_certs"):
            if getattr(listener, key):
                raise ConfigError(f"{source}: {name}: tls_cert_logins conflicts with {key}; remove one of them")
        if not listener.tls_client_ca_file:
            raise ConfigError(f"{source}: {name}: tls_cert_logins needs tls_client_ca_file, with the clients' CAs")
    if listener.tls_disable:
        return
    lowest, highest = listener.tls_min_version, listener.tls_max_version
    for key, version in (("tls_min_version", lowest), ("tls_max_version", highest)):
        if version not in TLS_VERSIONS:
            raise ConfigError(f"{source}: {name}: {key} must be tls12 or tls13, not {version}")
    if lowest > highest:
        raise ConfigError(f"{source}: {name}: tls_min_version {lowest} is above tls_max_version {highest}")
    for key in ("tls_cert_file", "tls_key_file"):
        path = getattr(listener, key)
        if not path:
            raise ConfigError(f"{source}: {name} needs {key} (or tls_disable = true, for tests only)")
        if not os.access(path, os.R_OK):
            raise ConfigError(f"{source}: {name}: {key} {path} does not exist or is not readable")
    if listener.tls_client_ca_file and not os.access(listener.tls_client_ca_file, os.R_OK):
        raise ConfigError(
            f"{source}: {name}: tls_client_ca_file {listener.tls_client_ca_file} does not exist or is not readable"
        )
    if listener.tls_require_and_verify_client_cert and not listener.tls_client_ca_file:
        raise ConfigError(f"{source}: {name}: tls_require_and_verify_client_cert needs tls_client_ca_file")


def _scheme(listeners: Sequence[Listener], port: int | None) -> str:
    """Return "http" or "https" for an advertised address that was configured without a scheme.

    Port 443 means https. Otherwise the scheme is that of the listener on `port`, or of the first listener.
    """
    listener = next((listener for listener in listeners if listener.address[1] == port), listeners[0])
    return "https" if port == 443 else listener.scheme


def _addresses(config: Config, source: str) -> Config:
    """Derive api_addr from the listener and cluster_addr from api_addr (port + 1), and validate both."""
    listener = config.listeners[0]
    api_addr = config.api_addr
    if not api_addr:
        host, port = listener.address
        if not v.is_unspecified(host):
            api_addr = f"{listener.scheme}://{v.join_host_port(host, port)}"
        elif config.storage.clustered:
            raise ConfigError(f"{source}: api_addr must be set, because the listener binds to all addresses")
    api_host, api_port = "", None
    try:
        if api_addr:
            scheme, api_host, api_port = v.url(api_addr, 8200)
            if v.is_unspecified(api_host):
                raise ValueError(f"{api_host or 'an empty host'} is not an address that others can reach")
            scheme = scheme or _scheme(config.listeners, api_port)
            api_addr = f"{scheme}://{v.join_host_port(api_host, api_port)}"
    except ValueError as error:
        raise ConfigError(f"{source}: api_addr: {error}") from None
    if not config.storage.clustered:
        return replace(config, api_addr=api_addr)
    own_host, own_port = listener.cluster_address
    try:
        if config.cluster_addr:
            _, cluster_host, given = v.url(config.cluster_addr, 8201)
            cluster_port = given or 8201
        elif api_port is None:  # api_addr names a load balancer, or a server on its scheme's default port.
            cluster_host, cluster_port = api_host if v.is_unspecified(own_host) else own_host, own_port
        else:
            cluster_host, cluster_port = api_host, api_port + 1
        if v.is_unspecified(cluster_host):
            raise ValueError(f"{cluster_host or 'an empty host'} is not an address that the other servers can reach")
        if not 0 < cluster_port < 65536:
            raise ValueError(f"port {cluster_port} is out of range")
    except ValueError as error:
        raise ConfigError(f"{source}: cluster_addr: {error}") from None
    return replace(config, api_addr=api_addr, cluster_addr=f"https://{v.join_host_port(cluster_host, cluster_port)}")
