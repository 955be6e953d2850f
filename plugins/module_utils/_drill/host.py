# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The program that conducts a drill on the host.

It fetches and verifies the snapshot, runs the sandbox, and prints the report as JSON.

It arrives on standard input, followed by an Order and the files that the order announces. It writes no file: the
snapshot is held in anonymous memory, which the kernel frees when the process ends in any way. Its child processes end
with it.
"""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import json
import os
import pathlib
import resource
import subprocess
import sys
import tempfile
import threading
import time
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._backup.names import SnapshotName
from ansible_collections.holdfast.raft.plugins.module_utils._backup.schedule import Schedule
from ansible_collections.holdfast.raft.plugins.module_utils._backup.target import CHUNK, Target
from ansible_collections.holdfast.raft.plugins.module_utils._drill import memory, relay, sandbox
from ansible_collections.holdfast.raft.plugins.module_utils._drill.key_service import KeyService, key_service
from ansible_collections.holdfast.raft.plugins.module_utils._drill.order import DRILL, Order
from ansible_collections.holdfast.raft.plugins.module_utils._drill.report import (
    ARCHIVE_ONLY,
    FAILED,
    PASSED,
    REFUSED,
    Report,
)
from ansible_collections.holdfast.raft.plugins.module_utils._drill.selection import Selection
from ansible_collections.holdfast.raft.plugins.module_utils._errors import ArchiveError, RaftError, Refused
from ansible_collections.holdfast.raft.plugins.module_utils._host.settings import (
    UNIT_PROPERTIES,
    Settings,
    read_environment,
)
from ansible_collections.holdfast.raft.plugins.module_utils._products import KINDS
from ansible_collections.holdfast.raft.plugins.module_utils._snapshot import archive, compatibility
from ansible_collections.holdfast.raft.plugins.module_utils._snapshot.metadata import SnapshotContents

# The Python code that loads this program from standard input. Its argument is the size of the zip application.
START = (
    "import os, sys, tempfile; program = open(os.memfd_create('drill'), 'w+b') if hasattr(os, 'memfd_create') else "
    "tempfile.TemporaryFile(); program.write(sys.stdin.buffer.read(int(sys.argv[1]))); program.flush(); "
    f"sys.path.insert(0, '/proc/self/fd/%d' % program.fileno()); from {__name__} import main; main(program)"
)
HEARTBEAT_S = 0.5
OUTPUT = threading.Lock()  # Keeps the heartbeat out of the report.


class Drill:
    """One drill on this host. It fills in `report` as it proceeds.

    For another program than the drill's own, it adds to `more`: the program's `result`, the Unix time at which the
    snapshot was `made`, and the names of the `older` snapshots at the target.
    """

    def __init__(self, order: Order, program: t.BinaryIO, report: Report) -> None:
        self._order, self._report = order, report
        self.more: dict[str, t.Any] = {}
        self._schedule = Schedule(**order.schedule) if order.schedule else None
        self._snapshot = _anonymous_file()
        self._files = {sandbox.PROGRAM: program, sandbox.SNAPSHOT: self._snapshot}
        self._package_size = order.sizes.get("package", 0)

    def run(self, source: t.BinaryIO) -> None:
        """Run the drill with the files that follow in `source`. Raise RaftError unless it passes."""
        order, report, began = self._order, self._report, time.monotonic()
        memory.check(order.sizes.get("snapshot", 0), self._package_size)
        report.sha256 = _copy(source, self._snapshot, order.sizes.get("snapshot", 0))
        if order.package:
            self._files[order.package] = _anonymous_file()
            _copy(source, self._files[order.package], self._package_size)
        selection = self._download(self._schedule) if self._schedule else None
        report.size, now = self._snapshot.tell(), time.time()
        described, contents = self._verify()
        name = SnapshotName.parse(report.file)
        if made := name.time if name else described.made:
            report.age_seconds = max(0, int(now - made))
            self.more["made"] = int(made)
        begun, needs_service = None, contents.seal_type not in ("shamir", "static")
        try:
            memory.check(described.size, self._package_size, taken=report.size + self._package_size)
            begun = self._restore(
                contents, self._key_service(contents.seal_type) if needs_service else None, time.monotonic() - began
            )
            report.verdict = PASSED
        except Refused as exc:
            if not needs_service:
                raise
            report.verdict = ARCHIVE_ONLY
            report.reason = order.hidden(
                "it is complete and undamaged, but it was not "
                f"restored{' and the upgrade was not rehearsed' if order.package else ''}, because {exc}"
            )
        if selection and self._schedule and order.inside == DRILL:
            selection.check_not_rebuilt(report.counts.get("secrets"))
            selection.check_schedule(self._schedule.every, begun, now)

    def _download(self, schedule: Schedule) -> Selection:
        order, report = self._order, self._report
        target = Target(schedule)
        report.source = target.place
        selection = Selection.of(
            target.files(), target.place, order.cluster, order.snapshot, order.running, time.time(), order.before
        )
        report.file, report.warnings = selection.name.file, selection.warnings
        self.more["older"] = selection.older
        memory.check(selection.size, self._package_size, taken=self._package_size)
        report.sha256 = target.download(report.file, self._snapshot.write)
        return selection

    def _verify(self) -> tuple[archive.Archive, SnapshotContents]:
        """Return the snapshot's metadata. Raise ArchiveError if it is damaged, or the host's server cannot read it."""
        self._snapshot.flush()
        path, contents = f"/proc/self/fd/{self._snapshot.fileno()}", SnapshotContents(self._report.file)
        try:
            described = archive.check(path, contents.feed)
            contents.finish()
            compatibility.check_product(contents, "this host's server", KINDS[self._order.product])
        except RaftError as exc:
            raise ArchiveError(str(exc).replace(path, self._report.file)) from None
        return described, contents

    def _key_service(self, kind: str) -> KeyService:
        """Return the key service of the host's server. Raise Refused unless it works."""
        order, environment = self._order, {}
        if order.unit:
            command = ["systemctl", "show", "-p", UNIT_PROPERTIES, order.unit]
            shown = subprocess.run(
                command, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace", check=False
            ).stdout
            environment = dict(Settings.of_unit(shown).environment)
        elif order.files:
            environment = read_environment([f"{os.path.dirname(order.files[0])}/environment"])
        service = key_service(kind, Settings.of_files(order.program, order.files, environment), order.seal)
        service.check()
        return service

    def _restore(self, contents: SnapshotContents, service: KeyService | None, elapsed: float) -> int:
        """Restore the snapshot in the sandbox, and return the time `begun` of the job's record in it, or 0."""
        order, report = self._order, self._report
        if order.key_error or not order.shares:
            raise Refused(
                order.key_error or "the controller has no readable unseal or recovery keys. Set holdfast_shares_file"
            )
        keys = seal_keys_for(contents.seal_key_id, order.seal_keys) if contents.seal_type == "static" else {}
        # It gets a copy of a program that only the server's account may run.
        if not sandbox.can_execute(order.program):
            self._files[sandbox.SERVER] = os.fdopen(os.open(order.program, os.O_RDONLY), "rb")
            places = [place for place in order.places if place != order.program]
            order = dataclasses.replace(order, program=f"{sandbox.HOME}/{sandbox.SERVER}", places=places)
        way_out = relay.Relay(service) if service else None
        seal, channel = service.seal(relay.URL) if service else {}, way_out.channel if way_out else 0
        found = sandbox.run(
            dataclasses.replace(order, schedule=None, seal_keys=keys, seal=seal, relay=channel), self._files
        )
        if "error" in found and way_out and way_out.failure:
            raise Refused(way_out.failure)
        if "restore_seconds" in found:
            report.recovery_seconds, report.version = round(elapsed + found["restore_seconds"], 1), found["version"]
        report.counts, report.upgrade = found.get("counts", {}), found.get("upgrade", {})
        report.warnings += [
            f"the namespace {name} has a seal of its own, and was not read" for name in found.get("sealed", ())
        ]
        self.more["result"] = found.get("result")
        if "error" in found:
            raise (Refused if found["refused"] else RaftError)(found["error"])
        return int(found.get("begun", 0))


def seal_keys_for(key_id: str, given: t.Mapping[str, str]) -> dict[str, str]:
    """Return the static seal keys by their IDs, beginning with the one for a snapshot that names `key_id`.

    If no key has that ID, the current key is tried under it. A key that is given as `file://PATH` is read on this host.
    """
    if not given:
        raise Refused(
            "the snapshot needs a static seal key, and the controller has none. Copy it to seal.key in "
            "holdfast_secrets_dir"
        )
    keys = dict(given)
    first = keys.pop(key_id if key_id in keys else next(iter(keys)))
    return {name: _key(value) for name, value in {key_id: first, **keys}.items()}


def _key(value: str) -> str:
    if not value.startswith("file://"):
        return value
    content = pathlib.Path(value[len("file://") :]).read_bytes()
    return content.hex() if len(content) == 32 else content.decode("ascii", "replace").strip()


def _anonymous_file() -> t.BinaryIO:
    """Return a file in memory that has no name. Some builds of Python lack memfd_create."""
    if hasattr(os, "memfd_create"):
        return os.fdopen(os.memfd_create("drill"), "w+b")
    return t.cast(t.BinaryIO, tempfile.TemporaryFile(dir="/dev/shm"))


def _copy(source: t.BinaryIO, target: t.BinaryIO, size: int) -> str:
    """Copy `size` bytes, and return their hash, or an empty string if there are none."""
    digest, left = hashlib.sha256(), size
    while left:
        piece = source.read(min(left, CHUNK))
        if not piece:
            raise RaftError("the connection to the controller ended early")
        target.write(piece)
        digest.update(piece)
        left -= len(piece)
    return digest.hexdigest() if size else ""


def _end_with_the_controller() -> None:
    """Write blanks to standard output, and end this process when nobody reads them any more or its parent has ended."""
    parent = os.getppid()
    with contextlib.suppress(OSError):
        while os.getppid() == parent:
            with OUTPUT:
                os.write(sys.stdout.fileno(), b" ")
            time.sleep(HEARTBEAT_S)
    os._exit(1)


def main(program: t.BinaryIO) -> None:
    """Run the drill that standard input describes. `program` is this zip application."""
    threading.Thread(target=_end_with_the_controller, daemon=True).start()
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    with contextlib.suppress(OSError):  # If memory runs out, the kernel must end the drill and not the real server.
        pathlib.Path("/proc/self/oom_score_adj").write_text("1000", encoding="ascii")
    source, began = sys.stdin.buffer, time.monotonic()
    order = Order.read(source)
    report = Report(product=order.product, file="" if order.schedule else order.snapshot)
    more: dict[str, t.Any] = {}
    try:
        drill = Drill(order, program, report)
        more = drill.more
        drill.run(source)
    except RaftError as exc:
        more["damaged"] = isinstance(exc, ArchiveError)
        report.verdict, report.reason = REFUSED if isinstance(exc, Refused) else FAILED, order.hidden(str(exc))
    except OSError as exc:
        report.verdict, report.reason = (
            REFUSED,
            order.hidden(f"this host cannot run it: {exc}. Correct that, or set holdfast_drill_host"),
        )
    report.total_seconds = round(time.monotonic() - began, 1)
    while source.read(CHUNK):
        pass  # Ansible would report a lost connection if it could not send everything.
    with OUTPUT:
        sys.stdout.write(f"\n{json.dumps({**dataclasses.asdict(report), **({} if order.inside == DRILL else more)})}\n")
        sys.stdout.flush()
