# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The objects and fields that a mount declares in its OpenAPI document, and their defaults."""

from __future__ import annotations

import contextlib
import dataclasses
import re
import typing as t

from ..._base.duration import seconds
from ..._base.errors import RaftError
from ..._cluster.contents.source import Json, Source
from . import tables
from .record import plain

CONFIGURATION = re.compile(r"([\w/-]+[-/])?config(uration)?(/[\w/-]+)?")
ENTRY = re.compile(r"([\w/-]+/)\{\}")
# The defaults that OpenBao and Vault apply, where they declare another.
ACTUAL_DEFAULTS = {"ocsp_expiry": "12h"}


@dataclasses.dataclass(frozen=True)
class Schema:
    """The declarations of one type of mount.

    `fields` has the default of each field, for each configuration and named object that can be written and read.
    A name in a path is written as {}. `folders` are the paths that can be listed.
    """

    fields: t.Mapping[str, t.Mapping[str, t.Any]]
    folders: t.Collection[str]

    @classmethod
    def of(cls, server: Source, mount: str) -> Schema:
        """Ask a mount for its declarations."""
        document = server.help(mount)
        paths = {}
        for path, item in (document.get("paths") or {}).items():
            route = re.sub(r"\{\w+\}", "{}", path).lstrip("/")
            paths[route] = item
        folders = [f"{path.rstrip('/')}/" for path, item in paths.items() if _can_be_listed(item)]
        requests = {path: _request(item) for path, item in paths.items() if "post" in item}
        fields = {}
        for path, request in requests.items():
            if "get" in paths[path] and (CONFIGURATION.fullmatch(path) or ENTRY.fullmatch(path)):
                # Two paths may give their requests the same name. The mount's document then has only one of them.
                is_shared = request and list(requests.values()).count(request) > 1
                path_document = server.help(mount + path.format("name")) if is_shared else document
                declared = (
                    path_document.get("components", {}).get("schemas", {}).get(request, {}).get("properties") or {}
                )
                fields[path] = {
                    field: ACTUAL_DEFAULTS.get(field, declaration.get("default"))
                    for field, declaration in declared.items()
                }
        return cls(fields, folders)

    def listings(self) -> list[tables.Listing]:
        """Return the configurations, and the objects that can be listed, written and read.

        Reading those issues no credentials.
        """
        listings = []
        for path in sorted(self.fields):
            entry = ENTRY.fullmatch(path)
            if CONFIGURATION.fullmatch(path):
                listings.append(tables.Listing(tables.CONFIGURATION, "", path))
            elif entry and entry[1] in self.folders:
                kind = "role" if "role" in path else "object"
                listings.append(tables.Listing(kind, entry[1], path))
        return listings


def _can_be_listed(item: Json) -> bool:
    parameters = item.get("get", {}).get("parameters", ())
    return any(parameter["name"] == "list" for parameter in parameters)


def _request(item: Json) -> str:
    """Return the name of the schema that describes the body of a path's POST, or "" if it has no fields."""
    body = item["post"].get("requestBody", {}).get("content", {}).get("application/json", {})
    return str(body.get("schema", {}).get("$ref", "")).rpartition("/")[2]


def is_default(value: t.Any, default: t.Any) -> bool:
    """Return whether a value that a server returns is the declared default. Without one, only an empty value is.

    A server returns an empty value for a field that was never written, whatever its default. Only `false` can be a
    choice then.
    """
    if default in ("false", "true"):
        default = default == "true"
    if isinstance(value, bool):
        return value == bool(default)
    if plain(value) in (None, "0s", plain(default), [default]):
        return True
    with contextlib.suppress(RaftError):
        return seconds(value) == seconds(default)
    return False
