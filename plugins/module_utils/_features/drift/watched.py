# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The paths that the search for drift reads, and the permissions for them. This module does no I/O.

It reads what an export would write. The routes are fixed here, so that a policy can be printed before its mounts
exist, and still suffices after an upgrade of the servers.
"""

from __future__ import annotations

import typing as t

from ..._base.mount_types import type_of
from ..._cluster import namespaces
from ..configure import defaults, mounts, objects, pruning
from ..configure.entries import POLICIES, Fields
from ..configure.ignored import Ignored
from ..configure.permissions import WILDCARD, Need, with_sudo
from ..export_config import contents, tables
from ..snapshot import token_role
from . import originals

# The routes that an export learns from the declarations of OpenBao and Vault, by the type of their mount.
DECLARED = {
    "auth/jwt": ("cel/role/{}",),
    "auth/kerberos": ("config", "config/ldap"),
    "auth/ldap": ("config",),
    "auth/radius": ("config",),
    "kubernetes": ("config",),
    "ldap": ("config", "role/{}"),
    "pki": ("cel/roles/{}", "config/acme"),
    "rabbitmq": ("config/lease",),
    "ssh": ("config/zeroaddress",),
    "transit": ("cache-config",),
}
WITH_SUBFOLDERS = ("auth/kerberos", "auth/ldap", "auth/radius", "ldap")  # Their names may have slashes.
PRINCIPALS = ("entity", "group")
HEADERS = objects.HEADERS.rstrip("/")
OWN_MOUNTS: mounts.Table = {
    "sys/": {"type": "system"},
    "identity/": {"type": "identity"},
    "auth/token/": {"type": "token"},
}


def with_root_types(table: mounts.Table) -> dict[str, Fields]:
    """Return a namespace's mounts with those that it always has, under the types that these have in the root."""
    others = {prefix: mount for prefix, mount in table.items() if mount.get("type") not in defaults.IN_NAMESPACES}
    return {**others, **OWN_MOUNTS}


def routes(prefix: str, mount: Fields, ignored: Ignored, is_root: bool) -> list[str]:
    """Return the routes that are read below a mount, such as `config` and `role/{}`."""
    family = type_of(prefix, mount)
    known = contents.known_listings(prefix, mount) if mount.get("type") else None
    candidates = [listing.entry for listing in known or () if not contents.is_read_elsewhere(prefix, listing)]
    watched_routes = []
    for route in (*candidates, *DECLARED.get(family, ())):
        path = prefix + route.format("")
        is_missing = not is_root and path.startswith(tables.ONLY_IN_ROOT)
        if not (is_missing or f"{family}/{route}" in tables.LEFT_OUT or ignored.has(path)):
            watched_routes.append(route)
    return watched_routes


def system_paths(ignored: Ignored, is_root: bool) -> list[str]:
    """Return the settings with readers of their own. Only the root namespace has them."""
    paths = [*tables.SYSTEM_SETTINGS, HEADERS] if is_root else []
    return [path for path in paths if not ignored.has(path)]


def principal_kinds(ignored: Ignored) -> list[str]:
    """Return which of entities and groups are read."""
    return [kind for kind in PRINCIPALS if not ignored.has(f"identity/{kind}/name")]


def needs(ignored: Ignored, namespace: str, table: mounts.Table) -> t.Iterator[Need]:
    """Yield the permissions for a namespace with these mounts. Roles and users are only listed, and not read."""
    ignored = ignored.within(namespace)
    is_root = not namespace
    if not ignored.has(""):
        yield Need("sys/mounts", ["read"])
        yield Need("sys/auth", ["read"])
    if not ignored.has(namespaces.FOLDER):
        yield Need(namespaces.FOLDER, ["list"])
    for prefix, mount in with_root_types(table).items():
        if WILDCARD.search(prefix):
            continue
        ending = "*" if type_of(prefix, mount) in WITH_SUBFOLDERS else ""
        for route in routes(prefix, mount, ignored, is_root):
            path = prefix + route.format(ending)
            yield Need(path, ["list"] if route.endswith("{}") else with_sudo(path, ["read"]))
    for path in system_paths(ignored, is_root):
        yield Need(path, with_sudo(path, ["read"]))
    for kind in principal_kinds(ignored):
        yield Need(f"identity/{kind}/id/", ["list"])
        yield Need(f"identity/{kind}/id/+", ["read"])
    if not ignored.has(POLICIES):
        yield Need(f"{POLICIES}/", ["list"])
        for name in (*originals.built_in(), f"{pruning.OWN_PREFIX}*"):
            yield Need(f"{POLICIES}/{name}", ["read"])
    if is_root:
        yield Need(token_role.PATH, ["read"])
