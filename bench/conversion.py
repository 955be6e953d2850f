# SPDX-License-Identifier: Apache-2.0
"""The time and memory for converting a snapshot of KV v2 secrets to Vault's layout and back.

python -m bench.conversion [SECRETS]
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from bench import snapshots
from bench.bench import ServerGroup, certificate


def convert(source: Path, to: str, keys: list[str]) -> Path:
    """Convert `source`, print the cost, and return the new file."""
    out, started = source.with_name(to), time.monotonic()
    command = [sys.executable, "-m", "holdfast", "operator", "raft", "snapshot", "convert", source, out, "--to", to]
    process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)
    assert process.stdin is not None
    with process.stdin:
        process.stdin.write("\n".join(keys).encode())
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = status
    if status:
        raise SystemExit(f"the conversion to {to} failed")
    seconds, processor = time.monotonic() - started, usage.ru_utime + usage.ru_stime
    print(f"to {to}: {seconds:.1f} s, {processor:.1f} processor seconds, {usage.ru_maxrss // 1024} MiB")
    return out


def main() -> None:
    """Generate a snapshot with 100,000 secrets of 1 KiB, or as many as the argument says, and convert it."""
    count = int(sys.argv[1]) if sys.argv[1:] else 100_000
    with tempfile.TemporaryDirectory() as name:
        cluster, file = ServerGroup(Path(name), tls=certificate(Path(name))), Path(name, "snapshot")
        try:
            cluster.build(1).mount()
            snapshots.generate(cluster, "secret/data/key", count, file)
        finally:
            cluster.close()
        convert(convert(file, "vault", cluster.keys), "holdfast", cluster.keys)


if __name__ == "__main__":
    main()
