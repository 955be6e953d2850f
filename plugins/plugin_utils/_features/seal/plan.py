# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys of the plan that belong to unseal."""

from __future__ import annotations

from ..._plan.plan import Plan


class UnsealPlan(Plan, total=False):
    lost_urls: list[str]  # the API addresses of the servers that a quorum recovery on this controller has left out
