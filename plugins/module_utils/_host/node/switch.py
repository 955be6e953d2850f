# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The change of a server's files, with a reload or a restart, and its rollback."""

from __future__ import annotations

import typing as t

from ..._base import durable, progress
from ..._base.errors import RaftError
from ..._cluster.seal import blocks
from .. import facts
from ..changes import Owner, amend, discard, forget, keep, kept_text, restore_backup
from ..checks import hardening
from ..configuration import config
from ..configuration.config_file import ConfigFile
from ..pki.verification import Certificate
from ..service import logrotate, replaced_unit
from ..service.managers import Start
from . import host_setup, report
from .instance import Instance

NOT_SWITCHED = "the server could not be switched to its new configuration or version"


class Switch:
    """The steps that give a server new files. `texts` is their content by path."""

    def __init__(self, instance: Instance) -> None:
        self._instance = instance

    def restart(self, start: Start, texts: t.Mapping[str, str]) -> None:
        """Restart the server with new files. Roll back, and raise RaftError, if it rejects them or does not start."""
        stopped = False
        self._back_up(texts)
        try:
            self._prepare_restart(start, texts)
            stopped = True
            progress.record("stopped the server for its restart")
            self._instance.service.restart(start)
        except (RaftError, OSError) as exc:
            if stopped and not self._instance.options["way_back"]:
                raise RaftError(
                    "the server failed to start with its new version and stays down. It was not rolled back, because "
                    f"the old version cannot follow a leader that runs the newer one. The reason: {exc}. Correct that, "
                    "and run again. The only way to roll back is to restore a snapshot from before the upgrade into a "
                    "new cluster"
                ) from exc
            outcome = "runs with the old ones"
            if self.restore() and stopped:
                try:
                    self._instance.service.again()
                except RaftError as again:
                    outcome = f"does not run with the old ones either ({again})"
            raise RaftError(f"{NOT_SWITCHED}, and {outcome}. The reason: {exc}") from exc

    def _prepare_restart(self, start: Start, texts: t.Mapping[str, str]) -> None:
        """Write and validate the files of the next start."""
        paths = self._instance.paths
        self.write_change(texts)
        self._instance.process.check(start)
        amend(paths.kept, paths.configuration, lambda old: blocks.for_rollback(old, texts[paths.configuration]))

    def reload(self, start: Start, texts: t.Mapping[str, str]) -> None:
        """Write and validate the new files, then reload the server. The old files are restored if validation fails."""
        paths = self._instance.paths
        self._back_up(texts)
        durable.write(paths.owed, b"", 0o644)
        try:
            self.write_change(texts)
            self._instance.process.check(start)
        except (RaftError, OSError) as exc:
            self.restore()
            durable.remove(paths.owed)
            raise RaftError(f"{NOT_SWITCHED}, and runs with the old ones. The reason: {exc}") from exc
        progress.record(f"file {paths.configuration}")
        self._instance.service.reload()
        durable.remove(paths.owed)
        discard(paths.kept)  # there was no restart, so there is nothing to roll back

    def write_change(self, texts: t.Mapping[str, str]) -> None:
        """Write the files that a running server gets only with a restart or a reload."""
        self.write(texts)
        host_setup.configure_logrotate(self._instance)

    def write(self, texts: t.Mapping[str, str]) -> None:
        """Write the files, each with its owner and mode."""
        instance = self._instance
        paths = instance.paths
        for path, text in texts.items():
            mask = report.mask_for(instance, path, text)
            if path == paths.unit_file:
                if replaced_unit.is_foreign(instance.service.unit) and instance.service.altered:
                    instance.module.warn(
                        f"the drop-in files of the old unit {paths.unit} also apply to the new one. Review them with "
                        f"`systemctl cat {paths.unit}`"
                    )
                if not instance.changes.dry:
                    replaced_unit.save(paths, instance.service.unit)
                instance.changes.file(path, text, Owner("root", "root", 0o644), for_diff=mask)
            elif path in (paths.certificate, paths.key):
                instance.changes.file(path, text, instance.owner(0o640))
            elif path == paths.environment:
                if text:
                    instance.changes.file(path, text, instance.root_owner(0o600))
                else:
                    instance.changes.no_file(path)
            else:
                is_private = ConfigFile(text).has_secrets or instance.checks_file_permissions
                owner = instance.server_owner(0o600) if is_private else instance.owner(0o640)
                instance.changes.file(path, text, owner, for_diff=mask)
        if instance.changes.done and not instance.changes.dry:
            hardening.restore_labels(instance.module, [instance.prefix, paths.config, paths.data, *texts])

    def _back_up(self, texts: t.Mapping[str, str]) -> None:
        """Copy every file that `write_change` or a restart may replace."""
        files = {*texts, *self._instance.service.files}
        rotation = logrotate.path_of(self._instance.paths)
        if self._instance.is_system_service and facts.text_of(rotation).startswith(config.MANAGED):
            files.add(rotation)
        keep(self._instance.paths.kept, sorted(files), self._instance.backup_id)

    def restore(self) -> bool:
        """Restore the backup, except for a certificate that clients would reject by now. Return whether it existed."""
        paths = self._instance.paths
        previous = Certificate(kept_text(paths.kept, paths.certificate), kept_text(paths.kept, paths.key))
        if previous.chain and not previous.valid_names(facts.text_of(paths.ca)):
            forget(paths.kept, [paths.certificate, paths.key])
            self._instance.module.warn(
                "the previous certificate was not restored, because it has expired or its CA is no longer trusted. "
                "Run the playbook build to install one for the server's address"
            )
        return restore_backup(paths.kept)

    def roll_back(self) -> None:
        if self.restore():
            progress.record("restored the previous files")
            self._instance.service.again()
