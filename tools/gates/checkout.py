# SPDX-License-Identifier: GPL-3.0-or-later
"""The state of a git checkout, including its uncommitted edits and new files."""

from __future__ import annotations

import os
import pathlib
import shutil
import subprocess
import tempfile


class GitFailed(Exception):
    """A git command failed. The message says what to do."""


def tree(root: pathlib.Path) -> str:
    """Return the ID that the files would have as a commit's tree. Committing them, or rewording a commit, does not change it."""
    with tempfile.TemporaryDirectory() as work:
        index, own = f"{work}/index", root / _git(root, "rev-parse", "--git-path", "index")
        if own.exists():
            shutil.copy2(own, index)  # With it, git reads only the files that were edited.
        _git(root, "add", "--all", GIT_INDEX_FILE=index)
        return _git(root, "write-tree", GIT_INDEX_FILE=index)


def changed_since(root: pathlib.Path, commit: str) -> list[str]:
    """Return the paths that differ from those of `commit`. A renamed file is listed under both names."""
    try:
        base = _git(root, "rev-parse", "--verify", "--end-of-options", f"{commit}^{{tree}}")
    except GitFailed:
        raise GitFailed(f"CHANGED={commit} names no commit. Use one such as origin/main or HEAD~3") from None
    return [path for path in _git(root, "diff", "--name-only", "--no-renames", "-z", base, tree(root)).split("\0") if path]


def _git(root: pathlib.Path, *arguments: str, **environment: str) -> str:
    done = subprocess.run(["git", *arguments], cwd=root, env={**os.environ, **environment}, capture_output=True, text=True, check=False)
    if done.returncode:
        raise GitFailed(f"git {arguments[0]} failed: {done.stderr.strip()}. Run the gates in a clone of the repository")
    return done.stdout.strip()
