# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The warning about mounts that manage credentials in other systems, where no snapshot can undo a change."""

from __future__ import annotations

import contextlib
import re
import typing as t

from ..._base import kv
from ..._base.errors import Forbidden, RaftError
from ..._base.products import HOLDFAST
from ..._base.text import shortened
from ..._http.client import Client
from .. import namespaces, plugin_catalog
from .losses import MAX_NAMES, KeyRecords, MountTable

# The warning names every other type, including unknown plugins. "" is a mount of the server's core.
SELF_CONTAINED = ("", "generic", "kmip", "kv", "kv-v1", "kv-v2", "pki", "ssh", "totp", "transform", "transit")
PLUGIN_PREFIX = re.compile(r"^(vault|openbao)-plugin-secrets-")
UNREADABLE = (
    "no given key decrypts their entries in the mount table, and they are only in the snapshot or this token cannot "
    "list them (the policy holdfast-status can)"
)
EFFECTS = (
    "The server revokes each lease that has expired in the snapshot, even if it was renewed since, and so drops users "
    "that are in use. It forgets newer leases and rotated passwords. Restoring the earlier state brings no user back. "
    "If only secrets or policies are lost, use the playbook recover_secrets instead. Otherwise see 'Credentials in "
    "other systems' in docs/operate/backup-and-restore.md"
)


def warning(restored: KeyRecords, replaced: t.Sequence[KeyRecords], leader: Client | None = None) -> str:
    """Return the warning for a restore, or "" if no mount acts on another system.

    `replaced` has the states that the restore replaces, and is empty if they could not be read. `leader` is asked for
    the mounts that those do not show.
    """
    if restored.product == HOLDFAST:  # None of its engines acts on another system.
        return ""
    states = [restored, *replaced]
    mounts: MountTable = {}
    for state in states:
        mounts.update(state.all_mounts())
    knows_present = bool(replaced)
    is_complete = knows_present and all(state.shows_all_mounts() for state in states)
    if leader and not is_complete:
        with contextlib.suppress(RaftError):
            mounts.update(_listed_mounts(leader))
            knows_present = True
    has_unknown = any(state.used_mounts.difference(mounts) for state in states if not state.shows_all_mounts())
    return describe(mounts, has_unknown or not knows_present)


def describe(mounts: MountTable, has_unknown: bool) -> str:
    """Return the warning for the known mounts. `has_unknown` says that there may be others."""
    names = set()
    for mount in mounts.values():
        plugin = plugin_catalog.plugin_name(mount)
        if PLUGIN_PREFIX.sub("", plugin) not in SELF_CONTAINED:
            names.add(f"{mount['path']} ({plugin})")
    if names:
        listed = shortened(sorted(names), MAX_NAMES)
        others = f"It is unknown whether other mounts do, because {UNREADABLE}. " if has_unknown else ""
        return f"the restore affects mounts that can manage credentials in other systems: {listed}. {others}{EFFECTS}"
    if has_unknown:
        return (
            "it is unknown whether some mounts manage credentials in other systems, such as a database, because "
            f"{UNREADABLE}. If they do, the restore affects those systems. {EFFECTS}"
        )
    return ""


def _listed_mounts(leader: Client) -> MountTable:
    """Return the mounts of the root, and of each namespace that the token may read."""
    tree = namespaces.walk(lambda folder: leader.get(namespaces.list_request(folder)).data.get("keys") or ())
    mounts: MountTable = {}
    for namespace in tree.serving:
        try:
            table = leader.get(f"{kv.quoted(namespace)}sys/mounts").data
        except Forbidden:
            if not namespace:
                raise
            continue  # The states show that it has unknown mounts.
        for path, mount in table.items():
            if path.endswith("/"):
                mounts[mount.get("uuid") or namespace + path] = {**mount, "path": namespace + path}
    return mounts
