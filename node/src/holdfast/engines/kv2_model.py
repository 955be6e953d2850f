# SPDX-License-Identifier: Apache-2.0
"""The records and rules of KV version 2, without any storage access (reference/api.md: KV)."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any, TypeVar

import msgspec

from holdfast.engines import stored
from holdfast.logical import fields
from holdfast.logical.response import ApiError

_T = TypeVar("_T")
SETTINGS = ("max_versions", "cas_required", "metadata_cas_required", "delete_version_after", "custom_metadata")
# The known stored fields.
_CONFIG = frozenset(("max_versions", "cas_required", "metadata_cas_required", "delete_version_after"))
_METADATA = _CONFIG | {
    "created_time",
    "updated_time",
    "current_version",
    "current_metadata_version",
    "oldest_version",
    "custom_metadata",
    "versions",
}

DEFAULT_MAX_VERSIONS = 10
_CREATED_TIME, _DELETION_TIME, _FLAGS = range(3)  # Positions in a version's record.
# Bit flags in a version's record.
_DESTROYED = 1
_DELETED = 2
_MAX_CUSTOM_KEYS = 64
_MAX_CUSTOM_KEY = 128
_MAX_CUSTOM_VALUE = 512


def timestamp(moment: datetime) -> str:
    """Format a time as an RFC 3339 string in UTC, ending in "Z"."""
    return moment.astimezone(UTC).isoformat().replace("+00:00", "Z")


def _from_stored(cls: Callable[..., _T], known: frozenset[str], record: dict[str, Any]) -> _T:
    """Build an instance of `cls` from its stored fields, putting the unknown ones into `unknown_fields`."""
    unknown_fields = {name: record.pop(name) for name in record.keys() - known}
    return cls(**record, unknown_fields=unknown_fields)


@dataclass(slots=True)
class Config:
    """The settings of a KV version 2 mount.

    `delete_version_after` is in seconds. 0 sets no limit. A negative value disables automatic deletion, even for
    secrets that have their own setting.
    """

    max_versions: int = 0
    cas_required: bool = False
    delete_version_after: float = 0
    metadata_cas_required: bool = False
    unknown_fields: dict[str, Any] = field(default_factory=dict)  # Written by a later version, and preserved.

    def overrides(self, data: dict[str, Any]) -> list[str]:
        """Return warnings for a metadata update (`data`) that turns off check-and-set while the mount enforces it."""
        warnings = []
        for name in ("cas_required", "metadata_cas_required"):
            is_enforced = getattr(self, name)
            if is_enforced and data.get(name) is not None and not fields.boolean(data, name):
                warnings.append(
                    f'"{name}" set to false, but is mandated by backend config. This value will be ignored.'
                )
        return warnings

    def to_bytes(self) -> bytes:
        """Serialise the settings of a KV version 2 mount for storage."""
        return stored.encode(
            {
                **self.unknown_fields,
                "max_versions": self.max_versions,
                "cas_required": self.cas_required,
                "delete_version_after": self.delete_version_after,
                "metadata_cas_required": self.metadata_cas_required,
            }
        )

    @classmethod
    def from_bytes(cls, value: bytes) -> Config:
        """Parse the settings of a KV version 2 mount that `to_bytes` has serialised."""
        return _from_stored(cls, _CONFIG, stored.decode(value))


class Version(list[Any]):
    """The record of one version of a secret. Times are RFC 3339 strings.

    It stays in its stored form, a list, so that a write need not convert the records of all other versions. Unknown
    items that a later version has appended are preserved.
    """

    __slots__ = ()

    @property
    def deletion_time(self) -> str:
        """Return when the version was or will be deleted, or an empty string."""
        return str(self[_DELETION_TIME])

    @property
    def destroyed(self) -> bool:
        """Return whether the version's data has been removed permanently."""
        return bool(self[_FLAGS] & _DESTROYED)

    @property
    def deleted(self) -> bool:
        """Return whether a request deleted the version.

        This applies regardless of the time, because a later leader's clock may be behind that of the leader that
        handled the request.
        """
        return bool(self[_FLAGS] & _DELETED)

    def destroy(self) -> None:
        """Record that the version's data has been removed permanently."""
        self[_FLAGS] |= _DESTROYED

    def set_deletion(self, time: str, *, deleted: bool) -> None:
        """Set the deletion time, and whether a request deleted the version."""
        self[_DELETION_TIME] = time
        if deleted:
            self[_FLAGS] |= _DELETED
        else:
            self[_FLAGS] &= ~_DELETED

    def gone(self) -> bool:
        """Return whether this version of a secret is currently deleted or destroyed."""
        if self[_FLAGS] & (_DESTROYED | _DELETED):
            return True
        if not self[_DELETION_TIME]:
            return False
        return datetime.fromisoformat(self[_DELETION_TIME]) <= datetime.now(UTC)

    def as_dict(self) -> dict[str, Any]:
        """Return the version's fields as the API shows them."""
        return {"created_time": self[_CREATED_TIME], "deletion_time": self[_DELETION_TIME], "destroyed": self.destroyed}


@dataclass(slots=True)
class Metadata:
    """The metadata of one secret: its settings and the records of its versions, but not their data."""

    created_time: str
    updated_time: str
    current_version: int = 0
    oldest_version: int = 0
    max_versions: int = 0
    cas_required: bool = False
    delete_version_after: float = 0
    custom_metadata: dict[str, str] | None = None
    versions: dict[int, Version] = field(default_factory=dict)
    current_metadata_version: int = 0  # Incremented by each call to `apply`.
    metadata_cas_required: bool = False
    unknown_fields: dict[str, Any] = field(default_factory=dict)  # Written by a later version, and preserved.

    @classmethod
    def new(cls, now: datetime) -> Metadata:
        """Return the metadata of a new secret that has no versions yet."""
        return cls(timestamp(now), timestamp(now))

    def to_bytes(self) -> bytes:
        """Serialise the metadata as compact JSON for storage."""
        extra_fields = self.unknown_fields
        if self.current_metadata_version:
            extra_fields = {
                **extra_fields,
                "current_metadata_version": self.current_metadata_version,
                "metadata_cas_required": self.metadata_cas_required,
            }
        return stored.encode(
            {
                **extra_fields,
                "created_time": self.created_time,
                "updated_time": self.updated_time,
                "current_version": self.current_version,
                "oldest_version": self.oldest_version,
                "max_versions": self.max_versions,
                "cas_required": self.cas_required,
                "delete_version_after": self.delete_version_after,
                "custom_metadata": self.custom_metadata,
                "versions": self.versions,
            }
        )

    @classmethod
    def from_bytes(cls, value: bytes) -> Metadata:
        """Parse metadata that `to_bytes` has serialised."""
        record = stored.decode(value)
        numbers = map(int, record["versions"])
        versions = map(Version, record["versions"].values())
        record["versions"] = dict(zip(numbers, versions, strict=True))
        return _from_stored(cls, _METADATA, record)

    def version_dict(self, number: int) -> dict[str, Any]:
        """Return the API's `metadata` object for version `number`."""
        return _version_dict(number, self.versions[number], self.custom_metadata)

    def as_dict(self) -> dict[str, Any]:
        """Return the response data for `GET metadata/:path`."""
        return {
            "cas_required": self.cas_required,
            "created_time": self.created_time,
            "current_metadata_version": self.current_metadata_version,
            "current_version": self.current_version,
            "custom_metadata": self.custom_metadata,
            "delete_version_after": fields.format_duration(self.delete_version_after),
            "max_versions": self.max_versions,
            "metadata_cas_required": self.metadata_cas_required,
            "oldest_version": self.oldest_version,
            "updated_time": self.updated_time,
            "versions": {str(number): version.as_dict() for number, version in sorted(self.versions.items())},
        }

    def apply(self, data: dict[str, Any]) -> None:
        """Update a KV secret's metadata settings from a request's `data`. Raises ApiError 400 for invalid values.

        As in OpenBao, null resets a field to 0, false or empty, but leaves a duration unchanged.
        """
        self.max_versions = fields.natural(data, "max_versions", self.max_versions)
        self.cas_required = fields.boolean(data, "cas_required", self.cas_required)
        self.metadata_cas_required = fields.boolean(data, "metadata_cas_required", self.metadata_cas_required)
        self.delete_version_after = fields.duration(
            data, "delete_version_after", self.delete_version_after, signed=True
        )
        if self.delete_version_after < 0:
            raise fields.invalid(
                "delete_version_after", f"cannot provide negative value '{self.delete_version_after:g}'"
            )
        custom = fields.string_mapping(data, "custom_metadata")
        if "custom_metadata" in data:
            self.custom_metadata = check_custom_metadata(custom or {}) or None
        self.updated_time = timestamp(datetime.now(UTC))
        self.current_metadata_version += 1

    def check_cas(self, config: Config, cas: int | None) -> None:
        """Raise ApiError 400 when the check-and-set parameter is missing or wrong."""
        if cas is None:
            if config.cas_required or self.cas_required:
                raise ApiError(400, "check-and-set parameter required for this call")
        elif cas != self.current_version:
            raise ApiError(400, "check-and-set parameter did not match the current version")

    def add_version(self, config: Config, now: datetime) -> tuple[int, list[int]]:
        """Record a new version.

        Return its number, and the numbers of the old versions whose data must now be deleted.
        """
        number = self.current_version + 1
        deletion = deletion_time(config, self, now)
        self.updated_time = timestamp(now)
        self.versions[number] = Version((self.updated_time, deletion, 0))
        self.current_version = number
        keep = max(config.max_versions, self.max_versions) or DEFAULT_MAX_VERSIONS
        old = [version for version in self.versions if version <= number - keep]
        for version in old:
            del self.versions[version]
        if number >= keep:
            self.oldest_version = min(self.versions)
        return number, old


@dataclass(slots=True)
class VersionMetadata:
    """One version of a KV secret, as read from its metadata.

    It has its number, its record, and the secret's custom metadata.
    """

    number: int
    version: Version
    custom_metadata: dict[str, str] | None

    def as_dict(self) -> dict[str, Any]:
        """Return the API's `metadata` object for this version of a KV secret."""
        return _version_dict(self.number, self.version, self.custom_metadata)


class _ForReads(msgspec.Struct):
    """The fields of serialised metadata that a read needs. The records of the versions stay encoded."""

    current_version: int
    custom_metadata: dict[str, Any] | None
    versions: dict[int, msgspec.Raw]


_decode_for_reads = msgspec.json.Decoder(_ForReads).decode
_decode_record = msgspec.json.Decoder().decode


def find_version(value: bytes, number: int) -> VersionMetadata | None:
    """Return version `number` (0 for the current one) from serialised metadata, or None.

    The other versions are not decoded.
    """
    metadata = _decode_for_reads(value)
    number = number or metadata.current_version
    record = metadata.versions.get(number)
    if record is None:
        return None
    return VersionMetadata(number, Version(_decode_record(record)), metadata.custom_metadata)


def _version_dict(number: int, version: Version, custom: dict[str, str] | None) -> dict[str, Any]:
    return {**version.as_dict(), "custom_metadata": custom, "version": number}


def check_metadata_cas(config: Config, metadata: Metadata | None, data: dict[str, Any]) -> None:
    """Raise ApiError 400 if `metadata_cas` is wrong, or required but missing. `metadata` is None for a new secret."""
    cas = fields.check_and_set(data, "metadata_cas")
    if cas is None:
        if config.metadata_cas_required or (metadata is not None and metadata.metadata_cas_required):
            raise ApiError(400, "metadata check-and-set parameter required for this call")
        return
    if metadata is None and cas:
        raise ApiError(400, "metadata_cas must be 0 when creating new metadata")
    if metadata is not None and cas != metadata.current_metadata_version:
        raise ApiError(400, "metadata check-and-set parameter does not match the current version")


def deletion_time(config: Config, metadata: Metadata, now: datetime) -> str:
    """Return when a version that is created or undeleted at `now` is deleted automatically, or "" for never."""
    seconds = deletion_delay(config, metadata)
    return timestamp(now + timedelta(seconds=seconds)) if seconds else ""


def deletion_delay(config: Config, metadata: Metadata) -> float:
    """Return the seconds until a new version is deleted automatically, or 0 for never.

    If both the mount and the secret set a delay, the shorter one applies.
    """
    mount_delay = config.delete_version_after
    secret_delay = metadata.delete_version_after
    if mount_delay < 0 or secret_delay < 0:
        return 0.0
    if mount_delay and secret_delay:
        return min(mount_delay, secret_delay)
    return mount_delay or secret_delay


def check_custom_metadata(custom: dict[str, str]) -> dict[str, str]:
    """Validate custom metadata and return it. Raises ApiError 400 if it is unprintable or exceeds OpenBao's limits.

    The limits are 64 keys, 128 bytes per key and 512 bytes per value.
    """
    if len(custom) > _MAX_CUSTOM_KEYS:
        raise ApiError(400, f"custom_metadata may hold at most {_MAX_CUSTOM_KEYS} keys, got {len(custom)}")
    for key, value in custom.items():
        if not _has_bytes(key, _MAX_CUSTOM_KEY) or not _has_bytes(value, _MAX_CUSTOM_VALUE):
            raise ApiError(
                400, f"custom_metadata keys may have 1 to {_MAX_CUSTOM_KEY} bytes, values 1 to {_MAX_CUSTOM_VALUE}"
            )
        if not key.isprintable() or not value.isprintable():
            raise ApiError(400, "a key or a value of custom_metadata contains unprintable characters")
    return custom


def _has_bytes(text: str, most: int) -> bool:
    """Return whether `text` has between 1 and `most` bytes in UTF-8.

    An overlong string is rejected without encoding it.
    """
    return 1 <= len(text) <= most and len(text.encode()) <= most


def merge_patch(target: Any, patch: Any) -> Any:
    """Return `target` with the JSON merge patch `patch` applied (RFC 7396). Neither argument is changed."""
    if not isinstance(patch, dict):
        return patch
    merged = dict(target) if isinstance(target, dict) else {}
    for key, value in patch.items():
        if value is None:
            merged.pop(key, None)
        else:
            merged[key] = merge_patch(merged.get(key), value)
    return merged


def strip_values(data: dict[str, Any], depth: int) -> dict[str, Any]:
    """Return the key structure of `data`, with every leaf value replaced by None.

    Objects nested deeper than `depth` also become None. A `depth` of 0 means no limit.
    """
    child_depth = depth - 1 if depth else 0
    structure: dict[str, Any] = {}
    for key, value in data.items():
        if isinstance(value, dict) and value and depth != 1:
            structure[key] = strip_values(value, child_depth)
        else:
            structure[key] = None
    return structure
