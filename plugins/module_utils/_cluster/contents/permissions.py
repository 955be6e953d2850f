# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The policy rules that an upgrade and `status` need for a cluster's mounts and namespaces.

Each rule names its mount. A wildcard such as `+/config` would also match the secrets of a KV version 1 mount.
"""

from __future__ import annotations

import json
import re
import typing as t

from ..._http.bulk.reader import is_transient
from .. import namespaces
from .affected import kind_of
from .source import Json, Source, Unreadable

READ = ("read",)
LIST = ("list",)
FOLDER = ("read", "list")
LEASES = {"{namespace}sys/leases/lookup/{mount}*": ("list", "sudo")}
BY_KIND: t.Mapping[str, t.Mapping[str, t.Sequence[str]]] = {
    "kv2": {"{namespace}{mount}config": READ},
    "pki": {"{namespace}{mount}roles/*": FOLDER},
    "ssh": {"{namespace}{mount}roles/*": FOLDER},
    "auth/cert": {"{namespace}{mount}config": READ, **LEASES},
    "auth/kubernetes": LEASES,
}
# The files of the two policies have these rules for the root namespace.
IN_NAMESPACE = {
    "sys/mounts": READ,
    "sys/auth": READ,
    "sys/namespaces": LIST,
    "sys/namespaces/+/seal-status": READ,
    "sys/policies/acl/*": FOLDER,
    "identity/entity/id/*": FOLDER,
    "identity/group/id/*": FOLDER,
    "identity/oidc/client": LIST,
}
FOR_STATUS = {
    "sys/mounts": READ,
    "sys/auth": READ,
    "sys/namespaces": LIST,
    "sys/namespaces/+/seal-status": READ,
    "auth/+/crls/*": FOLDER,
}
# These count while their paths are unused, so that a mount which is added there later needs no new policy.
USUAL_MOUNTS = {"secret/": "kv2", "pki/": "pki", "ssh/": "ssh"}
_WILDCARD = re.compile(r"[*+]|\{\{")


class AddedRules(t.NamedTuple):
    """The rules in HCL that complete the policies holdfast-upgrade and holdfast-status."""

    upgrade: str
    status: str


def policy_rules(reader: Source) -> AddedRules:
    """Return the rules for a cluster. What the token may not see gets none."""
    tree = namespaces.walk(reader.keys, skips=lambda path: bool(_WILDCARD.search(path)))
    upgrade: dict[str, t.Sequence[str]] = {}
    status: dict[str, t.Sequence[str]] = {}
    for namespace in tree.paths:
        upgrade.update({namespace + path: capabilities for path, capabilities in IN_NAMESPACE.items()})
        status.update({namespace + path: capabilities for path, capabilities in FOR_STATUS.items()})
    for namespace in tree.serving:
        upgrade.update(_rules_for_mounts(reader, namespace, tree.paths))
    return AddedRules(_as_hcl(upgrade), _as_hcl(status))


def _as_hcl(rules: t.Mapping[str, t.Sequence[str]]) -> str:
    blocks = []
    for path, capabilities in sorted(rules.items()):
        label = json.dumps(path, ensure_ascii=False)
        blocks.append(f"\n\npath {label} {{\n  capabilities = {json.dumps(capabilities)}\n}}")
    return "".join(blocks)


def _rules_for_mounts(reader: Source, namespace: str, all_namespaces: t.Sequence[str]) -> dict[str, t.Sequence[str]]:
    """Return the capabilities by path, for the mounts of one namespace."""
    rules: dict[str, t.Sequence[str]] = {}
    mounts = dict(_visible(reader, f"{namespace}sys/mounts"))
    kinds = {}
    if mounts and not namespace:
        used_folders = {path.partition("/")[0] + "/" for path in (*mounts, *all_namespaces)}
        kinds = {path: kind for path, kind in USUAL_MOUNTS.items() if path not in used_folders}
    for path, mount in _visible(reader, f"{namespace}sys/auth").items():
        mounts[f"auth/{path}"] = mount
    kinds.update({path: kind_of(path, mount) for path, mount in mounts.items()})
    for path, kind in kinds.items():
        if not _WILDCARD.search(path):
            for pattern, capabilities in BY_KIND.get(kind, {}).items():
                rules[pattern.format(namespace=namespace, mount=path)] = capabilities
    return rules


def _visible(reader: Source, path: str) -> Json:
    """Return the data at `path`, or {} if it is denied, or unknown to the product."""
    try:
        return reader.get(path)
    except Unreadable as exc:
        if is_transient(exc):
            raise
        return {}
