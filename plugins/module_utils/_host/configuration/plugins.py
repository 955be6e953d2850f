# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The external plugins that the configuration of OpenBao or Vault declares."""

from __future__ import annotations

import dataclasses
import os
import typing as t

from ..._base import hcl
from ..._base.managed_plugins import FILE_PREFIX, Plugin
from ..._base.products import version_numbers

LIST_SETTINGS = ("args", "env")
REGISTERS_BY_DEFAULT = (2, 7)  # the first OpenBao that needs no plugin_auto_register


class Declaration(t.NamedTuple):
    """One `plugin` block. `kind` is auth, secret, database or kms."""

    kind: str
    name: str
    settings: t.Mapping[str, t.Any]

    @property
    def version(self) -> str:
        """Return the declared version, or else the image's tag, or ""."""
        image = self.settings.get("image", "").partition("@")[0]
        tag = os.path.basename(image).partition(":")[2]
        return str(self.settings.get("version") or tag)

    @property
    def file(self) -> str:
        """Return the name of the plugin's executable in the plugin directory."""
        if self.settings.get("image"):
            return f"{self.kind}-{self.name}-{self.version}"
        return str(self.settings.get("command", ""))


@dataclasses.dataclass(frozen=True)
class PluginSetup:
    """The plugin settings of one server. `auto_register` is None if the server's default applies."""

    directory: str = ""
    declarations: t.Sequence[Declaration] = dataclasses.field(default=(), repr=False)
    auto_register: bool | None = None
    auto_download: bool = False

    @classmethod
    def of(cls, items: t.Sequence[hcl.Item]) -> PluginSetup:
        """Read the settings from the top-level items of a configuration."""
        declarations: list[Declaration] = []
        for item in items:
            if item.name == "plugin":
                for kind, name, body in hcl.named_blocks(item, "name"):
                    declarations.append(Declaration(kind, name, _settings(body)))
        auto_register = None
        if hcl.value_of(items, "plugin_auto_register"):
            auto_register = hcl.is_true(items, "plugin_auto_register")
        directory = hcl.value_of(items, "plugin_directory")
        return cls(directory, declarations, auto_register, hcl.is_true(items, "plugin_auto_download"))

    @classmethod
    def load(cls, fields: t.Mapping[str, t.Any]) -> PluginSetup:
        """Return the setup whose fields were sent as JSON."""
        declarations = [Declaration(*declaration) for declaration in fields.get("declarations", ())]
        return dataclasses.replace(cls(**fields), declarations=declarations)

    @property
    def managed(self) -> list[Declaration]:
        """Return the declarations that come from holdfast_plugins."""
        return [plugin for plugin in self.declarations if plugin.file.startswith(FILE_PREFIX)]

    def registered_by(self, version: str) -> list[list[str]]:
        """Return the kind, name and version of each plugin that this version of OpenBao puts into the catalog."""
        is_default = self.auto_register is None and version_numbers(version) >= REGISTERS_BY_DEFAULT
        plugins = self.declarations if self.auto_register or is_default else ()
        return [[plugin.kind, plugin.name, plugin.version] for plugin in plugins]

    def find(self, kind: str, name: str) -> list[Declaration]:
        """Return the declarations of all versions of a plugin."""
        return [plugin for plugin in self.declarations if (plugin.kind, plugin.name) == (kind, name)]

    def path(self, plugin: Declaration) -> str:
        return os.path.join(self.directory, plugin.file)

    def awaits_download(self, plugin: Declaration) -> bool:
        """Return whether the server will download the plugin when it starts."""
        return self.auto_download and "image" in plugin.settings and not os.path.exists(self.path(plugin))

    def executables(self) -> list[str]:
        """Return the paths of the executable files in the plugin directory."""
        if not os.path.isdir(self.directory) or not os.access(self.directory, os.R_OK | os.X_OK):
            return []
        return [entry.path for entry in os.scandir(self.directory) if entry.is_file() and entry.stat().st_mode & 0o111]

    def configuration(self) -> dict[str, t.Any]:
        """Return the settings for a temporary server, which downloads nothing and gets no key service's credentials."""
        if not os.path.isdir(self.directory):
            return {}
        configuration: dict[str, t.Any] = {"plugin_directory": self.directory}
        if self.auto_register is not None:
            configuration["plugin_auto_register"] = self.auto_register
        for plugin in self.declarations:
            if self.awaits_download(plugin):
                continue
            settings = dict(plugin.settings)
            if plugin.kind == "kms":
                settings.pop("env", None)
            configuration.setdefault("plugin", []).append({plugin.kind: {plugin.name: settings}})
        return configuration


def declarations_of(plugins: t.Iterable[Plugin], digests: t.Mapping[str, str]) -> list[Declaration]:
    """Return the blocks for entries of holdfast_plugins. `digests` has the SHA-256 of their files by name."""
    declarations = []
    for plugin in plugins:
        settings = {"command": plugin.file, "version": plugin.version, "sha256sum": digests.get(plugin.file, "")}
        declarations += [Declaration(plugin.kind, name, settings) for name in plugin.types]
    return declarations


def _settings(body: hcl.Body) -> dict[str, t.Any]:
    settings: dict[str, t.Any] = {}
    for item in body:
        if item.values and item.name not in ("type", "name"):
            settings[item.name] = list(item.values) if item.name in LIST_SETTINGS else item.values[0]
    return settings
