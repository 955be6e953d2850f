# SPDX-License-Identifier: Apache-2.0
"""The stored form of entities and groups, and of the indexes that find them. This module does no I/O.

The indexes ignore the case of names. In storage keys they are hashed, because a snapshot shows its keys and an alias
can be a role ID.
"""

from __future__ import annotations

import time
import uuid
from collections.abc import Callable, Iterable

import msgspec

from holdfast.logical import fields
from holdfast.logical.response import ApiError

PREFIX = "identity/"  # All other keys of this module are relative to it.
REVISION = "revision"  # Written with every change. Its value stays the same if only entities' own records change.
INTERNAL = "internal"
EXTERNAL = "external"
RESERVED_POLICIES = ("root", "response-wrapping")

Salted = Callable[[str], str]
"""A function that hashes a name with the cluster's salt."""


def new_id() -> str:
    """Return a random ID for an entity, a group or an alias."""
    return str(uuid.uuid4())


def now() -> str:
    """Return the current time as it is stored."""
    return fields.format_time(time.time())


class Alias(msgspec.Struct, kw_only=True):
    """The name of an entity or group in one auth method. Logins set `metadata`, and operators `custom_metadata`."""

    name: str
    mount_accessor: str
    id: str = msgspec.field(default_factory=new_id)
    metadata: dict[str, str] = {}
    custom_metadata: dict[str, str] = {}
    creation_time: str = msgspec.field(default_factory=now)
    last_update_time: str = msgspec.field(default_factory=now)


class Principal(msgspec.Struct, kw_only=True):
    """The fields that entities and groups share. A group has at most one alias."""

    name: str = ""
    id: str = msgspec.field(default_factory=new_id)
    metadata: dict[str, str] = {}
    policies: list[str] = []
    aliases: list[Alias] = []
    creation_time: str = msgspec.field(default_factory=now)
    last_update_time: str = msgspec.field(default_factory=now)

    def __post_init__(self) -> None:
        self.name = self.name or f"{self.kind()}_{self.id[:8]}"

    @classmethod
    def kind(cls) -> str:
        """Return "entity" or "group", as in API paths and storage keys."""
        return cls.__name__.lower()

    def alias_at(self, accessor: str) -> Alias | None:
        """Return the alias in the auth method with this accessor, or None."""
        for alias in self.aliases:
            if alias.mount_accessor == accessor:
                return alias
        return None

    def has_alias(self, accessor: str, name: str) -> bool:
        """Return whether an alias in the auth method with this accessor has exactly this name."""
        return any(alias.mount_accessor == accessor and alias.name == name for alias in self.aliases)


class Entity(Principal, kw_only=True):
    """A person or program. `merged_entity_ids` comes only from a snapshot of another product."""

    disabled: bool = False
    merged_entity_ids: list[str] = []


class Group(Principal, kw_only=True):
    """A set of entities and groups. Logins decide the entities of an external group."""

    type: str = INTERNAL
    modify_index: int = 0


def record_key(kind: str, principal_id: str = "") -> str:
    """Return the key of an entity or group. Without an ID, return the prefix of all of them."""
    return f"{kind}/{principal_id}"


def name_key(salted: Salted, kind: str, name: str) -> str:
    """Return the key of the index entry that has the ID for a name."""
    return f"{kind}-name/{salted('identity:' + name.lower())}"


def alias_key(kind: str, alias_id: str) -> str:
    """Return the key of the index entry that has the ID of an alias's owner."""
    return f"{kind}-alias/{alias_id}"


def login_key(salted: Salted, kind: str, accessor: str, name: str) -> str:
    """Return the key of the index entry that has the ID for an alias name in one auth method."""
    digest = salted(f"identity:{accessor}:{name.lower()}")
    return f"{kind}-login/{digest}"


def members_key(group_id: str, kind: str) -> str:
    """Return the prefix of the keys that list a group's entities or its member groups."""
    return f"members/{group_id}/{kind}/"


def groups_key(member_id: str) -> str:
    """Return the prefix of the keys that list the groups in which an entity or group is a direct member."""
    return f"groups-of/{member_id}/"


def membership_keys(group_id: str, kind: str, member_id: str) -> tuple[str, str]:
    """Return the two keys that record one membership."""
    return members_key(group_id, kind) + member_id, groups_key(member_id) + group_id


def entries(salted: Salted, principal: Principal) -> dict[str, bytes]:
    """Return the storage entries of an entity or group: its record, and the indexes for its name and aliases."""
    kind = principal.kind()
    indexes = [name_key(salted, kind, principal.name)]
    for alias in principal.aliases:
        indexes.append(alias_key(kind, alias.id))
        indexes.append(login_key(salted, kind, alias.mount_accessor, alias.name))
    record = {record_key(kind, principal.id): msgspec.json.encode(principal)}
    return record | dict.fromkeys(indexes, principal.id.encode())


def policy_names(names: Iterable[str]) -> list[str]:
    """Return the policies for an entity or group, normalised. Raises ApiError 400 for one that it must never have."""
    policies = sorted({name.strip().lower() for name in names if name.strip()})
    for name in RESERVED_POLICIES:
        if name in policies:
            raise ApiError(400, f"policies cannot contain {name}")
    return policies
