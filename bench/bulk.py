# SPDX-License-Identifier: Apache-2.0
"""The time and memory of the drill and of recover_secrets, and the effect of bulk reading on other clients.

python -m bench.bulk [--program OPENBAO] [--base COMMIT] [SECRETS ...]
"""

from __future__ import annotations

import argparse
import json
import os
import sys
import tempfile
import types
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import cast

from bench.bench import ROOT, Server, repeating, wrk
from bench.runs import collections_of, watch

sys.path.append(str(ROOT / "tests"))

from ansible_collections.holdfast.raft.plugins.module_utils._features.drill.contents import Reader
from ansible_collections.holdfast.raft.plugins.module_utils._host.sandbox.browser import Browser
from ansible_collections.holdfast.raft.plugins.module_utils._http.host_client import Api
from framework.drills import Drill, RecoverSecrets, save
from framework.single_server import HOLDFAST, SingleServer
from framework.waiting import until

FOLDER_SIZE = 100
LOAD_S = 5


def mount(server: SingleServer, name: str) -> None:
    server.request("POST", f"sys/mounts/{name}", {"type": "kv-v2"}).raise_for_status()
    until(lambda: server.request("GET", f"{name}/config").ok)


def fill(server: SingleServer, count: int) -> None:
    client = Browser(Api(server.url, server.token))

    def write(number: int) -> None:
        body = json.dumps({"data": {"password": os.urandom(64).hex()}}).encode()
        client.send("PUT", f"secret/data/{number // FOLDER_SIZE}/{number}", body)

    client.each(write, range(count))


def load(server: SingleServer, count: int, connections: int) -> dict[str, float]:
    """Read the secrets with wrk, and return its results."""
    path = f'"/v1/secret/data/" .. math.floor(n % {count} / {FOLDER_SIZE}) .. "/" .. (n % {count})'
    target = cast(Server, types.SimpleNamespace(address=server.url))
    results = wrk(target, connections, LOAD_S, repeating(server.token, path, None), server.home)
    if results["errors"]:
        raise SystemExit("some of wrk's requests have failed")
    return results


def latency(server: SingleServer, count: int) -> str:
    """Describe another client's latency alone, and in the worst period of a whole reading."""
    alone = load(server, count, 1)
    with ThreadPoolExecutor() as pool:
        reading = pool.submit(Reader(Api(server.url, server.token)).read)
        periods = [load(server, count, 1)]
        while not reading.done():
            periods.append(load(server, count, 1))
        reading.result()
    changes = []
    for name in ("p50", "p99"):
        worst = max(period[name] for period in periods)
        changes.append(f"{name} from {alone[name]:.1f} to {worst:.1f} ms")
    return ", ".join(changes)


def measure(server: SingleServer, count: int, place: Path, base: str) -> None:
    def drill(snapshot: Path) -> tuple[float, int, float]:
        run = Drill(server, place, holdfast_snapshot_file=snapshot)
        seconds, memory = watch(run.process)
        return seconds, memory, run.report()["recovery_seconds"]

    def recover(item: str, target: str, collections: str = "") -> tuple[float, int]:
        mount(server, target)  # In a mount that exists, each secret is also compared, which is the slower case.
        RecoverSecrets.collections = collections
        items = {"holdfast_items": f"secret/{item}", "holdfast_items_to": f"{target}/{item}"}
        run = RecoverSecrets(server, place, holdfast_snapshot_file=full, holdfast_restore_timeout=3600, **items)
        usage = watch(run.process)
        run.finish()
        server.request("GET", f"{target}/data/0/0").raise_for_status()
        return usage

    mount(server, "secret")
    empty_s, _memory, empty_restore_s = drill(save(server, place / "empty.snap"))
    fill(server, count)
    full = save(server, place / "full.snap")
    wrk_s = 2 * count / load(server, count, 64)["rps"]
    drill_s, memory, restore_s = drill(full)
    print(f"{count} secrets. Two reads of each with wrk: {wrk_s:.1f} s. Empty drill: {empty_s:.1f} s")
    print(f"  drill: {drill_s:.1f} s, {memory} MiB; less the empty one, {(drill_s - empty_s) / wrk_s:.2f} of wrk")
    print(f"  another client's latency during the reading: {latency(server, count)}")
    seconds, memory = recover("0/0", "one")
    ansible_s = empty_s - empty_restore_s
    print(f"  one secret: {seconds:.1f} s, {memory} MiB; restore {restore_s} s, Ansible {ansible_s:.1f} s", flush=True)
    # The base runs first, so that the server's larger data counts against this version.
    base_s = recover("", "base", collections_of(base, place))[0] if base else 0
    seconds, memory = recover("", "whole")
    ratio = f"; {seconds / base_s:.2f} of {base} ({base_s:.1f} s)" if base else ""
    print(f"  whole mount: {seconds:.1f} s, {memory} MiB{ratio}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--program", default=HOLDFAST)
    parser.add_argument("--base", default="", help="also recover the mount with the collection of this commit")
    parser.add_argument("secrets", type=int, nargs="*", default=[10_000, 100_000])
    options = parser.parse_args()
    for count in options.secrets:
        with tempfile.TemporaryDirectory() as place, SingleServer(options.program, Path(place, "server")) as server:
            measure(server, count, Path(place), options.base)


if __name__ == "__main__":
    main()
