# SPDX-License-Identifier: GPL-3.0-or-later
"""A script that writes the public repository's URL into galaxy.yml: `python -m tools.release.prepare URL`."""

from __future__ import annotations

import pathlib
import re
import subprocess
import sys
from urllib.parse import urlsplit

GALAXY = pathlib.Path(__file__).resolve().parents[2] / "galaxy.yml"


def named(text: str, repository: str) -> str:
    """Return the text of galaxy.yml with its links set to `repository`.

    Raise ValueError if that is not a public repository URL.
    """
    parts = urlsplit(repository)
    if parts.scheme != "https" or not parts.path.strip("/") or (parts.hostname or "").partition(".")[0] == "example":
        raise ValueError(f"{repository or 'nothing'} is no public repository: give its address as REPOSITORY=https://…")
    address = repository.rstrip("/")
    for key, value in (("repository", address), ("documentation", address), ("issues", f"{address}/issues")):
        text, found = re.subn(rf"(?m)^{key}: .*$", f"{key}: {value}", text)
        if not found:
            raise ValueError(f"{GALAXY.name} has no line {key}")
    return text


def changed(root: pathlib.Path) -> list[str]:
    """Return the tracked files with uncommitted changes, except galaxy.yml, which the release itself modifies."""
    command = ["git", "status", "--porcelain", "--untracked-files=no"]
    done = subprocess.run(command, cwd=root, capture_output=True, text=True, check=True)
    return [line[3:] for line in done.stdout.splitlines() if line[3:] != GALAXY.name]


def main() -> None:
    if found := changed(GALAXY.parent):
        sys.exit(f"a release is made of what is committed, and these are not: {', '.join(found)}")
    try:
        GALAXY.write_text(named(GALAXY.read_text(encoding="utf-8"), "".join(sys.argv[1:])), encoding="utf-8")
    except ValueError as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
