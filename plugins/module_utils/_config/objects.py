# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading, comparing and writing the objects below the mounts, such as policies, roles, users and secrets."""

from __future__ import annotations

import re
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client, Response
from ansible_collections.holdfast.raft.plugins.module_utils._api.waiter import Waiter
from ansible_collections.holdfast.raft.plugins.module_utils._config import identity, mounts, values
from ansible_collections.holdfast.raft.plugins.module_utils._config.change import Change
from ansible_collections.holdfast.raft.plugins.module_utils._config.entries import SECRET_FIELDS, Entry, Fields, escaped, suggestion
from ansible_collections.holdfast.raft.plugins.module_utils._errors import ApiError, NotFound, RaftError

METHOD_NOT_ALLOWED = 405
UPGRADING = "upgrading from non-versioned"  # A KV version 2 mount responds with this for a moment after it is enabled.
NO_SUCH_PATH = re.compile(r"unsupported path|no handler for route")
# Some engines report a missing object with the status 400 or 500.
NO_SUCH_OBJECT = re.compile(r"not found|not exist|no such|unable to find|(not|n't)( been| yet)? (configured|set)|no .* configured")
PARAMETER = re.compile(r"(?m)^ +(\w+) \([^)]*\)+(?::|$)")  # A field in the help of a path, such as `token_ttl (duration (sec))`.
TYPO_SIMILARITY = 0.85
KV2_SECTIONS = ("config", "data", "metadata")


def request(waiter: Waiter, send: t.Callable[[], Response]) -> Response:
    """Send a request, repeating it while its KV mount is being upgraded."""

    def attempt() -> Response | None:
        try:
            return send()
        except ApiError as exc:
            if exc.says(UPGRADING):
                return None
            raise

    return t.cast(Response, waiter.until(attempt, lambda response: response is not None, "a KV mount to finish its upgrade"))


def read(client: Client, waiter: Waiter, path: str, query: str = "") -> Fields | None:
    """Return the fields at `path`, or None if nothing is there. Raise RaftError if the path cannot hold an object."""
    try:
        response = request(waiter, lambda: client.get(escaped(path) + query, ok=(200, 204)))
    except ApiError as exc:
        text = " ".join(exc.errors).lower()
        if exc.status == METHOD_NOT_ALLOWED:
            what = "listed" if query else "read, so it is an action and not an object; run it once yourself"
            raise RaftError(f"{path} cannot be {what}") from exc
        if NO_SUCH_PATH.search(text):
            raise RaftError(f"the server has no path {path} ({'; '.join(exc.errors)}); check its spelling") from exc
        if isinstance(exc, NotFound) or (exc.status in (400, 500) and NO_SUCH_OBJECT.search(text)):
            return None
        raise
    return response.data if response.body else None


def check(entry: Entry, table: mounts.Table) -> None:
    """Raise RaftError if an entry does not suit its mount. `table` includes the mounts that the run will enable."""
    prefix = mounts.containing(table, entry.path)
    if not prefix and entry.present and not entry.path.startswith(("sys/", "auth/token/")):
        raise RaftError(
            f"no mount that this token can see serves {entry.path}; check its spelling, or add an entry below sys/mounts or sys/auth"
        )
    version, rest = mounts.kv_version(table.get(prefix, {})), entry.path[len(prefix) :]
    if version == 2 and rest.split("/")[0] not in KV2_SECTIONS:
        raise RaftError(f"{prefix} is a KV version 2 mount, so the secret's path is {prefix}data/{rest}, with its keys in data.data")
    if version == 2 and rest.startswith("data/") and entry.present and not isinstance(entry.body.get("data"), dict):
        raise RaftError(f"{entry.path} is a KV version 2 secret, whose keys go one level deeper: write_only: {{data: {{KEY: VALUE}}}}")
    if not version and (name := next((name for name in SECRET_FIELDS if name in entry.data), "")):
        raise RaftError(f"{name} of {entry.path} is a secret that the server never returns; move it from data to write_only")


def compare(client: Client, waiter: Waiter, entry: Entry, table: mounts.Table) -> Change:
    """Read an object and compare it with its entry."""
    actual = read(client, waiter, _source(entry, table))
    if actual is not None and identity.kind_of(entry):
        return identity.compare(client, entry, actual)
    if is_secret(entry, table):
        return Change(entry, actual, _secret_differences(entry, actual, table) if actual is not None else (), secret=True)
    if actual is not None and "role_id" in entry.data and "role_id" not in actual and entry.path.startswith("auth/"):
        actual = {**actual, **(read(client, waiter, f"{entry.path}/role-id") or {})}  # AppRole returns it only there.
    if actual is not None and isinstance(actual.get("connection_details"), dict):  # A database's connection is returned one level deeper.
        actual = {**actual["connection_details"], **actual}
    return Change(entry, actual, values.differing(entry.data, actual) if actual is not None else ())


def _source(entry: Entry, table: mounts.Table) -> str:
    """Return the path that returns the fields of an entry. The settings of a transit key are returned with the key."""
    prefix = mounts.containing(table, entry.path)
    of_key = table.get(prefix, {}).get("type") == "transit" and re.fullmatch(r"keys/[^/]+/config", entry.path[len(prefix) :])
    return entry.path.removesuffix("/config") if of_key and entry.present else entry.path


def is_secret(entry: Entry, table: mounts.Table) -> bool:
    """Return whether an entry is a KV secret."""
    prefix = mounts.containing(table, entry.path)
    version = mounts.kv_version(table.get(prefix, {}))
    return version == 1 or (version == 2 and entry.path.startswith(f"{prefix}data/"))


def _secret_differences(entry: Entry, actual: Fields, table: mounts.Table) -> list[str]:
    """Return the fields of a KV secret that differ. KV stores values unchanged, so they are compared exactly."""
    if mounts.kv_version(table[mounts.containing(table, entry.path)]) == 1:
        return [name for name, value in entry.data.items() if name not in actual or actual[name] != value]
    stored, wanted = actual.get("data") or {}, entry.data.get("data") or {}
    undeclared = "data" in entry.data and set(stored) - set(entry.body["data"])
    return ["data"] if undeclared or any(key not in stored or stored[key] != value for key, value in wanted.items()) else []


def check_spelling(client: Client, entry: Entry) -> None:
    """Raise RaftError for a field that the path's help does not list, and that resembles a listed one.

    Servers ignore such a field silently. Other unlisted fields pass, because some paths accept fields that their help leaves out.
    Auth methods list all their fields, so there a write-only field, which cannot be verified afterwards, must be listed.
    """
    try:
        listed = PARAMETER.findall(str(client.get(f"{escaped(entry.path)}?help=1").body.get("help")))
    except ApiError:
        return
    for name in identity.api_fields(entry).body:
        if name not in listed and (hint := suggestion(name, listed, TYPO_SIMILARITY)):
            raise RaftError(f"{entry.path} has no field {name}{hint}")
        if listed and name not in listed and name in entry.write_only and entry.path.startswith("auth/"):
            raise RaftError(f"{entry.path} has no field {name}; check its spelling")


def write(client: Client, waiter: Waiter, entry: Entry, table: mounts.Table) -> list[str]:
    """Write all fields of an entry, because some paths reset the fields that are left out. Return the server's warnings."""
    if identity.kind_of(entry):
        identity.write(client, entry, table)
        return []
    return list(request(waiter, lambda: client.put(escaped(entry.path), entry.body)).body.get("warnings") or ())
