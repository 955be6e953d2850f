# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Descriptions of a server's change for the module's result, without secrets."""

from __future__ import annotations

import difflib
import functools
import json
import os
import typing as t

from ..._base.products import HOLDFAST
from ..._cluster.seal import blocks
from .. import facts
from ..changes import kept_text
from ..configuration import audit_blocks, diff, unit_file
from ..configuration.config_file import ConfigFile
from ..configuration.plugins import PluginSetup
from ..configuration.settings import parse_environment
from ..service import replaced_unit
from .instance import Instance
from .wanted import sha256


def pending_diff(instance: Instance, home: str, texts: t.Mapping[str, str]) -> list[str]:
    """Return the lines of a diff between the running server and the requested one, without secrets."""
    lines = []
    if f"{home}/" not in facts.text_of(instance.service.files[0]):
        lines.append(f"new version: {os.path.basename(home)}")
    old_files = {plugin.file for plugin in instance.plugins.installed.managed}
    new_files = {plugin.file for plugin in instance.plugins.declarations}
    lines += [f"removed plugin: {name}" for name in sorted(old_files - new_files)]
    lines += [f"new plugin: {name}" for name in sorted(new_files - old_files)]
    for path, new_text in texts.items():
        old_text = facts.text_of(path)
        if old_text == new_text:
            continue
        shown = []
        if mask := mask_for(instance, path, new_text):
            old_lines = mask(old_text).splitlines()
            new_lines = mask(new_text).splitlines()
            shown = list(difflib.unified_diff(old_lines, new_lines, path, path, lineterm=""))
        lines += shown or [f"{path}: the change is not shown, because it may be secret"]
    return lines


def mask_for(instance: Instance, path: str, wanted: str) -> t.Callable[[str], str] | None:
    """Return the function that removes the secrets from a file for a diff, or None if it is never shown."""
    if path == instance.paths.configuration:
        only_known = instance.kind != HOLDFAST  # An adopted server may have any setting.
        return functools.partial(diff.masked_configuration, wanted=ConfigFile(wanted), only_known=only_known)
    if path == instance.paths.unit_file and not replaced_unit.is_foreign(path):
        return functools.partial(diff.masked_unit, wanted=wanted)
    return None


def change_id(instance: Instance, home: str, wanted: str, pending: bool) -> str:
    """Return an ID for the change of the next restart if one is `pending`, or else of the last restart.

    Return "" if there is no change. Also return "" for a change of the version or the seal, which cannot be undone
    after another server has led.
    """
    if pending:
        old_configuration = facts.text_of(instance.paths.configuration)
        old_service = facts.text_of(instance.service.files[0])
    else:
        old_configuration = kept_text(instance.paths.kept, instance.paths.configuration)
        old_service = kept_text(instance.paths.kept, instance.service.files[0])
    if f"{home}/" not in old_service or blocks.describe(old_configuration) != blocks.describe(wanted):
        return ""
    old_lines = set(diff.masked_configuration(old_configuration, ConfigFile(wanted)).splitlines())
    new_lines = set(diff.masked_configuration(wanted, ConfigFile(wanted)).splitlines())
    difference = [sorted(old_lines - new_lines), sorted(new_lines - old_lines)]
    return sha256(repr(difference))[:12]


def changes_leader_setup(instance: Instance, old_texts: t.Mapping[str, str], texts: t.Mapping[str, str]) -> bool:
    """Return whether the new files have other audit blocks, plugin settings or environment variables."""

    def setup(files: t.Mapping[str, str]) -> object:
        configuration = files[instance.paths.configuration]
        environment = parse_environment(files[instance.paths.environment])
        return audit_blocks.declared(configuration), PluginSetup.of(ConfigFile(configuration).items), environment

    return setup(old_texts) != setup(texts)


def has_plugin_directory(instance: Instance, *versions: t.Mapping[str, str]) -> bool:
    """Return whether the configuration names a plugin directory in any of these versions of the files."""
    return any(PluginSetup.of(ConfigFile(files[instance.paths.configuration]).items).directory for files in versions)


def describe_seal(instance: Instance, old_texts: t.Mapping[str, str], texts: t.Mapping[str, str]) -> blocks.HostSeal:
    """Return the seal blocks of the current files and of the new ones, without secrets."""
    configuration = texts[instance.paths.configuration]
    variables = unit_file.variables(instance.options)
    elsewhere = blocks.is_set_elsewhere(instance.options["settings"], variables)
    missing = blocks.missing_settings(
        json.loads(instance.options["seal"] or "{}"), variables, instance.kind == HOLDFAST
    )
    if missing and instance.service.altered:
        missing = []  # A drop-in file of the unit may set the variables.
    old_configuration = old_texts[instance.paths.configuration]
    configured = blocks.describe(old_configuration)
    if list(configured) == [blocks.UNKNOWN]:  # A change would exempt the seal from its test before a restart.
        old_configuration = configuration
    old_settings = blocks.settings_in(old_configuration, parse_environment(old_texts[instance.paths.environment]))
    changes = old_settings != blocks.settings_in(configuration, parse_environment(texts[instance.paths.environment]))
    wanted = None if elsewhere else blocks.describe(configuration)
    return blocks.HostSeal(configured=configured, wanted=wanted, missing=missing, changes=changes)
