# SPDX-License-Identifier: GPL-3.0-or-later
"""A script that builds the Galaxy artefact of this checkout.

    python -m tools.release.artefact [--without-wheels] DIRECTORY

`ansible-galaxy collection build` also packs untracked files, such as inventories with tokens. The script therefore runs
it on a copy that contains only the tracked files and the wheels from `make dist`.
"""

from __future__ import annotations

import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import typing as t

from tools import checkout
from tools.checkout import ROOT

WHEELS = "roles/holdfast_node/files/*.whl"


def known(root: pathlib.Path, *options: str) -> list[str]:
    """Return the files that `git ls-files` lists with `options`: by default, the tracked files. Exit if git fails."""
    done = subprocess.run(["git", "ls-files", "-z", *options], cwd=root, capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(
            f"what belongs to the collection cannot be told from other files: {done.stderr.strip()}. Build it in a "
            "clone"
        )
    return [name for name in done.stdout.split("\0") if (root / name).is_file()]


def build(root: pathlib.Path, place: pathlib.Path, wheels: bool = True, names: t.Sequence[str] = ()) -> pathlib.Path:
    """Build the artefact in `place` and return its path, or raise CalledProcessError.

    Include the wheels from `make dist` if `wheels` is set. Tests pass `names`, because they also run without .git.
    """
    program = shutil.which("ansible-galaxy", path=f"{pathlib.Path(sys.executable).parent}:{os.environ.get('PATH', '')}")
    if not program:
        sys.exit("ansible-galaxy is missing: pip install ansible-core")
    if not names and (others := known(root, "--others", "--exclude-standard")):
        places = sorted({name.partition("/")[0] + "/" * ("/" in name) for name in others})
        print(f"not packed, since git does not know them: {', '.join(places)}", file=sys.stderr)
    with tempfile.TemporaryDirectory() as work:
        copy = pathlib.Path(work, "collection")
        checkout.copy(names or known(root), copy, root)
        if wheels:
            checkout.copy([str(path.relative_to(root)) for path in root.glob(WHEELS)], copy, root)
        made = pathlib.Path(work, "made")
        subprocess.run(
            [program, "collection", "build", "--output-path", str(made), str(copy)],
            check=True,
            stdout=subprocess.DEVNULL,
        )
        (artefact,) = made.iterdir()
        place.mkdir(parents=True, exist_ok=True)
        return pathlib.Path(shutil.copy(artefact, place))


if __name__ == "__main__":
    print(build(ROOT, pathlib.Path(sys.argv[-1]), wheels="--without-wheels" not in sys.argv))
