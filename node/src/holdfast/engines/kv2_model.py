# SPDX-License-Identifier: Apache-2.0
"""KV version 2's records and rules: pure, no storage (reference/api.md: KV)."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any, TypeVar

from holdfast.engines import stored
from holdfast.logical import fields
from holdfast.logical.response import ApiError

_T = TypeVar("_T")
SETTINGS = ("max_versions", "cas_required", "metadata_cas_required", "delete_version_after", "custom_metadata")
_CONFIG = frozenset(("max_versions", "cas_required", "metadata_cas_required", "delete_version_after"))  # what is stored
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
_DESTROYED, _DELETED = 1, 2  # marks in a version's record
_MAX_CUSTOM_KEYS, _MAX_CUSTOM_KEY, _MAX_CUSTOM_VALUE = 64, 128, 512


def timestamp(moment: datetime) -> str:
    """RFC 3339 in UTC with "Z"."""
    return moment.astimezone(UTC).isoformat().replace("+00:00", "Z")


def _made(cls: Callable[..., _T], known: frozenset[str], found: dict[str, Any]) -> _T:
    """An object of its stored fields, those of a later version in `more`."""
    more = {name: found.pop(name) for name in found.keys() - known}
    return cls(**found, more=more)


@dataclass(slots=True)
class Config:
    """A mount's settings; `delete_version_after` in seconds, 0 for never, negative for never despite the key's own."""

    max_versions: int = 0
    cas_required: bool = False
    delete_version_after: float = 0
    metadata_cas_required: bool = False
    more: dict[str, Any] = field(default_factory=dict)  # what a later version has stored beside; it is kept

    def overrides(self, data: dict[str, Any]) -> list[str]:
        """A warning for each setting in `data` of a key that the mount's own makes useless."""
        return [
            f'"{name}" set to false, but is mandated by backend config. This value will be ignored.'
            for name in ("cas_required", "metadata_cas_required")
            if getattr(self, name) and data.get(name) is not None and not fields.boolean(data, name)
        ]

    def to_bytes(self) -> bytes:
        """The stored form."""
        return stored.encode(
            {
                **self.more,
                "max_versions": self.max_versions,
                "cas_required": self.cas_required,
                "delete_version_after": self.delete_version_after,
                "metadata_cas_required": self.metadata_cas_required,
            }
        )

    @classmethod
    def from_bytes(cls, value: bytes) -> Config:
        """The inverse of `to_bytes`."""
        return _made(cls, _CONFIG, stored.decode(value))


@dataclass(slots=True)
class Version:
    """One version's record; times are RFC 3339, `deletion_time` "" for not deleted (it may lie in the future).

    `deleted`: by a request. It holds whatever the time is: a later leader's clock may be behind that of the one who took it.
    """

    created_time: str
    deletion_time: str = ""
    destroyed: bool = False
    deleted: bool = False
    more: tuple[Any, ...] = ()  # what a later version has stored beside; it is kept

    def gone(self) -> bool:
        """Deleted or destroyed as of now."""
        if self.destroyed or self.deleted:
            return True
        return bool(self.deletion_time) and datetime.fromisoformat(self.deletion_time) <= datetime.now(UTC)

    def record(self) -> tuple[Any, ...]:
        """The stored form."""
        marks = self.destroyed * _DESTROYED | self.deleted * _DELETED
        return self.created_time, self.deletion_time, marks, *self.more

    @classmethod
    def from_record(cls, created_time: str, deletion_time: str, marks: int, *more: Any) -> Version:
        """The inverse of `record`."""
        return cls(created_time, deletion_time, bool(marks & _DESTROYED), bool(marks & _DELETED), more)

    def as_dict(self) -> dict[str, Any]:
        """The three fields of the API."""
        return {"created_time": self.created_time, "deletion_time": self.deletion_time, "destroyed": self.destroyed}


@dataclass(slots=True)
class Metadata:
    """Everything about one path but the secrets themselves."""

    created_time: str
    updated_time: str
    current_version: int = 0
    oldest_version: int = 0
    max_versions: int = 0
    cas_required: bool = False
    delete_version_after: float = 0
    custom_metadata: dict[str, str] | None = None
    versions: dict[int, Version] = field(default_factory=dict)
    current_metadata_version: int = 0  # counts what `apply` has changed
    metadata_cas_required: bool = False
    more: dict[str, Any] = field(default_factory=dict)  # what a later version has stored beside; it is kept

    @classmethod
    def new(cls, now: datetime) -> Metadata:
        """Of a path that has no version yet."""
        return cls(timestamp(now), timestamp(now))

    def to_bytes(self) -> bytes:
        """The stored form: compact JSON."""
        more = self.more
        if self.current_metadata_version:
            more = {
                **more,
                "current_metadata_version": self.current_metadata_version,
                "metadata_cas_required": self.metadata_cas_required,
            }
        return stored.encode(
            {
                **more,
                "created_time": self.created_time,
                "updated_time": self.updated_time,
                "current_version": self.current_version,
                "oldest_version": self.oldest_version,
                "max_versions": self.max_versions,
                "cas_required": self.cas_required,
                "delete_version_after": self.delete_version_after,
                "custom_metadata": self.custom_metadata,
                "versions": {number: version.record() for number, version in self.versions.items()},
            }
        )

    @classmethod
    def from_bytes(cls, value: bytes) -> Metadata:
        """The inverse of `to_bytes`."""
        found = stored.decode(value)
        found["versions"] = {int(number): Version.from_record(*record) for number, record in found["versions"].items()}
        return _made(cls, _METADATA, found)

    def version_dict(self, number: int) -> dict[str, Any]:
        """The `metadata` object of a version."""
        return _about(number, self.versions[number], self.custom_metadata)

    def as_dict(self) -> dict[str, Any]:
        """The `data` of `GET metadata/:path`."""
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
        """Take the settings in `data`; null is 0, false and nothing, but no duration, as in OpenBao.

        Raises ApiError 400 for what cannot be one.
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
        """Record a new version; returns its number and the numbers that are now too old and must go."""
        number = self.current_version + 1
        deletion = deletion_time(config, self, now)
        self.updated_time = timestamp(now)
        self.versions[number] = Version(self.updated_time, deletion)
        self.current_version = number
        keep = max(config.max_versions, self.max_versions) or DEFAULT_MAX_VERSIONS
        old = [version for version in self.versions if version <= number - keep]
        for version in old:
            del self.versions[version]
        if number >= keep:
            self.oldest_version = min(self.versions)
        return number, old


@dataclass(frozen=True, slots=True)
class Found:
    """One version out of a stored record: its number, its own record, and the custom metadata of the path."""

    number: int
    version: Version
    custom_metadata: dict[str, str] | None

    def about(self) -> dict[str, Any]:
        """The `metadata` object of the version."""
        return _about(self.number, self.version, self.custom_metadata)


def find_version(value: bytes, number: int) -> Found | None:
    """Version `number` (0: the current one) of a record that `Metadata.to_bytes` made, without building the others."""
    found = stored.decode(value)
    number = number or found["current_version"]
    record = found["versions"].get(str(number))
    if record is None:
        return None
    return Found(number, Version.from_record(*record), found["custom_metadata"])


def _about(number: int, version: Version, custom: dict[str, str] | None) -> dict[str, Any]:
    return {**version.as_dict(), "custom_metadata": custom, "version": number}


def check_metadata_cas(config: Config, metadata: Metadata | None, data: dict[str, Any]) -> None:
    """Raise ApiError 400 when `metadata_cas` is missing or wrong; `metadata` None: there is none yet."""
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
    """When a version that begins to count `now` deletes itself, "" for never."""
    seconds = deletion_delay(config, metadata)
    return timestamp(now + timedelta(seconds=seconds)) if seconds else ""


def deletion_delay(config: Config, metadata: Metadata) -> float:
    """Seconds after which a new version deletes itself, 0 for never: the smaller of mount's and key's settings."""
    mount, own = config.delete_version_after, metadata.delete_version_after
    if mount < 0 or own < 0:
        return 0.0
    return min(mount, own) if mount and own else mount or own


def check_custom_metadata(custom: dict[str, str]) -> dict[str, str]:
    """The same, if it is within OpenBao's limits (64 keys, 128 and 512 bytes). Raises ApiError 400."""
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
    """Between one and `most`. A long text is not encoded to be told so."""
    return 1 <= len(text) <= most and len(text.encode()) <= most


def merge_patch(target: Any, patch: Any) -> Any:
    """RFC 7396: `patch` laid over `target`; neither is changed."""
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
    """The same keys with every leaf None; `depth` 0 is unlimited, else deeper objects become None too."""
    return {
        key: strip_values(value, depth - 1 if depth else 0)
        if isinstance(value, dict) and value and depth != 1
        else None
        for key, value in data.items()
    }
