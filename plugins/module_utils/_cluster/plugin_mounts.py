# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The move of a cluster's mounts to the versions of their plugins that the servers declare.

A leader registers the plugins of its own configuration, and deletes the other declared ones. A mount that asks for a
deleted version serves nothing. From OpenBao 2.7 on, a mount can ask for `latest`, and then follows every leader.
"""

from __future__ import annotations

import typing as t

from .._base import kv
from .._base.errors import Forbidden, NotFound
from .._base.products import version_numbers
from .._base.text import shortened
from . import namespaces, plugin_catalog
from .plugin_catalog import Json

LATEST = "latest"
# That version can also reload a mount that lacked its plugin. A reload reaches the standbys only from 2.7.2 on.
HAS_LATEST = (2, 7)
RELOAD = "sys/plugins/reload/backend"
MAX_PATHS = 5
FINISH = "To finish, run the playbook build with a token that may list, tune and reload the mounts"
READ_ONLY = "{} is read-only until the leader changes. Run the playbook rolling_restart"
Versions = t.Mapping[tuple[str, str], str]  # by the kind and the type of a plugin


class Mount(t.NamedTuple):
    """A mount or a database connection, with the version that it asks for, the one that it runs, and the wanted one."""

    namespace: str
    path: str
    kind: str
    name: str
    pinned: str
    running: str
    wanted: str

    @property
    def label(self) -> str:
        return self.namespace + self.path

    @property
    def is_current(self) -> bool:
        return self.pinned in (self.wanted, LATEST) and self.running == self.wanted

    @property
    def settings_path(self) -> str:
        """Return the API path that takes its plugin_version."""
        return self.label if self.kind == "database" else f"{self.namespace}sys/mounts/{self.path}tune"


def has_latest(server_versions: t.Iterable[str]) -> bool:
    """Return whether all these servers could load a mount that asks for `latest`."""
    return min(map(version_numbers, server_versions), default=()) >= HAS_LATEST


def describe_sealed(paths: t.Sequence[str]) -> str:
    """Return the error for mounts or namespaces that a namespace's own seal has kept from moving."""
    return (
        f"A sealed namespace has kept mounts from moving to the servers' plugins: {shortened(paths, MAX_PATHS)}. "
        "Unseal that namespace"
    )


class PluginMounts:
    """The mounts of some plugins in all namespaces. `get` returns the data at a path, and `put` writes there.

    `denied` names the paths that the token may not read. `sealed` has the sealed namespaces, which are left out.
    """

    def __init__(self, get: t.Callable[[str], Json], put: t.Callable[[str, Json], object], versions: Versions) -> None:
        self._get = get
        self._put = put
        self._versions = versions
        self.denied: list[str] = []
        self.catalog: list[Json] = list(self._read(plugin_catalog.PATH).get("detailed") or ())
        tree = namespaces.walk(lambda folder: get(namespaces.list_request(folder)).get("keys") or ())
        self.mounts = [mount for namespace in tree.serving for mount in self._in_namespace(namespace)]
        self.denied += [f"{namespace}sys/namespaces" for namespace in tree.denied]
        self.sealed = tree.sealed

    def _in_namespace(self, namespace: str) -> t.Iterator[Mount]:
        has_databases = any(kind == "database" for kind, _name in self._versions)
        for path, entry in self._read(f"{namespace}sys/auth").items():
            yield from self._mount(namespace, f"auth/{path}", "auth", entry["type"], entry)
        for path, entry in self._read(f"{namespace}sys/mounts").items():
            yield from self._mount(namespace, path, "secret", entry["type"], entry)
            if has_databases and entry["type"] == "database":
                for key in self._keys(f"{namespace}{path}config"):
                    connection = self._read(f"{namespace}{path}config/{key}")
                    name = connection.get("plugin_name", "")
                    yield from self._mount(namespace, f"{path}config/{key}", "database", name, connection)

    def _mount(self, namespace: str, path: str, kind: str, name: str, entry: Json) -> t.Iterator[Mount]:
        if wanted := self._versions.get((kind, name)):
            pinned = plugin_catalog.pinned_version(entry)
            yield Mount(namespace, path, kind, name, pinned, entry.get("running_plugin_version", pinned), wanted)

    def _keys(self, path: str) -> list[str]:
        return list(self._read(path, "?list=true").get("keys") or ())

    def _read(self, path: str, query: str = "") -> Json:
        try:
            return self._get(kv.quoted(path) + query)
        except Forbidden:
            self.denied.append(path)
        except NotFound:  # The list is empty.
            pass
        return {}

    def is_registered(self, mount: Mount, version: str) -> bool:
        """Return whether the catalog has this version of a mount's plugin."""
        return mount.name in plugin_catalog.names({"detailed": self.catalog}, mount.kind, version)

    def outdated(self) -> list[Mount]:
        """Return the mounts that do not run their wanted version, although the leader has registered it."""
        return [mount for mount in self.mounts if not mount.is_current and self.is_registered(mount, mount.wanted)]

    def tune(self, mount: Mount, uses_latest: bool) -> None:
        """Let a mount ask for its wanted version from its next start on. A database connection starts again at once."""
        if mount.kind == "database":
            self._put(kv.quoted(mount.settings_path), {"plugin_version": mount.wanted, "verify_connection": False})
        elif mount.pinned != (version := LATEST if uses_latest else mount.wanted):
            self._put(kv.quoted(mount.settings_path), {"plugin_version": version})

    def move(self, mount: Mount, uses_latest: bool) -> None:
        """Let a mount run its wanted version now."""
        self.tune(mount, uses_latest)
        if mount.kind != "database":
            scope = {"scope": "global"} if uses_latest else {}
            self._put(kv.quoted(mount.namespace + RELOAD), {"mounts": [mount.path], **scope})
