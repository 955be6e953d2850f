# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Saving and restoring snapshots over the API. Private to holdfast.raft."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import os
import tempfile
import time
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client
from ansible_collections.holdfast.raft.plugins.module_utils._api.models import Node
from ansible_collections.holdfast.raft.plugins.module_utils._api.session import RAFT, Cluster, is_holdfast, read_nodes, try_node
from ansible_collections.holdfast.raft.plugins.module_utils._api.waiter import Waiter
from ansible_collections.holdfast.raft.plugins.module_utils._api.workers import for_each, within
from ansible_collections.holdfast.raft.plugins.module_utils._checks import shares as share_checks
from ansible_collections.holdfast.raft.plugins.module_utils._errors import (
    ApiError,
    ArchiveError,
    Forbidden,
    KeyStoreError,
    NotFound,
    OutcomeUnknown,
    RaftError,
    Refused,
    SharesRefused,
    Unreachable,
)
from ansible_collections.holdfast.raft.plugins.module_utils._products import HOLDFAST, KINDS
from ansible_collections.holdfast.raft.plugins.module_utils._seal.blocks import PREVIOUS_KEY_FILE
from ansible_collections.holdfast.raft.plugins.module_utils._seal.key_sources import (
    from_file,
    saved_key_files,
    seal_key_from_file,
    shares_in,
)
from ansible_collections.holdfast.raft.plugins.module_utils._seal.unseal import unseal
from ansible_collections.holdfast.raft.plugins.module_utils._snapshot import archive, compatibility
from ansible_collections.holdfast.raft.plugins.module_utils._snapshot.metadata import WAY_OUT, SnapshotContents

# The sentence of Vault and OpenBao for a snapshot whose sealed sums this cluster cannot open.
OTHER_CLUSTER = "could not verify hash file"
REFUSAL_PATIENCE = 5.0  # seconds for a leader to load the keys of the state that it has just restored


# What to do where the API has no snapshots, by storage.
INSTEAD = {
    "postgresql": "the playbooks snapshot and restore (module raft_dump) do it with pg_dump and pg_restore",
    "file": "copy the data directory of the stopped server instead",
}


def check_storage(cluster: Cluster) -> None:
    """Raises Refused when the data is not in Raft, where alone there are snapshots. Servers that do not answer are skipped."""
    for url in cluster.urls:
        with contextlib.suppress(ApiError, Unreachable):
            kind = str(Client(url, cluster.settings).get("sys/seal-status").body.get("storage_type") or "raft")
            if kind == "raft":
                return
            raise Refused(
                f"{url} has its data in {kind} storage, not in Raft, so its API has no snapshots; nothing was written or sent. "
                f"Instead, {INSTEAD[kind]}"
                if kind in INSTEAD
                else f"{url} has {kind} storage, of which there are no snapshots"
            )


def check_target(path: str) -> None:
    """Raises ArchiveError where C(path) is a link, which somebody else may have put there, or no file: one would take its place."""
    usable = bool(path) and "\0" not in path
    if not usable or (os.path.lexists(path) and (os.path.islink(path) or not os.path.isfile(path))):
        what = "a directory" if usable and os.path.isdir(path) else "a link" if usable and os.path.islink(path) else "no file"
        raise ArchiveError(f"path: {path!r} is {what}; name the file that is to be written; nothing was changed")


def check_origin(path: str, old: SnapshotContents, new: SnapshotContents) -> None:
    """Raises Refused when the file C(path), which holds C(old), would be replaced by the state of another cluster."""
    if old.origin and new.origin and old.origin != new.origin:
        raise Refused(
            f"{path} holds the state of another cluster, which may be its only copy, so it was left as it is and nothing was saved. Name "
            "another file, or move that one away; to replace it, set force (in the playbooks: holdfast_force)"
        )


def save(cluster: Cluster, path: str, force: bool = False) -> tuple[bool, archive.Archive]:
    """Streams a snapshot from the leader to C(path) (0600), checked before it gets its name.

    Returns whether the file is new or holds another state than before; a file of the same state is left as it is. Raises Refused where
    C(path) is a snapshot of another cluster, unless C(force) is set.
    """
    before, after = SnapshotContents(path), SnapshotContents(path)
    old = described(path, before)
    directory = os.path.dirname(os.path.abspath(path))
    try:
        fd, partial = tempfile.mkstemp(prefix=".snapshot-", dir=directory)
    except OSError as exc:
        raise KeyStoreError(f"no file can be created in {directory}: {exc.strerror}") from exc
    try:
        with os.fdopen(fd, "wb") as stream:
            cluster.leader().download(f"{RAFT}/snapshot", stream.write)
            stream.flush()
            os.fsync(stream.fileno())
        new = archive.check(partial, after.glance)
        if old is not None and old.state_sha256 == new.state_sha256:
            return False, old
        if not force:
            check_origin(path, before, after)
        os.replace(partial, path)
        return True, new
    except OSError as exc:
        raise ArchiveError(f"{path} could not be written: {exc.strerror}") from exc
    finally:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(partial)


def unused(directory: str, ending: str) -> str:
    """A new name for the state before a restore."""
    stem = os.path.join(directory, time.strftime("before-restore-%Y%m%dT%H%M%SZ", time.gmtime()))
    path, number = f"{stem}.{ending}", 1
    while os.path.lexists(path):
        path, number = f"{stem}-{number}.{ending}", number + 1
    return path


def writable(directory: str) -> None:
    """Raises CustodyError for a directory where no file can be made."""
    if not os.access(directory, os.W_OK):
        raise KeyStoreError(f"no file can be created in {directory}")


def described(path: str, contents: SnapshotContents | None = None) -> archive.Archive | None:
    """What is in a file that is a snapshot already, else None; C(contents) glances at the state inside."""
    try:
        return archive.check(path, contents.glance if contents else None) if os.path.exists(path) else None
    except ArchiveError:
        return None


@dataclasses.dataclass
class Restore:
    """One restore: C(observe), C(examine), C(keep_present), C(send), then C(finish)."""

    cluster: Cluster
    path: str
    contents: SnapshotContents
    force: bool
    shares: t.Sequence[str]
    waiter: Waiter
    leave_sealed: bool = False
    take_over: bool = False
    seal_key_file: str = ""
    key_dirs: t.Sequence[str] = ()  # where the playbooks have saved keys for old snapshots
    same_cluster: bool = False
    other_recovery_keys: bool = False
    unproven: str = ""  # why it is not known whether the snapshot's recovery keys are at hand
    file: str = ""  # what is sent, where it is not C(path) itself
    before: t.Sequence[Node] = ()
    foreign: bool = False
    backup_file: str = ""
    holdfast: bool = False
    sealing: bool = False  # whether the restore seals the servers
    target: int | None = None  # the index that shows a server to hold the restored state

    def observe(self) -> Client:
        """The leader. Reads the state of every server that is known; raises Unreachable without a leader."""
        settings = self.cluster.settings
        leader = self.cluster.leader()
        with contextlib.suppress(ApiError):
            self.cluster.view_at(leader)  # learns the addresses of all servers
        self.before = read_nodes(self.cluster.urls, settings)
        return leader

    def examine(self, leader: Client) -> None:
        """Raises Refused, before anything is sent, for a restore after which the servers could not be unsealed or used."""
        node, self.holdfast = try_node(leader), is_holdfast(leader)
        compatibility.check_product(self.contents, leader.url, HOLDFAST if self.holdfast else KINDS.get(node.product))
        compatibility.check_seal(self.contents, leader.url, node.seal_type)
        present = share_checks.present_state(leader)
        self.same_cluster = present is not None and bool(present.origin) and present.origin == self.contents.origin
        self._check_seal_key()
        if self.shares:
            self.shares = self.contents.prove(self.shares)
        elif node.seal_type == "shamir" and (node.threshold, node.shares) != (self.contents.threshold, self.contents.shares):
            self._refuse_unopened(leader.url)
        # Without force, a server takes no snapshot that was sealed with other shares.
        if not self.holdfast and not self.take_over and (self.force or self.contents.seal_type != "shamir"):
            compatibility.check_place(self.contents, leader.url, self.same_cluster)
        if self.contents.seal_type != "shamir":
            self._check_recovery_keys(present, leader.url)

    @functools.cached_property
    def _seal_keys(self) -> dict[str, bytes]:
        """Return the static seal keys of this controller by file. Those that the servers have come first."""
        if not self.seal_key_file:
            return {}
        keys = {self.seal_key_file: seal_key_from_file(self.seal_key_file)}
        for path in [self._previous_seal_key, *saved_key_files(self._saved_in, "seal.key")]:
            with contextlib.suppress(KeyStoreError):
                keys[path] = seal_key_from_file(path)
        return keys

    @property
    def _previous_seal_key(self) -> str:
        return os.path.join(os.path.dirname(self.seal_key_file), PREVIOUS_KEY_FILE)

    @property
    def _saved_in(self) -> list[str]:
        return [*self.key_dirs, os.path.dirname(os.path.abspath(self.path))]

    @property
    def _opening_key(self) -> str:
        """Return the first file whose seal key opens the snapshot, or nothing."""
        return next((path for path, key in self._seal_keys.items() if self.contents.opens_with_seal_key(key)), "")

    def _check_seal_key(self) -> None:
        """Refuse a snapshot from before a rotation of the seal key while the servers lack its key."""
        saved = self._opening_key if self.contents.seal_type == "static" and self.same_cluster else ""
        if saved not in ("", self.seal_key_file, self._previous_seal_key):
            raise Refused(
                f"{self.path} was sealed with an earlier seal key, which the servers no longer have; nothing was sent. Copy {saved} to "
                f"{self._previous_seal_key}, run the playbook build, and restore again. {self._where_keys_are()}"
            )

    def _check_recovery_keys(self, present: SnapshotContents | None, url: str) -> None:
        """Refuse a snapshot whose recovery keys are not at hand. An automatic seal would open it, and nobody would notice the loss."""
        if present is None:
            self.unproven = "the token may not read a snapshot, so the recovery keys of this one were not compared with the cluster's"
            return
        seal_keys = list(self._seal_keys.values())
        self.other_recovery_keys = not self.contents.has_recovery_keys_of(present, seal_keys)
        if self.shares and self.contents.accepts(self.shares, seal_keys) is False:
            raise Refused(f"the recovery keys given are not those of {self.path}; nothing was sent. {self._where_keys_are()}")
        if self.other_recovery_keys and not self.shares and self.take_over and not self.same_cluster:
            self.unproven = f"{self.path} is another cluster's: after the restore only its recovery keys are valid, and none were given"
        elif self.other_recovery_keys and not self.shares and not (self.force and self.leave_sealed):
            if seal_keys and not self.same_cluster and self._opening_key not in (self.seal_key_file, self._previous_seal_key):
                raise Refused(compatibility.OTHER_KEY.format(self.path, self.contents.seal_type, url))
            raise Refused(
                f"{self.path} has other recovery keys than {url}: it is from before a rekey, or from another cluster. After the restore, "
                f"the present recovery keys could make no root token; nothing was sent. {self._where_keys_are()} If only the seal key "
                "has changed since, name the present keys. If key holders have them, set force and leave_sealed (holdfast_force, "
                "holdfast_leave_sealed)"
            )

    def _where_keys_are(self) -> str:
        """Say how to give the snapshot's keys, and name the saved files that have them or may have them."""
        verdicts = {}
        for path in saved_key_files(self._saved_in):
            try:
                verdicts[path] = self.contents.accepts(shares_in(from_file(path)), list(self._seal_keys.values()))
            except KeyStoreError:
                verdicts[path] = None
        how = "Give the snapshot's keys with shares_file (in the playbook restore: holdfast_restore_shares_file)."
        if proven := [path for path, verdict in verdicts.items() if verdict]:
            return f"{how} They are in {proven[-1]}."
        untried = [path for path, verdict in verdicts.items() if verdict is None]
        return f"{how} They may be in {', '.join(untried)}." if untried else how

    def keep_present(self, leader: Client, directory: str) -> None:
        """Saves the state that a restore is about to replace, as a new file of C(directory). Raises Refused when that fails."""
        path = unused(directory, "snap")
        try:
            save(self.cluster, path)
        except RaftError as exc:
            raise Refused(
                f"the present state of {leader.url} could not be saved before the restore ({exc}); nothing was restored. Remove "
                "the cause, or give up the present state with backup=false (in the playbook restore: holdfast_backup=false)",
                **exc.details,
            ) from exc
        self.backup_file = path

    def send(self, leader: Client) -> None:
        """Uploads the file to the leader, which verifies it before anything changes.

        The normal call comes first, with C(force) too: it says whether the snapshot is of another cluster, and only then
        is the check of its seal bypassed.
        """
        try:
            self._upload(leader, "snapshot")
        except ApiError as exc:
            if not exc.says(OTHER_CLUSTER):
                raise
            if self.contents.seal_type != "shamir":
                raise Refused(compatibility.OTHER_KEY.format(self.path, self.contents.seal_type, leader.url), **exc.details) from exc
            if not self.force or not self.shares:
                self._refuse_unopened(leader.url, exc)
            self.foreign = True
            self._upload(leader, "snapshot-force")

    def _refuse_unopened(self, url: str, cause: ApiError | None = None) -> None:
        """Raises Refused for the snapshot of a cluster with other shares, unless it is wanted with all that follows from it."""
        details = {"status": cause.status, "url": cause.url} if cause else {}
        if not self.force:
            raise Refused(
                f"{self.path} was taken of a cluster with other unseal shares than that of {url}, or before a rekey; nothing was changed. "
                f"{self._where_keys_are()} With the module, also set force",
                **details,
            ) from cause
        if not self.leave_sealed:
            raise Refused(
                f"{self.path} was taken of a cluster with other unseal shares than that of {url}: every server would be sealed by it; "
                f"nothing was changed. {WAY_OUT} To unseal the servers by hand afterwards, set leave_sealed (in the playbook restore: "
                "holdfast_leave_sealed)",
                **details,
            ) from cause

    def left_out(self) -> list[str]:
        """Servers that were not in service before, and so are not waited for."""
        return [node.url for node in self.before if not node.reachable or node.sealed]

    def finish(self, leader: Client) -> list[Node]:
        """Waits until every server that was in service before is so again, on the restored state, unsealing with the
        snapshot's shares those that it has sealed. Raises TimedOut with what is wrong where that does not come about."""
        # A sealed server of holdfast follows its leader. One of OpenBao or Vault stays on the old state, under the old shares.
        opens = self.foreign and self.holdfast and not self.stays_sealed
        urls = [node.url for node in self.before if node.reachable and (opens or not node.sealed)]
        if self.foreign:
            self.sealing = self._has_sealed(leader)
            if self.sealing and self.stays_sealed:
                return []
            # The leader first: it holds the restored state by now, so what it refuses, it will always refuse.
            self._open(leader.url, patient=False)
            for_each([url for url in urls if url != leader.url], self._open)
        return self.waiter.until(
            lambda: read_nodes(urls, within(self.cluster.settings, self.waiter)),
            self._settled,
            "every server to hold the restored state",
            tolerate=(Unreachable, ApiError),
            describe=self._missing,
        )

    @property
    def revives_keys(self) -> bool:
        """Return True if the restore makes keys valid again that a rekey of this cluster has retired."""
        return self.same_cluster and (self.foreign or self.other_recovery_keys)

    @property
    def stays_sealed(self) -> bool:
        """Whether nothing was given to unseal what the restore seals."""
        return self.foreign and not self.shares and self.contents.seal_type == "shamir"

    def _upload(self, leader: Client, call: str) -> None:
        try:
            with open(self.file or self.path, "rb") as stream:
                leader.upload(f"{RAFT}/{call}", stream, timeout=max(self.waiter.left(), leader.settings.timeout))
        except OSError as exc:
            raise ArchiveError(f"{self.path} cannot be read: {exc.strerror}") from exc
        except ApiError as exc:
            if not exc.says("i/o timeout"):
                raise
            text = (
                f"{exc}; it reads no request for longer than its listener's http_read_timeout (30s): raise that, restart it, and try again"
            )
            raise Refused(text, **exc.details) from exc
        except OutcomeUnknown as exc:
            raise RaftError(f"it is unknown whether the restore began ({exc}); check the cluster before retrying") from exc

    def _has_sealed(self, leader: Client) -> bool:
        """Whether the restore has sealed the leader, as it then does all others: they cannot read the state of another cluster.

        One of their own from before its shares were replaced they can, and go on."""

        def look() -> bool | None:
            client = self._client(leader.url)
            node = try_node(client)
            if node.reachable and node.sealed:
                return True
            return False if node.reachable and routes(client) else None

        what = f"{leader.url} to have restored the snapshot"
        return bool(self.waiter.until(look, lambda sealed: sealed is not None, what, tolerate=(Unreachable, ApiError)))

    def _open(self, url: str, patient: bool = True) -> None:
        """Waits until the server is unsealed with the keys of the snapshot, for which it may have to be sealed by the restore first;
        gives it the shares again while its keys are not loaded yet.

        A server that is not given time for that (C(patient)) may refuse the shares for a moment only."""
        refusals = Waiter(self.waiter.left() if patient else min(REFUSAL_PATIENCE, self.waiter.left()))
        was = next((node.cluster_id for node in self.before if node.url == url), "")

        def attempt() -> bool:
            client = self._client(url)
            node = try_node(client)
            if not node.reachable:
                return False
            if not node.sealed:  # somebody else may have unsealed it: it shows the snapshot's cluster then
                return not self.sealing or node.cluster_id != was
            had, needed = (f"{found.threshold} of {found.shares}" for found in (node, self.contents))
            if had != needed and not self.holdfast and self.contents.seal_type == "shamir":
                raise RaftError(
                    f"the snapshot is restored, and {url} stays sealed until it is restarted: OpenBao and Vault go on asking for "
                    f"{had} shares, and the snapshot needs {needed}. Restart every server, this one first, and unseal each with the "
                    "snapshot's shares (raft_unseal)"
                )
            try:
                unseal(client, self.shares, self.waiter, wait=False)
            except (SharesRefused, KeyStoreError) as exc:
                if refusals.left() > 0:
                    raise
                raise RaftError(
                    f"{exc}. They open the snapshot, so {url} still uses the seal configuration that it had before the restore: "
                    "restart that server, then every other one, and unseal each with the snapshot's shares (raft_unseal)"
                ) from exc
            return not try_node(client).sealed

        what = f"{url} to be unsealed with the snapshot's shares"
        self.waiter.until(attempt, bool, what, tolerate=(Unreachable, ApiError, SharesRefused, KeyStoreError))

    def _settled(self, nodes: t.Sequence[Node]) -> bool:
        """Unsealed everywhere, with the restored state, and a leader routes requests again."""
        leader = next((node for node in nodes if node.is_leader), None)
        if leader is None or any(_wrong(node) for node in nodes) or not routes(self._client(leader.url)):
            return False
        if self.target is None:
            self.target = self._past_restore(leader)
        return self.target is not None and not self._behind(nodes)

    def _past_restore(self, leader: Node) -> int | None:
        """The index of a leader that holds the restored state. All servers have to reach this one, and none that came later: clients go
        on writing, so that the present one is reached by nobody but the leader."""
        now = try_node(self._client(leader.url))  # the reading before may be older than the answer that showed the restored state
        was = max((node.committed_index or 0 for node in self.before), default=0)
        moved = self.foreign or (now.applied_index or 0) > was  # a restore always moves the index on
        return (now.committed_index or 0) if now.is_leader and moved else None

    def _behind(self, nodes: t.Sequence[Node]) -> list[Node]:
        return [node for node in nodes if (node.applied_index or 0) < (self.target or 0)]

    def _missing(self, nodes: t.Sequence[Node]) -> str:
        """What the restore is still waiting for."""
        wrong = [_wrong(node) for node in nodes if _wrong(node)]
        behind = [f"{node.url} is at index {node.applied_index or 0} of {self.target}" for node in self._behind(nodes)]
        return "; ".join(wrong or behind) or "no leader serves requests yet"

    def _client(self, url: str) -> Client:
        return Client(url, within(self.cluster.settings, self.waiter))


def _wrong(node: Node) -> str:
    if not node.reachable:
        return node.error
    if node.sealed:
        return f"{node.url} is sealed"
    return ""


def routes(client: Client) -> bool:
    """Whether a routed request is answered. The token may be gone with the restored state: a 403 is an answer, too."""
    try:
        client.get("sys/mounts")
    except (Forbidden, NotFound):
        return True
    except ApiError as exc:
        return exc.status < 500
    return True
