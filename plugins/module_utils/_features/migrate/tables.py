# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The paths that the proof reads from each type of mount, and those that each product lacks. This module does no I/O.

Only paths that issue no credentials and change nothing belong here. The settings that a mount declares are read too;
see schema.py.
"""

from __future__ import annotations

import dataclasses
import typing as t

NAMES = {"holdfast": "holdfast", "openbao": "OpenBao", "vault": "Vault"}
PRODUCTS = tuple(NAMES)
CANARY_PREFIX = "holdfast-canary-"
CONFIGURATION = "configuration"  # A kind of object. One that does not exist equals one with the default values.


@dataclasses.dataclass(frozen=True)
class Listing:
    """Objects of one kind below a mount.

    - `folder`: the path that lists them, or "" if `entry` is a single object that may be absent.
    - `entry`: the path that reads one, with {} for its name, or "" to compare only the names.
    - `exact`: whether a value that only the new cluster returns is a difference.
    - `area`: the name under which a report leaves these objects behind, if that is not their mount's path.
    """

    kind: str
    folder: str
    entry: str
    exact: bool = False
    area: str = ""


def _in(folder: str, kind: str = "role", exact: bool = False, area: str = "") -> Listing:
    return Listing(kind, f"{folder}/", f"{folder}/{{}}", exact, area)


# The starts of the paths that sys/ declares like settings, and that are not compared as such.
NOT_SYSTEM_SETTINGS = (
    *("auth/", "mounts/", "namespaces/", "plugins/catalog/", "policies/acl/", "policy/"),  # These are read elsewhere.
    "raw/",  # the whole storage, if a server offers that
    "rotate/keyring/config",  # another name of rotate/config
    "storage/raft/configuration",  # the members
    "workflows/",  # Only OpenBao has them, and 2.6 cannot list those in a folder. The converter reports their loss.
)
_CONFIG = Listing(CONFIGURATION, "", "config")
# KV secrets, AppRoles and tokens have readers of their own in inventory.py.
ENGINES: t.Mapping[str, t.Sequence[Listing]] = {
    "system": (
        _in("policies/password", "password policy", area="password-policies"),
        _in("quotas/rate-limit", "quota", area="quotas"),
        Listing("system setting", "", "quotas/config", area="quotas"),
        Listing("system setting", "", "config/cors"),
        Listing("system setting", "", "config/auditing/request-headers"),
        Listing(CONFIGURATION, "", "rotate/config"),
        Listing(CONFIGURATION, "", "storage/raft/autopilot/configuration"),
    ),
    "identity": (
        _in("entity/id", "entity"),
        _in("group/id", "group"),
        _in("oidc/role", "identity role", area="identity-tokens"),
        *(
            _in(f"oidc/{name}", "OIDC setting", area="identity-tokens")
            for name in ("assignment", "client", "key", "provider", "scope")
        ),
        Listing("OIDC setting", "", "oidc/config", area="identity-tokens"),
        _in("mfa/login-enforcement", "MFA enforcement", area="mfa"),
        _in("mfa/method", "MFA method", area="mfa"),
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
    "database": (_in("config", "connection"), _in("roles"), _in("static-roles")),
    "kubernetes": (_in("roles"),),
    "ldap": (),
    "openldap": (),
    "rabbitmq": (_in("roles"),),
}
# What is also read if one of the clusters is a holdfast, which declares nothing.
WITH_HOLDFAST: t.Mapping[str, t.Sequence[Listing]] = {
    "pki": (
        Listing("revocation", "certs/revoked/", ""),
        *(
            Listing(CONFIGURATION, "", f"config/{name}")
            for name in ("auto-tidy", "cluster", "crl", "issuers", "keys", "urls")
        ),
    ),
    "ssh": (Listing(CONFIGURATION, "", "config/ca"),),
    "transit": (Listing(CONFIGURATION, "", "config/keys"),),
}
# What is not read in that case, by route. If such a setting matters, the converter keeps its mount behind.
NOT_IN_HOLDFAST = ("pki/config/acme", "ssh/config/issuers", "transit/cache-config")
AUTH_METHODS: t.Mapping[str, t.Sequence[Listing]] = {
    "token": (_in("roles", "token role", exact=True),),
    "userpass": (_in("users", "user", exact=True),),
    "approle": (),
    "jwt": (_CONFIG, _in("role")),
    "oidc": (_CONFIG, _in("role")),
    "kubernetes": (_CONFIG, _in("role")),
    "cert": (_CONFIG, _in("certs"), _in("crls", "CRL")),
    "ldap": (_in("groups", "group"), _in("users", "user")),
    "kerberos": (_in("groups", "group"),),
    "radius": (_in("users", "user"),),
}

# Fields that change by themselves, or that describe the program rather than the data. By kind or by route.
VOLATILE: t.Mapping[str, t.Collection[str]] = {
    # The default of case_sensitive_alias depends on the product. The table of differences reports any change.
    "mount": ("uuid", "running_plugin_version", "running_sha256", "deprecation_status", "case_sensitive_alias"),
    "token": ("id", "ttl", "issue_time", "last_renewal", "last_renewal_time"),
    "entity": ("group_ids", "direct_group_ids", "inherited_group_ids"),  # Each group lists its members.
    "group": ("modify_index", "parent_group_ids"),  # The latter may name deleted groups. Each parent lists its members.
    "alias": ("mount_path", "mount_type", "local", "merged_from_canonical_ids"),  # Its mount may stay behind.
    "role": ("last_vault_rotation", "next_vault_rotation"),
    CONFIGURATION: ("status",),
    "secret": ("last_updated_by", "current_metadata_version"),
    "system/internal/counters/config": (
        *("billing_start_timestamp", "queries_available", "reporting_enabled"),
        *("default_report_months", "minimum_retention_months", "retention_months"),
    ),
    "OIDC setting": ("issuer",),  # Its default is the server's address. The check has a note for that.
}
# Values that one product returns for a field that was never written, although it does not declare them as the default.
# By route.
IMPLIED: t.Mapping[str, t.Mapping[str, object]] = {
    "auth/jwt/role/{}": {"callback_mode": "client"},
    "ldap/config": {"credential_type": "password"},
    "pki/roles/{}": {"signature_bits": 256},
}
# The defaults of fields that not every product has, and that a product returns without declaring them. By route.
UNDECLARED_DEFAULTS: t.Mapping[str, t.Mapping[str, object]] = {
    "pki/roles/{}": {"not_before_bound": "permit", "not_after_bound": "permit", "serial_number_source": "json-csr"},
    "pki/config/auto-tidy": {"page_size": 1000},
    "ssh/roles/{}": {"issuer_ref": "default"},
    "system/internal/counters/config": {"enabled": "default-disabled"},
    "system/rotate/config": {"enabled": True, "max_operations": 3865470566},
}
# Fields that one product returns with the value of another field, unless they were written. By route.
FALLS_BACK: t.Mapping[str, t.Mapping[str, str]] = {"pki/config/auto-tidy": {"revoked_safety_buffer": "safety_buffer"}}
# Settings that each product gives its own mounts whenever it starts, by the mount's type.
SET_AT_START: t.Mapping[str, t.Collection[str]] = {"identity": ("allowed_response_headers",)}
# Kinds of objects that a product does not have, although it has their mount.
LACKS_KINDS: t.Mapping[str, t.Collection[str]] = {
    "holdfast": (
        "identity role",
        "MFA enforcement",
        "MFA method",
        "OIDC setting",
        "password policy",
        "quota",
        "system setting",
        "namespace",
    ),
    "openbao": (),
    "vault": (),
}
NOT_IN_EARLIER_VAULT = ("/certs/revoked/",)  # The ends of lists that old versions of Vault do not serve.
# Capabilities that not every product knows. The texts of the policies are compared, so they cannot change unnoticed.
UNCOMMON_CAPABILITIES = ("scan", "subscribe", "recover")
# The types of the mounts that Vault makes itself. They have no paths in the community edition, so they hold nothing.
OWN_MOUNTS = ("agent_registry",)
# Objects that a product creates by itself when it starts.
BUILT_IN: t.Mapping[str, t.Collection[str]] = {"vault": ("agent-registry/", "sys/policies/acl/default-ceiling")}

# The known effects of a field that is dropped or read differently. A field that is not listed stops a move just the
# same.
_ENDLESS_ROTATION = "It would change the password many times a second. Give the role a rotation_period instead."
EFFECTS = {
    ("database/static-roles/{}", "rotation_schedule"): _ENDLESS_ROTATION,
    ("database/config/{}", "verify_connection"): "It will verify the connection whenever it opens one.",
    ("auth/jwt/config", "jwks_pairs"): "Nobody could log in. Use jwks_url or jwt_validation_pubkeys instead.",
    ("transit/keys/{}", "type"): "The key would be unusable. Export it, or move its clients to a key of another type.",
}
# Requests that make the copy in the sandbox use an object, by its route. They may change the copy.
PROBES = {"database/config/{}": "reset/{}"}

# The plugins of OpenBao 2.6, for a check that has no new cluster to ask.
DEFAULT_TYPES: t.Mapping[str, t.Collection[str]] = {
    "secret": (
        "kubernetes",
        "ldap",
        "openldap",
        "pki",
        "rabbitmq",
        "ssh",
        "totp",
        "transit",
    ),
    "auth": ("approle", "cert", "jwt", "kerberos", "kubernetes", "ldap", "oidc", "radius", "userpass"),
    "database": tuple(
        f"{name}-database-plugin"
        for name in (
            "cassandra",
            "influxdb",
            "mysql",
            "mysql-aurora",
            "mysql-legacy",
            "mysql-rds",
            "postgresql",
            "redis",
            "valkey",
        )
    ),
}
NOT_IN_2_7 = ("kerberos", "ldap", "openldap", "radius")
# OpenBao stores the other types of transit keys under different numbers than Vault.
TRANSIT_KEY_TYPES = (
    *("aes128-gcm96", "aes256-gcm96", "chacha20-poly1305", "ed25519"),
    *("ecdsa-p256", "ecdsa-p384", "ecdsa-p521", "rsa-2048", "rsa-3072", "rsa-4096"),
)
# Words in a policy of Vault that OpenBao cannot parse.
OPENBAO_UNKNOWN_KEYS = ("subscribe_event_types",)
OPENBAO_UNKNOWN_CAPABILITIES = ("subscribe", "recover")
