# SPDX-License-Identifier: Apache-2.0
"""Version 2 of the key/value secrets engine, which keeps versions of each secret (reference/api.md: KV).

The mount stores `config`, one small record per secret at `metadata/<path>`, and the data at `versions/<path>/<number>`.
Each write is one transaction. It requires that the metadata, and the configuration if it was used, are unchanged, so
two writers can never create the same version. A version's data is written or deleted only together with the metadata,
so unchanged metadata implies unchanged data.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any

from holdfast.engines import stored
from holdfast.engines.kv2_model import (
    SETTINGS,
    Config,
    Metadata,
    VersionMetadata,
    check_metadata_cas,
    deletion_time,
    find_version,
    merge_patch,
    strip_values,
    timestamp,
)
from holdfast.eventloop.keyed_lock import KeyedLock
from holdfast.framework.backend import BackendType
from holdfast.framework.pagination import PAGE, list_page, scan_page
from holdfast.framework.routes import DELETE, LIST, PATCH, READ, SCAN, UPDATE, MountRequest, MountRoute, Routes
from holdfast.framework.view import View, repeated
from holdfast.logical import fields
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError, Response, unsupported_operation
from holdfast.logical.ttl import TtlLimits
from holdfast.storage.space_freeing import frees_space
from holdfast.storage.types import ABSENT, PreconditionFailed, Version

_ATTEMPTS = 5
_INVALID_PATH = (
    "Invalid path for a versioned K/V secrets engine. See the API docs for the appropriate API endpoints to use. "
    "If using the OpenBao CLI, use 'bao kv {}' for this operation."
)
_ROOT = "Non-listing operations on the root of a K/V v2 mount are not supported."
_COMMANDS = {UPDATE: "put", READ: "get", LIST: "list", SCAN: "list", DELETE: "delete", PATCH: "patch"}
_VERSION = Parameter("version", "int", "The version to read, or 0 for the latest.")
_VERSIONS = (Parameter("versions", "[]int", "The numbers of the versions."),)
_CONFIG = (
    Parameter("max_versions", "int", "How many versions are kept, or 0 for the default of ten."),
    Parameter("cas_required", "bool", "Whether every write must include cas."),
    Parameter("metadata_cas_required", "bool", "Whether every write of metadata must include metadata_cas."),
    Parameter(
        "delete_version_after", "duration", "Time after which a version is deleted automatically, or 0 for never."
    ),
)


@dataclass(slots=True)
class Outcome:
    """A planned change to a secret.

    It has the keys to write and delete, any preconditions besides the metadata, and the response.
    """

    puts: dict[str, bytes]
    deletes: list[str] = field(default_factory=list)
    preconditions: dict[str, Version] = field(default_factory=dict)
    response: Response | None = None


Change = Callable[[Metadata | None], Awaitable[Outcome | None]]


class Kv2(BackendType):
    """A versioned `kv` backend, used when `options.version` is "2"."""

    def __init__(self, view: View, limits: TtlLimits | None = None) -> None:
        super().__init__(view, limits)
        self._queues = KeyedLock()  # Serialises the writes to each path.

    def unknown(self, request: MountRequest) -> Response | None:
        """Respond to a path without a route. Usually the client assumed KV version 1 or omitted the secret's name."""
        route = self.routes.find(request.path.partition("/")[0] + "/secret")[0]
        if route is None:
            return Response(status=404, warnings=[_INVALID_PATH.format(_COMMANDS[request.operation])])
        if request.operation not in route.handlers:
            raise unsupported_operation()
        if request.path.endswith("/"):
            return None
        return Response(status=404, warnings=[_ROOT])

    async def _exists(self, request: MountRequest) -> bool:
        return await self._view.get("metadata/" + request.params["path"]) is not None

    # -- reading

    async def _metadata(self, path: str) -> tuple[Metadata | None, Version]:
        item = await self._view.get("metadata/" + path)
        if item is None:
            return None, ABSENT
        return Metadata.from_bytes(item.value), item.version

    async def _config(self) -> tuple[Config, Version]:
        item = await self._view.get("config")
        if item is None:
            return Config(), ABSENT
        return Config.from_bytes(item.value), item.version

    async def _secret(self, path: str, number: int) -> Any:
        item = await self._view.get(f"versions/{path}/{number}")
        return None if item is None else stored.decode(item.value)

    async def _lookup(self, path: str, data: dict[str, Any]) -> tuple[VersionMetadata, Any] | None:
        """Return a consistent pair of a version's metadata and data, or None if the version does not exist.

        The data is None if the version is deleted or destroyed. Raises ApiError 503 if the metadata changes during
        every attempt.
        """
        key = "metadata/" + path
        for _ in range(_ATTEMPTS):
            item = await self._view.get(key)
            number = max(0, fields.integer(data, "version")) if data else 0
            if item is None:
                return None
            metadata = find_version(item.value, number)
            if metadata is None:
                return None
            if metadata.version.gone():
                return metadata, None
            stored_secret = await self._view.get(f"versions/{path}/{metadata.number}")
            if self._view.steady or await self._view.version(key) == item.version:
                secret = None if stored_secret is None else stored.decode(stored_secret.value)
                return metadata, secret
        raise ApiError(503, "the secret kept changing while it was being read; try again")

    async def _read(self, request: MountRequest) -> Response | None:
        metadata_and_secret = await self._lookup(request.params["path"], request.data)
        if metadata_and_secret is None:
            return None
        metadata, secret = metadata_and_secret
        if metadata.version.gone():
            return Response({"data": None, "metadata": metadata.as_dict()}, status=404)
        return Response({"data": secret, "metadata": metadata.as_dict()})

    async def _subkeys(self, request: MountRequest) -> Response | None:
        path = request.params["path"]
        data = request.data
        metadata_and_secret = await self._lookup(path, data)
        if metadata_and_secret is None:
            return None
        metadata, secret = metadata_and_secret
        if metadata.version.gone():
            return Response({"subkeys": None, "metadata": metadata.as_dict()}, status=404)
        depth = max(0, fields.integer(data, "depth"))
        keys = strip_values(secret or {}, depth)
        return Response({"subkeys": keys, "metadata": metadata.as_dict()})

    async def _read_metadata(self, request: MountRequest) -> Response | None:
        metadata, _version = await self._metadata(request.params["path"])
        return None if metadata is None else Response(metadata.as_dict())

    async def _list(self, request: MountRequest) -> Response:
        return await list_page(self._view, "metadata/" + request.params["path"], request.data)

    async def _scan(self, request: MountRequest) -> Response:
        return await scan_page(self._view, "metadata/" + request.params["path"], request.data)

    async def _list_detailed(self, request: MountRequest) -> Response:
        return await self._detailed(request.params["path"], await self._list(request))

    async def _scan_detailed(self, request: MountRequest) -> Response:
        return await self._detailed(request.params["path"], await self._scan(request))

    async def _detailed(self, path: str, listing: Response) -> Response:
        """Add each key's metadata to a list response. A folder gets an empty object."""
        keys = (listing.data or {}).get("keys", [])
        if not keys:
            return listing
        key_info = {}
        for index, key in enumerate(keys):
            metadata = None
            if not key.endswith("/"):
                metadata, _version = await self._metadata(path + key)
            key_info[key] = metadata.as_dict() if metadata else {}
            if index % 200 == 199:
                await asyncio.sleep(0)
        return Response({"keys": keys, "key_info": key_info})

    async def _read_config(self, _: MountRequest) -> Response:
        config, _version = await self._config()
        return Response(
            {
                "cas_required": config.cas_required,
                "delete_version_after": fields.format_duration(config.delete_version_after),
                "max_versions": config.max_versions,
                "metadata_cas_required": config.metadata_cas_required,
            }
        )

    # -- writing

    async def _change(self, path: str, change: Change) -> Response | None:
        """Read a secret's metadata, let `change` plan the write, and commit it if nothing has changed in between.

        After a conflict with another write, `change` is called again, so it repeats any check-and-set. Raises ApiError
        409 after repeated conflicts.

        `change` returns None if there is nothing to do. The first time that it returns None or raises ApiError, it is
        retried after a read barrier; a second such result is final. Without a commit, only the barrier proves that this
        server is still the leader and did not decide on stale data.
        """
        key = "metadata/" + path
        async with self._queues.turn(path):
            current = False  # Whether a read barrier has confirmed that reads are current.
            for _ in range(_ATTEMPTS):
                metadata, version = await self._metadata(path)
                try:
                    outcome = await change(metadata)
                except ApiError:
                    if current:
                        raise
                    outcome = None
                if outcome is None:
                    if current:
                        return None
                    await self._view.read_barrier()
                    current = True
                    continue
                expected = {key: version, **outcome.preconditions}
                try:
                    await self._view.transaction(expected, outcome.puts, outcome.deletes)
                except PreconditionFailed:
                    continue
                return outcome.response
        raise ApiError(409, "the secret kept changing while it was being written; try again")

    async def _store(self, path: str, secret: Any, metadata: Metadata, cas: int | None) -> Outcome:
        """Plan the write of a new version of a secret, using the mount's current configuration."""
        config, version = await self._config()
        metadata.check_cas(config, cas)
        number, old_numbers = metadata.add_version(config, datetime.now(UTC))
        return Outcome(
            puts={"metadata/" + path: metadata.to_bytes(), f"versions/{path}/{number}": stored.encode(secret)},
            deletes=[f"versions/{path}/{old_number}" for old_number in old_numbers],
            preconditions={"config": version},
            response=Response(metadata.version_dict(number)),
        )

    async def _write(self, request: MountRequest) -> Response | None:
        path = request.params["path"]
        data = request.data
        secret = fields.mapping(data, "data")
        if secret is None and "data" not in data:
            raise ApiError(400, "no data provided")
        cas = _cas(data)

        async def change(metadata: Metadata | None) -> Outcome:
            request.check_exists(metadata is not None)
            return await self._store(path, secret, metadata or Metadata.new(datetime.now(UTC)), cas)

        return await self._change(path, change)

    async def _patch(self, request: MountRequest) -> Response | None:
        path = request.params["path"]
        data = request.data
        patch = fields.mapping(data, "data")
        if patch is None and "data" not in data:
            raise ApiError(400, "no data provided")
        cas = _cas(data)
        not_found: list[Response] = []

        async def change(metadata: Metadata | None) -> Outcome | None:
            not_found.clear()
            number = metadata.current_version if metadata else 0
            if metadata is None or number not in metadata.versions:
                not_found.append(Response(status=404, bare=True))
                return None
            if metadata.versions[number].gone():
                config, _version = await self._config()
                metadata.check_cas(config, cas)
                not_found.append(Response(metadata.version_dict(number), status=404))
                return None
            merged = merge_patch(await self._secret(path, number), patch or {})
            return await self._store(path, merged, metadata, cas)

        response = await self._change(path, change)
        return not_found[0] if not_found else response

    async def _delete_latest(self, request: MountRequest) -> None:
        await self._mark(request.params["path"], lambda metadata: [metadata.current_version], deleted=True)

    async def _delete(self, request: MountRequest) -> None:
        path = request.params["path"]
        data = request.data
        numbers = _versions(data, "No version number provided")
        await self._mark(path, lambda _: numbers, deleted=True)

    async def _undelete(self, request: MountRequest) -> None:
        path = request.params["path"]
        data = request.data
        numbers = _versions(data, "No version number provided")
        await self._mark(path, lambda _: numbers, deleted=False)

    async def _mark(self, path: str, numbers: Callable[[Metadata], list[int]], *, deleted: bool) -> None:
        now = timestamp(datetime.now(UTC))

        async def change(metadata: Metadata | None) -> Outcome | None:
            if metadata is None:
                return None
            touched = False
            config, config_version = await self._config()
            next_deletion = "" if deleted else deletion_time(config, metadata, datetime.now(UTC))
            for number in numbers(metadata):
                version = metadata.versions.get(number)
                if version is None or version.destroyed:
                    continue
                if deleted and not version.deleted:
                    # A version that was already deleted automatically keeps its deletion time.
                    deleted_at = version.deletion_time if version.gone() else now
                    version.set_deletion(deleted_at, deleted=True)
                    touched = True
                elif not deleted and version.deletion_time:
                    version.set_deletion(next_deletion, deleted=False)
                    touched = True
            if not touched:
                return None
            return Outcome({"metadata/" + path: metadata.to_bytes()}, preconditions={"config": config_version})

        await self._change(path, change)

    async def _destroy(self, request: MountRequest) -> None:
        path = request.params["path"]
        data = request.data
        numbers = _versions(data, "no version number provided")

        async def change(metadata: Metadata | None) -> Outcome | None:
            if metadata is None:
                return None
            existing_numbers = [number for number in numbers if number in metadata.versions]
            if not existing_numbers:
                return None
            for number in existing_numbers:
                metadata.versions[number].destroy()
            data_keys = [f"versions/{path}/{number}" for number in existing_numbers]
            return Outcome({"metadata/" + path: metadata.to_bytes()}, data_keys)

        await self._change(path, change)

    async def _write_metadata(self, request: MountRequest) -> Response | None:
        return await self._set_metadata(request, patch=False)

    async def _patch_metadata(self, request: MountRequest) -> Response | None:
        return await self._set_metadata(request, patch=True)

    async def _set_metadata(self, request: MountRequest, *, patch: bool) -> Response | None:
        """Create or update a secret's metadata.

        With `patch`, it must already exist, and `custom_metadata` is merged (RFC 7396).
        """
        path = request.params["path"]
        data = request.data
        if not any(name in data for name in SETTINGS):
            return None
        custom = fields.mapping(data, "custom_metadata")
        new_pairs = dict(custom or {})
        if patch:  # Null removes a key.
            new_pairs = {name: value for name, value in new_pairs.items() if value is not None}
        # Validate the fields before reading the storage.
        Metadata.new(datetime.now(UTC)).apply({**data, "custom_metadata": new_pairs})
        not_found: list[Response] = []

        async def change(metadata: Metadata | None) -> Outcome | None:
            not_found.clear()
            request.check_exists(metadata is not None)
            if metadata is None and patch:
                not_found.append(Response(status=404, bare=True))
                return None
            config, version = await self._config()
            check_metadata_cas(config, metadata, data)
            metadata = metadata or Metadata.new(datetime.now(UTC))
            changed = dict(data)
            if patch and "custom_metadata" in data:
                changed["custom_metadata"] = merge_patch(metadata.custom_metadata, custom) if custom else {}
            metadata.apply(changed)
            warnings = config.overrides(data)
            response = Response(warnings=warnings) if warnings else None
            return Outcome({"metadata/" + path: metadata.to_bytes()}, [], {"config": version}, response)

        response = await self._change(path, change)
        return not_found[0] if not_found else response

    async def _delete_metadata(self, request: MountRequest) -> None:
        path = request.params["path"]

        async def change(metadata: Metadata | None) -> Outcome | None:
            if metadata is None:
                return None
            data_keys = [f"versions/{path}/{number}" for number in metadata.versions]
            return Outcome({}, ["metadata/" + path, *data_keys])

        await self._change(path, change)

    async def _write_config(self, request: MountRequest) -> None:
        data = request.data

        async def write() -> None:
            config, version = await self._config()
            config.max_versions = fields.natural(data, "max_versions", config.max_versions)
            config.cas_required = fields.boolean(data, "cas_required", config.cas_required)
            config.metadata_cas_required = fields.boolean(data, "metadata_cas_required", config.metadata_cas_required)
            config.delete_version_after = fields.duration(
                data, "delete_version_after", config.delete_version_after, signed=True
            )
            await self._view.transaction({"config": version}, {"config": config.to_bytes()})

        await repeated("the configuration", write)

    routes = Routes(
        MountRoute(
            "config",
            {READ: _read_config, UPDATE: _write_config},
            "Read or change the settings that apply to all secrets.",
            parameters=_CONFIG,
        ),
        MountRoute(
            "data/*path",
            {READ: _read, UPDATE: _write, PATCH: _patch, DELETE: _delete_latest},
            "Read a version of a secret, write a new one, or delete the latest.",
            limits_advice="use delete_version_after or max_versions in the secret's metadata",
            parameters=(
                Parameter("data", "map", "The secret."),
                Parameter(
                    "options",
                    "map",
                    "With cas, write only if that is the current version. 0 means that the secret must not exist.",
                ),
                _VERSION,
            ),
            exists=_exists,
            stores=True,
        ),
        MountRoute("delete/*path", {UPDATE: frees_space(_delete)}, "Mark versions as deleted.", parameters=_VERSIONS),
        MountRoute("undelete/*path", {UPDATE: _undelete}, "Restore deleted versions.", parameters=_VERSIONS),
        MountRoute(
            "destroy/*path",
            {UPDATE: frees_space(_destroy)},
            "Permanently remove the data of versions.",
            parameters=_VERSIONS,
        ),
        MountRoute(
            "subkeys/*path",
            {READ: _subkeys},
            "Read the keys of a secret, without their values.",
            parameters=(_VERSION, Parameter("depth", "int", "How many levels to return, or 0 for all.")),
        ),
        MountRoute(
            "metadata/*path",
            {
                READ: _read_metadata,
                UPDATE: _write_metadata,
                PATCH: _patch_metadata,
                DELETE: _delete_metadata,
                LIST: _list,
                SCAN: _scan,
            },
            "Read or change a secret's metadata. A delete removes the secret with all its versions.",
            read_only=(
                "created_time",
                "updated_time",
                "current_version",
                "oldest_version",
                "current_metadata_version",
                "versions",
            ),
            parameters=(
                *_CONFIG,
                Parameter("custom_metadata", "map", "String metadata that is shown with the secret."),
                Parameter("metadata_cas", "int", "Store only if this is the current version of the metadata."),
            ),
            exists=_exists,
            stores=True,
        ),
        MountRoute(
            "detailed-metadata/*path",
            {LIST: _list_detailed, SCAN: _scan_detailed},
            "List secrets with their metadata.",
            parameters=PAGE,
        ),
    )


def _cas(data: dict[str, Any]) -> int | None:
    options = fields.mapping(data, "options")
    try:
        return fields.check_and_set(options or {}, "cas")
    except ApiError:
        raise ApiError(400, "error parsing check-and-set parameter") from None


def _versions(data: dict[str, Any], missing: str) -> list[int]:
    value = data.get("versions")
    if isinstance(value, str):
        value = fields.parts(value, "versions")
    if isinstance(value, int) and not isinstance(value, bool):
        value = [value]
    if value is None or value == []:
        raise ApiError(400, missing)
    if not isinstance(value, list):
        raise fields.invalid("versions", "'versions' expected a list of numbers")
    fields.check_length(value, "versions")
    return list(dict.fromkeys(fields.integer({"versions": number}, "versions") for number in value))
