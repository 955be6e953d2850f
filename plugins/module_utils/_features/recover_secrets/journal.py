# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The record of a recovery that has begun to write. It has names, and no values.

Without it, a repeated run could take a new snapshot of the half-recovered folder. It could also not tell a half-written
history from a secret that somebody has written again.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import pathlib
import typing as t

from .names import Wanted


class Journal:
    """The record for one set of items.

    The interrupted run used snapshots from `before`, and was to create the objects in `unfinished`.
    """

    def __init__(self, home: str, wanted: Wanted) -> None:
        digest = hashlib.sha256(json.dumps(sorted(wanted.targets.items())).encode()).hexdigest()
        self.path = pathlib.Path(home, f"recovery-{digest[:12]}.json")
        self.before = 0
        self.unfinished: t.AbstractSet[str] = frozenset()
        with contextlib.suppress(OSError, ValueError, KeyError, TypeError):
            stored = json.loads(self.path.read_text(encoding="utf-8"))
            before = int(stored["before"])
            self.unfinished = frozenset(stored["unfinished"])
            self.before = before  # A damaged record is ignored as a whole.

    def begin(self, before: int, unfinished: t.Iterable[str]) -> None:
        """Write the record, or raise OSError."""
        draft = self.path.with_suffix(".new")
        with open(os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w", encoding="utf-8") as file:
            json.dump({"before": before, "unfinished": list(unfinished)}, file)
        draft.replace(self.path)

    def end(self) -> None:
        if self.path.exists():
            self.path.unlink()
