# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The commands that a report lists below `next:`, and their printed forms. No I/O."""

from __future__ import annotations

import typing as t


class NextStep(t.NamedTuple):
    """A command for the operator. It runs on `host`, or on the controller if that is empty.

    `note` gives its purpose or a condition. Write it without quotation marks, apostrophes or other shell syntax,
    because an operator may paste it together with the command.
    """

    command: str
    note: str = ""
    host: str = ""

    @property
    def comment(self) -> str:
        """Return the host and the note, as the operator reads them."""
        place = f"on {self.host}" if self.host else ""
        return ", ".join(part for part in (place, self.note) if part)

    def as_line(self) -> str:
        return f"{self.command}   # {self.comment}" if self.comment else self.command

    def as_sentence(self) -> str:
        """Return the step as the last sentence of an error."""
        return f"Next ({self.comment}): {self.command}" if self.comment else f"Next: {self.command}"


def printed(steps: t.Iterable[NextStep]) -> list[str]:
    """Return the lines of these steps. A comment has its own line, because zsh would take it for arguments."""
    lines = []
    for step in steps:
        if step.comment:
            lines.append(f"# {step.comment}:")
        lines.append(step.command)
    return lines


def new_steps(steps: t.Iterable[NextStep], shown: t.Sequence[NextStep]) -> list[NextStep]:
    """Leave out the steps whose command is shown already. On a host, the host and the note must be the same too."""
    shown_commands = [step.command for step in shown]

    def is_shown(step: NextStep) -> bool:
        return step in shown if step.host else step.command in shown_commands

    return [step for step in steps if not is_shown(step)]
