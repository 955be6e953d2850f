# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The policy rules that the search for differences needs for a cluster's mounts and namespaces.

Each rule names its mount. A wildcard such as `+/config` would also match the secrets of a KV version 1 mount.
"""

from __future__ import annotations

import json
import re
import typing as t

from ..._base import server_texts
from ..._http.bulk.reader import is_transient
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
# The file of the policy has these rules for the root namespace.
IN_NAMESPACE = {
    "sys/mounts": READ,
    "sys/auth": READ,
    "sys/namespaces": LIST,
    "sys/policies/acl/*": FOLDER,
    "identity/entity/id/*": FOLDER,
    "identity/group/id/*": FOLDER,
    "identity/oidc/client": LIST,
}
# These count while their paths are unused, so that a mount which is added there later needs no new policy.
USUAL_MOUNTS = {"secret/": "kv2", "pki/": "pki", "ssh/": "ssh"}
_WILDCARD = re.compile(r"[*+]|\{\{")


def policy_rules(reader: Source) -> str:
    """Return the rules in HCL. What the token may not see gets none."""
    blocks = []
    for path, capabilities in sorted(_rules(reader, "").items()):
        label = json.dumps(path, ensure_ascii=False)
        blocks.append(f"\n\npath {label} {{\n  capabilities = {json.dumps(capabilities)}\n}}")
    return "".join(blocks)


def _rules(reader: Source, namespace: str) -> dict[str, t.Sequence[str]]:
    """Return the capabilities by path, for a namespace and those below it."""
    rules: dict[str, t.Sequence[str]] = {}
    if namespace:
        rules.update({namespace + path: capabilities for path, capabilities in IN_NAMESPACE.items()})
    mounts = dict(_visible(reader, f"{namespace}sys/mounts"))
    children = _visible(reader, f"{namespace}sys/namespaces/", "?list=true").get("keys") or []
    kinds = {}
    if mounts and not namespace:
        used_folders = {path.partition("/")[0] + "/" for path in (*mounts, *children)}
        kinds = {path: kind for path, kind in USUAL_MOUNTS.items() if path not in used_folders}
    for path, mount in _visible(reader, f"{namespace}sys/auth").items():
        mounts[f"auth/{path}"] = mount
    kinds.update({path: kind_of(path, mount) for path, mount in mounts.items()})
    for path, kind in kinds.items():
        if not _WILDCARD.search(path):
            for pattern, capabilities in BY_KIND.get(kind, {}).items():
                rules[pattern.format(namespace=namespace, mount=path)] = capabilities
    for child in children:
        if not _WILDCARD.search(child):
            rules.update(_rules(reader, namespace + child))
    return rules


def _visible(reader: Source, path: str, query: str = "") -> Json:
    """Return the data at `path`, or {} if it is denied, unknown to the product, or in a sealed namespace."""
    try:
        return reader.get(path, query)
    except Unreadable as exc:
        if is_transient(exc) and not exc.says(server_texts.IS_SEALED):
            raise
        return {}
