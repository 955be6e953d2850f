# SPDX-License-Identifier: Apache-2.0
"""Settings from environment variables. BAO_… is tried before VAULT_… (generated/server.md: Configuration)."""

from __future__ import annotations

from collections.abc import Mapping

# The top-level setting for each variable, without its prefix. The environment overrides the file.
TOP_LEVEL = {
    "API_ADDR": "api_addr",
    "REDIRECT_ADDR": "api_addr",
    "ADVERTISE_ADDR": "api_addr",
    "CLUSTER_ADDR": "cluster_addr",
    "LOG_LEVEL": "log_level",
    "LOG_FORMAT": "log_format",
}
# The same for storage "raft".
RAFT = {
    "RAFT_PATH": "path",
    "RAFT_NODE_ID": "node_id",
    "RAFT_RETRY_JOIN_AS_NON_VOTER": "retry_join_as_non_voter",
}


def lookup(environ: Mapping[str, str], name: str) -> tuple[str, str] | None:
    """Return the name and value of BAO_<name> or else VAULT_<name>, or None if neither has a value."""
    for prefix in ("BAO_", "VAULT_"):
        if value := environ.get(prefix + name):
            return prefix + name, value
    return None


def overrides(environ: Mapping[str, str], table: Mapping[str, str]) -> dict[str, tuple[str, str]]:
    """Return the configuration settings that environment variables set, each with the variable's name and value.

    `table` maps variable names, without BAO_ or VAULT_, to settings. If several variables set one setting, the first in
    `table` wins.
    """
    found: dict[str, tuple[str, str]] = {}
    for name, key in table.items():
        hit = lookup(environ, name)
        if hit and key not in found:
            found[key] = hit
    return found
