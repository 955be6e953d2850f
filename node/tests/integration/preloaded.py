# SPDX-License-Identifier: Apache-2.0
"""The code that the parent of all forked processes (forked.py) imports, and the start of each child."""

from __future__ import annotations

import gc
import importlib
import os
import sys
from collections.abc import Sequence
from pathlib import Path

from holdfast.__main__ import main
from holdfast.consensus.transport import clone_guard
from holdfast.telemetry import redact

for name in (
    "cli.main",
    "cli.server",
    "cli.hardening",
    "cli.operator",
    "node",
    "storage.raft.backend",
    "storage.postgresql.table",
):
    importlib.import_module(f"holdfast.{name}")
gc.freeze()


def run(arguments: list[str], environment: dict[str, str], streams: Sequence[Path]) -> None:
    """Turn this process into `holdfast ARGUMENTS`."""
    for descriptor, path in enumerate(streams):
        with path.open("ab" if descriptor else "rb") as file:
            os.dup2(file.fileno(), descriptor)
    sys.stdin = os.fdopen(os.dup(0), encoding="utf-8")
    sys.argv = ["holdfast", *arguments]
    os.environ.clear()
    os.environ.update(environment)
    for module in (clone_guard, redact):  # Each draws a random value for its process when it is imported.
        importlib.reload(module)
    main()
