# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The reader behind the drill, the move and the recovery. It needs only the standard library.

It keeps its connections open, has several requests in flight, and waits for rate limits. A failed request never looks
like an empty answer. See decision 59.
"""

from __future__ import annotations

import abc
import contextlib
import json
import threading
import time
import typing as t
import weakref

from ..._base import kv, server_texts
from ..._base.errors import ApiError, RaftError, Unreachable, Untrusted, api_error
from ..._base.reading import json_or_none
from .connection import Connection, Response
from .meter import Meter
from .read_ahead import ReadAhead

Json = t.Mapping[str, t.Any]
T = t.TypeVar("T")
U = t.TypeVar("U")

WORKERS = 16
RATE_LIMITED = 429
RATE_LIMIT_WAIT_S = 120.0  # for each request
FIRST_PAUSE_S = 0.1
LONGEST_PAUSE_S = 1.0
OUTAGE_STATUSES = (307, 502, 503, 504)
FOREIGN_RESPONSE = "the response is not that of a secret store"


def is_outage(error: RaftError) -> bool:
    """Return whether an error may mean that the server is down, or is not the leader."""
    if not isinstance(error, ApiError):
        return not isinstance(error, Untrusted)
    return error.status in OUTAGE_STATUSES or (error.status == 500 and error.says(*server_texts.LOST_LEADERSHIP))


def is_transient(error: ApiError) -> bool:
    """Return whether an error is about the cluster's state, and not about the request."""
    return is_outage(error) or error.status == RATE_LIMITED or kv.is_upgrading(error)


class BulkReader(abc.ABC):
    """A reader of the server at `url`. Its requests raise ApiError, or Unreachable if there is no response.

    `decode` parses JSON. During an outage, a request is repeated once, and then for `outage_wait` seconds.
    """

    def __init__(self, url: str, decode: t.Callable[[str], t.Any] = json.loads, outage_wait: float = 0) -> None:
        self._url = url
        self._decode = decode
        self._outage_wait = outage_wait
        self._idle: list[Connection] = []
        self._resume_at = 0.0  # A rate limit pauses all workers.
        self._ahead: ReadAhead | None = None
        weakref.finalize(self, _close_all, self._idle)

    @abc.abstractmethod
    def _connect(self, after_outage: bool) -> Connection:
        """Return a new connection. After an outage, the leader may be another server."""

    def close(self) -> None:
        """Close the connections. A later request opens new ones."""
        _close_all(self._idle)

    def now(self) -> float:
        """Return the server's time, which decides what has expired."""
        return time.time()

    def get(self, path: str, query: str = "") -> Json:
        """Return the data at `path`."""
        return self._read(path, query, None)

    def ask(self, path: str, body: Json) -> Json:
        """Return the data from an endpoint that changes nothing but takes its parameters in a body."""
        return self._read(path, "", json.dumps(body).encode())

    def find(self, path: str, query: str = "") -> Json:
        """Return the data at `path`, or {} if the server says that nothing is stored there."""
        try:
            return self.get(path, query)
        except ApiError as exc:
            if exc.status != 404 or exc.errors:  # A 404 with a message means that no engine serves the path.
                raise
            return {}

    def keys(self, path: str) -> list[str]:
        """Return the names in a folder."""
        return list(self.find(path, "?list=true").get("keys") or ())

    def walk(self, root: str, keys: t.Callable[[str], list[str]]) -> list[str]:
        """Return the paths of all entries below the folder `root`, relative to it. `keys` lists one folder."""
        meter = Meter("Listing folders")
        entries: list[str] = []
        folders = [""]
        while folders:
            listed = self.each(lambda folder: [folder + key for key in keys(root + folder)], folders, meter)
            paths = [path for paths in listed for path in paths]
            entries += [path for path in paths if not path.endswith("/")]
            folders = sorted({path for path in paths if path.endswith("/")} - set(folders))
        return entries

    def versions(self, mount: str, path: str, records: Json) -> t.Iterator[tuple[str, t.Any]]:
        """Yield the number and data of each readable version of a secret. `records` has their metadata by number."""
        for number in kv.undestroyed(records):
            try:
                yield number, self.get(f"{mount}data/{path}", f"?version={number}")["data"]
            except ApiError as exc:
                if exc.status != 404 or exc.errors or not kv.is_due(kv.deletion_time(records[number]), self.now()):
                    raise

    @contextlib.contextmanager
    def reading_ahead(self, reads: t.Iterable[tuple[str, str]]) -> t.Iterator[None]:
        """Send these reads early, each a path and a query. One thread must then make them, in this order."""
        targets = [kv.quoted(path) + query for path, query in reads]
        ahead = self._ahead = ReadAhead(targets, WORKERS, self._acquire, self._idle.append)
        try:
            yield
        finally:
            ahead.cancel()
            self._ahead = None

    def each(self, work: t.Callable[[T], U], values: t.Sequence[T], meter: Meter | None = None) -> list[U]:
        """Call `work` for all `values` in parallel, and return the results in order. The first error ends all work."""
        progress = meter or Meter("Reading objects", len(values))
        results: list[t.Any] = [None] * len(values)
        pending = list(reversed(range(len(values))))
        errors: list[BaseException] = []
        lock = threading.Lock()

        def run() -> None:
            while not errors:
                with lock:
                    if not pending:
                        return
                    index = pending.pop()
                    progress.advance()
                try:
                    results[index] = work(values[index])
                except BaseException as exc:
                    errors.append(exc)

        threads = [threading.Thread(target=run, daemon=True) for _value in values[:WORKERS]]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        if errors:
            raise errors[0]
        return results

    def send(self, method: str, target: str, body: bytes | None = None) -> bytes:
        """Send a request for a quoted path, and return the body of the response. The request may be repeated."""
        began = time.monotonic()
        outage_began = None
        pause = FIRST_PAUSE_S
        while True:
            while (remaining := self._resume_at - time.monotonic()) > 0:
                time.sleep(remaining)
            error: RaftError
            try:
                response = self._exchange(method, target, body, after_outage=outage_began is not None)
                if response.status == 204 or (response.status == 200 and (response.content or method != "GET")):
                    return response.content
                error = _error(f"{self._url}/v1/{target}", response)
            except Unreachable as exc:
                error = exc
            now = time.monotonic()
            if isinstance(error, ApiError) and error.status == RATE_LIMITED:
                wait = max(pause, int(response.retry_after) if response.retry_after.isdecimal() else 0)
                if now + wait > began + RATE_LIMIT_WAIT_S:
                    raise error
                self._resume_at = max(self._resume_at, now + wait)
            elif isinstance(error, ApiError) and kv.is_upgrading(error) and now < began + kv.UPGRADE_WAIT_S:
                time.sleep(pause)
            elif is_outage(error) and outage_began is None:  # The server may just have closed an idle connection.
                outage_began = now
            elif is_outage(error) and outage_began is not None and now < outage_began + self._outage_wait:
                time.sleep(pause)
            else:
                raise error
            pause = min(2 * pause, LONGEST_PAUSE_S)

    def _acquire(self) -> Connection:
        try:
            return self._idle.pop()
        except IndexError:
            return self._connect(after_outage=False)

    def _exchange(self, method: str, target: str, body: bytes | None, after_outage: bool) -> Response:
        ahead = self._ahead
        try:
            if ahead and method == "GET" and target in ahead:
                return ahead.take(target)
            if after_outage:
                self.close()
            connection = self._connect(after_outage=True) if after_outage else self._acquire()
            response = connection.request(method, target, body)
        except OSError as exc:
            raise Unreachable(f"the request to {self._url}/v1/{target} failed: {exc.strerror or exc}") from None
        self._idle.append(connection)
        return response

    def _read(self, path: str, query: str, body: bytes | None, part: str = "data") -> Json:
        try:
            content = self.send("GET" if body is None else "PUT", kv.quoted(path) + query, body)
        except ApiError as exc:
            raise self._unreadable(path, exc) from exc
        if not content:
            return {}
        try:
            return self._decode(content.decode("utf-8", "surrogateescape"))[part] or {}
        except (ValueError, KeyError, TypeError):
            raise RaftError(
                f"the response to {path} is not that of a secret store: check the address {self._url}"
            ) from None

    def _unreadable(self, path: str, error: ApiError) -> ApiError:
        """Return the error that names the path which cannot be read."""
        reason = "; ".join(error.errors) or "no reason given"
        message = f"{path} cannot be read (status {error.status}: {reason})"
        return type(error)(message, error.status, error.url, error.errors)


def _error(url: str, response: Response) -> ApiError:
    """Return the error in a response. That of another program, such as a load balancer, always has a message."""
    body = json_or_none(response.content)
    if isinstance(body, dict) and ("errors" in body or "data" in body):
        return api_error(url, response.status, body.get("errors") or ())
    return api_error(url, response.status, [FOREIGN_RESPONSE])


def _close_all(connections: list[Connection]) -> None:
    with contextlib.suppress(IndexError):
        while True:
            connections.pop().close()
