# SPDX-License-Identifier: GPL-3.0-or-later
"""The faults that a check finds, and their report."""

from __future__ import annotations

import re
from pathlib import Path

import yaml

from versions import COMMITS

# The checks run in the root of the checkout.
CORRECTED = Path("tests/corrected.txt")
CHANGELOGS = Path("changelogs")


class Fault(Exception):
    """A broken promise, described in one sentence."""


def report(faults: list[str]) -> int:
    """Print each fault that tests/corrected.txt does not list, and their number. Return the exit status."""
    corrected, errors = read_corrected()
    remaining = [line for line in map(as_line, faults) if line not in corrected] + errors
    print(*remaining, f"{len(remaining)} fault{'s' * (len(remaining) != 1)}", sep="\n")
    return int(bool(remaining))


def as_line(fault: str) -> str:
    """Return a fault as one line, in which the commit replaces the version at its beginning."""
    line = " ".join(fault.split())
    version = re.split("[ ,]", line)[0]
    return line.replace(version, COMMITS[version][:7], 1) if version in COMMITS else line


def read_corrected() -> tuple[list[str], list[str]]:
    """Return the faults that tests/corrected.txt allows, and an error for each that the changelog does not cover."""
    allowed, errors = [], []
    fragment = ""
    for line in CORRECTED.read_text().splitlines() if CORRECTED.exists() else []:
        if heading := re.match(r"# ([\w.-]+\.yml): \S", line):
            fragment = heading[1]
        elif not line:
            fragment = ""
        elif line.startswith("#"):
            continue
        elif not fragment:
            errors.append(f'{CORRECTED}: write "# FRAGMENT.yml: reason" above this line: {line}')
        elif not announces_break(fragment):
            errors.append(f"{CORRECTED}: add breaking_changes to {CHANGELOGS}/fragments/{fragment} for: {line}")
        else:
            allowed.append(line)
    return allowed, errors


def announces_break(fragment: str) -> bool:
    """Return whether a fragment that is newer than the recorded versions has breaking changes.

    `antsibull-changelog release` deletes the fragments, and lists their names with the version.
    """
    path = CHANGELOGS / "fragments" / fragment
    if path.exists():
        return bool(yaml.safe_load(path.read_text()).get("breaking_changes"))
    releases = yaml.safe_load((CHANGELOGS / "changelog.yaml").read_text())["releases"]
    return any(
        fragment in release.get("fragments", ()) and "breaking_changes" in release["changes"]
        for version, release in releases.items()
        if version not in COMMITS
    )
