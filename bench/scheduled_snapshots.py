# SPDX-License-Identifier: Apache-2.0
"""A benchmark of the scheduled snapshot job: its time and memory for a small and a large snapshot.

    python -m bench.scheduled_snapshots [MEGABYTES ...]

It uses one holdfast server and a local S3 server. It needs rclone, GNU time, and micromamba or conda.
"""

from __future__ import annotations

import base64
import os
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).parents[1]
sys.path.append(str(ROOT / "tests"))

from framework import s3_server
from framework.scheduled import ScheduledJob
from framework.single_server import HOLDFAST, SingleServer
from tools import live_server
from tools.local_cluster import free_base

_SIZES = (100, 1000)
_VALUE_BYTES = 250_000
_ROUNDS = 3


def _fill(server: SingleServer, stored: int, wanted: int) -> None:
    """Add random secrets, until the server holds `wanted` instead of `stored` megabytes."""
    for number in range(stored * 10**6 // _VALUE_BYTES, wanted * 10**6 // _VALUE_BYTES):
        value = base64.b64encode(os.urandom(_VALUE_BYTES * 3 // 4)).decode()
        server.request("PUT", f"data/{number}", {"v": value}).raise_for_status()


def _measure(job: ScheduledJob) -> tuple[float, float, float]:
    """Run the job, and return its seconds, its seconds of processor time, and the peak MiB of its largest process."""
    # A process inherits the peak memory of its parent, so the small program `time` stands between this one and the job.
    command = ["/usr/bin/time", "--format=%e %U %S %M", *job.command(snapshot=True)]
    done = subprocess.run(command, env={"PATH": job.path}, capture_output=True, text=True, check=True)
    seconds, user, system, peak = map(float, done.stderr.split()[-4:])
    return seconds, user + system, peak / 1024


def main(sizes: list[int]) -> None:
    with (
        tempfile.TemporaryDirectory() as place,
        s3_server.running(live_server.seaweedfs(), Path(place, "s3"), free_base()) as endpoint,
        SingleServer(HOLDFAST, Path(place, "server")) as server,
    ):
        schedule = {"to": f":s3:{s3_server.BUCKET}/bench", "keep": 1, "environment": s3_server.credentials(endpoint)}
        job = ScheduledJob(server, Path(place, "job"), schedule)
        server.request("POST", "sys/mounts/data", {"type": "kv"}).raise_for_status()
        print("| Snapshot | Seconds | Processor seconds | Peak memory |\n|---|---|---|---|", flush=True)
        for stored, size in zip([0, *sizes], sizes, strict=False):
            _fill(server, stored, size)
            seconds, processor, peak = sorted(_measure(job) for _round in range(_ROUNDS))[_ROUNDS // 2]
            print(f"| {size} MB | {seconds:.1f} | {processor:.1f} | {peak:.0f} MiB |", flush=True)


if __name__ == "__main__":
    main(sorted(map(int, sys.argv[1:] or _SIZES)))
