# SPDX-License-Identifier: GPL-3.0-or-later
"""`python -m tools.ci.workflows` checks the GitHub workflows with actionlint."""

from __future__ import annotations

import shutil
import subprocess
import sys

from tools.checkout import ROOT
from tools.live_server import PLACE, from_conda_forge

VERSION = "1.7.12"


def main() -> int:
    """Return 0 if the workflows are valid, or if there is no conda to install actionlint."""
    try:
        program = from_conda_forge(PLACE.with_name(f"actionlint-{VERSION}"), "actionlint", f"actionlint={VERSION}")
    except OSError as error:
        if shutil.which("micromamba") or shutil.which("conda"):
            sys.exit(str(error))
        print(f"actionlint: skipped, {error}")
        return 0
    workflows = sorted(ROOT.glob(".github/workflows/*.y*ml"))  # Without .git, actionlint does not find them itself.
    return subprocess.run([program, *workflows], cwd=ROOT, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
