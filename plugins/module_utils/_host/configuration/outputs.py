# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The settings that make a server write outside its storage and its audit logs. No I/O."""

from __future__ import annotations

import enum
import typing as t

from ..._base import hcl
from ..._base.products import HOLDFAST, OPENBAO, VAULT, Product
from .config_file import ConfigFile

DEFAULT_SOCKET = "/run/vault.sock"


class Use(enum.Enum):
    """The way in which a server uses a path."""

    FILE = enum.auto()  # It opens the file at its start.
    SOCKET = enum.auto()  # It replaces the file at its start.
    CACHE = enum.auto()  # It creates the directory at its start.
    SCRATCH = enum.auto()  # It starts without the directory, and needs it later.


class Output(t.NamedTuple):
    """A path that a server writes to, and the name of its setting. It gives a socket to `user` and `group`, if set."""

    setting: str
    path: str
    use: Use
    user: str = ""
    group: str = ""


def outputs_of(configuration: ConfigFile, kind: Product) -> list[Output]:
    """Return the paths in a configuration that this product writes to. Leave out the settings that it ignores."""
    outputs = [*_of_settings(configuration, kind), *_of_listeners(configuration, kind)]
    return [output for output in outputs if output.path]


def _of_settings(configuration: ConfigFile, kind: Product) -> list[Output]:
    items = configuration.items
    settings = {"pid_file": Use.FILE}
    if kind != HOLDFAST:
        settings["log_file"] = Use.FILE
    if kind == VAULT:
        settings["plugin_tmpdir"] = Use.SCRATCH
    if kind == VAULT and hcl.is_true(items, "enable_post_unseal_trace"):
        settings["post_unseal_trace_directory"] = Use.SCRATCH
    return [Output(name, hcl.value_of(items, name), use) for name, use in settings.items()]


def _of_listeners(configuration: ConfigFile, kind: Product) -> t.Iterator[Output]:
    for listener in configuration.all_listeners:
        values = listener.values
        address = values.get("address") or DEFAULT_SOCKET
        is_abstract = address.startswith("@")
        if kind != HOLDFAST and listener.kind == "unix" and not is_abstract:
            user, group, mode = (values.get(f"socket_{name}", "") for name in ("user", "group", "mode"))
            owner = (user, group) if user and group and mode else ()
            yield Output("unix listener", address, Use.SOCKET, *owner)
        if kind == OPENBAO and not values.get("tls_cert_file") and not listener.is_true("tls_disable"):
            yield Output("tls_acme_cache_path", values.get("tls_acme_cache_path", ""), Use.CACHE)
