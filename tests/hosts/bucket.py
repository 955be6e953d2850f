# SPDX-License-Identifier: GPL-3.0-or-later
"""An S3 server in the lab's network, and checks of the scheduled snapshots that arrive in it."""

from __future__ import annotations

import calendar
import contextlib
import itertools
import os
import pathlib
import re
import subprocess
import time

from framework import s3_server

from tools import live_server

PORT = 9000
COMPLETE = re.compile(r"(?m)^.*-\w{8}(-h\w{12})?-(\d{8}T\d{6}Z)\.snap\.sha256$")


def program() -> str:
    """Return the path of the S3 server's program, or "" if it cannot be installed.

    Call it once before the network is cut off.
    """
    return live_server.seaweedfs()


class Bucket:
    """A bucket on an S3 server that runs until the scenario ends."""

    def __init__(self, home: pathlib.Path, address: str) -> None:
        self._running = contextlib.ExitStack()
        endpoint = self._running.enter_context(s3_server.running(program(), home, PORT, address))
        self.target = f":s3:{s3_server.BUCKET}/production"
        self.environment: dict[str, str] = s3_server.credentials(endpoint)
        self.secret: str = s3_server.SECRET_KEY

    def rclone(self, *arguments: str) -> str:
        environment = {
            "PATH": os.environ["PATH"],
            "RCLONE_CONFIG": os.devnull,
            "RCLONE_S3_NO_CHECK_BUCKET": "true",
            **self.environment,
        }
        return subprocess.run(
            ["rclone", *arguments], env=environment, capture_output=True, text=True, check=True
        ).stdout

    def histories(self) -> list[list[int]]:
        """Return the Unix times of each history's complete snapshots. Both have the oldest first."""
        times: dict[str, list[int]] = {}
        for history, stamp in sorted(COMPLETE.findall(self.rclone("lsf", self.target))):
            times.setdefault(history, []).append(calendar.timegm(time.strptime(stamp, "%Y%m%dT%H%M%SZ")))
        return list(times.values())

    def times(self) -> list[int]:
        """Return the Unix times of the newest history's complete snapshots, oldest first."""
        histories = self.histories()
        return histories[-1] if histories else []

    def damage(self, offset: int, copy: pathlib.Path) -> None:
        """Change one byte of the newest snapshot, by way of the local file `copy`."""
        newest = (
            f"{self.target}/{max(name for name in self.rclone('lsf', self.target).split() if name.endswith('.snap'))}"
        )
        self.rclone("copyto", newest, str(copy))
        content = bytearray(copy.read_bytes())
        content[offset] ^= 1
        copy.write_bytes(content)
        self.rclone("copyto", "--no-check-dest", str(copy), newest)

    def wait_for_newer(self, moment: float, timeout: float) -> None:
        """Wait for a snapshot that began after this Unix time. Raise TimeoutError if none arrives."""
        deadline = time.monotonic() + timeout
        while max(self.times(), default=0) <= moment:
            if time.monotonic() > deadline:
                raise TimeoutError(f"no snapshot arrived in {timeout:g} s")
            time.sleep(2)

    def intervals(self, count: int, timeout: float) -> list[int]:
        """Wait for `count` more snapshots, and return the seconds before each.

        Raise TimeoutError if they do not arrive.
        """
        seen, deadline = set(self.times()[-1:]), time.monotonic() + timeout
        while len(seen) <= count:
            if time.monotonic() > deadline:
                raise TimeoutError(f"{len(seen) - 1} of {count} snapshots arrived in {timeout:g} s")
            time.sleep(1)
            seen |= {moment for moment in self.times() if moment > min(seen)}
        return [later - earlier for earlier, later in itertools.pairwise(sorted(seen))]
