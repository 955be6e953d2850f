# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Inspection of a snapshot's state: its product, the number of its unseal keys, and whether given keys decrypt it.

`state.bin` is a sequence of records. Each is a varint length followed by the protobuf `{string key = 1; bytes value =
2; bool seal_wrap = 3}`. Keys are plaintext. Values are encrypted, except for `core/seal-config` and the list
of non-voters.
"""

from __future__ import annotations

import base64
import gzip
import hashlib
import json
import typing as t

from ..._base import protobuf
from ..._base.errors import ArchiveError, Refused
from ..._base.products import HOLDFAST, OPENBAO, VAULT, Product
from ..._base.reading import json_or_none
from ..seal.blob import KEY_ID, KEY_INFO, decrypt_aes_gcm, decrypt_blob, encrypt_aes_gcm
from ..seal.key_parser import share_bytes
from ..seal.shamir import combine
from . import archive as snapshot_archive

SEAL_CONFIG = b"core/seal-config"
ROOT_KEY = b"core/hsm/barrier-unseal-keys"
# Written once at initialisation, so its ciphertext is the same in all snapshots of a cluster and unique to that
# cluster.
ORIGIN = b"core/cluster/local/info"
RECOVERY_KEY = b"core/recovery-key"  # The secret that the recovery keys are shares of, encrypted by the seal.
KEYRING = b"core/keyring"
LEADER_LOCK = b"core/lock"
AUDIT_TABLES = (b"core/audit", b"core/local-audit")
NON_VOTERS = b"autopilot/non-voters"  # Only OpenBao has it: a JSON object whose keys are node IDs.
KEPT = (SEAL_CONFIG, ROOT_KEY, ORIGIN, RECOVERY_KEY, KEYRING, NON_VOTERS, *AUDIT_TABLES)
CATALOG = b"core/plugin-catalog/"  # The kind, name and version of an external plugin follow.
# Field numbers of a record.
KEY = 1
VALUE = 2
SEAL_WRAP = 3
RECORD_TYPES = {KEY: bytes, VALUE: bytes, SEAL_WRAP: int}
KEK_SIZE = 32
MAX_RECORD = 64 << 20
# Only Vault, and the first versions of OpenBao, keep a mount table in one record.
WHOLE_TABLES = (b"core/mounts", b"core/local-mounts", b"core/auth", b"core/local-auth")
# OpenBao and Vault write these at their first start, and holdfast never does.
VERSIONS = b"core/versions/"
NOT_HOLDFAST = (VERSIONS, b"core/wrapping/jwtkey", b"core/master")


class SnapshotContents:
    """A streaming parser of `state.bin` that collects the records needed to check a restore."""

    folders: tuple[bytes, ...] = (b"autopilot/", b"core/")  # Records elsewhere are skipped.

    def __init__(self, path: str) -> None:
        self.path = path
        self._rest = b""
        self._names: set[bytes] = set()
        self._values: dict[bytes, bytes] = {}
        self._legible = True

    def feed(self, piece: bytes) -> None:
        """Parse the next chunk of `state.bin`, which may have any size.

        Raises ArchiveError if it is not a valid sequence of records.
        """
        data = self._rest + piece
        position = 0
        while True:
            head = protobuf.varint(data, position)
            if head is None:
                break
            size, start = head
            if size > MAX_RECORD:
                raise self._damaged()
            if start + size > len(data):
                break
            self._record(data, start, start + size)
            position = start + size
        self._rest = data[position:]

    def glance(self, piece: bytes) -> None:
        """Parse the next chunk of a snapshot's `state.bin` like `feed`.

        If it is unreadable, discard the collected values instead of raising.
        """
        if self._legible:
            try:
                self.feed(piece)
            except ArchiveError:
                self._legible = False
                self._values.clear()

    def finish(self) -> None:
        """Raise ArchiveError if the last record is truncated, or if the seal configuration is missing or invalid."""
        if self._rest:
            raise self._damaged()
        if SEAL_CONFIG not in self._values:
            raise ArchiveError(f"{self.path} contains no core/seal-config: no server could be unsealed with this state")
        self._counts()

    @property
    def product(self) -> Product | None:
        """Return the product that wrote the snapshot, or None if the names of its storage keys do not show it."""
        if self._names.intersection(WHOLE_TABLES):
            return VAULT
        if not any(name.startswith(b"core/mounts/") for name in self._names):
            return None
        if any(name.startswith(NOT_HOLDFAST) for name in self._names):
            return OPENBAO
        return HOLDFAST

    @property
    def origin(self) -> str:
        """Return a hash that identifies the cluster that the state came from, or "" if it is unknown."""
        return hashlib.sha256(self._values[ORIGIN]).hexdigest() if ORIGIN in self._values else ""

    @property
    def has_leader_lock(self) -> bool:
        """Return whether the state names the server that was its cluster's leader."""
        return LEADER_LOCK in self._names

    @property
    def has_namespaces(self) -> bool:
        """Return whether OpenBao has a namespace in this state. The start of a snapshot shows that."""
        return any(name.startswith(b"core/namespaces/") for name in self._names)

    @property
    def versions(self) -> list[str]:
        """Return the versions of OpenBao or Vault that have led the cluster."""
        names = [name for name in self._names if name.startswith(VERSIONS)]
        return sorted(name[len(VERSIONS) :].decode("utf-8", "replace") for name in names)

    @property
    def catalog(self) -> dict[bytes, bytes]:
        """Return the encrypted records of the external plugins, by name."""
        return {name: value for name, value in self._values.items() if name.startswith(CATALOG)}

    @property
    def non_voters(self) -> list[str]:
        """Return the node IDs that OpenBao keeps from voting once it has this state."""
        marks = json_or_none(self._values.get(NON_VOTERS, b"{}"))
        return sorted(marks) if isinstance(marks, dict) else []

    @property
    def provable(self) -> bool:
        """Return whether unseal keys can be tested, which needs the seal configuration and the encrypted root key."""
        return SEAL_CONFIG in self._values and ROOT_KEY in self._values

    @property
    def seal_type(self) -> str:
        """Return `shamir`, or the type of the auto-unseal mechanism."""
        return str(self._config().get("type") or "shamir")

    @property
    def threshold(self) -> int:
        """Return the number of unseal keys that are needed to unseal the snapshot's data, or 0 with auto-unseal."""
        return self._counts()[0]

    @property
    def shares(self) -> int:
        """Return the total number of unseal keys, or 0 with auto-unseal."""
        return self._counts()[1]

    def prove(self, shares: t.Sequence[str]) -> list[str]:
        """Verify that `shares` decrypt the root key, and return as many as the threshold requires, in base64.

        Raises Refused if they are too few, malformed or from another cluster. They are returned unchanged if they
        cannot be tested: with auto-unseal, and with very old Vault versions that did not store this key.
        """
        if self.seal_type != "shamir" or ROOT_KEY not in self._values:
            return list(shares)
        parts = list(dict.fromkeys(self._decoded(number, share) for number, share in enumerate(shares, 1)))
        if len(parts) < self.threshold:
            raise Refused(
                f"{self.path} needs {self.threshold} different unseal keys and {len(parts)} were given; nothing was "
                f"sent. {KEYS_ADVICE}"
            )
        parts = parts[: self.threshold]
        if decrypt_blob(self._combined(parts), self._values[ROOT_KEY]) is None:
            raise Refused(
                f"the unseal keys given do not open {self.path}: it was saved from another cluster, or before a rekey; "
                f"nothing was sent. {KEYS_ADVICE}"
            )
        return [base64.b64encode(part).decode() for part in parts]

    def _combined(self, parts: t.Sequence[bytes]) -> bytes:
        """Return the key that the decoded unseal keys are shares of."""
        if self.threshold == 1:
            return parts[0]
        return combine(parts)

    @property
    def seal_key_id(self) -> str:
        """Return the ID of the seal key that protects the root key."""
        key_info = protobuf.field(self._values.get(ROOT_KEY, b""), KEY_INFO)
        return protobuf.field(key_info, KEY_ID).decode("utf-8", "replace")

    def opens_with_seal_key(self, seal_key: bytes) -> bool:
        """Return True if this static seal key decrypts the root key."""
        return decrypt_blob(seal_key, self._values.get(ROOT_KEY, b"")) is not None

    def accepts(self, shares: t.Sequence[str], seal_keys: t.Sequence[bytes]) -> bool | None:
        """Return whether `shares` are the snapshot's unseal keys or recovery keys, or None if that cannot be tested.

        Recovery keys can be tested only if `seal_keys` includes the snapshot's static seal key.
        """
        if self.seal_type == "shamir":
            if ROOT_KEY not in self._values:
                return None
            try:
                return bool(self.prove(shares))
            except Refused:
                return False
        secret = self._recovery_key(seal_keys)
        if secret is None:
            return None
        parts = _distinct_parts(shares)
        if parts == [secret]:
            return True
        sizes = {len(part) for part in parts}
        return sizes == {len(secret) + 1} and combine(parts) == secret

    def has_recovery_keys_of(self, other: SnapshotContents, seal_keys: t.Sequence[bytes]) -> bool:
        """Return True if this snapshot and `other` have the same recovery keys.

        Their records are decrypted with `seal_keys` if possible, because a new seal key changes the ciphertext.
        """
        key = self._recovery_key(seal_keys) or self._values.get(RECOVERY_KEY, b"")
        other_key = other._recovery_key(seal_keys) or other._values.get(RECOVERY_KEY, b"")
        return key == other_key

    def audit_entries(self, shares: t.Sequence[str], seal_keys: t.Sequence[bytes]) -> list[dict[str, t.Any]] | None:
        """Return the stored audit devices, or None if neither the unseal keys nor a static seal key decrypts them."""
        keyring = self.keyring(shares, seal_keys)
        if not keyring:
            return None
        tables = [self.document(name, keyring) for name in AUDIT_TABLES if name in self._values]
        entries: list[dict[str, t.Any]] = []
        for table in tables:
            if "entries" not in table:
                return None
            entries += table["entries"] or ()
        return entries

    def possible_seal_keys(self, shares: t.Sequence[str], seal_keys: t.Sequence[bytes]) -> list[bytes]:
        """Return the static `seal_keys`, and the key that the unseal keys are shares of."""
        keys = list(seal_keys)
        parts = _distinct_parts(shares)[: self.threshold]
        sizes = {len(part) for part in parts}
        if len(sizes) == 1 and parts[0]:
            keys.append(self._combined(parts))
        return keys

    def keyring(self, shares: t.Sequence[str], seal_keys: t.Sequence[bytes]) -> dict[bytes, bytes]:
        """Return the barrier's keys by term, or none if neither the unseal keys nor a static seal key opens them."""
        stored = self._decrypt_with_any(ROOT_KEY, self.possible_seal_keys(shares, seal_keys)) or b""
        try:
            root_key = base64.b64decode(json.loads(stored)[0])
            keyring = json.loads(self._opened(KEYRING, root_key))
            return {key["Term"].to_bytes(4, "big"): base64.b64decode(key["Value"]) for key in keyring["Keys"]}
        except (LookupError, ValueError):
            return {}

    def document(self, name: bytes, keyring: t.Mapping[bytes, bytes]) -> dict[str, t.Any]:
        """Return the JSON object in a collected record, or an empty one if it is missing or cannot be decrypted."""
        try:
            term = self._values[name][:4]
            text = self._opened(name, keyring[term])
            if text.startswith(b"G"):
                text = gzip.decompress(text[1:])
            document = json.loads(text)
        except (LookupError, ValueError):
            return {}
        return document if isinstance(document, dict) else {}

    def with_document(self, name: bytes, keyring: t.Mapping[bytes, bytes], document: t.Mapping[str, t.Any]) -> bytes:
        """Return the value that a readable record would have with this JSON object."""
        head = self._values[name][:5]
        associated_data = name if head[4] == 2 else None
        return head + encrypt_aes_gcm(keyring[head[:4]], json.dumps(document).encode(), associated_data)

    def _opened(self, name: bytes, key: bytes) -> bytes:
        """Decrypt a record of the barrier, or return b"".

        It starts with the key's term and a version. Version 2 authenticates the name.
        """
        record = self._values[name]
        associated_data = name if record[4] == 2 else None
        return decrypt_aes_gcm(key, record[5:], associated_data) or b""

    def _recovery_key(self, seal_keys: t.Sequence[bytes]) -> bytes | None:
        return self._decrypt_with_any(RECOVERY_KEY, seal_keys)

    def _decrypt_with_any(self, name: bytes, keys: t.Sequence[bytes]) -> bytes | None:
        """Decrypt a record that the seal protects with the first key that fits, or return None."""
        for key in keys:
            if plaintext := decrypt_blob(key, self._values.get(name, b"")):
                return plaintext
        return None

    def _decoded(self, number: int, share: str) -> bytes:
        size = KEK_SIZE if self.threshold == 1 else KEK_SIZE + 1
        part = share_bytes(share)
        if part and len(part) == size and (self.threshold == 1 or part[-1]):
            return part
        raise Refused(
            f"number {number} of the unseal keys given is not a share for the snapshot {self.path}: {size} bytes in "
            f"hexadecimal or base64 are expected (decrypt PGP-encrypted shares first); nothing was sent. {KEYS_ADVICE}"
        )

    def _record(self, data: bytes, start: int, stop: int) -> None:
        has_short_key = data[start : start + 1] == b"\x0a" and data[start + 1] < 0x80
        if has_short_key and not data.startswith(self.folders, start + 2):
            return  # a short key in another folder, as nearly all are
        try:
            record = dict(protobuf.fields(data[start:stop]))
        except ValueError:
            raise self._damaged() from None
        if any(RECORD_TYPES.get(number) is not type(value) for number, value in record.items()):
            raise self._damaged()
        key = record.get(KEY, b"")
        if key.startswith(self.folders):
            self.entry(key, record.get(VALUE, b""))

    def _keeps(self, key: bytes) -> bool:
        return key in KEPT or key.startswith(CATALOG)

    def entry(self, key: bytes, value: bytes) -> None:
        """Record one key in `folders` with its value.

        Database dumps call this directly, because they have no `state.bin`.
        """
        self._names.add(key)
        if value and self._keeps(key):
            self._values[key] = value

    def _damaged(self) -> ArchiveError:
        return ArchiveError(f"{self.path} is not a snapshot of a secret store: state.bin cannot be read")

    def _config(self) -> dict[str, t.Any]:
        config = json_or_none(self._values[SEAL_CONFIG])
        if not isinstance(config, dict):
            raise ArchiveError(f"{self.path} contains a core/seal-config that cannot be read")
        return config

    def _counts(self) -> tuple[int, int]:
        config = self._config()
        threshold = config.get("secret_threshold", 0)
        shares = config.get("secret_shares", 0)
        if self.seal_type != "shamir":
            return 0, 0
        are_integers = all(isinstance(number, int) and not isinstance(number, bool) for number in (threshold, shares))
        if not are_integers or not 1 <= threshold <= shares <= 255:
            raise ArchiveError(f"{self.path} contains a core/seal-config with impossible numbers of shares")
        return threshold, shares


KEYS_ADVICE = (
    "Give the unseal keys of the cluster that the snapshot came from, with shares_file (in the playbook restore: "
    "holdfast_restore_shares_file). Use the file that the build of that cluster wrote, or the one that a later rekey "
    "saved."
)


class Snapshot(t.NamedTuple):
    """A verified snapshot. `file` holds it in the format that servers write."""

    file: str
    archive: snapshot_archive.Archive
    contents: SnapshotContents


def read_snapshot(path: str, file: str) -> Snapshot:
    """Verify the snapshot in `file`, which messages call `path`. Raise ArchiveError if no server could restore it."""
    contents = SnapshotContents(path)
    try:
        archive = snapshot_archive.check(file, contents.feed)
    except ArchiveError as exc:
        raise ArchiveError(str(exc).replace(file, path), **exc.details) from exc
    contents.finish()
    return Snapshot(file, archive, contents)


def records(state: t.IO[bytes]) -> t.Iterator[tuple[bytes, bytes]]:
    """Yield the encoded length and the content of each record in a `state.bin` that is known to be valid."""
    length = b""
    while byte := state.read(1):
        length += byte
        if head := protobuf.varint(length, 0):
            yield length, state.read(head[0])
            length = b""


def _distinct_parts(shares: t.Sequence[str]) -> list[bytes]:
    """Decode key shares and drop repetitions. An invalid share becomes b""."""
    return list(dict.fromkeys(share_bytes(share) or b"" for share in shares))
