# SPDX-License-Identifier: Apache-2.0
"""`python -m bench.identity COMMIT` shows what identity adds to a KV v2 read, compared with a commit that lacks it.

It counts the Python bytecodes of a read, which do not depend on machine load, and takes the processor time of the
fastest round. Clients feed one server's listener directly, so the network and TLS do not dilute a difference.
"""

from __future__ import annotations

import json
import logging
import math
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

ROOT = Path(__file__).parents[1]
READS, GROUPS, ROUNDS = 64, 10, 300
RULE = 'path "secret/data/%s/*" { capabilities = ["read"] }'
PLAIN, ENTITY = "without an entity", "with an entity, ten groups and a templated policy"


async def tokens(node: Any, root: str) -> dict[str, str]:
    """Write the secrets, and return each kind of token that this version has."""
    from holdfast.api.table import router
    from holdfast.core.pipeline.pipeline import Pipeline
    from holdfast.core.request import Request
    from holdfast.logical.response import Operation

    async def post(path: str, **body: Any) -> Any:
        return await Pipeline(node.core, router()).run(Request(Operation.UPDATE, path, body, root))

    for number in range(READS):
        await post(f"secret/data/ann/{number}", data={"v": "x" * 1024})
    await post("sys/policies/acl/plain", policy=RULE % "ann")
    found = {PLAIN: (await post("auth/token/create", policies=["plain"])).auth["client_token"]}
    await post("sys/auth/userpass", type="userpass")
    await post("auth/userpass/users/ann", password="planted")  # noqa: S106
    auth = (await post("auth/userpass/login/ann", password="planted")).auth  # noqa: S106
    if entity := auth["entity_id"]:
        await post(f"identity/entity/id/{entity}", name="ann")
        for number in range(GROUPS):  # Each group has a policy of its own.
            await post(f"sys/policies/acl/p{number}", policy=RULE % (number or "{{identity.entity.name}}"))
            await post("identity/group", policies=[f"p{number}"], member_entity_ids=[entity])
        found[ENTITY] = auth["client_token"]
    return found


async def count(node: Any, root: str, patch: Any) -> dict[str, Any]:
    """Return the bytecodes and the microseconds of one read for each kind of token."""
    from tests import calls

    clients, executed = calls.Clients(node), 0
    reads = {
        kind: [calls.http_request("GET", f"secret/data/ann/{number}", token) for number in range(READS)]
        for kind, token in (await tokens(node, root)).items()
    }
    patch.setattr(calls.driver, "TICK", 60.0)  # Keep periodic work out of the count.

    def trace(frame: Any, event: str, _argument: Any) -> Any:
        nonlocal executed
        frame.f_trace_opcodes = True
        executed += event == "opcode"
        return trace

    found = {kind: [math.inf, math.inf] for kind in reads}
    for number in range(ROUNDS):
        for kind, requests in reads.items():
            executed, began, traced = 0, time.thread_time(), number >= ROUNDS - 5
            sys.settrace(trace if traced else None)
            await clients.ask(requests)
            sys.settrace(None)
            cost = executed if traced else (time.thread_time() - began) * 1e6
            found[kind][not traced] = min(found[kind][not traced], cost / READS)
    return found


def report() -> None:
    """Print the result of `count` as JSON."""
    from tests.calls import measure

    logging.disable()
    print(json.dumps(measure(count)))


def measured(source: Path) -> dict[str, list[float]]:
    """Run `report` in a process that has the server from `source`."""
    environment = {**os.environ, "PYTHONPATH": f"{source}:{ROOT / 'node'}"}
    command = [sys.executable, "-c", "from bench.identity import report; report()"]
    return dict(json.loads(subprocess.check_output(command, env=environment, cwd=ROOT)))


def main(commit: str) -> None:
    """Measure both versions in turn, five times each, and print the lowest figures."""
    with tempfile.TemporaryDirectory() as folder:
        archive = subprocess.check_output(["git", "-C", ROOT, "archive", commit, "node/src"])
        subprocess.run(["tar", "-xC", folder], input=archive, check=True)
        sides = {commit: Path(folder), "checkout": ROOT}
        runs = [{name: measured(tree / "node" / "src") for name, tree in sides.items()} for _ in range(5)]
    for name in sides:
        for kind in runs[0][name]:
            bytecodes, micros = (min(run[name][kind][at] for run in runs) for at in (0, 1))
            print(f"{name}, a token {kind}: {bytecodes:,.0f} bytecodes, {micros:.1f} µs")


if __name__ == "__main__":
    main(sys.argv[1] if len(sys.argv) == 2 else sys.exit("usage: python -m bench.identity COMMIT"))
