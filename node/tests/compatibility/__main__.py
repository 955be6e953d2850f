# SPDX-License-Identifier: Apache-2.0
"""`python -m tests.compatibility` writes the tables.

If BAO_BIN names an OpenBao binary, its responses are recorded first.
"""

from __future__ import annotations

import asyncio
import json
import os
import tempfile
from pathlib import Path
from typing import Any

from tests.compatibility import identities, page
from tests.compatibility.answers import ask
from tests.compatibility.shapes import LAUNCHER
from tests.integration.harness import Server, ServerGroup


def record_identities(folder: Path) -> None:
    """Run the script about identity and logins on one OpenBao server, and store its transcript, a line per step."""
    cluster = ServerGroup(folder)
    try:
        server = cluster.build(1).leader()

        async def call(method: str, path: str, body: Any, token: str) -> tuple[int, Any]:
            answer = await asyncio.to_thread(
                server.request, method, path, body, token
            )  # The providers run in the loop.
            return answer.status, answer.json

        found = asyncio.run(identities.transcript(call, cluster.token, folder))
    finally:
        cluster.close()
    lines = ",\n".join(f" {json.dumps(step)}: {json.dumps(answer)}" for step, answer in found.items())
    identities.OPENBAO.write_text(f"{{\n{lines}\n}}\n", encoding="utf-8")


def main() -> None:
    """Run the servers in a temporary directory and write the tables."""
    own = Server.program
    with tempfile.TemporaryDirectory() as folder:
        if os.environ.get("BAO_BIN"):
            Server.program = ["sh", "-c", LAUNCHER, os.environ["BAO_BIN"]]
            found = ask(Path(folder) / "openbao", pause=8)  # a restore goes on for seconds after its answer
            page.OPENBAO.write_text(json.dumps(found, indent=1) + "\n", encoding="utf-8")
            record_identities(Path(folder) / "identities")
            Server.program = own
        page.write("differences", page.differences())
        page.write("routes", page.routes())
        page.write("answers", page.answers(ask(Path(folder) / "holdfast"), page.recorded()))


if __name__ == "__main__":
    main()
