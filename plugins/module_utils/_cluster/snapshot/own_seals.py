# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The namespaces that have their own seal, in a restore.

OpenBao reloads only the root namespace's keys after a restore. The others stay in memory, where they encrypt new data
with keys that the restored data lacks. Unsealing loads them again, so such namespaces are sealed before the upload.
Afterwards would be too late: clients could write meanwhile, and the snapshot may lack the token or its permission.
"""

from __future__ import annotations

import contextlib
import re
import typing as t

from ..._base import kv, progress, server_texts
from ..._base.errors import ApiError, Forbidden, NothingChanged, RaftError
from ..._base.products import OPENBAO
from ..._http.client import Client
from .. import capabilities, namespaces
from . import archive
from .metadata import SnapshotContents
from .present import read_whole
from .restore import Restore

ENTRY = re.compile(rb"(?:namespaces/(?P<parent>[^/]+)/)?core/namespaces/(?P<uuid>[^/]+)")
KEY_RECORD = re.compile(rb"namespaces/(?P<uuid>[^/]+)/core/(seal-config|keyring|root-key|hsm/barrier-unseal-keys)")


class SealRecords(SnapshotContents):
    """The namespaces in one state, by UUID. `keys` has the encrypted keys of each that has its own seal."""

    folders = (b"core/", b"namespaces/")

    def __init__(self, path: str) -> None:
        super().__init__(path)
        self.keys: dict[str, dict[bytes, bytes]] = {}
        self._parents: dict[str, str] = {}

    def entry(self, key: bytes, value: bytes) -> None:
        if record := KEY_RECORD.fullmatch(key):
            self.keys.setdefault(str(record["uuid"], "utf-8"), {})[key] = value
        elif namespace := ENTRY.fullmatch(key):
            self._parents[str(namespace["uuid"], "utf-8")] = str(namespace["parent"] or b"", "utf-8")
            self._values[key] = value
        elif key.startswith(b"core/"):
            super().entry(key, value)

    def outermost(self, uuid: str) -> str:
        """Return the highest namespace with its own seal that contains this one. Sealing that seals this one too."""
        highest = uuid
        while uuid := self._parents.get(uuid, ""):
            if uuid in self.keys:
                highest = uuid
        return highest

    def paths(self, job: Restore) -> dict[str, str]:
        """Return the path of each namespace whose record the known keys decrypt."""
        key_sets = (job.shares, job.keys.cluster_shares()) if self.provable else ()
        keyring = next(filter(None, (self.keyring(shares, job.keys.static_keys()) for shares in key_sets)), {})
        documents = [self.document(key, keyring) for key in self._values if ENTRY.fullmatch(key)]
        return {document["uuid"]: document["path"] for document in documents if document}


class OwnSeals:
    """The namespaces' part of one restore. Its creation raises Refused if one would keep other keys in memory.

    - `warnings`: what the restore does to such namespaces.
    - `changes_keys`: the snapshot has other keys for one. A former leader keeps its keys even if it forwards reads.
    """

    def __init__(self, job: Restore, leader: Client) -> None:
        self._job = job
        self._paths: dict[str, str] = {}  # by UUID
        self._to_seal: list[str] = []
        self._kept: list[str] = []  # those of them that the snapshot has too
        self.warnings: list[str] = []
        self.changes_keys = False
        if job.before.product == OPENBAO:
            self._examine(leader)

    def _examine(self, leader: Client) -> None:
        restored = SealRecords(self._job.path)
        if self._job.contents.has_namespaces:
            archive.check(self._job.file, restored.feed)
        present = self._read_present(leader, restored)
        if not restored.keys and not (present and present.keys):
            return
        tree = namespaces.walk(lambda folder: self._list(leader, folder))
        if present:
            self._paths.update(present.paths(self._job))
            seals = present
            changed = {uuid for uuid, keys in present.keys.items() if keys != restored.keys.get(uuid)}
            existing = set(present.keys)
        else:  # Any seal of the snapshot may be in the cluster, with other keys.
            seals = restored
            existing = changed = {uuid for uuid in restored.keys if uuid in self._paths or tree.denied}
        self.changes_keys = bool(changed)
        staying = self._choose(leader, {seals.outermost(uuid) for uuid in existing}, set(map(seals.outermost, changed)))
        self._kept = [self._paths[uuid] for uuid in restored.keys if self._paths.get(uuid) in self._to_seal]
        waiting = [uuid for uuid in restored.keys if restored.outermost(uuid) not in staying]
        self._warn(waiting, {**self._paths, **restored.paths(self._job)}, existing - set(restored.keys))

    def _read_present(self, leader: Client, restored: SealRecords) -> SealRecords | None:
        """Return the cluster's namespaces, or None if they are unknown."""
        start = self._job.before.present
        if start is None and not restored.keys:
            return None
        present = SealRecords(leader.url)
        if start is None or start.has_namespaces:
            try:
                read_whole(leader, present)
            except Forbidden:
                return None
        return present

    def _list(self, leader: Client, folder: str) -> list[str]:
        listing = leader.get(namespaces.list_request(folder)).data
        self._paths.update({info["uuid"]: info["path"] for info in (listing.get("key_info") or {}).values()})
        return list(listing.get("keys") or ())

    def _choose(self, leader: Client, outermost: set[str], changed: set[str]) -> set[str]:
        """Choose the namespaces to seal, and return the others that may be unsealed. They have the snapshot's keys."""
        staying = set()
        for uuid in sorted(outermost, key=self._name):
            path = self._paths.get(uuid)
            if path and _is_sealed(leader, path):
                continue
            if path and _may_seal(leader, path):
                self._to_seal.append(path)
            else:
                staying.add(uuid)
        if at_risk := sorted(staying & changed, key=self._name):
            names = namespaces.describe([self._name(uuid) for uuid in at_risk])
            remedy = "Run the playbook policies, or use a token that may list and seal namespaces"
            if all(uuid in self._paths for uuid in at_risk):
                sealing = namespaces.commands("seal", [self._paths[uuid] for uuid in at_risk])
                remedy += f". Or first run {sealing}, or restart all servers"
            raise NothingChanged(
                f"{names} must be sealed for this restore, and the token may not do that. Otherwise OpenBao would "
                f"encrypt new data there with keys that {self._job.path} lacks. {remedy}"
            )
        return staying

    def _name(self, uuid: str) -> str:
        return self._paths.get(uuid) or _unnamed(uuid)

    def _warn(self, waiting: t.Sequence[str], paths: t.Mapping[str, str], removed: t.Collection[str]) -> None:
        if waiting:
            names = sorted(paths.get(uuid) or _unnamed(uuid) for uuid in waiting)
            known = sorted(paths[uuid] for uuid in waiting if uuid in paths)
            unsealing = f"run {namespaces.commands('unseal', known)}" if known else "run `bao namespace unseal NAME`"
            self.warnings.append(
                f"the restore leaves {namespaces.describe(names)} sealed. The key holders must then {unsealing}, with "
                "their keys from the time of the snapshot. If their threshold has changed since, first run the "
                "playbook rolling_restart"
            )
        if removed:
            self.warnings.append(
                f"the restore removes {namespaces.describe(sorted(map(self._name, removed)))}, whose seal stays in the "
                "servers' memory. Another namespace at that path serves only after the playbook rolling_restart"
            )

    @contextlib.contextmanager
    def sealed(self, leader: Client) -> t.Iterator[None]:
        """Seal the namespaces for the block, which uploads the snapshot. An error names them."""
        if self._to_seal:
            self._job.predict()  # A certain refusal must not cost the namespaces their service.
        done: list[str] = []
        try:
            for path in self._to_seal:
                _seal(leader, path)
                done.append(path)
            yield
        except RaftError as exc:
            if done:
                unsealing = namespaces.commands("unseal", done)
                exc.args = (f"{exc}. This task has sealed {namespaces.describe(done)}: unseal with {unsealing}",)
            raise

    def seal_again(self) -> str:
        """Seal those that someone has unsealed during the upload. Return a warning if that fails, or ""."""
        try:
            for path in self._kept:
                leader = self._job.cluster.leader()
                if not _is_sealed(leader, path):
                    _seal(leader, path)
        except RaftError as exc:
            return (
                f"{namespaces.describe(self._kept)} may have been unsealed before the restore had ended ({exc}). "
                f"Before clients write there, run {namespaces.commands('seal', self._kept)}, and unseal again"
            )
        return ""


def _unnamed(uuid: str) -> str:
    return f"<UUID {uuid}>"


def _seal_path(path: str) -> str:
    return f"{namespaces.endpoint(path)}/seal"


def _is_sealed(leader: Client, path: str) -> bool:
    """Return whether a namespace says that it is sealed, which it does to any token. A locked one has its keys."""
    try:
        leader.get(f"{kv.quoted(path)}sys/mounts")
    except ApiError as exc:
        return exc.says(server_texts.NAMESPACE_SEALED)
    return False


def _may_seal(leader: Client, path: str) -> bool:
    try:
        capabilities.check(leader, {_seal_path(path): capabilities.UPDATE})
    except Forbidden:
        return False
    return True


def _seal(leader: Client, path: str) -> None:
    leader.put(kv.quoted(_seal_path(path)), {})
    progress.record(f"sealed the namespace {path}")
