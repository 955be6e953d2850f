# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The requests that a migration sends to the new cluster."""

from __future__ import annotations

import re
import typing as t

from ..._base import server_texts
from ..._base.errors import ApiError, Forbidden, NotFound
from ..._base.mount_types import type_of
from ..._cluster import namespaces, plugin_catalog
from ..._cluster.contents.reader import Reader
from ..._cluster.contents.source import InNamespace, Json, mounts_of
from . import schema
from .inventory import look_up

PROBE = "holdfast-probe"  # The path of a temporary mount.
BUILT_IN_MOUNTS = (
    "sys/",
    "cubbyhole/",
    "identity/",
    "agent-registry/",
    "auth/token/",
    "holdfast/",
    f"{PROBE}/",
    f"auth/{PROBE}/",
)
BUILT_IN_POLICIES = ("root", "default", "default-ceiling", "response-wrapping")
SNAPSHOT_POLICY = "holdfast-snapshot"
STATIC_ROLES = {"database": "static-roles/", "ldap": "static-role/"}


def contents(reader: Reader) -> list[str]:
    """Return the mounts, policies and namespaces that neither the server nor the playbooks have created."""
    policies = []
    for name in reader.keys("sys/policies/acl"):
        if name not in BUILT_IN_POLICIES and not name.startswith("holdfast-"):
            policies.append(f"policy {name}")
    mounts = [path for path in mounts_of(reader) if path not in BUILT_IN_MOUNTS]
    return mounts + policies + [f"namespace {path}" for path in _namespaces(reader).paths]


def _namespaces(reader: Reader) -> namespaces.Tree:
    tree = namespaces.walk(reader.keys) if reader.product == "openbao" else namespaces.Tree([""])
    for error in tree.denied.values():
        raise error
    return tree


def all_mounts(reader: Reader) -> t.Iterator[tuple[str, str, Json]]:
    """Yield the namespace, path and settings of each mount. Nothing changes in a sealed namespace."""
    for namespace in _namespaces(reader).serving:
        for path, mount in mounts_of(InNamespace(reader, namespace)).items():
            yield namespace, path, mount


def plugin_types(reader: Reader) -> dict[str, list[str]]:
    """Return the plugins that serve a mount without a pinned version, by kind, or nothing without the permission."""
    try:
        catalog = reader.leader.get(plugin_catalog.PATH).data
    except (Forbidden, NotFound):  # holdfast has no catalog.
        return {}
    return {kind: plugin_catalog.names(catalog, kind) for kind in ("auth", "secret", "database")}


def missing_settings(reader: Reader, settings: t.Sequence[Json]) -> list[Json]:
    """Return those of a report's `changed_settings` that must still be written. The converter's have no value."""
    wanted = [setting for setting in settings if "value" in setting]
    stored = reader.each(lambda setting: reader.find(setting["name"]), wanted)
    missing = []
    for setting, fields in zip(wanted, stored):
        if fields and fields.get(setting["field"]) != setting["value"]:
            missing.append(setting)
    return missing


def table_entry(mount: str) -> str:
    """Return the path at which a mount is enabled and disabled."""
    path = f"sys/{mount}" if mount.startswith("auth/") else f"sys/mounts/{mount}"
    return path.rstrip("/")


def declared(reader: Reader, types: t.Iterable[str]) -> dict[str, list[str]]:
    """Return the fields that the product declares for these types of mounts, by route. It may lack a type.

    Only a mount declares its fields, so each type is mounted for a moment.
    """
    mounted = {type_of(path, mount): path for path, mount in mounts_of(reader).items() if PROBE not in path}
    fields_by_route = {}
    for name in types:
        if name in mounted:
            mount_schema = schema.Schema.of(reader, mounted[name])
        else:
            mount_schema = _schema_of_a_new_mount(reader, name)
        for path, fields in mount_schema.fields.items():
            fields_by_route[f"{name}/{path}"] = sorted(fields)
    return fields_by_route


def _schema_of_a_new_mount(reader: Reader, name: str) -> schema.Schema:
    family, separator, kind = name.rpartition("/")
    path = f"{family}{separator}{PROBE}/"
    reader.leader.delete(table_entry(path))  # An interrupted run may have left one.
    try:
        reader.leader.put(table_entry(path), {"type": kind})
    except ApiError as exc:
        if exc.says(server_texts.PLUGIN_NOT_IN_CATALOG):
            return schema.Schema({}, ())
        raise
    try:
        return schema.Schema.of(reader, path)
    finally:
        reader.leader.delete(table_entry(path))


def snapshot_tokens(reader: Reader, hosts: t.Iterable[str]) -> list[str]:
    """Return the accessors of the tokens that the snapshot jobs of these hosts have."""
    names = {_letters(f"token-snapshot-{host}") for host in hosts}

    def is_of_a_job(accessor: str) -> bool:
        token = look_up(reader, "auth/token/lookup-accessor", {"accessor": accessor}) or {}
        return token.get("policies") == [SNAPSHOT_POLICY] and _letters(token["display_name"]) in names

    if not reader.find(f"sys/policies/acl/{SNAPSHOT_POLICY}"):
        return []
    accessors = reader.keys("auth/token/accessors/")
    matches = reader.each(is_of_a_job, accessors)
    return [accessor for accessor, is_match in zip(accessors, matches) if is_match]


def _letters(name: str) -> str:
    """Return a display name without the characters that a server replaces."""
    return re.sub(r"[^A-Za-z0-9]", "", name)


def rotations(reader: Reader) -> dict[str, str]:
    """Return the time at which the password of each static role was last changed, by the role's path."""
    paths = []
    for namespace, path, mount in all_mounts(reader):
        if folder := STATIC_ROLES.get(type_of(path, mount)):
            folder = namespace + path + folder
            paths += [folder + name for name in reader.walk(folder, reader.keys)]
    roles = reader.each(reader.get, paths)
    return {path: str(role.get("last_vault_rotation")) for path, role in zip(paths, roles)}
