# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Parallel reading of a cluster's API, in which a failed request never looks like an empty answer."""

from __future__ import annotations

import dataclasses
import decimal
import json
import threading
import time
import typing as t
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

from ansible_collections.holdfast.raft.plugins.module_utils._api.client import BulkConnection, Client
from ansible_collections.holdfast.raft.plugins.module_utils._api.session import read_node
from ansible_collections.holdfast.raft.plugins.module_utils._errors import ApiError, RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._migration.tables import HOLDFAST_WITH_IDENTITY
from ansible_collections.holdfast.raft.plugins.module_utils._products import version_numbers

Json = t.Mapping[str, t.Any]
T = t.TypeVar("T")
U = t.TypeVar("U")

WORKERS = 16
ATTEMPTS, PAUSE_S = 120, 0.5  # For a KV engine that is still upgrading its data.
RATE_LIMIT_WAIT_S = 120.0  # For each request.


class Unreadable(RaftError):
    """The server answered a request with an error. The message omits the server's own text, which could quote stored data."""

    def __init__(self, path: str, status: int, errors: t.Sequence[str] = ()) -> None:
        self.path, self.status, self.errors = path, status, tuple(errors)
        self.reason = f"cannot be read (status {status}{': permission denied' if status == 403 else ''})"
        advice = "Use a root token" if status == 403 else "The server's log has the reason"
        super().__init__(f"{path} {self.reason}. {advice}")

    def says(self, *texts: str) -> bool:
        """Return whether one of the server's messages contains one of `texts`."""
        return any(text in error.lower() for text in texts for error in self.errors)


class Reader:
    """A context manager that reads from the leader. `product` is `holdfast`, `openbao` or `vault`."""

    def __init__(self, leader: Client) -> None:
        self.leader, self.node = leader, read_node(leader)
        self.product = self.node.product.lower()
        self._local = threading.local()
        self._connections: list[BulkConnection] = []
        self._pool = ThreadPoolExecutor(WORKERS)

    def __enter__(self) -> Reader:
        return self

    def __exit__(self, *_error: object) -> None:
        self._pool.shutdown()
        for connection in self._connections:
            connection.close()

    @property
    def is_earlier_holdfast(self) -> bool:
        """Return whether the server is a holdfast without identity and token roles."""
        return self.product == "holdfast" and version_numbers(self.node.version) < version_numbers(HOLDFAST_WITH_IDENTITY)

    def now(self) -> float:
        """Return the server's time, which decides what has expired."""
        return time.time() + (self.node.clock_offset or 0)

    def get(self, path: str, query: str = "") -> Json:
        """Return the data at `path`. Raise Unreadable for any error status."""
        return self._request(path, query, None)

    def ask(self, path: str, body: Json) -> Json:
        """Return the data from an endpoint that changes nothing but takes its parameters in a body."""
        return self._request(path, "", body)

    def find(self, path: str, query: str = "") -> Json:
        """Return the data at `path`, or {} if the server says that nothing is stored there."""
        try:
            return self.get(path, query)
        except Unreadable as exc:
            if exc.status != 404 or exc.errors:  # A 404 with a message means that no engine serves the path.
                raise
            return {}

    def keys(self, path: str) -> list[str]:
        """Return the names in a folder."""
        return list(self.find(path, "?list=true").get("keys") or ())

    def each(self, work: t.Callable[[T], U], values: t.Sequence[T]) -> list[U]:
        """Call `work` for all `values` in parallel, and return the results in order. The first error ends all work."""
        results: dict[int, U] = {}
        pending, lock, failed = enumerate(values), threading.Lock(), threading.Event()

        def worker() -> None:
            while not failed.is_set():
                with lock:
                    entry = next(pending, None)
                if entry is None:
                    return
                try:
                    results[entry[0]] = work(entry[1])
                except BaseException:
                    failed.set()
                    raise

        for future in [self._pool.submit(worker) for _worker in range(min(WORKERS, len(values)))]:
            future.result()
        return [results[index] for index in range(len(values))]

    def walk(self, root: str, keys: t.Callable[[str], list[str]]) -> list[str]:
        """Return the paths of all entries below the folder `root`, relative to it. `keys` lists one folder."""
        found: list[str] = []
        folders = [""]
        while folders:
            listed = self.each(lambda folder: [folder + key for key in keys(root + folder)], folders)
            paths = [path for paths in listed for path in paths]
            found += [path for path in paths if not path.endswith("/")]
            folders = sorted({path for path in paths if path.endswith("/")} - set(folders))
        return found

    def _request(self, path: str, query: str, body: Json | None) -> Json:
        target, attempt = quote(path).replace("//", "/%2F") + query, 1  # A server redirects a path with two slashes in a row.
        while True:
            try:
                return self._send(target, body)
            except ApiError as exc:
                if attempt == ATTEMPTS or not exc.says("upgrading"):
                    raise Unreadable(path, exc.status, exc.errors) from None
            attempt += 1
            time.sleep(PAUSE_S)

    def _send(self, target: str, body: Json | None) -> Json:
        if not hasattr(self._local, "connection"):
            self._local.connection = BulkConnection(self.leader.url, self.leader.settings)
            self._connections.append(self._local.connection)
        method, sent = ("GET", None) if body is None else ("PUT", json.dumps(body).encode())
        status, content = self._local.connection.request(method, target, sent)
        if status == 204:
            return {}
        if status != 200:
            client = Client(self.leader.url, dataclasses.replace(self.leader.settings, deadline=time.monotonic() + RATE_LIMIT_WAIT_S))
            if body is not None:
                return client.put(target, body).data
            chunks: list[bytes] = []
            client.download(target, chunks.append)
            content = b"".join(chunks)
        try:  # A float would hide a change in the last digits of a long number.
            return json.loads(content.decode("utf-8", "surrogateescape"), parse_float=decimal.Decimal)["data"] or {}
        except (ValueError, KeyError, TypeError):
            raise RaftError(f"the response to {target} is not that of a secret store: check the address {self.leader.url}") from None
