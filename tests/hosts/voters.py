# SPDX-License-Identifier: GPL-3.0-or-later
"""A record of the voters that a cluster has while a step runs."""

from __future__ import annotations

import concurrent.futures
import contextlib
import threading
import typing as t

import requests

from .lab import Lab

EVERY = 0.05  # Seconds between samples.
CONFIGURATION = "sys/storage/raft/configuration"


def listed(response: requests.Response) -> set[str]:
    """Return the voters in a response for CONFIGURATION."""
    response.raise_for_status()
    return {server["node_id"] for server in response.json()["data"]["config"]["servers"] if server["voter"]}


@contextlib.contextmanager
def counted(lab: Lab, host: str) -> t.Iterator[list[int]]:
    """Yield a list that gets each new number of voters that this host reports."""
    counts: list[int] = []
    stopped = threading.Event()

    def sample() -> None:
        with lab.session() as session:
            while not stopped.wait(EVERY):
                with contextlib.suppress(requests.RequestException):  # There may be no leader.
                    count = len(listed(session.get(f"{lab.url(host)}/v1/{CONFIGURATION}", timeout=5)))
                    if counts[-1:] != [count]:
                        counts.append(count)

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        sampler = pool.submit(sample)
        try:
            yield counts
        finally:
            stopped.set()
        sampler.result()
