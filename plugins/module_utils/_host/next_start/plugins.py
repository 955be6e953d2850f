# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The checks of the external plugins that OpenBao or Vault would start."""

from __future__ import annotations

import contextlib
import glob
import os
import shlex
import typing as t

from ..._base import versions
from ..._base.managed_plugins import FILE_PREFIX
from ..._base.products import OPENBAO, version_numbers
from ..._base.reading import file_digest
from ..._base.results import Obstacle
from ..configuration.plugins import REGISTERS_BY_DEFAULT, PluginSetup
from ..facts import text_of
from . import permissions
from .configuration import run_program
from .launch import Launch, obstacle

MODE = os.R_OK | os.X_OK  # The server reads a plugin to verify its checksum.


def check_plugins(launch: Launch) -> t.Iterator[Obstacle]:
    """Find the plugins that run now, or that the seal needs, and that the server could not start again."""
    setup = PluginSetup.of(launch.settings.items)
    if not setup.directory:
        return
    directory = os.path.realpath(launch.absolute(setup.directory))
    declared_checksums = {path: "" for path in _child_programs(launch.pid) if os.path.dirname(path) == directory}
    for seal in launch.settings.auto_seals:
        for plugin in setup.find("kms", seal):
            if "image" not in plugin.settings:
                declared_checksums[os.path.join(directory, plugin.file)] = plugin.settings.get("sha256sum", "").lower()
    for path, declared in declared_checksums.items():
        if permissions.is_missing(path):
            yield obstacle("host", f"its plugin {path} is missing", _remedy(path, f"Restore {path}"))
        elif not launch.identity.may(path, MODE):
            cause = f"the account {launch.identity.user} may not run its plugin {path}"
            yield obstacle("host", cause, "Make it executable", f"chmod a+rx {shlex.quote(path)}")
        elif declared and declared != file_digest(path):
            cause = f"its plugin {path} does not have the declared sha256sum"
            yield obstacle("host", cause, _remedy(path, f"Restore {path}"))


def _remedy(path: str, by_hand: str) -> str:
    """Return the next step for a lost file. A plugin of holdfast_plugins needs no work by hand."""
    return "Run the playbook build" if os.path.basename(path).startswith(FILE_PREFIX) else by_hand


def _child_programs(pid: int) -> dict[str, str]:
    """Return the path of each program that a process has started, with its link in /proc."""
    programs = {}
    for listing in glob.glob(f"/proc/{pid}/task/*/children"):
        for child in text_of(listing).split():
            link = f"/proc/{child}/exe"
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # It has ended.
                programs[os.readlink(link).partition(" (deleted)")[0]] = link
    return programs


def usable_files(launch: Launch) -> dict[str, str] | None:
    """Return the SHA-256 of each plugin that the server may run, by name. Return None without a plugin directory."""
    directory = launch.settings.value("plugin_directory")
    if not directory:
        return None
    executables = PluginSetup(launch.absolute(directory)).executables()
    return {os.path.basename(path): file_digest(path) for path in executables if launch.identity.may(path, MODE)}


def check_registration(launch: Launch) -> t.Iterator[Obstacle]:
    """Find the declared plugins that are missing. OpenBao registers them when it becomes the leader, or gives up."""
    setup = PluginSetup.of(launch.settings.items)
    if not setup.directory:
        return
    plugins = [plugin for plugin in setup.declarations if plugin.kind != "kms" and "image" not in plugin.settings]
    missing = list(filter(permissions.is_missing, (launch.absolute(setup.path(plugin)) for plugin in plugins)))
    if missing and _registers(launch, setup):
        for path in missing:
            remedy = _remedy(path, "Copy it there, or correct the command in its plugin block")
            yield obstacle("host", f"its declared plugin {path} is missing", remedy)


def _registers(launch: Launch, setup: PluginSetup) -> bool:
    """Return whether the server registers its declared plugins. Without the setting, its program's version decides."""
    if setup.auto_register is not None:
        return setup.auto_register
    product, version = versions.in_output(run_program(launch, "version")[1])
    return product == OPENBAO.name and version_numbers(version) >= REGISTERS_BY_DEFAULT


def check_socket_directory(launch: Launch) -> t.Iterator[Obstacle]:
    """Find a temporary directory in which no plugin could create its socket."""
    directory = launch.settings.value("plugin_tmpdir") or launch.settings.environment.get("TMPDIR", "")
    if not directory.startswith("/") or launch.settings.variable("PLUGIN_TMPDIR"):
        return
    if permissions.is_missing(directory) or not launch.identity.may(directory, os.W_OK | os.X_OK):
        cause = f"its plugins could not create their sockets in the temporary directory {directory}"
        yield obstacle("host", cause, f"Create that directory, and let the account {launch.identity.user} write there")


def running_checksums(launch: Launch) -> dict[str, str]:
    """Return the SHA-256 of each plugin that the server runs now, by the name of its file, except those of seals.

    It is "" for a plugin that is declared without one, as OpenBao 2.7 allows.
    """
    setup = PluginSetup.of(launch.settings.items)
    if not setup.directory:
        return {}
    directory = os.path.realpath(launch.absolute(setup.directory))
    seal_files = [plugin.file for plugin in setup.declarations if plugin.kind == "kms"]
    unpinned_files = [plugin.file for plugin in setup.declarations if not plugin.settings.get("sha256sum")]
    checksums = {}
    for path, link in _child_programs(launch.pid).items():
        name = os.path.basename(path)
        if os.path.dirname(path) == directory and name not in seal_files:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # It has ended.
                # The file in the directory may be a newer version.
                checksums[name] = "" if name in unpinned_files else file_digest(link)
    return checksums
