# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The fields that hold secrets. No diff, message or export shows their values. This module does no I/O.

Objects are named by their routes: the type of the mount, and the path below it with {} for a name.
"""

from __future__ import annotations

import re
import typing as t

# Fields that no server returns, so that they cannot be compared.
NEVER_RETURNED = (
    "password",
    "password_hash",
    "bindpass",
    "secret_key",
    "client_secret",
    "oidc_client_secret",
    "token_reviewer_jwt",
    "private_key",
    "pem_bundle",
)
# A field is secret if its name is one of these, or ends with one.
NAMES = (
    *NEVER_RETURNED,
    "api_key",
    "client_key",
    "credentials",
    "jwt",
    "keytab",
    "passphrase",
    "role_id",
    "secret",
    "secret_id",
    "tls_key",
    "token",
)
_NAME = re.compile(rf"(.*[_.-])?({'|'.join(NAMES)})", re.IGNORECASE)
# Fields that are secret only in one kind of object.
BY_ROUTE = {
    "identity/alias/id/{}": ("name",),  # The name of an alias may be the role ID of an AppRole.
    "identity/entity-alias/id/{}": ("name",),
    "totp/keys/{}": ("key", "url"),
}
# The secret that an object needs and does not return, with the field that shows that it is set, or "" if it always is.
UNREADABLE = {
    "auth/userpass/users/{}": ("password", ""),
    "auth/jwt/config": ("oidc_client_secret", "oidc_client_id"),
    "auth/kubernetes/config": ("token_reviewer_jwt", "token_reviewer_jwt_set"),
    "auth/ldap/config": ("bindpass", "binddn"),
    "auth/kerberos/config": ("keytab", ""),
    "auth/kerberos/config/ldap": ("bindpass", "binddn"),
    "auth/radius/config": ("secret", ""),
    "database/config/{}": ("password", ""),
    "ldap/config": ("bindpass", ""),
}
CONNECTION = "database/config/{}"
ROUTES = (CONNECTION, *BY_ROUTE)  # Those that `is_secret` needs to know.
# A database connection stores and returns any field that it is given. Of its texts, only these are known to be public.
CONNECTION_TEXTS = (
    "allowed_roles",
    "connection_url",
    "host",
    "hosts",
    "max_connection_lifetime",
    "password_policy",
    "plugin_name",
    "plugin_version",
    "root_credentials_rotate_statements",
    "root_rotation_statements",
    "rotation_period",
    "rotation_schedule",
    "rotation_window",
    "username",
    "username_template",
)


def is_secret(name: str, value: t.Any, route: str = "") -> bool:
    """Return whether a field is a secret, or is not known to be none."""
    if value is None or isinstance(value, bool):
        return False
    if _NAME.fullmatch(str(name)) or name in BY_ROUTE.get(route, ()):
        return True
    if route == CONNECTION and isinstance(value, (str, list, dict)) and name not in CONNECTION_TEXTS:
        return True
    return "PRIVATE KEY-----" in str(value)


def has_secret(name: str, value: t.Any, route: str = "") -> bool:
    """Return whether a field is a secret, or has one among its own fields."""
    if is_secret(name, value, route):
        return True
    if isinstance(value, dict):
        return any(has_secret(key, item) for key, item in value.items())
    return isinstance(value, list) and any(has_secret("", item) for item in value)
