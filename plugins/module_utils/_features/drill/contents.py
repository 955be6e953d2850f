# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of a restored server's mounts, policies, KV secrets and keys, and the comparison of two such readings."""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import json
import time
import typing as t

from ..._base import kv
from ..._base.errors import RaftError
from ..._base.text import shortened
from ..._cluster.backup import record
from ..._host.sandbox.browser import Browser
from ..._http.bulk.meter import Meter
from ..._http.host_client import Api
from .keys import KeyTrial, Proof

MAX_NAMES = 5  # In a message.
PLUGIN_ADVICE = "Give them their plugins, as with holdfast_plugins (docs/start/releases.md), or disable them"
OBJECTS = {"mounts": "mount", "auth_methods": "auth method", "policies": "policy"}


@dataclasses.dataclass
class Contents:
    """The data of a server, with a hash in place of each secret.

    - `objects`: the names of its mounts, auth methods and policies, by the keys of `OBJECTS`.
    - `secrets`: the number of KV secrets that have a readable version. The snapshot job's record does not count.
    - `hashes`: the hash of each version of each secret, by its name.
    - `expiring`: the Unix time at which the server will delete a version by itself, by the version's name.
    - `broken`: the mounts and auth methods that are listed, but serve no request.
    - `sealed`: the namespaces that have a seal of their own, and so were not read.
    - `keys`: the PKI, SSH and transit keys that were used. `proofs` has what the transit keys produced.
    """

    objects: dict[str, set[str]] = dataclasses.field(default_factory=lambda: {kind: set() for kind in OBJECTS})
    secrets: int = 0
    hashes: dict[str, bytes] = dataclasses.field(default_factory=dict)
    expiring: dict[str, float] = dataclasses.field(default_factory=dict)
    broken: set[str] = dataclasses.field(default_factory=set)
    sealed: list[str] = dataclasses.field(default_factory=list)
    keys: set[str] = dataclasses.field(default_factory=set)
    proofs: list[Proof] = dataclasses.field(default_factory=list)

    @property
    def counts(self) -> dict[str, int]:
        counts = {"secrets": self.secrets}
        if self.keys:
            counts["keys"] = len(self.keys)
        for kind, names in self.objects.items():
            counts[kind] = len(names)
        return counts

    def missing_in(self, other: Contents) -> list[str]:
        """Return the names of the mounts, auth methods and policies that `other` lacks."""
        missing = []
        for kind, label in OBJECTS.items():
            for name in sorted(self.objects[kind] - other.objects[kind]):
                missing.append(f"{label} {name}")
        return missing

    def check_kept_in(self, later: Contents) -> None:
        """Raise RaftError if `later` lacks any of these contents, or has other secrets."""
        due = {name for name, deletion in self.expiring.items() if kv.is_due(deletion, time.time())}
        expired = due - set(later.hashes)
        names = {*self.hashes, *later.hashes} - expired
        changed = sorted(name for name in names if self.hashes.get(name) != later.hashes.get(name))
        if changed:
            raise RaftError(f"these secrets differ: {shortened(changed, MAX_NAMES)}")
        if missing := [*self.missing_in(later), *sorted(self.keys - later.keys)]:
            raise RaftError(f"these are missing: {shortened(missing, MAX_NAMES)}")
        if broken := sorted(later.broken - self.broken):
            raise RaftError(f"these no longer serve requests: {shortened(broken, MAX_NAMES)}. {PLUGIN_ADVICE}")

    def check_serving(self) -> None:
        """Raise RaftError if a mount serves nothing."""
        if self.broken:
            names = shortened(sorted(self.broken), MAX_NAMES)
            raise RaftError(f"these mounts are in the snapshot, but serve nothing: {names}. {PLUGIN_ADVICE}")


class Reader:
    """A reader of all contents of a server, with a root token."""

    def __init__(self, api: Api) -> None:
        self._browser = Browser(api)
        self._contents = Contents()
        self._trial = KeyTrial(api)
        self._meter = Meter("Reading secrets")

    def read(self) -> Contents:
        """Return the contents. Raise RaftError if anything cannot be read, or if a key cannot be used."""
        with contextlib.closing(self._browser):
            self._browser.lift_rate_limits()
            tree = self._browser.namespaces()
            self._contents.sealed = tree.sealed
            for prefix in tree.serving:
                self._namespace(prefix)
        return dataclasses.replace(self._contents, keys=self._trial.used, proofs=self._trial.proofs)

    def _namespace(self, prefix: str) -> None:
        mounts = self._browser.get(f"{prefix}sys/mounts")
        auth_methods = self._browser.get(f"{prefix}sys/auth")
        policies = self._browser.keys(f"{prefix}sys/policies/acl/")
        for kind, names in zip(OBJECTS, (mounts, auth_methods, policies)):
            self._contents.objects[kind].update(prefix + name for name in names)
        paths = [prefix + path for path in mounts]
        paths += [f"{prefix}auth/{name}" for name in auth_methods]
        self._contents.broken.update(path for path in paths if self._browser.is_broken(path))
        for path, mount in mounts.items():
            if prefix + path in self._contents.broken:
                continue
            if mount["type"] in kv.ENGINES:
                self._engine(prefix + path, versioned=kv.version(mount) == 2)
            else:
                self._trial.run(prefix + path, mount["type"])

    def _engine(self, mount: str, versioned: bool) -> None:
        read = self._versioned_secret if versioned else self._plain_secret
        paths = self._browser.secrets(mount, versioned)
        self._meter.total += len(paths)
        self._contents.secrets += sum(self._browser.each(lambda path: read(mount, path), paths, self._meter))

    def _plain_secret(self, mount: str, path: str) -> bool:
        """Read a secret, and return whether it counts."""
        self._contents.hashes[mount + path] = _hash(self._browser.get(mount + path))
        return mount + path != record.PATH

    def _versioned_secret(self, mount: str, path: str) -> bool:
        """Read all versions of a secret, and return whether it has any.

        The current version comes first. If it is version 1, there is no other, and one request is enough.
        """
        current = self._browser.find(f"{mount}data/{path}")
        current_number = str(current["metadata"]["version"]) if current.get("metadata") else ""
        if current_number:
            self._add_version(mount + path, current_number, current["data"], current["metadata"])
        if current_number == "1":
            return True
        has_versions = bool(current_number)
        records = dict(self._browser.get(f"{mount}metadata/{path}").get("versions") or {})
        records.pop(current_number, None)
        for number, data in self._browser.versions(mount, path, records):
            self._add_version(mount + path, number, data, records[number])
            has_versions = True
        return has_versions

    def _add_version(self, secret: str, number: str, data: t.Any, metadata: t.Mapping[str, t.Any]) -> None:
        name = f"{secret} (version {number})"
        self._contents.hashes[name] = _hash(data)
        if deletion := kv.deletion_time(metadata):
            self._contents.expiring[name] = deletion


def _hash(data: t.Any) -> bytes:
    return hashlib.sha256(json.dumps(data, sort_keys=True).encode()).digest()
