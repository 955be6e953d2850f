# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The variables whose loss weakens a server, and the comment in its configuration that names those that were set.

The configuration is rendered from one run's variables, so without this record a forgotten variable would look like a
removed one. The comment has no values, and is no part of the hash that decides on a restart.
"""

from __future__ import annotations

import typing as t

from . import plugins
from .config import MANAGED
from .config_file import ConfigFile
from .standby_reads import SETTING as STANDBY_READS

RECORD = "# Variables that were set:"


class Variable(t.NamedTuple):
    """A lasting variable. `empty` is the YAML value that removes its setting.

    `option` is the option of holdfast_node that gets its value, if there is one. With `is_shared`, a new host needs the
    variable if all members have it.
    """

    empty: str
    option: str = ""
    is_shared: bool = True


AUDIT = "holdfast_audit"
SEAL = "holdfast_seal"
OF_CERTIFICATE = {
    "holdfast_pki_api_addr": Variable('""', is_shared=False),
    "holdfast_pki_subject_alt_names": Variable("[]"),
    "holdfast_tls_cert": Variable('""', is_shared=False),
    "holdfast_tls_server_name": Variable('""'),
}
OF_SERVER = {
    "holdfast_active_zone": Variable('""'),
    AUDIT: Variable("[]", "audit"),
    "holdfast_environment": Variable("{}", "service_environment"),
    "holdfast_firewall": Variable("true"),  # Without its `false`, the playbooks open the API port for everyone.
    "holdfast_node_cluster_listen_address": Variable('""', "cluster_listen_address", is_shared=False),
    "holdfast_node_ha_storage_settings": Variable("{}", "ha_storage_settings"),
    "holdfast_node_hcl": Variable('""', "hcl"),
    "holdfast_node_listen_address": Variable('""', "listen_address", is_shared=False),
    "holdfast_node_listener_settings": Variable("{}", "listener_settings"),
    "holdfast_node_non_voter": Variable("false", "non_voter", is_shared=False),
    "holdfast_node_settings": Variable("{}", "settings"),
    "holdfast_node_storage_settings": Variable("{}", "storage_settings"),
    "holdfast_node_unit_settings": Variable("{}", "unit_settings"),
    "holdfast_plugins": Variable("[]", "plugins"),
    SEAL: Variable("{}", "seal"),
    "holdfast_zone": Variable('""'),
}
VARIABLES = {**OF_CERTIFICATE, **OF_SERVER}

# The settings that do not come from holdfast_node_settings, holdfast_node_listener_settings or the storage's settings.
OWN_SETTINGS = {
    *("audit", "seal", "plugin", "plugin_directory", "plugin_auto_register", STANDBY_READS),
    *("tls_cert_file", "tls_key_file", "tls_min_version", "tls_disable"),
    *("retry_join", "retry_join_as_non_voter"),
}


def with_record(configuration: str, names: t.Iterable[str]) -> str:
    """Return a rendered configuration with the comment that lists these variables."""
    return configuration.replace(MANAGED, f"{MANAGED}\n{RECORD} {' '.join(sorted(names)) or 'none'}", 1)


def recorded(installed: ConfigFile) -> set[str] | None:
    """Return the variables that were set when this configuration was written, or None if it does not say."""
    for line in installed.text.splitlines():
        if line.lstrip().startswith(RECORD):
            return set(line.split()) & set(VARIABLES)
    return None


def inferred(installed: ConfigFile, wanted: ConfigFile, environment: t.Collection[str]) -> set[str]:
    """Return the variables behind the settings that a configuration without a record has, and `wanted` lacks.

    `environment` has the names in the server's environment file.
    """
    if not installed.is_managed:
        return set()

    def loses_setting_in(block: str) -> bool:
        return bool(_names_in(installed, block) - _names_in(wanted, block) - OWN_SETTINGS)

    plain_items = installed.plain_items
    generated = [item for item in installed.items if item not in plain_items]
    lost_items = {item.name for item in generated} - {item.name for item in wanted.items}
    setup = plugins.PluginSetup.of(generated)
    listeners = [item for item in generated if item.name == "listener"]
    has_own_blocks = len(listeners) > 1 or len(setup.declarations) > len(setup.managed)
    is_lost = {
        AUDIT: "audit" in lost_items,
        "holdfast_environment": bool(set(environment) - {"BAO_PG_CONNECTION_URL"}),
        "holdfast_node_ha_storage_settings": loses_setting_in("ha_storage"),
        "holdfast_node_hcl": bool(plain_items),
        "holdfast_node_listener_settings": loses_setting_in("listener"),
        "holdfast_node_settings": has_own_blocks or bool(lost_items - OWN_SETTINGS),
        "holdfast_node_storage_settings": loses_setting_in("storage"),
        "holdfast_plugins": bool(setup.managed),
    }
    return {name for name in is_lost if is_lost[name]}


def _names_in(configuration: ConfigFile, block: str) -> set[str]:
    """Return the names of the settings in the first block of a type that has a label."""
    for item in configuration.items:
        if item.name == block and item.labels:
            return {setting.name for setting in item.body}
    return set()


def removal(names: t.Iterable[str], as_options: bool = False) -> str:
    """Return the YAML that removes the settings of these variables, to be quoted in an error."""
    entries = []
    for name in sorted(names):
        variable = VARIABLES[name]
        entries.append(f"`{variable.option if as_options and variable.option else name}: {variable.empty}`")
    return " and ".join(entries)
