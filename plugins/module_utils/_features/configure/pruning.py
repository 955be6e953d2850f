# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Selection of the objects that a configuration does not declare and that may be deleted."""

from __future__ import annotations

import re
import typing as t

from ..._base import kv
from ..._base.errors import Forbidden, RaftError
from ..._base.waiter import Waiter
from ..._cluster.lists import Lists
from ..._http.client import Client
from . import mounts, objects
from .entries import POLICIES, Entry, api_path

BUILT_IN_POLICIES = ("root", "default", "default-ceiling", "response-wrapping", "control-group")
# Objects that OpenBao and Vault create by themselves, and refuse to delete.
BUILT_IN = ("identity/oidc/key/default", "identity/oidc/provider/default", "identity/oidc/assignment/allow_all")
OWN_PREFIX = "holdfast-"  # The playbooks write the objects with such names.
# Paths that are never pruned, each with the reason.
REFUSED = (
    (r"sys/(mounts|auth|namespaces)(/.*)?", "pruning never removes a mount; give its entry state: absent"),
    (r"sys(?!/(policies|quotas)/).*", "below sys, only policies and quotas can be pruned"),
    (r"identity/[^/]+/id", "it lists IDs, which the entries do not name; list the path that ends in name"),
    (r"holdfast-config(/.*)?", "it has the record of the values that were sent"),
    (r"auth/token/accessors|.*/secret-id", "it lists credentials, which the entries cannot name"),
)


def parse(raw_paths: t.Iterable[t.Any]) -> list[str]:
    """Return the paths to prune. Raise RaftError for one that must not be pruned."""
    paths = list(dict.fromkeys(map(api_path, raw_paths)))
    for path in paths:
        for pattern, reason in REFUSED:
            if re.fullmatch(pattern, path):
                raise RaftError(f"{path} cannot be pruned: {reason}")
    return paths


def undeclared(
    client: Client, waiter: Waiter, directory: str, entries: t.Sequence[Entry], table: mounts.Table
) -> list[str]:
    """Return the paths below `directory` that no entry names.

    Built-in objects and those of the playbooks are left out. Raise IncompleteList if the token may not see all.
    """
    prefix = mounts.containing(table, directory)
    version = kv.version(table.get(prefix, {}))
    if version == 2 and not f"{directory}/".startswith(f"{prefix}metadata/"):
        raise RaftError(f"{directory} cannot be pruned: a KV version 2 mount lists its secrets below {prefix}metadata")

    def spelling(path: str) -> str:
        """Return a path as the server lists it. Only KV distinguishes upper and lower case."""
        if version == 2 and path.startswith(f"{prefix}data/"):
            return f"{prefix}metadata/{path.removeprefix(f'{prefix}data/')}"
        return path if version else path.lower()

    named = {spelling(entry.path) for entry in entries}
    if not version:  # An entry such as role/web/role-id also names the role.
        named |= {path.rpartition("/")[0] for path in named}
    named.update(BUILT_IN)
    if directory == POLICIES:
        named |= {f"{POLICIES}/{name}" for name in BUILT_IN_POLICIES}
    undeclared_paths = []
    lists = Lists(client)
    lists.require_policies(directory)
    for path in _below(client, waiter, lists, directory):
        belongs_to_playbooks = path.rpartition("/")[2].startswith(OWN_PREFIX)
        if spelling(path) not in named and not belongs_to_playbooks:
            undeclared_paths.append(path)
    return undeclared_paths


def own_policies(client: Client) -> set[str]:
    """Return the paths of the policies of the client's token. Deleting one could lock the operator out."""
    try:
        token = client.get("auth/token/lookup-self").data
    except Forbidden as exc:
        exc.args = (f"pruning must spare the policies of its own token, and cannot see which those are; {exc}",)
        raise
    names = list(token.get("policies") or ())
    names += token.get("identity_policies") or ()
    return {f"{POLICIES}/{name}" for name in names}


def _below(client: Client, waiter: Waiter, lists: Lists, directory: str) -> list[str]:
    """Return the paths of all objects below `directory`, including those in folders."""
    paths: list[str] = []
    listing = objects.read(client, waiter, directory, "?list=true") or {}
    keys = listing.get("keys") or ()
    lists.check(directory, keys)
    for key in keys:
        path = f"{directory}/{key}"
        if key.endswith("/"):
            paths += _below(client, waiter, lists, path.rstrip("/"))
        else:
            paths.append(path)
    return paths
