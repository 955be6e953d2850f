# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Warnings about variables that look like the collection's but have no effect, with the name that was probably meant.

No I/O.
"""

from __future__ import annotations

import difflib
import typing as t

from .variables import PREFIX, ROLE_ONLY, known

# Results that a job passes to the later jobs of a workflow, and the variables of awx/configure.yml.
OTHER_PREFIXES = ("holdfast_result_", "holdfast_awx_")
# The inventory plugin sets these together on each host.
INVENTORY_FACTS = {
    "holdfast_role",
    "holdfast_voter",
    "holdfast_leader",
    "holdfast_healthy",
    "holdfast_sealed",
    "holdfast_version",
}
INTERNAL = {"holdfast_api", "holdfast_plan", "holdfast_state_dir", "holdfast_node_restart_pending"}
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


def suggestion(name: str) -> str:
    """Return the variable that the unknown `name` probably stands for, or an empty string."""
    names = known() - INTERNAL
    word = _word(name)
    exact = [other for other in (f"{PREFIX}node_{word}", f"{PREFIX}{word}", f"{PREFIX}pki_{word}") if other in names]
    if not exact and word in GUESSES:
        return GUESSES[word]
    # Without the prefixes, which would make all names look alike.
    by_word = {_word(other): other for other in sorted(names)}
    similar = [by_word[other] for other in difflib.get_close_matches(word, by_word, n=1, cutoff=MIN_SIMILARITY)]
    candidates = exact or similar
    if not candidates:
        return ""
    replacement = ROLE_ONLY.get(candidates[0], "")
    return replacement if replacement in names else candidates[0]


def ignored_variable_warnings(names: t.Iterable[str]) -> list[str]:
    """Return a warning for each variable of a host that starts with holdfast_ and that the collection ignores."""
    defined = {name for name in map(str, names) if name.startswith(PREFIX) and not name.startswith(OTHER_PREFIXES)}
    facts = INVENTORY_FACTS if defined >= INVENTORY_FACTS else set()
    warnings = []
    for name in sorted(defined - known() - facts):
        meant = suggestion(name)
        if meant:
            advice = f"did you mean {meant}?"
        else:
            advice = "see docs/variables.md. If it is your own, give it another prefix"
        warnings.append(f"{name} is not a variable of holdfast.raft and is ignored; {advice}")
    if "holdfast_data_dir" in defined and "holdfast_service" not in defined:
        warnings.append("holdfast_data_dir is ignored without holdfast_service; did you mean holdfast_node_data_dir?")
    return warnings


def _word(name: str) -> str:
    """Return a variable's name without holdfast_ and node_."""
    return name[len(PREFIX) :].removeprefix("node_")
