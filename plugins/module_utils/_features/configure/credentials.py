# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The reads that can show a credential. The policy for dry runs grants none of them. This module does no I/O."""

from __future__ import annotations

import dataclasses
import re

from ..._base.mount_types import type_of
from . import identity, mounts, objects, passwords, secret_fields
from .entries import POLICIES, Entry

APPROLE = "auth/approle/role/{}"
# The alias of an AppRole's login is its role ID. Even the lists of entities have the aliases.
ALIASES = re.compile(r"identity/(entity|entity-alias|alias|persona)(/.*)?", re.IGNORECASE)
OIDC_CLIENT = re.compile(r"identity/oidc/client/.+", re.IGNORECASE)
# By the type of the mount and the path below it. A database connection returns any field that it was given.
ROUTES = re.compile(r"auth/approle/role/[^/]+/role-id|database/config/.+", re.IGNORECASE)


def in_object(entry: Entry, table: mounts.Table) -> bool:
    """Return whether a read of an entry's object can show a credential."""
    path = entry.path
    prefix = mounts.containing(table, path)
    route = f"{type_of(prefix, table.get(prefix, {}))}/{path[len(prefix) :]}"
    if objects.is_secret(entry, table) or ALIASES.fullmatch(path) or OIDC_CLIENT.fullmatch(path):
        return True
    if ROUTES.fullmatch(route):
        return True
    if path.startswith(f"{POLICIES}/") or mounts.route_of(table, path, [APPROLE]):
        return False
    return _may_return_declared_secret(identity.api_fields(entry), table)


def _may_return_declared_secret(entry: Entry, table: mounts.Table) -> bool:
    secret_names = set(entry.write_only)
    for name, value in entry.body.items():
        if secret_fields.has_secret(name, value) or passwords.found_in(str(value)):
            secret_names.add(name)
    route = mounts.route_of(table, entry.path, secret_fields.UNREADABLE)
    if route:
        secret_names.discard(secret_fields.UNREADABLE[route][0])
    return not secret_names.issubset(secret_fields.NEVER_RETURNED)


def in_list(directory: str) -> bool:
    """Return whether the list of a directory can show a credential."""
    return bool(ALIASES.fullmatch(directory))


def public_part(entry: Entry, table: mounts.Table) -> Entry:
    """Return an entry without the fields whose comparison reads another object with a credential."""
    data = dict(entry.data)
    if mounts.route_of(table, entry.path, [APPROLE]):
        data.pop("role_id", None)
    if identity.kind_of(entry):
        data.pop(identity.MEMBER_ENTITIES, None)
    return dataclasses.replace(entry, data=data)
