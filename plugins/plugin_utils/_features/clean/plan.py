# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys of the plan that belong to clean."""

from __future__ import annotations

from ..servers.plan import NetworkPlan


class CleanPlan(NetworkPlan, total=False):
    key_user_urls: list[str]  # the API addresses of the servers that may need the stored keys
    shares_file: str  # the controller's key file, or empty if there is none
    keeps_keys: bool  # The stored keys may belong to another cluster.
    key_owner_urls: list[str]  # the API addresses that are recorded beside the key file
