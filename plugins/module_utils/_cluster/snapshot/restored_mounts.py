# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The proof that the leader has loaded the mounts of a restored snapshot, and the move of those that it could not."""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base import kv, server_texts
from ..._base.errors import ApiError, Forbidden, NotPossible, RaftError
from ..._base.text import shortened
from ..._http.client import Client
from .. import plugin_catalog, plugin_mounts
from ..plugin_mounts import PluginMounts
from ..session import read_node
from .losses import MAX_NAMES

Warn = t.Callable[[str], None]
RESTORED = "The data is restored, so do not restore again"


@dataclasses.dataclass
class Unconfirmed:
    """The part of a snapshot that only the restored cluster can show to work.

    - `mounts`: those that should have loaded an external plugin.
    - `plugins`: the kind, name and wanted version of each plugin whose mounts could not be read beforehand.
    - `namespaces`: those whose own seals hide mounts that may have to move.
    - `cause`: why a login may lack its plugin.
    """

    mounts: list[str] = dataclasses.field(default_factory=list)
    plugins: list[list[str]] = dataclasses.field(default_factory=list)
    namespaces: list[str] = dataclasses.field(default_factory=list)
    cause: str = ""

    @property
    def needs_work(self) -> bool:
        return bool(self.mounts or self.plugins or self.namespaces)


def confirm(leader: Client, unconfirmed: Unconfirmed, warn: Warn) -> list[str]:
    """Move the mounts that lack their plugin's version, and return them. Raise RaftError unless all are loaded then.

    The error is NotPossible if another token could get further.
    """
    labels = list(unconfirmed.mounts)
    sealed = list(unconfirmed.namespaces)
    moved: list[str] = []
    dead: list[str] = []
    try:
        if unconfirmed.plugins:
            versions = {(kind, name): version for kind, name, version in unconfirmed.plugins}
            survey = PluginMounts(lambda path: leader.get(path).data, leader.put, versions)
            moved = _move(survey, plugin_mounts.has_latest([read_node(leader).version]), warn)
            if survey.denied:
                raise NotPossible(_describe_denial(unconfirmed, f"read {shortened(survey.denied, MAX_NAMES)}"))
            sealed += survey.sealed
            for mount in survey.mounts:
                if mount.kind != "database":
                    labels.append(mount.label)
                elif mount.label not in moved and not survey.is_registered(mount, mount.pinned):
                    dead.append(mount.label)
        dead += [label for label in labels if not _is_loaded(leader, label)]
    except Forbidden as exc:
        raise NotPossible(_describe_denial(unconfirmed, f"test or move them ({exc})")) from exc
    errors = []
    if dead:
        errors.append(
            f"The leader has not loaded the plugin of {shortened(dead, MAX_NAMES)}, and its log says why. Give every "
            "server that plugin"
        )
    if sealed:
        errors.append(plugin_mounts.describe_sealed(sealed))
    if errors:
        raise RaftError(". ".join(errors))
    return moved


def _move(survey: PluginMounts, uses_latest: bool, warn: Warn) -> list[str]:
    moved = []
    for mount in survey.outdated():
        has_plugin = uses_latest if mount.pinned == plugin_mounts.LATEST else survey.is_registered(mount, mount.pinned)
        if not has_plugin:
            survey.move(mount, uses_latest)
            moved.append(mount.label)
    if moved and not uses_latest:
        warn(plugin_mounts.READ_ONLY.format(shortened(moved, MAX_NAMES)))
    return moved


def _describe_denial(unconfirmed: Unconfirmed, denied: str) -> str:
    error = f"Mounts may lack their plugins, and the token may not {denied}"
    return f"{error}. {unconfirmed.cause}" if unconfirmed.cause else error


def _is_loaded(leader: Client, label: str) -> bool:
    """Return whether a mount's plugin answers a request for help, which every valid token may send."""
    try:
        leader.get(kv.quoted(label) + plugin_catalog.HELP)
    except Forbidden:
        raise
    except ApiError as exc:
        if exc.says(*server_texts.FROM_LOADED_PLUGIN):
            return True
        if exc.says(server_texts.PLUGIN_NOT_LOADED):
            return False
        raise
    return True
