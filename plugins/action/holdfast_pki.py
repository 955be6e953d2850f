# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Action plugin of holdfast_pki, whose keys may be encrypted with Ansible Vault."""

from __future__ import annotations

import typing as t

from ansible.plugins.action.normal import ActionModule as NormalAction

from ..plugin_utils._actions.controller import Templated
from ..plugin_utils._actions.forecast import is_users_play
from ..plugin_utils._actions.proxy.action import uses_proxy
from ..plugin_utils._ansible import internals
from ..plugin_utils._ansible.vault_files import serve_cipher
from ..plugin_utils._plan.inventory.extra_vars import refusal
from ..plugin_utils._plan.inventory.paths import export_persistent_paths
from ..plugin_utils._plan.inventory.unknown import host_errors, of_all_hosts
from ..plugin_utils._plan.inventory.values import RunVariables


class ActionModule(NormalAction):  # type: ignore[misc]
    """The usual action, with access to encrypted files."""

    @uses_proxy
    def run(self, tmp: str | None = None, task_vars: dict[str, t.Any] | None = None) -> dict[str, t.Any]:
        variables = task_vars or {}
        is_role = internals.is_in_role(self._task)
        # The collection's playbooks check their variables earlier.
        if is_role and is_users_play(variables):
            errors = host_errors(variables, of_all_hosts(variables.get("hostvars", {})))
            if errors:
                return {"failed": True, "msg": refusal(errors)}
        export_persistent_paths(RunVariables(Templated(variables, self._templar.template)))
        with serve_cipher(self):
            return dict(super().run(tmp, task_vars))
