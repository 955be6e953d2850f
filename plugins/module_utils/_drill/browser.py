# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of paths and KV folders from the restored server in the sandbox."""

from __future__ import annotations

import contextlib
import http
import time
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils import _kv
from ansible_collections.holdfast.raft.plugins.module_utils._backup.api import Api, Body
from ansible_collections.holdfast.raft.plugins.module_utils._errors import ApiError, NotFound

OPTIONAL_LISTS = ("sys/namespaces/", "sys/quotas/rate-limit/")  # Not every product has these features.


class Browser:
    """A reader with a root token. Its errors name the path that cannot be read."""

    def __init__(self, api: Api) -> None:
        self._api = api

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
                    self._api.request("DELETE", folder + _kv.quoted(name))

    def secrets(self, mount: str, versioned: bool, folder: str = "") -> t.Iterator[str]:
        """Yield the path within the mount of each secret below `folder`."""
        pending = [folder]
        while pending:
            folder = pending.pop()
            for key in self.children(mount, versioned, folder):
                if key.endswith("/"):
                    pending.append(folder + key)
                else:
                    yield folder + key

    def children(self, mount: str, versioned: bool, folder: str) -> list[str]:
        prefix = "metadata/" if versioned else ""
        return self.keys(f"{mount}{prefix}{folder}")

    def versions(self, mount: str, path: str, metadata: Body) -> t.Iterator[tuple[str, t.Any]]:
        """Yield the number and data of each version that is neither deleted nor destroyed, oldest first."""
        for number, version in sorted((metadata.get("versions") or {}).items(), key=lambda pair: int(pair[0])):
            if version.get("destroyed"):
                continue
            try:
                yield number, self.get(f"{mount}data/{path}", f"?version={number}")["data"]
            except NotFound:
                if not _kv.is_due(_kv.deletion_time(version), time.time()):
                    raise

    def keys(self, path: str) -> list[str]:
        try:
            return list(self.get(path, "?list=true").get("keys") or ())
        except NotFound as exc:
            if exc.errors and not path.endswith(OPTIONAL_LISTS):  # An empty folder comes without a message.
                raise
            return []

    def get(self, path: str, query: str = "") -> Body:
        target = _kv.quoted(path) + query
        try:
            response = _kv.retry(lambda: self._api.request("GET", target), statuses=[http.HTTPStatus.TOO_MANY_REQUESTS])
        except ApiError as exc:
            reason = "; ".join(exc.errors) or "no reason given"
            message = f"{path} cannot be read (status {exc.status}: {reason})"
            raise type(exc)(message, exc.status, exc.url, exc.errors) from None
        return response.get("data") or {}
