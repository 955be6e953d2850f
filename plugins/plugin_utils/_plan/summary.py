# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The summary at the end of a playbook: the cluster's state, its problems and the next commands. No I/O."""

from __future__ import annotations

import dataclasses
import shlex
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._products import HOLDFAST

Info = t.Mapping[str, t.Any]  # the result of raft_info
COLUMNS = ("node_id", "state", "voter", "healthy", "version", "api_address")


@dataclasses.dataclass(frozen=True)
class Run:
    """The facts about a run that its summary needs besides the cluster's state.

    - `needed`: the files that are required to call the API. `missing`: those that do not exist.
    - `newborn`: this run initialized the cluster.
    - `unnamed`: members that match no inventory host. `doubt`: a note on a host that may be one of them.
    - `waiting`: hosts whose server runs an outdated configuration or version.
    - `joining`: hosts that are not members yet.
    - `service`: the systemd unit of unmanaged servers.
    - `keys`: the summary lines about keys.
    - `environment`: the file of shell variables for clients. `client`: a client program on this machine.
    - `before`: the nodes that raft_info returned before an upgrade. `finished`: this run made a rollback impossible.
    """

    name: str
    playbook: str = ""
    needed: t.Sequence[str] = ()
    missing: t.Sequence[str] = ()
    token_apart: bool = False
    newborn: bool = False
    check_mode: bool = False
    unnamed: t.Sequence[str] = ()
    doubt: str = ""
    waiting: t.Sequence[str] = ()
    joining: t.Sequence[str] = ()
    service: str = ""
    keys: t.Sequence[str] = ()
    environment: str = ""
    client: str = ""
    before: t.Sequence[t.Mapping[str, t.Any]] = ()
    finished: bool = False


def is_built(info: Info, run: Run) -> bool:
    """Return whether the cluster appears to exist.

    A cluster of unmanaged servers always counts as existing. Otherwise it does not exist if all servers answer and none is initialized.
     If some do not answer, it does not exist only if they refuse the
    connection and this controller has neither keys nor a CA, or if check mode predicts its first build.
    """
    if info["initialized"] or run.service:
        return True
    silent = [node for node in info["nodes"] if not node["reachable"] and "refused" not in node["error"]]
    known = silent or run.token_apart or set(run.needed) - set(run.missing)
    return not (not info["not_answering"] or (run.check_mode and run.newborn) or not known)


def problems(info: Info, run: Run) -> list[str]:
    """Return all problems of the cluster. A state that cannot be read is a problem too."""
    if not is_built(info, run):
        return []
    if not info["initialized"]:
        if not info["not_answering"]:
            return [f"no server is initialised: log in to one of them, and run {run.service} operator init"]
        reason = next((node["error"] for node in info["nodes"] if node["error"]), "it refuses")
        if run.service:
            return [f"no server is known to be initialised, and there is no answer from {', '.join(info['not_answering'])} ({reason})"]
        return [
            f"no server is known to be initialised, and there is no answer from {', '.join(info['not_answering'])} ({reason}). After a "
            "restart of the hosts, the playbook build starts and unseals the servers; it also builds a cluster that was never built"
        ]
    if run.missing:
        unread = [text for text in info["problems"] if not text.startswith("the membership cannot be read")]
        verb = "is" if len(run.missing) == 1 else "are"
        return [
            f"the state cannot be seen: servers are initialised, but {' and '.join(run.missing)} {verb} not there (give holdfast_ca_cert, "
            "and a token with holdfast_token_file or BAO_TOKEN)",
            *unread,
        ]
    return list(info["problems"])


def upgraded(info: Info, run: Run) -> str:
    """Return the versions before and after the run, such as `0.1.0 -> 0.2.0`, or an empty string if they are equal."""
    old, new = ({node["version"] for node in nodes if node["reachable"]} for nodes in (run.before, info["nodes"]))
    return f"{', '.join(sorted(old))} -> {', '.join(sorted(new))}" if old and old != new else ""


def table(info: Info) -> list[str]:
    """Return the table of members, with aligned columns."""
    versions = {node["url"]: node["version"] for node in info["nodes"] if node["reachable"]}
    rows = [[str({**row, "version": versions.get(row["api_address"], "")}[name]) for name in COLUMNS] for row in info["members"]]
    cells = [list(COLUMNS), *rows]
    widths = [max(len(row[column]) for row in cells) for column in range(len(COLUMNS))]
    return ["  ".join(cell.ljust(width) for cell, width in zip(row, widths)).rstrip() for row in cells] if rows else []


def lines(info: Info, run: Run) -> list[str]:
    """Return the lines that describe the cluster's state."""
    if not is_built(info, run):
        return [f"cluster {run.name}: not built yet"]
    wrong = problems(info, run)
    tolerance = info["failure_tolerance"]
    found = [
        f"cluster {run.name}{'' if wrong else ' is healthy'}, failure tolerance: {tolerance if tolerance >= 0 else 'unknown'}",
        *table(info),
    ]
    if versions := upgraded(info, run):
        found.append(f"version: {versions}")
    found += [f"problem: {text}" for text in wrong]
    if run.unnamed:
        way = f"{run.doubt}: set holdfast_node_id for it" if run.doubt else "the playbook shrink removes them"
        found.append(f"WARNING: members that the inventory does not name: {', '.join(run.unnamed)}; {way}")
    if run.waiting:
        found.append(f"to be restarted, with the playbook rolling_restart: {', '.join(run.waiting)}")
    return [*found, *run.keys]


def next_steps(info: Info, run: Run, command: t.Callable[[str], str]) -> list[str]:
    """Return up to three commands for the operator to run next. `command` turns a playbook's name and options into a command."""
    others = bool(run.service) or any(node.get("product") not in (None, "", HOLDFAST.name) for node in info["nodes"])
    if info["not_answering"] and others:
        return [f"systemctl start {run.service or 'SERVICE'}   # at {', '.join(info['not_answering'])}"]
    if (not is_built(info, run) or not info["initialized"] or info["not_answering"]) and not others:
        return [command("build")]
    if info["sealed"]:
        return [command("unseal")]
    if run.missing or info["problems"]:
        return [command("status")] if run.playbook != "status" else []
    steps = [command("rolling_restart")] if run.waiting else []
    if upgraded(info, run) and not run.finished:
        steps.append(f"{command('upgrade -e holdfast_finish_upgrade=true')}   # once you will not need a rollback")
    if run.joining and not others:
        steps.append(command("grow"))
    if run.environment:
        then = f" && {run.client} status" if run.client else "   # then every client of Vault and OpenBao finds the cluster"
        steps.append(f". {shlex.quote(run.environment)}{then}")
    return steps[:3]


def environment(url: str, ca_cert: str, token_command: t.Sequence[str], token_file: str, program: str) -> str:
    """Return a shell file that points Vault, OpenBao and holdfast clients at the cluster.

    The file holds no secret, because it reads the token from the key store. `program` is the path of the holdfast CLI, if this machine
    has it.
    """
    values = {"ADDR": shlex.quote(url), **({"CACERT": shlex.quote(ca_cert)} if ca_cert else {})}
    if token_command or token_file:
        kept = f"{shlex.join([*token_command, 'read'])} | " if token_command else ""
        values["TOKEN"] = f"$({kept}python3 -c '{_READ}'{'' if token_command else f' < {shlex.quote(token_file)}'})"
    text = "".join(f"BAO_{name}={value}\nVAULT_{name}=$BAO_{name}\nexport BAO_{name} VAULT_{name}\n" for name, value in values.items())
    return f"# For a shell: . FILE\n{text}" + (f"PATH={shlex.quote(program.rpartition('/')[0])}:$PATH\n" if program else "")


_READ = """import json, sys
text = sys.stdin.read().strip()
print(json.loads(text)["root_token"] if text.startswith("{") else text)"""
