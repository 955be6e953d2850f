# SPDX-License-Identifier: Apache-2.0
"""Metrics about the requests that this server handled itself.

Only a request's operation, mount, status and duration are recorded.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from time import perf_counter
from typing import Protocol

from holdfast.core.request import AuthRequirement, Request, ServedBy
from holdfast.logical.response import Operation
from holdfast.telemetry.metrics import INTERVAL, Family, Kind, Tally, add, flat, interval_at, interval_end

MAX_ROUTES = 5000  # Maximum number of (operation, mount) pairs that get their own summary.
_MAX_MOUNT_PATH_CHARS = 200  # Maximum characters of a mount path in a metric name.
_IDLE_TIMEOUT_S = 86_400.0  # Seconds without a request after which a summary is dropped, since its mount may be gone.
_BATCH_S = 0.05  # Seconds of requests that are added to the tallies together, which is cheaper than one by one.
_READ_OPERATIONS = (Operation.READ, Operation.HEADER)
# Exported from the start, because Prometheus cannot see an increase in a series that has just appeared.
_COMMON_STATUSES = (200, 204, 400, 403, 404, 500, 503)


class AuditFailures(Protocol):
    """Counts of the requests and responses that no audit device could record."""

    request_failures: int
    response_failures: int


class RequestMetrics:
    """The request counters and latency summaries of one pipeline."""

    def __init__(self, audit: AuditFailures) -> None:
        self._audit = audit
        self._unaudited = Tally(), Tally()  # For requests and for responses.
        self._requests, self._logins = Tally(), Tally()
        self._statuses = {status: Tally() for status in _COMMON_STATUSES}
        # Keyed by the Prometheus metric name, which several mounts may share.
        self._routes: dict[str, tuple[str, Tally]] = {}
        self._known: dict[tuple[Operation | None, str, str], Tally] = {}  # A lookup cache for `_routes`.
        # The durations that have not been added yet, by their tallies. All belong to one aggregation interval.
        self._batch: defaultdict[tuple[Tally, ...], list[float]] = defaultdict(list)
        self._batch_start = self._batch_end = 0.0

    def note(self, request: Request, status: int, began: float | None = None) -> None:
        """Record a finished request.

        `began` is the `perf_counter` value at its start. It is None if the request was interrupted, or rejected before
        its body was read. Reads of the server's own status are not counted, because standbys return 429 to every health
        check of a load balancer.
        """
        route, mount, operation = request.route, request.mount, request.operation
        if route is not None and route.served_by is ServedBy.HERE:
            if operation in _READ_OPERATIONS:
                return
            began = None  # The duration of init or unseal would distort the latency metrics.
        now = perf_counter()
        if now >= self._batch_end:
            self._add_batch(now)
        try:
            answers = self._statuses[status]
        except KeyError:
            answers = self._statuses[status] = Tally()
        if status >= 500:
            self._note_audit(now)
        if began is None or route is None:
            self._batch[answers,].append(0.0)
            return
        total = (
            self._logins if mount is not None and request.auth_requirement is AuthRequirement.NONE else self._requests
        )
        if mount is not None:
            key = operation, mount.entry.table, mount.entry.path
        elif route.handlers and not route.mounted:
            key = operation, "mounts", "sys/"
        else:
            self._batch[answers, total].append((now - began) * 1000)
            return
        own = self._known.get(key) or self._route(*key)
        self._batch[answers, total, own].append((now - began) * 1000)

    def _add_batch(self, now: float) -> None:
        """Add the collected durations to their tallies, and start a new batch."""
        for tallies, durations in self._batch.items():
            add(tallies, self._batch_start, *durations)
        self._batch.clear()
        self._batch_start, self._batch_end = now, min(now + _BATCH_S, interval_end(now))

    def _route(self, operation: Operation | None, table: str, path: str) -> Tally:
        place = f"{'auth/' if table == 'auth' else ''}{path[:-1][:_MAX_MOUNT_PATH_CHARS]}/"
        name = f"vault.route.{operation.value if operation else ''}.{place.replace('/', '-')}"
        if flat(name) not in self._routes and len(self._routes) >= MAX_ROUTES:
            return Tally()
        tally = self._routes.setdefault(flat(name), (name, Tally()))[1]
        if len(self._known) >= 2 * MAX_ROUTES:
            self._known.clear()
        self._known[operation, table, path] = tally
        return tally

    def _note_audit(self, now: float) -> None:
        counts = self._audit.request_failures, self._audit.response_failures
        for tally, count in zip(self._unaudited, counts, strict=True):
            for _ in range(count - tally.count):
                add((tally,), now)

    def figures(self, _cluster: str = "") -> Iterator[Family]:
        """Yield the request metrics one at a time. Other requests may be handled between two of them."""
        now = perf_counter()
        self._add_batch(now)
        self._note_audit(now)
        for name, tally in zip(("request", "response"), self._unaudited, strict=True):
            text = f"{name.capitalize()}s that no audit device has recorded."
            yield Family(f"vault.audit.log_{name}_failure", Kind.COUNTER, text, [({}, tally)])
        statuses = [({"code": str(status)}, tally) for status, tally in sorted(self._statuses.items())]
        yield Family("holdfast.responses_total", Kind.COUNTER, "Responses by HTTP status.", statuses)
        yield _summary("vault.core.handle_request", "Milliseconds of requests other than logins.", self._requests)
        yield _summary("vault.core.handle_login_request", "Milliseconds of logins.", self._logins)
        oldest = interval_at(now) - _IDLE_TIMEOUT_S / INTERVAL
        for key in sorted(self._routes):
            found = self._routes.get(key)
            if found is not None and found[1].last.number < oldest:
                self._add_batch(perf_counter())  # It may have had a request since this scrape began.
            if found is not None and found[1].last.number >= oldest:
                yield _summary(found[0], "Milliseconds of one operation on one mount.", found[1])
            elif found is not None:
                del self._routes[key]
                self._known.clear()


def _summary(name: str, text: str, tally: Tally) -> Family:
    return Family(name, Kind.SUMMARY, text, [({}, tally)])
