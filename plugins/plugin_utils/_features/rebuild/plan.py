# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys of the plan that belong to rebuild."""

from __future__ import annotations

import typing as t

from ..._plan.plan import Options
from ..restore.plan import RestorePlan


class Rebuild(t.TypedDict):
    """The remaining phases of a rebuild, and its temporary files."""

    phases: list[str]  # of `build`, `restore` and `finish`
    starts_over: bool  # The files of an earlier attempt belong to no server.
    directory: str  # the controller's directory for the temporary files
    saved_keys: str  # the file with the keys of the lost cluster
    history: str  # the ID of the snapshots' new history
    command: str  # the command that runs this rebuild, or continues it, with the same snapshot
    choice_warnings: list[str]  # for the closing report
    variables: dict[str, Options]  # the replacements for the user's variables, by phase


class RebuildPlan(RestorePlan, total=False):
    rebuild: Rebuild  # the work that is left, which the playbook keeps as _hf_rebuild
