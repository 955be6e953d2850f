# SPDX-License-Identifier: GPL-3.0-or-later
"""A Vault that is used as teams use it.

It has every engine and auth method that OpenBao also has, with fields away from their defaults.

The addresses of other services name a closed port on loopback.
"""

from __future__ import annotations

import contextlib
import http.server
import threading
import typing as t

from framework.products import HAS_LDAP

# Sends POST to a path with the keyword arguments as its body, and returns the response's JSON.
Write = t.Callable[..., t.Any]
NOWHERE = "127.0.0.1:1"
MISSING_TYPES = set() if HAS_LDAP else {"ldap", "radius", "kerberos"}
TOKEN = {
    "token_policies": ["app"],
    "token_ttl": "20m",
    "token_max_ttl": "2h",
    "token_num_uses": 9,
    "token_bound_cidrs": ["127.0.0.0/8"],
}
LDAP = {
    "url": f"ldap://{NOWHERE}",
    "binddn": "cn=vault,dc=example",
    "bindpass": "bind-password",
    "userdn": "ou=people,dc=example",
}
# The findings of `add_what_openbao_lacks` that the fields which OpenBao declares reveal, and those that only a copy
# reveals.
DECLARED = {
    "auth/machines/role/legacy:alias_metadata",
    "auth/runners/config:jwks_pairs",
    *(["auth/ldap/config:enable_samaccountname_login"] if HAS_LDAP else []),
    "pki/roles/strict:serial_number_source",
    "transit/keys/webhooks:type",
}
ONLY_IN_A_COPY = {f"transit/keys/webhooks:supports_{name}" for name in ("decryption", "derivation", "encryption")}
# The only finding of `fill`, because no database runs at that address.
NEEDS_A_DATABASE = "database/config/pg:verify_connection"


def fill(write: Write) -> None:
    """Store what moves to OpenBao."""
    for kind in ("pki", "transit", "ssh", "totp", "database", "ldap", "kubernetes", "rabbitmq"):
        if kind not in MISSING_TYPES:
            description = f"the {kind} of the team"
            write(f"sys/mounts/{kind}", type=kind, description=description, config={"max_lease_ttl": "9000h"})
    for kind in ("cert", "ldap", "radius", "kerberos"):
        if kind not in MISSING_TYPES:
            write(f"sys/auth/{kind}", type=kind, config={"listing_visibility": "unauth"})
    for kind, path in (
        ("approle", "machines"),
        ("userpass", "people"),
        ("jwt", "ci"),
        ("oidc", "sso"),
        ("kubernetes", "pods"),
    ):
        write(f"sys/auth/{path}", type=kind)
    ca = write("pki/root/generate/internal", common_name="ca", key_type="ec", issuer_name="root", ttl="8000h")["data"][
        "certificate"
    ]
    entity = write("identity/entity", name="alice", policies=["app"], metadata={"team": "a"})["data"]["id"]
    database = {
        "connection_url": f"postgresql://{{{{username}}}}:{{{{password}}}}@{NOWHERE}/app",
        "username": "vault",
        "password": "p",
    }
    jwt = {
        "user_claim": "sub",
        "bound_audiences": ["vault"],
        "bound_claims": {"ref": "main"},
        "claim_mappings": {"ref": "ref"},
        **TOKEN,
    }
    objects: dict[str, dict[str, t.Any]] = {
        "pki/config/urls": {
            "issuing_certificates": ["https://ca.example/ca"],
            "crl_distribution_points": ["https://ca.example/crl"],
        },
        "pki/config/crl": {"expiry": "48h", "auto_rebuild": True},
        "pki/config/auto-tidy": {"enabled": True, "tidy_cert_store": True, "safety_buffer": "24h"},
        "pki/roles/web": {
            "allowed_domains": ["example.com"],
            "allow_subdomains": True,
            "key_type": "ec",
            "ttl": "1h",
            "ou": ["web"],
        },
        "pki/issue/web": {"common_name": "a.example.com"},
        "transit/keys/aes": {"derived": True, "auto_rotate_period": "720h"},
        "transit/keys/aes/rotate": {},
        "transit/keys/aes/config": {"min_decryption_version": 2, "deletion_allowed": True},
        "transit/keys/ed": {"type": "ed25519", "exportable": True},
        "transit/keys/ec": {"type": "ecdsa-p256"},
        "transit/config/keys": {"disable_upsert": True},
        "ssh/config/ca": {"generate_signing_key": True, "key_type": "ed25519"},
        "ssh/roles/otp": {"key_type": "otp", "default_user": "x", "cidr_list": "192.0.2.0/24", "port": 2222},
        "ssh/roles/user": {"key_type": "ca", "allow_user_certificates": True, "allowed_users": "a,b", "ttl": "30m"},
        "totp/keys/k": {"generate": True, "issuer": "a", "account_name": "b", "digits": 8, "period": 60},
        "database/config/pg": {
            "plugin_name": "postgresql-database-plugin",
            "allowed_roles": "r",
            "verify_connection": False,
            **database,
        },
        "database/roles/r": {
            "db_name": "pg",
            "creation_statements": "x",
            "revocation_statements": "y",
            "default_ttl": "1h",
        },
        "ldap/config": {**LDAP, "schema": "ad", "request_timeout": "20s"},
        "ldap/role/dynamic": {
            "creation_ldif": "dn: cn={{.Username}}\nobjectClass: a",
            "deletion_ldif": "dn: cn=a\nchangetype: delete",
        },
        "kubernetes/config": {
            "kubernetes_host": f"https://{NOWHERE}",
            "kubernetes_ca_cert": ca,
            "disable_local_ca_jwt": True,
        },
        "kubernetes/roles/r": {
            "allowed_kubernetes_namespaces": ["a"],
            "service_account_name": "b",
            "token_max_ttl": "1h",
        },
        "rabbitmq/config/lease": {"ttl": 600, "max_ttl": 3600},
        "rabbitmq/roles/r": {"tags": "monitoring", "vhosts": '{"/": {"read": ".*"}}'},
        "auth/cert/config": {"disable_binding": True},
        "auth/cert/certs/c": {"certificate": ca, "allowed_common_names": ["a.example.com"], **TOKEN},
        "auth/ldap/config": {**LDAP, "userattr": "uid", "groupdn": "ou=groups,dc=example", **TOKEN},
        "auth/ldap/groups/g": {"policies": "app"},
        "auth/ldap/users/u": {"groups": "g"},
        "auth/radius/config": {"host": "127.0.0.1", "port": 1, "secret": "shared", "nas_identifier": "vault", **TOKEN},
        "auth/radius/users/u": {"policies": "app"},
        "auth/kerberos/config/ldap": LDAP,
        "auth/kerberos/groups/g": {"policies": "app"},
        "auth/machines/role/r": {
            "secret_id_ttl": "9h",
            "secret_id_num_uses": 3,
            "secret_id_bound_cidrs": ["127.0.0.0/8"],
            **TOKEN,
        },
        "auth/people/users/u": {"password": "password", **TOKEN},
        "auth/ci/config": {
            "jwt_validation_pubkeys": [ca],
            "bound_issuer": "https://ci.example",
            "jwt_supported_algs": ["ES256"],
        },
        "auth/ci/role/r": {"role_type": "jwt", "bound_claims_type": "glob", **jwt},
        "auth/sso/role/r": {
            "allowed_redirect_uris": ["http://localhost:8250/oidc/callback"],
            "oidc_scopes": ["email"],
            **jwt,
        },
        "auth/pods/config": {
            "kubernetes_host": f"https://{NOWHERE}",
            "kubernetes_ca_cert": ca,
            "disable_local_ca_jwt": True,
        },
        "auth/pods/role/r": {
            "bound_service_account_names": "a",
            "bound_service_account_namespaces": "b",
            "audience": "c",
            **TOKEN,
        },
        "auth/token/roles/batch": {
            "allowed_policies_glob": ["app*"],
            "path_suffix": "v001",
            "token_explicit_max_ttl": "1h",
        },
        "identity/group": {"name": "team", "member_entity_ids": [entity]},
        "identity/oidc/key/k": {"algorithm": "ES256", "rotation_period": "48h", "allowed_client_ids": ["*"]},
        "identity/oidc/role/r": {"key": "k", "ttl": "1h"},
        "identity/oidc/scope/s": {"template": '{"a": "b"}'},
        "identity/mfa/method/totp": {"issuer": "example", "digits": 8},
        "sys/quotas/rate-limit/q": {"rate": 100000, "interval": "2s"},
        "sys/policies/password/p": {"policy": 'length = 9\nrule "charset" { charset = "abc" }'},
        "sys/config/cors": {"allowed_origins": ["https://app.example"]},
        "sys/config/auditing/request-headers/X-Request-Id": {"hmac": True},
    }
    for path, body in objects.items():
        if MISSING_TYPES.isdisjoint(path.split("/")):
            write(path, **body)


@contextlib.contextmanager
def key_set() -> t.Iterator[str]:
    """Serve an empty set of JWT keys, and provide its address."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.end_headers()
            self.wfile.write(b'{"keys": []}')

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/keys"
        server.shutdown()


def add_what_openbao_lacks(write: Write, jwks_url: str) -> None:
    """Add the settings of DECLARED. `jwks_url` must serve a key set."""
    write("auth/machines/role/legacy", alias_metadata={"team": "a"})
    write("sys/auth/runners", type="jwt")
    write("auth/runners/config", jwks_pairs=[{"jwks_url": jwks_url}])
    if HAS_LDAP:
        write("auth/ldap/config", enable_samaccountname_login=True)
    write("pki/roles/strict", allow_any_name=True, serial_number_source="json")
    write("transit/keys/webhooks", type="hmac", key_size=32)
