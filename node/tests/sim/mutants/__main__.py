# SPDX-License-Identifier: Apache-2.0
"""Print the table of mutants and note the seeds that catch them; exit 1 when one survived.

When all are caught, record the hash of the code. The tests skip the mutants while it is unchanged.
"""

from __future__ import annotations

import json
import logging
import sys
from concurrent.futures import ProcessPoolExecutor

from tests.sim.mutants import KNOWN, MUTANTS, caught_by
from tests.sim.version import MUTANTS_CAUGHT, source_hash

LIMIT = 300


def _try(name: str) -> tuple[int, str] | None:
    logging.disable()
    return caught_by(name, LIMIT)


def main() -> int:
    """Try the named mutants, or all."""
    names = sys.argv[1:] or list(MUTANTS)
    seeds: dict[str, int] = json.loads(KNOWN.read_text()) if KNOWN.exists() else {}
    survived, version = 0, source_hash()
    print("| mutant | attacks | seed | caught by |\n|---|---|---|---|")
    with ProcessPoolExecutor() as workers:
        for name, found in zip(names, workers.map(_try, names), strict=True):
            survived += found is None
            seed, what = found if found else (f"none up to {LIMIT}", "nothing")
            if found:
                seeds[name] = found[0]
            print(f"| {name.replace('_', ' ')} | {MUTANTS[name][0]} | {seed} | {what[:90]} |", flush=True)
    KNOWN.write_text(json.dumps({name: seeds[name] for name in MUTANTS if name in seeds}, indent=1) + "\n")
    if not survived and set(names) == set(MUTANTS):
        MUTANTS_CAUGHT.write_text(version + "\n")
    return 1 if survived else 0


if __name__ == "__main__":
    sys.exit(main())
