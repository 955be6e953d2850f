# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The objects of a running cluster to which the table of differences applies. See decision 56."""

from __future__ import annotations

import abc
import contextlib
import typing as t

from ..._base import hcl, kv
from ..._base.errors import RaftError
from ..._base.text import shortened
from ..behaviour import acl, objects, rows
from ..behaviour.model import Difference, Outcome, Server
from . import policy_blocks, templates
from .source import POLICIES, Json, Source, Unreadable

MAX_LISTED = 10
OWN_ENTITY = "identity/entity/name/{{identity.entity.name}}"  # The default policy lets each entity read this.
# For each row, the characters that it rejects in a template's value, and the policy's setting that allows them.
POLICY_TEMPLATES = {
    rows.TEMPLATE_SLASHES: ("/", "allow_slashes_in_identity_templates"),
    rows.TEMPLATE_WILDCARDS: ("*+", "allow_wildcards_in_identity_templates"),
}
ROLE_TEMPLATES = {
    rows.PKI_TEMPLATES: "*",
    rows.PKI_TEMPLATE_PLUS: "+",
    rows.SSH_TEMPLATES: ",",
    rows.SSH_DEFAULT_USER: ",",
    rows.SSH_WILDCARDS: "*",
}
PKI_ROWS = (rows.PKI_TEMPLATES, rows.PKI_TEMPLATE_PLUS, rows.ANY_KEY_TYPE, rows.NOT_BEFORE, rows.FINAL_DOT)
SSH_ROWS = (rows.SSH_TEMPLATES, rows.SSH_DEFAULT_USER, rows.SSH_WILDCARDS)
TEMPLATE_ROWS = (*POLICY_TEMPLATES, rows.TEMPLATE_ERRORS)
POLICY_ROWS = (*acl.ROWS, *TEMPLATE_ROWS, rows.REPEATED_ATTRIBUTE)
SIZE_LIMITS = (rows.MANY_STRINGS, rows.MANY_ENTRIES, rows.DEEP_VALUES)
SECRET_ROWS = (*SIZE_LIMITS, rows.KEY_NAMED_PATH)


class AffectedObjects(abc.ABC):
    """A search of the policies and `mounts` for objects that behave differently in the server `target`.

    `affected` has their paths by row. `refusals` describes the deny rules that would stop applying.
    """

    def __init__(self, reader: Source, target: Server, mounts: t.Mapping[str, Json]) -> None:
        self._reader = reader
        self._source = Server(reader.product, reader.version)
        self._target = target
        self._mounts = mounts
        self._values = templates.Values(reader, mounts)
        self.affected: dict[Difference, set[str]] = {}
        self.undecided: set[str] = set()  # the entries of `affected` to which their row only may apply
        self.refusals: list[str] = []

    @abc.abstractmethod
    def _note_unreadable(self, path: str, error: Unreadable, candidates: t.Sequence[Difference]) -> None:
        """Record that the objects at `path` could not be examined for these rows."""

    def _differs(self, *candidates: Difference) -> bool:
        return any(row.outcome(self._source, self._target) is not Outcome.NONE for row in candidates)

    def _add(self, path: str, applies: t.Mapping[Difference, object]) -> None:
        for row, value in applies.items():
            if value and self._differs(row):
                entry = path
                if value == acl.UNCHECKED:
                    entry += acl.UNCHECKED
                    self.undecided.add(entry)
                self.affected.setdefault(row, set()).add(entry)

    @contextlib.contextmanager
    def _reading(self, path: str, *candidates: Difference) -> t.Iterator[None]:
        try:
            yield
        except Unreadable as exc:
            self._note_unreadable(path, exc, candidates)

    def examine_rules(self, policies: t.Mapping[str, Json], staying: t.Collection[str] = ()) -> None:
        """Find the policies with affected rules. Rules for the mounts in `staying` do not count."""
        blocks = {}
        for name, policy in policies.items():
            try:
                parsed = policy_blocks.parse(policy["policy"])
            except RaftError as exc:
                candidates = [rows.PARAMETER_LISTS, rows.PARAMETER_FORMS, rows.LIST_RULES, rows.NAME_CASE]
                if not hcl.is_json(policy["policy"]):
                    candidates.append(rows.REPEATED_ATTRIBUTE)
                self._add(f"{POLICIES}{name} (perhaps: {exc})", dict.fromkeys(candidates, True))
                continue
            served = [(path, body) for path, body in parsed.blocks if not path.startswith(tuple(staying))]
            blocks[name] = [acl.Block(path, body) for path, body in served]
            self._add(POLICIES + name, acl.of_policy(blocks[name]))
            self._add(POLICIES + name, {rows.REPEATED_ATTRIBUTE: parsed.repeats_attribute})
        types = {path: "kv2" if kv.version(mount) == 2 else mount["type"] for path, mount in self._mounts.items()}
        conflicts: list[tuple[Difference, str, object]] = []
        if self._differs(rows.LIST_RULES):
            conflicts += acl.list_conflicts(blocks, types)
        if self._differs(rows.NAME_CASE, rows.IDENTITY_CASE):
            conflicts += acl.name_conflicts(blocks)
        for row, name, applies in conflicts:
            self._add(POLICIES + name, {row: applies})

    def examine_templates(self, name: str, policy: Json) -> None:
        """Find the affected values of a policy's templates. Raise Unreadable if they cannot be read."""
        text = policy["policy"]
        if "{{" not in text and "\\" not in text:  # An escape sequence could hide a brace.
            return
        used = templates.used_in(text)
        significant = templates.used_in(text.replace(OWN_ENTITY, "")) if OWN_ENTITY in text else used
        for template, denies in used.items():
            for row, (characters, setting) in POLICY_TEMPLATES.items():
                if policy.get(setting) or not self._differs(row, rows.TEMPLATE_ERRORS):
                    continue
                owners = listed(self._values.containing(template, characters))
                if not owners:
                    continue
                if denies and row.is_inward(self._source, self._target):
                    self.refusals.append(
                        f"{self._target} does not apply the rules with {template} in the policy {name} to a value with "
                        f"{' or '.join(characters)}: {owners}. One of them is a deny rule, so change the value or the "
                        "policy."
                    )
                else:
                    applies = {row: template in significant, rows.TEMPLATE_ERRORS: True}
                    self._add(f"{POLICIES}{name} (for {owners})", applies)

    def examine_mounts(self) -> None:
        """Find the affected mounts, roles, keys and logins."""
        examiners: dict[str, tuple[t.Callable[[str], None], tuple[Difference, ...]]] = {
            "kv2": (self._versioned_mount, (rows.VERSION_LIMIT,)),
            "pki": (self._roles, PKI_ROWS),
            "ssh": (self._roles, SSH_ROWS),
            "transit": (self._keys, (rows.RSA_PADDING,)),
            "identity": (self._oidc_clients, (rows.PUBLIC_CLIENTS,)),
            "auth/cert": (self._certificate_logins, (rows.CERT_RENEWAL,)),
            "auth/kubernetes": (self._kubernetes_logins, (rows.KUBERNETES_RENEWAL,)),
        }
        for path, mount in self._mounts.items():
            config = mount.get("config") or {}
            self._add(path, {rows.ALIAS_SETTING: config.get("case_sensitive_alias")})
            kind = kind_of(path, mount)
            if kind in examiners:
                examine, candidates = examiners[kind]
                if self._differs(*candidates):
                    with self._reading(path, *candidates):
                        examine(path)

    def _versioned_mount(self, mount: str) -> None:
        config = self._reader.get(f"{mount}config")
        self._add(mount, {rows.VERSION_LIMIT: config.get("max_versions")})

    def _oidc_clients(self, mount: str) -> None:
        if self._source.product != "openbao":  # No other product has that grant.
            return
        # Unlike a read, the list has no client's secret.
        clients = self._reader.find(f"{mount}oidc/client/", "?list=true").get("key_info") or {}
        for name, client in clients.items():
            is_public = client.get("client_type") == "public"
            applies = {rows.PUBLIC_CLIENTS: is_public and client.get("client_credentials")}
            self._add(f"{mount}oidc/client/{name}", applies)

    def _roles(self, mount: str) -> None:
        kind = self._mounts[mount]["type"]
        for path, role in templates.read_all(self._reader, f"{mount}roles/").items():
            applies = objects.of_role(kind, role)
            applies[rows.NOT_BEFORE] = kind == "pki" and not role.get("not_before_bound")
            for row, characters in ROLE_TEMPLATES.items():
                # Only existing values count, unless a later one could allow further names in the target.
                may_widen = row is not rows.PKI_TEMPLATE_PLUS and not row.is_inward(self._source, self._target)
                if applies.get(row) and not may_widen:
                    text = " ".join(str(role.get(field)) for field in objects.templated_fields(kind, role))
                    used = templates.TEMPLATE.findall(text)
                    applies[row] = any(self._values.containing(template, characters) for template in used)
            self._add(path, applies)

    def _keys(self, mount: str) -> None:
        for path, key in templates.read_all(self._reader, f"{mount}keys/").items():
            self._add(path, {rows.RSA_PADDING: key["type"].startswith("rsa-")})

    def _certificate_logins(self, mount: str) -> None:
        if not self._reader.find(f"{mount}config").get("disable_binding"):
            has_tokens = self._reader.keys(f"sys/leases/lookup/{mount}")
            self._add(mount, {rows.CERT_RENEWAL: has_tokens, rows.LATER_CERT_RENEWAL: not has_tokens})

    def _kubernetes_logins(self, mount: str) -> None:
        self._add(mount, objects.of_kubernetes_mount(self._reader.keys(f"sys/leases/lookup/{mount}")))

    def examine_sizes(self, secrets: t.Mapping[str, t.Sequence[str]]) -> None:
        """Find the secrets and groups that could not be written again in the target. `secrets` has names by mount."""
        if self._differs(*SECRET_ROWS):
            for mount, names in secrets.items():
                with self._reading(mount, *SECRET_ROWS):
                    self._secrets(mount, names)
        if not self._differs(*SIZE_LIMITS):
            return
        with self._reading("identity/", *SIZE_LIMITS):
            for path, group in templates.read_all(self._reader, "identity/group/id/").items():
                if group.get("type") != "external":
                    self._add(path, objects.of_request({"member_entity_ids": group.get("member_entity_ids")}))

    def _secrets(self, mount: str, names: t.Sequence[str]) -> None:
        def examine(name: str) -> None:
            body: Json
            if kv.version(self._mounts[mount]) == 2:
                body = {"data": self._reader.find(f"{mount}data/{name}").get("data")}
            else:
                body = self._reader.find(mount + name)
            self._add(mount + name, objects.of_request(body))

        self._reader.each(examine, names)


def kind_of(path: str, mount: Json) -> str:
    """Return a mount's type, as in `pki`, `kv2` or `auth/cert`."""
    kind = str(mount["type"])
    if path.startswith("auth/"):
        return f"auth/{kind}"
    if kind in kv.ENGINES:
        return f"kv{kv.version(mount)}"
    return "identity" if kind == "ns_identity" else kind


def listed(names: t.Sequence[str]) -> str:
    return shortened(sorted(names), MAX_LISTED)
