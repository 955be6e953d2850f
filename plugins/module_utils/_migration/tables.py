# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""What the proof reads from each type of mount, and what each product lacks. This module does no I/O.

Only paths that issue no credentials and change nothing belong here.
"""

from __future__ import annotations

import dataclasses
import typing as t

PRODUCTS = ("holdfast", "openbao", "vault")


@dataclasses.dataclass(frozen=True)
class Listing:
    """Objects of one kind below a mount.

    - `folder`: the path that lists them, or "" if `entry` is a single object that may be absent.
    - `entry`: the path that reads one, with {} for its name, or "" to compare only the names.
    - `exact`: whether a field that only one cluster returns is a difference. Otherwise the result names it as not compared.
    - `area`: the name under which a report leaves these objects behind, if that is not their mount's path.
    """

    kind: str
    folder: str
    entry: str
    exact: bool = False
    area: str = ""


def _in(folder: str, kind: str = "role", exact: bool = False, area: str = "") -> Listing:
    return Listing(kind, f"{folder}/", f"{folder}/{{}}", exact, area)


_CONFIG = Listing("configuration", "", "config")
KV_TYPES = ("kv", "generic", "cubbyhole")
# KV secrets, AppRoles and tokens have readers of their own in inventory.py.
ENGINES: t.Mapping[str, t.Sequence[Listing]] = {
    "system": (_in("policies/password", "password policy", area="password-policies"), _in("quotas/rate-limit", "quota", area="quotas")),
    "identity": (
        _in("entity/id", "entity"),
        _in("group/id", "group"),
        _in("oidc/role", "identity role", area="identity-tokens"),
        _in("mfa/login-enforcement", "MFA enforcement", area="mfa"),
    ),
    "pki": (
        Listing("issuer", "issuers/", "issuer/{}"),
        Listing("key", "keys/", "key/{}"),
        _in("roles"),
        Listing("certificate", "certs/", ""),
    ),
    "transit": (_in("keys", "key"),),
    "totp": (_in("keys", "key"),),
    "ssh": (_in("roles"),),
    "database": (_in("config", "configuration"), _in("roles"), _in("static-roles")),
    "kubernetes": (_in("roles"),),
    "rabbitmq": (_in("roles"),),
}
AUTH_METHODS: t.Mapping[str, t.Sequence[Listing]] = {
    "token": (_in("roles", "token role", exact=True),),
    "userpass": (_in("users", "user", exact=True),),
    "approle": (),
    "jwt": (_CONFIG, _in("role")),
    "oidc": (_CONFIG, _in("role")),
    "kubernetes": (_CONFIG, _in("role")),
    "cert": (_in("certs"),),
    "ldap": (_in("groups", "group"), _in("users", "user")),
    "kerberos": (_in("groups", "group"),),
    "radius": (_in("users", "user"),),
}

# Fields that change by themselves, or that describe the program rather than the data.
VOLATILE: t.Mapping[str, t.Collection[str]] = {
    "mount": ("uuid", "running_plugin_version", "running_sha256", "deprecation_status"),
    "token": ("id", "ttl", "issue_time", "last_renewal", "last_renewal_time"),
    "entity": ("group_ids", "direct_group_ids", "inherited_group_ids"),  # Each group lists its members.
    "group": ("modify_index", "parent_group_ids"),  # The latter may name deleted groups. Each parent lists its members.
    "alias": ("mount_path", "mount_type", "local", "merged_from_canonical_ids"),  # Its mount may stay behind.
    "role": ("last_vault_rotation", "next_vault_rotation"),
}
# Settings that each product gives its own mounts whenever it starts, by the mount's type.
SET_AT_START: t.Mapping[str, t.Collection[str]] = {"identity": ("allowed_response_headers",)}
# Policies that cannot be written or given to a token. Not every product lists them.
INTERNAL_POLICIES = ("root", "response-wrapping", "control-group")
# Kinds of objects that a product does not have, although it has their mount.
LACKS_KINDS: t.Mapping[str, t.Collection[str]] = {
    "holdfast": ("identity role", "MFA enforcement", "password policy", "quota", "namespace"),
    "openbao": (),
    "vault": (),
}
# The first version of holdfast with identity and token roles, and the lists that earlier versions do not serve.
HOLDFAST_WITH_IDENTITY = "0.3.0"
NOT_IN_EARLIER_HOLDFAST = ("auth/token/roles/", "identity/entity/id/", "identity/group/id/")
# Fields that a product does not have. A field that restricts a login must never be listed, so that its loss is a difference.
_ONLY_VAULT = ("alias_metadata", "last_updated_by")
LACKS_FIELDS: t.Mapping[str, t.Collection[str]] = {
    "holdfast": _ONLY_VAULT,
    "openbao": _ONLY_VAULT,
    "vault": ("current_metadata_version",),
}
# Capabilities that not every product knows. The texts of the policies are compared, so they cannot change unnoticed.
UNCOMMON_CAPABILITIES = ("scan", "subscribe", "recover")
# Objects that a product creates by itself when it starts.
BUILT_IN: t.Mapping[str, t.Collection[str]] = {"vault": ("agent-registry/", "sys/policies/acl/default-ceiling")}

# The types that are built into OpenBao 2.6.
OPENBAO_TYPES: t.Mapping[str, t.Collection[str]] = {
    "secret": ("system", "identity", *KV_TYPES, "database", "kubernetes", "ldap", "openldap", "pki", "rabbitmq", "ssh", "totp", "transit"),
    "auth": ("token", "approle", "cert", "jwt", "kerberos", "kubernetes", "ldap", "oidc", "radius", "userpass"),
    "database": tuple(
        f"{name}-database-plugin"
        for name in ("cassandra", "influxdb", "mysql", "mysql-aurora", "mysql-legacy", "mysql-rds", "postgresql", "redis", "valkey")
    ),
}
# Words in a policy of Vault that OpenBao cannot parse.
OPENBAO_UNKNOWN_KEYS = ("subscribe_event_types",)
OPENBAO_UNKNOWN_CAPABILITIES = ("subscribe", "recover")
