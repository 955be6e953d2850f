# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Detection of the product that this collection has installed on a host."""

from __future__ import annotations

import json
import re
import typing as t

from .._base.errors import Refused
from .._base.products import HOLDFAST, KINDS, Product
from .config import MANAGED, OWNER, InstancePaths, Options, named
from .facts import text_of


def installed_product(options: Options) -> Product:
    """Return the product that is installed on this host for the cluster, or holdfast if there is none.

    It is read from the configuration files, because the inventory may no longer specify it.
    """
    for kind, cluster, _paths in _managed_servers(options):
        if cluster == options["cluster_name"]:
            return kind
    return HOLDFAST


def check_kind(options: Options, wanted: Product) -> None:
    """Raise Refused if a server of another product has the same cluster name or configuration directory.

    One product cannot read another's data.
    """
    wanted_paths = InstancePaths.of(named(options, wanted), wanted)
    for kind, cluster, paths in _managed_servers(options):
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


def _managed_servers(options: Options) -> t.Iterator[tuple[Product, str, InstancePaths]]:
    """Yield the product, cluster name and paths of each server that holdfast_node installed as this instance."""
    for kind in KINDS.values():
        paths = InstancePaths.of(named(options, kind), kind)
        text = text_of(paths.configuration)
        if text.startswith(MANAGED):
            yield kind, cluster_of(text), paths


def setting(configuration: str, name: str) -> str:
    """Return a string setting from a configuration that holdfast_node wrote, or "" if it is missing."""
    match = re.search(rf'^\s*{name} = ("(?:[^"\\]|\\.)*")', configuration, re.MULTILINE)
    return t.cast(str, json.loads(match.group(1))) if match else ""


def cluster_of(configuration: str) -> str:
    """Return the name of the cluster for which holdfast_node wrote a configuration, or ""."""
    return setting(configuration, OWNER) or setting(configuration, "cluster_name")


def product_of_service(options: Options) -> Product:
    """Return the product like `installed_product`, even if its configuration was edited or deleted."""
    product = installed_product(options)
    for kind in (product, *KINDS.values()):
        paths = InstancePaths.of(named(options, kind), kind)
        service = text_of(paths.unit_file) + _last_command(paths)
        cluster = cluster_of(text_of(paths.configuration))
        if cluster == options["cluster_name"] or (not cluster and f"-config={paths.configuration}" in service):
            return kind
    return product


def _last_command(paths: InstancePaths) -> str:
    """Return the arguments with which the supervisor last started a server, or ""."""
    try:
        return " ".join(json.loads(text_of(f"{paths.run}/last.json")))
    except (ValueError, TypeError):
        return ""
