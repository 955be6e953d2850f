# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A trial of everything that a server needs for its next start. It changes nothing.

The program is run only if the server is stopped, a file has changed since it started, or a plugin is missing.
"""

from __future__ import annotations

import os
import typing as t

from ..._base.errors import NotPossible
from ..._base.results import NextStart, Obstacle, PluginTrial
from ..._cluster.audit import Table
from ..location import Installation
from ..probing import Check, Kind, Probes
from . import audit, configuration, data, files, permissions, plugins, required_units, service
from .launch import Launch, obstacle


class Trial:
    """The obstacles to a server's next start, and the settings that only the cluster can confirm.

    `audit_devices` are those that the cluster has enabled.
    """

    def __init__(self, server: Installation, probes: Probes, audit_devices: Table | None = None) -> None:
        self._audit_devices = audit_devices or {}
        self.obstacles: list[Obstacle] = []
        self.next_start = NextStart()
        self._probes = probes
        with probes.attempt("the next start", kind="next_start"):
            self._launch = Launch.of(server)
            self._run()

    def _passes(self, subject: str, check: t.Callable[[Launch], t.Iterable[Obstacle]], kind: Kind = "") -> bool:
        """Run one check, and return whether it has ended without finding anything."""
        with self._probes.attempt(subject, kind=kind):
            has_passed = True
            for fault in check(self._launch):
                has_passed = has_passed and fault["kind"] == "warning"
                if fault not in self.obstacles:
                    self.obstacles.append(fault)
            return has_passed
        return False

    def _run(self) -> None:
        launch = self._launch
        # A check that ends the trial has the whole trial as its subject, so that no skipped one seems to have passed.
        if not self._passes("the next start", service.check_unit, "next_start"):
            return
        self._passes("the required units", required_units.check)
        launch.require_same_view()
        if not self._passes("the next start", _check_account, "next_start"):
            return
        self._passes("the service", service.check_directories)
        can_run = os.path.isdir(launch.absolute(".")) and self._passes("the program", service.check_program)
        if not self._passes("the next start", configuration.check_files, "next_start"):
            return
        has_inputs = self._passes("the configured files", files.check_inputs)
        has_changed = launch.is_edited or launch.has_changed(launch.settings.program, *files.inputs(launch))
        is_valid = True
        if can_run and has_inputs and has_changed:
            is_valid = self._passes("the configuration", configuration.validate)
        elif has_changed and all(fault["kind"] == "warning" for fault in self.obstacles):
            reason = "its program or its files could not be tried"
            self._probes.not_checked.append(Check("the changed configuration", reason))
        if launch.settings.errors and is_valid:
            raise NotPossible(f"this module cannot read {launch.settings.errors[0]}")
        if launch.settings.errors:
            return
        if launch.is_edited and not self._passes("the next start", configuration.check_settings, "next_start"):
            return
        self._passes("the data files", data.check_data)
        self._passes("the audit log", files.check_outputs)
        self._passes("the plugins", plugins.check_plugins)
        self._passes("the ports", configuration.check_ports)
        plugin_files = plugins.usable_files(launch)
        self.next_start = NextStart(
            edited=launch.is_edited,
            listening=[f"[{host}]:{port}" if ":" in host else f"{host}:{port}" for host, port in launch.listening],
            listeners=configuration.listener_urls(launch),
            plugins=list((plugin_files or {}).values()),
            seals=launch.settings.auto_seals,
            seal_keys=files.seal_key_checksums(launch),
            seal_keys_edited=launch.has_changed(*map(launch.absolute, files.seal_key_files(launch))),
        )
        with self._probes.attempt("the audit devices", kind="audit_devices"):
            self.next_start["audit_devices"] = audit.try_devices(launch, self._audit_devices)
        if plugin_files is not None:
            with self._probes.attempt("the plugins of a leader"):
                self.next_start["plugin_trial"] = PluginTrial(
                    files=plugin_files,
                    running=plugins.running_checksums(launch),
                    registration_obstacles=list(plugins.check_registration(launch)),
                    start_obstacles=list(plugins.check_socket_directory(launch)),
                )


def _check_account(launch: Launch) -> t.Iterator[Obstacle]:
    """Find a missing account. Raises NotPossible if this module cannot act for it."""
    try:
        identity = launch.identity
    except KeyError:
        cause = f"its account {launch.user}, or a group that its unit names, does not exist"
        yield obstacle("host", cause, "Create it with the ID that owns the data, or correct the unit")
        return
    if os.geteuid() not in (0, identity.uid):
        raise NotPossible(f"only root and {identity.user} can try the server's permissions")
    for path in launch.environment_files:
        if not permissions.is_missing(path) and not os.access(path, os.R_OK):
            raise NotPossible(f"this account may not read {path}")
