# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A check for variables that are set but cannot be templated.

Without it they would count as unset: before ansible-core 2.19, the `default` filter also hides an undefined name deep inside a value.
"""

from __future__ import annotations

import functools
import pathlib
import re
import typing as t

from ansible.errors import AnsibleError, AnsibleUndefinedVariable
from ansible.module_utils.common.yaml import yaml_load

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.values import Variables

DEFAULTS = pathlib.Path(__file__).resolve().parents[3] / "roles" / "holdfast_node" / "defaults" / "main.yml"
UNDEFINED = re.compile(r"'([^']+)' is undefined|has no attribute '([^']+)'")
LATER = ("holdfast_plan", "holdfast_api")  # The playbooks define these after their first step.


def check_templates(templar: t.Any, host: str, variables: Variables, names: t.Iterable[str]) -> None:
    """Raise RaftError if one of the named variables cannot be templated. `variables` are the host's, not yet templated."""
    # A value may refer to a default of the role. Only its presence matters here.
    templar = templar.copy_with_new_env(available_variables={**role_defaults(), **variables})
    for name in sorted(set(names) & set(variables)):
        try:
            templar.template(variables[name])
        except AnsibleError as exc:
            if reason := _reason(exc):
                raise RaftError(f"the variable {name} of the host {host} is set, but {reason}. Nothing was changed") from None


def _reason(error: AnsibleError) -> str:
    """Explain why a variable cannot be templated, without Ansible's own message, which may quote a secret.

    Return an empty string if the value is `omit`, or only refers to a variable that is defined later in the run.
    """
    if type(error).__name__ == "AnsibleValueOmittedError":  # The value is `omit`. The class is new in ansible-core 2.19.
        return ""
    found = UNDEFINED.search(str(error))
    if not (found and isinstance(error, AnsibleUndefinedVariable)):
        return "cannot be templated: check its syntax, its filters and lookups, and the Ansible Vault password"
    missing = found[1] or found[2]
    if missing == "identity":
        return "it needs identity, which is undefined: mark the text with !unsafe if its template is meant for the server"
    return "" if missing in LATER else f"it needs {missing}, which is undefined: define that, or correct its name"


@functools.lru_cache(maxsize=None)
def role_defaults() -> dict[str, t.Any]:
    """Return the defaults of the role holdfast_node, not yet templated."""
    return dict(yaml_load(DEFAULTS.read_text(encoding="utf-8")))
