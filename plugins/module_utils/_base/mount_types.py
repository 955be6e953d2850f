# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The names of the types of mounts in routes. This module does no I/O."""

from __future__ import annotations

import typing as t

SAME_TYPE = {"oidc": "jwt", "openldap": "ldap"}
IN_NAMESPACE = "ns_"  # It precedes the types of the mounts that every namespace has.


def _type_in_root(mount: t.Mapping[str, t.Any]) -> str:
    mount_type = str(mount.get("type"))
    return mount_type[len(IN_NAMESPACE) :] if mount_type.startswith(IN_NAMESPACE) else mount_type


def as_in_root(mount: t.Mapping[str, t.Any]) -> dict[str, t.Any]:
    """Return a namespace's mount with the type that it would have in the root namespace."""
    return {**mount, "type": _type_in_root(mount)}


def type_of(path: str, mount: t.Mapping[str, t.Any]) -> str:
    """Return a mount's type under the name that it has in the routes, such as `pki` or `auth/jwt`."""
    mount_type = _type_in_root(mount)
    name = SAME_TYPE.get(mount_type, mount_type)
    return f"auth/{name}" if path.startswith("auth/") else name
