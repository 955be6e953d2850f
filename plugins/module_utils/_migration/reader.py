# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of a running cluster from the controller."""

from __future__ import annotations

import dataclasses
import json
import threading
import time

from ansible_collections.holdfast.raft.plugins.module_utils._api.client import BulkConnection, Client
from ansible_collections.holdfast.raft.plugins.module_utils._api.session import read_node
from ansible_collections.holdfast.raft.plugins.module_utils._migration.source import RATE_LIMIT_WAIT_S, Json, Source


class Reader(Source):
    """A context manager that reads from the leader."""

    def __init__(self, leader: Client) -> None:
        node = read_node(leader)
        super().__init__(leader.url, node.product, node.version, node.clock_offset or 0)
        self.leader = leader
        self._local = threading.local()
        self._connections: list[BulkConnection] = []

    def __enter__(self) -> Reader:
        return self

    def __exit__(self, *_error: object) -> None:
        self._pool.shutdown()
        for connection in self._connections:
            connection.close()

    def _send(self, target: str, body: Json | None) -> bytes:
        if not hasattr(self._local, "connection"):
            self._local.connection = BulkConnection(self.leader.url, self.leader.settings)
            self._connections.append(self._local.connection)
        if body is None:
            status, content = self._local.connection.request("GET", target, None)
        else:
            status, content = self._local.connection.request("PUT", target, json.dumps(body).encode())
        if status in (200, 204):
            return bytes(content)
        settings = dataclasses.replace(self.leader.settings, deadline=time.monotonic() + RATE_LIMIT_WAIT_S)
        client = Client(self.leader.url, settings)
        if body is not None:
            return json.dumps({"data": client.put(target, body).data}).encode()
        chunks: list[bytes] = []
        client.download(target, chunks.append)
        return b"".join(chunks)
