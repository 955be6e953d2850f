# SPDX-License-Identifier: GPL-3.0-or-later
"""The state of a checkout, including its uncommitted edits and new files."""

from __future__ import annotations

import contextlib
import fnmatch
import hashlib
import os
import pathlib
import shutil
import subprocess
import tempfile
import typing as t

# Output besides the directories in .gitignore. Other ignored files, such as wheels, can change a result.
OUTPUT = (".git", ".venv", "*.pyc", ".*.swp", ".plugin-cache.yaml")


class GitFailed(Exception):
    """A git command failed. The message says what to do."""


class File(t.NamedTuple):
    """The state of a file. `digest` covers its content and whether it is executable."""

    digest: str
    modified: int
    is_untracked: bool


def files(root: pathlib.Path) -> dict[str, File]:
    """Return the state of each source file by its path. This also works without git."""
    ignored = (root / ".gitignore").read_text(encoding="utf-8").splitlines()
    output = [*OUTPUT, *(pattern.rstrip("/") for pattern in ignored if pattern.endswith("/"))]
    patterns = [f"/{pattern.lstrip('/')}" if "/" in pattern else f"*/{pattern}" for pattern in output]
    untracked = []
    if (root / ".git").exists():
        untracked = _git(root, "ls-files", "-z", "--others", "--exclude-standard").split("\0")
    states = {}
    pending = list(root.iterdir())
    while pending:
        path = pending.pop()
        name = str(path.relative_to(root))
        if any(fnmatch.fnmatchcase(f"/{name}", pattern) for pattern in patterns):
            continue
        with contextlib.suppress(FileNotFoundError):  # An editor may just have removed it.
            if path.is_dir() and not path.is_symlink():
                pending += path.iterdir()
            else:
                states[name] = File(_digest(path), path.lstat().st_mtime_ns, name in untracked)
    return states


def _digest(path: pathlib.Path) -> str:
    if not path.is_file():
        return os.path.realpath(path)
    return f"{hashlib.sha256(path.read_bytes()).hexdigest()} {os.access(path, os.X_OK)}"


def tree(root: pathlib.Path) -> str:
    """Return the ID that the files would have as a commit's tree.

    Committing them, or rewording a commit, does not change it.
    """
    with tempfile.TemporaryDirectory() as work:
        index, own = f"{work}/index", root / _git(root, "rev-parse", "--git-path", "index")
        if own.exists():
            shutil.copy2(own, index)  # With it, git reads only the files that were edited.
        _git(root, "add", "--all", GIT_INDEX_FILE=index)
        return _git(root, "write-tree", GIT_INDEX_FILE=index)


def changed_since(root: pathlib.Path, commit: str) -> list[str]:
    """Return the paths that differ from those of `commit`. A renamed file is listed under both names."""
    if not (root / ".git").exists():
        raise GitFailed("CHANGED needs a clone of the repository. Leave it out to run the parts that have not passed")
    try:
        base = _git(root, "rev-parse", "--verify", "--end-of-options", f"{commit}^{{tree}}")
    except GitFailed:
        raise GitFailed(f"CHANGED={commit} names no commit. Use one such as origin/main or HEAD~3") from None
    return [
        path for path in _git(root, "diff", "--name-only", "--no-renames", "-z", base, tree(root)).split("\0") if path
    ]


def _git(root: pathlib.Path, *arguments: str, **environment: str) -> str:
    done = subprocess.run(
        ["git", *arguments], cwd=root, env={**os.environ, **environment}, capture_output=True, text=True, check=False
    )
    if done.returncode:
        raise GitFailed(f"git {arguments[0]} failed: {done.stderr.strip()}. Run the gates in a clone of the repository")
    return done.stdout.strip()
