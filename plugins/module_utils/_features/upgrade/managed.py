# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The check of the types for a server that holdfast_node installs."""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base import hcl
from ..._host.configuration import rendering, unit_file
from ..._host.configuration.plugins import PluginSetup
from ..._host.configuration.settings import Settings
from ..._host.node.lifecycle import Node
from . import types
from .mounts import Mount


def check_types(node: Node, mounts: t.Sequence[t.Mapping[str, str]]) -> None:
    """Raise Refused if the wanted version lacks a type of the mounts or the seal. May raise ArchiveNeeded."""
    instance = node.instance
    items = hcl.parse(rendering.configuration(instance.options, instance.paths, []))
    wanted = Settings(instance.kind.program, (), unit_file.variables(instance.options), items, ())
    if not mounts and not types.needed_seals(wanted):
        return
    with node.version.program(instance.options["_given"]["path"]) as program:
        types.check(
            dataclasses.replace(wanted, program=program),
            PluginSetup.of(instance.installed_configuration().items),
            [Mount(**mount) for mount in mounts],
            instance.paths.data,
            instance.inspect()["server"],
        )
