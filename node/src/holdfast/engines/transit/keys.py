# SPDX-License-Identifier: Apache-2.0
"""A named transit key with its settings and versions. Methods raise ApiError 400, and do no I/O.

Its record at `policy/` has the versions that may decrypt. The one at `archive/` has all that have not been trimmed.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from holdfast.engines.transit.versions import TYPES, KeyType, Version
from holdfast.framework.records import Record, encode
from holdfast.framework.schema import Schema, flag, number, period
from holdfast.logical import fields
from holdfast.logical.response import ApiError

POLICY_PREFIX = "policy/"
ARCHIVE_PREFIX = "archive/"
AT_CREATION = ("exportable", "allow_plaintext_backup", "auto_rotate_period")
SETTINGS = Schema(
    number("min_decryption_version", "The oldest version that may decrypt and verify.", 1),
    number("min_encryption_version", "The oldest version that may encrypt and sign, or 0."),
    flag("deletion_allowed", "Allow deleting the key."),
    flag("exportable", "Allow exporting the key. This cannot be undone."),
    flag("allow_plaintext_backup", "Allow a backup of an exportable key. This cannot be undone."),
    period("auto_rotate_period", "Rotate the key after this time, which is at least an hour, or 0 for never."),
)
_UNSUPPORTED = ("derived", "convergent_encryption", "Imported", "soft_deleted", "version_template", "storage_prefix")
_HOUR = 3600


def problem(record: Mapping[str, Any]) -> str:
    """Return why holdfast cannot serve a key from OpenBao or Vault, or ""."""
    if record["type"] not in range(len(TYPES)):
        return "its type is not supported"
    for name in _UNSUPPORTED:
        if record.get(name):
            return f"{name.lower()} is not supported"
    return ""


def requested_type(data: Mapping[str, Any]) -> KeyType:
    """Return the type of a new key."""
    for name in ("derived", "convergent_encryption"):
        if fields.boolean(data, name):
            raise ApiError(400, f"{name} is not supported; use a key for each purpose, or associated_data")
    if fields.integer(data, "key_size"):
        raise ApiError(400, "key_size is not supported, because the type decides the size")
    name = fields.string(data, "type") or TYPES[0].name
    for kind in TYPES:
        if kind.name == name:
            return kind
    choices = ", ".join(sorted(kind.name for kind in TYPES))
    raise ApiError(400, f"invalid type: it must be {choices}")


class Key:
    """A key. To change it, give its `archive` too."""

    def __init__(self, record: Record, archive: Record | None = None) -> None:
        self.record = record
        self.kind = TYPES[int(record["type"])]
        archived = (archive or {}).get("keys") or ()
        stored = dict(enumerate(archived, record.get("min_available_version", 0)))
        for name, material in record["keys"].items():
            stored[int(name)] = material
        self.versions: dict[int, Version] = {}
        for version_number, material in sorted(stored.items()):
            if 0 < version_number <= self.latest:
                self.versions[version_number] = Version(self.kind, version_number, material)

    @classmethod
    def new(cls, name: str, kind: KeyType, versions: Mapping[int, Record]) -> Key:
        """Return a key with these versions and the default settings."""
        first = min(versions)
        limits = {
            "min_available_version": first if first > 1 else 0,
            "min_decryption_version": first,
            "latest_version": max(versions),
        }
        return cls({**SETTINGS.new(), **limits, "name": name, "type": TYPES.index(kind), "keys": versions})

    @property
    def latest(self) -> int:
        """Return the number of the newest version."""
        return int(self.record["latest_version"])

    @property
    def usable(self) -> list[Version]:
        """Return the versions that may decrypt."""
        versions = self.versions.values()
        return [version for version in versions if version.number >= self.record["min_decryption_version"]]

    def records(self) -> tuple[Record, Record]:
        """Return the key's record and its archive. An archive that was never trimmed begins with an empty version 0."""
        first = self.record.get("min_available_version", 0)
        keys = {str(version.number): version.record for version in self.usable}
        archived: list[Record] = []
        for version_number in range(first, self.latest + 1):
            if version_number == 0:
                archived.append({})
            else:
                archived.append(self.versions[version_number].record)
        policy = {**self.record, "keys": keys, "archive_version": self.latest, "archive_min_version": first}
        return policy, {"keys": archived}

    def entries(self, name: str) -> dict[str, bytes]:
        """Return the key's storage entries."""
        policy, archive = self.records()
        return {POLICY_PREFIX + name: encode(policy), ARCHIVE_PREFIX + name: encode(archive)}

    def for_reading(self, number: int) -> Version:
        """Return the version that a ciphertext or signature names."""
        if number > self.latest:
            raise ApiError(400, "invalid ciphertext or signature: version is too new")
        if number < self.record["min_decryption_version"]:
            raise ApiError(400, "ciphertext or signature version is disallowed by policy (too old)")
        return self.versions[number]

    def for_writing(self, data: Mapping[str, Any]) -> Version:
        """Return the version that a request's `key_version` names, which is the newest by default."""
        requested = fields.natural(data, "key_version") or self.latest
        oldest = max(self.record["min_decryption_version"], self.record.get("min_encryption_version", 0))
        if not oldest <= requested <= self.latest:
            raise ApiError(400, f"invalid key_version: it must be from {oldest} to {self.latest}")
        return self.versions[requested]

    def add(self, kind: KeyType, version: Record) -> None:
        """Add a version that was generated for a key of the type `kind`."""
        if kind != self.kind:
            raise ApiError(409, "the key was replaced while it was being rotated; try again")
        self.record["latest_version"] += 1
        self.versions[self.latest] = Version(kind, self.latest, version)

    def configure(self, data: Mapping[str, Any]) -> None:
        """Change the settings. As in OpenBao, an attempt to forbid exports or backups again has no effect."""
        record = self.record
        lasting = {name: True for name in ("exportable", "allow_plaintext_backup") if record.get(name)}
        SETTINGS.apply(record, data)
        record.update(lasting, min_decryption_version=record["min_decryption_version"] or 1)
        settings = SETTINGS.shown(record)
        oldest = min(self.versions)
        if not oldest <= settings["min_decryption_version"] <= self.latest:
            raise ApiError(400, f"invalid min_decryption_version: it must be from {oldest} to {self.latest}")
        oldest_for_encryption = settings["min_encryption_version"] or self.latest
        if not settings["min_decryption_version"] <= oldest_for_encryption <= self.latest:
            raise ApiError(
                400, f"invalid min_encryption_version: it must be 0, or from min_decryption_version to {self.latest}"
            )
        if 0 < settings["auto_rotate_period"] < _HOUR:
            raise ApiError(400, "invalid auto_rotate_period: it must be 0, or at least an hour")

    def trim(self, first: int) -> None:
        """Remove the versions before `first` for good."""
        limit = min(self.record["min_decryption_version"], self.record.get("min_encryption_version", 0))
        if not min(self.versions) <= first <= limit:
            raise ApiError(
                400,
                f"invalid min_available_version: it must be at least {min(self.versions)}, and both "
                "min_decryption_version and min_encryption_version must have reached it",
            )
        self.record["min_available_version"] = first

    def is_due(self, now: float) -> bool:
        """Return whether the key must be rotated by itself."""
        interval = SETTINGS.shown(self.record)["auto_rotate_period"]
        if not interval:
            return False
        created = self.versions[self.latest].record["creation_time"]
        return bool(now >= created + interval)

    def describe(self) -> Record:
        """Return the fields of a read, except the versions."""
        return {
            **SETTINGS.shown(self.record),
            "derived": False,
            "imported_key": False,
            "soft_deleted": False,
            "name": self.record["name"],
            "type": self.kind.name,
            "latest_version": self.latest,
            "min_available_version": self.record.get("min_available_version", 0),
            "supports_encryption": self.kind.encrypts,
            "supports_decryption": self.kind.encrypts,
            "supports_derivation": self.kind.family not in ("rsa", "ec"),  # This describes the type.
            "supports_signing": self.kind.signs,
        }
