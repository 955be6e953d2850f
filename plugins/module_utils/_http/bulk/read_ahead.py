# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Several reads in flight from one thread. That takes much less processor time than a thread for each."""

from __future__ import annotations

import collections
import typing as t

from .connection import Connection, Response


class ReadAhead:
    """The reads of `targets`, which the caller will ask for in this order, though perhaps not all.

    Up to `width` are in flight, on connections that `acquire` provides and `release` takes back.
    """

    def __init__(
        self,
        targets: t.Sequence[str],
        width: int,
        acquire: t.Callable[[], Connection],
        release: t.Callable[[Connection], None],
    ) -> None:
        self._expected = set(targets)
        self._unsent = collections.deque(targets)
        self._in_flight: collections.deque[tuple[str, Connection]] = collections.deque()
        self._width = width
        self._acquire = acquire
        self._release = release

    def __contains__(self, target: str) -> bool:
        return target in self._expected

    def take(self, target: str) -> Response:
        """Return the response for an expected target, and discard those before it.

        A failure, such as a rate limit, cancels the other reads. The caller then makes them one at a time.
        """
        status = 0
        try:
            response = self._wait_for(target)
            status = response.status
        finally:
            if status not in (200, 404):
                self.cancel()
        return response

    def _wait_for(self, target: str) -> Response:
        while True:
            while self._unsent and len(self._in_flight) < self._width:
                connection = self._acquire()
                connection.begin("GET", self._unsent[0], None)
                self._in_flight.append((self._unsent.popleft(), connection))
            oldest, connection = self._in_flight.popleft()
            self._expected.discard(oldest)
            response = connection.finish()
            self._release(connection)
            if oldest == target:
                return response

    def cancel(self) -> None:
        """Expect no further target, and close the connections whose responses are outstanding."""
        self._expected.clear()
        while self._in_flight:
            self._in_flight.pop()[1].close()
