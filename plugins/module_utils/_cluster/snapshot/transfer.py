# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Saving and restoring snapshots through the API."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import os
import time
import typing as t

from ..._base import progress
from ..._base.errors import (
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
from ..._base.products import HOLDFAST, KINDS, OPENBAO, VAULT, Product
from ..._base.waiter import Waiter
from ..._http.client import Client
from ..audit import Device
from ..models import Node
from ..seal.blocks import PREVIOUS_KEY_FILE
from ..seal.health import seal_errors
from ..seal.key_sources import from_file, saved_key_files, seal_key_from_file, shares_in
from ..seal.unseal import unseal
from ..session import RAFT, Cluster, is_holdfast, read_nodes, try_node
from ..workers import for_each, within
from . import archive, audit, compatibility, leader_lock, losses, overwriting, stalls
from .metadata import KEYS_ADVICE, SnapshotContents
from .present import present_state, read_whole
from .saving import publish, temporary_file_for

# Vault's and OpenBao's error for a snapshot whose sealed checksums this cluster cannot decrypt.
OTHER_CLUSTER = "could not verify hash file"
# Seconds for OpenBao and Vault to seal after a restore. They first wait 5 s for the followers.
RESTORE_START_TIMEOUT_S = 8.0
KEY_RELOAD_TIMEOUT_S = 5.0  # seconds for a leader to load the keys of the state that it has just restored


# Advice for each storage type that has no snapshot API.
INSTEAD = {
    "postgresql": "the playbooks snapshot and restore (module raft_dump) do it with pg_dump and pg_restore",
    "file": "copy the data directory of the stopped server instead",
}


def check_storage(cluster: Cluster) -> None:
    """Raise Refused unless the first server that responds uses Raft, the only storage with a snapshot API.

    Do nothing if none responds.
    """
    for url in cluster.urls:
        with contextlib.suppress(ApiError, Unreachable):
            status = Client(url, cluster.settings).get("sys/seal-status").body
            storage = str(status.get("storage_type") or "raft")
            if storage == "raft":
                return
            if storage not in INSTEAD:
                raise Refused(f"{url} has {storage} storage, of which there are no snapshots")
            raise Refused(
                f"{url} has its data in {storage} storage, not in Raft, so its API has no snapshots; nothing was "
                f"written or sent. Instead, {INSTEAD[storage]}"
            )


def product_of(leader: Client) -> Product | None:
    """Return the product that a server runs, or None if it does not say."""
    return HOLDFAST if is_holdfast(leader) else KINDS.get(try_node(leader).product)


def save(cluster: Cluster, path: str, force: bool = False) -> tuple[bool, archive.Archive]:
    """Download a snapshot from the leader, verify it, and rename it to `path` (mode 0600).

    Returns whether the file changed, and the snapshot's metadata. A file with the same state is left unchanged.
    Without `force`, `overwriting.protect` decides about any other file.
    """
    old_contents = SnapshotContents(path)
    new_contents = SnapshotContents(path)
    old = described(path, old_contents)
    with temporary_file_for(path) as partial:
        try:
            leader = cluster.leader()
            with _naming_a_failing_seal(leader):
                with partial:
                    leader.download(f"{RAFT}/snapshot", partial.write)
                new = archive.check(partial.name, new_contents.glance)
        except OSError as exc:
            raise ArchiveError(f"{path} could not be written: {exc.strerror}") from exc
        if old is not None and old.state_sha256 == new.state_sha256:
            return False, old
        if not force:
            overwriting.protect(path, old_contents if old else None, new_contents)
        publish(partial.name, path)
    return True, new


@contextlib.contextmanager
def _naming_a_failing_seal(leader: Client) -> t.Iterator[None]:
    """Replace the error of a download if the seal has caused it. OpenBao and Vault then only end the snapshot early."""
    try:
        yield
    except RaftError as exc:
        errors = {}
        with contextlib.suppress(RaftError):
            errors = seal_errors([try_node(leader)], leader.settings)
        if not errors:
            raise
        raise ArchiveError(
            f"no snapshot was saved, because the seal of {leader.url} does not work ({errors[leader.url]}). Restart no "
            "server, and repair the key service or the seal's credentials"
        ) from exc


def unused(directory: str, ending: str) -> str:
    """Return an unused path in `directory` for the backup before a restore."""
    return overwriting.unused_path(os.path.join(directory, "before-restore"), f".{ending}")


def writable(directory: str) -> None:
    """Raise KeyStoreError if `directory` is not writable."""
    if not os.access(directory, os.W_OK):
        raise KeyStoreError(f"no file can be created in {directory}")


def described(path: str, contents: SnapshotContents | None = None) -> archive.Archive | None:
    """Return the metadata of the snapshot at `path`, or None if it is missing or invalid.

    `contents` collects its seal records.
    """
    if not os.path.exists(path):
        return None
    on_state = contents.glance if contents else None
    try:
        return archive.check(path, on_state)
    except ArchiveError:
        return None


@dataclasses.dataclass
class Restore:
    """One restore: call `observe`, `examine`, `keep_present`, `send` and then `finish`."""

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
    other_cluster: bool = False  # Both are false if the origins cannot be compared.
    other_recovery_keys: bool = False
    unproven: str = ""  # the reason why the snapshot's recovery keys could not be verified
    file: str = ""  # the file to upload, if it is not `path`
    before: t.Sequence[Node] = ()
    foreign: bool = False
    backup_file: str = ""
    holdfast: bool = False
    audit_advice: str = ""  # for a timeout or a sealed leader that an audit device may have caused
    sealing: bool = False  # whether the restore seals the servers
    opened: bool = False  # whether a server has accepted the snapshot's keys, so that only those are valid
    silent_since: float = 0.0  # the monotonic time since which the leader has not responded
    target: int | None = None  # the index at which a server has applied the restore

    def observe(self) -> Client:
        """Record the state of every known server, and return the leader. Raises Unreachable if there is none."""
        settings = self.cluster.settings
        leader = self.cluster.leader()
        with contextlib.suppress(ApiError):
            self.cluster.view_at(leader)  # learns the addresses of all servers
        self.before = read_nodes(self.cluster.urls, settings)
        return leader

    def examine(self, leader: Client) -> None:
        """Raise Refused, before anything is sent, if the servers could not be unsealed or used after the restore."""
        node = try_node(leader)
        product = product_of(leader)
        self.holdfast = product == HOLDFAST
        compatibility.check_product(self.contents, leader.url, product)
        compatibility.check_seal(self.contents, leader.url, node.seal_type)
        present = present_state(leader)
        self.same_cluster = present is not None and bool(present.origin) and present.origin == self.contents.origin
        self.other_cluster = present is not None and present.origin != self.contents.origin
        self._check_seal_key()
        if self.shares:
            self.shares = self.contents.prove(self.shares)
        elif node.seal_type == "shamir" and not self._has_same_key_counts(node):
            self._refuse_unopened(leader.url)
        # Without force, the server itself rejects a snapshot with different unseal keys.
        server_checks_keys = not self.force and self.contents.seal_type == "shamir"
        if not self.holdfast and not self.take_over and not server_checks_keys:
            compatibility.check_place(self.contents, leader.url, self.same_cluster)
        if self.contents.seal_type != "shamir":
            self._check_recovery_keys(present, leader.url)

    def _has_same_key_counts(self, node: Node) -> bool:
        """Return whether a server has the snapshot's threshold and number of unseal keys."""
        return node.threshold == self.contents.threshold and node.shares == self.contents.shares

    def examine_audit(self, product: Product, wanted: t.Sequence[Device] | None, own_keys_file: str) -> list[str]:
        """Raise Refused if the snapshot's audit devices conflict with `wanted`, which is None if unknown.

        Otherwise return warnings.

        `own_keys_file` has the cluster's unseal keys, which also open its own snapshots.
        """
        shares = self.shares or stored_shares(own_keys_file)
        stored = self.contents.audit_entries(shares, self.static_keys())
        if product == OPENBAO and stored != []:
            self.audit_advice = audit.LIKELY_CAUSE
        if stored is None or wanted is None:
            return []
        return audit.compare(self.path, stored, wanted, product)

    def find_losses(self, leader: Client, own_keys_file: str) -> losses.Losses:
        """Return the revocations and keys that the restore undoes, or the reason why they are unknown.

        Call it before `send`.
        """
        present = losses.KeyRecords(leader.url)
        restored = losses.KeyRecords(self.path)
        try:
            if self.backup_file:
                archive.check(self.backup_file, present.feed)
            else:
                read_whole(leader, present)
            if present.mounts:
                archive.check(self.file or self.path, restored.feed)
                seal_keys = self.static_keys()
                for state in (present, restored):
                    state.unlock([self.shares, stored_shares(own_keys_file)], seal_keys)
        except RaftError as exc:
            return losses.Losses.unknown(f"the present state cannot be read ({exc})")
        return losses.compare(present, restored)

    def static_keys(self) -> list[bytes]:
        """Return the seal keys to try on the snapshot, or none if its seal is not static."""
        if self.contents.seal_type != "static":
            return []
        return list(self._seal_keys.values())

    @functools.cached_property
    def _seal_keys(self) -> dict[str, bytes]:
        """Return the controller's static seal keys by path: the current key, the previous one, then older ones."""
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
        """Return the path of the first file whose static seal key decrypts the snapshot, or "" if there is none."""
        for path, key in self._seal_keys.items():
            if self.contents.opens_with_seal_key(key):
                return path
        return ""

    def _servers_have_key(self, key_file: str) -> bool:
        """Return whether the servers are configured with the static seal key in this file."""
        return key_file in (self.seal_key_file, self._previous_seal_key)

    def _check_seal_key(self) -> None:
        """Raise Refused if the snapshot needs an earlier static seal key that only the controller still has."""
        if self.contents.seal_type != "static" or not self.same_cluster:
            return
        key_file = self._opening_key
        if key_file and not self._servers_have_key(key_file):
            raise Refused(
                f"{self.path} was sealed with an earlier seal key, which the servers no longer have; nothing was sent. "
                f"Copy {key_file} to {self._previous_seal_key}, run the playbook build, and restore again. "
                f"{self._key_advice()}"
            )

    def _check_recovery_keys(self, present: SnapshotContents | None, url: str) -> None:
        """Refuse a snapshot whose recovery keys are unavailable.

        Auto-unseal would still work, so their loss would go unnoticed.
        """
        if present is None:
            self.unproven = (
                "the token may not read a snapshot, so the recovery keys of this one were not compared with the "
                "cluster's"
            )
            return
        seal_keys = list(self._seal_keys.values())
        self.other_recovery_keys = not self.contents.has_recovery_keys_of(present, seal_keys)
        if self.shares and self.contents.accepts(self.shares, seal_keys) is False:
            raise Refused(
                f"the recovery keys given are not those of {self.path}; nothing was sent. {self._key_advice()}"
            )
        if self.shares or not self.other_recovery_keys:
            return
        if self.take_over and not self.same_cluster:
            self.unproven = (
                f"{self.path} is another cluster's: after the restore only its recovery keys are valid, and none were "
                "given"
            )
            return
        if self.force and self.leave_sealed:
            return
        if seal_keys and not self.same_cluster and not self._servers_have_key(self._opening_key):
            raise Refused(compatibility.OTHER_KEY.format(self.path, self.contents.seal_type, url))
        raise Refused(
            f"{self.path} is a snapshot with other recovery keys than {url}: it is from before a rekey, or from "
            "another cluster. After the restore, the current recovery keys could not generate a root token; "
            f"nothing was sent. {self._key_advice()} If only the seal key has changed since, give the current "
            "keys. If key holders have the snapshot's keys, set force and leave_sealed (holdfast_force, "
            "holdfast_leave_sealed)"
        )

    def _key_advice(self) -> str:
        """Return advice on how to supply the snapshot's keys, naming the saved files that have or may have them."""
        verdicts = {}
        for path in saved_key_files(self._saved_in):
            try:
                verdicts[path] = self.contents.accepts(shares_in(from_file(path)), list(self._seal_keys.values()))
            except KeyStoreError:
                verdicts[path] = None
        advice = "Give the snapshot's keys with shares_file (in the playbook restore: holdfast_restore_shares_file)."
        if proven := [path for path, verdict in verdicts.items() if verdict]:
            return f"{advice} They are in {proven[-1]}."
        untried = [path for path, verdict in verdicts.items() if verdict is None]
        return f"{advice} They may be in {', '.join(untried)}." if untried else advice

    def keep_present(self, leader: Client, directory: str) -> None:
        """Back up the current state to a new file in `directory`. Raises Refused if that fails."""
        path = unused(directory, "snap")
        try:
            save(self.cluster, path)
        except RaftError as exc:
            raise Refused(
                f"the present state of {leader.url} could not be saved before the restore ({exc}); nothing was "
                "restored. Remove the cause, or give up the present state with backup=false (in the playbook restore: "
                "holdfast_backup=false)",
                **exc.details,
            ) from exc
        self.backup_file = path

    def send(self, leader: Client) -> None:
        """Upload the snapshot to the leader, which verifies it before it changes anything.

        The normal endpoint is tried first, even with `force`. The seal check is bypassed only if that reveals a
        snapshot with different keys.
        """
        file = self.file or self.path
        try:
            self._upload(leader, "snapshot", file)
        except ApiError as exc:
            if not exc.says(OTHER_CLUSTER):
                raise
            if self.contents.seal_type != "shamir":
                message = compatibility.OTHER_KEY.format(self.path, self.contents.seal_type, leader.url)
                raise Refused(message, **exc.details) from exc
            if not self.force or not self.shares:
                self._refuse_unopened(leader.url, exc)
            self.foreign = True
            if self.contents.has_leader_lock and self._is_vault(leader.url):
                with leader_lock.cleared(file) as copy:
                    self._upload(leader, "snapshot-force", copy)
            else:
                self._upload(leader, "snapshot-force", file)

    def _refuse_unopened(self, url: str, cause: ApiError | None = None) -> None:
        """Raise Refused for a snapshot with other unseal keys, unless both `force` and `leave_sealed` are set."""
        details = {"status": cause.status, "url": cause.url} if cause else {}
        if not self.force:
            raise Refused(
                f"{self.path} was saved from a cluster with other unseal keys than that of {url}, or before a rekey; "
                f"nothing was changed. {self._key_advice()} With the module, also set force",
                **details,
            ) from cause
        if not self.leave_sealed:
            raise Refused(
                f"{self.path} was saved from a cluster with other unseal keys than that of {url}: every server would "
                f"be sealed by it; nothing was changed. {KEYS_ADVICE} To unseal the servers by hand afterwards, set "
                "leave_sealed (in the playbook restore: holdfast_leave_sealed)",
                **details,
            ) from cause

    def left_out(self) -> list[str]:
        """Return the servers that were sealed or unreachable before the restore, and so are not waited for."""
        return [node.url for node in self.before if not node.reachable or node.sealed]

    def finish(self, leader: Client) -> list[Node]:
        """Wait until every server that was in service is back in service with the restored state.

        Raises TimedOut otherwise.

        Servers that the restore seals are unsealed with the snapshot's keys.
        """
        # A sealed holdfast server still follows its leader. A sealed OpenBao or Vault server keeps the old state and
        # the old keys.
        includes_sealed = self.foreign and self.holdfast and not self.stays_sealed
        urls = [node.url for node in self.before if node.reachable and (includes_sealed or not node.sealed)]
        if self.foreign:
            self.sealing = self._has_sealed(leader)
            if self.sealing and self.stays_sealed:
                return []
            # Unseal the leader first. It already has the restored state, so if it rejects the keys, that is final.
            self._open(leader.url, patient=False)
            self.opened = bool(self.shares)
            self._open_followers([url for url in urls if url != leader.url], leader.url)
        return self.waiter.until(
            lambda: self._read_and_reopen(urls, leader.url),
            self._settled,
            "every server to hold the restored state",
            tolerate=(Unreachable, ApiError),
            describe=self._missing,
        )

    def _open_followers(self, urls: t.Sequence[str], leader: str) -> None:
        """Unseal the followers.

        Raise RaftError if the restore does not reach some of them, which waiting cannot change.
        """
        patience = Waiter(self._allowing_for_size(stalls.FOLLOWER_WAIT_S))

        def left_behind(url: str) -> Node | None:
            def is_decided(node: Node) -> bool:
                return node.reachable and (node.sealed or self._has_other_id(node) or not patience.left())

            if self.sealing and not self.holdfast:
                goal = f"{url} to receive the snapshot"
                node = self.waiter.until(
                    lambda: try_node(self._client(url)), is_decided, goal, describe=_describe_outage
                )
                if not node.sealed and not self._has_other_id(node):
                    return node
            self._open(url)
            return None

        if nodes := [node for node in for_each(urls, left_behind) if node]:
            raise stalls.followers_left_behind(nodes, leader)

    def _allowing_for_size(self, seconds: float) -> float:
        return seconds + os.path.getsize(self.file or self.path) / stalls.BYTES_PER_S

    def _is_vault(self, url: str) -> bool:
        return any(node.url == url and node.product == VAULT.name for node in self.before)

    def _watch(self, leader: Node) -> None:
        """Raise RaftError if a Vault that has accepted the snapshot stays silent.

        It can deadlock before it restores anything.
        """
        if not leader.silent:
            self.silent_since = 0.0
            return
        if not self.silent_since:
            self.silent_since = time.monotonic()
        if self.opened or not self._is_vault(leader.url):
            return
        seconds = time.monotonic() - self.silent_since
        if seconds > self._allowing_for_size(stalls.SILENCE_S):
            raise stalls.silent_leader(leader.url, seconds)

    def _read_and_reopen(self, urls: t.Sequence[str], leader: str) -> list[Node]:
        """Read the servers' states, and unseal any that has sealed again after it accepted the snapshot's keys."""
        nodes = read_nodes(urls, within(self.cluster.settings, self.waiter))
        for node in nodes:
            if node.url == leader:
                self._watch(node)
                if self.other_recovery_keys and self.shares and self._has_other_id(node):
                    self.opened = True
        if removed := [node.url for node in nodes if node.removed and self._is_vault(node.url)]:
            raise stalls.removed_by_original(removed)
        should_stay_unsealed = not self.foreign and not self.holdfast and self.contents.seal_type == "shamir"
        if should_stay_unsealed and any(node.url == leader and node.reachable and node.sealed for node in nodes):
            raise stalls.sealed_leader(leader)
        if self.foreign and self.shares:
            for_each([node.url for node in nodes if node.reachable and node.sealed], self._open)
        return nodes

    @property
    def revives_keys(self) -> bool:
        """Return whether the snapshot predates a rekey of this cluster, so that the replaced keys become valid."""
        return self.same_cluster and (self.foreign or self.other_recovery_keys)

    @property
    def takes_over_unsealed(self) -> bool:
        """Return whether the servers may get another cluster's data without being sealed by it."""
        return self.take_over and not self.same_cluster and self.contents.seal_type != "shamir"

    @property
    def stays_sealed(self) -> bool:
        """Return whether the servers stay sealed, because the snapshot needs other unseal keys and none were given."""
        return self.foreign and not self.shares and self.contents.seal_type == "shamir"

    def _upload(self, leader: Client, endpoint: str, file: str) -> None:
        try:
            with open(file, "rb") as stream:
                leader.upload(f"{RAFT}/{endpoint}", stream, timeout=max(self.waiter.left(), leader.settings.timeout))
                progress.record(f"sent the snapshot to {leader.url}")
        except OSError as exc:
            raise ArchiveError(f"{self.path} cannot be read: {exc.strerror}") from exc
        except ApiError as exc:
            if not exc.says("i/o timeout"):
                raise
            message = (
                f"{exc}; the upload took longer than the server's http_read_timeout (30s): raise that listener "
                "setting, restart the server, and try again"
            )
            raise Refused(message, **exc.details) from exc
        except OutcomeUnknown as exc:
            progress.record("sent the snapshot (not confirmed)")
            raise RaftError(
                f"it is unknown whether the restore began ({exc}); check the cluster before retrying"
            ) from exc

    def _has_sealed(self, leader: Client) -> bool:
        """Wait for the restore on the leader, and return whether it sealed it, and so will seal all other servers.

        Another cluster's snapshot seals them. A snapshot of this cluster from before a rekey does not. OpenBao and
        Vault restore in the background and serve requests until then, so an unsealed leader counts only after its index
        has advanced. Other clients' writes advance it too, so a seal that is expected is also given some time.
        """
        grace_period = Waiter(0 if self.same_cluster else RESTORE_START_TIMEOUT_S)

        def poll() -> bool | None:
            client = self._client(leader.url)
            node = try_node(client)
            self._watch(node)
            if not node.reachable:
                return None
            if node.sealed or self._has_other_id(node):
                return True
            if grace_period.left() <= 0 and self._has_advanced(node) and routes(client):
                return False
            return None

        goal = f"{leader.url} to have restored the snapshot"
        return bool(self.waiter.until(poll, lambda sealed: sealed is not None, goal, tolerate=(Unreachable, ApiError)))

    def _open(self, url: str, patient: bool = True) -> None:
        """Unseal a server with the snapshot's keys, first waiting for the restore to seal it if necessary.

        Rejected keys are submitted again, because the server may still be loading the restored state. With `patient`,
        that continues until the module's timeout, and otherwise only briefly.
        """
        retry_period = self.waiter if patient else self.waiter.at_most(KEY_RELOAD_TIMEOUT_S)

        def attempt() -> bool:
            client = self._client(url)
            node = try_node(client)
            if not node.reachable:
                return False
            if not node.sealed:
                return not self.sealing or self._has_other_id(node)
            self._check_key_counts(url, node)
            try:
                unseal(client, self.shares, self.waiter, wait=False)
            except (SharesRefused, KeyStoreError) as exc:
                if retry_period.left() > 0:
                    raise
                raise RaftError(
                    f"{exc}. These keys do decrypt the snapshot, so {url} still uses the seal configuration that it "
                    "had before the restore: restart that server, then every other one, and unseal each with the "
                    "snapshot's shares (raft_unseal)",
                    needs_restart=True,
                ) from exc
            return not try_node(client).sealed

        goal = f"{url} to be unsealed with the snapshot's shares"
        self.waiter.until(attempt, bool, goal, tolerate=(Unreachable, ApiError, SharesRefused, KeyStoreError))

    def _check_key_counts(self, url: str, node: Node) -> None:
        """Raise RaftError if a sealed OpenBao or Vault server still asks for its old number of unseal keys."""
        if self._has_same_key_counts(node) or self.holdfast or self.contents.seal_type != "shamir":
            return
        current = f"{node.threshold} of {node.shares}"
        needed = f"{self.contents.threshold} of {self.contents.shares}"
        raise RaftError(
            f"the snapshot is restored, and {url} stays sealed until it is restarted: OpenBao and Vault go on "
            f"asking for {current} shares, and the snapshot needs {needed}. Restart every server, this one first, "
            "and unseal each with the snapshot's shares (raft_unseal)",
            needs_restart=True,
        )

    def _settled(self, nodes: t.Sequence[Node]) -> bool:
        """Return whether all servers are unsealed and have the restored state, and a leader serves requests again."""
        leaders = [node for node in nodes if node.is_leader]
        if not leaders or any(_describe_outage(node) for node in nodes):
            return False
        leader = leaders[0]
        if not routes(self._client(leader.url)):
            return False
        if self.target is None:
            self.target = self._past_restore(leader)
        return self.target is not None and not self._behind(nodes)

    def _past_restore(self, leader: Node) -> int | None:
        """Return the leader's commit index if it has finished restoring the snapshot, or None.

        The caller waits for all servers to reach this fixed index. The latest index might never be reached while
        clients keep writing.
        """
        current = try_node(self._client(leader.url))  # `leader` may have been read before the restore finished
        if current.is_leader and (self.foreign or self._has_advanced(current)):
            return current.committed_index or 0
        return None

    def _has_advanced(self, node: Node) -> bool:
        """Return whether the server has applied a log entry since `observe`. A restore always adds one."""
        old_indexes = [earlier.committed_index or 0 for earlier in self.before]
        return (node.applied_index or 0) > max(old_indexes, default=0)

    def _has_other_id(self, node: Node) -> bool:
        """Return whether a server's cluster ID has changed, which shows that it runs with the snapshot's data."""
        old_ids = [earlier.cluster_id for earlier in self.before if earlier.url == node.url]
        return node.cluster_id != "" and node.cluster_id not in old_ids

    def _behind(self, nodes: t.Sequence[Node]) -> list[Node]:
        return [node for node in nodes if (node.applied_index or 0) < (self.target or 0)]

    def _missing(self, nodes: t.Sequence[Node]) -> str:
        """Describe what the restore is still waiting for."""
        outages = [_describe_outage(node) for node in nodes if _describe_outage(node)]
        behind = [f"{node.url} is at index {node.applied_index or 0} of {self.target}" for node in self._behind(nodes)]
        return "; ".join(outages or behind) or "no leader serves requests yet"

    def _client(self, url: str) -> Client:
        return Client(url, within(self.cluster.settings, self.waiter))


def stored_shares(path: str) -> t.Sequence[str]:
    """Return the unseal keys in a file, or none if it is not given or cannot be read."""
    try:
        return shares_in(from_file(path)) if path else []
    except KeyStoreError:
        return []


def _describe_outage(node: Node) -> str:
    if not node.reachable:
        return node.error
    if node.sealed:
        return f"{node.url} is sealed"
    return ""


def routes(client: Client) -> bool:
    """Return whether the server routes requests. A 403 counts, because the restore may have removed the token."""
    try:
        client.get("sys/mounts")
    except (Forbidden, NotFound):
        return True
    except ApiError as exc:
        return exc.status < 500
    return True
