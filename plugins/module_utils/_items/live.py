# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Requests to the running cluster, from several threads and across a change of the leader."""

from __future__ import annotations

import contextlib
import threading
import time
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils import _kv
from ansible_collections.holdfast.raft.plugins.module_utils._api import capabilities
from ansible_collections.holdfast.raft.plugins.module_utils._api.client import BulkConnection, Client, error_of
from ansible_collections.holdfast.raft.plugins.module_utils._api.session import Cluster
from ansible_collections.holdfast.raft.plugins.module_utils._errors import ApiError, Forbidden, Unreachable
from ansible_collections.holdfast.raft.plugins.module_utils._items import values

CONNECTIONS = 8
PATIENCE_S = 60.0
PAUSE_S = 0.25
TRANSIENT_STATUSES = (0, 307, 429, 502, 503, 504)  # 0 stands for no response.
# With the status 500.
LOST_LEADERSHIP = ("leader", "active node", "not active", "context canceled", "read-only", "readonly")
T = t.TypeVar("T")


def is_transient(error: ApiError) -> bool:
    """Return whether an error is about the cluster's state, and not about the request."""
    lost_leadership = error.status == 500 and any(map(error.says, LOST_LEADERSHIP))
    return error.status in TRANSIENT_STATUSES or _kv.is_upgrading(error) or lost_leadership


class LiveCluster:
    """The running cluster. Requests raise ApiError, or Unreachable if it has had no leader for a minute."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._local = threading.local()
        self._lock = threading.Lock()

    @property
    def leader(self) -> Client:
        with self._lock:
            return self._cluster.leader()

    def read(self, path: str, query: str = "") -> values.Fields | None:
        """Return the data at `path`, or None if nothing is there."""
        content = self._send("GET", _kv.quoted(path) + query, None)
        if not content:
            return None
        return values.parse(content).get("data") or {}

    def write(self, path: str, body: str | values.Fields) -> None:
        """Write JSON text or fields. The request is repeated if its response is lost."""
        text = body if isinstance(body, str) else values.text(body)
        self._send("PUT", _kv.quoted(path), text.encode())

    def may_update(self, path: str) -> bool | None:
        """Return whether the token may update `path`, or None if the server does not say."""
        try:
            content = self._send("PUT", "sys/capabilities-self", values.text({"paths": [path]}).encode())
        except Forbidden:
            return None
        denied = capabilities.missing(values.parse(content)["data"], path, capabilities.UPDATE)
        return None if denied is None else not denied

    def each(self, items: t.Sequence[T], work: t.Callable[[T], None], progress: t.Callable[[int], None]) -> None:
        """Call `work` for all items in parallel, and `progress` with the number that are begun.

        The first error ends it.
        """
        pending = enumerate(items)
        errors: list[Exception] = []

        def run() -> None:
            try:
                for number, item in pending:
                    if errors:
                        break
                    progress(number)
                    work(item)
            except Exception as exc:
                errors.append(exc)
            finally:
                self._disconnect()

        threads = [threading.Thread(target=run, daemon=True) for _item in items[:CONNECTIONS]]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        if errors:
            raise errors[0]

    def _send(self, method: str, target: str, body: bytes | None) -> bytes:
        deadline = time.monotonic() + PATIENCE_S
        while True:
            status = 0
            content = b""
            with contextlib.suppress(Unreachable):
                if not hasattr(self._local, "connection"):
                    self._local.connection = BulkConnection(self.leader.url, self._cluster.settings)
                status, content = self._local.connection.request(method, target, body)
            if status in (200, 204):
                return content
            if status == 404 and method == "GET":
                return b""
            error = error_of(status, target, content)
            if not is_transient(error) or time.monotonic() >= deadline:
                if status:
                    raise error
                raise Unreachable(f"no leader answers the request for {target}")
            self._disconnect()
            time.sleep(PAUSE_S)

    def _disconnect(self) -> None:
        if connection := vars(self._local).pop("connection", None):
            connection.close()
