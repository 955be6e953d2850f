# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The objects and fields that an export leaves out, with the reasons. This module does no I/O.

Objects are named by their routes, as in migrate/tables.py: the type of the mount, and the path below it with {} for
a name.
"""

from __future__ import annotations

import typing as t

from ..migrate.tables import CONFIGURATION, Listing

KEYS = "keys cannot be exported"
GENERATED = "it refers to IDs or credentials that the server has generated"
# Objects that are never exported. Their fields would be of no use without what the reason names.
LEFT_OUT = {
    **dict.fromkeys(
        ("pki/issuer/{}", "pki/key/{}", "pki/config/issuers", "pki/config/keys", "transit/keys/{}", "totp/keys/{}"),
        KEYS,
    ),
    **dict.fromkeys(("ssh/config/ca", "ssh/config/issuers", "ssh/issuer/{}"), KEYS),
    **dict.fromkeys((f"identity/oidc/{name}/{{}}" for name in ("assignment", "client", "provider")), GENERATED),
    **dict.fromkeys(("identity/mfa/method/{}", "identity/mfa/login-enforcement/{}"), GENERATED),
    **dict.fromkeys(
        ("database/static-roles/{}", "ldap/static-role/{}", "ldap/library/{}"),
        "creating it would change a password that is in use",
    ),
}
# Secrets that an object may have without showing it. It is exported, and the secret is listed.
MAY_HAVE = {"kubernetes/config": "service_account_jwt", "auth/approle/role/{}": "its role ID and secret IDs"}
LOGIN_CRL = "auth/cert/crls/{}"  # It is exported only if it has a URL.
ONLY_IN_ROOT = ("sys/config/", "sys/quotas/")  # Other namespaces do not serve these.
# Settings that cannot be read, by the type of their mount.
UNREADABLE = {"rabbitmq": "config/connection"}
# Settings below sys/, with the defaults that no server declares.
SYSTEM_SETTINGS: t.Mapping[str, t.Mapping[str, object]] = {
    "sys/rotate/config": {"enabled": True, "interval": 0, "max_operations": 3865470566},
    "sys/storage/raft/autopilot/configuration": {
        "cleanup_dead_servers": False,
        "dead_server_last_contact_threshold": "24h",
        "disable_upgrade_migration": False,
        "last_contact_threshold": "10s",
        "max_trailing_logs": 1000,
        "min_quorum": 0,
        "server_stabilization_time": "10s",
    },
}
# Objects that the migration reads in other ways.
EXTRA_LISTINGS: t.Mapping[str, t.Sequence[Listing]] = {
    "auth/approle": (Listing("role", "role/", "role/{}"),),
    "pki": tuple(Listing(CONFIGURATION, "", f"config/{name}") for name in ("auto-tidy", "cluster", "crl", "urls")),
    "ssh": (Listing(CONFIGURATION, "", "config/ca"),),
    "transit": (Listing(CONFIGURATION, "", "config/keys"),),
}
# Objects that every OpenBao and Vault creates by itself.
BUILT_IN = ("identity/oidc/provider/default", "identity/oidc/assignment/allow_all")
