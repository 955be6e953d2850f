# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The comparison of a snapshot's mounts with the plugins of the servers that are to restore it.

A leader replaces the declared plugins in a restored catalog with those of its own configuration. A mount that asks for
another version then serves nothing, and may be the only login of those who could repair it. So the servers get a copy
of the snapshot in which the mount asks for their version. That needs no token, but keys that open the snapshot.
"""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base import managed_plugins
from ..._base.errors import Refused
from ..._base.products import OPENBAO, VAULT, version_numbers
from ..._base.text import shortened
from ..plugin_mounts import LATEST, has_latest
from . import archive
from .editing import Edit
from .losses import MAX_NAMES
from .metadata import SnapshotContents
from .restored_mounts import Unconfirmed
from .stored_mounts import Keyring, MountRecords, Registration, StoredMount, registrations


class Servers(t.NamedTuple):
    """The version of the OpenBao that gets the snapshot, which may be unknown, and the plugins that it declares."""

    version: str
    plugins: t.Sequence[Registration]

    @property
    def uses_latest(self) -> bool:
        return bool(self.version) and has_latest([self.version])

    def newest(self, kind: str, name: str) -> Registration | None:
        candidates = [plugin for plugin in self.plugins if (plugin.kind, plugin.name) == (kind, name)]
        return max(candidates, key=lambda plugin: version_numbers(plugin.version[1:]), default=None)

    def has_removed(self, kind: str, name: str) -> bool:
        """Return whether a type that was once built in needs a plugin here."""
        is_recent = version_numbers(self.version) >= managed_plugins.NEEDS_REPLACEMENTS
        return is_recent and bool(managed_plugins.replacement(kind, name))


@dataclasses.dataclass
class Fit:
    """The result of the comparison.

    `moved` has the mounts that `edits` give another version. `missing` has those for which the servers have no plugin,
    and `entries` what holdfast_plugins lacks for them. With `needs_later_move`, the snapshot has other plugins than the
    servers, and cannot be read.
    """

    edits: dict[bytes, Edit] = dataclasses.field(default_factory=dict)
    moved: list[str] = dataclasses.field(default_factory=list)
    missing: list[StoredMount] = dataclasses.field(default_factory=list)
    entries: list[str] = dataclasses.field(default_factory=list)
    unconfirmed: Unconfirmed = dataclasses.field(default_factory=Unconfirmed)
    warnings: list[str] = dataclasses.field(default_factory=list)
    needs_later_move: bool = False

    def check(self, path: str, override: str) -> None:
        """Raise Refused if the servers could not load a mount of the snapshot at `path`."""
        if not self.missing:
            return
        names = [f"{mount.label} ({mount.name} {mount.pinned or 'built in'})" for mount in self.missing]
        remedy = "Declare those plugins on every server"
        if self.entries:
            remedy = f"Give the inventory at least `{managed_plugins.VARIABLE}: [{', '.join(self.entries)}]`"
        raise Refused(
            f"{path} has mounts for which the servers have no plugin: {shortened(names, MAX_NAMES)}. Nothing was "
            f"changed. {remedy}, run the playbook build if the cluster is running, and try again. To do without these "
            f"mounts, set allow_missing_plugins (in the playbooks: {override})"
        )


def is_from_before_the_plugins(contents: SnapshotContents, servers: Servers) -> bool:
    """Return whether the snapshot may have mounts of built-in types that need a plugin on these servers."""
    if version_numbers(servers.version) < managed_plugins.NEEDS_REPLACEMENTS:
        return False
    newest = max(map(version_numbers, contents.versions), default=())
    return contents.product == VAULT or (contents.product == OPENBAO and newest < managed_plugins.NEEDS_REPLACEMENTS)


def compare(file: str, contents: SnapshotContents, keyring: Keyring, servers: Servers | None) -> Fit:
    """Compare the verified snapshot in `file` with `servers`, which are None unless their plugins are known."""
    stored = registrations(contents, keyring)
    is_older = servers is not None and is_from_before_the_plugins(contents, servers)
    if not (stored or is_older or (servers and servers.plugins)):
        return Fit()
    if not keyring:
        return _compare_names(contents.path, stored, servers, is_older) if servers else Fit()
    records = MountRecords(contents.path, keyring)
    archive.check(file, records.feed)
    if servers is None:
        names = {(plugin.kind, plugin.name) for plugin in stored if plugin.kind != "database"}
        labels = [mount.label for mount in records.mounts() if (mount.kind, mount.name) in names]
        return Fit(unconfirmed=Unconfirmed(mounts=labels))

    fit = _compare_mounts(records, stored, servers)
    for plugin in stored:
        if _prevents_a_leader(plugin, servers):
            fit.edits[plugin.record] = Edit(contents.catalog[plugin.record], b"")
    changed = _changed_plugins(stored, servers, is_older)
    if sealed := records.sealed_namespaces({plugin.kind for plugin in changed}):
        fit.unconfirmed.namespaces = sealed
        fit.warnings.append(
            f"{contents.path} is from before a change of the plugins, and the mounts in {shortened(sealed, MAX_NAMES)} "
            "cannot be read without that namespace's own keys. The run will restore the data and then fail, so that "
            "you unseal the namespace and run the playbook build"
        )
    return fit


def _compare_mounts(records: MountRecords, stored: t.Sequence[Registration], servers: Servers) -> Fit:
    fit = Fit()
    catalog = [*servers.plugins, *(plugin for plugin in stored if not plugin.is_declared)]
    versions = {}
    for mount in records.mounts():
        offered = [plugin.version for plugin in catalog if (plugin.kind, plugin.name) == (mount.kind, mount.name)]
        can_load = _can_load(mount, offered, servers)
        plugin = servers.newest(mount.kind, mount.name)
        if plugin and (not can_load or _is_outdated(mount, plugin)):
            asks_for_latest = servers.uses_latest and mount.kind != "database"
            versions[mount] = LATEST if asks_for_latest else plugin.version
            fit.moved.append(mount.label)
        elif not can_load:
            fit.missing.append(mount)
            continue
        if offered and mount.kind != "database":
            fit.unconfirmed.mounts.append(mount.label)
    fit.edits = records.edits(versions)
    entries = {_entry_for(mount.kind, mount.name, stored) for mount in fit.missing}
    fit.entries = sorted(entries) if all(entries) else []
    return fit


def _can_load(mount: StoredMount, offered: t.Collection[str], servers: Servers) -> bool:
    """Return whether a mount finds its plugin in a catalog with the `offered` versions."""
    if mount.pinned == LATEST:
        return bool(offered) and (servers.uses_latest or not servers.version)
    return mount.pinned in offered or not (mount.pinned or servers.has_removed(mount.kind, mount.name))


def _is_outdated(mount: StoredMount, plugin: Registration) -> bool:
    """Return whether the playbook build would move a mount that works."""
    return plugin.file.startswith(managed_plugins.FILE_PREFIX) and mount.pinned not in (plugin.version, LATEST)


def _prevents_a_leader(stored: Registration, servers: Servers) -> bool:
    """Return whether an entry of the snapshot's catalog could keep the servers from registering their own.

    A new leader gives up if the entry for a declared version comes from the API, or names a file that is missing.
    """
    for plugin in servers.plugins:
        if plugin.is_declared and plugin.record == stored.record:
            return not stored.is_declared or plugin.file != stored.file
    return False


def _changed_plugins(stored: t.Sequence[Registration], servers: Servers, is_older: bool) -> list[Registration]:
    """Return the plugins whose mounts may ask for something that the servers lack, with the servers' version if any."""
    declared = {plugin.record for plugin in servers.plugins}
    changed = []
    for plugin in stored:
        if plugin.record not in declared and plugin.is_declared is not False:
            changed.append(servers.newest(plugin.kind, plugin.name) or plugin)
    if is_older:
        changed += [plugin for plugin in servers.plugins if servers.has_removed(plugin.kind, plugin.name)]
    return list(dict.fromkeys(changed))


def _compare_names(path: str, stored: t.Sequence[Registration], servers: Servers, is_older: bool) -> Fit:
    """Compare the catalogs of a snapshot that cannot be decrypted."""
    changed = _changed_plugins(stored, servers, is_older)
    unreadable = f"no given key decrypts {path}, so it is unknown whether the servers can load its mounts"
    if changed:
        had = shortened([plugin.label for plugin in stored], MAX_NAMES) or "no plugins"
        has = shortened([plugin.label for plugin in servers.plugins], MAX_NAMES) or "no plugins"
        age = ", is from before OpenBao 2.7" if is_older else ""
        cause = f"The snapshot has {had}{age}, and the servers have {has}"
        warning = (
            f"{unreadable}. {cause}. A login that uses such a plugin fails until the run has moved its mount, which "
            "needs an administrator's token that works with the snapshot. Have a login ready that needs no plugin, or "
            "first give the servers the snapshot's own versions"
        )
        plugins = [[plugin.kind, plugin.name, plugin.version] for plugin in changed]
        return Fit(unconfirmed=Unconfirmed(plugins=plugins, cause=cause), warnings=[warning], needs_later_move=True)
    fit = Fit()
    if is_older:
        add_removed_types(fit, unreadable)
    return fit


def add_removed_types(fit: Fit, unknown: str) -> None:
    """Have the restored cluster show its mounts of the types that 2.7 has removed. `unknown` says why not earlier."""
    cause = "The snapshot is from before OpenBao 2.7, which needs a plugin for LDAP, Kerberos and RADIUS"
    fit.unconfirmed.cause = cause
    advice = f"If it has such mounts, first add their plugins to {managed_plugins.VARIABLE}"
    fit.warnings.append(f"{unknown}. {cause}. {advice}")
    plugins = [managed_plugins.Plugin(name, f"v{version}") for name, version in managed_plugins.REPLACEMENTS.items()]
    for (kind, name), version in managed_plugins.versions_by_type(plugins).items():
        fit.unconfirmed.plugins.append([kind, name, version])


def _entry_for(kind: str, name: str, stored: t.Sequence[Registration]) -> str:
    """Return the entry of holdfast_plugins for a type, in the snapshot's own version if it has one, or ""."""
    for plugin in stored:
        if (plugin.kind, plugin.name) == (kind, name) and plugin.file.startswith(managed_plugins.FILE_PREFIX):
            return f"{managed_plugins.name_in_file(plugin.file)} {plugin.version[1:]}"
    return managed_plugins.replacement(kind, name)
