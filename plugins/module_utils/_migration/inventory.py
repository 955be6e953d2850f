# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of everything that the proof compares. No request changes the cluster or uses up a credential."""

from __future__ import annotations

import functools
import json
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils import _policy
from ansible_collections.holdfast.raft.plugins.module_utils._backup.record import PATH as SNAPSHOT_RECORD
from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._migration import tables
from ansible_collections.holdfast.raft.plugins.module_utils._migration.canaries import PREFIX
from ansible_collections.holdfast.raft.plugins.module_utils._migration.reader import Json, Reader, Unreadable
from ansible_collections.holdfast.raft.plugins.module_utils._migration.record import WHOLE, Hasher, Inventory, Item, seconds

POLICIES = "sys/policies/acl/"
CAPABILITIES = "capabilities from "  # Followed by a policy's name, this is a field of a token.
GONE = ("invalid accessor", "bad token", "token not found", "failed to find accessor entry")  # It has expired since it was listed.


def mounts_of(reader: Reader) -> dict[str, Json]:
    """Return the secrets engines and auth methods by their API paths."""
    return {**reader.get("sys/mounts"), **{f"auth/{path}": mount for path, mount in reader.get("sys/auth").items()}}


def policy_names(reader: Reader) -> list[str]:
    """Return the names of all policies that can be written."""
    return [name for name in reader.walk(POLICIES, reader.keys) if name not in tables.INTERNAL_POLICIES]


def is_versioned(mount: Json) -> bool:
    """Return whether a mount is a KV version 2 engine."""
    return str((mount.get("options") or {}).get("version")) == "2"


def sample_paths(policy: str) -> list[str]:
    """Return a path that matches each rule of a policy.

    Rules with identity templates are left out. So are the spellings below sys/ and auth/ that only holdfast normalises.
    """
    try:
        words = _policy.tokens(policy)
        rules = [json.loads(words[place + 1]) for place, word in enumerate(words[:-1]) if word == '"path"' and words[place + 1][0] == '"']
        if policy.lstrip().startswith("{"):
            listed = json.loads(policy).get("path") or {}
            rules = [rule for group in (listed if isinstance(listed, list) else [listed]) for rule in group]
    except (RaftError, ValueError):
        return []  # Its text is still compared.
    paths = {rule.lstrip("/").replace("+", "x").replace("*", "x") for rule in rules if "{{" not in rule}
    return sorted(path for path in paths if path and not (path.startswith(("sys/", "auth/")) and path != path.lower().rstrip("/")))


def _usable(policies: t.Iterable[str] | None) -> list[str]:
    """Return the policies of an entity or group as a conversion stores them."""
    return sorted({name.strip().lower() for name in policies or ()} - {"", *tables.INTERNAL_POLICIES})


def _comparable(principal: Json) -> Json:
    """Return an entity or group without the details that differ between products."""

    def stable(alias: Json) -> Json:
        return {field: value for field, value in alias.items() if field not in tables.VOLATILE["alias"]}

    found = {**principal, "policies": _usable(principal.get("policies"))}
    if "aliases" in principal:
        return {**found, "aliases": [stable(alias) for alias in principal["aliases"] or ()]}
    if principal.get("type") == "external" and not principal.get("alias"):  # It loses each entity at that one's next login.
        found["member_entity_ids"] = None
    return {**found, "alias": stable(principal.get("alias") or {})}


class Survey:
    """One reading of a cluster.

    `products` are those of both clusters, as far as they are known, and `left_behind` the mounts whose contents are not read.
    After `take`, `unreadable` maps each path that could not be read to the reason.
    """

    def __init__(self, reader: Reader, hasher: Hasher, products: t.Iterable[str], left_behind: t.Collection[str]) -> None:
        self._reader, self._hasher, self._left_behind = reader, hasher, left_behind
        self._lacking = {kind for product in products for kind in tables.LACKS_KINDS[product]}
        self._found = Inventory(reader.product, hasher.check)
        self._paths: dict[str, list[str]] = {}  # The sample paths of each policy.
        self._merged: dict[str, str] = {}  # The ID of the entity into which another has been merged.
        self.unreadable: dict[str, str] = {}

    def take(self) -> Inventory:
        """Read the cluster. Raise RaftError if its mounts or policies cannot be listed or it stops responding."""
        mounts = mounts_of(self._reader)
        self._each(self._policy, policy_names(self._reader))
        for path, mount in sorted(mounts.items()):
            self._mount(path, mount)
        self._each(self._token, self._keys("auth/token/accessors/"))
        self._each(self._audit_devices, ["sys/audit"])
        if "namespace" not in self._lacking and (self._reader.product == "openbao" or "+ent" in self._reader.node.version):
            for name in self._keys("sys/namespaces/"):
                self._found.items.append(Item("namespace", name, {}, owner="namespaces"))
                self._found.settings_only.append(name)
        return self._found

    def _each(self, read: t.Callable[[str], None], names: t.Sequence[str]) -> None:
        def attempt(name: str) -> None:
            try:
                read(name)
            except Unreadable as exc:
                self.unreadable[exc.path] = exc.reason

        self._reader.each(attempt, names)

    def _keys(self, folder: str) -> list[str]:
        try:
            return self._reader.keys(folder)
        except Unreadable as exc:
            if not (exc.status == 404 and folder in tables.NOT_IN_EARLIER_HOLDFAST and self._reader.is_earlier_holdfast):
                self.unreadable[folder] = exc.reason
            return []

    def _add(self, kind: str, name: str, values: Json, verbatim: Json | None = None, **more: t.Any) -> None:
        """Add an object with the settings `values`, and with the fields `verbatim` in which every detail counts."""
        stable = {field: value for field, value in values.items() if field not in tables.VOLATILE.get(kind, ())}
        fields = self._hasher.settings(name, stable, keep_empty=not more.get("exact", True))
        fields.update({field: self._hasher.exact(name, value) for field, value in (verbatim or {}).items()})
        self._found.items.append(Item(kind, name, fields, **more))

    def _policy(self, name: str) -> None:
        policy = self._reader.get(POLICIES + name)
        self._paths[name] = sample_paths(policy["policy"])
        ends = seconds(policy.get("expiration"))
        self._add("policy", POLICIES + name, {}, {"text": policy["policy"]}, expires={WHOLE: int(ends)} if ends else {})

    def _mount(self, path: str, mount: Json) -> None:
        kind, is_auth = mount["type"], path.startswith("auth/")
        settings, ignored = {**mount, **(mount.get("config") or {})}, ("config", *tables.SET_AT_START.get(kind, ()))
        self._add("mount", path, {field: value for field, value in settings.items() if field not in ignored})
        if path in self._left_behind:
            return
        listings = (tables.AUTH_METHODS if is_auth else tables.ENGINES).get(kind)
        if not is_auth and kind in tables.KV_TYPES:
            self._secrets(path, is_versioned(mount))
        elif listings is None:
            self._found.settings_only.append(path)
        elif is_auth and kind == "approle":
            self._approles(path)
        for listing in listings or ():
            if listing.kind not in self._lacking:
                self._each(functools.partial(self._listed, path, listing), self._keys(path + listing.folder) if listing.folder else [""])

    def _listed(self, mount: str, listing: tables.Listing, key: str) -> None:
        name = mount + (listing.entry.format(key) or listing.folder + key)
        values = {} if not listing.entry else self._reader.get(name) if listing.folder else self._reader.find(name)
        aliases = values.get("aliases") if listing.kind == "entity" else None
        if aliases and all(alias.get("mount_path", "").startswith(f"auth/{PREFIX}") for alias in aliases):
            return
        if mount == "identity/" and listing.kind in ("entity", "group"):
            self._merged.update(dict.fromkeys(values.get("merged_entity_ids") or (), key))
            values = _comparable(values)
        self._add(listing.kind, name, values, exact=listing.exact, owner=listing.area)

    def _secrets(self, mount: str, versioned: bool) -> None:
        if versioned:
            self._each(lambda name: self._add("configuration", name, self._reader.get(name)), [f"{mount}config"])
            self._each(functools.partial(self._versions, mount), self._reader.walk(f"{mount}metadata/", self._keys))
        else:  # The snapshot job rewrites its record at any time.
            names = [mount + path for path in self._reader.walk(mount, self._keys) if mount + path != SNAPSHOT_RECORD]
            self._each(lambda name: self._add("secret", name, {}, {"value": self._reader.get(name)}), names)

    def _versions(self, mount: str, path: str) -> None:
        values, verbatim, expires = dict(self._reader.get(f"{mount}metadata/{path}")), {}, {}
        if custom := values.pop("custom_metadata", None):
            verbatim["custom_metadata"] = custom
        for number, version in (values.pop("versions", None) or {}).items():
            values.update({f"{field} of version {number}": version.get(field) for field in ("created_time", "deletion_time", "destroyed")})
            field, ends = f"value of version {number}", seconds(version.get("deletion_time"))
            if ends:
                expires[field] = int(ends)
            if not version.get("destroyed"):
                try:
                    verbatim[field] = self._reader.get(f"{mount}data/{path}", f"?version={number}")["data"]
                except Unreadable as exc:
                    if not (exc.status == 404 and ends and ends <= self._reader.now() + 2):
                        raise
        self._add("secret", mount + path, values, verbatim, expires=expires)

    def _approles(self, mount: str) -> None:
        def role(name: str) -> None:
            self._add("role", name, {**self._reader.get(name), **self._reader.get(f"{name}/role-id")})
            secret_ids.extend(f"{name}/secret-id/{accessor}" for accessor in self._keys(f"{name}/secret-id/"))

        secret_ids: list[str] = []
        self._each(role, [f"{mount}role/{name}" for name in self._keys(f"{mount}role/")])
        self._each(self._secret_id, secret_ids)

    def _secret_id(self, name: str) -> None:
        role, _separator, accessor = name.rpartition("/secret-id/")
        if values := self._look_up(f"{role}/secret-id-accessor/lookup", {"secret_id_accessor": accessor}):
            ends = seconds(values.get("expiration_time"))
            self._add("secret ID", name, values, expires={WHOLE: int(ends)} if ends else {})

    def _token(self, accessor: str) -> None:
        values = self._look_up("auth/token/lookup-accessor", {"accessor": accessor})
        if not values or values.get("path", "").startswith(f"auth/{PREFIX}"):  # The proof's own logins.
            return
        entity, inherited = values.get("entity_id", ""), _usable(values.get("identity_policies"))
        values = {**values, "entity_id": self._merged.get(entity, entity), "identity_policies": inherited}
        policies = [*(values.get("policies") or ()), *inherited]
        named = {policy: self._paths[policy] for policy in policies if self._paths.get(policy)}
        paths = sorted({path for paths in named.values() for path in paths})
        try:
            allowed = self._look_up("sys/capabilities-accessor", {"accessor": accessor, "paths": paths}) if paths else {}
        except Unreadable as exc:
            if not (entity and exc.status == 400 and exc.says("invalid token")):
                raise
            allowed = {}  # OpenBao and Vault respond so if the entity is disabled or deleted.
        if allowed is None:
            return
        common = {path: sorted(set(allowed.get(path) or ()) - set(tables.UNCOMMON_CAPABILITIES)) or ["deny"] for path in paths}
        verbatim = {CAPABILITIES + policy: [common[path] for path in paths] for policy, paths in named.items()}
        ends = seconds(values.get("expire_time"))
        self._add("token", accessor, values, verbatim, expires={WHOLE: int(ends)} if ends else {}, owner=values["path"], policies=policies)

    def _look_up(self, path: str, body: Json) -> Json | None:
        """Return the answer about an accessor, or None if its token or secret ID no longer exists."""
        try:
            return self._reader.ask(path, body)
        except Unreadable as exc:
            if not exc.says(*GONE):
                raise
            return None

    def _audit_devices(self, table: str) -> None:
        for path, device in self._reader.get(table).items():
            salted = self._reader.ask(f"sys/audit-hash/{path.rstrip('/')}", {"input": "holdfast migration"})["hash"]
            self._add("audit device", f"{table}/{path}", device, {"salt": salted})
