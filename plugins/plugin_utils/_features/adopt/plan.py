# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys of the plan that belong to adopt."""

from __future__ import annotations

from ..servers.plan import BuildPlan


class AdoptionPlan(BuildPlan, total=False):
    adoption: str  # `adopt` or `undo`, or empty while it writes the inventory
    restoring_units: list[str]  # the hosts that get their old unit back
