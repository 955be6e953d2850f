# SPDX-License-Identifier: GPL-3.0-or-later
"""The features of a team's cluster: its first inventory, and the objects that the team creates through the API."""

from __future__ import annotations

import contextlib
import pathlib

from framework import login, sequence_settings
from framework.ldap_directory import ldap_directory
from framework.processes import FAST
from framework.sequence_access import PLUGIN_MOUNT, USER, Access
from framework.sequence_controller import Variables
from framework.sequence_products import OLD_PLUGIN, Product, ldap_plugin
from framework.sequence_teams import Team

NAMESPACES = {"outer/": False, "outer/inner/": False, "outer/sealed/": True}  # Whether each has its own seal.


def first_variables(product: Product, team: Team, home: pathlib.Path) -> Variables:
    variables = {
        **product.software(team.starts_older),
        "holdfast_secret_shares": 3,
        "holdfast_secret_threshold": 2,
        "holdfast_node_settings": {"ui": True},
    }
    if not product.is_holdfast:
        variables["holdfast_node_storage_settings"] = FAST
    if "settings" in team.features:
        variables.update(sequence_settings.own_settings())
    if "audit" in team.features:
        variables["holdfast_audit"] = sequence_settings.audit_devices(home, product.is_holdfast)
    if "plugin" in team.features and not team.starts_older:
        variables["holdfast_plugins"] = ldap_plugin(OLD_PLUGIN)
    return variables


def set_up(product: Product, access: Access, stack: contextlib.ExitStack) -> None:
    """Create the namespaces, the LDAP mounts, the oracle's data and the credentials. `stack` stops the directory."""
    team = access.team
    oracle = access.servers.oracle
    leader = access.servers.leader()
    namespaces = NAMESPACES if "namespaces" in team.features else {}
    for path, has_seal in namespaces.items():
        oracle.add_namespace(leader, path, has_seal)
    if "audit" in team.features and team.entry == "roles" and product.name == "vault":  # It cannot declare a device.
        leader.call("sys/audit/file", **access.controller.variables["holdfast_audit"][0])

    ldap_settings = {}
    plugin_namespaces = []
    if "plugin" in team.features:
        ldap_settings = stack.enter_context(ldap_directory(access.controller.state / "ldap", USER, login.PASSWORD))
        plugin_namespaces = ["", *list(namespaces)[1:]]
    for namespace in plugin_namespaces:
        leader.call(f"{namespace}sys/auth/{PLUGIN_MOUNT}", type="ldap")
        leader.call(f"{namespace}auth/{PLUGIN_MOUNT}/config", **ldap_settings)
        oracle.logins[f"{namespace}auth/{PLUGIN_MOUNT}/login/{USER}"] = login.PASSWORD
    oracle.advance(access.servers.apis())
    access.set_up(ldap_settings, plugin_namespaces)
