# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of the plugins that a running cluster's mounts need."""

from __future__ import annotations

import contextlib
import typing as t

from ..._base import kv, server_texts
from ..._base.errors import ApiError, Forbidden, NotFound
from ..._cluster import namespaces, plugin_catalog
from ..._cluster.plugin_catalog import Json

ListCheck = t.Callable[[str, t.Sized], None]
# The auth methods whose names another service chooses. holdfast lists case_sensitive_alias for them if it enforces it.
EXTERNAL_NAMES = ("cert", "jwt", "kubernetes", "oidc")


class Mount(t.NamedTuple):
    """A mount or a database connection, with the kind, name and pinned version of its plugin.

    `sha256` is the checksum of the external plugin that the cluster has registered for it, if there is one.
    """

    path: str
    kind: str
    name: str
    version: str = ""
    sha256: str = ""


class MountSurvey:
    """One reading of all namespaces. `get` returns the data at a path.

    `check_list` raises an error if the names in a folder may be incomplete. A root token needs none.

    `unchecked` names what a missing permission or a namespace's own seal hides. Any other error is raised.
    `caseless` names the mounts of the types EXTERNAL_NAMES that do not list case_sensitive_alias.
    """

    def __init__(self, get: t.Callable[[str], Json], check_list: ListCheck | None = None) -> None:
        self._get = get
        self._check_list = check_list
        self.mounts: list[Mount] = []
        self.dead: list[str] = []
        self.unchecked: list[str] = []
        self.caseless: list[str] = []
        self._catalog: Json = {}

    def take(self) -> None:
        """Read the mounts."""
        with contextlib.suppress(NotFound):  # The product has no plugins.
            self._catalog = self._read(plugin_catalog.PATH)
        tree = namespaces.walk(lambda folder: self._list(folder.rstrip("/")))
        for prefix in tree.serving:
            self._namespace(prefix)
        self.unchecked += [f"{prefix}sys/namespaces (permission denied)" for prefix in tree.denied]
        self.unchecked += [f"{prefix} (sealed)" for prefix in tree.sealed]

    def _namespace(self, prefix: str) -> None:
        for path, mount in self._read(f"{prefix}sys/mounts").items():
            self._mount(prefix + path, "secret", mount)
        for path, mount in self._read(f"{prefix}sys/auth").items():
            self._mount(f"{prefix}auth/{path}", "auth", mount)
            if mount["type"] in EXTERNAL_NAMES and "case_sensitive_alias" not in (mount.get("config") or {}):
                self.caseless.append(f"{prefix}auth/{path}")

    def _mount(self, path: str, kind: str, mount: Json) -> None:
        name = plugin_catalog.plugin_name(mount)
        if not name:
            return
        if self._is_dead(path):
            self.dead.append(path)
            return
        self._add(path, kind, name, mount)
        if name == "database":
            for key in self._keys(f"{path}config"):
                if connection := self._read(f"{path}config/{key}"):
                    self._add(f"{path}config/{key}", "database", connection["plugin_name"], connection)

    def _add(self, path: str, kind: str, name: str, mount: Json) -> None:
        version = plugin_catalog.pinned_version(mount)
        sha256 = mount.get("running_sha256", "")
        for plugin in self._catalog.get("detailed") or ():
            if (plugin["type"], plugin["name"], plugin.get("version", "")) == (kind, name, version):
                sha256 = plugin.get("sha256") or sha256
        self.mounts.append(Mount(path, kind, name, version, sha256))

    def _is_dead(self, path: str) -> bool:
        """Return whether a mount is known to lack its plugin. After any other error, it still has to be checked."""
        try:
            self._get(kv.quoted(path) + plugin_catalog.HELP)
        except ApiError as exc:
            return exc.says(server_texts.PLUGIN_NOT_LOADED)
        return False

    def _keys(self, path: str) -> list[str]:
        try:
            return self._list(path)
        except Forbidden:
            self.unchecked.append(f"{path} (permission denied)")
            return []

    def _list(self, path: str) -> list[str]:
        names = []
        with contextlib.suppress(NotFound):  # The list is empty, or the product lacks the feature.
            names = list(self._get(f"{kv.quoted(path)}?list=true").get("keys") or ())
        if self._check_list:
            self._check_list(path, names)
        return names

    def _read(self, path: str) -> Json:
        try:
            return self._get(kv.quoted(path))
        except Forbidden:
            self.unchecked.append(f"{path} (permission denied)")
            return {}
