# SPDX-License-Identifier: Apache-2.0
"""The protocol buffers in which OpenBao and Vault store entities, groups and aliases. This module does no I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping

from cryptography.hazmat.primitives import hashes

from holdfast.convert.encoding import decompressed, parse_time, time_text
from holdfast.framework.records import SECOND
from holdfast.identity.records import INTERNAL, Alias, Entity, Group
from holdfast.protobuf import Message, number, part

# The folders of the buckets, below the data of the identity mount.
ENTITIES = "packer/buckets/"
GROUPS = "packer/group/buckets/"
LOCAL_ALIASES = "packer/local-aliases/buckets/"
_TYPES = {ENTITIES: "Entity", GROUPS: "Group", LOCAL_ALIASES: "LocalAliases"}
ROOT_NAMESPACE = "root"


def items(bucket: bytes) -> Iterator[Message]:
    """Yield the entities, groups or lists of local aliases in a stored bucket."""
    for item in Message(decompressed(bucket)).messages(2):
        yield Message(Message(item.raw(2)).raw(2))


def decode_alias(stored: Message) -> Alias:
    """Return holdfast's record for an alias."""
    return Alias(
        id=stored.text(1),
        mount_accessor=stored.text(4),
        metadata=stored.pairs(6),
        name=stored.text(7),
        creation_time=_read_time(stored, 8),
        last_update_time=_read_time(stored, 9),
        custom_metadata=stored.pairs(12),
    )


def decode_entity(stored: Message) -> Entity:
    """Return holdfast's record for an entity."""
    return Entity(
        aliases=[decode_alias(alias) for alias in stored.messages(1)],
        id=stored.text(2),
        name=stored.text(3),
        metadata=stored.pairs(4),
        creation_time=_read_time(stored, 5),
        last_update_time=_read_time(stored, 6),
        merged_entity_ids=stored.texts(7),
        policies=stored.texts(8),
        disabled=bool(stored.number(11)),
    )


def decode_group(stored: Message) -> tuple[Group, list[str], list[str]]:
    """Return holdfast's record for a group, the IDs of its parents, and those of its entities."""
    group = Group(
        id=stored.text(1),
        name=stored.text(2),
        policies=stored.texts(3),
        metadata=stored.pairs(6),
        creation_time=_read_time(stored, 7),
        last_update_time=_read_time(stored, 8),
        modify_index=stored.number(9),
        aliases=[decode_alias(alias) for alias in stored.messages(11)],
        type=stored.text(12) or INTERNAL,
    )
    return group, stored.texts(4), stored.texts(5)


def encode_entity(entity: Entity, local: Collection[str] = ()) -> bytes:
    """Return the message for an entity, without its aliases in the mounts whose accessors are in `local`."""
    aliases = [part(1, _alias(alias, entity.id)) for alias in entity.aliases if alias.mount_accessor not in local]
    return b"".join((
        *aliases,
        _texts(2, entity.id),
        _texts(3, entity.name),
        _pairs(4, entity.metadata),
        _time(5, entity.creation_time),
        _time(6, entity.last_update_time),
        _texts(7, *entity.merged_entity_ids),
        _texts(8, *entity.policies),
        _texts(9, _bucket_key(ENTITIES, entity.id)),
        number(11, entity.disabled),
        _texts(12, ROOT_NAMESPACE),
    ))  # fmt: skip


def encode_local_aliases(entity: Entity, local: Collection[str]) -> bytes:
    """Return the message for an entity's aliases in the `local` mounts (by accessor), or b"" if it has none."""
    aliases = [alias for alias in entity.aliases if alias.mount_accessor in local]
    return b"".join(part(1, _alias(alias, entity.id) + number(13, 1)) for alias in aliases)


def encode_group(group: Group, parents: Iterable[str], entities: Iterable[str]) -> bytes:
    """Return the message for a group, given the IDs of its parents and of its entities."""
    return b"".join((
        _texts(1, group.id),
        _texts(2, group.name),
        _texts(3, *group.policies),
        _texts(4, *parents),
        _texts(5, *entities),
        _pairs(6, group.metadata),
        _time(7, group.creation_time),
        _time(8, group.last_update_time),
        number(9, group.modify_index),
        _texts(10, _bucket_key(GROUPS, group.id)),
        *(part(11, _alias(alias, group.id)) for alias in group.aliases),
        _texts(12, group.type),
        _texts(13, ROOT_NAMESPACE),
    ))  # fmt: skip


def buckets(folder: str, messages: Mapping[str, bytes]) -> dict[str, bytes]:
    """Return the uncompressed buckets by key, given all messages of one folder by ID."""
    items_by_bucket = defaultdict(list)
    for item_id, message in messages.items():
        typed_message = _texts(1, f"type.googleapis.com/identity.{_TYPES[folder]}") + part(2, message)
        item = _texts(1, item_id) + part(2, typed_message)
        items_by_bucket[_bucket_key(folder, item_id)].append(part(2, item))
    return {key: _texts(1, key) + b"".join(parts) for key, parts in items_by_bucket.items()}


def _bucket_key(folder: str, item_id: str) -> str:
    """Return the key of an item's bucket. The format prescribes MD5, which hashlib may lack in FIPS mode."""
    digest = hashes.Hash(hashes.MD5())  # noqa: S303
    digest.update(item_id.encode())
    return f"{folder}{digest.finalize()[0]}"


def _alias(alias: Alias, owner_id: str) -> bytes:
    return b"".join((
        _texts(1, alias.id),
        _texts(2, owner_id),
        _texts(4, alias.mount_accessor),
        _pairs(6, alias.metadata),
        _texts(7, alias.name),
        _time(8, alias.creation_time),
        _time(9, alias.last_update_time),
        _texts(11, ROOT_NAMESPACE),
        _pairs(12, alias.custom_metadata),
        _texts(14, _bucket_key(LOCAL_ALIASES, owner_id)),
    ))  # fmt: skip


def _texts(field: int, *values: str) -> bytes:
    return b"".join(part(field, value.encode()) for value in values)


def _pairs(field: int, values: Mapping[str, str]) -> bytes:
    return b"".join(part(field, _texts(1, name) + _texts(2, value)) for name, value in values.items())


def _time(field: int, text: str) -> bytes:
    seconds, nanoseconds = divmod(parse_time(text), SECOND)
    return part(field, number(1, seconds) + number(2, nanoseconds))


def _read_time(stored: Message, field: int) -> str:
    moment = Message(stored.raw(field))
    return time_text(moment.number(1) * SECOND + moment.number(2))
