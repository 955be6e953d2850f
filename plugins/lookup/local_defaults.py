# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A lookup for the variables that holdfast_local_dir implies."""

from __future__ import annotations

DOCUMENTATION = r"""
name: local_defaults
short_description: Return the variables that holdfast_local_dir implies for the current host
version_added: 0.3.0
author:
  - The holdfast developers (@holdfast)
description:
  - With C(holdfast_local_dir), the playbooks and the role C(holdfast_node) run a test cluster on the controller. This
    lookup returns the directories, addresses and other settings that they then use for the current host.
  - Variables that you have set yourself are left out. Without C(holdfast_local_dir), the result is empty.
# Without an option, Ansible would parse this text again at each call.
options:
  _terms:
    description: The lookup takes no terms, and ignores any.
    type: list
    elements: str
  with_addresses:
    description: Private. Whether the result has the server's addresses, which take the most time.
    type: bool
    default: true
    version_added: 0.11.0
"""

EXAMPLES = r"""
- name: Show the address of this host's server
  ansible.builtin.debug:
    msg: "{{ lookup('holdfast.raft.local_defaults').holdfast_node_api_addr }}"
"""

RETURN = r"""
_raw:
  description: One dictionary, which maps the names of variables to their values.
  type: list
  elements: dict
"""

import typing as t

from ansible.plugins.lookup import LookupBase

from ..plugin_utils._actions.controller import Templated
from ..plugin_utils._plan.inventory import local


class LookupModule(LookupBase):  # type: ignore[misc]
    """A lookup that returns the local defaults of the task's host."""

    # The last task's variables and their result. One task uses this lookup a dozen times.
    _last: t.ClassVar[tuple[object, dict[str, t.Any]]] = (None, {})

    def run(
        self, terms: list[str], variables: dict[str, t.Any] | None = None, **kwargs: t.Any
    ) -> list[dict[str, t.Any]]:
        if not variables or local.VARIABLE not in variables:
            return [{}]
        if not kwargs.get("with_addresses", True):
            return [self._defaults(variables, with_addresses=False)]
        if LookupModule._last[0] is not variables:
            LookupModule._last = variables, self._defaults(variables, with_addresses=True)
        return [dict(LookupModule._last[1])]

    def _defaults(self, variables: dict[str, t.Any], with_addresses: bool) -> dict[str, t.Any]:
        templated = Templated(local.without_role_defaults(variables), self._templar.template)
        return local.local_defaults(templated["inventory_hostname"], templated, with_addresses)
