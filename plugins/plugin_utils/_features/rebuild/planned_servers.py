# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The version and the plugins that a rebuild will give its servers, for the check of the snapshot's mounts."""

from __future__ import annotations

import os

from ....module_utils._base import managed_plugins
from ....module_utils._base.products import OPENBAO
from ....module_utils._host.configuration import rendering
from ....module_utils._host.configuration.plugins import PluginSetup, declarations_of
from ..._actions.release import download
from ..._actions.release.package import Packages
from ..._plan.inventory.cache import DEFAULT_CACHE, prepare_cache
from ..._plan.plan import Options
from ..._plan.run_inputs import RunInputs


def describe(inputs: RunInputs) -> Options | None:
    """Return the option planned_servers of raft_snapshot, or None for holdfast and Vault."""
    product, version = _release(inputs)
    variables = inputs.variables
    managed = managed_plugins.parse(variables.value(managed_plugins.VARIABLE))
    if product != OPENBAO.name and not managed:
        return None
    options = {"settings": variables.value("holdfast_node_settings") or {}, "hcl": variables.text("holdfast_node_hcl")}
    declarations = [*PluginSetup.of(rendering.added_items(options)).declarations, *declarations_of(managed, {})]
    plugins = [[plugin.kind, plugin.name, plugin.version] for plugin in declarations if plugin.kind != "kms"]
    return {"version": version, "plugins": plugins}


def _release(inputs: RunInputs) -> tuple[str, str]:
    """Return the product and the version of holdfast_release. Only the build finds out those of a URL."""
    variables = inputs.variables
    if named := download.version_in(inputs.release) if inputs.release else None:
        return named.product.name, named.number
    path = variables.path("holdfast_release")
    if os.path.isfile(path):
        cache = prepare_cache(variables, variables.path("holdfast_node_archive_cache", DEFAULT_CACHE))
        if release := Packages(path, [], cache).described().release:
            return release.server, release.version
    return "", ""
