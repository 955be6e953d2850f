# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The mounts that have no entry, and the undeclared fields of those mounts and objects that have one."""

from __future__ import annotations

import typing as t

from ..._base import kv
from ..._cluster.backup import record as snapshot_record
from ..._http.client import Client
from ..configure import defaults, identity, mounts, objects, path_help, record, secret_fields, undeclared
from ..configure.change import Change
from ..configure.entries import Entry, Fields
from .item import NO_ENTRY, UNDECLARED_FIELDS, Drift, shown

# The values of settings that nobody has written, where the server declares another default or none.
PRESET: t.Mapping[str, t.Mapping[str, t.Sequence[object]]] = {
    "pki/config/acme": {"eab_policy": ["not-required"]},
    "system/quotas/config": {
        "rate_limit_exempt_paths": [
            [
                *("sys/generate-recovery-token/attempt", "sys/generate-recovery-token/update"),
                *("sys/generate-root/attempt", "sys/generate-root/update"),
                *("sys/health", "sys/seal-status", "sys/unseal"),
            ]
        ]
    },
}
# The values that a server may choose for a field that was never written, where it declares another default or none.
CHOSEN: t.Mapping[str, t.Mapping[str, t.Sequence[object]]] = {
    **PRESET,
    "auth/cert/config": {"role_cache_size": [0, 200]},
    "auth/jwt/role/{}": {
        **dict.fromkeys(("clock_skew_leeway", "expiration_leeway", "not_before_leeway"), (0,)),
        "bound_claims_type": ["string"],
        "callback_mode": ["client"],
        "role_type": ["oidc"],
    },
    "auth/kubernetes/role/{}": {"alias_name_source": ["serviceaccount_uid"]},
    "identity/group/name/{}": {"type": ["internal"]},
    "ldap/config": {"credential_type": ["password"], "userattr": ["cn", "userPrincipalName", "racfid"]},
    "pki/config/auto-tidy": dict.fromkeys(("enabled", "tidy_cert_store", "tidy_revoked_certs"), (False, True)),
    "pki/roles/{}": {"key_type": ["rsa"], "key_bits": [2048, 256, 0], "signature_bits": [256, 0]},
    "ssh/roles/{}": {"port": [22]},
    "system/quotas/rate-limit/{}": {"inheritable": [True], "type": ["rate-limit"]},
    "transit/keys/{}": {"type": ["aes256-gcm96"], "min_decryption_version": [1]},
}
GENERATED = ("id", "client_id")  # Fields that a server fills with a new ID.


def of_mounts(client: Client, entries: t.Sequence[Entry], table: mounts.Table) -> list[Drift]:
    """Compare all mounts with the entries for mounts. Those that every cluster has count only if they are tuned."""
    declared = {mounts.prefix_of(entry): entry for entry in entries if entry.is_mount}
    items = []
    for prefix, mount in sorted(table.items()):
        entry = declared.get(prefix)
        is_ours = prefix in (record.MOUNT, f"{snapshot_record.MOUNT}/") and kv.version(mount) == 1
        if (is_ours and not entry) or (entry and not entry.present):
            continue
        fields = mounts.flat(defaults.of_mount(mount, mounts.is_case_sensitive_by_default(client, mount)))
        if entry:
            # The server gives a plugin's mount a version, and the playbooks move it to another.
            known = {"type", "options.version", "plugin_version", *mounts.flat(mounts.declared(entry))}
            fields = {name: value for name, value in fields.items() if name not in known}
        if fields:
            items.append(Drift(mounts.path_of(prefix), UNDECLARED_FIELDS if entry else NO_ENTRY, shown(fields)))
    return items


def of_objects(client: Client, comparisons: t.Sequence[Change], table: mounts.Table) -> list[Drift]:
    """Return the undeclared fields of the compared objects."""
    declared: dict[str, dict[str, t.Any]] = {}
    for change in comparisons:  # An entry such as role/web/policies declares a field of its parent.
        for path in (change.entry.path, change.entry.path.rpartition("/")[0]):
            declared.setdefault(path, {}).update(change.entry.body)
    helps: dict[tuple[str, ...], path_help.PathHelp] = {}
    items = {}
    for change in comparisons:
        entry = change.entry
        if not (entry.present and change.actual) or change.secret or objects.generates_key(entry, table):
            continue
        path = objects.source_of(entry, table)
        kind = (path.rpartition("/")[0], *sorted(change.actual))  # Such objects have the same help.
        if kind not in helps:
            helps[kind] = _help_of(client, path, table)
        fields = _not_default(path, change.actual, helps[kind], table)
        if identity.kind_of(entry):
            fields.update(_relations(change))
            if change.actual.get("type") == "external":  # Logins choose its members.
                fields.pop("member_entity_ids", None)
        fields = dict(undeclared.of(fields, declared[path], helps[kind]))
        if fields:
            route = mounts.route_of(table, path, secret_fields.ROUTES)
            items[path] = Drift(path, UNDECLARED_FIELDS, shown(fields, route))
    return list(items.values())


def _help_of(client: Client, path: str, table: mounts.Table) -> path_help.PathHelp:
    described = path_help.read(client, path)
    if not mounts.route_of(table, path, ["transit/keys/{}"]):
        return described
    settings = path_help.read(client, f"{path}/config")
    return path_help.PathHelp({**settings.types, **described.types}, {**settings.defaults, **described.defaults})


def _not_default(path: str, actual: Fields, described: path_help.PathHelp, table: mounts.Table) -> dict[str, t.Any]:
    route = mounts.route_of(table, path, [*CHOSEN, *path_help.DEFAULTS])
    chosen = CHOSEN.get(route, {})
    writable = {}
    for name in described.types.keys() - {*described.in_route, *GENERATED}:
        if name in chosen:
            writable[name] = chosen[name][0]
        else:
            writable[name] = path_help.known_default(route, name) or described.defaults.get(name)
    if str(actual.get("display_name")).lower() == path.rpartition("/")[2].lower():  # That is its default.
        writable.pop("display_name", None)
    fields = defaults.of_object(actual, writable, path, is_named=True)
    return {name: value for name, value in fields.items() if value not in chosen.get(name, ())}


def _relations(change: Change) -> Fields:
    """Return the auth methods in which an entity or group has aliases."""
    aliases = sorted((change.actual or {})[identity.ALIASES])
    return {identity.ALIASES: aliases} if aliases else {}
