# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The validation of holdfast_node's options against the package to install. No I/O."""

from __future__ import annotations

import json
import typing as t

from .....module_utils._base import hcl, managed_plugins
from .....module_utils._base.errors import NothingChanged, RaftError
from .....module_utils._base.products import HOLDFAST
from .....module_utils._host.configuration import rendering, unit_file
from .....module_utils._host.configuration.plugins import PluginSetup
from ...._actions.controller import Values
from ...._actions.release.package import Package
from . import validation


def validate(options: Values, package: Package, auto_join: t.Any, pgp: bool) -> None:
    """Raise RaftError if a server could not run with these options.

    `auto_join` is the expression that the playbooks use for joins. `pgp` is true if a new cluster's unseal keys are
    encrypted.
    """
    variables = json.loads(options["service_environment"])
    stanzas = []
    for stanza in options["retry_join"]:
        stanzas.append({key: value for key, value in stanza.items() if value is not None})
    errors = [f"holdfast_retry_join: {error}" for error in validation.retry_join_errors(stanzas)]
    errors += [f"holdfast_environment: {error}" for error in validation.environment_errors(variables)]
    errors += [f"holdfast_node_hcl: {error}" for error in validation.hcl_errors(options["hcl"], options["settings"])]
    errors += validation.unit_errors(options["unit"], unit_file.unit_settings(options))
    if not errors:
        errors = validation.storage_errors(
            options["storage"], options["postgresql_url"], variables, [stanzas, auto_join]
        )
    if errors:
        raise NothingChanged(f"the configuration cannot be used: {'; '.join(errors)}")
    server = package.release.server if package.release else HOLDFAST.name
    error = validation.seal_or_audit_error(json.loads(options["seal"]), json.loads(options["audit"]), server)
    if error:
        raise NothingChanged(error)
    plugins = managed_plugins.parse(options["plugins"])
    if plugins:
        own_setup = PluginSetup.of(rendering.added_items(options))
        if error := validation.plugins_error(package.release, plugins, own_setup):
            raise NothingChanged(f"{managed_plugins.VARIABLE}: {error}")
    if package.release:
        error = validation.release_error(package.release, options["storage"], options["non_voter"])
        error = error or validation.node_id_error(package.release, options["node_id"] or "")
        names = [*options["settings"], *(item.name for item in hcl.parse(options["hcl"]))]
        error = error or validation.seal_plugin_error(package.release, json.loads(options["seal"]), names, plugins)
        if error:
            raise NothingChanged(error)
        return  # OpenBao and Vault need no extras.
    expressions = [str(stanza.get("auto_join") or "") for stanza in stanzas] + [str(auto_join or "")]
    missing = validation.needed_extras(expressions, options["storage"], package.extras, json.loads(options["seal"]))
    if pgp and "pgp" not in package.extras:
        missing.append("holdfast_pgp_keys needs the extra pgp")
    if missing:
        if options["archive"] == "auto":
            advice = "List them in holdfast_extras"
        else:
            advice = 'Build an archive that includes them: make dist EXTRAS="..."'
        raise RaftError(
            f"the configuration needs extras that the holdfast archive lacks: {'; '.join(missing)}. Nothing was "
            f"changed. {advice}"
        )
