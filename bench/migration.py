# SPDX-License-Identifier: Apache-2.0
"""The time and memory for the check of a move, and the outage of that move.

python -m bench.migration OLD NEW [SECRETS] [--base COMMIT] [--outage]

OLD and NEW are binaries of Vault or OpenBao, or the word holdfast.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import signal
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import requests

from bench import snapshots
from bench.bench import ROOT, ServerGroup, certificate
from bench.runs import collections_of, watch

sys.path.append(str(ROOT / "tests"))

from framework.migrations import BUILD, CHECK, MOVE, Pair, Side
from tools.local_cluster import build_archive

OPTIONS = ("-e", "holdfast_leave_behind=agent-registry/ holdfast_restore_timeout=3600")


def generate(place: Path, count: int) -> list[str]:
    """Write a snapshot of holdfast with `count` KV v2 secrets of 1 KiB, and return the options that restore it."""
    cluster = ServerGroup(place, tls=certificate(place))
    try:
        cluster.build(1).mount()
        snapshots.generate(cluster, "secret/data/key", count, place / "snapshot")
    finally:
        cluster.close()
    (place / "keys.json").write_text(json.dumps({"keys": cluster.keys, "root_token": cluster.token}))
    files = f"holdfast_snapshot_file={place}/snapshot holdfast_restore_shares_file={place}/keys.json"
    return ["-e", f"{files} holdfast_convert=true holdfast_take_over=true holdfast_group=old"]


def run(pair: Pair, *arguments: str) -> None:
    process = pair.start(*arguments)
    output = process.communicate()[0]
    if process.returncode:
        raise SystemExit(output)


def check(pair: Pair) -> tuple[float, int]:
    """Run the move with --check, and return its seconds and its peak MiB."""
    process = pair.start(*CHECK, *OPTIONS)
    with ThreadPoolExecutor() as pool:
        usage = pool.submit(watch, process)
        output = "".join(process.stdout or ())
    if process.returncode or "equal in a copy" not in output:
        raise SystemExit(output)
    return usage.result()


def outage(pair: Pair) -> float:
    """Start the move, and end it as soon as the new cluster serves a secret. The proof comes after the outage."""
    client = pair.old.local.session()
    process = pair.start(*MOVE, *OPTIONS)
    lines: list[str] = []

    def serves(side: Side) -> bool:
        for host in side.hosts.values():
            with contextlib.suppress(requests.RequestException):
                if client.get(
                    f"{host['holdfast_node_api_addr']}/v1/secret/data/key1", verify=side.local.ca_cert, timeout=1
                ).ok:
                    return True
        return False

    threading.Thread(target=lines.extend, args=(process.stdout,), daemon=True).start()
    last_served = 0.0
    while (old := serves(pair.old)) or not serves(pair.new):
        last_served = time.monotonic() if old else last_served
        if process.poll() is not None:
            raise SystemExit("".join(lines))
        time.sleep(0.2)
    os.killpg(process.pid, signal.SIGKILL)
    return time.monotonic() - last_served


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old")
    parser.add_argument("new")
    parser.add_argument("secrets", type=int, nargs="?", default=10_000)
    parser.add_argument("--base", help="also run the check with the collection of this commit")
    parser.add_argument("--outage", action="store_true", help="also make the move, to three servers")
    options = parser.parse_args()
    old, new = ("" if program == "holdfast" else program for program in (options.old, options.new))
    archive = build_archive(ROOT / ".state" / "cache")
    with tempfile.TemporaryDirectory() as name:
        place = Path(name, "clusters")
        place.mkdir()
        restore = generate(place, options.secrets)
        keys = json.loads((place / "keys.json").read_text())["keys"]
        same_keys = {"holdfast_secret_shares": len(keys), "holdfast_secret_threshold": len(keys) // 2 + 1}
        pair = Pair(
            place,
            Side(place, "old", old, 1, archive, **same_keys),
            Side(place, "holdfast", new, 3 if options.outage else 1, archive, **same_keys),
        )
        try:
            for arguments in ([*BUILD, "-e", "holdfast_group=old"], ["holdfast.raft.restore", *restore], BUILD):
                run(pair, *arguments)
            seconds, memory = check(pair)
            print(f"{options.secrets} secrets, check: {seconds:.1f} s, {memory} MiB", flush=True)
            if options.base:
                pair.environment["ANSIBLE_COLLECTIONS_PATH"] = collections_of(options.base, Path(name))
                base_s, memory = check(pair)
                del pair.environment["ANSIBLE_COLLECTIONS_PATH"]
                print(f"{seconds / base_s:.2f} of {options.base} ({base_s:.1f} s, {memory} MiB)", flush=True)
            if options.outage:
                print(f"outage: {outage(pair):.0f} s")
        finally:
            pair.old.stop()
            pair.new.stop()


if __name__ == "__main__":
    main()
