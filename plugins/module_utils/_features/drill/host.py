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
import socket
import subprocess
import sys
import threading
import time
import typing as t

from ..._base.errors import ArchiveError, RaftError, Refused
from ..._base.memory_file import memory_file
from ..._base.products import KINDS
from ..._base.reading import decode
from ..._cluster.backup.elsewhere import Elsewhere
from ..._cluster.backup.names import SnapshotName
from ..._cluster.backup.schedule import Schedule
from ..._cluster.snapshot import archive, compatibility
from ..._cluster.snapshot.metadata import SnapshotContents, read_snapshot
from ..._host.configuration.settings import UNIT_PROPERTIES, Settings, read_environment
from ..._host.sandbox import isolation, memory, relay
from ..._host.sandbox.order import DRILL, Order
from ..._host.seal.key_service import KeyService, Rejected, key_service
from ..snapshot.job_state import running_lineage
from ..snapshot.target import CHUNK, Target
from .report import ARCHIVE_ONLY, FAILED, PASSED, REFUSED, Report
from .selection import Selection

# The Python code that loads this program from standard input. Its argument is the size of the zip application.
START = (
    "import sys, tempfile; program = tempfile.TemporaryFile(dir='/dev/shm'); "
    "program.write(sys.stdin.buffer.read(int(sys.argv[1]))); program.flush(); "
    f"sys.path.insert(0, '/proc/self/fd/%d' % program.fileno()); from {__name__} import main; main(program)"
)
HEARTBEAT_S = 0.5
OUTPUT = threading.Lock()  # Keeps the heartbeat out of the report.


class Drill:
    """One drill on this host. It fills in `report` as it proceeds.

    For another program than the drill's own, it adds to `extra_fields`: the program's `result`, the Unix time at which
    the snapshot was `made`, the names of the `older` snapshots at the target, and the `history_warnings`.
    """

    def __init__(self, order: Order, program: t.BinaryIO, report: Report) -> None:
        self._order = order
        self._report = report
        self.extra_fields: dict[str, t.Any] = {}
        self._schedule = Schedule(**order.schedule) if order.schedule else None
        self._snapshot = memory_file()
        self._files = {isolation.PROGRAM: program, isolation.SNAPSHOT: self._snapshot}
        self._package_size = sum(order.sizes.get(name, 0) for name in ("package", *order.sent_plugins))

    def run(self, source: t.BinaryIO) -> None:
        """Run the drill with the files that follow in `source`. Raise RaftError unless it passes."""
        order = self._order
        report = self._report
        began = time.monotonic()
        memory.check(order.sizes.get("snapshot", 0), self._package_size)
        report.sha256 = _copy(source, self._snapshot, order.sizes.get("snapshot", 0))
        if order.package:
            self._files[order.package] = memory_file()
            _copy(source, self._files[order.package], order.sizes.get("package", 0))
        for plugin in order.sent_plugins:
            self._files[plugin] = memory_file()
            _copy(source, self._files[plugin], order.sizes[plugin])
        selection = self._download(self._schedule) if self._schedule else None
        report.size = self._snapshot.tell()
        now = time.time()
        metadata, contents = self._verify()
        name = SnapshotName.parse(report.file)
        made = name.time if name else metadata.made
        if made:
            report.age_seconds = max(0, int(now - made))
            self.extra_fields["made"] = int(made)
        begun = None
        needs_service = contents.seal_type not in ("shamir", "static")
        try:
            service = self._key_service(contents.seal_type) if needs_service else None
            memory.check(metadata.size, self._package_size, taken=report.size + self._package_size)
            begun = self._restore(contents, service, time.monotonic() - began)
            report.verdict = PASSED
        except Rejected as exc:
            raise RaftError(
                f"the seal {contents.seal_type} does not work, so no snapshot can be opened: {exc}. Restart no server, "
                "and repair the key or the credentials (docs/operate/seal.md)"
            ) from None
        except Refused as exc:
            if not needs_service:
                raise
            report.verdict = ARCHIVE_ONLY
            omitted = "it was not restored"
            if order.package:
                omitted += " and the upgrade was not rehearsed"
            report.reason = order.hidden(f"it is complete and undamaged, but {omitted}, because {exc}")
        if selection and self._schedule and order.inside == DRILL:
            selection.check_not_empty(report.counts.get("secrets"))
            selection.check_schedule(self._schedule.every, begun, now)

    def _download(self, schedule: Schedule) -> Selection:
        order = self._order
        report = self._report
        target = Target(schedule)
        report.source = target.place
        lineage = running_lineage(order.cluster, order.running, order.lineage)
        selection = Selection.of(
            target.files(),
            target.place,
            order.cluster,
            order.snapshot,
            order.running,
            time.time(),
            order.before,
            lineage,
            Elsewhere(**order.elsewhere),
        )
        report.file = selection.name.file
        report.warnings = selection.warnings
        self.extra_fields["older"] = selection.older
        self.extra_fields["history_warnings"] = selection.history_warnings
        memory.check(selection.size, self._package_size, taken=self._package_size)
        report.sha256 = target.download(report.file, self._snapshot.write)
        return selection

    def _verify(self) -> tuple[archive.Archive, SnapshotContents]:
        """Return the snapshot's metadata. Raise ArchiveError if it is damaged, or the host's server cannot read it."""
        self._snapshot.flush()
        path = f"/proc/self/fd/{self._snapshot.fileno()}"
        try:
            _file, metadata, contents = read_snapshot(self._report.file, path)
            compatibility.check_product(contents, "this host's server", KINDS[self._order.product])
        except RaftError as exc:
            raise ArchiveError(str(exc)) from None
        return metadata, contents

    def _key_service(self, kind: str) -> KeyService:
        """Return the key service of the host's server. Raise Rejected or Refused unless it works."""
        order = self._order
        environment = {}
        if order.unit:
            command = ["systemctl", "show", "-p", UNIT_PROPERTIES, order.unit]
            unit_properties = subprocess.run(
                command, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace", check=False
            ).stdout
            environment = dict(Settings.of_unit(unit_properties).environment)
        elif order.files:
            environment = read_environment([f"{os.path.dirname(order.files[0])}/environment"])
        service = key_service(kind, Settings.of_files(order.program, order.files, environment), order.seal)
        service.encrypt()
        return service

    def _restore(self, contents: SnapshotContents, service: KeyService | None, elapsed: float) -> int:
        """Restore the snapshot in the sandbox, and return the time `begun` of the job's record in it, or 0."""
        order = self._order
        report = self._report
        if order.key_error or not order.shares:
            raise Refused(
                order.key_error or "the controller has no readable unseal or recovery keys. Set holdfast_shares_file"
            )
        keys = seal_keys_for(contents.seal_key_id, order.seal_keys) if contents.seal_type == "static" else {}
        # It gets a copy of a program that only the server's account may run.
        if not isolation.can_execute(order.program):
            self._files[isolation.SERVER] = os.fdopen(os.open(order.program, os.O_RDONLY), "rb")
            places = [place for place in order.places if place != order.program]
            order = dataclasses.replace(order, program=f"{isolation.HOME}/{isolation.SERVER}", places=places)
        order = dataclasses.replace(order, schedule=None, seal_keys=keys, seal={}, relay=0)
        seal_relay = None
        if service:
            seal_relay = relay.Relay(service)
            order = dataclasses.replace(order, seal=service.seal(relay.URL), relay=seal_relay.channel)
        with socket.socket(socket.AF_UNIX) as listener:
            with contextlib.suppress(OSError):  # The drill does not depend on it.
                listener.bind(f"\0{order.progress_name}")
                listener.listen()
                order = dataclasses.replace(order, progress=listener.fileno())
            findings = isolation.run(order, self._files)
        if "error" in findings and seal_relay and seal_relay.failure:
            raise seal_relay.failure
        if "restore_seconds" in findings:
            report.recovery_seconds = round(elapsed + findings["restore_seconds"], 1)
            report.version = findings["version"]
        report.counts = findings.get("counts", {})
        report.upgrade = findings.get("upgrade", {})
        for namespace in findings.get("sealed", ()):
            report.warnings.append(f"the namespace {namespace} has a seal of its own, and was not read")
        for mount in findings.get("repaired", ()):
            report.warnings.append(f"{mount} serves nothing until the upgrade, which repairs it")
        report.warnings += findings.get("obstacles", []) + findings.get("differences", [])
        self.extra_fields["result"] = findings.get("result")
        if "error" in findings:
            error_class = Refused if findings["refused"] else RaftError
            raise error_class(findings["error"])
        return int(findings.get("begun", 0))


def seal_keys_for(key_id: str, seal_keys: t.Mapping[str, str]) -> dict[str, str]:
    """Return the static seal keys by their IDs, beginning with the one for a snapshot that names `key_id`.

    If no key has that ID, the current key is tried under it. A key that is given as `file://PATH` is read on this host.
    """
    if not seal_keys:
        raise Refused(
            "the snapshot needs a static seal key, and the controller has none. Copy it to seal.key in "
            "holdfast_secrets_dir"
        )
    other_keys = dict(seal_keys)
    current_id = next(iter(seal_keys))
    first_id = key_id if key_id in seal_keys else current_id
    first_key = other_keys.pop(first_id)
    ordered_keys = {key_id: first_key, **other_keys}
    return {name: _key(value) for name, value in ordered_keys.items()}


def _key(value: str) -> str:
    if not value.startswith("file://"):
        return value
    content = pathlib.Path(value[len("file://") :]).read_bytes()
    return content.hex() if len(content) == 32 else decode(content).strip()


def _copy(source: t.BinaryIO, target: t.BinaryIO, size: int) -> str:
    """Copy `size` bytes, and return their hash, or an empty string if there are none."""
    digest = hashlib.sha256()
    remaining = size
    while remaining:
        piece = source.read(min(remaining, CHUNK))
        if not piece:
            raise RaftError("the connection to the controller ended early")
        target.write(piece)
        digest.update(piece)
        remaining -= len(piece)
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
    source = sys.stdin.buffer
    began = time.monotonic()
    order = Order.read(source)
    report = Report(product=order.product, file="" if order.schedule else order.snapshot)
    extra_fields: dict[str, t.Any] = {}
    try:
        drill = Drill(order, program, report)
        extra_fields = drill.extra_fields
        drill.run(source)
    except RaftError as exc:
        extra_fields["damaged"] = isinstance(exc, ArchiveError)
        report.verdict = REFUSED if isinstance(exc, Refused) else FAILED
        report.reason = order.hidden(str(exc))
    except OSError as exc:
        report.verdict = REFUSED
        report.reason = order.hidden(f"this host cannot run it: {exc}. Correct that, or set holdfast_drill_host")
    report.total_seconds = round(time.monotonic() - began, 1)
    while source.read(CHUNK):
        pass  # Ansible would report a lost connection if it could not send everything.
    output = dataclasses.asdict(report)
    if order.inside != DRILL:
        output.update(extra_fields)
    with OUTPUT:
        sys.stdout.write(f"\n{json.dumps(output)}\n")
        sys.stdout.flush()
