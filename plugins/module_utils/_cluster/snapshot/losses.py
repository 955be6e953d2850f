# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The revocations, CAs, transit key versions and database passwords that a restore undoes. This module does no I/O.

The names of records show revocations and new keys. Versions, revoked issuers and the paths of mounts need the unseal
keys.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import re
import typing as t

from ..._base.errors import RaftError
from ..._base.text import shortened
from .metadata import SnapshotContents

MOUNT_TABLE = re.compile(rb"core/(local-)?mounts(/.+)?")
ANY_MOUNT_TABLE = re.compile(rb"(namespaces/[^/]+/)?" + MOUNT_TABLE.pattern)
NAMESPACE = re.compile(rb"(namespaces/[^/]+/)?core/namespaces/[^/]+")
MOUNT_DATA = re.compile(rb"(?:namespaces/[^/]+/)?logical/([0-9a-f-]{36})/")
RECORD = re.compile(
    rb"(?:namespaces/[^/]+/)?logical/(?P<mount>[^/]+)/"
    rb"(?P<kind>revoked(?=/[0-9a-f:-]+$)|policy|archive|config/issuer|config|static-role)/(?P<name>[^/]+)"
)
SSH_CA = "ca_private_key"
MAX_NAMES = 50  # In a message.
UNKNOWN = (
    "it is unknown which revocations of certificates and which transit key versions the restore undoes, because {}. If "
    "you use PKI or transit, repeat the revocations since then, and expect newer ciphertexts not to decrypt"
)

MountTable = dict[str, t.Mapping[str, t.Any]]  # by UUID


class KeyRecords(SnapshotContents):
    """The mount tables, and the records of PKI, SSH, transit and database mounts, in one state.

    `mounts` has those records' storage keys by mount UUID, kind and name. `used_mounts` has the UUID of every mount
    with data.
    """

    folders = (b"core/", b"logical/", b"namespaces/")

    def __init__(self, path: str) -> None:
        super().__init__(path)
        self.mounts: dict[str, dict[str, dict[str, bytes]]] = collections.defaultdict(
            lambda: collections.defaultdict(dict)
        )
        self.used_mounts: set[str] = set()
        self._keyring: dict[bytes, bytes] = {}

    def _keeps(self, key: bytes) -> bool:
        if super()._keeps(key) or ANY_MOUNT_TABLE.fullmatch(key) or NAMESPACE.fullmatch(key):
            return True
        match = RECORD.fullmatch(key)
        return match is not None and match["kind"] not in (b"revoked", b"archive")

    def entry(self, key: bytes, value: bytes) -> None:
        if data := MOUNT_DATA.match(key):
            self.used_mounts.add(data[1].decode())
        if match := RECORD.fullmatch(key):
            mount, kind, name = (part.decode("utf-8", "replace") for part in match.groups())
            self.mounts[mount][kind][name] = key
        if match or key.startswith(b"core/") or (not data and self._keeps(key)):
            super().entry(key, value)

    def unlock(self, key_sets: t.Iterable[t.Sequence[str]], seal_keys: t.Sequence[bytes]) -> None:
        """Make the records readable, if one of the sets of unseal keys or a static seal key opens them."""
        for shares in key_sets:
            if self._keyring or not self.provable:
                return
            with contextlib.suppress(RaftError):
                self._keyring = self.keyring(shares, seal_keys)

    def read(self, key: bytes) -> dict[str, t.Any]:
        """Return a record, which is empty if it cannot be read."""
        return self.document(key, self._keyring)

    def encrypted(self, key: bytes) -> bytes:
        """Return a record as it is stored, or b"" if it is missing."""
        return self._values.get(key, b"")

    def table(self, tables: re.Pattern[bytes] = MOUNT_TABLE) -> MountTable:
        """Return the mounts that can be read from the records whose names match `tables`."""
        records = [self.read(key) for key in self._values if tables.fullmatch(key)]
        mounts = {}
        for record in records:
            for entry in record.get("entries") or [record]:
                if "uuid" in entry:
                    mounts[entry["uuid"]] = entry
        return mounts

    def all_mounts(self) -> MountTable:
        """Return the mounts of all namespaces that can be read, each with its namespace in its path."""
        prefixes = {"root": "", "": ""}
        for key in filter(NAMESPACE.fullmatch, self._values):
            namespace = self.read(key)
            if "id" in namespace and "path" in namespace:
                prefixes[namespace["id"]] = namespace["path"]
        mounts: MountTable = {}
        for uuid, mount in self.table(ANY_MOUNT_TABLE).items():
            namespace_id = mount.get("namespace_id") or ""
            prefix = prefixes.get(namespace_id, f"<namespace {namespace_id}>/")
            mounts[uuid] = {**mount, "path": prefix + mount["path"]}
        return mounts

    def shows_all_mounts(self) -> bool:
        """Return whether every mount table can be read. A namespace with its own seal has other keys."""
        keys = list(filter(ANY_MOUNT_TABLE.fullmatch, self._values))
        return bool(keys) and all(map(self.read, keys))


@dataclasses.dataclass
class Losses:
    """The warnings about a restore, and all serial numbers that it makes valid again, by mount.

    `external` is the warning about credentials in other systems, or "".
    """

    warnings: list[str] = dataclasses.field(default_factory=list)
    revocations: dict[str, list[str]] = dataclasses.field(default_factory=dict)
    external: str = ""

    @classmethod
    def unknown(cls, reason: str) -> Losses:
        """Return the result for states that could not be compared."""
        return cls([UNKNOWN.format(reason)])

    def merged(self, other: Losses) -> Losses:
        """Return the losses of both, each one once."""
        revocations = dict(self.revocations)
        for mount, serials in other.revocations.items():
            revocations[mount] = sorted({*revocations.get(mount, ()), *serials})
        return Losses(list(dict.fromkeys([*self.warnings, *other.warnings])), revocations, self.external)

    def add(self, effect: str, items: t.Sequence[str], advice: str) -> None:
        """Add a warning, unless there are no items."""
        if items:
            self.warnings.append(f"the restore {effect}: {shortened(items, MAX_NAMES)}. {advice}")


def compare(present: KeyRecords, restored: KeyRecords) -> Losses:
    """Return what is lost if the state `restored` replaces `present`."""
    losses = Losses()
    table = present.all_mounts()
    for uuid, records in sorted(present.mounts.items()):
        mount = table.get(uuid, {})
        if mount.get("type") == "database":
            losses.add(
                f"loses database passwords in {mount['path']}",
                _lost_passwords(records, present, restored),
                "A connection then needs a new password from the database's administrator, and a static role needs a "
                "rotation. See 'Credentials in other systems' in docs/operate/backup-and-restore.md",
            )
        if mount and mount.get("type") not in ("pki", "ssh", "transit"):
            continue
        path = mount.get("path") or f"the mount with the UUID {uuid}"
        if serials := sorted(_serials(present, uuid) - _serials(restored, uuid)):
            losses.revocations[path] = serials
        losses.add(
            f"undoes revocations in {path}",
            serials,
            "Write each serial_number to the mount's path revoke again, or the certificate itself if it is newer than "
            "the snapshot",
        )
        ca_losses: list[str] = []
        ssh_cas = {name: key for name, key in records["config"].items() if name == SSH_CA}
        for name, key in {**records["config/issuer"], **ssh_cas}.items():
            ca_losses += _ca(name, key, present, restored)
        losses.add(
            f"undoes changes of CAs in {path}",
            ca_losses,
            "Revoke such an issuer again. Replace a lost CA, or restore the state from before this restore to get it "
            "back",
        )
        key_losses: list[str] = []
        for name, key in records["policy"].items():
            if mount or name in records["archive"]:  # An unknown mount may be KV with a folder named policy.
                key_losses += _transit_key(name, key, present, restored)
        losses.add(
            f"undoes changes of transit keys in {path}",
            key_losses,
            "Only the state from before this restore can decrypt what a lost version has encrypted, so keep a "
            "snapshot of it. A new rotation gives the same number to another key",
        )
    return losses


def _lost_passwords(records: t.Mapping[str, dict[str, bytes]], present: KeyRecords, restored: KeyRecords) -> list[str]:
    """Name the connections and static roles of a database mount whose present password the other state lacks."""
    lost = []
    for kind, field, label in (
        ("config", "connection_details", "the connection"),
        ("static-role", "static_account", "the static role"),
    ):
        for name, key in sorted(records[kind].items()):
            current = present.read(key).get(field) or {}
            earlier = restored.read(key).get(field) or {}
            if any(current.get(secret) != earlier.get(secret) for secret in ("password", "private_key")):
                lost.append(f"{label} {name}")
    return lost


def _serials(state: KeyRecords, mount: str) -> set[str]:
    return {name.replace("-", ":") for name in state.mounts[mount]["revoked"]}


def _ca(name: str, key: bytes, present: KeyRecords, restored: KeyRecords) -> t.Iterator[str]:
    """Describe what a restore does to an issuer or an SSH CA."""
    current = present.read(key)
    earlier = restored.read(key)
    label = "the SSH CA" if name == SSH_CA else f"the issuer {current.get('name') or name}"
    is_replaced = current and earlier and current.get("key") != earlier.get("key")
    if is_replaced or not restored.encrypted(key):
        yield f"{label} is lost"
    elif not (current and earlier) and present.encrypted(key) != restored.encrypted(key):
        yield f"{label} may have been revoked or replaced (no given key decrypts its record)"
    elif earlier and current.get("revoked") and not earlier.get("revoked"):
        yield f"{label} is no longer revoked"


def _transit_key(name: str, key: bytes, present: KeyRecords, restored: KeyRecords) -> t.Iterator[str]:
    """Describe what a restore does to a transit key."""
    if present.encrypted(key) == restored.encrypted(key):
        return
    current = present.read(key)
    earlier = restored.read(key)
    if _is_recreated(current, earlier) or not restored.encrypted(key):
        yield f"{name} loses all versions"
        return
    if not current or not earlier:
        yield f"{name} may lose versions (no given key decrypts its record)"
        return
    first_lost = earlier.get("latest_version", 0) + 1
    last_lost = current.get("latest_version", 0)
    if first_lost == last_lost:
        yield f"{name} loses version {last_lost}"
    elif first_lost < last_lost:
        yield f"{name} loses versions {first_lost} to {last_lost}"
    if earlier.get("min_decryption_version", 0) < current.get("min_decryption_version", 0):
        yield f"{name} loses its min_decryption_version of {current['min_decryption_version']}"


def _is_recreated(current: t.Mapping[str, t.Any], earlier: t.Mapping[str, t.Any]) -> bool:
    """Return whether two records of a transit key show that another key has taken its name."""
    current_versions = current.get("keys") or {}
    earlier_versions = earlier.get("keys") or {}
    for number in current_versions:
        if number in earlier_versions:
            if current_versions[number].get("hmac_key") != earlier_versions[number].get("hmac_key"):
                return True
    return bool(0 < current.get("latest_version", 0) < earlier.get("latest_version", 0))
