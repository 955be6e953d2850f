# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of paths and KV folders from the restored server in the sandbox."""

from __future__ import annotations

import contextlib
import http
import json
import typing as t

from ..._base import kv, server_texts
from ..._base.errors import ApiError
from ..._cluster import namespaces
from ..._http.bulk.connection import Connection
from ..._http.bulk.reader import BulkReader
from ..._http.host_client import Api


class Browser(BulkReader):
    """A reader with a root token."""

    def __init__(self, api: Api, decode: t.Callable[[str], t.Any] = json.loads) -> None:
        super().__init__(api.url, decode)
        self._api = api

    def _connect(self, after_outage: bool) -> Connection:
        return self._api.bulk_connection()

    def lift_rate_limits(self) -> None:
        """Remove the original's rate limits, which would only slow the reading down."""
        self._remove("sys/quotas/rate-limit/", self.keys)

    def disable_audit(self) -> None:
        """Remove the audit devices, whose logs would fill the sandbox's memory.

        Those from a configuration file stay.
        """
        self._remove("sys/audit/", lambda path: self.get(path.rstrip("/")))

    def _remove(self, folder: str, list_names: t.Callable[[str], t.Iterable[str]]) -> None:
        """Remove what can be removed. This proves nothing: if a remaining entry hinders the reading, that fails."""
        with contextlib.suppress(ApiError):
            for name in list_names(folder):
                with contextlib.suppress(ApiError):
                    self.send("DELETE", folder + kv.quoted(name))

    def secrets(self, mount: str, versioned: bool, folder: str = "") -> list[str]:
        """Return the path within the mount of each secret below `folder`."""
        paths = self.walk(folder, lambda child: self.children(mount, versioned, child))
        return [folder + path for path in paths]

    def children(self, mount: str, versioned: bool, folder: str) -> list[str]:
        prefix = "metadata/" if versioned else ""
        return self.keys(f"{mount}{prefix}{folder}")

    def namespaces(self) -> namespaces.Tree:
        """Return all namespaces. A root token may list them all, so a denial is raised."""
        tree = namespaces.walk(self.keys)
        for error in tree.denied.values():
            raise error
        return tree

    def is_broken(self, mount: str) -> bool:
        """Return whether a mount fails to show its help.

        A server keeps a mount whose type it no longer knows, and fails there. Raise ApiError for any other error,
        unless it says that the mount has no help.
        """
        try:
            self.send("GET", kv.quoted(mount) + "?help=1")
        except ApiError as exc:
            if exc.says(server_texts.PLUGIN_NOT_LOADED) or exc.status == http.HTTPStatus.INTERNAL_SERVER_ERROR:
                return True
            if exc.status not in (http.HTTPStatus.NOT_FOUND, http.HTTPStatus.METHOD_NOT_ALLOWED):
                raise self._unreadable(mount, exc) from None
        return False
