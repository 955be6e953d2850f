# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A check for variables that are set but cannot be templated.

Without it they would count as unset: before ansible-core 2.19, the `default` filter also hides an undefined name deep
inside a value.
"""

from __future__ import annotations

import functools
import os
import pathlib
import re
import typing as t

import jinja2
from ansible.errors import AnsibleError, AnsibleUndefinedVariable
from ansible.module_utils.common.yaml import yaml_load

from ....module_utils._base.errors import RaftError
from . import repository
from .paths import PLAYBOOKS
from .values import Variables

DEFAULTS = pathlib.Path(__file__).resolve().parents[4] / "roles" / "holdfast_node" / "defaults" / "main.yml"
UNDEFINED = re.compile(r"'([^']+)' is undefined|has no attribute '([^']+)'")
# The errors of the lookups file, template, unvault and others. Only the file's name is repeated from them.
MISSING_FILE = re.compile(
    r"""(?:access(?:ing)? the file|file matching) ['"]([^'"\n]+)['"]|template file '?([^'\n]+?)'? could not"""
)
LOOKUP = re.compile(r"""(?:lookup plugin|The) '([\w.]+)'(?: lookup| failed|\. Error)""")
# The name of a fact, or a key of ansible_facts that has a host's address or name.
FACT = re.compile(r"ansible_\w+|(default|all)_ipv[46]\w*|fqdn|hostname|nodename|(eth|en[ops]|bond)\d\w*")
LATER = ("holdfast_plan", "holdfast_api")  # The playbooks define these after their first step.


def check_templates(templar: t.Any, host: str, variables: Variables, names: t.Iterable[str]) -> None:
    """Raise RaftError if one of the named variables cannot be templated.

    `variables` are the host's, not yet templated.
    """
    # A value may refer to a default of the role. Only its presence matters here.
    templar = templar.copy_with_new_env(available_variables={**role_defaults(), **variables})
    for name in sorted(set(names) & set(variables)):
        error = _error_of(templar, variables[name])
        if error and (reason := _reason(error)):
            entry = _failing_entry(templar, name, variables[name], variables, {name})
            location = f" The error is in {entry}." if entry != name else ""
            raise RaftError(
                f"the variable {name} of the host {host} is set, but {reason}.{location} Nothing was changed"
            )


def referenced_names(value: t.Any) -> set[str]:
    """Return the names of the variables that the templates in a value use."""
    if not isinstance(value, str):
        return {name for _label, part in _parts(value) for name in referenced_names(part)}
    if "{{" not in value and "{%" not in value:
        return set()
    try:
        return {node.name for node in jinja2.Environment().parse(str(value)).find_all(jinja2.nodes.Name)}
    except jinja2.TemplateSyntaxError:
        return set()


def used_names(value: t.Any, written: t.Mapping[str, t.Any]) -> set[str]:
    """Return the variables that the templates in a value use, directly or through others in `written`."""
    used: set[str] = set()
    pending = referenced_names(value)
    while pending:
        name = pending.pop()
        used.add(name)
        pending |= referenced_names(written.get(name)) - used
    return used


def _parts(value: t.Any) -> list[tuple[str, t.Any]]:
    """Return the parts of a list or a dictionary, each with a label. An entry of a list is also named by its path."""
    if isinstance(value, dict):
        return [(f"field {key}", part) for key, part in value.items()]
    if not isinstance(value, list):
        return []
    parts = []
    for number, entry in enumerate(value, 1):
        label = f"entry {number}"
        if isinstance(entry, dict) and isinstance(entry.get("path"), str):
            label += f" ({entry['path']})"
        parts.append((label, entry))
    return parts


def _error_of(templar: t.Any, value: t.Any) -> AnsibleError | None:
    try:
        templar.template(value)
    except AnsibleError as exc:
        return exc
    return None


def _failing_entry(templar: t.Any, label: str, value: t.Any, variables: Variables, visited: set[str]) -> str:
    """Return the label of the smallest part of a value that cannot be templated.

    It may be in a variable that it uses.
    """
    candidates = [(f"{label}, {part_label}", part) for part_label, part in _parts(value)]
    if isinstance(value, str):
        names = (referenced_names(value) & set(variables)) - visited - {"hostvars", "vars"}
        candidates = [(name, variables[name]) for name in sorted(names)]
    for candidate_label, candidate in candidates:
        error = _error_of(templar, candidate)
        if error and _reason(error):
            return _failing_entry(templar, candidate_label, candidate, variables, visited | {candidate_label})
    return label


def _missing_file_reason(file: str) -> str:
    reason = f"a lookup cannot read the file {file}"
    if repository.starts_at_job_inventory(file):
        return f"{reason}. In an AWX job, inventory_dir is outside the repository. {repository.ADVICE}"
    if os.path.isabs(file) and not pathlib.Path(file).resolve().is_relative_to(PLAYBOOKS):
        return reason
    return (
        f"{reason}. In a collection's playbook, relative paths and playbook_dir start inside the collection. "
        f"{repository.ADVICE}"
    )


def _reason(error: AnsibleError) -> str:
    """Explain why a variable cannot be templated, without Ansible's own message, which may quote a secret.

    Return an empty string if the value is `omit`, or only refers to a variable that is defined later in the run.
    """
    # The value is `omit`. The class is new in ansible-core 2.19.
    if type(error).__name__ == "AnsibleValueOmittedError":
        return ""
    undefined = UNDEFINED.search(str(error))
    if not (undefined and isinstance(error, AnsibleUndefinedVariable)):
        if file := MISSING_FILE.search(str(error)):
            return _missing_file_reason(file[1] or file[2])
        if lookup := LOOKUP.search(str(error)):
            return (
                f"cannot be templated, because the lookup {lookup[1]} failed: check its arguments, and the Ansible "
                "Vault password"
            )
        return "cannot be templated: check its syntax, its filters and lookups, and the Ansible Vault password"
    missing = undefined[1] or undefined[2]
    if missing == "identity":
        return (
            "it needs identity, which is undefined: mark the text with !unsafe if its template is meant for the server"
        )
    if missing in LATER:
        return ""
    if FACT.fullmatch(missing):
        return (
            f"it needs {missing}, which is undefined. The playbooks gather no facts: write the value into the "
            "inventory, or gather the facts in a play of your own before you import the playbook"
        )
    return f"it needs {missing}, which is undefined: define that, or correct its name"


@functools.cache
def role_defaults() -> dict[str, t.Any]:
    """Return the defaults of the role holdfast_node, not yet templated."""
    return dict(yaml_load(DEFAULTS.read_text(encoding="utf-8")))
