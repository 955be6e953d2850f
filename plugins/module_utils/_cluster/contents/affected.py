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
ROLE_TEMPLATES = {rows.PKI_TEMPLATES: "*", rows.PKI_TEMPLATE_PLUS: "+", rows.SSH_TEMPLATES: ","}
SIZE_LIMITS = (rows.MANY_STRINGS, rows.MANY_ENTRIES, rows.DEEP_VALUES)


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
                candidates = [rows.PARAMETER_LISTS, rows.LIST_RULES, rows.NAME_CASE]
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
        """Find the affected roles, keys and logins."""
        examiners: dict[str, tuple[t.Callable[[str], None], tuple[Difference, ...]]] = {
            "pki": (self._roles, (rows.PKI_TEMPLATES, rows.PKI_TEMPLATE_PLUS, rows.ANY_KEY_TYPE, rows.NOT_BEFORE)),
            "ssh": (self._roles, (rows.SSH_TEMPLATES,)),
            "transit": (self._keys, (rows.RSA_PADDING,)),
            "cert": (self._certificate_logins, (rows.CERT_RENEWAL,)),
        }
        for path, mount in self._mounts.items():
            if mount["type"] in examiners:
                examine, candidates = examiners[mount["type"]]
                if self._differs(*candidates):
                    with self._reading(path, *candidates):
                        examine(path)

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

    def examine_sizes(self, secrets: t.Mapping[str, t.Sequence[str]]) -> None:
        """Find the secrets and groups that the target would not accept in a request. `secrets` has names by mount."""
        if not self._differs(*SIZE_LIMITS):
            return
        for mount, names in secrets.items():
            with self._reading(mount, *SIZE_LIMITS):
                self._secrets(mount, names)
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


def listed(names: t.Sequence[str]) -> str:
    return shortened(sorted(names), MAX_LISTED)
