# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The plugins of holdfast_plugins on a host: their files, and the settings that declare them.

A file is never removed before its server, because a rollback or the leader's catalog may still name it.
"""

from __future__ import annotations

import contextlib
import functools
import os
import shutil
import tempfile
import typing as t

from ..._base import durable
from ..._base.errors import RaftError
from ..._base.managed_plugins import Plugin
from ..._base.reading import file_digest
from ..changes import Changes, Owner
from ..configuration import rendering
from ..configuration.config import Options
from ..configuration.plugins import Declaration, PluginSetup, declarations_of

DIRECTORY = "plugins"  # below the prefix, unless the settings name one


class PluginsNeeded(Exception):
    """A signal that the controller must verify plugins. `digests` has the SHA-256 of the host's files by name."""

    def __init__(self, digests: t.Mapping[str, str]) -> None:
        super().__init__()
        self.digests = digests


class PluginFiles:
    """The wanted plugins of a server that has the `installed` ones.

    The installed configuration has the checksum of each plugin that the controller has verified in an earlier run.
    """

    def __init__(self, options: Options, installed: PluginSetup) -> None:
        controller_inputs = options["_given"] or {}
        self.plugins = [Plugin(*fields) for fields in controller_inputs.get("plugins") or ()]
        self.installed = installed
        self._keeps_installed = bool(controller_inputs.get("keeps_plugins"))
        self.is_pending = False  # The inventory has other plugins than those that the server keeps.
        if self._keeps_installed:
            files = {plugin.file for plugin in installed.managed}
            self.is_pending = files != {plugin.file for plugin in self.plugins}
            self.plugins = [plugin for plugin in self.plugins if plugin.file in files]
        self._options = options
        self._keeps_versions = bool(controller_inputs.get("keeps_versions"))
        self._uploads: t.Mapping[str, str] = controller_inputs.get("plugin_paths") or {}
        self._verified: t.Mapping[str, str] = controller_inputs.get("plugin_digests") or {}
        self._digests = {plugin.file: plugin.settings.get("sha256sum", "") for plugin in installed.managed}
        self._digests.update(self._verified)

    @functools.cached_property
    def directory(self) -> str:
        own_directory = PluginSetup.of(rendering.added_items(self._options)).directory
        return own_directory or os.path.join(self._options["prefix"], DIRECTORY)

    @functools.cached_property
    def declarations(self) -> list[Declaration]:
        """Return the blocks of the wanted plugins. Until the mounts have moved, the installed versions may stay too."""
        wanted = declarations_of(self.plugins, self._digests)
        versions = [(plugin.kind, plugin.name, plugin.version) for plugin in wanted]
        kept = []
        for plugin in self.installed.managed:
            stays = self._keeps_installed or (self._keeps_versions and plugin.kind != "kms")
            if stays and (plugin.kind, plugin.name, plugin.version) not in versions:
                kept.append(plugin)
        return sorted([*wanted, *kept], key=lambda plugin: (plugin.kind, plugin.name, plugin.version))

    @property
    def is_changed(self) -> bool:
        """Return whether the installed configuration declares other plugins."""
        return self.declarations != self.installed.managed

    def settings(self) -> Options:
        """Return the option `settings` with the plugins."""
        settings = dict(self._options["settings"])
        if not self.declarations:
            return settings
        own_setup = PluginSetup.of(rendering.added_items(self._options))
        if not own_setup.directory:
            settings["plugin_directory"] = self.directory
        if own_setup.auto_register is None:
            settings["plugin_auto_register"] = True
        blocks = [{plugin.kind: {plugin.name: dict(plugin.settings)}} for plugin in self.declarations]
        settings["plugin"] = [settings.get("plugin") or [], *blocks]
        return settings

    @functools.cached_property
    def _on_host(self) -> dict[str, str]:
        """Return the SHA-256 of each wanted file, or "" if it is missing."""
        digests = {}
        for plugin in self.plugins:
            path = os.path.join(self.directory, plugin.file)
            digests[plugin.file] = file_digest(path) if os.path.isfile(path) else ""
        return digests

    @property
    def missing(self) -> list[str]:
        """Return the names of the files that the host lacks, or has with other content."""
        return [name for name, digest in self._on_host.items() if not digest or digest != self._digests.get(name)]

    def require(self, needs_content: bool) -> None:
        """Raise PluginsNeeded unless all checksums are known and, with `needs_content`, all files are on this host."""
        needed = []
        for name in self.missing:
            if not self._digests.get(name) or (needs_content and name not in self._uploads):
                needed.append(name)
        if needed:
            raise PluginsNeeded({name: self._on_host[name] for name in needed})

    def install(self, changes: Changes, owner: Owner) -> None:
        """Put the missing files into the plugin directory, and correct the owner and mode of the others."""

        def install_file(name: str) -> None:
            self._copy(name, self.directory)
            changes.permissions(os.path.join(self.directory, name), owner)

        for plugin in self.plugins:
            path = os.path.join(self.directory, plugin.file)
            if plugin.file in self.missing:
                changes.diff.append({"after_header": path, "before": "", "after": f"{plugin.name} {plugin.version}\n"})
                changes.do(f"file {path}", functools.partial(install_file, plugin.file))
            else:
                changes.permissions(path, owner)

    def _copy(self, name: str, directory: str) -> None:
        if file_digest(self._uploads[name]) != self._digests[name]:
            raise RaftError(f"the plugin {name} has changed since the controller verified it: run again")
        durable.copy(self._uploads[name], os.path.join(directory, name), 0o755)

    @contextlib.contextmanager
    def trial_directory(self, parent: str) -> t.Iterator[str]:
        """Provide a directory with all plugins that the server will have. If needed, it is a temporary one."""
        if not self.missing:
            yield self.directory
            return
        with tempfile.TemporaryDirectory(dir=parent, prefix=".trial-") as directory:
            os.chmod(directory, 0o755)
            for path in PluginSetup(self.directory).executables():
                os.chmod(shutil.copy(path, directory), 0o755)
            for name in self.missing:
                self._copy(name, directory)
            yield directory
