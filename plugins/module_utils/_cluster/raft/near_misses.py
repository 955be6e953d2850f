# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Names that are no node ID, but plainly mean a member. This module does no I/O."""

from __future__ import annotations

import re
import typing as t
from urllib.parse import urlsplit

from ..._base.address import is_ip
from ..models import ClusterView, Server

# Whitespace, punctuation of lists, an escaped line break, and the invisible characters of copied text.
SEPARATORS = re.compile(r"""\\[nrt]|[\s,;|'"()\[\]{}\ufeff\u200b]""")


def describe_near_misses(view: ClusterView, names: t.Sequence[str]) -> list[str]:
    """Return an error for each name of a removal that means a member which stays."""
    staying = [server for server in view.servers if server.node_id not in names]
    errors = []
    for name in dict.fromkeys(names):
        if view.get(name):
            continue
        words = [word for word in (name, *SEPARATORS.split(name)) if word]
        meant_ids = [server.node_id for server in staying if any(_means(word.lower(), server) for word in words)]
        if meant_ids:
            errors.append(
                f"{name!r} is no member. It seems to mean {', '.join(meant_ids)}. Give each member's exact node ID "
                "as one item of node_ids, and leave out servers that are gone"
            )
    return errors


def _means(word: str, server: Server) -> bool:
    """Return whether a word in lower case is a server's node ID or address.

    A host name alone means no member, because it may be the ID of one that a new server on that host has replaced.
    """
    node_id = server.node_id.lower()
    if _is_same_host(word, node_id):
        return True
    host, port = _host_and_port(word)
    if port is None and not is_ip(host):
        return False
    for address in filter(None, (server.address, server.api_address)):
        server_host, server_port = _host_and_port(address)
        if _is_same_host(host, server_host) and port in (None, server_port):
            return True
    return False


def _is_same_host(first: str, second: str) -> bool:
    """Return whether two names are equal, apart from a domain that only one of them has."""
    short, long = sorted((first, second), key=len)
    return short == long or (long.startswith(f"{short}.") and not long[-1].isdigit())


def _host_and_port(address: str) -> tuple[str, int | None]:
    try:
        parts = urlsplit(address if "://" in address else f"//{address}")
        return parts.hostname or address, parts.port
    except ValueError:
        return address, None
