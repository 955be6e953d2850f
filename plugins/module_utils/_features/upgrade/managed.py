# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The checks of a new version for a server that holdfast_node installs."""

from __future__ import annotations

import dataclasses
import os
import shutil
import tempfile
import typing as t

from ..._base import durable, hcl, managed_plugins
from ..._base.errors import RaftError, Refused
from ..._base.products import HOLDFAST
from ..._cluster.plugin_mounts import LATEST
from ..._host.configuration import rendering, unit_file
from ..._host.configuration.config import InstancePaths
from ..._host.configuration.settings import Settings
from ..._host.node.instance import Instance
from ..._host.node.lifecycle import Node
from ..._host.node.wanted import Wanted
from ..._host.service.managers import Start
from ..servers.mounts import Mount
from . import types


def check_new_version(node: Node, mounts: t.Sequence[t.Mapping[str, str]]) -> None:
    """Raise Refused if the wanted version rejects a setting, or lacks a type of the mounts or the seal.

    May raise ArchiveNeeded.
    """
    instance = node.instance
    items = hcl.parse(rendering.configuration(instance.options, instance.paths, []))
    wanted = Settings(instance.kind.program, (), unit_file.variables(instance.options), items, ())
    checks_settings = instance.kind == HOLDFAST and os.path.isfile(instance.paths.configuration)
    if not (checks_settings or mounts or types.needed_seals(wanted)):
        return
    with node.version.program(instance.options["_given"]["path"]) as program:
        if checks_settings:
            _check_settings(node, home=os.path.dirname(os.path.dirname(program)))
        with instance.plugins.trial_directory(node.version.trial_parent) as directory:
            if instance.plugins.missing:
                other_items = [item for item in items if item.name != "plugin_directory"]
                items = (*other_items, *hcl.parse(rendering.plain_hcl({"plugin_directory": directory})))
            types.check(
                dataclasses.replace(wanted, program=program, items=items),
                instance.plugins.installed,
                [_after_move(instance, Mount(**mount)) for mount in mounts],
                instance.paths.data,
                instance.inspect()["server"],
                instance.plugins.plugins,
            )


def _after_move(instance: Instance, mount: Mount) -> Mount:
    """Return a mount as it will be when the new server starts."""
    version = managed_plugins.versions_by_type(instance.plugins.plugins).get((mount.kind, mount.name))
    if version and mount.version != LATEST and instance.options["_given"].get("moves_mounts"):
        return mount._replace(version=version, sha256="")
    return mount


def _check_settings(node: Node, home: str) -> None:
    """Raise Refused if the installation in `home` rejects both the wanted configuration and the installed one.

    The wanted one alone may name files that the run has yet to write. The restart checks it again.
    """
    instance = node.instance
    wanted = Wanted.of(instance, home)
    with tempfile.TemporaryDirectory(dir=instance.paths.config, prefix=".trial-") as directory:
        paths = dataclasses.replace(instance.paths, config=directory)
        durable.write(paths.configuration, wanted.texts[instance.paths.configuration].encode(), 0o600)
        durable.write(paths.environment, wanted.texts[instance.paths.environment].encode(), 0o600)
        if wanted.start.account:
            for path in (directory, paths.configuration):
                shutil.chown(path, wanted.start.account)
        error = _rejection(node, wanted.start, paths).replace(directory, instance.paths.config)
    installed = wanted.start._replace(has_environment=os.path.isfile(instance.paths.environment))
    if error and _rejection(node, installed, instance.paths):
        raise Refused(
            f"the new version rejects the server's configuration: {error}. The server was not restarted. Correct that "
            "setting in the inventory, and run again"
        )


def _rejection(node: Node, start: Start, paths: InstancePaths) -> str:
    """Return the reason why the program rejects the configuration in `paths`, or ""."""
    try:
        node.instance.process.check(start, paths)
    except RaftError as exc:
        return str(exc)
    return ""
