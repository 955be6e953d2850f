# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Conversion of a snapshot for another product, with the command `holdfast operator raft snapshot convert`.

See decision 36.
"""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import re
import subprocess
import tempfile
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..._base.errors import RaftError, Refused, os_error_as
from ..._base.products import Product
from ..._base.reading import json_or_none
from ..._base.text import shortened
from ..._http.client import Client
from .. import module_base
from ..behaviour import rows
from ..seal.key_parser import token_in
from ..seal.key_sources import from_file, seal_key_from_file
from ..session import try_node
from . import compatibility
from .metadata import Snapshot, SnapshotContents, read_snapshot

Report = dict[str, t.Any]
MAX_LOGINS = 20
MAX_NAMES = 10
Options = t.Mapping[str, t.Any]  # the values of SPEC
SPEC: module_base.Spec = {
    "leave_behind": {"type": "list", "elements": "str", "default": []},
    "converter": {"type": "path"},
    "seal": {"type": "json", "no_log": True},
    "seal_key_file": {"type": "path", "no_log": False},
}


@dataclasses.dataclass(frozen=True)
class Converter:
    """The converter program with its input. `secrets` is the JSON object that it reads from standard input."""

    program: str
    target: Product
    leave_behind: t.Sequence[str]
    secrets: t.Mapping[str, t.Any] = dataclasses.field(repr=False)

    @classmethod
    def of(
        cls,
        module: module_base.Caller,
        contents: SnapshotContents,
        target: Product,
        tokens: t.Sequence[str | None],
        options: Options,
    ) -> Converter:
        """Collect the converter's input from the caller's keys and the `options` of SPEC.

        `tokens` and the key file's root token stay valid in the result.
        """
        params = module.params
        shares = module_base.shares_of(module)
        root_token = token_in(from_file(params["shares_file"])) if params["shares_file"] else None
        kept_tokens = [token for token in dict.fromkeys([*tokens, root_token]) if token and token not in shares]
        module_base.mask(module, kept_tokens)
        secrets: dict[str, t.Any] = {}
        if contents.seal_type == "shamir":
            secrets["keys_base64"] = contents.prove(shares)
        else:
            secrets["seal"] = _seal(options, contents)
        secrets["tokens"] = kept_tokens
        if not options["converter"]:
            # On the controller, the action plugin installs the program and runs the module again.
            raise Refused(
                f"converting {contents.path} needs the program holdfast. Name it with the option converter",
                needs_converter=True,
            )
        return cls(options["converter"], target, options["leave_behind"], secrets)

    def run(self, source: str, dest: str = "", target_version: str = "") -> Report:
        """Convert `source` to `dest`, or only examine it without `dest`.

        Return the report, which may contain refusals.
        """
        command = [self.program, "operator", "raft", "snapshot", "convert", f"--to={self.target.word}", "--format=json"]
        command += [f"--leave-behind={name}" for name in self.leave_behind]
        command += [source, dest] if dest else ["--dry-run", source]
        # An earlier converter ignores the variable, but would reject the option.
        environment = {**os.environ, "HOLDFAST_TO_VERSION": target_version}
        with os_error_as(RaftError, f"the converter {self.program} cannot be started"):
            process = subprocess.run(
                command,
                env=environment,
                input=json.dumps(self.secrets),
                capture_output=True,
                text=True,
                errors="replace",
                check=False,
            )
        report: Report | None = json_or_none(process.stdout)
        if report and (not process.returncode or report.get("refusals")):
            return report
        error_lines = process.stderr.strip().splitlines()
        if error_lines:
            reason = error_lines[-1]
        else:
            reason = f"{self.program} ended with status {process.returncode}"
        raise RaftError(f"the snapshot cannot be converted for {self.target.name}: {reason}")


@contextlib.contextmanager
def if_needed(
    module: AnsibleModule, leader: Client, snapshot: Snapshot, target: Product | None
) -> t.Iterator[tuple[Snapshot, list[str]]]:
    """Yield the snapshot, or a temporary copy that is converted for `target`, and a description of the conversion.

    Raise Refused unless the module's options consent to it, and to everything that it leaves behind.
    """
    if target is None or not compatibility.needs_conversion(snapshot.contents.product, target):
        yield snapshot, []
        return
    if not (module.params["convert"] or module.params["leave_behind"]):
        _refuse(module, leader, snapshot, target)

    path = snapshot.contents.path
    snapshot_dir = os.path.dirname(os.path.abspath(path))
    parent_dir = snapshot_dir if os.access(snapshot_dir, os.W_OK) else None
    with tempfile.TemporaryDirectory(prefix=".snapshot-", dir=parent_dir) as directory:
        copy = os.path.join(directory, "converted.snap")
        converter = Converter.of(module, snapshot.contents, target, [leader.settings.token], module.params)
        report = converter.run(snapshot.file, copy, try_node(leader).version)
        if reason := refusal(report):
            reasons = "; ".join([*describe(report), reason])
            raise Refused(f"{path} was not converted, and nothing was sent. {reasons}")
        converted = read_snapshot(path, copy)
        archive = dataclasses.replace(converted.archive, made=snapshot.archive.made)
        yield converted._replace(archive=archive), describe(report)


def _refuse(module: AnsibleModule, leader: Client, snapshot: Snapshot, target: Product) -> None:
    """Raise Refused for another product's snapshot.

    The message says what a conversion would leave behind, and how to consent to it.
    """
    details = {}
    try:
        converter = Converter.of(module, snapshot.contents, target, [leader.settings.token], module.params)
        report = converter.run(snapshot.file, target_version=try_node(leader).version)
        lines = [*describe(report), refusal(report)]
        preview = "; ".join(line for line in lines if line)
    except RaftError as exc:
        preview = f"unknown, because {exc}"
        details = exc.details
    try:
        compatibility.check_product(snapshot.contents, leader.url, target)
    except Refused as exc:
        consent = "Or convert it, with convert (in the playbook restore: holdfast_convert=true)"
        raise Refused(f"{exc}. {consent}. The outcome of that: {preview}", **details) from exc


def _seal(params: t.Mapping[str, t.Any], contents: SnapshotContents) -> dict[str, t.Any]:
    """Return the seal block that opens a snapshot with auto-unseal."""
    kind = contents.seal_type
    blocks = json.loads(params["seal"] or "{}")
    block = dict(blocks.get(kind) or {})
    if kind == "static" and params["seal_key_file"] and not block.get("current_key"):
        block = {
            "current_key": seal_key_from_file(params["seal_key_file"]).hex(),
            "current_key_id": contents.seal_key_id,
        }
    if not block:
        raise Refused(
            f"converting {contents.path} needs the settings of its seal {kind}. Give them with seal (in playbooks: "
            "holdfast_seal)"
        )
    return {kind: block}


def describe(report: Report) -> list[str]:
    """Return the lines that tell an operator what moves, what stays behind and who must log in again."""
    lines = []
    counts = report.get("moves") or {}
    moves = [f"{name.replace('_', ' ')} {count}" for name, count in counts.items() if count]
    if moves:
        lines.append(f"moves: {', '.join(moves)}")
    for item in report.get("left_behind") or ():
        label = "differs" if item["name"] in rows.NAMES else "left behind"
        lines.append(f"{label}: {item['name']} ({item['what'].rstrip('.')})")
    for item in report.get("findings") or ():
        lines.append(f"differs: {item['name']} ({item['what'].rstrip('.')})")
    if report.get("kept_tokens") is not None:
        lines.append("must log in again: every client, because only the tokens given to this run move")
    logins = report.get("log_in_again") or []
    for login in logins[:MAX_LOGINS]:
        lines.append(f"must log in again: {login['kind']} {login['name']} ({login['reason']})")
    if len(logins) > MAX_LOGINS:
        lines.append(f"must log in again: {len(logins) - MAX_LOGINS} more")
    lines += [f"replaced policy: {name}" for name in report.get("replaced_policies") or ()]
    lines += [f"note: {note}" for note in report.get("notes") or ()]
    return lines


def refusal(report: Report) -> str:
    """Return why the report forbids the move, with the way to accept what stays behind, or "" if it allows the move."""
    items = [*(report.get("left_behind") or ()), *(report.get("findings") or ())]
    names = list(dict.fromkeys(item["name"] for item in items))
    consents = report.get("consents") or ()  # One sentence below replaces them.
    refusals = [text.rstrip(".") for text in report.get("refusals") or () if text not in consents]
    unaccepted = list(dict.fromkeys(item["name"] for item in items if not item["accepted"]))
    if unaccepted:
        # Ansible splits -e NAME=VALUE at spaces, and the playbooks split the value at commas.
        if re.search(r"[\s,]", "".join(names)):
            setting = json.dumps({"holdfast_leave_behind": names})
        else:
            setting = f"holdfast_leave_behind={','.join(names)}"
        refusals.append(
            f"The move would lose or change {shortened(unaccepted, MAX_NAMES)}. Name each one that you accept in "
            f"leave_behind (in the playbooks: {setting})"
        )
    return ". ".join(refusals)
