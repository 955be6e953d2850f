# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Rules for a host that lacks the external plugin of a mount, which shows only once its server leads. No I/O."""

from __future__ import annotations

import typing as t

from ..._base.text import shortened
from .evidence import Evidence, ServerFacts
from .finding import Diagnosis

MAX_PATHS = 5


def plugin_missing(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a host that lacks a needed plugin which another host has."""
    if "plugins" not in server.report.next_start:
        return None
    missing = _installed(evidence).difference(server.report.next_start["plugins"])
    paths = [path for path, checksum in evidence.observed.plugins.items() if checksum in missing]
    if not paths:
        return None
    return Diagnosis(
        server.name,
        f"{server.label} could not serve {shortened(paths, MAX_PATHS)} after an election: its plugin_directory has no "
        "executable with the plugin's checksum",
        "Copy the plugin from another host, with its name, owner and mode",
    )


def plugin_in_doubt(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find plugins that no host has. They may run in containers, or a new version may await a reload."""
    installed = _installed(evidence)
    paths = [path for path, checksum in evidence.observed.plugins.items() if checksum not in installed]
    if paths and any("plugins" in server.report.next_start for server in evidence.servers):
        yield Diagnosis(
            "",
            f"no inspected host has an executable with the checksum of the plugin of {shortened(paths, MAX_PATHS)}",
            "Restore the file before the next restart. If it is a new version, register and reload it",
        )


def _installed(evidence: Evidence) -> set[str]:
    return {checksum for server in evidence.servers for checksum in server.report.next_start.get("plugins", ())}
