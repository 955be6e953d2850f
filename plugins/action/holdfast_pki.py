# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Action plugin of holdfast_pki and raft_certificate, whose keys may be encrypted with Ansible Vault."""

from __future__ import annotations

import typing as t

from ansible.plugins.action.normal import ActionModule as NormalAction

from ..plugin_utils._actions.proxy.action import uses_proxy
from ..plugin_utils._ansible.vault_files import serve_cipher


class ActionModule(NormalAction):  # type: ignore[misc]
    """The usual action, with access to encrypted files."""

    @uses_proxy
    def run(self, tmp: str | None = None, task_vars: dict[str, t.Any] | None = None) -> dict[str, t.Any]:
        with serve_cipher(self):
            return dict(super().run(tmp, task_vars))
