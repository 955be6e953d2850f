# SPDX-License-Identifier: Apache-2.0
"""`python -m tests.fuzz.uncollected server …` runs holdfast with the garbage collector disabled.

On SIGRTMIN, it writes the objects that only the collector could free to the file named by FOUND. Each line gives a
type, its count and its size in bytes.
"""

from __future__ import annotations

import gc
import json
import os
import signal
import sys
from collections import Counter
from pathlib import Path


def _look(*_: object) -> None:
    gc.set_debug(gc.DEBUG_SAVEALL)
    gc.collect()
    gc.set_debug(0)
    counts, sizes = Counter[str](), Counter[str]()
    for found in gc.garbage:
        kind = f"{type(found).__module__}.{type(found).__qualname__}"
        counts[kind] += 1
        held = [part for part in gc.get_referents(found) if isinstance(part, str | bytes | bytearray)]
        sizes[kind] += sys.getsizeof(found) + sum(map(sys.getsizeof, held))
    gc.garbage.clear()
    gc.collect()
    target = Path(os.environ["FOUND"])
    target.with_suffix(".new").write_text(json.dumps({kind: [counts[kind], sizes[kind]] for kind in counts}))
    target.with_suffix(".new").rename(target)


if __name__ == "__main__":
    gc.enable = lambda: None
    signal.signal(signal.SIGRTMIN, _look)
    from holdfast.__main__ import main

    main()
