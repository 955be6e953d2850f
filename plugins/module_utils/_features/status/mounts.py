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

from ..._base import kv, server_texts
from ..._base.errors import ApiError, Forbidden, NotFound, NotPossible, RaftError, Sealed, Unreachable
from ..._cluster import namespaces, plugin_catalog
from ..._cluster.lists import IncompleteList, Lists
from ..._host.probing import RATE_LIMITED, Check, Probes, is_rate_limit
from ..._http.client import Client
from .evidence import DeadMount

TABLES = (("the secrets engines", "sys/mounts", ""), ("the auth methods", "sys/auth", "auth/"))
PART_OF_THE_SERVER = ("system", "identity", "cubbyhole", "token", "agent_registry")  # with `ns_` in a namespace
QUOTAS = "sys/quotas/rate-limit"
SEALED = "the namespace is sealed or locked"
MAX_PAUSE_S = 1.0
RATE_LIMIT_WAIT_S = 2.5  # for each mount, whose own quota may last for hours
# `all` sends a request to every mount, and `tables` only to those of external plugins. `root_tables` is like `tables`,
# but stays in the root namespace.
Scope = t.Literal["all", "tables", "root_tables"]


class MountProbe:
    """The results for the mounts at the leader.

    - `plugins`: the checksum of each working mount's external plugin, by path.
    - `serving`: the type of each working mount, by namespace and path.
    - `namespaces`: the path of each namespace that was listed. `has_all_namespaces`: there are no others.
    - `pause`: the seconds between two requests.
    """

    def __init__(self, probes: Probes, scope: Scope = "all") -> None:
        self.scope = scope
        self.dead: list[DeadMount] = []
        self.plugins: dict[str, str] = {}
        self.serving: dict[str, dict[str, str]] = {}
        self.namespaces: list[str] = []
        self.has_all_namespaces = True
        self.pause = 0.0
        self._probes = probes
        self._lists: Lists | None = None

    def is_complete(self, client: Client, path: str, names: t.Sized) -> bool:
        """Return whether the client has got all names in a folder. If not, record that as a failed probe."""
        namespace = client.settings.namespace or ""
        self._lists = self._lists or Lists(in_namespace(client, ""))
        try:
            self._lists.check(path, names, namespace)
        except IncompleteList as exc:
            self._probes.failed.append(Check("the token's view", str(exc)))
            return False
        return True

    def respect_quotas(self, leader: Client) -> None:
        """Use at most a quarter of the global rate limit, which may block this client when it is exceeded."""
        with contextlib.suppress(Forbidden):  # The token may not read quotas.
            for name in _read(leader, f"{QUOTAS}?list=true").get("keys") or ():
                quota = _read(leader, f"{QUOTAS}/{kv.quoted(name)}")
                if quota and not quota["path"].strip("/"):
                    self.pause = min(4 * quota["interval"] / quota["rate"], MAX_PAUSE_S)
                    return

    def read_types(self, leader: Client) -> dict[str, str]:
        """Return the type of each mount in the client's namespace, by path."""
        namespace = leader.settings.namespace or ""
        types = {}
        for subject, table, prefix in TABLES:
            with self._probes.attempt(subject, of=namespace):
                for path, mount in _read(leader, table).items():
                    if not path.endswith("/"):
                        continue
                    types[prefix + path] = str(mount["type"])
                    if mount.get("running_sha256"):
                        self.plugins[namespace + prefix + path] = mount["running_sha256"]
        return types

    def try_mounts(self, leader: Client, types: t.Mapping[str, str]) -> None:
        """Record the mounts that serve nothing."""
        namespace = leader.settings.namespace or ""
        serving = dict(types)
        tried = {path: types[path] for path in types if self.scope == "all" or namespace + path in self.plugins}
        for path in suspects(leader, tried, self.pause):
            error = _error(leader, help_request(path))
            if not error:
                continue
            del serving[path]
            if error == RATE_LIMITED:
                self._probes.not_checked.append(Check(f"the mount {namespace}{path}", error))
            else:
                self.dead.append(DeadMount(namespace + path, types[path], error))
                self.plugins.pop(namespace + path, None)
        if types:
            self.serving[namespace] = serving

    def try_namespaces(self, leader: Client) -> None:
        """Try the mounts of all namespaces below the root."""
        tree = namespaces.walk(lambda folder: self._children(leader, folder[: -len(namespaces.FOLDER)]))
        self.namespaces = tree.paths
        if tree.sealed or tree.denied:
            self.has_all_namespaces = False
        for path in tree.sealed:
            self._probes.not_checked.append(Check("the mounts", SEALED, of=path))
        for path in tree.serving[1:]:
            client = in_namespace(leader, path)
            self.try_mounts(client, self.read_types(client))
        for path, error in tree.denied.items():
            with self._listing(path):
                raise error

    def _listing(self, namespace: str) -> t.ContextManager[None]:
        if namespace:
            return self._probes.attempt(f"the namespaces in {namespace}")
        return self._probes.attempt("the namespaces", kind="namespace_seal")

    def _children(self, leader: Client, namespace: str) -> list[str]:
        """List the namespaces in one. An error that the walk has no rule for is recorded, and hides only those."""
        client = in_namespace(leader, namespace)
        try:
            listing = client.get("sys/namespaces?list=true", ok=(200, 404)).data
        except (Forbidden, Sealed):
            raise
        except RaftError:
            self.has_all_namespaces = False
            with self._listing(namespace):
                raise
            return []
        names = list(listing.get("keys") or ())
        lacks_namespaces = bool(listing.get("errors"))  # An empty list is a 404 without a message.
        if not lacks_namespaces and not self.is_complete(client, "sys/namespaces", names):
            self.has_all_namespaces = False
        return names


def in_namespace(client: Client, namespace: str) -> Client:
    return Client(client.url, dataclasses.replace(client.settings, namespace=namespace))


def with_short_retries(client: Client) -> Client:
    """Return a client that waits only briefly for a rate limit."""
    deadline = min(client.settings.deadline, time.monotonic() + RATE_LIMIT_WAIT_S)
    return Client(client.url, dataclasses.replace(client.settings, deadline=deadline))


def help_request(path: str) -> str:
    return kv.quoted(path) + plugin_catalog.HELP


def suspects(server: Client, types: t.Mapping[str, str], pause: float) -> t.Iterator[str]:
    """Send one quick request to each mount, and yield the paths of those whose plugin does not respond to it."""
    with contextlib.closing(server.bulk_connection()) as connection:
        for path, mount_type in sorted(types.items()):
            if mount_type in PART_OF_THE_SERVER or mount_type.startswith("ns_"):
                continue
            time.sleep(pause)
            with contextlib.suppress(OSError, Unreachable):  # The caller's request reports it.
                response = connection.request("GET", help_request(path), None)
                if response.status == http.HTTPStatus.OK or server_texts.UNSUPPORTED_PATH.encode() in response.content:
                    continue
            yield path


def _read(client: Client, path: str, ok: t.Sequence[int] = (200,)) -> t.Mapping[str, t.Any]:
    try:
        return client.get(path, ok).data
    except NotFound:
        return {}  # It lacks the feature, as a version of holdfast without auth methods does.
    except Sealed:
        if client.settings.namespace:
            raise NotPossible(SEALED) from None
        raise


def _error(leader: Client, request: str) -> str:
    """Return why a mount does not answer a request for help, or ""."""
    try:
        with_short_retries(leader).get(request)
    except (Forbidden, Sealed):
        raise
    except ApiError as exc:
        if is_rate_limit(exc):
            return RATE_LIMITED
        if exc.says(server_texts.PLUGIN_NOT_LOADED):
            return "its plugin is not loaded"
        if not exc.says(*server_texts.FROM_LOADED_PLUGIN, *server_texts.MOUNT_JUST_REMOVED):
            return str(exc)
    return ""
