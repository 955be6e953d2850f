# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Rules for an auto-unseal that does not work. No I/O."""

from __future__ import annotations

from ..._base import server_texts
from ..._host.log import MAX_QUOTE
from . import remedies
from .evidence import Evidence, ServerFacts
from .finding import Diagnosis, only_if, playbook


def seal_failing(_evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find an unsealed server whose auto-unseal no longer works. It would not come back after a restart."""
    error = _error(server) if server.unsealed else ""
    if not error:
        return None
    place = "the configuration" if server.service else "holdfast_seal"
    restart = playbook("rolling_restart" if server.service else "build")
    return Diagnosis(
        server.name,
        f"the seal {server.node.seal_type} of {server.label} fails: {error}",
        f"Restart no server: only a running one can read the data. Repair the key service or its key, or put new "
        f"credentials into {place} (docs/operate/seal.md)",
        only_if(f"{place} has new credentials", [restart]),
    )


def _error(server: ServerFacts) -> str:
    """Return the best evidence against a server's seal. A test of this run outranks the server's periodic one."""
    api_error = server.node.seal_warning if server.probe.seal_error is None else server.probe.seal_error
    if error := server.report.seal_error or api_error:
        return error
    if server.report.seal_error is not None:
        return ""
    line = server.report.logged(*server_texts.SEAL_TEST_FAILED, *server_texts.SEAL_TEST_OUTDATED)
    if any(phrase in line.lower() for phrase in server_texts.SEAL_TEST_FAILED):
        return f"its log says: {line[:MAX_QUOTE]}"
    return "its last periodic test has failed" if server.probe.seal_metric_fails else ""


def prevents_start(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a stopped server whose seal does not work."""
    if not server.stopped:
        return None
    error = server.report.seal_error
    if error is None:
        phrases = server_texts.SEAL_SETUP_FAILED
        logged = [text for text in server.report.errors if any(phrase in text.lower() for phrase in phrases)]
        error = logged[0] if logged else ""
    if not error:
        return None
    return Diagnosis(
        server.name,
        f"{server.label} is stopped, and cannot come back because its seal fails: {error}",
        "Restart no other server. Repair the seal's key service, key or credentials, and then start this one",
        only_if("the seal is repaired", remedies.start(evidence, server)),
    )
