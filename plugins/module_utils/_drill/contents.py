# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of a restored server's mounts, policies and KV secrets, and the comparison of two such readings."""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import http
import json
import time
import typing as t
from urllib.parse import quote

from ansible_collections.holdfast.raft.plugins.module_utils._backup import record
from ansible_collections.holdfast.raft.plugins.module_utils._backup.api import Api, Body
from ansible_collections.holdfast.raft.plugins.module_utils._errors import ApiError, NotFound, RaftError, Sealed

ATTEMPTS, PAUSE_S = 120, 0.5  # For a KV engine that is still upgrading its data, and for rate limits.
MAX_NAMES = 5  # In a message.
OBJECTS = {"mounts": "mount", "auth_methods": "auth method", "policies": "policy"}


@dataclasses.dataclass
class Contents:
    """The data of a server, with a hash in place of each secret.

    - `objects`: the names of its mounts, auth methods and policies, by the keys of `OBJECTS`.
    - `secrets`: the number of KV secrets that have a readable version. The snapshot job's record does not count.
    - `hashes`: the hash of each version of each secret, by its name.
    - `expiring`: the names of the versions that the server will delete by itself.
    - `sealed`: the namespaces that have a seal of their own, and so were not read.
    """

    objects: dict[str, set[str]] = dataclasses.field(default_factory=lambda: {kind: set() for kind in OBJECTS})
    secrets: int = 0
    hashes: dict[str, bytes] = dataclasses.field(default_factory=dict)
    expiring: set[str] = dataclasses.field(default_factory=set)
    sealed: list[str] = dataclasses.field(default_factory=list)

    @property
    def counts(self) -> dict[str, int]:
        return {"secrets": self.secrets, **{kind: len(names) for kind, names in self.objects.items()}}

    def missing_in(self, other: Contents) -> list[str]:
        """Return the names of the mounts, auth methods and policies that `other` lacks."""
        return [f"{word} {name}" for kind, word in OBJECTS.items() for name in sorted(self.objects[kind] - other.objects[kind])]

    def check_kept_in(self, later: Contents) -> None:
        """Raise RaftError if `later` lacks any of these contents, or has other secrets."""
        expired = self.expiring - set(later.hashes)
        changed = sorted(name for name in {*self.hashes, *later.hashes} - expired if self.hashes.get(name) != later.hashes.get(name))
        if changed:
            raise RaftError(f"these secrets differ: {_some(changed)}")
        if missing := self.missing_in(later):
            raise RaftError(f"these are missing: {_some(missing)}")


class Reader:
    """A reader of all contents of a server, with a root token."""

    def __init__(self, api: Api) -> None:
        self._api, self._found = api, Contents()

    def read(self) -> Contents:
        """Return the contents. Raise RaftError if anything cannot be read."""
        with contextlib.suppress(ApiError):  # A rate limit of the original would only slow the drill down.
            for name in self._keys("sys/quotas/rate-limit/"):
                self._api.request("DELETE", f"sys/quotas/rate-limit/{quote(name)}")
        self._namespace("")
        return self._found

    def _namespace(self, prefix: str) -> None:
        mounts = self._get(f"{prefix}sys/mounts")
        names = (mounts, self._get(f"{prefix}sys/auth"), self._keys(f"{prefix}sys/policies/acl/"))
        for kind, found in zip(OBJECTS, names):
            self._found.objects[kind].update(prefix + name for name in found)
        for path, mount in mounts.items():
            if mount["type"] in ("kv", "generic"):
                self._engine(prefix + path, versioned=str((mount.get("options") or {}).get("version")) == "2")
        for child in self._keys(f"{prefix}sys/namespaces/"):
            try:
                self._namespace(prefix + child)
            except Sealed:
                self._found.sealed.append(prefix + child)

    def _engine(self, mount: str, versioned: bool) -> None:
        pending = [""]
        while pending:
            folder = pending.pop()
            for key in self._keys(f"{mount}{'metadata/' if versioned else ''}{folder}"):
                if key.endswith("/"):
                    pending.append(folder + key)
                elif versioned:
                    self._versions(mount, folder + key)
                else:
                    self._found.hashes[mount + folder + key] = _hash(self._get(mount + folder + key))
                    self._found.secrets += mount + folder + key != record.PATH

    def _versions(self, mount: str, path: str) -> None:
        """Read each version of a secret in a KV version 2 engine, except the deleted and destroyed ones."""
        before = len(self._found.hashes)
        for number, version in (self._get(f"{mount}metadata/{path}").get("versions") or {}).items():
            if version.get("destroyed"):
                continue
            name = f"{mount}{path} (version {number})"
            try:
                self._found.hashes[name] = _hash(self._get(f"{mount}data/{path}", f"?version={number}")["data"])
            except NotFound:
                if not version.get("deletion_time"):
                    raise
            if version.get("deletion_time"):
                self._found.expiring.add(name)
        self._found.secrets += len(self._found.hashes) > before

    def _keys(self, path: str) -> list[str]:
        try:
            return list(self._get(path, "?list=true").get("keys") or ())
        except NotFound as exc:
            if exc.errors and "sys/" not in path:  # An empty folder comes without a message.
                raise
            return []

    def _get(self, path: str, query: str = "") -> Body:
        attempt, encoded = 1, quote(path).replace("//", "/%2F")  # A server redirects a path with two slashes in a row.
        while True:
            try:
                return self._api.request("GET", encoded + query).get("data") or {}
            except ApiError as exc:
                if attempt == ATTEMPTS or not (exc.status == http.HTTPStatus.TOO_MANY_REQUESTS or exc.says("upgrading")):
                    reason = "; ".join(exc.errors) or "no reason given"
                    raise type(exc)(f"{path} cannot be read (status {exc.status}: {reason})", exc.status, exc.url, exc.errors) from None
            attempt += 1
            time.sleep(PAUSE_S)


def _hash(data: t.Any) -> bytes:
    return hashlib.sha256(json.dumps(data, sort_keys=True).encode()).digest()


def _some(names: t.Sequence[str]) -> str:
    more = f" and {len(names) - MAX_NAMES} more" if len(names) > MAX_NAMES else ""
    return ", ".join(names[:MAX_NAMES]) + more
