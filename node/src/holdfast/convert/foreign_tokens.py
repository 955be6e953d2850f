# SPDX-License-Identifier: Apache-2.0
"""The records in which OpenBao and Vault store a token: its entry, its lease and its indexes."""

from __future__ import annotations

import hashlib

from holdfast.auth.token.entry import ROOT_TOKEN_PATH, TokenEntry, random_text
from holdfast.auth.token.records import ACCESSOR_PREFIX, ID_PREFIX, link, salted_id
from holdfast.convert.encoding import NEVER, unix_time
from holdfast.framework.records import SECOND, Record
from holdfast.logical import fields, numbers

LEASES = "sys/expire/id/"
LEASE_INDEX = "sys/expire/token/"
# What a cert auth method stores with a token, and compares at a renewal.
_CERTIFICATE_BINDING = ("certificate", "subject_key_id", "authority_key_id")
# The fields of an entry that the converter knows. holdfast would ignore `inline_policy` and `no_identity_policies`.
FIELDS = frozenset((
    "type", "id", "external_id", "accessor", "parent", "policies", "path", "meta", "internal_meta", "display_name",
    "num_uses", "creation_time", "ttl", "explicit_max_ttl", "role", "period", "entity_id",
    "bound_cidrs", "namespace_id", "cubbyhole_id", "DisplayName", "NumUses", "CreationTime", "ExplicitMaxTTL",
))  # fmt: skip


def index(salt: bytes, text: str) -> str:
    """Return the name under which a token or an accessor is stored."""
    return salted_id(salt, text) if "." in text else _sha1(salt + text.encode())


def cubbyhole(salt: bytes, mount_uuid: str, token: str, cubbyhole_id: str) -> str:
    """Return the folder of a token's cubbyhole. For a custom token, it is derived from the token."""
    if token.startswith(("s.", "hvs.")):
        return cubbyhole_id
    return _sha1((mount_uuid + index(salt, token)).encode())


def _sha1(data: bytes) -> str:
    return hashlib.sha1(data, usedforsecurity=False).hexdigest()


def lease_key(path: str, name: str) -> str:
    """Return the storage key of the lease of a token that was issued at `path` and is stored under `name`."""
    return LEASES + "/".join(segment for segment in (*path.split("/"), name) if segment)


def _binding(internal: Record | None) -> dict[str, str]:
    return {name: value for name, value in (internal or {}).items() if name in _CERTIFICATE_BINDING}


def decode(stored: Record, lease: Record | None) -> TokenEntry:
    """Return holdfast's entry for a token. Its `parent` is the parent's ID, which the caller must still salt."""
    lease = lease or {}
    auth = lease.get("auth") or {}
    role = stored.get("role") or ""
    created = stored.get("creation_time") or stored.get("CreationTime", 0)
    issued = unix_time(lease.get("issue_time"))
    if issued and int(issued) == created:  # The lease has the same time more precisely.
        created = issued
    explicit_max_ttl = stored.get("explicit_max_ttl") or stored.get("ExplicitMaxTTL")
    if not explicit_max_ttl and not role:
        # For a login, earlier versions stored this limit only in the lease.
        explicit_max_ttl = auth.get("explicit_max_ttl")
    return TokenEntry(
        accessor=stored.get("accessor") or random_text(),
        parent=stored.get("parent") or "",
        policies=stored.get("policies") or [],
        path=stored["path"],
        display_name=stored.get("display_name") or stored.get("DisplayName", ""),
        creation_time=created,
        ttl=stored.get("ttl", 0) / SECOND,
        explicit_max_ttl=(explicit_max_ttl or 0) / SECOND,
        period=stored.get("period", 0) / SECOND,
        num_uses=stored.get("num_uses") or stored.get("NumUses", 0),
        renewable=bool(auth.get("renewable")),
        meta=stored.get("meta"),
        expires=unix_time(lease.get("expire_time")),
        last_renewal=unix_time(lease.get("last_renewal_time")),
        cubbyhole_id=stored.get("cubbyhole_id") or random_text(),
        bound_cidrs=stored.get("bound_cidrs") or None,
        internal_meta=_binding(auth.get("internal_data")) or None,
        role=role,
        entity_id=stored.get("entity_id") or "",
    )


def encode(salt: bytes, token: str, parent: str, entry: TokenEntry) -> dict[str, bytes]:
    """Return the storage entries for one of holdfast's tokens. `parent` is the ID of its parent, or ""."""
    name = index(salt, token)
    shared = {
        "accessor": entry.accessor,
        "policies": entry.policies,
        "display_name": entry.display_name,
        "num_uses": entry.num_uses,
        "explicit_max_ttl": round(entry.explicit_max_ttl * SECOND),
        "period": round(entry.period * SECOND),
        "bound_cidrs": entry.bound_cidrs,
    }
    records: dict[str, Record] = {
        ID_PREFIX + name: {
            **shared,
            "type": 1,
            "id": token,
            "parent": parent,
            "path": entry.path,
            "meta": entry.meta,
            "creation_time": int(entry.creation_time),
            "ttl": round(entry.ttl * SECOND),
            "role": entry.role,
            "entity_id": entry.entity_id,
            "namespace_id": "root",
            "cubbyhole_id": entry.cubbyhole_id if "." in token else "",
        },
        ACCESSOR_PREFIX + index(salt, entry.accessor): {
            "token_id": token,
            "accessor_id": entry.accessor,
            "namespace_id": "root",
        },
    }
    if entry.path != ROOT_TOKEN_PATH:
        key = lease_key(entry.path, name)
        meta = entry.meta or {}
        # At a renewal, AppRole reads `role_name`, and JWT and Kubernetes read `role`.
        internal: Record = {field: meta[field] for field in ("role_name", "role") if field in meta}
        internal |= _binding(entry.internal_meta)
        # The lease names no entity. A renewal sets the entity's external groups to those in the lease, and holdfast
        # does not record which groups a login has reported.
        records[key] = {
            "lease_id": key.removeprefix(LEASES),
            "client_token": token,
            "path": entry.path,
            "auth": {
                **shared,
                "lease": round(entry.ttl * SECOND),
                "renewable": entry.renewable,
                "internal_data": internal or None,
                "token_policies": entry.policies,
                "metadata": entry.meta,
                "client_token": token,
                "creation_path": entry.path,
                "token_type": 1,
                "orphan": not parent,
            },
            "issue_time": fields.format_time(entry.creation_time),
            "expire_time": NEVER if entry.expires is None else fields.format_time(entry.expires),
            "last_renewal_time": NEVER if entry.last_renewal is None else fields.format_time(entry.last_renewal),
            "version": 1,
        }
    values = {key: numbers.encode(record) for key, record in records.items()}
    if parent:
        values[link(index(salt, parent), name)] = b""
    return values
