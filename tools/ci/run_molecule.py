# SPDX-License-Identifier: GPL-3.0-or-later
"""A wrapper that runs Molecule with free ports, one directory per scenario and a server archive that is built once.

Run it with `python -m tools.ci.run_molecule test`.
"""

from __future__ import annotations

import os
import pathlib
import subprocess
import sys
import tempfile

from tools.checkout import ROOT, collections_path
from tools.local_cluster import LocalCluster, build_archive

SCENARIOS = ROOT / "extensions" / "molecule"


def main() -> int:
    """Run the scenarios named with `-s`, or all of them. Stop at the first failure and return 1."""
    command, *options = sys.argv[1:]
    scenarios = []
    while "-s" in options:
        scenarios.append(options.pop(options.index("-s") + 1))
        options.remove("-s")
    scenarios = scenarios or sorted(path.parent.name for path in SCENARIOS.glob("*/molecule.yml"))
    (ROOT / ".state").mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=ROOT / ".state", prefix="molecule-") as work:
        cluster = LocalCluster(pathlib.Path(work), build_archive(ROOT / ".state" / "cache"))
        return int(not all(run(command, name, options, cluster.environment, pathlib.Path(work)) for name in scenarios))


def run(command: str, scenario: str, options: list[str], environment: dict[str, str], work: pathlib.Path) -> bool:
    """Run `molecule COMMAND` for a scenario in its own directory under `work`, and return whether it succeeded."""
    binaries = str(pathlib.Path(sys.executable).parent)
    where = collections_path() / "ansible_collections" / "holdfast" / "raft"
    place = {"PATH": f"{binaries}:{os.environ['PATH']}", "MOLECULE_EPHEMERAL_DIRECTORY": str(work / scenario)}
    molecule = [f"{binaries}/molecule", command, "-s", scenario, *options]
    return subprocess.run(molecule, cwd=where, env={**environment, **place}, check=False).returncode == 0


if __name__ == "__main__":
    sys.exit(main())
