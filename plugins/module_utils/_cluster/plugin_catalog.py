# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The rules by which a server finds the plugin of a mount. No I/O."""

from __future__ import annotations

import typing as t

PATH = "sys/plugins/catalog"
# The types that belong to a server's core. Its catalog need not list them.
CORE_TYPES = ("system", "identity", "cubbyhole", "token", "kv", "agent_registry")
ALIASES = {"generic": "kv", "aws-ec2": "aws"}
HELP = "holdfast-check?help=1"  # The help of a whole mount would cost the server fifty times as much.
Json = t.Mapping[str, t.Any]


def plugin_name(mount: Json) -> str:
    """Return the name of a mount's plugin, or "" if the server's core serves the mount."""
    name = str(mount["type"])
    if name == "plugin":
        name = (mount.get("config") or {}).get("plugin_name") or name
    name = ALIASES.get(name, name)
    if any(name in (core_type, f"ns_{core_type}") for core_type in CORE_TYPES):
        return ""
    return name


def pinned_version(mount: Json) -> str:
    """Return the version of an external plugin that a mount or a database connection asks for, or ""."""
    version = str(mount.get("plugin_version") or "")
    return "" if "+builtin" in version else version


def names(catalog: Json, kind: str, version: str = "") -> list[str]:
    """Return the plugins of a kind, such as `auth`, that serve a mount which asks for `version`.

    A mount that asks for none gets only a built-in plugin, or one that has no version.
    """
    if "detailed" not in catalog:  # Before Vault 1.12, plugins have no versions.
        return sorted(catalog.get(kind) or ())
    matching = set()
    for plugin in catalog["detailed"]:
        plugin_version = "" if plugin.get("builtin") else plugin.get("version", "")
        if plugin["type"] == kind and plugin_version == version and plugin.get("deprecation_status") != "removed":
            matching.add(plugin["name"])
    return sorted(matching)
