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
from ..._base.errors import NothingChanged, RaftError
from ..._base.managed_plugins import VARIABLE, Plugin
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
        self._keeps_files = bool(controller_inputs.get("keeps_files"))
        self.is_pending = False  # The inventory has other plugins than those that the server keeps.
        if self._keeps_installed:
            self._keep_installed()
        self._options = options
        self._keeps_versions = bool(controller_inputs.get("keeps_versions"))
        self._uploads: t.Mapping[str, str] = controller_inputs.get("plugin_paths") or {}
        self._verified: t.Mapping[str, str] = controller_inputs.get("plugin_digests") or {}

    def _keep_installed(self) -> None:
        """Leave out the inventory's changes. A new checksum waits too, because it may need a download."""
        files = {plugin.file for plugin in self.installed.managed}
        kept = [plugin for plugin in self.plugins if files.intersection(plugin.files)]
        self.is_pending = kept != self.plugins or len(kept) != len(files)
        self.plugins = [plugin._replace(checksum="") if plugin.file in files else plugin for plugin in kept]

    @functools.cached_property
    def directory(self) -> str:
        if self._keeps_files and self.installed.managed:
            return self.installed.directory
        own_directory = PluginSetup.of(rendering.added_items(self._options)).directory
        return own_directory or os.path.join(self._options["prefix"], DIRECTORY)

    @functools.cached_property
    def declarations(self) -> list[Declaration]:
        """Return the blocks of the wanted plugins. Until the mounts have moved, the installed versions may stay too."""
        wanted = [] if self._keeps_installed else declarations_of(self.plugins, self._digests)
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
        names = [name for plugin in self.plugins for name in plugin.files]
        return {name: _digest_of(os.path.join(self.directory, name)) for name in names}

    def _installed_as(self, plugin: Plugin) -> Declaration | None:
        """Return the installed block for this version of a plugin."""
        for block in self.installed.find(plugin.kind, plugin.types[0]):
            if block.version == plugin.version and block in self.installed.managed:
                return block
        return None

    @functools.cached_property
    def _digests(self) -> dict[str, str]:
        """Return the SHA-256 that each plugin must have, by its `file`. Leave out those that are not verified yet."""
        digests = {}
        for plugin in self.plugins:
            installed = self._installed_as(plugin)
            digest = installed.settings.get("sha256sum", "") if installed else ""
            if not plugin.checksum or self._on_host[plugin.files[-1]] == digest:
                digests[plugin.file] = digest
        return {**digests, **self._verified}

    def _missing_files(self, plugin: Plugin) -> list[str]:
        digest = self._digests.get(plugin.file)
        return [name for name in plugin.files if not digest or self._on_host[name] != digest]

    @property
    def missing(self) -> list[str]:
        """Return the names of the files that the host lacks, or has with other content."""
        return [name for plugin in self.plugins for name in self._missing_files(plugin)]

    def _source(self, plugin: Plugin) -> str:
        """Return the path of a file on this host with the plugin's content, or ""."""
        missing = self._missing_files(plugin)
        intact = [os.path.join(self.directory, name) for name in plugin.files if name not in missing]
        return intact[0] if intact else self._uploads.get(plugin.file, "")

    def require(self, needs_content: bool) -> None:
        """Raise PluginsNeeded unless all checksums are known and, with `needs_content`, all files are on this host.

        Raise Refused for a change with which the servers could not lead.
        """
        needed = {}
        for plugin in self.plugins:
            if not self._digests.get(plugin.file) or (needs_content and not self._source(plugin)):
                needed[plugin.file] = self._on_host[plugin.file]
        if needed:
            raise PluginsNeeded(needed)
        self._check_content()
        self._check_registered_files()

    def _check_content(self) -> None:
        """Refuse to replace an intact plugin. The catalog has its checksum, and a rollback needs it."""
        for plugin in self.plugins:
            installed = self._installed_as(plugin)
            digest = installed.settings.get("sha256sum", "") if installed else ""
            is_other_build = digest and digest != self._digests[plugin.file]
            if installed and is_other_build and _digest_of(self.installed.path(installed)) == digest:
                raise NothingChanged(
                    f"{VARIABLE}: {plugin.name} {plugin.version} is another build than the installed one. Keep its "
                    "former src and checksum, or give the new build a new version"
                )

    def _check_registered_files(self) -> None:
        """Refuse to lose the file that the catalog has for a version that stays declared.

        A new leader looks for that file before it updates the entry, and gives up without it.
        """
        if self._keeps_files or self.installed.auto_register is False:
            return
        own_declarations = PluginSetup.of(rendering.added_items(self._options)).declarations
        for new in (*own_declarations, *self.declarations):
            for old in self.installed.find(new.kind, new.name):
                is_renamed = old.version == new.version and old.file != new.file and new.kind != "kms"
                is_there = old.file in self._on_host or os.path.exists(os.path.join(self.directory, old.file))
                if is_renamed and not is_there:
                    raise NothingChanged(
                        f"the cluster has registered the {old.kind} plugin {old.name} {old.version} as the file "
                        f"{old.file}, and no server could lead without that file in {self.directory}. Keep it, and "
                        f"set plugin_directory to {self.installed.directory} in holdfast_node_settings. Or declare a "
                        "newer version of the plugin"
                    )

    def install(self, changes: Changes, owner: Owner) -> None:
        """Put the missing files into the plugin directory, and correct the owner and mode of the others."""

        def install_file(plugin: Plugin, path: str) -> None:
            self._copy(plugin, path)
            changes.permissions(path, owner)

        for plugin in self.plugins:
            for name in plugin.files:
                path = os.path.join(self.directory, name)
                if name in self._missing_files(plugin):
                    after = f"{plugin.name} {plugin.version}\n"
                    changes.diff.append({"after_header": path, "before": "", "after": after})
                    changes.do(f"file {path}", functools.partial(install_file, plugin, path))
                else:
                    changes.permissions(path, owner)

    def _copy(self, plugin: Plugin, path: str) -> None:
        source = self._source(plugin)
        if file_digest(source) != self._digests[plugin.file]:
            raise RaftError(f"the plugin {plugin.file} has changed since the controller verified it: run again")
        durable.copy(source, path, 0o755)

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
            for plugin in self.plugins:
                for name in self._missing_files(plugin):
                    self._copy(plugin, os.path.join(directory, name))
            yield directory


def _digest_of(path: str) -> str:
    return file_digest(path) if os.path.isfile(path) else ""
