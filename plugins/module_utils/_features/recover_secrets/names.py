# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The names of the items to recover, and of the places that they are copied to. No I/O."""

from __future__ import annotations

import dataclasses
import re
import typing as t

from ..._base.errors import RaftError

POLICIES = "sys/policies/acl/"
EXAMPLES = f"secret/app, secret/team/, secret/ or {POLICIES}deploy"


@dataclasses.dataclass(frozen=True)
class Wanted:
    """The items of one run, each with the path that it is copied to.

    The name of a folder or mount ends with a slash.
    """

    targets: t.Mapping[str, str]

    @classmethod
    def parse(cls, raw_items: object, to: str = "") -> Wanted:
        """Read holdfast_items, which is a list or text with commas, and holdfast_items_to.

        Raise RaftError if they are invalid.
        """
        if isinstance(raw_items, str) and raw_items.lstrip().startswith("["):
            raise RaftError(
                "holdfast_items is text, because -e NAME=VALUE takes no list. Separate the items with commas, without "
                "brackets"
            )
        names = raw_items
        if isinstance(raw_items, str):
            names = [part.strip() for part in re.split(r"[,\n]", raw_items) if part.strip()]
        if not names or not isinstance(names, list):
            raise RaftError(f"holdfast_items must list what to recover, such as {EXAMPLES}")
        items = list(dict.fromkeys(_path(item, "holdfast_items") for item in names))
        if not to.strip():
            return cls({item: item for item in items})
        to = _path(to.strip(), "holdfast_items_to")
        if any(item.startswith(POLICIES) != to.startswith(POLICIES) for item in items):
            raise RaftError(
                f"holdfast_items_to must be below {POLICIES} for policies, and in a KV mount for secrets. Use a run "
                "for each"
            )
        if len(items) == 1 and items[0].endswith("/") == to.endswith("/"):
            return cls({items[0]: to})
        if not to.endswith("/"):
            raise RaftError(
                f"holdfast_items_to must be a folder for a folder or for several items; did you mean {to}/?"
            )
        targets = {}
        for item in items:
            name_start = item.rstrip("/").rfind("/") + 1
            targets[item] = to + item[name_start:]
        if len(set(targets.values())) < len(targets):
            raise RaftError(f"two of holdfast_items would have the same name in {to}. Use a run for each")
        return cls(targets)

    def target(self, item: str, name: str) -> str:
        """Return the path to which `name`, which is `item` or below it, is copied."""
        return self.targets[item] + name[len(item) :]


def _path(raw_path: object, variable: str) -> str:
    path = re.sub(r"^sys/policy/", POLICIES, raw_path.lstrip("/")) if isinstance(raw_path, str) else ""
    if not path or {".", ".."} & set(path.split("/")) or not path.isprintable():
        raise RaftError(f"{variable} takes paths such as {EXAMPLES}, not {raw_path!r}")
    if path.startswith(POLICIES):
        return path.lower()  # As the servers do.
    if path.split("/")[0] in ("sys", "auth", "identity", "cubbyhole"):
        raise RaftError(
            f"{variable} has {path}, but only KV secrets, KV mounts and policies can be recovered, such as {EXAMPLES}"
        )
    return path


def mount_of(mounts: t.Iterable[str], path: str) -> str:
    """Return the mount that `path` is or is in, or an empty string."""
    for mount in mounts:
        if path.startswith(mount):
            return mount
    return ""
