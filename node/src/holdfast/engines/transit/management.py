# SPDX-License-Identifier: Apache-2.0
"""The paths that create, read, change, export and delete transit keys."""

from __future__ import annotations

import asyncio
import base64
import re
from collections.abc import Callable, Iterable, Mapping
from datetime import datetime
from typing import Any

from holdfast import decoding
from holdfast.engines import asymmetric
from holdfast.engines.key_engine import KeyEngine, list_route
from holdfast.engines.transit import keys, versions
from holdfast.engines.transit.keys import ARCHIVE_PREFIX, POLICY_PREFIX, SETTINGS, Key
from holdfast.engines.transit.versions import Version
from holdfast.eventloop.time_slice import TimeSlicer, run_in_slices
from holdfast.framework.records import Record, encode, load
from holdfast.framework.routes import DELETE, NAME, READ, UPDATE, MountRequest, MountRoute
from holdfast.logical import fields, stepwise
from holdfast.logical.path_spec import MAX_STRING_CHARS, Parameter
from holdfast.logical.response import ApiError, Response
from holdfast.storage import types
from holdfast.storage.types import ABSENT, EntryTooLarge, PreconditionFailed

_NOT_FOUND = "encryption key not found"
_MAX_VERSIONS = 100_000
_MAX_BACKUP_CHARS = 1 << 30  # A key's size depends on the storage, so only the listener's limits apply.
_CHUNK_CHARS = 262_144
_MIN_BYTES_PER_VALUE = 6  # Denser JSON is no key, and could take far more memory than the request.
_TRIM = "remove old versions with keys/{name}/trim"


async def find(engine: KeyEngine, name: str) -> Key | None:
    """Return a key for its use, or None."""
    return await engine.cached(POLICY_PREFIX + name, Key)


async def existing(engine: KeyEngine, name: str) -> Key:
    """Return a key for its use. Raises ApiError 400 if there is none."""
    key = await find(engine, name)
    if key is None:
        raise ApiError(400, _NOT_FOUND)
    return key


async def generated(request: MountRequest) -> Key:
    """Return the key that a request asks for. It is not stored yet."""
    kind = keys.requested_type(request.data)
    first_version = await versions.generate(kind, request.sender.gone)
    key = Key.new(request.params["name"], kind, {1: first_version})
    key.configure(request.data)
    return key


async def add(engine: KeyEngine, key: Key) -> bool:
    """Store a new key, and return False if its name has been taken in the meantime."""
    try:
        await engine.view.transaction({POLICY_PREFIX + key.record["name"]: ABSENT}, key.entries(key.record["name"]))
    except PreconditionFailed:
        return False
    return True


async def _with_archive(engine: KeyEngine, name: str) -> tuple[Key, types.Version]:
    while True:
        record, version = await load(engine.view, POLICY_PREFIX + name)
        archive, _ = await load(engine.view, ARCHIVE_PREFIX + name)
        if record is None:
            raise ApiError(400, _NOT_FOUND)
        if version == await engine.view.version(POLICY_PREFIX + name):
            return Key(record, archive), version


async def _change(engine: KeyEngine, name: str, change: Callable[[Key], None]) -> Key:
    async def attempt() -> Key:
        key, version = await _with_archive(engine, name)
        change(key)
        try:
            await engine.view.transaction({POLICY_PREFIX + name: version}, key.entries(name))
        except EntryTooLarge as error:
            raise EntryTooLarge(f"{error}; {_TRIM.format(name=name)}, or raise max_entry_size") from None
        return key

    return await engine.exclusively(attempt)


async def rotate(engine: KeyEngine, name: str) -> Key:
    """Add a version to a key."""
    kind = (await existing(engine, name)).kind
    version = await versions.generate(kind)

    def add_version(key: Key) -> None:
        if len(key.versions) + 1 >= _MAX_VERSIONS:  # The archive also has a version 0.
            raise EntryTooLarge(f"a key must have fewer than {_MAX_VERSIONS} versions; {_TRIM.format(name=name)}")
        key.add(kind, version)

    return await _change(engine, name, add_version)


async def _by_number(key_versions: Iterable[Version], show: Callable[[Version], object]) -> Record:
    by_number = {}
    with TimeSlicer() as rest:
        for version in key_versions:
            by_number[str(version.number)] = show(version)
            await rest()
    return by_number


async def _key_response(key: Key, *warnings: str) -> Response:
    body = key.describe()
    body["keys"] = await _by_number(key.usable, Version.describe)
    return Response(body, warnings=list(warnings) or None)


async def _read(engine: KeyEngine, request: MountRequest) -> Response | None:
    key = await find(engine, request.params["name"])
    return await _key_response(key) if key else None


async def _create(engine: KeyEngine, request: MountRequest) -> Response:
    name = request.params["name"]
    keys.requested_type(request.data)
    if not await find(engine, name):
        key = await generated(request)
        if await add(engine, key):
            return await _key_response(key)
    return await _key_response(await existing(engine, name), f"key {name} already existed")


async def _delete(engine: KeyEngine, request: MountRequest) -> None:
    name = request.params["name"]

    async def attempt() -> None:
        key, version = await _with_archive(engine, name)
        if not key.record.get("deletion_allowed"):
            raise ApiError(400, f"deletion is not allowed for this key; set deletion_allowed in keys/{name}/config")
        await engine.delete({POLICY_PREFIX + name: version}, POLICY_PREFIX + name, ARCHIVE_PREFIX + name)

    await engine.exclusively(attempt)


async def _rotate(engine: KeyEngine, request: MountRequest) -> Response:
    return await _key_response(await rotate(engine, request.params["name"]))


async def _configure(engine: KeyEngine, request: MountRequest) -> Response:
    changed = await _change(engine, request.params["name"], lambda key: key.configure(request.data))
    return await _key_response(changed)


async def _trim(engine: KeyEngine, request: MountRequest) -> Response:
    first = fields.natural(request.data, "min_available_version")
    trimmed = await _change(engine, request.params["name"], lambda key: key.trim(first))
    return await _key_response(trimmed)


async def _export(engine: KeyEngine, request: MountRequest) -> Response | None:
    key = await find(engine, request.params["name"])
    use = request.params["use"]
    requested_version = request.params.get("version")
    if key is None:
        return None
    uses = {
        "encryption-key": key.kind.encrypts,
        "signing-key": key.kind.signs,
        "public-key": key.kind.signs,
        "hmac-key": True,
    }
    if not uses.get(use):
        choices = ", ".join(name for name in uses if uses[name])
        raise ApiError(400, f"invalid export type: this key has {choices}")
    if use != "public-key" and not key.record.get("exportable"):
        raise ApiError(400, "private key material is not exportable")
    if fields.string(request.data, "format"):
        raise ApiError(400, "format is not supported; leave it out")
    selected = key.usable
    if requested_version is not None:
        number = str(key.latest) if requested_version == "latest" else requested_version.removeprefix("v")
        selected = [version for version in selected if str(version.number) == number]
    if not selected:
        raise ApiError(400, "invalid version: it does not exist, or is below min_decryption_version")
    exported = await _by_number(selected, lambda version: version.exported(use))
    return Response({"name": key.record["name"], "type": key.kind.name, "keys": exported})


async def _backup(engine: KeyEngine, request: MountRequest) -> Response:
    key, _ = await _with_archive(engine, request.params["name"])
    policy, archive = key.records()
    for setting, refused in (("exportable", "exporting"), ("allow_plaintext_backup", "plaintext backup")):
        if not policy.get(setting):  # Clients expect OpenBao's status.
            raise ApiError(500, f"{refused} is disallowed on the policy; set {setting} in the key's config")
    return Response({"backup": versions.to_base64(encode({"policy": policy, "archived_keys": archive}))})


async def _restore(engine: KeyEngine, request: MountRequest) -> None:
    with asymmetric.reading("backup", "the result of the path backup"):
        try:
            key = await _from_backup(await _decode_backup(request.data), request.params.get("name"))
        except AttributeError:
            raise ValueError from None
        entries = key.entries(key.record["name"])
    try:
        if fields.boolean(request.data, "force"):
            await engine.view.transaction({}, entries)
        elif not await add(engine, key):  # Clients expect OpenBao's status.
            raise ApiError(500, f'key "{key.record["name"]}" already exists; choose another name, or set force')
    except EntryTooLarge as error:
        raise EntryTooLarge(f"{error}; raise max_entry_size, or trim the key before its backup") from None


async def _decode_backup(data: Mapping[str, Any]) -> Record:
    """Decode the field `backup` in steps, because it may have many megabytes."""
    text = decoding.without_mark(fields.string(data, "backup"))
    if not text:
        raise ApiError(400, "missing backup")
    chunks = []
    pending = ""
    value_count = 0
    with TimeSlicer() as rest:
        for start in range(0, len(text), _CHUNK_CHARS):
            pending += text[start : start + _CHUNK_CHARS].replace("\n", "").replace("\r", "")
            end = len(pending) // 4 * 4
            chunks.append(base64.b64decode(pending[:end], validate=True))
            pending = pending[end:]
            value_count += sum(map(chunks[-1].count, b",[{"))
            await rest()
    content = b"".join(chunks)
    if pending.strip("=") or value_count * _MIN_BYTES_PER_VALUE > len(content):
        raise ValueError
    backup: Record = await run_in_slices(stepwise.decode(content))
    return backup


async def _from_backup(backup: Record, name: str | None) -> Key:
    """Return the key in a backup, after checking each of its versions."""
    if problem := keys.problem(backup["policy"]):
        raise ApiError(400, f"invalid backup: {problem}")
    for part in ("policy", "archived_keys"):
        stored_versions = (backup[part] or {}).get("keys") or ()
        if len(stored_versions) > _MAX_VERSIONS:
            raise ValueError
    original = Key(backup["policy"], backup["archived_keys"])
    for version in original.versions.values():
        await asyncio.sleep(0)
        if original.kind.signs:
            await asymmetric.check_private(version.private, "backup")
        elif len(base64.b64decode(version.record["key"])) * 8 != original.kind.bits:
            raise ValueError
        version.exported("hmac-key")
        version.record["creation_time"] = int(datetime.fromisoformat(version.record["time"]).timestamp())
    records = {number: version.record for number, version in original.versions.items()}
    new_name = name or original.record["name"]
    key = Key.new(new_name, original.kind, records)
    if key.latest != original.latest:
        raise ValueError
    if len(ARCHIVE_PREFIX + new_name) > MAX_STRING_CHARS or not re.fullmatch(NAME, new_name, re.ASCII):
        raise ValueError
    key.configure(SETTINGS.shown(original.record))
    return key


_TYPE_NAMES = ", ".join(kind.name for kind in versions.TYPES)
NEW_KEY = (
    Parameter("type", help=f"The type of a new key: {_TYPE_NAMES}."),
    Parameter("convergent_encryption", "bool", "Not supported."),
)
_CREATION = (
    *NEW_KEY,
    *(parameter for parameter in SETTINGS.parameters if parameter.name in keys.AT_CREATION),
    Parameter("derived", "bool", "Not supported."),
    Parameter("key_size", "int", "Not supported."),
)
_RESTORE = (
    Parameter("backup", help="The backup.", longest=_MAX_BACKUP_CHARS),
    Parameter("force", "bool", "Replace a key that exists."),
)


def _export_route(path: str) -> MountRoute:
    summary = "Export the encryption-key, signing-key, hmac-key or public-key."
    return MountRoute(path, {READ: _export}, summary, parameters=(Parameter("format", help="Not supported."),))


ROUTES = (
    list_route("keys", POLICY_PREFIX, "List the keys."),
    MountRoute(
        "keys/:name",
        {READ: _read, UPDATE: _create, DELETE: _delete},
        "Describe, create or delete a key.",
        parameters=_CREATION,
        defines_access=True,
    ),
    MountRoute("keys/:name/rotate", {UPDATE: _rotate}, "Add a version to a key."),
    MountRoute(
        "keys/:name/config",
        {UPDATE: _configure},
        "Change a key's settings.",
        parameters=SETTINGS.parameters,
        defines_access=True,
    ),
    MountRoute(
        "keys/:name/trim",
        {UPDATE: _trim},
        "Remove old versions for good.",
        parameters=(Parameter("min_available_version", "int", "The oldest version to keep."),),
    ),
    _export_route("export/:use/:name"),
    _export_route("export/:use/:name/:version"),
    MountRoute("backup/:name", {READ: _backup}, "Export a key with all of its versions and settings, unencrypted."),
    MountRoute("restore", {UPDATE: _restore}, "Restore a key from a backup.", parameters=_RESTORE),
    MountRoute("restore/:name", {UPDATE: _restore}, "Restore a key from a backup.", parameters=_RESTORE),
)
