# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Installation of the snapshot converter, which is the holdfast server's program, on the controller.

See decision 36.
"""

from __future__ import annotations

import json
import platform
import subprocess
import sys

from ...module_utils._base.errors import RaftError
from ...module_utils._base.products import HOLDFAST
from ...module_utils._host.installation import integrity
from ...module_utils._host.installation.install_holdfast import PROBE_SCRIPT
from ...module_utils._host.installation.release import is_release
from .._plan.inventory.cache import DEFAULT_CACHE, prepare_cache
from .._plan.inventory.values import RunVariables
from .release.package import INSTALLER, Packages


def check_controller() -> None:
    """Raise RaftError unless the controller can run the converter, which needs the same platform as a server."""
    if sys.platform != "linux":
        raise RaftError(
            f"converting a snapshot needs a controller with Linux, and this one has {platform.system()}. Run the "
            "playbook on such a controller, for example in a container"
        )


def install(variables: RunVariables) -> str:
    """Install the program in the archive cache unless it is intact, and return its path. Raise RaftError on failure."""
    check_controller()
    archive = "auto"
    if variables.text("holdfast_node_archive", "auto") != "auto":
        path = variables.path("holdfast_node_archive")
        if path and not is_release(path):
            archive = path
    cache = variables.path("holdfast_node_archive_cache", DEFAULT_CACHE)
    python = json.loads(_python("-c", PROBE_SCRIPT))
    # A job keeps only the archive in the home. The installation depends on the Python of its image.
    package = Packages(archive, [], prepare_cache(variables, cache)).built(python["target"])
    home = f"{cache}/converter/{package.version}-{python['soabi']}"
    arguments = [INSTALLER, f"{cache}/converter", package.version, "--archive", package.path]
    if integrity.damage(home, HOLDFAST.program):
        arguments.append("--repair")
    _python(*arguments)
    return f"{home}/bin/{HOLDFAST.program}"


def _python(*arguments: str) -> str:
    """Run the controller's Python and return its output."""
    process = subprocess.run(
        [sys.executable, "-I", *arguments], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    if process.returncode:
        raise RaftError(f"the converter cannot be installed on the controller: {' '.join(process.stderr.split())}")
    return process.stdout
