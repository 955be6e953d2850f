# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A lookup that lets only one playbook change a cluster at a time. See plugin_utils/_plan/lock.py."""

from __future__ import annotations

DOCUMENTATION = r"""
name: cluster_lock
short_description: Wait until no other playbook changes a cluster
version_added: 0.1.0
author:
  - The holdfast developers (@holdfast)
description:
  - Takes a lock and holds it until C(ansible-playbook) exits. Another playbook of the same user that needs the lock
    prints a message and waits.
  - Use it in a keyword that the main C(ansible-playbook) process templates, such as C(run_once). A worker process would
    release the lock immediately.
  - Warns if the lock is unavailable, and does nothing in check mode.
options:
  _terms:
    description:
      - A path that is unique to the cluster, such as the directory of its keys. Symbolic links are resolved.
      - Without a path, only an AWX job takes a lock, on the C(holdfast_home) of the task's host. Jobs with that home
        then take turns.
    type: list
    elements: str
  holder:
    description: Return an identifier of the lock instead of taking it. Two runs with the same identifier never change
      the cluster at the same time.
    type: bool
    default: false
"""

EXAMPLES = r"""
- name: Run a task while no other playbook can change the cluster
  ansible.builtin.ping:
  run_once: "{{ lookup('holdfast.raft.cluster_lock', '/var/lib/holdfast-controller/production') == 'locked' }}"
"""

RETURN = r"""
_raw:
  description: V(locked), or the identifier if O(holder) is set.
  type: list
  elements: str
"""

import contextlib
import typing as t

from ansible.errors import AnsibleError
from ansible.plugins.lookup import LookupBase

from ..module_utils._base.ephemeral import in_execution_environment
from ..plugin_utils._actions.controller import Templated
from ..plugin_utils._plan.inventory.local import WithLocalDefaults
from ..plugin_utils._plan.inventory.paths import home_of
from ..plugin_utils._plan.inventory.values import RunVariables
from ..plugin_utils._plan.lock import hold, holder


class LookupModule(LookupBase):  # type: ignore[misc]
    """A lookup that takes the controller's lock for a cluster, so that only one playbook changes it at a time."""

    def run(self, terms: list[str], variables: dict[str, t.Any] | None = None, **kwargs: t.Any) -> list[str]:
        """Block until the lock is held, or return its identifier if `holder` is set."""
        cluster = terms[0] if terms else self._home_of_job(variables or {})
        if kwargs.get("holder"):
            return [holder(cluster)]
        if terms or cluster:
            hold(cluster)
        return ["locked"]

    def _home_of_job(self, variables: dict[str, t.Any]) -> str:
        """Return the cluster's home if this is an AWX job, and otherwise an empty string."""
        if in_execution_environment():
            with contextlib.suppress(AnsibleError):  # The plan reports a bad variable.
                templated = Templated(variables, self._templar.template)
                run_variables = RunVariables(WithLocalDefaults(variables["inventory_hostname"], templated))
                return home_of(run_variables, run_variables.text("holdfast_cluster_name", "holdfast"))
        return ""
