# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of a running cluster from the controller."""

from __future__ import annotations

import contextlib
import dataclasses

from ..._base.errors import Unreachable
from ..._http.bulk.connection import Connection
from ..._http.client import Client
from ..lists import Lists
from ..session import Cluster, read_node
from .source import Source


class Reader(Source):
    """A context manager that reads from the leader."""

    def __init__(self, leader: Client) -> None:
        # Only the root namespace serves the server's state.
        node = read_node(Client(leader.url, dataclasses.replace(leader.settings, namespace=None)))
        super().__init__(leader.url, node.product, node.version, node.clock_offset or 0)
        self.leader = leader
        self.lists = Lists(leader)

    def __enter__(self) -> Reader:
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()

    def keys(self, path: str) -> list[str]:
        """Return the names in a folder. Raise IncompleteList if a policy of the token may hide some."""
        names = super().keys(path)
        self.lists.check(path, names)
        return names

    def _connect(self, after_outage: bool) -> Connection:
        if after_outage:
            with contextlib.suppress(Unreachable):  # The request then reports its own error.
                self.leader = Cluster([self.leader.url], self.leader.settings).leader()
        return self.leader.bulk_connection()
