# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Parallel reading of a server's API, in which a failed request never looks like an empty answer.

It needs only the standard library.
"""

from __future__ import annotations

import abc
import decimal
import json
import threading
import time
import typing as t
from concurrent.futures import ThreadPoolExecutor

from ansible_collections.holdfast.raft.plugins.module_utils import _kv
from ansible_collections.holdfast.raft.plugins.module_utils._errors import ApiError, RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._migration.tables import HOLDFAST_WITH_IDENTITY
from ansible_collections.holdfast.raft.plugins.module_utils._products import version_numbers

Json = t.Mapping[str, t.Any]
T = t.TypeVar("T")
U = t.TypeVar("U")

WORKERS = 16
RATE_LIMIT_WAIT_S = 120.0  # For each request.


class Unreadable(RaftError):
    """The server answered a request with an error.

    The message omits the server's own text, which could quote stored data.
    """

    def __init__(self, path: str, status: int, errors: t.Sequence[str] = ()) -> None:
        self.path = path
        self.status = status
        self.errors = tuple(errors)
        if status == 403:
            self.reason = f"cannot be read (status {status}: permission denied)"
            advice = "Use a root token"
        else:
            self.reason = f"cannot be read (status {status})"
            advice = "The server's log has the reason"
        super().__init__(f"{path} {self.reason}. {advice}")

    def says(self, *texts: str) -> bool:
        """Return whether one of the server's messages contains one of `texts`."""
        return any(text in error.lower() for text in texts for error in self.errors)


class Source(abc.ABC):
    """A server at `url` that is read. `product` is `holdfast`, `openbao` or `vault`."""

    def __init__(self, url: str, product: str, version: str, clock_offset: float = 0) -> None:
        self.product = product.lower()
        self.version = version
        self._url = url
        self._clock_offset = clock_offset
        self._pool = ThreadPoolExecutor(WORKERS)

    @property
    def is_earlier_holdfast(self) -> bool:
        """Return whether the server is a holdfast without identity and token roles."""
        return self.product == "holdfast" and version_numbers(self.version) < version_numbers(HOLDFAST_WITH_IDENTITY)

    def now(self) -> float:
        """Return the server's time, which decides what has expired."""
        return time.time() + self._clock_offset

    def get(self, path: str, query: str = "") -> Json:
        """Return the data at `path`. Raise Unreadable for any error status."""
        return self._request(path, query, None)

    def ask(self, path: str, body: Json) -> Json:
        """Return the data from an endpoint that changes nothing but takes its parameters in a body."""
        return self._request(path, "", body)

    def help(self, mount: str) -> Json:
        """Return the OpenAPI document in which a mount declares its paths and fields. holdfast has none."""
        return {} if self.product == "holdfast" else self._request(mount, "?help=1", None, "openapi")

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
        pending = enumerate(values)
        lock = threading.Lock()
        failed = threading.Event()

        def worker() -> None:
            while not failed.is_set():
                with lock:
                    entry = next(pending, None)
                if entry is None:
                    return
                index, value = entry
                try:
                    results[index] = work(value)
                except BaseException:
                    failed.set()
                    raise

        worker_count = min(WORKERS, len(values))
        futures = [self._pool.submit(worker) for _worker in range(worker_count)]
        for future in futures:
            future.result()
        return [results[index] for index in range(len(values))]

    def walk(self, root: str, keys: t.Callable[[str], list[str]]) -> list[str]:
        """Return the paths of all entries below the folder `root`, relative to it. `keys` lists one folder."""
        entries: list[str] = []
        folders = [""]
        while folders:
            listed = self.each(lambda folder: [folder + key for key in keys(root + folder)], folders)
            paths = [path for paths in listed for path in paths]
            entries += [path for path in paths if not path.endswith("/")]
            folders = sorted({path for path in paths if path.endswith("/")} - set(folders))
        return entries

    def _request(self, path: str, query: str, body: Json | None, part: str = "data") -> Json:
        try:
            content = _kv.retry(lambda: self._send(_kv.quoted(path) + query, body))
        except ApiError as exc:
            raise Unreadable(path, exc.status, exc.errors) from None
        if not content:
            return {}
        try:
            # A float would hide a change in the last digits of a long number.
            response = json.loads(content.decode("utf-8", "surrogateescape"), parse_float=decimal.Decimal)
            return response[part] or {}
        except (ValueError, KeyError, TypeError):
            raise RaftError(
                f"the response to {path} is not that of a secret store: check the address {self._url}"
            ) from None

    @abc.abstractmethod
    def _send(self, target: str, body: Json | None) -> bytes:
        """Send GET, or PUT if there is a body, and return the response's body. Raise ApiError for an error status."""
