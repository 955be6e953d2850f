# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a playbook says at its end: how the cluster is, what is wrong, and what to do next. Pure."""

from __future__ import annotations

import dataclasses
import shlex
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._products import HOLDFAST

Info = t.Mapping[str, t.Any]  # what raft_info returns
COLUMNS = ("node_id", "state", "voter", "healthy", "version", "api_address")


@dataclasses.dataclass(frozen=True)
class Run:
    """What is known beside the state of the cluster.

    C(needed): the files without which it cannot be asked, C(missing): those of them that are not there. C(unnamed), C(doubt): members that
    no host is, and which host may be one of them (the filter leaving). C(waiting): hosts whose server runs with an older configuration or
    version. C(joining): hosts that are no members yet. C(newborn): this run made the cluster.
    C(service): the systemd unit of servers that somebody else has installed.
    C(before): what raft_info returned as nodes before an upgrade, C(finished): whether the way back is given up in this run.
    C(keys): the lines about keys.
    C(environment): a file for the shell of whoever goes on, C(client): a command line that this machine has."""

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
    """Whether there is a cluster, as far as can be seen.

    There is none when this controller has neither its keys nor its CA, and all hosts say so: no server that is initialised, or no server
    at all (a refused connection)."""
    if info["initialized"] or run.service:
        return True
    silent = [node for node in info["nodes"] if not node["reachable"] and "refused" not in node["error"]]
    known = silent or run.token_apart or set(run.needed) - set(run.missing)
    return not (not info["not_answering"] or (run.check_mode and run.newborn) or not known)


def problems(info: Info, run: Run) -> list[str]:
    """All that is wrong. What cannot be seen is a problem."""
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
    """The versions before and after, where they differ: C(0.1.0 -> 0.2.0)."""
    old, new = ({node["version"] for node in nodes if node["reachable"]} for nodes in (run.before, info["nodes"]))
    return f"{', '.join(sorted(old))} -> {', '.join(sorted(new))}" if old and old != new else ""


def table(info: Info) -> list[str]:
    """The members, in aligned columns."""
    versions = {node["url"]: node["version"] for node in info["nodes"] if node["reachable"]}
    rows = [[str({**row, "version": versions.get(row["api_address"], "")}[name]) for name in COLUMNS] for row in info["members"]]
    cells = [list(COLUMNS), *rows]
    widths = [max(len(row[column]) for row in cells) for column in range(len(COLUMNS))]
    return ["  ".join(cell.ljust(width) for cell, width in zip(row, widths)).rstrip() for row in cells] if rows else []


def lines(info: Info, run: Run) -> list[str]:
    """How the cluster is."""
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
    """What whoever has read that types next, at most three lines. C(command): how a playbook is called, given its name and options."""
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
        steps.append(f"{command('upgrade -e holdfast_finish_upgrade=true')}   # when you will not go back to the version before")
    if run.joining and not others:
        steps.append(command("grow"))
    if run.environment:
        then = f" && {run.client} status" if run.client else "   # then every client of Vault and OpenBao finds the cluster"
        steps.append(f". {shlex.quote(run.environment)}{then}")
    return steps[:3]


def environment(url: str, ca_cert: str, token_command: t.Sequence[str], token_file: str, program: str) -> str:
    """A file for a shell: with it, clients of Vault, OpenBao and holdfast find the cluster.

    It holds no secret: the token is read from where it is kept. C(program): the command line of holdfast, where this machine has it."""
    values = {"ADDR": shlex.quote(url), **({"CACERT": shlex.quote(ca_cert)} if ca_cert else {})}
    if token_command or token_file:
        kept = f"{shlex.join([*token_command, 'read'])} | " if token_command else ""
        values["TOKEN"] = f"$({kept}python3 -c '{_READ}'{'' if token_command else f' < {shlex.quote(token_file)}'})"
    text = "".join(f"BAO_{name}={value}\nVAULT_{name}=$BAO_{name}\nexport BAO_{name} VAULT_{name}\n" for name, value in values.items())
    return f"# For a shell: . FILE\n{text}" + (f"PATH={shlex.quote(program.rpartition('/')[0])}:$PATH\n" if program else "")


_READ = """import json, sys
text = sys.stdin.read().strip()
print(json.loads(text)["root_token"] if text.startswith("{") else text)"""
