# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The check that a server with data keeps its node ID. With another one, it is no member of its own cluster."""

from __future__ import annotations

import typing as t

from ..._base.address import endpoint
from ..._base.errors import NothingChanged
from .. import facts
from ..configuration import config, rendering, unit_file
from ..configuration.config_file import ConfigFile
from ..configuration.settings import Settings, read_environment
from .instance import Instance


class Stored(t.NamedTuple):
    """The facts in a server's data. Only holdfast stores its `node_id`. `addresses` are those of the members."""

    node_id: str
    addresses: t.Mapping[str, str]


def check(instance: Instance, read_stored: t.Callable[[str], Stored], waits: bool) -> None:
    """Raise Refused if the server has data of another node ID. Only warn if the change `waits` for a restart."""
    options = instance.options
    paths = instance.paths
    configuration = instance.installed_configuration()
    configured_id = _effective_id(instance, configuration, read_environment([paths.environment]))
    wanted_configuration = ConfigFile(rendering.configuration(options, paths, []))
    wanted_id = _effective_id(instance, wanted_configuration, unit_file.variables(options))
    if instance.only_inspects or not wanted_id or configured_id == wanted_id or not facts.has_state(paths.data):
        return
    address = configuration.address("cluster_addr") or config.Addresses.of(options).cluster
    own_id = real_id(read_stored(paths.data), configured_id, address)
    if own_id in ("", wanted_id):
        return
    error = (
        f"this server has the data of the member {own_id}, and the inventory calls it {wanted_id}. The identity of a "
        f"server never changes: set holdfast_node_id={own_id} for it"
    )
    if not waits:
        raise NothingChanged(error)
    instance.module.warn(error)


def real_id(stored: Stored, configured_id: str, cluster_addr: str) -> str:
    """Return the node ID to which a server's data belongs, or "" if that is unknown.

    The configuration may be lost. Up to 0.6.0, the playbook build could also give it a wrong ID.
    """
    if stored.node_id:
        return stored.node_id
    if configured_id not in stored.addresses:
        for node_id, address in stored.addresses.items():
            if endpoint(address) == endpoint(cluster_addr):
                return node_id
    return configured_id


def _effective_id(instance: Instance, configuration: ConfigFile, environment: t.Mapping[str, str]) -> str:
    settings = Settings(instance.kind.program, files=(), environment=environment, items=configuration.items, errors=())
    return settings.raft("node_id")
