# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The places of the objects below a cluster's mounts, and their fields. The export and the drift report read these."""

from __future__ import annotations

import dataclasses
import functools
import typing as t

from ..._base import kv, server_texts
from ..._base.mount_types import type_of
from ..._cluster.contents.reader import Reader
from ..._cluster.contents.source import Unreadable
from ..configure import defaults, objects, path_help
from ..configure.entries import Fields
from ..migrate import schema
from ..migrate import tables as migration
from ..migrate.tables import Listing
from . import tables


def known_listings(prefix: str, mount: Fields) -> list[Listing] | None:
    """Return the objects that a mount has whatever it declares, or None if its type is unknown."""
    if mount["type"] in kv.ENGINES:
        return [Listing(migration.CONFIGURATION, "", "config")] if kv.version(mount) == 2 else []
    listings_by_type = migration.AUTH_METHODS if prefix.startswith("auth/") else migration.ENGINES
    if mount["type"] not in listings_by_type:
        return None
    return [*listings_by_type[mount["type"]], *tables.EXTRA_LISTINGS.get(type_of(prefix, mount), ())]


def is_read_elsewhere(prefix: str, listing: Listing) -> bool:
    """Return whether objects have a reader of their own, or have no fields."""
    path = prefix + listing.entry
    is_principal = prefix == "identity/" and listing.kind in ("entity", "group")
    return is_principal or not listing.entry or path == objects.HEADERS.rstrip("/") or path in tables.SYSTEM_SETTINGS


@dataclasses.dataclass
class Declarations:
    """The fields that mounts have declared so far. Asking is slow, so all namespaces share the responses.

    `schemas` is by the type of mount. `writable` has the default of each field that can be written, by route.
    """

    schemas: dict[str, schema.Schema] = dataclasses.field(default_factory=dict)
    writable: dict[str, Fields] = dataclasses.field(default_factory=dict)


class Contents:
    """The objects that `reader` finds. All methods raise Unreadable if its token may not read them."""

    def __init__(self, reader: Reader, declarations: Declarations) -> None:
        self._reader = reader
        self._schemas = declarations.schemas
        self._writable = declarations.writable

    def listings(self, prefix: str, mount: Fields) -> list[Listing]:
        """Return the kinds of objects in a mount, in an order in which they can be written."""
        known = known_listings(prefix, mount)
        if known is None or (mount["type"] in kv.ENGINES and not known):
            return []
        family = type_of(prefix, mount)
        if family not in self._schemas:
            self._schemas[family] = schema.Schema.of(self._reader, prefix)
        declared = [] if family in ("system", "identity", *kv.ENGINES) else self._schemas[family].listings()
        by_entry = {listing.entry: listing for listing in (*declared, *known)}
        listings = []
        for entry in sorted(by_entry, key=functools.partial(self._write_order, family)):
            listing = by_entry[entry]
            if listing.kind not in migration.LACKS_KINDS[self._reader.product]:
                listings.append(listing)
        return [listing for listing in listings if not is_read_elsewhere(prefix, listing)]

    def _write_order(self, family: str, route: str) -> tuple[bool, bool, str]:
        """Return a sort key that puts settings first unless they can list roles, and keys before their roles."""
        is_setting = route.startswith("config")
        fields = self._schemas[family].fields.get(route, ())
        lists_roles = is_setting and not route.endswith("{}") and any(name.endswith("roles") for name in fields)
        return lists_roles, not is_setting, route

    def paths(self, prefix: str, listing: Listing) -> list[str]:
        """Return the paths of the objects of one kind, without those that the server has made."""
        names = self._reader.walk(prefix + listing.folder, self._reader.keys) if listing.folder else [""]
        paths = [prefix + listing.entry.format(name) for name in sorted(names)]
        return [path for path in paths if path not in tables.BUILT_IN]

    def read(self, listing: Listing, path: str) -> Fields:
        """Return all fields of an object, or {} if it does not exist."""
        try:
            actual = self._reader.get(path)
        except Unreadable as exc:
            if exc.status == 404 or (not listing.folder and exc.says(*server_texts.NOT_CONFIGURED)):
                return {}
            raise
        return {**(actual.get("connection_details") or {}), **actual}

    def written_fields(self, family: str, listing: Listing, path: str, actual: Fields) -> dict[str, t.Any]:
        """Return the fields of an object that can be written, and are not at their defaults."""
        route = f"{family}/{listing.entry}"
        if route not in self._writable:
            declared = self._schemas[family].fields.get(listing.entry)
            self._writable[route] = declared or self._fields_in_help(route, path)
        details = actual.get("connection_details") or {}
        writable = {**self._writable[route], **dict.fromkeys(details)}
        fields = defaults.of_object(actual, writable, path, is_named=route.endswith("{}"))
        implied = migration.IMPLIED.get(route, {})
        return {name: value for name, value in fields.items() if implied.get(name) != value}

    def _fields_in_help(self, route: str, path: str) -> Fields:
        """Return the default of each field that the help of a path lists."""
        names = path_help.read(self._reader.leader, path).types
        return {name: path_help.known_default(route, name) for name in names}

    def system_setting(self, path: str) -> dict[str, t.Any]:
        """Return the fields of one of SYSTEM_SETTINGS that are not at their defaults. Not every cluster has it."""
        try:
            actual = self._reader.get(path)
        except Unreadable as exc:
            if exc.status in (400, 404, 405):
                return {}
            raise
        return defaults.of_object(actual, tables.SYSTEM_SETTINGS[path], path, is_named=True)

    def audited_headers(self) -> dict[str, Fields]:
        """Return the fields of the request headers that are audited, by their paths."""
        headers = self._reader.find(objects.HEADERS.rstrip("/")).get("headers") or {}
        return {objects.HEADERS + name: header for name, header in sorted(headers.items())}

    def principals(self, kind: str) -> dict[str, Fields]:
        """Return the fields of each "entity" or "group" by its ID, in the order of their names."""
        paths = [f"identity/{kind}/id/{key}" for key in self._reader.keys(f"identity/{kind}/id/")]
        principals = [principal for principal in self._reader.each(self._reader.find, paths) if principal]
        principals.sort(key=lambda principal: str(principal["name"]))
        return {principal["id"]: principal for principal in principals}
