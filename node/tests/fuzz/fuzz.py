# SPDX-License-Identifier: Apache-2.0
"""`python -m tests.fuzz.fuzz TARGET SECONDS SEED` runs coverage-guided fuzzing (atheris) on one target.

A failing input is saved in the target's corpus. Inputs that only reach new code are kept in .state/attack/ for the next
run.
"""

from __future__ import annotations

import base64
import hashlib
import importlib
import random
import sys
import time
from collections.abc import Callable
from pathlib import Path

from holdfast.telemetry import setup_logging
from tests.fuzz.limits import limit_memory, timed

HERE = Path(__file__).parent
CORPUS = HERE / "corpus"
FOUND = HERE.parents[2] / ".state" / "attack"
TARGETS = sorted(path.stem for path in (HERE / "targets").glob("[a-z]*.py"))
LONGEST = 8192  # bytes of an input
PARSERS = [  # instrumented modules; the rest would add seconds to every start
    *(
        f"holdfast.{room}"
        for room in ("cluster.ca", "config", "consensus", "engines", "hcl", "http", "logical", "snapshot", "state")
    ),
    "holdfast.core.paths",
    "holdfast.core.policy",
]
WITHOUT_GUIDE = "atheris is not there for this Python or machine: inputs are changed at random"


def seeds(target: str) -> list[Path]:
    """Return the files in the target's corpus."""
    return sorted((CORPUS / target).iterdir())


def minimised_inputs(target: str) -> list[bytes]:
    """Return the inputs that minimise.py has selected from earlier runs. A new target has none."""
    path = CORPUS / f"{target}.base64"
    lines = path.read_bytes().splitlines() if path.exists() else []
    return [base64.b64decode(line) for line in lines]


def guided(target: str, seconds: float, seed: int) -> None:
    """Fuzz with atheris, or raise ImportError. libFuzzer exits the process, with status 0 if nothing was found."""
    import atheris

    with atheris.instrument_imports(include=PARSERS):
        module = importlib.import_module(f"tests.fuzz.targets.{target}")
    options = [
        f"-max_total_time={max(1, round(seconds))}",
        f"-max_len={LONGEST}",
        f"-artifact_prefix={CORPUS / target}/",
        f"-seed={seed % 2**32 or 1}",  # libFuzzer has 32 bits, and takes 0 for a random seed
    ]
    workspace = FOUND / target
    workspace.mkdir(parents=True, exist_ok=True)
    for data in minimised_inputs(target):
        (workspace / hashlib.sha1(data).hexdigest()).write_bytes(data)
    options += [str(workspace), str(CORPUS / target)]
    limit_memory()
    atheris.Setup([sys.argv[0], *options], timed(module.one))
    atheris.Fuzz()


def _changed(rng: random.Random, data: bytes, other: bytes) -> bytes:
    """Return `data` with a few random mutations."""
    for _ in range(rng.randint(1, 4)):
        start = rng.randint(0, len(data))
        end = min(len(data), start + rng.choice((0, 1, 1, 2, 4, 16, 100)))
        cut = rng.randint(0, len(other))
        piece = rng.choice(
            (b"", rng.randbytes(rng.randint(1, 4)), data[start:end] * 2, other[cut : cut + rng.randint(1, 32)])
        )
        data = data[:start] + piece + data[end:]
    return data[:LONGEST]


def unguided(target: str, seconds: float, seed: int) -> None:
    """Fuzz with random mutations, without atheris."""
    one: Callable[[bytes], None] = timed(importlib.import_module(f"tests.fuzz.targets.{target}").one)
    limit_memory()
    rng = random.Random(seed)
    known = [path.read_bytes() for path in seeds(target)] + minimised_inputs(target)
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        data = _changed(rng, rng.choice(known), rng.choice(known))
        try:
            one(data)
        except BaseException:
            (CORPUS / target / f"crash-{hashlib.sha1(data).hexdigest()}").write_bytes(data)
            raise


def main(target: str, seconds: str, seed: str) -> None:
    """Fuzz one target."""
    setup_logging("error", "json")  # refusals are expected
    try:
        guided(target, float(seconds), int(seed))
    except ImportError as error:
        if error.name != "atheris":
            raise
        print(WITHOUT_GUIDE, flush=True)
        unguided(target, float(seconds), int(seed))


if __name__ == "__main__":
    main(*sys.argv[1:])
