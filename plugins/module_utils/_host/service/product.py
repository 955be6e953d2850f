# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Detection of the product that this collection has installed on a host."""

from __future__ import annotations

import json
import os
import typing as t

from ..._base.errors import Refused
from ..._base.products import HOLDFAST, KINDS, Product
from ..checks.conflicts import is_managed_unit
from ..configuration.config import InstancePaths, Options, named
from ..configuration.config_file import ConfigFile
from ..facts import text_of


def installed_product(options: Options) -> Product:
    """Return the product that is installed on this host for the cluster, or holdfast if there is none.

    It is read from the configuration files, because the inventory may no longer specify it.
    """
    for kind, configuration, _paths in _managed_servers(options):
        if configuration.cluster == options["cluster_name"]:
            return kind
    return HOLDFAST


def check_kind(options: Options, wanted: Product) -> None:
    """Raise Refused if a server of another product has the same cluster name or configuration directory.

    One product cannot read another's data.
    """
    wanted_paths = InstancePaths.of(named(options, wanted), wanted)
    for kind, configuration, paths in _managed_servers(options):
        cluster = configuration.cluster
        if configuration.error and not cluster and not os.path.exists(wanted_paths.configuration):
            raise Refused(
                f"this host has a server of {kind.name} whose cluster is unknown ({paths.configuration}: "
                f"{configuration.error}). Repair or remove it before you add one of {wanted.name}. Nothing was changed"
            )
        if kind != wanted and (cluster == options["cluster_name"] or paths.config == wanted_paths.config):
            if kind == HOLDFAST:
                advice = "leave out holdfast_release"
            else:
                advice = f"set holdfast_release to a release of {kind.name}"
            raise Refused(
                f"this host has a server of {kind.name} in the cluster {cluster} ({paths.configuration}), and one of "
                f"{wanted.name} cannot read its data: {advice}, or remove that cluster first, with the playbook clean. "
                "Nothing was changed"
            )


def _managed_servers(options: Options) -> t.Iterator[tuple[Product, ConfigFile, InstancePaths]]:
    """Yield the product, configuration and paths of each server that holdfast_node installed as this instance."""
    for kind in KINDS.values():
        paths = InstancePaths.of(named(options, kind), kind)
        configuration = ConfigFile(text_of(paths.configuration))
        unit = text_of(paths.unit_file)
        service = unit if is_managed_unit(unit) else _last_command(paths)
        if configuration.is_managed or (configuration.text and f"-config={paths.configuration}" in service):
            yield kind, configuration, paths


def product_of_service(options: Options) -> Product:
    """Return the product like `installed_product`, even if its configuration was edited or deleted."""
    product = installed_product(options)
    for kind in (product, *KINDS.values()):
        paths = InstancePaths.of(named(options, kind), kind)
        service = text_of(paths.unit_file) + _last_command(paths)
        cluster = ConfigFile(text_of(paths.configuration)).cluster
        if cluster == options["cluster_name"] or (not cluster and f"-config={paths.configuration}" in service):
            return kind
    return product


def _last_command(paths: InstancePaths) -> str:
    """Return the arguments with which the supervisor last started a server, or ""."""
    try:
        return " ".join(json.loads(text_of(f"{paths.run}/last.json")))
    except (ValueError, TypeError):
        return ""
