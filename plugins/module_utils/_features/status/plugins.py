# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Rules for a host that lacks the external plugin of a mount, which shows only once its server leads. No I/O."""

from __future__ import annotations

import typing as t

from ..._base.managed_plugins import FILE_PREFIX
from ..._base.results import Obstacle, PluginTrial
from ..._base.text import shortened
from .evidence import Evidence, ServerFacts
from .finding import Diagnosis

MAX_PATHS = 5
USERS_OF = "the mounts that use the plugin {}"


def plugin_missing(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a host that could not run a plugin in use: it lacks a file that other hosts have, or could not start it."""
    next_start = server.report.next_start
    if "plugins" not in next_start:
        return None
    if server.node.is_leader and any(fault["kind"] != "warning" for fault in server.report.obstacles):
        return None  # The rule restart_would_fail names the missing file of a running plugin.
    trial = next_start.get("plugin_trial")
    if trial and trial["registration_obstacles"]:
        return _from_obstacles(server, "could not become active", trial["registration_obstacles"])

    needed = _needed(evidence)
    paths = [path for path, checksum in needed.items() if checksum and _lacks(evidence, server, checksum)]
    present = [USERS_OF.format(name) for name in trial["files"]] if trial else []
    paths += [users for users, checksum in needed.items() if not checksum and users not in present]
    if paths:
        return Diagnosis(
            server.name,
            f"{server.label} could not serve {shortened(paths, MAX_PATHS)} after an election: its plugin_directory "
            "has no executable with the plugin's name and checksum",
            "Copy the plugin from another host, with its name, owner and mode",
        )
    if needed and trial and trial["start_obstacles"]:
        consequence = f"could not serve {shortened(list(needed), MAX_PATHS)} after an election"
        return _from_obstacles(server, consequence, trial["start_obstacles"])
    return None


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


def _from_obstacles(server: ServerFacts, consequence: str, obstacles: t.Sequence[Obstacle]) -> Diagnosis:
    causes = "; ".join(fault["cause"] for fault in obstacles)
    return Diagnosis(server.name, f"{server.label} {consequence}: {causes}", obstacles[0]["remedy"])


def _lacks(evidence: Evidence, server: ServerFacts, checksum: str) -> bool:
    """Return whether a host lacks a plugin that others have, or has it only under another name than the leader."""
    leader_trial = _leader_trial(evidence)
    trial = server.report.next_start.get("plugin_trial")
    leader_files = leader_trial["files"] if leader_trial else {}
    names = [name for name, leader_checksum in leader_files.items() if leader_checksum == checksum]
    # For holdfast_plugins, each host has the build for its processor, and a new leader registers its own checksum.
    if trial and any(name.startswith(FILE_PREFIX) and name in trial["files"] for name in names):
        return False
    if checksum not in server.report.next_start["plugins"]:
        return checksum in _installed(evidence)
    return bool(trial and names and all(trial["files"].get(name) != checksum for name in names))


def _needed(evidence: Evidence) -> dict[str, str]:
    """Return the checksum of each plugin in use, by the path of its mount or else by a description.

    The leader's host also shows the plugins of databases, and of mounts that the token may not list. An empty checksum
    means that any executable with the plugin's name will do.
    """
    needed = dict(evidence.observed.plugins)
    if leader_trial := _leader_trial(evidence):
        for name, checksum in leader_trial["running"].items():
            if not checksum or checksum not in needed.values():
                needed[USERS_OF.format(name)] = checksum
    return needed


def _leader_trial(evidence: Evidence) -> PluginTrial | None:
    leaders = [server for server in evidence.servers if server.node.is_leader]
    return leaders[0].report.next_start.get("plugin_trial") if leaders else None


def _installed(evidence: Evidence) -> set[str]:
    return {checksum for server in evidence.servers for checksum in server.report.next_start.get("plugins", ())}
