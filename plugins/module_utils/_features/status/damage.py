# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Rules for damaged Raft files. The remedy depends on which other servers have the data. No I/O."""

from __future__ import annotations

from ..._base import server_texts
from ..._host.log import EXIT_LINES, MAX_QUOTE
from . import remedies
from .availability import NO_QUORUM, REBUILD
from .evidence import Evidence, ServerFacts
from .finding import Diagnosis, only_if, playbook
from .startup import is_dispensable

HA_STORAGE_PAGE = "docs/reference/storage.md"


def damaged_data(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a server that cannot start, because its Raft files are damaged."""
    line = _start_error(server)
    if not line:
        return None
    cause = f"{server.label} cannot start, because its data is damaged ({line[:MAX_QUOTE]})"
    if evidence.observed.leader:
        commands = remedies.rejoin(evidence, server)
        return Diagnosis(server.name, cause, "Move its data aside, and let it join again", commands)
    if any(not other.empty and not _start_error(other) for other in evidence.servers):
        return Diagnosis(server.name, cause, f"Keep its files, and bring the other servers back. {NO_QUORUM}")
    put_back = "If its files were only moved or unmounted, put them back"
    if evidence.controller.in_database:
        remedy = f"The secrets are in the database. {put_back}. Otherwise form the cluster again ({HA_STORAGE_PAGE})"
    else:
        remedy = f"No other server has the data. {put_back}. Otherwise stop it, move its data aside, and {REBUILD}"
    return Diagnosis(server.name, cause, remedy)


def damaged_files(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a running server that has found damage in its files, and cannot repair it."""
    if not server.probe.file_damage:
        return None
    cause = f"{server.label} would not come back after a restart: its files are damaged ({server.probe.file_damage})"
    repair = "Remove the cause, and run status again, which repeats the repair"
    if is_dispensable(evidence, server):
        commands = only_if("the repair still fails", remedies.rejoin(evidence, server))
        return Diagnosis(server.name, cause, f"{repair}. Otherwise let it join again", commands)
    remedy = f"Do not restart it. Save a snapshot now. {repair}"
    return Diagnosis(server.name, cause, remedy, [playbook("snapshot")])


def files_repaired(_evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a server whose disk has damaged its files before."""
    count = server.probe.file_repairs
    if not count:
        return None
    times = "once" if count == 1 else f"{count} times"
    cause = f"{server.label} has repaired its damaged files {times} since it started"
    return Diagnosis(server.name, cause, f"Check its disk, which may be failing. {remedies.show_log(server)}")


def _start_error(server: ServerFacts) -> str:
    """Return the log entry with which a stopped server has reported damage, or ""."""
    return server.report.logged(*server_texts.DAMAGED_DATA, last=EXIT_LINES) if server.stopped else ""
