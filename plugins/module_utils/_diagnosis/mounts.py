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
import time
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils import _catalog, _kv
from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client
from ansible_collections.holdfast.raft.plugins.module_utils._diagnosis.evidence import DeadMount
from ansible_collections.holdfast.raft.plugins.module_utils._errors import (
    ApiError,
    Forbidden,
    NotFound,
    NotPossible,
    Sealed,
    Unreachable,
)
from ansible_collections.holdfast.raft.plugins.module_utils._host.probing import RATE_LIMITED, Probes, is_rate_limit

TABLES = (("the secrets engines", "sys/mounts", ""), ("the auth methods", "sys/auth", "auth/"))
PART_OF_THE_SERVER = ("system", "identity", "cubbyhole", "token", "agent_registry")  # with `ns_` in a namespace
UNKNOWN_PATH = "unsupported path"
JUST_REMOVED = ("route entry not found", "tainted")
QUOTAS = "sys/quotas/rate-limit"
MAX_PAUSE_S = 1.0
RATE_LIMIT_WAIT_S = 2.5  # for each mount, whose own quota may last for hours


class MountProbe:
    """The results for the mounts. `plugins` has the checksum of each working mount's external plugin, by path."""

    def __init__(self, probes: Probes) -> None:
        self.dead: list[DeadMount] = []
        self.plugins: dict[str, str] = {}
        self._probes = probes
        self._pause = 0.0

    def respect_quotas(self, leader: Client) -> None:
        """Use at most a quarter of the global rate limit, which may block this client when it is exceeded."""
        with contextlib.suppress(Forbidden):  # The policy is from an earlier release.
            for name in _read(leader, f"{QUOTAS}?list=true").get("keys") or ():
                quota = _read(leader, f"{QUOTAS}/{_kv.quoted(name)}")
                if quota and not quota["path"].strip("/"):
                    self._pause = 4 * quota["interval"] / quota["rate"]
                    return

    def read_types(self, leader: Client) -> dict[str, str]:
        """Return the type of each mount in the client's namespace, by path."""
        namespace = leader.settings.namespace or ""
        types = {}
        for subject, table, prefix in TABLES:
            with self._probes.attempt(f"{subject} of {namespace}" if namespace else subject):
                for path, mount in _read(leader, table).items():
                    if not path.endswith("/"):
                        continue
                    types[prefix + path] = str(mount["type"])
                    if mount.get("running_sha256"):
                        self.plugins[namespace + prefix + path] = mount["running_sha256"]
        return types

    def try_mounts(self, leader: Client, types: t.Mapping[str, str]) -> None:
        """Record the mounts that serve nothing."""
        with contextlib.closing(leader.bulk_connection()) as connection:
            for path, mount_type in sorted(types.items()):
                if mount_type in PART_OF_THE_SERVER or mount_type.startswith("ns_"):
                    continue
                time.sleep(min(self._pause, MAX_PAUSE_S))
                request = _kv.quoted(path) + _catalog.HELP
                with contextlib.suppress(OSError, Unreachable):  # The second request reports it.
                    response = connection.request("GET", request, None)
                    if response.status == http.HTTPStatus.OK or UNKNOWN_PATH.encode() in response.content:
                        continue
                full_path = f"{leader.settings.namespace or ''}{path}"
                error = _error(leader, request)
                if error == RATE_LIMITED:
                    self._probes.not_checked.append(f"the mount {full_path}: {error}")
                elif error:
                    self.dead.append(DeadMount(full_path, mount_type, error))
                    self.plugins.pop(full_path, None)

    def try_namespaces(self, parent: Client) -> None:
        """Try the mounts of all namespaces below that of the client."""
        parent_path = parent.settings.namespace or ""
        names: list[str] = []
        subject = f"the namespaces in {parent_path}" if parent_path else "the namespaces"
        with self._probes.attempt(subject):
            names = _read(parent, "sys/namespaces?list=true").get("keys") or []
        for name in names:
            child = Client(parent.url, dataclasses.replace(parent.settings, namespace=parent_path + name))
            if types := self.read_types(child):
                self.try_mounts(child, types)
                self.try_namespaces(child)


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
    deadline = min(leader.settings.deadline, time.monotonic() + RATE_LIMIT_WAIT_S)
    try:
        Client(leader.url, dataclasses.replace(leader.settings, deadline=deadline)).get(request)
    except (Forbidden, Sealed):
        raise
    except ApiError as exc:
        if is_rate_limit(exc):
            return RATE_LIMITED
        if exc.says(_catalog.NO_BACKEND):
            return "its plugin is not loaded"
        if not any(exc.says(text) for text in (UNKNOWN_PATH, "unsupported operation", *JUST_REMOVED)):
            return str(exc)
    return ""
