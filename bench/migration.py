# SPDX-License-Identifier: Apache-2.0
"""The time for the check of a move from Vault to three servers of OpenBao, and the outage of that move.

python -m bench.migration VAULT OPENBAO [SECRETS] [--base COMMIT]
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

import requests

from bench import snapshots
from bench.bench import ROOT, ServerGroup, certificate

sys.path.append(str(ROOT / "tests"))

from framework.migrations import BUILD, MOVE, Pair, Side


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


def measure(pair: Pair) -> str:
    """Start the move, and end it as soon as the new cluster serves a secret. The proof comes after the outage."""
    client, tasks = pair.old.local.session(), dict[str, float]()
    process = pair.start(*MOVE, "-e", "holdfast_leave_behind=agent-registry/")

    def note_tasks() -> None:
        for line in process.stdout or ():
            tasks.setdefault(line.rstrip(" *\n"), time.monotonic())

    def serves(side: Side) -> bool:
        for host in side.hosts.values():
            with contextlib.suppress(requests.RequestException):
                if client.get(
                    f"{host['holdfast_node_api_addr']}/v1/secret/data/key1", verify=side.local.ca_cert, timeout=1
                ).ok:
                    return True
        return False

    threading.Thread(target=note_tasks, daemon=True).start()
    last_served = 0.0
    while (old := serves(pair.old)) or not serves(pair.new):
        last_served = time.monotonic() if old else last_served
        if process.poll() is not None:
            raise SystemExit("\n".join(tasks))
        time.sleep(0.2)
    outage = time.monotonic() - last_served
    os.killpg(process.pid, signal.SIGKILL)
    return (
        f"check: {tasks['TASK [Show what moves]'] - tasks['TASK [Plan and check the migration]']:.0f} s, outage: "
        f"{outage:.0f} s"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("vault")
    parser.add_argument("openbao")
    parser.add_argument("secrets", type=int, nargs="?", default=10_000)
    parser.add_argument("--base", help="run the move with the collection of this commit")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        place = Path(name, "clusters")
        place.mkdir()
        restore = generate(place, options.secrets)
        keys = json.loads((place / "keys.json").read_text())["keys"]
        same_keys = {"holdfast_secret_shares": len(keys), "holdfast_secret_threshold": len(keys) // 2 + 1}
        pair = Pair(
            place,
            Side(place, "old", options.vault, 1, "", **same_keys),
            Side(place, "holdfast", options.openbao, 3, "", **same_keys),
        )
        try:
            for arguments in ([*BUILD, "-e", "holdfast_group=old"], ["holdfast.raft.restore", *restore], BUILD):
                run(pair, *arguments)
            if options.base:
                tree = [
                    "git",
                    "-C",
                    str(ROOT),
                    "archive",
                    "--prefix=base/ansible_collections/holdfast/raft/",
                    options.base,
                ]
                subprocess.run(["tar", "-xC", name], input=subprocess.check_output(tree), check=True)
                pair.environment["ANSIBLE_COLLECTIONS_PATH"] = f"{name}/base"
            print(f"{options.secrets} secrets, {measure(pair)}")
        finally:
            pair.old.stop()
            pair.new.stop()


if __name__ == "__main__":
    main()
