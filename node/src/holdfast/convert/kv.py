# SPDX-License-Identifier: Apache-2.0
"""The conversion of KV mounts.

Version 1 is stored alike everywhere. For version 2, holdfast stores plain paths and JSON, while OpenBao and Vault store
encrypted paths and protocol buffers (develop/formats.md: Conversion).
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import os
import posixpath
import string
import time
import uuid
from functools import lru_cache

from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from holdfast.convert import differences
from holdfast.convert.behaviour import rows
from holdfast.convert.encoding import NEVER, parse_time, time_text
from holdfast.convert.move import Move
from holdfast.convert.report import listed
from holdfast.core.mounts.entry import MountEntry
from holdfast.engines.kv2_model import Config, Metadata, Version
from holdfast.framework.records import SECOND
from holdfast.protobuf import Message, number, part

BACKEND_UUID = "backend_aware_uuid"  # The field of a mount entry that names the folder of its version 2 data.
_DIGITS = string.digits + string.ascii_lowercase + string.ascii_uppercase


def convert(move: Move, mount: MountEntry) -> None:
    """Move the secrets of a KV mount."""
    stores = move.stores
    versioned = (mount.options or {}).get("version") == "2"
    base = mount.data
    if versioned and not move.outward:
        base += f"{mount.more.get(BACKEND_UUID)}/"
    secrets = base + "metadata/" if versioned else base
    keys = stores.unclaimed(secrets)
    move.report.moves["secrets"] += len(keys)
    unclean_paths = []
    if move.outward:
        paths = (key.removeprefix(secrets) for key in keys)
        unclean_paths = [path for path in paths if path != _cleaned(path)]
    if unclean_paths:
        problem = f"{move.target.title} cannot address the secrets {listed(unclean_paths)} in {mount.path}; rename them"
    elif not all(key.startswith(base) for key in stores.unclaimed(mount.data)):
        problem = f"the mount {mount.path} is being upgraded to KV version 2; wait for that"
    else:
        problem = ""
    if problem:
        move.report.problems.append(f"{problem}, and save a new snapshot")
        stores.drop_below(mount.data)
    elif versioned and move.inward:
        _read_foreign(move, mount, base)
    elif versioned and move.outward:
        _write_foreign(move, mount)
    else:
        if versioned:
            differences.check(move, mount.prefix, {rows.METADATA_CAS: _requires_metadata_cas(move, base)})
        stores.carry_below(mount.data)


def _requires_metadata_cas(move: Move, base: str) -> bool:
    """Return whether a version 2 mount of OpenBao, or one of its secrets, has `metadata_cas_required`."""
    keys = (*move.stores.old.keys(base + "config"), *move.stores.old.keys(base + "metadata/"))
    return any(Message(move.stores.read(key)).number(400) for key in keys)


def _cleaned(path: str) -> str:
    """Return the path under which OpenBao and Vault store a secret."""
    return posixpath.normpath("/" + path).lstrip("/")


def _version_key(base: str, salt: bytes, path: str, version: int) -> str:
    digest = hashlib.sha256(salt + f"{path}|{version}".encode()).hexdigest()
    return f"{base}versions/{digest[:3]}/{digest[3:]}"


def _nanoseconds(message: Message, field: int) -> int:
    """Return a field of the type Timestamp or Duration in nanoseconds, or 0 if it is absent."""
    raw = message.raw(field)
    if not raw:
        return 0
    value = Message(raw)
    return value.number(1) * SECOND + value.number(2)


def _time_field(field: int, nanoseconds: int) -> bytes:
    """Encode a field of the type Timestamp or Duration. Zero is omitted."""
    if not nanoseconds:
        return b""
    sign = -1 if nanoseconds < 0 else 1
    seconds, rest = divmod(abs(nanoseconds), SECOND)
    return part(field, number(1, sign * seconds) + number(2, sign * rest))


def _read_foreign(move: Move, mount: MountEntry, base: str) -> None:
    """Rewrite a version 2 mount of OpenBao or Vault, whose data is below `base`, in holdfast's layout."""
    stores = move.stores
    incomplete = []
    salt = stores.read(base + "salt") if base + "salt" in stores.old else b""
    if base + "config" in stores.old:
        stored = Message(stores.take(base + "config"))
        config = Config(
            max_versions=stored.number(1),
            cas_required=bool(stored.number(2)),
            delete_version_after=_nanoseconds(stored, 3) / SECOND,
            metadata_cas_required=bool(stored.number(400)),
        )
        stores.put(mount.data + "config", config.to_bytes())
    for key in stores.unclaimed(base + "metadata/"):
        stored = Message(stores.take(key))
        metadata = _decode_metadata(stored)
        path = _cleaned(stored.text(1))
        if not path:
            raise ValueError("the secret has no name")
        for version, record in metadata.versions.items():
            if record.destroyed:
                continue
            version_key = _version_key(base, salt, path, version)
            if version_key not in stores.old:  # It may be derived from the path as the client wrote it.
                version_key = _version_key(base, salt, stored.text(1), version)
            if version_key in stores.old:
                data = Message(stores.take(version_key)).raw(1)
                stores.put(f"{mount.data}versions/{path}/{version}", data or b"null")
            else:
                record.destroy()
                incomplete.append(path)
        stores.put(f"{mount.data}metadata/{path}", metadata.to_bytes())
    stores.drop(*(base + name for name in ("salt", "policy/metadata", "archive/metadata", "upgrading")))
    stores.drop_below(base + "versions/")  # No metadata refers to these, so no client could read them.
    if incomplete:
        move.report.notes.append(f"The snapshot lacks the data of versions of {listed(incomplete)} in {mount.path}.")


def _decode_metadata(stored: Message) -> Metadata:
    versions = {}
    for item in stored.messages(2):
        stored_version = Message(item.raw(2))
        created_time = time_text(_nanoseconds(stored_version, 1))
        version = Version((created_time, "", 0))
        versions[item.number(1)] = version
        if deletion := _nanoseconds(stored_version, 2):
            version.set_deletion(time_text(deletion), deleted=deletion <= time.time_ns())
        if stored_version.number(3):
            version.destroy()
    return Metadata(
        created_time=time_text(_nanoseconds(stored, 5)),
        updated_time=time_text(_nanoseconds(stored, 6)),
        current_version=stored.number(3),
        oldest_version=stored.number(4),
        max_versions=stored.number(7),
        cas_required=bool(stored.number(8)),
        delete_version_after=_nanoseconds(stored, 9) / SECOND,
        custom_metadata=stored.pairs(10) or None,
        versions=dict(sorted(versions.items())),
        current_metadata_version=stored.number(401),
        metadata_cas_required=bool(stored.number(400)),
    )


def _write_foreign(move: Move, mount: MountEntry) -> None:
    """Rewrite a version 2 mount of holdfast in the layout of OpenBao and Vault."""
    stores = move.stores
    backend = mount.more[BACKEND_UUID]
    base = f"{mount.data}{backend}/"
    salt = str(uuid.uuid4()).encode()
    path_key = os.urandom(32)
    _write_path_key(move, base, backend, path_key)
    stores.put(base + "salt", salt)
    stores.put(base + "upgrading", _time_field(1, time.time_ns()) + number(2, True))
    metadata_cas = False
    if mount.data + "config" in stores.old:
        config = Config.from_bytes(stores.take(mount.data + "config"))
        metadata_cas = config.metadata_cas_required
        differences.check(move, mount.prefix, {rows.VERSION_LIMIT: config.max_versions})
        delay = _time_field(3, round(config.delete_version_after * SECOND))
        encoded = number(1, config.max_versions) + number(2, config.cas_required) + delay + number(400, metadata_cas)
        stores.put(base + "config", encoded)

    @lru_cache(maxsize=4096)
    def encrypted(path: str) -> str:
        folder, _, name = path.rpartition("/")
        segment = encrypt_segment(path_key, f"{backend}/metadata/{folder}".removesuffix("/"), name)
        return f"{encrypted(folder)}/{segment}" if folder else segment

    for key in stores.unclaimed(mount.data + "metadata/"):
        path = key.removeprefix(mount.data + "metadata/")
        metadata = Metadata.from_bytes(stores.take(key))
        metadata_cas |= metadata.metadata_cas_required
        stores.put(f"{base}metadata/{encrypted(path)}", _encode_metadata(path, metadata))
        for version, record in metadata.versions.items():
            old_key = f"{mount.data}versions/{path}/{version}"
            if old_key in stores.old:
                created = _time_field(2, parse_time(record.as_dict()["created_time"]))
                stores.put(_version_key(base, salt, path, version), part(1, stores.take(old_key)) + created)
    differences.check(move, mount.prefix, {rows.METADATA_CAS: metadata_cas})


def _encode_metadata(path: str, metadata: Metadata) -> bytes:
    parts = [part(1, path.encode())]
    for version, record in metadata.versions.items():
        deletion = parse_time(record.deletion_time) if record.deletion_time else 0
        if record.deleted:  # It stays deleted even if the clock that recorded the time was ahead.
            deletion = min(deletion, time.time_ns())
        times = _time_field(1, parse_time(record.as_dict()["created_time"])) + _time_field(2, deletion)
        parts.append(part(2, number(1, version) + part(2, times + number(3, record.destroyed))))
    custom = (metadata.custom_metadata or {}).items()
    parts += (
        number(3, metadata.current_version),
        number(4, metadata.oldest_version),
        _time_field(5, parse_time(metadata.created_time)),
        _time_field(6, parse_time(metadata.updated_time)),
        number(7, metadata.max_versions),
        number(8, metadata.cas_required),
        _time_field(9, round(metadata.delete_version_after * SECOND)),
        *(part(10, part(1, name.encode()) + part(2, text.encode())) for name, text in custom),
        number(400, metadata.metadata_cas_required),
        number(401, metadata.current_metadata_version),
    )
    return b"".join(parts)


def encrypt_segment(secret: bytes, context: str, name: str) -> str:
    """Return the stored form of one segment of a secret's path. `context` names the folder that contains it."""
    derived = HKDF(SHA256(), 64, None, context.encode()).derive(secret)
    nonce = hmac.digest(derived[32:], name.encode(), "sha256")[:12]
    ciphertext = AESGCM(derived[:32]).encrypt(nonce, name.encode(), None)
    text = b"1:" + base64.b64encode(nonce + ciphertext)
    value = int.from_bytes(text)
    digits = []
    while value:
        value, digit = divmod(value, len(_DIGITS))
        digits.append(_DIGITS[digit])
    return "".join(reversed(digits))


def _write_path_key(move: Move, base: str, backend: str, secret: bytes) -> None:
    """Store the key with which the target encrypts the paths of a mount."""
    key = {
        "key": base64.b64encode(secret).decode(),
        "hmac_key": base64.b64encode(os.urandom(32)).decode(),
        "time": time_text(time.time_ns()),
        "creation_time": int(time.time()),
        "convergent_version": 3,
    }
    policy = {
        "name": "metadata",
        "keys": {"1": key},
        "type": 0,
        "derived": True,
        "kdf": 1,
        "convergent_encryption": True,
        "convergent_version": -1,
        "min_decryption_version": 1,
        "latest_version": 1,
        "archive_version": 1,
        "version_template": "{{version}}:",
        "storage_prefix": backend,
    }
    move.stores.put_record(base + "policy/metadata", policy)
    move.stores.put_record(base + "archive/metadata", {"keys": [{"time": NEVER}, key]})
