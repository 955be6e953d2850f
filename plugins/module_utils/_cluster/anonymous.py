# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Probes of addresses that are not trusted yet. They send no token, and accept any certificate."""

from __future__ import annotations

import dataclasses
import typing as t

from .._base.connections import REFUSED
from .._base.errors import ApiError, NoConnection, ProxyError, RaftError
from .._base.products import HOLDFAST, kind_of, version_of
from .._http.client import Client, Settings
from .models import Node
from .session import read_nodes
from .workers import for_each

NO_STORE = "a program that is no secret store"
PROBE_TIMEOUT_S = 5.0  # timeout in seconds for a request that only identifies a server


def cut_off(urls: t.Sequence[str], settings: Settings) -> dict[str, str]:
    """Map each URL that this machine cannot reach to the reason. A refused connection counts as reachable."""
    anonymous = _probe_settings(urls, settings)

    def ask(url: str) -> str:
        try:
            Client(url, anonymous).get("sys/seal-status")
        except ProxyError:
            raise
        except NoConnection as exc:
            return "" if exc.port_state in REFUSED else exc.reason
        except RaftError:
            return ""
        return ""

    return {url: reason for url, reason in zip(urls, for_each(urls, ask)) if reason}


def _probe_settings(urls: t.Sequence[str], settings: Settings) -> Settings:
    """Return settings for an anonymous probe. Any certificate is accepted, because the request contains no secret."""
    return dataclasses.replace(
        settings,
        token=None,
        ca_cert=None,
        ca_path=None,
        validate_certs=False,
        user_urls=tuple(urls),
        timeout=min(settings.timeout, PROBE_TIMEOUT_S),
    )


def probe_nodes(urls: t.Sequence[str], settings: Settings) -> list[Node]:
    """Query the status of the servers without a token, and without verifying their certificates."""
    return read_nodes(urls, _probe_settings(urls, settings))


def find_other_programs(
    urls: t.Sequence[str], settings: Settings, nodes: t.Mapping[str, Node], wanted: str = HOLDFAST.name
) -> dict[str, str]:
    """Map each URL at which a program other than the product `wanted` responds to that program's description.

    `nodes` holds the server statuses that are already known, by URL.
    """
    programs = {url: f"{node.product} {node.version}" for url, node in nodes.items() if node.reachable and node.product}
    anonymous = _probe_settings(urls, settings)

    def identify(url: str) -> str:
        try:
            seal = Client(url, anonymous).get("sys/seal-status").body
        except ApiError as exc:
            return "" if exc.status >= 500 else NO_STORE  # a load balancer may have no backend yet
        except RaftError:
            return ""
        kind = kind_of(seal)
        return f"{kind.name} {version_of(seal)}" if kind else NO_STORE

    silent_urls = {url for url, node in nodes.items() if node.silent}
    unknown_urls = [url for url in urls if url not in programs and url not in silent_urls]
    programs.update(zip(unknown_urls, for_each(unknown_urls, identify)))
    return {url: program for url, program in programs.items() if program and not program.startswith(f"{wanted} ")}
