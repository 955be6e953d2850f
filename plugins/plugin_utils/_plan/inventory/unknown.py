# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Errors for misspelt variables and keys, with the name that was meant. No I/O.

A name is misspelt if it is a close spelling of one of our variables, and no template uses it.
"""

from __future__ import annotations

import functools
import re
import typing as t

from ....module_utils._base.ansible_yaml import is_template
from ..._ansible import run_state
from . import server_keys
from .references import scalars_in
from .values import Variables
from .variables import PREFIX, ROLE_ONLY, known

# Results that a job passes to later jobs, the variables of awx/configure.yml, and private names.
OTHER_PREFIXES = ("holdfast_result_", "holdfast_awx_", "_")
# The inventory plugin sets these together on each host.
INVENTORY_FACTS = {
    "holdfast_role",
    "holdfast_voter",
    "holdfast_leader",
    "holdfast_healthy",
    "holdfast_sealed",
    "holdfast_version",
}
INTERNAL = {"holdfast_plan", "holdfast_state_dir", "holdfast_node_restart_pending"}


def misspelling_errors(variables: Variables, others: t.Iterable[Variables] = ()) -> list[str]:
    """Return an error for each misspelt name and key. The templates of `others` may use a name too.

    All variables are untemplated.
    """
    suspects = [name for name in _unknown_names(variables) if suggestion(name)]
    misspelt = _unused(_unused(suspects, [variables]), others)
    errors = [f"there is no variable {name}; did you mean {suggestion(name)}?" for name in misspelt]
    return errors + key_errors(variables)


def host_errors(variables: Variables, others: t.Iterable[Variables] = ()) -> list[str]:
    """Return the `misspelling_errors` of a host, and those that only all of its variables together can show."""
    errors = misspelling_errors(variables, others)
    if "holdfast_data_dir" in variables and "holdfast_service" not in variables:
        errors.append("holdfast_data_dir works only with holdfast_service; did you mean holdfast_node_data_dir?")
    return errors


def key_errors(variables: Variables) -> list[str]:
    """Return an error for each misspelt key in one of our dictionaries."""
    errors: list[str] = []
    for name, tables in server_keys.KEYS.items():
        if name in variables:
            errors += _key_errors(name, variables[name], tables)
    return errors


def unused_option_errors(given: t.Collection[str], variables: Variables) -> list[str]:
    """Return an error for each name `given` with -e that has our prefix, is not ours, and is in no template."""
    foreign = [name for name in _unknown_names(given) if name.startswith(PREFIX)]
    return [
        f"there is no variable {name}, so -e would have no effect; see docs/variables.md"
        for name in _unused(foreign, [variables])
    ]


def foreign_variable_warnings(variables: Variables) -> list[str]:
    """Return a warning for each variable that has our prefix, is no close spelling of ours, and is in no template."""
    foreign = [name for name in _unknown_names(variables) if name.startswith(PREFIX) and not suggestion(name)]
    return [
        f"{name} is not a variable of holdfast.raft; see docs/variables.md. If it is your own, give it another prefix"
        for name in _unused(foreign, [variables])
    ]


def untemplated(hostvars: t.Any, host: str) -> Variables:
    """Return a host's variables, or none if it is not in the inventory."""
    if host not in hostvars:
        return {}
    return t.cast(Variables, run_state.raw_variables(hostvars, host))


def of_all_hosts(hostvars: t.Any) -> t.Iterator[Variables]:
    """Yield the untemplated variables of each host."""
    return (untemplated(hostvars, host) for host in hostvars)


@functools.cache
def suggestion(name: str) -> str:
    """Return the variable of which the unknown `name` is a close spelling, or an empty string.

    That is one typing error away, or differs only in its underscores and in the part node_ or pki_.
    """
    names = sorted(known() - INTERNAL)
    lowercase = name.lower()
    candidates = [other for other in names if _is_typo(lowercase, other)]
    candidates += [other for other in names if _stem(lowercase) == _stem(other)]
    if not candidates:
        return ""
    replacement = ROLE_ONLY.get(candidates[0], "")
    return replacement if replacement in names else candidates[0]


def _unused(names: list[str], sources: t.Iterable[Variables]) -> list[str]:
    """Return the names that are in no template of the sources. A source is read only while a name is left."""
    if not names:
        return []
    for variables in sources:
        texts = [text for text in scalars_in(list(variables.values())) if isinstance(text, str) and is_template(text)]
        words = set(re.findall(r"\w+", " ".join(texts)))
        names = [name for name in names if name not in words]
        if not names:
            break
    return names


def _unknown_names(names: t.Iterable[str]) -> list[str]:
    """Return the names that are not the collection's. Only those whose beginning could be our prefix are included."""
    defined = {name for name in map(str, names) if not name.startswith(OTHER_PREFIXES)}
    facts = INVENTORY_FACTS if defined >= INVENTORY_FACTS else set()
    # One typing error leaves the beginning or the end of the prefix as it is.
    return sorted(name for name in defined - known() - facts if "hol" in name.lower() or "ast_" in name.lower())


def _key_errors(name: str, value: t.Any, tables: server_keys.Tables) -> t.Iterator[str]:
    """Yield an error for each key that is one typing error away from a setting of the server, or is Consul's."""
    for path, table in tables.items():
        settings = table.split()
        for key in server_keys.keys_at(value, path):
            similar = [setting for setting in settings if _is_typo(key.lower(), setting)]
            if key.lower() == "autopilot" and table is server_keys.STORAGE:
                yield f"{name} has the key {key}, which the servers ignore; use raft_autopilot or holdfast_config"
            elif similar and key.lower() not in settings:
                yield f"{name} has the unknown key {key}; did you mean {similar[0]}?"


def _is_typo(name: str, other: str) -> bool:
    """Return whether two names are at most one typing error apart."""
    while name and other and name[0] == other[0]:
        name = name[1:]
        other = other[1:]
    has_added_character = name[1:] == other
    has_missing_character = name == other[1:]
    has_wrong_character = name[1:] == other[1:]
    has_swapped_neighbours = name[:2] == other[:2][::-1] and name[2:] == other[2:]
    return has_added_character or has_missing_character or has_wrong_character or has_swapped_neighbours


def _stem(name: str) -> str:
    """Return a variable's name without the part node_ or pki_, and without underscores."""
    return re.sub(rf"^{PREFIX}(node_|pki_)+", PREFIX, name).replace("_", "")
