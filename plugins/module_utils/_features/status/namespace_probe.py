# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The search for OpenBao's namespaces that have their own seal."""

from __future__ import annotations

import dataclasses

from ..._base import kv, server_texts
from ..._base.errors import ApiError, Forbidden, Sealed
from ..._base.products import OPENBAO, version_numbers
from ..._cluster import namespaces
from ..._cluster.models import Node
from ..._host.probing import Probes
from ..._http.client import Client
from .evidence import Observation
from .mounts import MountProbe, in_namespace, with_short_retries


def examine(observed: Observation, leader: Node, client: Client, mounts: MountProbe, probes: Probes) -> Observation:
    """Add the seals of the namespaces that the probe of the mounts has listed."""
    if leader.product != OPENBAO.name or version_numbers(leader.version) < namespaces.FIRST_WITH_SEALS:
        return observed
    own_seals = {}
    unread = list(mounts.namespaces)
    for path in mounts.namespaces:
        with probes.attempt("the seal", of=path, kind="namespace_seal"):
            is_sealed = _is_sealed(with_short_retries(client), path)
            if is_sealed is not None:
                own_seals[path] = is_sealed
            unread.remove(path)
    # The namespaces below a sealed one cannot be listed, and are out of service anyway.
    has_all_namespaces = mounts.has_all_namespaces or any(own_seals.values())
    return dataclasses.replace(observed, own_seals=own_seals, has_all_seals=has_all_namespaces and not unread)


def _is_sealed(leader: Client, path: str) -> bool | None:
    """Return whether a namespace is sealed, or None if it has no seal of its own."""
    parent, name = namespaces.split(path)
    try:
        status = in_namespace(leader, parent).get(f"sys/namespaces/{kv.quoted(name)}/seal-status")
    except Forbidden:
        if _refuses_as_sealed(in_namespace(leader, path)):
            return True
        raise
    except ApiError as exc:
        if exc.says(*server_texts.NO_NAMESPACE_SEAL):
            return None
        raise
    return bool(status.data["sealed"])


def _refuses_as_sealed(namespace: Client) -> bool:
    """Return whether a namespace says that it is sealed, which it does to any token."""
    try:
        namespace.get("sys/mounts")
    except (Forbidden, Sealed) as exc:
        return exc.says(server_texts.NAMESPACE_SEALED)
    return False
