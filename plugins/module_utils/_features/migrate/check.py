# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The checks of the old cluster before a move, as far as its API shows them."""

from __future__ import annotations

import secrets
import typing as t

from ..._base import hcl, kv
from ..._base.errors import Forbidden
from ..._base.products import version_numbers
from ..._cluster import capabilities, lists, namespaces, plugin_catalog
from ..._cluster import token as api_token
from ..._cluster.audit import masked
from ..._cluster.behaviour import rows
from ..._cluster.behaviour.model import Server
from ..._cluster.contents.reader import Reader
from ..._cluster.contents.source import POLICIES, InNamespace, Json, Unreadable, mounts_of, policy_names
from . import findings, openbao_fields, tables
from .differences import Differences
from .inventory import Survey
from .record import Hasher, Item

DEFAULT_TTL_S = 768 * 3600
NEEDS = {
    "auth/token/accessors/": ("list", "sudo"),
    "auth/token/create": ("update", "sudo"),
    "sys/audit": ("read", "sudo"),
    "sys/storage/raft/snapshot": ("read",),
}


def unknown_to_openbao(policy: str) -> list[tuple[int, str]]:
    """Return the line and the word of everything in a policy that OpenBao cannot parse."""
    if len(policy) > hcl.MAX_LENGTH:  # It cannot be parsed, so the words count wherever they are.
        words = {*tables.OPENBAO_UNKNOWN_KEYS, *tables.OPENBAO_UNKNOWN_CAPABILITIES}
        return [(hcl.line_of(policy, token.start), token.text) for token in hcl.tokens(policy) if token.text in words]
    items, _error = hcl.salvage(policy)
    occurrences = []
    for item in hcl.walk(items):
        if item.name in tables.OPENBAO_UNKNOWN_KEYS:
            occurrences.append((item.span.start, item.name))
        elif item.name == "capabilities":
            for token in hcl.tokens(policy[item.span]):
                if token.text in tables.OPENBAO_UNKNOWN_CAPABILITIES:
                    occurrences.append((item.span.start + token.start, token.text))
    return [(hcl.line_of(policy, offset), word) for offset, word in occurrences]


def token_refusal(reader: Reader) -> str:
    """Return why the task's token cannot be used for a move, or ""."""
    token = reader.get("auth/token/lookup-self")
    if token.get("num_uses") or token.get("type") == "batch":
        return (
            "The token of this run is a batch token or has a limited number of uses, so it would not last. Use a root "
            "token."
        )
    token_limits = lists.limits_of(token, reader.get)
    if token_limits.limits:
        return (
            f"The policy {token_limits.limits[0].policy} shortens the lists that this token gets, which could hide "
            "differences. Use a root token."
        )
    if token_limits.denied:
        return f"The token of this run may not read its own policy {token_limits.denied[0]}. Use a root token."
    return ""


class Check:
    """The report on moving one cluster to the product `to`.

    With `settings`, it also names those that OpenBao 2.6 does not declare. `types` has the new cluster's plugins,
    and `to_version` its version.
    """

    def __init__(
        self,
        reader: Reader,
        to: str,
        leave_behind: t.Collection[str],
        settings: bool = True,
        types: Json | None = None,
        to_version: str = "",
    ) -> None:
        self._types = types
        self._reader = reader
        self._to = to
        self._to_version = to_version or (reader.version if reader.product == to else "")
        self._compares_settings = settings
        self._accepted = {name.strip("/") for name in leave_behind if not findings.is_name(name)}
        self._accepted_findings = sorted(filter(findings.is_name, leave_behind))
        self._findings: list[findings.Finding] = []
        self._unused: list[str] = []  # Vault's own mounts.
        self._refusals: list[str] = []
        self._consents: list[str] = []  # The refusals that leave_behind can lift.
        self._notes: list[str] = []
        self._left_behind: list[dict[str, t.Any]] = []

    def report(self, known_secrets: Json | None = None) -> dict[str, t.Any]:
        """Run the checks, and return the report in the form of the converter's.

        `known_secrets` has the `count` of the secrets and the names of the `large` ones, if they were just read.
        """
        reader = self._reader
        self._token()
        seal = reader.leader.get("sys/seal-status").body
        mounts = mounts_of(reader)
        policies = policy_names(reader)
        self._server(seal)
        parts = self._namespaces()
        if (reader.product, self._to) == ("vault", "openbao"):
            self._plugins()
            self._policies(self._texts(policies))
            self._mounts({"": mounts})
            self._settings()
        elif self._types and self._to == "openbao" == reader.product:
            self._mounts({"": mounts, **parts})
        if reader.product != self._to:
            self._lockouts()
        for namespace in ("", *parts):
            self._issuers(namespace)
        entries = [finding.entry(self._accepted_findings) for finding in self._findings]
        differences, moves = self._examine("", mounts, policies, known_secrets)
        for namespace, table in parts.items():
            part, counts = self._examine(namespace, table, policy_names(InNamespace(reader, namespace)), known_secrets)
            differences.include(namespace, part)
            moves = {name: count + counts[name] for name, count in moves.items()}
        if known_secrets:
            moves["secrets"] = known_secrets["count"]
        differences.conclude(reader.leader)
        entries += differences.findings
        self._notes += differences.notes
        self._refusals += differences.refusals
        self._consents += findings.refusal(entries)
        audit_files = self._audit_files()
        accepted_mounts = [entry["name"] for entry in self._left_behind if entry["accepted"]]
        return {
            "ok": not self._refusals and not self._consents,
            "from": {"product": reader.product, "version": reader.version},
            "to": self._to,
            "seal": seal.get("type"),
            "moves": moves,
            "left_behind": self._left_behind,
            "findings": entries,
            "accepted": self._accepted_findings,
            "changed_settings": differences.settings,
            "remove_after": sorted(self._unused + accepted_mounts),
            "refusals": self._refusals + self._consents,
            "consents": self._consents,
            "audit_files": audit_files,
            "audit_devices": masked(reader.get("sys/audit")),
            "notes": self._notes,
        }

    def _audit_files(self) -> list[str]:
        files = set()
        for device in self._reader.get("sys/audit").values():
            if device["type"] != "file" or not device.get("options"):
                continue
            file = device["options"].get("file_path") or device["options"].get("path")
            if file and file not in ("stdout", "stderr", "discard"):
                files.add(file)
        return sorted(files)

    def _token(self) -> None:
        if refusal := token_refusal(self._reader):
            self._refusals.append(refusal)
        try:
            capabilities.check(self._reader.leader, NEEDS)
        except Forbidden as exc:
            self._refusals.append(f"The token of this run cannot make the move ({exc}). Use a root token.")
        if kind := api_token.restricted_kind(self._reader.leader):
            self._refusals.append(f"This run has {kind}, which cannot create the canary token. Use a root token.")
        if ttl := self._reader.get("auth/token/lookup-self").get("ttl"):
            self._notes.append(
                f"The token of this run expires in {ttl // 60} minutes. It must last until the move has ended."
            )

    def _server(self, seal: Json) -> None:
        if seal.get("storage_type") != "raft":
            self._refusals.append(
                f"The old cluster has the storage {seal.get('storage_type')}, which has no snapshots. Move its data to "
                "Raft storage first."
            )
        if "+ent" in self._reader.version and self._to != "vault":
            self._refusals.append(
                "The old cluster runs Vault Enterprise. Only the data of the community edition can be moved."
            )
        if seal.get("migration"):
            self._refusals.append("The old cluster is in the middle of a seal migration. Finish that first.")
        effective_config = self._reader.get("sys/mounts/sys/tune")
        mount_config = self._reader.get("sys/mounts")["sys/"]["config"]
        for setting in ("default_lease_ttl", "max_lease_ttl"):
            if not mount_config.get(setting) and effective_config.get(setting) != DEFAULT_TTL_S:
                self._notes.append(
                    f"The old servers' configuration sets {setting} to {effective_config.get(setting)} seconds. No "
                    "snapshot holds that, so set it for the new servers too."
                )

    def _plugins(self) -> None:
        for plugin in self._reader.get("sys/plugins/catalog").get("detailed") or ():
            if not plugin.get("builtin"):
                version = f" -version={plugin['version']}" if plugin.get("version") else ""
                self._refusals.append(
                    f"The catalogue has the external plugin {plugin['name']}, with which OpenBao cannot enable auth "
                    f"methods. Disable its mounts, and run: vault plugin deregister{version} {plugin['type']} "
                    f"{plugin['name']}"
                )

    def _texts(self, names: t.Sequence[str]) -> dict[str, str]:
        texts = self._reader.each(lambda name: self._reader.get(POLICIES + name)["policy"], names)
        return dict(zip(names, texts))

    def _namespaces(self) -> dict[str, dict[str, Json]]:
        """Return the mounts of each namespace whose contents move, which they do only between two OpenBao clusters."""
        if not self._to == self._reader.product == "openbao":
            return {}
        tree = namespaces.walk(self._reader.keys)
        for error in tree.denied.values():
            raise error
        if tree.sealed:
            self._notes.append(f"Sealed or locked, and therefore not checked: {namespaces.describe(tree.sealed)}.")
        return {namespace: mounts_of(InNamespace(self._reader, namespace)) for namespace in tree.serving[1:]}

    def _examine(
        self, namespace: str, mounts: t.Mapping[str, Json], policies: t.Sequence[str], known_secrets: Json | None
    ) -> tuple[Differences, dict[str, int]]:
        """Apply the table of differences to a namespace, and count what moves.

        In a move with a conversion, the converter finds most differences.
        """
        reader = InNamespace(self._reader, namespace)
        staying = {path[len(namespace) :] for path in self._staying if path.startswith(namespace)}
        moving = {path: mount for path, mount in mounts.items() if path not in staying}
        secret_names = self._secret_names(namespace, moving, known_secrets)
        differences = Differences(reader, Server(self._to, self._to_version), moving, self._accepted)
        if reader.product == self._to or (reader.product, self._to) == ("vault", "openbao"):
            differences.examine_policies(policies, staying)
            differences.examine_mounts()
        differences.examine_sizes(secret_names)
        engines = [path for path in moving if not path.startswith("auth/")]
        return differences, {
            "mounts": len(engines),
            "auth_methods": len(moving) - len(engines),
            "policies": len(policies),
            "secrets": sum(map(len, secret_names.values())),
            "tokens": len(reader.keys("auth/token/accessors/")),
        }

    def _policies(self, texts: t.Mapping[str, str]) -> None:
        for name, text in texts.items():
            for line, word in unknown_to_openbao(text):
                self._refusals.append(
                    f"The policy {name} has {word} in line {line}. OpenBao cannot parse that, and would fail every "
                    "request of its tokens. Remove it from the policy."
                )

    def _mounts(self, tables_by_namespace: t.Mapping[str, t.Mapping[str, Json]]) -> None:
        for namespace, mounts in tables_by_namespace.items():
            for path, mount in sorted(mounts.items()):
                self._mount(namespace + path, path.startswith("auth/"), mount)
        if names := [entry["name"] for entry in self._left_behind if not entry["accepted"]]:
            self._consents.append(f"OpenBao cannot serve {', '.join(names)}{findings.ACCEPT}.")
        if unused := sorted(self._accepted - rows.NAMES - {name.strip("/") for name in self._staying}):
            self._notes.append(
                f"leave_behind has no effect on {', '.join(unused)}: only what OpenBao cannot serve stays behind."
            )

    def _mount(self, path: str, is_auth: bool, mount: Json) -> None:
        family, noun = ("auth", "auth method") if is_auth else ("secret", "secrets engine")
        if mount["type"] in tables.OWN_MOUNTS:
            self._unused.append(path)
        elif self._lacks(family, plugin_catalog.plugin_name(mount), mount):
            what = f"OpenBao has no {noun} of the type {mount['type']}."
            self._left_behind.append({"name": path, "what": what, "accepted": path.strip("/") in self._accepted})
        elif mount["type"] == "database":
            self._connections(path)
        elif mount["type"] == "transit" and self._reader.product != self._to:
            self._transit_keys(path)

    def _lacks(self, kind: str, name: str, mount: Json) -> bool:
        """Return whether the new cluster lacks the plugin of a mount or a database connection."""
        if name in ("", "database"):  # No catalog lists the database engine.
            return False
        is_removed = not self._types and name in tables.NOT_IN_2_7 and version_numbers(self._to_version) >= (2, 7)
        if name in (self._types or tables.DEFAULT_TYPES).get(kind, ()) and not is_removed:
            return False
        if self._reader.product != self._to:
            return True
        # The registration of an external plugin moves with the data, and the trial shows whether it runs.
        plugins = self._reader.get(plugin_catalog.PATH).get("detailed") or ()
        external = {"detailed": [plugin for plugin in plugins if not plugin["builtin"]]}
        return not plugin_catalog.pinned_version(mount) and name not in plugin_catalog.names(external, kind)

    def _connections(self, mount: str) -> None:
        for name in self._reader.keys(f"{mount}config/"):
            connection = self._reader.get(f"{mount}config/{name}")
            plugin = connection["plugin_name"]
            if self._lacks("database", plugin, connection):
                self._refusals.append(
                    f"The connection {mount}config/{name} uses {plugin}, which OpenBao lacks. Delete the connection "
                    "first."
                )

    def _transit_keys(self, mount: str) -> None:
        paths = [f"{mount}keys/{name}" for name in self._reader.keys(f"{mount}keys/")]
        for path, key in zip(paths, self._reader.each(self._reader.get, paths)):
            if key["type"] not in tables.TRANSIT_KEY_TYPES:
                item = Item("key", path, {}, route="transit/keys/{}")
                self._findings.append(findings.changed(item, "type", self._to))

    def _settings(self) -> None:
        if self._compares_settings:
            survey = Survey(self._reader, Hasher(secrets.token_hex()), [self._reader.product, self._to], self._staying)
            self._findings += findings.undeclared(survey.take_settings(), openbao_fields.FIELDS, self._to)
            for path, reason in sorted(survey.unreadable.items()):
                self._refusals.append(f"{path} {reason}, so it cannot be checked.")

    def _lockouts(self) -> None:
        locked = self._optional("sys/locked-users").get("total")
        if locked and self._to != "holdfast":
            self._notes.append(
                f"Users who are locked out after failed logins may be able to log in again after the move: {locked}."
            )

    def _issuers(self, namespace: str) -> None:
        """Note the tokens whose issuer is the server's address, which the move changes."""
        if "holdfast" in (self._reader.product, self._to):
            return
        used = [kind for kind in ("role", "client") if self._reader.keys(f"{namespace}identity/oidc/{kind}/")]
        if "role" in used and not self._reader.get(f"{namespace}identity/oidc/config").get("issuer"):
            self._notes.append(
                "Identity tokens will have the new cluster's address as their iss, which relying parties may reject. "
                f"To keep it, set issuer in {namespace}identity/oidc/config before the move."
            )
        if "client" in used:
            self._notes.append(
                "An OIDC provider without an issuer will have the new cluster's address as its iss. To keep it, set "
                f"issuer in {namespace}identity/oidc/provider/NAME before the move."
            )

    def _optional(self, path: str) -> Json:
        """Return the data at a path that only a note needs.

        Older versions lack it, and the token may not be allowed to read it.
        """
        try:
            return self._reader.get(path)
        except Unreadable:
            return {}

    @property
    def _staying(self) -> set[str]:
        return {*self._unused, *(entry["name"] for entry in self._left_behind)}

    def _secret_names(
        self, namespace: str, moving: t.Mapping[str, Json], known_secrets: Json | None
    ) -> dict[str, list[str]]:
        """Return the names of the secrets in each KV mount that the target may not store again."""
        names = {}
        for path, mount in moving.items():
            if mount["type"] not in kv.ENGINES or path.startswith("auth/"):
                continue
            whole = namespace + path
            if known_secrets:
                names[path] = [name[len(whole) :] for name in known_secrets["large"] if name.startswith(whole)]
            else:
                root = f"{whole}metadata/" if kv.version(mount) == 2 else whole
                names[path] = self._reader.walk(root, self._reader.keys)
        return names
