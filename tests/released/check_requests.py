# SPDX-License-Identifier: GPL-3.0-or-later
"""A check that recorded requests get the responses that the latest release gave.

    .venv/bin/python check_requests.py CHECKOUT

Statuses and fields must stay. New fields, and the wording of errors and warnings, may differ.
"""

from __future__ import annotations

import sys
import tempfile
from pathlib import Path

from faults import report
from replay import Exchange, Replay, load
from servers import ports
from sets import new_server
from versions import LATEST

HERE = Path(__file__).resolve().parent


def check(program: Path, exchanges: list[Exchange]) -> list[str]:
    """Replay a recording on a new server, and return the faults."""
    faults = []
    with ports() as free_ports, tempfile.TemporaryDirectory() as folder:
        with new_server(program, Path(folder), free_ports) as (server, _init):
            replay = Replay(server)
            for exchange in exchanges:
                _status, error = replay.send(exchange)
                if error:
                    faults.append(f"{exchange['title']}: {exchange['method']} {exchange['path']}: {error}")
    return faults


def main() -> int:
    program = Path(sys.argv[1]).resolve() / ".venv" / "bin" / "holdfast"
    return report([f"{LATEST}, {fault}" for fault in check(program, load(HERE / LATEST / "requests.jsonl"))])


if __name__ == "__main__":
    sys.exit(main())
