# SPDX-License-Identifier: Apache-2.0
"""The time of recover_secrets for a whole mount, beside that of a drill and of a plain client's writes.

python -m bench.recovery [--program OPENBAO] [SECRETS ...]
"""

from __future__ import annotations

import argparse
import http.client
import json
import os
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench.bench import ROOT

sys.path.append(str(ROOT / "tests"))

from framework.drills import Drill, RecoverSecrets, save
from framework.single_server import HOLDFAST, SingleServer
from framework.waiting import until

CONNECTIONS = 8


def write(server: SingleServer, count: int) -> None:
    def send(first: int) -> None:
        connection = http.client.HTTPConnection("127.0.0.1", server.port)
        for number in range(first, count, CONNECTIONS):
            body = json.dumps({"data": {"password": os.urandom(64).hex()}}).encode()
            connection.request(
                "PUT", f"/v1/secret/data/{number // 100}/{number}", body, {"X-Vault-Token": server.token}
            )
            response = connection.getresponse()
            content = response.read()
            if response.status != http.HTTPStatus.OK:
                raise SystemExit(content)

    with ThreadPoolExecutor(CONNECTIONS) as pool:
        list(pool.map(send, range(CONNECTIONS)))


def timed(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return time.monotonic() - began


def measure(program: str, count: int, place: Path) -> str:
    with SingleServer(program, place / "server") as server:
        server.request("POST", "sys/mounts/secret", {"type": "kv-v2"}).raise_for_status()
        until(lambda: server.request("GET", "secret/config").ok)
        writing = timed(lambda: write(server, count))
        given = {"holdfast_snapshot_file": save(server, place / "a.snap"), "holdfast_restore_timeout": 3600}
        drill = timed(lambda: Drill(server, place, **given).report())
        # In a mount that exists, each secret is also compared, which is the slower case.
        items = {"holdfast_items": "secret/", "holdfast_items_to": "secret/recovered/"}
        recovery = timed(lambda: RecoverSecrets(server, place, **items, **given).finish())
        server.request("GET", f"secret/data/recovered/{(count - 1) // 100}/{count - 1}").raise_for_status()
    times = f"writing {writing:.1f} s, drill {drill:.1f} s, recovery {recovery:.1f} s"
    return f"{count} secrets: {times}, ratio {recovery / (writing + drill):.2f}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--program", default=HOLDFAST)
    parser.add_argument("secrets", type=int, nargs="*", default=[10_000, 100_000])
    options = parser.parse_args()
    for count in options.secrets:
        with tempfile.TemporaryDirectory() as place:
            print(measure(options.program, count, Path(place)), flush=True)


if __name__ == "__main__":
    main()
