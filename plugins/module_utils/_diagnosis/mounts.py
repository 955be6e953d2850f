# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A test that each secrets engine and auth method serves requests.

It asks each mount for the help of a path. Every token may do that, and only a loaded plugin can answer.
"""

from __future__ import annotations

import contextlib
import dataclasses
import http
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils import _catalog, _kv
from ansible_collections.holdfast.raft.plugins.module_utils._api.client import BulkConnection, Client
from ansible_collections.holdfast.raft.plugins.module_utils._diagnosis.evidence import DeadMount
from ansible_collections.holdfast.raft.plugins.module_utils._errors import (
    ApiError,
    Forbidden,
    NotFound,
    NotPossible,
    Sealed,
)
from ansible_collections.holdfast.raft.plugins.module_utils._host.probing import Probes

TABLES = (("the secrets engines", "sys/mounts", ""), ("the auth methods", "sys/auth", "auth/"))
PART_OF_THE_SERVER = ("system", "identity", "cubbyhole", "token", "agent_registry")  # with `ns_` in a namespace
UNKNOWN_PATH = "unsupported path"
JUST_REMOVED = ("route entry not found", "tainted")


def read_types(leader: Client, probes: Probes) -> dict[str, str]:
    """Return the type of each mount in the client's namespace, by path."""
    place = f" of {leader.settings.namespace}" if leader.settings.namespace else ""
    types = {}
    for subject, table, prefix in TABLES:
        with probes.attempt(subject + place):
            for path, mount in _read(leader, table).items():
                if path.endswith("/"):
                    types[prefix + path] = str(mount["type"])
    return types


def find_dead(leader: Client, types: t.Mapping[str, str]) -> t.Iterator[DeadMount]:
    """Yield the mounts that serve nothing."""
    with contextlib.closing(BulkConnection(leader.url, leader.settings)) as connection:
        for path, mount_type in sorted(types.items()):
            if mount_type in PART_OF_THE_SERVER or mount_type.startswith("ns_"):
                continue
            request = _kv.quoted(path) + _catalog.HELP
            status, body = connection.request("GET", request, None)
            if status == http.HTTPStatus.OK or UNKNOWN_PATH.encode() in body:
                continue
            if error := _error(leader, request):
                yield DeadMount(f"{leader.settings.namespace or ''}{path}", mount_type, error)


def find_dead_in_namespaces(parent: Client, probes: Probes) -> t.Iterator[DeadMount]:
    """Yield the mounts that serve nothing in all namespaces below that of the client."""
    parent_path = parent.settings.namespace or ""
    names: list[str] = []
    subject = f"the namespaces in {parent_path}" if parent_path else "the namespaces"
    with probes.attempt(subject):
        names = _read(parent, "sys/namespaces?list=true").get("keys") or []
    for name in names:
        child = Client(parent.url, dataclasses.replace(parent.settings, namespace=parent_path + name))
        types = read_types(child, probes)
        if types:
            yield from find_dead(child, types)
            yield from find_dead_in_namespaces(child, probes)


def _read(client: Client, path: str) -> t.Mapping[str, t.Any]:
    try:
        return client.get(path).data
    except NotFound:
        return {}  # It has no namespaces, or it is a version of holdfast without auth methods.
    except Sealed:
        if client.settings.namespace:
            raise NotPossible("the namespace is sealed or locked") from None
        raise


def _error(leader: Client, request: str) -> str:
    """Return why a mount does not answer a request for help, or ""."""
    try:
        leader.get(request)
    except (Forbidden, Sealed):
        raise
    except ApiError as exc:
        if exc.says(_catalog.NO_BACKEND):
            return "its plugin is not loaded"
        if not any(exc.says(text) for text in (UNKNOWN_PATH, "unsupported operation", *JUST_REMOVED)):
            return str(exc)
    return ""
