# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Storage of check mode's forecast on the controller, from one task of a run to the next.

It is a file in the run's temporary directory, because a task needs the predictions of all hosts and earlier plays.
"""

from __future__ import annotations

import json
import pathlib
import typing as t

from ansible import constants

PLAYBOOKS = pathlib.Path(__file__).parents[3] / "playbooks"


def is_users_play(variables: t.Mapping[str, t.Any]) -> bool:
    """Return whether a task belongs to a play of the user, and not to one of the collection's playbooks."""
    directory = pathlib.Path(str(variables.get("playbook_dir"))).resolve()
    is_shipped = PLAYBOOKS.resolve() in (directory, *directory.parents)
    # The plan alone proves nothing, because it outlasts an imported playbook. _hf_member is set by vars/plan.yml.
    return not (is_shipped or "_hf_member" in variables)


def record(predictions: t.Mapping[str, t.Sequence[str]]) -> None:
    """Add a task's predictions. Each is one appended line, so that parallel tasks need no lock."""
    with _path().open("ab", buffering=0) as stream:
        stream.write(json.dumps(predictions).encode() + b"\n")


def read() -> dict[str, list[str]]:
    """Return the predictions of all earlier tasks."""
    forecast: dict[str, list[str]] = {}
    text = _path().read_text(encoding="utf-8") if _path().exists() else ""
    *complete_lines, _unfinished = text.split("\n")
    for line in complete_lines:
        for name, values in json.loads(line).items():
            forecast.setdefault(name, []).extend(values)
    return forecast


def _path() -> pathlib.Path:
    return pathlib.Path(constants.DEFAULT_LOCAL_TMP) / "holdfast-forecast.jsonl"
