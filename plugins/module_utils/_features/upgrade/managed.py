# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The check of the types for a server that holdfast_node installs."""

from __future__ import annotations

import typing as t

from ..._host.instance import Node
from ..._host.plugins import PluginSetup
from . import types
from .mounts import Mount


def check_types(node: Node, mounts: t.Sequence[t.Mapping[str, str]]) -> None:
    """Raise Refused if the wanted version lacks a type of the mounts or the seal. May raise ArchiveNeeded."""
    if not mounts and not types.needed_seals(node.wanted_settings(node.kind.program)):
        return
    with node.wanted_program() as program:
        types.check(
            node.wanted_settings(program),
            PluginSetup.of(node.installed_configuration().items),
            [Mount(**mount) for mount in mounts],
            node.paths.data,
            node.inspect()["server"],
        )
