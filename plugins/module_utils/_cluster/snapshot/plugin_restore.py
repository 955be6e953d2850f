# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The steps with which the module raft_snapshot keeps the mounts of plugins working through a restore."""

from __future__ import annotations

import contextlib
import dataclasses
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..._base import overrides
from ..._base.errors import Forbidden, KeyStoreError, NothingChanged, NotPossible, RaftError
from ..._base.products import HOLDFAST, OPENBAO
from ..._http.client import Client
from .. import capabilities, module_base, plugin_mounts, token
from . import editing, plugin_fit, restored_mounts
from .metadata import Snapshot, SnapshotContents
from .plugin_fit import Fit, Servers
from .present import read_start
from .restore import Restore
from .stored_mounts import Keyring, Registration, registrations


def check_planned(module: AnsibleModule, snapshot: Snapshot, keyring: Keyring) -> None:
    """Raise Refused if the servers in the option planned_servers could not load a mount of the snapshot."""
    planned = module.params["planned_servers"]
    servers = Servers(planned["version"], [Registration(*fields) for fields in planned["plugins"]])
    if snapshot.contents.product != HOLDFAST:
        _check(module, plugin_fit.compare(snapshot.file, snapshot.contents, keyring, servers))


def _check(module: AnsibleModule, fit: Fit) -> None:
    with overrides.checking(overrides.MISSING_PLUGINS, module.params["allow_missing_plugins"]):
        fit.check(module.params["path"], overrides.MISSING_PLUGINS.setting)
    for warning in fit.warnings:
        module.warn(warning)


class PluginRestore:
    """The plugins' part of one restore. Its creation raises Refused if the servers could not load a mount."""

    def __init__(self, module: AnsibleModule, job: Restore) -> None:
        self._module = module
        self._job = job
        self._key_sets = [job.shares, job.keys.cluster_shares()]
        self._spare_token = ""
        self._error = ""
        self._fit = Fit() if job.holdfast else self._compare()
        if self._fit.needs_later_move and not job.other_cluster:
            self._check_token()
        _check(module, self._fit)

    def _check_token(self) -> None:
        """Raise NothingChanged if this token could not move the mounts after the restore."""
        needs = {"sys/auth": ("read",), "sys/mounts": ("read",), plugin_mounts.RELOAD: capabilities.UPDATE}
        with overrides.checking(overrides.MISSING_PLUGINS, self._module.params["allow_missing_plugins"]):
            try:
                capabilities.check(self._job.cluster.leader(), needs)
            except Forbidden:
                raise NothingChanged(
                    f"{self._fit.unconfirmed.cause}. No given key decrypts {self._job.path}, and this token could not "
                    "move its mounts afterwards, so their logins would fail. Give the run the unseal keys, or a token "
                    "that may list, tune and reload the mounts. To do without these mounts until the playbook build "
                    f"has moved them, set allow_missing_plugins (in the playbooks: {overrides.MISSING_PLUGINS.setting})"
                ) from None

    def _compare(self) -> Fit:
        job = self._job
        if job.before.product != OPENBAO:
            return self._without_catalog()
        servers = Servers(job.before.leader.version, [])
        is_older = plugin_fit.is_from_before_the_plugins(job.contents, servers)
        present = job.before.present
        if not (is_older or job.contents.catalog or (present and present.catalog)):
            return Fit()
        try:
            present = present or read_start(job.cluster.leader())
        except NotPossible as exc:
            fit = self._without_catalog()
            if is_older:
                plugin_fit.add_removed_types(fit, f"{exc}, so it is unknown whether the servers can load its mounts")
            return fit
        opens_both = self._keyring(job.contents) and self._keyring(present)
        if (is_older or present.catalog != job.contents.catalog) and not opens_both:
            self._key_sets.append(self._shares_from_command())
        # The leader's catalog has what it declares. Every token that may save the present state can read it there.
        plugins = registrations(present, self._keyring(present))
        servers = servers._replace(plugins=[plugin for plugin in plugins if plugin.is_declared is not False])
        return plugin_fit.compare(job.file, job.contents, self._keyring(job.contents), servers)

    def _without_catalog(self) -> Fit:
        """Return the mounts to test afterwards, because the servers' plugins are unknown."""
        job = self._job
        keyring = self._keyring(job.contents) if job.contents.catalog else {}
        return plugin_fit.compare(job.file, job.contents, keyring, None)

    def _keyring(self, state: SnapshotContents) -> Keyring:
        keyrings = (state.keyring(shares, self._job.keys.static_keys()) for shares in self._key_sets)
        return next(filter(None, keyrings), {})

    def _shares_from_command(self) -> list[str]:
        """Return the cluster's unseal keys from its key store, or none."""
        if self._job.contents.seal_type != "shamir":
            return []
        sources = {"shares": None, "shares_file": None, "shares_command": self._module.params["cluster_shares_command"]}
        try:
            shares = module_base.read_shares(sources, self._module.warn)
        except KeyStoreError as exc:
            self._module.warn(f"the cluster's keys could not be read ({exc})")
            return []
        module_base.mask(self._module, shares)
        return shares

    @contextlib.contextmanager
    def adapted_file(self) -> t.Iterator[str]:
        """Provide the file to upload. An error gets the unconfirmed mounts, for a play that repairs the cluster."""
        job = self._job
        with contextlib.ExitStack() as stack:
            file = job.file
            if self._fit.edits:
                seal_keys = []
                for shares in self._key_sets:
                    seal_keys += job.contents.possible_seal_keys(shares, job.keys.static_keys())
                copy = editing.edited(file, "A restore with other plugins", self._fit.edits, seal_keys)
                file = stack.enter_context(copy)
            try:
                yield file
            except RaftError as exc:
                exc.details["unconfirmed_mounts"] = dataclasses.asdict(self._fit.unconfirmed)
                raise

    def create_spare_token(self, leader: Client) -> None:
        """Get a token for mounts that can move only after the restore, when the task's own may be gone."""
        if self._fit.unconfirmed.plugins and self._module.params["wait"] and not self._job.other_cluster:
            self._spare_token = token.create_for_restore(leader, max(self._job.waiter.left(), 1))
            module_base.mask(self._module, filter(None, [self._spare_token]))

    def confirm(self) -> None:
        """Move and test the mounts of the restored cluster. A failure waits for `completed`, so the rest gets done."""
        unconfirmed = self._fit.unconfirmed
        if not unconfirmed.needs_work:
            return
        try:
            self._fit.moved += self._confirm_with_either_token(self._job.cluster.leader())
        except RaftError as exc:
            # The snapshot has shown that these mounts find their plugins. Only the test lacks a token.
            is_untested = isinstance(exc, NotPossible) and not (unconfirmed.plugins or unconfirmed.namespaces)
            if not is_untested:
                self._error = str(exc)
        else:
            self._fit.unconfirmed = restored_mounts.Unconfirmed()

    def _confirm_with_either_token(self, leader: Client) -> list[str]:
        try:
            return restored_mounts.confirm(leader, self._fit.unconfirmed, self._module.warn)
        except NotPossible:
            if not self._spare_token:
                raise
        with_spare_token = Client(leader.url, dataclasses.replace(leader.settings, token=self._spare_token))
        return restored_mounts.confirm(with_spare_token, self._fit.unconfirmed, self._module.warn)

    def completed(self, result: t.Mapping[str, t.Any]) -> dict[str, t.Any]:
        """Return the module's `result` with the mounts. Raise RaftError if some may not work."""
        unconfirmed = dataclasses.asdict(self._fit.unconfirmed)
        result = {**result, "moved_mounts": self._fit.moved, "unconfirmed_mounts": unconfirmed}
        if self._error and not self._module.params["confirms_mounts_later"]:
            details = {**result, "opened": True} if result["foreign"] else result
            raise RaftError(f"{restored_mounts.RESTORED}. {self._error}. {plugin_mounts.FINISH}", **details)
        return result
