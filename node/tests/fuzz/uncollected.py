# SPDX-License-Identifier: Apache-2.0
"""`python -m tests.fuzz.uncollected server …`: holdfast without its garbage collector.

What only the collector could free stays, and SIGRTMIN writes it into the file that FOUND names: a line for each kind of object, with
how many there are and how many bytes they hold.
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
