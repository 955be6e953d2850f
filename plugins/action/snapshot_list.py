# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Action plugin of snapshot_list: reports a host that cannot be listed, instead of failing the task."""

from __future__ import annotations

from ansible.errors import AnsibleError

from ..plugin_utils._actions.controller import Action, Values
from ..plugin_utils._features.status.host_info import without_failure


class ActionModule(Action):
    """Runs the module, and turns a failed login, `become` or module run into the return value `error`."""

    def _run(self, task_vars: Values) -> Values:
        try:
            listing = self._execute_module("holdfast.raft.snapshot_list", task_vars=task_vars)
        except AnsibleError as exc:
            listing = {"failed": True, "msg": str(exc)}
        if listing.get("failed"):
            return {"changed": False, "error": without_failure(listing)["error"]}
        return dict(listing)
