# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The data that tasks give the collector of a run's result. See decision 69.

A task's result cannot carry them, because Ansible masks its keys and values before a callback gets it. They go through
a file in memory, which Ansible's main process opens and its workers inherit.
"""

from __future__ import annotations

import contextlib
import typing as t

from ...module_utils._base.memory_file import SharedLog

Kind = t.Literal["begun", "reported", "objects", "warning", "summary_warnings"]


class Channel(SharedLog):
    """A queue with many writers and one reader. It drops the messages until the reader has opened it."""

    def __init__(self) -> None:
        super().__init__()
        self._received = 0
        self._summary_warnings: list[str] | None = None

    def open(self) -> None:
        super().open()
        self._received = 0

    def send(self, kind: Kind, data: object) -> None:
        self.add([kind, data])

    def receive(self) -> list[tuple[Kind, t.Any]]:
        """Return the messages since the last call."""
        messages = self.values(self._received)
        self._received += len(messages)
        return [tuple(message) for message in messages]

    def warn(self, text: str) -> None:
        if self._summary_warnings is None:
            self.send("warning", text)
        else:
            self._summary_warnings.append(text)

    @contextlib.contextmanager
    def summarising(self) -> t.Iterator[None]:
        """Let the warnings in this block replace those of the playbook's previous summary, which is not printed."""
        self._summary_warnings = []
        try:
            yield
        finally:
            self.send("summary_warnings", self._summary_warnings)
            self._summary_warnings = None


CHANNEL = Channel()


def warning_line(text: str) -> str:
    """Return a report's line for a warning, and add the warning to the run's result."""
    CHANNEL.warn(text)
    return f"WARNING: {text}"
