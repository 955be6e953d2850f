# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Requests to the running cluster, across a change of the leader."""

from __future__ import annotations

import contextlib
import threading
import typing as t

from ..._base import kv, server_texts
from ..._base.errors import ApiError, Forbidden, NotFound
from ..._cluster import capabilities
from ..._cluster.session import Cluster
from ..._http.bulk.connection import Connection
from ..._http.bulk.meter import Meter
from ..._http.bulk.reader import BulkReader
from ..._http.client import Client
from . import values

OUTAGE_WAIT_S = 60.0
MIN_NAMES_TO_LIST = 20


class LiveCluster(BulkReader):
    """The running cluster. Requests raise ApiError, or Unreachable if it has had no leader for a minute."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster.urls[0], values.parse, OUTAGE_WAIT_S)
        self._cluster = cluster
        self._lock = threading.Lock()

    @property
    def leader(self) -> Client:
        with self._lock:
            return self._cluster.leader()

    def _connect(self, after_outage: bool) -> Connection:
        with self._lock:
            leader = self._cluster.leader(confirm=after_outage)
        self._url = leader.url
        return leader.bulk_connection()

    def read(self, path: str, query: str = "") -> values.Fields | None:
        """Return the data at `path`, or None if nothing is there."""
        try:
            return dict(self.get(path, query))
        except NotFound as exc:
            lacks_path = exc.says(*server_texts.NO_SUCH_PATH) and not exc.says(server_texts.PLUGIN_NOT_LOADED)
            if exc.errors and not lacks_path:
                raise
            return None

    def absent(self, paths: t.Iterable[str]) -> set[str]:
        """Return those of many paths that their folders do not list. The others must be read one by one.

        Only a root token's lists count, because a policy can shorten a list.
        """
        folders = kv.by_folder(paths)
        large_folders = [folder for folder, names in folders.items() if len(names) >= MIN_NAMES_TO_LIST]
        absent: set[str] = set()

        def compare(folder: str) -> None:
            if kv.is_normal(folder, folders[folder]):
                listed = set(self.keys(folder))
                absent.update([folder + name for name in folders[folder] if name not in listed])

        with contextlib.suppress(ApiError):
            if large_folders and "root" in self.get("auth/token/lookup-self")["policies"]:
                self.each(compare, large_folders, Meter("Listing folders", len(large_folders)))
        return absent

    def write(self, path: str, body: str | values.Fields) -> None:
        """Write JSON text or fields. The request is repeated if its response is lost."""
        text = body if isinstance(body, str) else values.text(body)
        self.send("PUT", kv.quoted(path), text.encode())

    def may_update(self, path: str) -> bool | None:
        """Return whether the token may update `path`, or None if the server does not say."""
        try:
            response = self.ask("sys/capabilities-self", {"paths": [path]})
        except Forbidden:
            return None
        denied = capabilities.missing(response, path, capabilities.UPDATE)
        return None if denied is None else not denied
