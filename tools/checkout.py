# SPDX-License-Identifier: GPL-3.0-or-later
"""The files of this checkout, which may be a clone or an unpacked source archive.

`python -m tools.checkout DIRECTORY` copies them.
"""

from __future__ import annotations

import contextlib
import pathlib
import shutil
import subprocess
import sys
import tempfile
import typing as t

ROOT = pathlib.Path(__file__).resolve().parents[1]


def collections_path() -> pathlib.Path:
    """Return the directory to use as ANSIBLE_COLLECTIONS_PATH. Create the symlink in it if necessary."""
    if ROOT.parts[-3:] == ("ansible_collections", "holdfast", "raft"):
        return ROOT.parents[2]
    link = ROOT / "build" / "ansible_collections" / "holdfast" / "raft"
    link.parent.mkdir(parents=True, exist_ok=True)
    with contextlib.suppress(FileExistsError):
        link.symlink_to("../../..")
    return ROOT / "build"


def is_clone(root: pathlib.Path = ROOT) -> bool:
    """Return whether git knows the files. A source archive may lie inside another repository."""
    return (root / ".git").exists()


def files(*patterns: str, root: pathlib.Path = ROOT, tracked: bool = False) -> list[str]:
    """Return the files that .gitignore does not exclude. With `tracked`, a clone's untracked files are left out."""
    with tempfile.TemporaryDirectory() as empty_repository:
        git = ["git"]
        if not is_clone(root):
            subprocess.run(["git", "init", "--quiet", "--bare", empty_repository], check=True)
            git += [f"--git-dir={empty_repository}", "--work-tree=."]
        command = [*git, "ls-files", "-z", "--cached"]
        if not (tracked and is_clone(root)):
            command += ["--others", "--exclude-standard"]
        names = subprocess.check_output([*command, *patterns], cwd=root, text=True).split("\0")
    return [name for name in names if (root / name).is_file()]


def copy(names: t.Iterable[str], destination: pathlib.Path, root: pathlib.Path = ROOT) -> None:
    """Copy files with their directories."""
    for name in names:
        (destination / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(root / name, destination / name)


if __name__ == "__main__":
    copy(files(), pathlib.Path(sys.argv[1]))
