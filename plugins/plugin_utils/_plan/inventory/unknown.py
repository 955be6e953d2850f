# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Errors for variables and keys that look like ours but would have no effect, with the name that was probably meant.

No I/O.
"""

from __future__ import annotations

import difflib
import functools
import typing as t

from . import server_keys
from .templates import referenced_names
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
# Common guesses that do not resemble the right name.
GUESSES = {
    "auto_unseal": "holdfast_seal",
    "version": "holdfast_release (OpenBao, Vault) or holdfast_node_archive (holdfast)",
    "ui": "holdfast_node_settings: {ui: true}",
    "pki_path": "holdfast_pki_dir",
    "pki_clients": "holdfast_pki_client_names",
    "port": "holdfast_node_api_addr",
    "address": "holdfast_node_api_addr",
    "unseal_keys": "holdfast_shares_file",
    "key_shares": "holdfast_secret_shares",
    "key_threshold": "holdfast_secret_threshold",
    "root_token": "holdfast_token",
    **dict.fromkeys(("policies", "mounts", "auth_methods"), "holdfast_config"),
}
MIN_SIMILARITY = 0.75


def misspelling_errors(variables: Variables) -> list[str]:
    """Return an error for each unknown variable that resembles one of ours, and each misspelt key in one of ours."""
    errors = []
    for name in _unknown_names(variables):
        if meant := suggestion(name):
            errors.append(f"there is no variable {name}; did you mean {meant}?")
    for name, tables in server_keys.KEYS.items():
        if name in variables:
            errors += _key_errors(name, variables[name], tables)
    return errors


def host_errors(variables: Variables) -> list[str]:
    """Return the `misspelling_errors` of a host, and those that only all of its variables together can show."""
    errors = misspelling_errors(variables)
    if "holdfast_data_dir" in variables and "holdfast_service" not in variables:
        errors.append("holdfast_data_dir works only with holdfast_service; did you mean holdfast_node_data_dir?")
    return errors


def unused_option_errors(given: t.Collection[str], variables: Variables) -> list[str]:
    """Return an error for each name `given` with -e that has our prefix, is not ours, and is in no template."""
    foreign = [name for name in _unknown_names(given) if name.startswith(PREFIX)]
    if not foreign:
        return []
    used = {name for value in variables.values() for name in referenced_names(value)}
    return [
        f"there is no variable {name}, so -e would have no effect; see docs/variables.md"
        for name in foreign
        if name not in used
    ]


def foreign_variable_warnings(names: t.Collection[str]) -> list[str]:
    """Return a warning for each variable that has our prefix, and resembles none of ours."""
    return [
        f"{name} is not a variable of holdfast.raft; see docs/variables.md. If it is your own, give it another prefix"
        for name in _unknown_names(names)
        if name.startswith(PREFIX) and not suggestion(name)
    ]


@functools.lru_cache(maxsize=None)
def suggestion(name: str) -> str:
    """Return the variable that the unknown `name` probably stands for, or an empty string."""
    names = known() - INTERNAL
    lowercase = name.lower()
    # The typing error may be in the prefix.
    candidates = [other for other in sorted(names) if _is_typo(lowercase, other)]
    if lowercase.startswith(PREFIX):
        word = _word(lowercase)
        exact = [other for part in ("node_", "", "pki_") if (other := f"{PREFIX}{part}{word}") in names]
        if not exact and word in GUESSES:
            return GUESSES[word]
        # Without the prefixes, which would make all names look alike.
        by_word = {_word(other): other for other in sorted(names - {"holdfast_api"})}
        similar = [by_word[other] for other in difflib.get_close_matches(word, by_word, n=1, cutoff=MIN_SIMILARITY)]
        candidates = candidates or exact or similar
    if not candidates:
        return ""
    replacement = ROLE_ONLY.get(candidates[0], "")
    return replacement if replacement in names else candidates[0]


def _unknown_names(names: t.Iterable[str]) -> list[str]:
    """Return the names that are not the collection's. Only those whose beginning could be our prefix are included."""
    defined = {name for name in map(str, names) if not name.startswith(OTHER_PREFIXES)}
    facts = INVENTORY_FACTS if defined >= INVENTORY_FACTS else set()
    # One typing error leaves the beginning or the end of the prefix as it is.
    return sorted(name for name in defined - known() - facts if "hol" in name.lower() or "ast_" in name.lower())


def _key_errors(name: str, value: t.Any, tables: server_keys.Tables) -> t.Iterator[str]:
    """Yield an error for each key that is one typing error away from a setting of the server."""
    for path, table in tables.items():
        settings = table.split()
        for key in server_keys.keys_at(value, path):
            similar = [setting for setting in settings if _is_typo(key.lower(), setting)]
            if similar and key.lower() not in settings:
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


def _word(name: str) -> str:
    """Return a variable's name without holdfast_ and node_."""
    return name[len(PREFIX) :].removeprefix("node_")
