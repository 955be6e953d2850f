# SPDX-License-Identifier: Apache-2.0
"""The stored form of mounts: one barrier entry for each, as in OpenBao (develop/formats.md: Barrier)."""

from __future__ import annotations

import json
import re
import secrets
import uuid
import zlib
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any

from holdfast.auth import lockout
from holdfast.auth.registry import AUTH
from holdfast.auth.token.entry import TOKEN_TYPES
from holdfast.auth.types import AuthMethod
from holdfast.barrier.barrier import Barrier
from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.logical.response import ApiError
from holdfast.storage.types import Item

MOUNT_PREFIX = "core/mounts/"
LOCAL_PREFIX = "core/local-mounts/"
AUTH_PREFIX = "core/auth/"
DATA_PREFIX, AUTH_DATA_PREFIX = "logical/", "auth/"
# Followed by a mount's UUID. Marks a disabled mount whose data is still being deleted.
UNMOUNTED_PREFIX = "core/unmounted/"
# Keys that hold a whole table in one value, as Vault and older versions of OpenBao store it.
TABLES = ("core/mounts", "core/local-mounts", "core/auth")
PROTECTED_AUTH = ("token/",)
AUTH_PATH = "auth/"
BUILT_IN = ("cubbyhole", "identity", "system", "token")  # Types of the mounts that every cluster starts with.
PROTECTED = ("audit/", "auth/", "sys/", "cubbyhole/", "identity/")
_PATH = re.compile(r"[^\s/][^/\x00-\x1f\x7f]*(?:/[^/\x00-\x1f\x7f]+)*/")
CASE_SENSITIVE_ALIAS = "case_sensitive_alias"
PLUGIN_VERSION = "v0+builtin.holdfast"
_KNOWN_FIELDS = frozenset(
    (
        "table",
        "path",
        "type",
        "description",
        "uuid",
        "accessor",
        "config",
        "options",
        "local",
        "seal_wrap",
        "namespace_id",
        "next_options",
    )
)  # The known fields of a stored entry.


@dataclass(slots=True)
class MountEntry:
    """The settings of one mount.

    `path` ends in "/". `config` holds TTLs in whole seconds, and strings as the API shows them. `next_options` is set
    while the mount's data is being upgraded, and then replaces `options`.
    """

    path: str
    type: str
    description: str = ""
    uuid: str = field(default_factory=lambda: str(uuid.uuid4()))
    accessor: str = ""
    options: dict[str, str] | None = None
    config: dict[str, Any] = field(default_factory=dict)
    local: bool = False
    seal_wrap: bool = False
    table: str = "mounts"
    next_options: dict[str, str] | None = None
    # Unknown fields written by a later version. They are preserved.
    more: dict[str, Any] = field(default_factory=dict, repr=False)

    def __post_init__(self) -> None:
        self.accessor = self.accessor or f"{'auth_' if self.table == 'auth' else ''}{self.type}_{secrets.token_hex(4)}"

    @property
    def key(self) -> str:
        """Return the storage key under which this mount's settings are stored."""
        if self.table == "auth":
            return AUTH_PREFIX + self.uuid
        return (LOCAL_PREFIX if self.local and self.path == "cubbyhole/" else MOUNT_PREFIX) + self.uuid

    @property
    def prefix(self) -> str:
        """Return the prefix of the request paths that this mount serves."""
        return AUTH_PATH + self.path if self.table == "auth" else self.path

    @property
    def data(self) -> str:
        """Return the prefix of the storage keys that hold this mount's data."""
        return f"{AUTH_DATA_PREFIX if self.table == 'auth' else DATA_PREFIX}{self.uuid}/"

    @property
    def shown_options(self) -> dict[str, str] | None:
        """Return the options that clients see. During an upgrade, these are already the new ones."""
        return self.next_options or self.options

    @property
    def is_case_sensitive_by_default(self) -> bool:
        """Return whether this type of mount tells apart aliases that differ in case, unless it is tuned otherwise."""
        method = AUTH.get(self.type) if self.table == "auth" else None
        return method is not None and issubclass(method, AuthMethod) and method.case_sensitive_alias

    @property
    def is_case_sensitive(self) -> bool:
        """Return whether a login's name must have the spelling of its alias."""
        return bool(self.config.get(CASE_SENSITIVE_ALIAS, self.is_case_sensitive_by_default))

    def to_bytes(self) -> bytes:
        """Serialise the entry in OpenBao's storage format, which has durations in nanoseconds."""
        config = dict(self.config)
        for name in ("default_lease_ttl", "max_lease_ttl"):
            if config.get(name):
                config[name] = int(config[name]) * 10**9
        if (
            "token_type" in config and self.type != "token"
        ):  # The token mount stores the name instead, as stored data has it.
            config["token_type"] = TOKEN_TYPES.index(config["token_type"])
        return json.dumps(
            {
                **self.more,
                "table": self.table,
                "path": self.path,
                "type": self.type,
                "description": self.description,
                "uuid": self.uuid,
                "accessor": self.accessor,
                "config": config,
                "options": self.options,
                "local": self.local,
                "seal_wrap": self.seal_wrap,
                "namespace_id": "root",
                **({"next_options": self.next_options} if self.next_options else {}),
            }
        ).encode()

    @classmethod
    def from_bytes(cls, value: bytes) -> MountEntry:
        """Parse an entry that `to_bytes` has serialised. Raises ApiError 500 for an unknown format."""
        try:
            return cls.from_dict(json.loads(value))
        except ValueError:
            raise ApiError(500, "a mount table entry has an unknown format") from None

    @classmethod
    def from_dict(cls, stored: dict[str, Any]) -> MountEntry:
        """Build an entry from its stored JSON object. Raises ApiError 500 for an unknown format."""
        try:
            config = dict(stored.get("config") or {})
            for name in ("default_lease_ttl", "max_lease_ttl"):
                if config.get(name):
                    config[name] = int(config[name]) // 10**9
            if isinstance(config.get("token_type"), int):
                config["token_type"] = TOKEN_TYPES[config["token_type"]]
            return cls(
                stored["path"],
                stored["type"],
                stored.get("description", ""),
                stored["uuid"],
                stored.get("accessor", ""),
                stored.get("options"),
                config,
                stored.get("local", False),
                stored.get("seal_wrap", False),
                stored.get("table", "mounts"),
                stored.get("next_options"),
                {name: value for name, value in stored.items() if name not in _KNOWN_FIELDS},
            )
        except (ValueError, LookupError, TypeError, AttributeError):
            raise ApiError(500, "a mount table entry has an unknown format") from None

    def info(self) -> dict[str, Any]:
        """Return this mount's settings as sys/mounts and sys/auth show them."""
        config = {"default_lease_ttl": 0, "force_no_cache": False, "max_lease_ttl": 0, **self.config}
        if self.is_case_sensitive:
            config[CASE_SENSITIVE_ALIAS] = True
        if lockout.LOCKOUT_CONFIG_FIELD in config:
            config[lockout.LOCKOUT_CONFIG_FIELD] = lockout.shown(config[lockout.LOCKOUT_CONFIG_FIELD] or {})
        return {
            "accessor": self.accessor,
            "config": config,
            **({"deprecation_status": "supported"} if self.type not in BUILT_IN else {}),
            "description": self.description,
            "external_entropy_access": False,
            "local": self.local,
            "options": self.shown_options,
            "plugin_version": "",
            "running_plugin_version": PLUGIN_VERSION,
            "running_sha256": "",
            "seal_wrap": self.seal_wrap,
            "type": self.type,
            "uuid": self.uuid,
        }


def built_in(*, dev: bool = False) -> list[MountEntry]:
    """Return the mounts of a new cluster. A development server also gets KV version 2 at `secret/`."""
    entries = [
        MountEntry("cubbyhole/", "cubbyhole", "per-token private secret storage", local=True),
        MountEntry(
            "identity/", "identity", "identity store", config={"passthrough_request_headers": ["Authorization"]}
        ),
        MountEntry(
            "sys/",
            "system",
            "system endpoints used for control, policy and debugging",
            config={"passthrough_request_headers": ["Accept"]},
            seal_wrap=True,
        ),
        MountEntry(
            "token/", "token", "token based credentials", config={"token_type": "default-service"}, table="auth"
        ),
    ]
    if dev:
        entries.append(MountEntry("secret/", "kv", "key/value secret storage", options={"version": "2"}))
    return entries


def initial(*, dev: bool = False) -> dict[str, bytes]:
    """Return the storage entries that init writes for the built-in mounts."""
    return {entry.key: entry.to_bytes() for entry in built_in(dev=dev)}


async def read_tables(barrier: Barrier) -> tuple[list[MountEntry], list[MountEntry]]:
    """Read the stored entries, and return those of the secrets engines and those of the auth methods.

    A table stored as a single value takes precedence over per-mount entries. Raises ApiError 500 for an unknown format.
    """
    return (
        await _entries(barrier, TABLES[:2], (MOUNT_PREFIX, LOCAL_PREFIX)),
        await _entries(barrier, TABLES[2:], (AUTH_PREFIX,)),
    )


async def _entries(barrier: Barrier, tables: Iterable[str], prefixes: Iterable[str]) -> list[MountEntry]:
    stored = [whole_table(key, await barrier.get(key)) for key in tables]
    if any(table is not None for table in stored):
        return [MountEntry.from_dict(raw) for table in stored for raw in table or ()]
    found = []
    with TimeSlicer() as rest:
        for prefix in prefixes:
            async for page in barrier.scan(prefix):
                for key in page:
                    await rest()
                    if (item := await barrier.get(key)) is not None:
                        found.append(MountEntry.from_bytes(item.value))
    return found


def whole_table(key: str, item: Item | None) -> list[dict[str, Any]] | None:
    """Return the entries of a table stored as a single value, or None if `item` is None.

    Raises ApiError 500 for an unknown format.
    """
    if item is None:
        return None
    value = item.value
    try:
        if value[:1] == b"G":  # "G" marks a compressed value, and a gzip stream follows.
            value = zlib.decompress(value[1:], 31)
        return list(json.loads(value)["entries"] or ())
    except (ValueError, LookupError, TypeError, zlib.error):
        raise ApiError(500, f"the mount table {key} has an unknown format") from None


def check_path(entry: MountEntry) -> None:
    """Raise ApiError 400 if the path of `entry` is reserved or invalid."""
    path, protected = entry.path, PROTECTED_AUTH if entry.table == "auth" else PROTECTED
    if any(path == name or path.startswith(name) for name in protected):
        raise ApiError(400, f'cannot mount "{path}"')
    if not _PATH.fullmatch(path) or "*" in path or "+" in path or "//" in path or path.startswith("."):
        raise ApiError(400, f'"{path}" cannot be the path of a mount')
