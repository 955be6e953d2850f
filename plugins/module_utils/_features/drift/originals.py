# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The policies that a server or a playbook makes, and their comparison with stored ones. This module does no I/O."""

from __future__ import annotations

import dataclasses
import re
import typing as t

from ..._base.errors import RaftError
from ..._cluster.contents import permissions, policy_blocks
from ..configure import mounts, objects
from ..configure.entries import Entry
from .shipped_rules import ROLE_RULES, SHIPPED

Rules = t.Mapping[str, t.Sequence[str]]  # The capabilities, by path.
READ = ("read",)
UPDATE = ("update",)
CUBBYHOLE = ("create", "read", "update", "delete", "list")
# A cluster keeps the policy `default` of the release that initialised it, also after a move to another product.
IN_EVERY_DEFAULT: Rules = {
    "auth/token/lookup-self": READ,
    "auth/token/renew-self": UPDATE,
    "auth/token/revoke-self": UPDATE,
    "cubbyhole/*": CUBBYHOLE,
    "sys/capabilities-self": UPDATE,
}
IN_SOME_DEFAULTS: Rules = {
    "cubbyhole": ("list",),
    "cubbyhole/*": (*CUBBYHOLE, "scan"),
    "identity/entity/id/{{identity.entity.id}}": READ,
    "identity/entity/name/{{identity.entity.name}}": READ,
    "identity/oidc/provider/+/authorize": ("read", "update"),
    "sys/internal/ui/resultant-acl": READ,
    **dict.fromkeys(("sys/control-group/request", "sys/leases/lookup", "sys/leases/renew", "sys/renew"), UPDATE),
    **dict.fromkeys(("sys/tools/hash", "sys/tools/hash/*", "sys/tools/random", "sys/tools/random/*"), UPDATE),
    **dict.fromkeys(("sys/wrapping/lookup", "sys/wrapping/unwrap", "sys/wrapping/wrap"), UPDATE),
}
VAULTS_CEILING: Rules = dict.fromkeys(
    ("agent-registry/registration/entity_id/{{identity.entity.id}}", "policy/default", "policy/default-ceiling"), READ
)
# The rules that the playbook policies adds, as templates of their paths.
ADDED_RULES: t.Mapping[str, Rules] = {
    "holdfast-status": {"{namespace}" + path: rule for path, rule in permissions.FOR_STATUS.items()},
    "holdfast-upgrade": {
        **{"{namespace}" + path: rule for path, rule in permissions.IN_NAMESPACE.items()},
        **{path: rule for rules in permissions.BY_KIND.values() for path, rule in rules.items()},
    },
}
SHIPPED_REMEDY = "the playbook policies writes it again"
OTHER_SETTING = "(a setting beside its capabilities)"


@dataclasses.dataclass(frozen=True)
class Original:
    """The rules that a policy has, those that it may have, and the way to get them back."""

    required: Rules
    optional: Rules = dataclasses.field(default_factory=dict)
    remedy: str = "declare it, or undo the change"
    templates: Rules = dataclasses.field(default_factory=dict)

    def differences(self, text: str, table: mounts.Table) -> list[str]:
        """Return the paths whose rules a policy has added, changed or lost."""
        try:
            stored = rules_in(text)
        except RaftError:
            return ["(its text cannot be read)"]
        paths = []
        for path in sorted({*stored, *self.required}):
            capabilities = set(stored.get(path, ()))
            required = set(self.required.get(path, ()))
            allowed = {*required, *self.optional.get(path, ())}
            allowed.update(_added(path, self.templates, table))
            if not (capabilities and required <= capabilities <= allowed):
                paths.append(path)
        return paths


def rules_in(text: str) -> dict[str, list[str]]:
    """Return the capabilities of a policy by path. Raise RaftError if it has a form that is not supported."""
    rules: dict[str, list[str]] = {}
    for path, attributes in policy_blocks.parse(text).blocks:
        capabilities = rules.setdefault(path, [])
        for name, value in attributes.items():
            capabilities += map(str, value) if name == "capabilities" and isinstance(value, list) else [OTHER_SETTING]
    return rules


def built_in() -> dict[str, Original]:
    """Return the policies that a server makes in each namespace, by name."""
    return {"default": Original(IN_EVERY_DEFAULT, IN_SOME_DEFAULTS), "default-ceiling": Original({}, VAULTS_CEILING)}


def shipped() -> dict[str, Original]:
    """Return the policies of the playbook policies, by name."""
    originals = {}
    for name, rules in SHIPPED.items():
        optional = ROLE_RULES if name == "holdfast-members" else {}
        originals[name] = Original(rules, optional, SHIPPED_REMEDY, ADDED_RULES.get(name, {}))
    return originals


def printed(text: str) -> Original:
    """Return the original of a policy that show_policies prints. It may be from before an entry was added."""
    return Original({}, rules_in(text), "store it as it is printed now, or declare it")


def _added(path: str, templates: Rules, table: mounts.Table) -> t.Iterator[str]:
    """Yield what the playbook policies may have granted on a path, for the mounts and namespaces of that time."""
    if not templates or objects.is_secret(Entry(path), table):
        return
    folder = r"([^*+{]+/)"
    for template, capabilities in templates.items():
        escaped = re.escape(template).replace(r"\{namespace\}", f"{folder}?").replace(r"\{mount\}", folder)
        if re.fullmatch(escaped, path):
            yield from capabilities
