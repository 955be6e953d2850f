# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The program that a systemd timer runs on every host. On the leader, it stores a snapshot if one is due.

Its only argument is the directory with its settings. The target's list of files decides whether a snapshot is due, so a
failover or a missed run needs no further rule.
"""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import json
import os
import pathlib
import shutil
import signal
import sys
import time
import typing as t

from ..._base import durable
from ..._base.errors import ApiError, ArchiveError, Forbidden, NotFound, RaftError, Unreachable
from ..._cluster.backup import history, names, record
from ..._cluster.backup.names import CHECKSUM, SnapshotName
from ..._cluster.backup.record import Record
from ..._cluster.backup.schedule import Schedule
from ..._cluster.snapshot import archive
from ..._http.host_client import Api, Body
from .job_state import METRICS, STARTED_HISTORY, Memory, lineage_file, read_optional
from .target import TRANSFER_TIMEOUT_S, Target

# Files in the directory of the settings.
SETTINGS = "settings.json"
TOKEN = "token"
REQUEST = "request.json"
# Files in the directory of the state.
DOWNLOAD = "download"
UNFINISHED = "unfinished"
ERROR = "error"

REQUEST_LIFETIME_S = 600  # A request that a killed playbook has left behind ends after this time.
RENEW_AFTER_SHARE = 0.1  # The share of the token's period. Each renewal changes the state of an idle cluster.
REPEAT_STOP_AFTER_S = 0.1
TOKEN_ATTEMPTS = 5  # A standby of OpenBao may not know a new token yet.
# The smaller of these stays free, because the server may use the same disk.
RESERVED_BYTES = 1 << 30
RESERVED_SHARE = 0.05
DEAD_TOKEN = (
    "the cluster does not accept the job's token; run the playbook holdfast.raft.snapshot_schedule to replace it"
)


@dataclasses.dataclass(frozen=True)
class Settings:
    """The content of the job's settings file. `state` is the directory in which the job may write."""

    cluster: str
    url: str
    ca: str
    tls_server_name: str
    state: str
    schedule: Schedule

    @classmethod
    def read(cls, directory: pathlib.Path) -> Settings:
        fields = json.loads((directory / SETTINGS).read_text(encoding="utf-8"))
        fields["schedule"] = Schedule(**fields["schedule"])
        return cls(**fields)

    def text(self) -> str:
        return json.dumps(dataclasses.asdict(self), indent=2, sort_keys=True) + "\n"

    def api(self, token: str) -> Api:
        return Api(self.url, token, self.ca, self.tls_server_name)


@dataclasses.dataclass(frozen=True)
class Request:
    """A playbook's request, made at the Unix time `made`, that every host tries the target.

    With `snapshot`, the leader stores one.

    `replaces` is the ID that the cluster had while it was empty, before a migration.
    """

    made: int
    snapshot: bool
    replaces: str = ""

    @classmethod
    def read(cls, directory: pathlib.Path) -> Request | None:
        """Return the pending request, or None if there is none."""
        try:
            request = cls(**json.loads((directory / REQUEST).read_text(encoding="utf-8")))
        except FileNotFoundError:
            return None
        return request if abs(time.time() - request.made) < REQUEST_LIFETIME_S else None


def is_due(schedule: Schedule, newest: int, last_record: Record, request: Request | None, now: float) -> bool:
    """Return whether to store a snapshot. `newest` is the time of the newest complete one, or 0.

    One may begin up to half a tick early, so that the intervals do not grow by a tick each.
    """
    if request is not None and request.snapshot and newest < request.made:
        return True
    last_attempt_failed = bool(last_record.error) and newest < last_record.begun <= now
    if last_attempt_failed:
        return True
    age = now - newest
    return age >= schedule.every - schedule.tick / 2


class Job:
    """One run of the job."""

    def __init__(self, settings: Settings, token: str, request: Request | None) -> None:
        self._settings = settings
        self._schedule = settings.schedule
        self._request = request
        self._api = settings.api(token)
        self._target = Target(settings.schedule)
        self._state = pathlib.Path(settings.state)
        self._record = Record()
        self._cluster_id = ""
        self._lineage: history.Lineage = ()
        self._is_history_in_doubt = False

    def run(self) -> str:
        """Do what is due and return a line for the log, which is empty if there is nothing to say.

        Raise RaftError on failure.
        """
        if self._request:
            self._target.files()  # Every host must reach the target, because any can become the leader.
        try:
            status = self._api.request("GET", "sys/seal-status")
        except Unreachable:
            if self._request:
                raise
            return "the server on this host does not respond"
        if status.get("sealed"):
            return "the server on this host is sealed"
        self._cluster_id = str(status.get("cluster_id"))
        self._renew_token()
        with contextlib.suppress(NotFound):
            self._record = Record.parse(self._api.request("GET", record.PATH)["data"])
        self._learn_history()
        try:
            is_leader = self._api.request("GET", "sys/leader").get("is_self")
            return self._lead() if is_leader else ""
        finally:
            self._write_metrics()

    def _renew_token(self) -> None:
        for _attempt in range(TOKEN_ATTEMPTS):
            with contextlib.suppress(Forbidden):
                token = self._api.request("GET", "auth/token/lookup-self")["data"]
                since_renewal = token["creation_ttl"] - token["ttl"]
                if since_renewal > token["creation_ttl"] * RENEW_AFTER_SHARE:
                    self._write("auth/token/renew-self", {}, "the job's token could not be renewed")
                return
            time.sleep(1)
        raise RaftError(DEAD_TOKEN)

    def _learn_history(self) -> None:
        """Find the cluster's history, and remember it on this host, because a restore replaces the record."""
        memory = Memory.read(self._state, self._cluster_id)
        recorded = history.parse(self._record.lineage)
        self._lineage = history.resolve(recorded, memory.lineage, memory.started)
        self._is_history_in_doubt = memory.is_damaged and self._lineage == memory.lineage
        with contextlib.suppress(OSError):  # With a full disk, the next run finds the same history again.
            if self._lineage != memory.lineage:
                durable.write_note(str(lineage_file(self._state, self._cluster_id)), " ".join(self._lineage))
            if memory.started:
                (self._state / STARTED_HISTORY).unlink()

    def _lead(self) -> str:
        """Store a snapshot if one is due, delete the surplus ones, and update the record."""
        log_line = ""
        if self._record.is_ahead(time.time()):  # A time in the future would keep the alert from firing.
            self._note(stored=0, file="")
        try:
            files = self._target.files()
            record_error = self._record_ancestors(files)
            newest = max((name.time for name in self._complete(files)), default=0)
            if is_due(self._schedule, newest, self._record, self._request, time.time()):
                self._delete_unfinished(files)
                log_line = self._store(newest)
                files = self._target.files()
            stored = self._complete(files)
            if not stored:
                raise RaftError(f"{self._target.place} does not list the snapshot that was just stored")
            ancestors = history.derived_ancestors(files, self._settings.cluster, self._cluster_id)
            descendants = " ".join(history.descendants(self._lineage, ancestors))
            self._note(stored=stored[-1].time, file=stored[-1].file, descendants=descendants)
            self._mark_replaced(files)
            self._delete_surplus(files)
            if record_error:
                raise RaftError(record_error)
        except (RaftError, OSError) as exc:
            self._note(error=_reason(exc))
            raise
        self._note(error="")
        return log_line

    def _complete(self, files: t.Collection[str]) -> list[SnapshotName]:
        """Return the complete snapshots of this cluster's history.

        Those of another history, or of an earlier cluster with the same name, are never touched.
        """
        now = time.time()
        stem = SnapshotName.new(self._settings.cluster, self._cluster_id, now, history.id_of(self._lineage)).stem
        snapshots = names.complete(files, self._settings.cluster, now)
        return [name for name in snapshots if name.stem == stem and not name.occasion]

    def _record_ancestors(self, files: t.Collection[str]) -> str:
        """Record at the target from which histories this one descends, also after a lifecycle rule has deleted that.

        Return an error instead of raising it, because the target may still accept a snapshot.
        """
        for file, text in names.ancestor_records(self._settings.cluster, self._cluster_id, self._lineage).items():
            try:
                if file not in files:
                    self._target.write(file, text)
            except RaftError as exc:
                return f"the snapshots are stored, but the target must also accept {file}: {exc}"
        return ""

    def _store(self, newest: int) -> str:
        """Download a snapshot, verify it, upload it, and mark it as complete."""
        name = SnapshotName.new(self._settings.cluster, self._cluster_id, time.time(), history.id_of(self._lineage))
        path = self._state / DOWNLOAD
        self._note(begun=name.time)
        try:
            digest = self._download(path)
            _verify(path)
            durable.write_note(str(self._state / UNFINISHED), name.file)
            self._target.upload(str(path), name.file, digest)
        except OSError as exc:
            raise RaftError(f"the snapshot cannot be written to {self._state}: {exc.strerror}") from exc
        finally:
            path.unlink(missing_ok=True)
        files = self._target.files()
        if not self._request and any(other.time > newest for other in self._complete(files)):
            self._delete_unfinished(files)
            return "another leader has stored a snapshot in the meantime"
        self._target.mark_complete(name.file, digest)
        (self._state / UNFINISHED).unlink()
        return f"stored {name.file} in {self._target.place}"

    def _download(self, path: pathlib.Path) -> str:
        """Save a snapshot of the server as `path`, and return its hash."""
        digest = hashlib.sha256()
        with path.open("wb") as stream:

            def write(piece: bytes) -> None:
                disk = shutil.disk_usage(self._state)
                if disk.free < min(RESERVED_BYTES, RESERVED_SHARE * disk.total):
                    raise RaftError(
                        f"the disk of {self._state} is too full for a copy of the snapshot; make room there"
                    )
                stream.write(piece)
                digest.update(piece)

            self._api.download("sys/storage/raft/snapshot", write)
        return digest.hexdigest()

    def _mark_replaced(self, files: t.Collection[str]) -> None:
        """Mark the snapshots of the empty cluster that this one has replaced.

        They are not deleted, because a target may forbid that.
        """
        if not self._request:
            return
        replaced_id = self._request.replaces[: names.ID_LENGTH]
        if self._cluster_id.startswith(replaced_id):
            return
        snapshots = names.complete(files, self._settings.cluster, time.time())
        empty_snapshots = [name for name in snapshots if name.cluster_id == replaced_id]
        if not empty_snapshots or empty_snapshots[0].is_replaced(files):
            return
        text = (
            f"The cluster with the ID {replaced_id} was empty when a migration replaced its data. "
            "Its snapshots can be deleted.\n"
        )
        self._target.write(names.replaced_mark(self._settings.cluster, replaced_id), text)

    def _delete_unfinished(self, files: t.Collection[str]) -> None:
        """Delete what failed uploads have left at the target, so that such files do not pile up."""
        own_upload = read_optional(self._state / UNFINISHED)
        with contextlib.suppress(RaftError):  # A target that forbids deletions must still get snapshots.
            abandoned_before = time.time() - TRANSFER_TIMEOUT_S
            for file in names.leftovers(files, self._settings.cluster, own_upload, abandoned_before):
                self._target.delete(file)
            (self._state / UNFINISHED).unlink(missing_ok=True)

    def _delete_surplus(self, files: t.Collection[str]) -> None:
        """Delete all but the newest `keep` snapshots, or none if `keep` is 0.

        The checksum goes last, because a snapshot without one would stay for ever.
        """
        keep = self._schedule.keep
        if not keep:
            return
        if self._is_history_in_doubt:
            raise RaftError(
                f"no old snapshot was deleted, because {lineage_file(self._state, self._cluster_id)} is damaged. Copy "
                "it from another host of the cluster, or delete it"
            )
        oldest_first = self._complete(files)
        surplus = oldest_first[:-keep]
        if surplus:  # An interrupted run may not have synced what stays.
            for name in oldest_first[-keep:]:
                self._target.sync(name.file, name.file + CHECKSUM)
        for name in surplus:
            if name.time == self._record.begun:
                continue  # This one has the newest data, even if a wrong clock has given others later names.
            self._target.delete(name.file)
            self._target.delete(name.file + CHECKSUM)

    def _note(self, **fields: t.Any) -> None:
        """Update the record in the cluster."""
        fields.update(every=self._schedule.every, target=self._target.place, lineage=" ".join(self._lineage))
        updated = dataclasses.replace(self._record, **fields)
        if updated != self._record:
            self._record = updated
            self._write(record.PATH, dataclasses.asdict(updated), f"the record {record.PATH} could not be written")

    def _write(self, path: str, body: Body, failure: str) -> None:
        """Write to the cluster.

        One that refuses writes must still get its snapshot, so an error is only logged, after `failure`.
        """
        try:
            self._api.request("PUT", path, body)
        except (ApiError, Unreachable) as exc:
            sys.stderr.write(f"{failure}: {exc}\n")

    def _write_metrics(self) -> None:
        """Write the record's times for the textfile collector of Prometheus's node exporter."""
        labels = f'{{cluster="{names.file_safe(self._settings.cluster)}"}}'
        lines = []
        for name, help_text, value in (
            (
                "stored_timestamp_seconds",
                "Unix time of the newest snapshot that was stored and read back, or 0.",
                self._record.stored,
            ),
            ("interval_seconds", "Interval of the scheduled snapshots.", self._schedule.every),
        ):
            metric = f"holdfast_snapshot_{name}"
            lines += [f"# HELP {metric} {help_text}", f"# TYPE {metric} gauge", f"{metric}{labels} {value}"]
        with contextlib.suppress(OSError):  # With a full disk, the old time stays and the alert fires.
            durable.write_note(str(self._state / METRICS), "\n".join(lines) + "\n", 0o644)


def _reason(error: Exception) -> str:
    """Return the message for an error of the job."""
    if isinstance(error, OSError):
        return f"the job cannot use its local files ({error}); if a disk is full, make room"
    return str(error)


class _Stopped(RaftError):
    """The job has received SIGTERM."""


def _raise_when_stopped() -> None:
    """Let SIGTERM raise _Stopped. Python ignores an exception in a destructor or a fork hook, so that is repeated."""

    def interrupt(_number: int, _frame: t.Any) -> None:
        raise _Stopped("the job was stopped before it had finished")

    def repeat_interruption(ignored: t.Any) -> None:
        if isinstance(ignored.exc_value, _Stopped):
            signal.setitimer(signal.ITIMER_REAL, REPEAT_STOP_AFTER_S)
        else:
            sys.__unraisablehook__(ignored)

    signal.signal(signal.SIGTERM, interrupt)
    signal.signal(signal.SIGALRM, interrupt)
    sys.unraisablehook = repeat_interruption


def _verify(download: pathlib.Path) -> None:
    try:
        archive.check(str(download))
    except ArchiveError:
        raise ArchiveError(
            "the server's response is not a complete snapshot, as happens if its seal does not work. Run the playbook "
            "status"
        ) from None


def main() -> int:
    """Run the job once, and return its exit status.

    An error is also left in a file, for the playbook that started the job.
    """
    os.umask(0o077)
    _raise_when_stopped()
    directory = pathlib.Path(sys.argv[1])
    settings = Settings.read(directory)
    error_file = pathlib.Path(settings.state, ERROR)
    error_file.unlink(missing_ok=True)
    try:
        token = (directory / TOKEN).read_text(encoding="utf-8").strip()
        log_line = Job(settings, token, Request.read(directory)).run()
    except (RaftError, OSError) as exc:
        sys.stderr.write(f"{_reason(exc)}\n")
        with contextlib.suppress(OSError):
            error_file.write_text(_reason(exc), encoding="utf-8")
        return 1
    if log_line:
        sys.stdout.write(f"{log_line}\n")
    return 0
