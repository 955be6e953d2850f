# SPDX-License-Identifier: Apache-2.0
"""`python -m bench.tokens [--count N]` compares the removal of tokens with logins, on one real server.

It also prints every step of the server's event loop that took more than 20 ms of processor time.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import os
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

ROOT = Path(__file__).parents[1]
sys.path.insert(0, str(ROOT / "node"))
sys.path.insert(0, str(ROOT / "node" / "src"))

from tests.integration.harness import Server, ServerGroup, held, wait_for

CONNECTIONS = 64
PATIENCE = 1800.0  # seconds
TOMORROW = (
    "import runpy, time; now = time.time; time.time = lambda: now() + 86400; runpy.run_module('holdfast', "
    "run_name='__main__')"
)


def post_many(server: Server, count: int, path: str, body: dict[str, object], token: str = "") -> None:
    """Send the same request `count` times."""
    text = json.dumps(body)
    head = f"POST /v1/{path} HTTP/1.1\r\nHost: bench\r\nX-Vault-Token: {token}\r\nContent-Length: {len(text)}\r\n\r\n"

    async def connection(number: int) -> None:
        reader, writer = await asyncio.open_connection("127.0.0.1", server.api_port)
        for _ in range(number, count, CONNECTIONS):
            writer.write((head + text).encode())
            response = await reader.readuntil(b"}\n")
            if not response.startswith(b"HTTP/1.1 200"):
                sys.exit(f"{path} failed: {response.decode()}")
        writer.close()

    async def run() -> None:
        await asyncio.gather(*map(connection, range(CONNECTIONS)))

    asyncio.run(run())


def timed(name: str, work: Callable[[], object], logins: float = 0.0) -> float:
    """Print and return the seconds that `work` takes."""
    began = time.monotonic()
    work()
    seconds = time.monotonic() - began
    print(
        f"{name:<34} {seconds:8.3f} s" + (f"  {logins / seconds:5.1f} times as fast as logins" if logins else ""),
        flush=True,
    )
    for line in held():
        print("  " + line[:400])
    return seconds


def measure(cluster: ServerGroup, count: int) -> None:
    """Create `count` tokens and time their removal, once for each way to remove them."""
    server = cluster.leader()

    def must(method: str, path: str, body: object = None) -> bytes:
        answer = server.request(method, path, body, timeout=PATIENCE)
        if not 200 <= answer.status < 300:
            sys.exit(f"{path} failed: {answer.status} {answer.body.decode()}")
        return answer.body

    def only_the_root_token_is_left() -> bool:
        return len(server.request("LIST", "auth/token/accessors?limit=2").data.get("keys", ())) == 1

    must("POST", "sys/auth/approle", {"type": "approle"})
    must("POST", "auth/approle/role/app", {"role_id": "app", "token_ttl": "1h"})
    must("POST", "auth/approle/role/app/custom-secret-id", {"secret_id": "app"})
    logins = timed(
        "logins", lambda: post_many(server, count, "auth/approle/login", {"role_id": "app", "secret_id": "app"})
    )
    timed("list all accessors", lambda: must("LIST", "auth/token/accessors"))
    timed("list ten accessors", lambda: must("LIST", "auth/token/accessors?limit=10"))
    timed("seal and unseal", lambda: (must("POST", "sys/seal"), cluster.unseal(server), cluster.leader()))
    snapshot = must("GET", "sys/storage/raft/snapshot")
    timed("disable their auth method", lambda: must("DELETE", "sys/auth/approle"), logins)

    must("POST", "sys/storage/raft/snapshot", snapshot)
    server.stop()
    server.program = [sys.executable, "-c", TOMORROW]
    server.start()
    cluster.unseal(server)
    timed(
        "expiry, from the unseal on",
        lambda: wait_for(only_the_root_token_is_left, "all have expired", PATIENCE),
        logins,
    )

    parent = json.loads(must("POST", "auth/token/create", {"ttl": "1h"}))["auth"]["client_token"]
    timed("create children", lambda: post_many(server, count, "auth/token/create", {"ttl": "1h"}, parent))
    timed("revoke their parent", lambda: must("POST", "auth/token/revoke", {"token": parent}), logins)
    wait_for(only_the_root_token_is_left, "all are revoked")

    path = "auth/approle/role/app/secret-id"
    timed("create secret IDs", lambda: post_many(server, count, path, {}, cluster.token))
    timed("list all secret IDs", lambda: must("LIST", path))
    timed("list ten secret IDs", lambda: must("LIST", path + "?limit=10"))
    timed("delete their role", lambda: must("DELETE", "auth/approle/role/app"))


def main() -> None:
    """Start a server in a temporary directory, and measure."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--count", type=int, default=100_000)
    count = parser.parse_args().count
    os.environ["HOLDFAST_STEP_LIMIT"] = "20"
    print(f"{count:,} tokens, {CONNECTIONS} connections")
    with tempfile.TemporaryDirectory(prefix="holdfast-bench-") as folder:
        cluster = ServerGroup(Path(folder))
        try:
            measure(cluster.build(1), count)
        finally:
            cluster.close()


if __name__ == "__main__":
    main()
