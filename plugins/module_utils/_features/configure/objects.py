# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading, comparing and writing the objects below the mounts, such as policies, roles, users and secrets."""

from __future__ import annotations

import dataclasses
import functools
import re
import time
import typing as t

from ..._base import kv, server_texts
from ..._base.errors import ApiError, Forbidden, NotFound, RaftError, TimedOut
from ..._base.waiter import Waiter
from ..._cluster.session import is_holdfast
from ..._http.client import Client, Response
from . import ca, identity, key_facts, mounts, path_help, secret_fields, spelling, values
from .change import Change
from .entries import POLICIES, Entry, Fields, suggestion

METHOD_NOT_ALLOWED = 405
TYPO_SIMILARITY = 0.85
KV2_SECTIONS = ("config", "data", "metadata")
HEADERS = "sys/config/auditing/request-headers/"
# Below a mount, such a path holds settings even if it cannot be read. Any other path that cannot be read is an action.
SETTINGS = re.compile(r"config(/(?!.*(rotate|generate|reset|reload|tidy)).+)?")
# The only field of settings that cannot be read. It tells a mount from an earlier one at the same path.
SENT_TO = "(mount)"
# The mount types whose names ignore case.
CASELESS = ("userpass", "approle", "token", "cert", "jwt", "oidc", "kubernetes", "identity")
NOT_IN_HOLDFAST = (
    "sys/config/cors/",
    "sys/config/ui/",
    "sys/namespaces/",
    "sys/plugins/",
    "sys/policies/password/",
    "sys/quotas/",
)
GENERATES = re.compile(r"generate(_\w*key)?")


class Unreadable(RaftError):
    """A path that supports no read."""


def request(waiter: Waiter, send: t.Callable[[], Response]) -> Response:
    """Send a request, repeating it while its KV mount is being upgraded."""
    try:
        return kv.retry(send, waiter.left())
    except ApiError as exc:
        if kv.is_upgrading(exc):
            raise TimedOut(
                f"timed out after {waiter.timeout:g} s waiting for a KV mount to finish its upgrade"
            ) from exc
        raise


def read(client: Client, waiter: Waiter, path: str, query: str = "") -> Fields | None:
    """Return the fields at `path`, or None if nothing is there. Raise RaftError if the path cannot hold an object."""
    try:
        response = request(waiter, lambda: client.get(kv.quoted(path) + query, ok=(200, 204)))
    except ApiError as exc:
        text = " ".join(exc.errors).lower()
        if exc.status == METHOD_NOT_ALLOWED:
            what = "listed" if query else "read, so it is an action and not an object; run it once yourself"
            raise Unreadable(f"{path} cannot be {what}") from exc
        if exc.says(*server_texts.NO_SUCH_PATH):
            if f"{path}/".startswith(NOT_IN_HOLDFAST) and is_holdfast(client):
                raise RaftError(
                    f"holdfast does not support {path}; the same playbooks can deploy OpenBao, which has it"
                ) from exc
            raise RaftError(f"the server has no path {path} ({'; '.join(exc.errors)}); check its spelling") from exc
        if isinstance(exc, NotFound) or (exc.status in (400, 500) and server_texts.NO_SUCH_OBJECT.search(text)):
            return None
        raise
    return response.data if response.body else None


def check(entry: Entry, table: mounts.Table) -> None:
    """Raise RaftError if an entry does not suit its mount. `table` includes the mounts that the run will enable."""
    prefix = mounts.containing(table, entry.path)
    if not prefix and entry.present and not entry.path.startswith(("sys/", "auth/token/")):
        raise RaftError(
            f"no mount that this token can see serves {entry.path}; check its spelling, or add an entry below "
            "sys/mounts or sys/auth"
        )
    if ca.mount_of(entry, table):
        ca.check(entry, prefix)
    version = kv.version(table.get(prefix, {}))
    rest = entry.path[len(prefix) :]
    if version == 2 and rest.split("/")[0] not in KV2_SECTIONS:
        raise RaftError(
            f"{prefix} is a KV version 2 mount, so the secret's path is {prefix}data/{rest}, with its keys in data.data"
        )
    if version == 2 and rest.startswith("data/") and entry.present and not isinstance(entry.body.get("data"), dict):
        raise RaftError(
            f"{entry.path} is a KV version 2 secret, whose keys go one level deeper: create_only: {{data: {{KEY: "
            "VALUE}}"
        )
    if entry.create_only and table.get(prefix, {}).get("type") == "approle" and rest.count("/") > 1:
        raise RaftError(f"{entry.path} exists as soon as its role does; move create_only to the entry of the role")
    never_returned = [name for name in secret_fields.NEVER_RETURNED if name in entry.data]
    if never_returned and not version:
        name = never_returned[0]
        raise RaftError(
            f"{name} of {entry.path} is a secret that the server never returns; move it from data to write_only"
        )


def compare(client: Client, waiter: Waiter, entry: Entry, table: mounts.Table) -> Change:
    """Read an object and compare it with its entry."""
    return with_hidden_fields(_compare(client, waiter, entry, table), table)


def _compare(client: Client, waiter: Waiter, entry: Entry, table: mounts.Table) -> Change:
    if ca.mount_of(entry, table):
        return ca.compare(functools.partial(read, client, waiter), entry, table)
    try:
        actual = read(client, waiter, source_of(entry, table))
    except Forbidden:
        if not metadata_path(entry, table):
            raise
        return Change(entry, _current_version(client, waiter, metadata_path(entry, table)), secret=True)
    except Unreadable:
        prefix = mounts.containing(table, entry.path)
        if not (entry.present and prefix and SETTINGS.fullmatch(entry.path[len(prefix) :])):
            raise
        return Change(
            dataclasses.replace(entry, data={**entry.data, SENT_TO: prefix}),
            {SENT_TO: table[prefix].get("accessor")},
            [*entry.data, SENT_TO],
            secret=True,
        )
    if actual is not None and entry.path.startswith(HEADERS):  # Its fields are returned below its name.
        actual = next(iter(actual.values()))
    if actual is not None and identity.kind_of(entry):
        return identity.compare(client, entry, actual, table)
    if is_secret(entry, table):
        differing = _secret_differences(entry, actual, table) if actual is not None else ()
        return Change(entry, actual, differing, secret=True)
    if actual is None:
        return Change(entry, None)
    if "role_id" in entry.data and "role_id" not in actual and entry.path.startswith("auth/"):
        role_id_fields = read(client, waiter, f"{entry.path}/role-id") or {}  # AppRole returns it only there.
        actual = {**actual, **role_id_fields}
    # A database's connection and the URL of a CRL are returned one level deeper.
    for name in ("connection_details", "cdp"):
        if isinstance(actual.get(name), dict):
            actual = {**actual[name], **actual}
    if _names_stored_issuer(client, waiter, entry, actual, table):
        actual = {**actual, "issuer_ref": entry.data["issuer_ref"]}
    fixed: Fields = {}
    if "public_key" in actual and generates_key(entry, table):
        fixed = key_facts.of_ssh_key(entry.data, actual["public_key"])
    # A field such as username repeats the end of the path, and the server does not return it.
    differing = values.differing(entry.data, actual)
    differing = [name for name in differing if name in actual or not spelling.is_own_name(name, entry)]
    return Change(entry, actual, differing, fixed=fixed)


def with_hidden_fields(change: Change, table: mounts.Table) -> Change:
    """Return a comparison that hides the fields which are secret in its kind of object, whatever their names."""
    entry = change.entry
    route = mounts.route_of(table, entry.path, secret_fields.ROUTES)
    fields = entry.data if entry.present else change.actual or {}
    names = [name for name, value in fields.items() if secret_fields.is_secret(name, value, route)]
    if identity.has_role_ids(change, table):
        names.append(identity.ALIASES)
    return dataclasses.replace(change, hidden=names)


def _names_stored_issuer(client: Client, waiter: Waiter, entry: Entry, actual: Fields, table: mounts.Table) -> bool:
    """Return whether an entry gives the name of the issuer whose ID is stored, as an exported role does."""
    name = entry.data.get("issuer_ref")
    stored = str(actual.get("issuer_ref"))
    if not name or name == stored or not values.UUID.fullmatch(stored):
        return False
    try:
        issuers = ca.issuers(functools.partial(read, client, waiter), mounts.containing(table, entry.path))
    except RaftError:
        return False
    return bool(issuers.get(stored, {}).get("issuer_name") == name)


def source_of(entry: Entry, table: mounts.Table) -> str:
    """Return the path that returns the fields of an entry. The settings of a transit key are returned with the key."""
    prefix = mounts.containing(table, entry.path)
    is_transit = table.get(prefix, {}).get("type") == "transit"
    if is_transit and entry.present and re.fullmatch(r"keys/[^/]+/config", entry.path[len(prefix) :]):
        return entry.path.removesuffix("/config")
    return entry.path


def metadata_path(entry: Entry, table: mounts.Table) -> str:
    """Return the path of the metadata of a KV secret of which only the existence counts, or else "".

    A token then needs no permission to read its values.
    """
    prefix = mounts.containing(table, entry.path)
    if entry.data or kv.version(table.get(prefix, {})) != 2 or not entry.path.startswith(f"{prefix}data/"):
        return ""
    return f"{prefix}metadata/{entry.path.removeprefix(f'{prefix}data/')}"


def _current_version(client: Client, waiter: Waiter, path: str) -> Fields | None:
    """Return a KV secret without its values, or None if it does not exist. `path` is that of its metadata."""
    metadata = read(client, waiter, path) or {}
    number = metadata.get("current_version")
    version = (metadata.get("versions") or {}).get(str(number))
    if not version or version.get("destroyed") or kv.is_due(kv.deletion_time(version), time.time()):
        return None
    return {"metadata": {"version": number}}


def canonical_path(path: str, table: mounts.Table) -> str:
    """Return the spelling that all paths of one object share."""
    prefix = mounts.containing(table, path)
    if path.startswith(f"{POLICIES}/") or table.get(prefix, {}).get("type") in CASELESS:
        return prefix + path[len(prefix) :].lower()
    return path


def is_secret(entry: Entry, table: mounts.Table) -> bool:
    """Return whether an entry is a KV secret."""
    prefix = mounts.containing(table, entry.path)
    version = kv.version(table.get(prefix, {}))
    return version == 1 or (version == 2 and entry.path.startswith(f"{prefix}data/"))


def generates_key(entry: Entry, table: mounts.Table) -> bool:
    """Return whether every write of an entry generates a new key."""
    prefix = mounts.containing(table, entry.path)
    body = entry.body
    if ca.mount_of(entry, table):
        return True
    is_ssh_ca = table.get(prefix, {}).get("type") == "ssh" and entry.path == f"{prefix}config/ca"
    if is_ssh_ca and "generate_signing_key" not in body:
        return not body.get("private_key")
    if is_secret(entry, table):
        return False
    switches = [name for name in body if GENERATES.fullmatch(str(name))]
    return any(values.same(name, body[name], True) for name in switches)


def _secret_differences(entry: Entry, actual: Fields, table: mounts.Table) -> list[str]:
    """Return the fields of a KV secret that differ. KV stores values unchanged, so they are compared exactly."""
    if kv.version(table[mounts.containing(table, entry.path)]) == 1:
        return [name for name, value in entry.data.items() if name not in actual or actual[name] != value]
    stored = actual.get("data") or {}
    wanted = entry.data.get("data") or {}
    undeclared = "data" in entry.data and set(stored) - set(entry.body["data"])
    if undeclared:
        return ["data"]
    for key, value in wanted.items():
        if key not in stored or stored[key] != value:
            return ["data"]
    return []


def misstored_keys(client: Client, waiter: Waiter, written: Entry, table: mounts.Table) -> list[str]:
    """Return the keys that a KV secret has not stored as they were just sent, if the token may read it.

    In version 1, OpenBao 2.7.4 replaces the value of the key `path` with the secret's name.
    """
    try:
        stored = read(client, waiter, written.path) or {}
    except Forbidden:
        return []
    sent = written.body
    if kv.version(table[mounts.containing(table, written.path)]) == 2:
        sent = sent["data"]
        stored = stored.get("data") or {}
    return [key for key, value in sent.items() if key not in stored or stored[key] != value]


def listed_fields(client: Client, path: str) -> list[str]:
    """Return the fields that the help of a path lists, or none if it has no help."""
    return list(path_help.read(client, path).types)


def check_spelling(client: Client, entry: Entry) -> None:
    """Raise RaftError for a field that the path's help does not list, and that resembles a listed one.

    Servers ignore such a field silently. Other unlisted fields pass, because some paths accept fields that their help
    leaves out. Auth methods list all their fields, so there a write-only field, which cannot be verified afterwards,
    must be listed.
    """
    listed = listed_fields(client, entry.path)
    for name in identity.api_fields(entry).body:
        if name in listed:
            continue
        if hint := suggestion(name, listed, TYPO_SIMILARITY):
            raise RaftError(f"{entry.path} has no field {name}{hint}")
        if listed and name in entry.uncompared and entry.path.startswith("auth/"):
            raise RaftError(f"{entry.path} has no field {name}; check its spelling")
