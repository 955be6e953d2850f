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

from ..._base.reading import file_digest
from ..._base.results import Obstacle
from ..configuration.plugins import PluginSetup
from ..facts import text_of
from . import permissions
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
            yield obstacle("host", f"its plugin {path} is missing", f"Restore {path}")
        elif not launch.identity.may(path, MODE):
            cause = f"the account {launch.identity.user} may not run its plugin {path}"
            yield obstacle("host", cause, "Make it executable", f"chmod a+rx {shlex.quote(path)}")
        elif declared and declared != file_digest(path):
            yield obstacle("host", f"its plugin {path} does not have the declared sha256sum", f"Restore {path}")


def _child_programs(pid: int) -> t.Iterator[str]:
    for listing in glob.glob(f"/proc/{pid}/task/*/children"):
        for child in text_of(listing).split():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # It has ended.
                yield os.readlink(f"/proc/{child}/exe").partition(" (deleted)")[0]


def usable_checksums(launch: Launch) -> list[str]:
    """Return the SHA-256 of each file in the plugin directory that the server may run."""
    directory = launch.settings.value("plugin_directory")
    if not directory:
        return []
    executables = PluginSetup(launch.absolute(directory)).executables()
    return [file_digest(path) for path in executables if launch.identity.may(path, MODE)]
