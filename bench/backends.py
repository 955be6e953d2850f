# SPDX-License-Identifier: Apache-2.0
"""A benchmark of KV v2 reads and writes on a single server with each storage backend.

Run it with `python -m bench.backends [--seconds N] [--keys N]`. It uses TLS and syncs every write. It also reports
memory use, for PostgreSQL with a million keys. As with `bench.bench`, compare ratios rather than absolute numbers.
"""

from __future__ import annotations

import argparse
import json
import sys
import tempfile
from pathlib import Path
from typing import Any

import psycopg
from tests.integration.harness import Server, wait_for
from tests.postgres import Postgres

# isort: skip  # knows where the tests are
from bench.bench import VALUE, WARM_UP, certificate, lua, memory, processor_time, wrk


def ready(folder: Path, name: str, storage: dict[str, Any], url: str) -> Server:
    """Start and return an unsealed server with `storage` and a KV v2 mount."""
    server = Server(folder / name, name, tls=certificate(folder))
    config = json.loads(server.config.read_text())
    server.config.write_text(json.dumps({**config, "storage": storage or config["storage"]}))
    server.environment = {"BAO_PG_CONNECTION_URL": url}
    server.start()
    made = server.post("sys/init", {"secret_shares": 1, "secret_threshold": 1}).json
    server.token = made["root_token"]
    server.post("sys/unseal", {"key": made["keys"][0]})
    wait_for(lambda: server.get("sys/health").status == 200, f"{name} serves")
    assert server.post("sys/mounts/secret", {"type": "kv", "options": {"version": "2"}}).status == 204
    return server


def load(server: Server, seconds: int, folder: Path) -> None:
    """Measure and print the read and write rates."""
    for number in range(1000):
        assert server.post(f"secret/data/{number}", {"data": {"v": VALUE}}).status == 200
    for write in (False, True):
        for connections in (1, 64):
            before = processor_time(server)
            got = wrk(server, connections, seconds, lua(server.token, "secret/data/", write), folder)
            used = (processor_time(server) - before) / max(1.0, got["rps"] * (WARM_UP + seconds)) * 1e6
            print(
                f"  {server.node_id} {'write' if write else 'read'}, {connections} connections: {got['rps']:,.0f}/s "
                f"p50 {got['p50']:.2f} ms p99 {got['p99']:.1f} ms, "
                f"{used:.0f} µs of the server's processor{'; with errors' if got['errors'] else ''}",
                flush=True,
            )


def fill(url: str, count: int) -> None:
    """Insert `count` copies of a stored value. They only enlarge the table, and the server never reads them."""
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute(
            "INSERT INTO openbao_kv_store SELECT parent_path, path, n || key, value FROM "
            "(SELECT * FROM openbao_kv_store ORDER BY length(value) DESC LIMIT 1) AS one, generate_series(1, %s) AS n",
            (count,),
        )
        connection.execute("ANALYZE openbao_kv_store")


def main() -> int:
    """Benchmark each backend and print the results."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--keys", type=int, default=1_000_000)
    options = parser.parse_args()
    postgres = Postgres(durable=True)
    servers: list[Server] = []
    try:
        with tempfile.TemporaryDirectory() as name:
            folder = Path(name)
            kinds = {"raft": {}, "file": {"file": {"path": str(folder / "values")}}, "postgresql": {"postgresql": {}}}
            for kind, storage in kinds.items():
                servers.append(ready(folder, kind, storage, postgres.url()))
                load(servers[-1], options.seconds, folder)
                if kind == "postgresql":
                    fill(postgres.url(), options.keys)
                    load(servers[-1], options.seconds, folder)
                print(f"  {kind}: {memory(servers[-1])} MiB", flush=True)
                servers[-1].stop()
    finally:
        for server in servers:
            if not server.ended():
                server.kill()
        postgres.close()
    return 0


if __name__ == "__main__":
    sys.exit(main())
