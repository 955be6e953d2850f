# SPDX-License-Identifier: GPL-3.0-or-later
"""Helpers for tests that follow a page of the manual, on holdfast and on the OpenBao or Vault in BAO_BIN."""

from __future__ import annotations

import contextlib
import os
import pathlib
import re
import subprocess
import textwrap
import typing as t

from framework import ROOT
from framework.processes import FAST
from framework.single_server import HOLDFAST
from tools.live_server import release
from tools.local_cluster import LocalCluster


def blocks(page: str, language: str, heading: str = "") -> list[str]:
    """Return the code blocks in one language of a page, or of the section with this heading."""
    (path,) = ROOT.glob(f"docs/*/{page}.md")
    text = path.read_text()
    if heading:
        text = text.split(f"\n## {heading}\n")[1].partition("\n## ")[0]
    return [textwrap.dedent(block) for block in re.findall(rf"(?ms)^ *```{language}\n(.*?)^ *```", text)]


@contextlib.contextmanager
def production(program: str, archive: str, place: pathlib.Path) -> t.Iterator[LocalCluster]:
    """Provide a local cluster of three servers that is not built yet, and stop it afterwards.

    Its names are those of the manual: the inventory is production.yml in `state`, and the hosts are vault1 to vault3.
    """
    cluster = LocalCluster(place, archive if program == HOLDFAST else str(release(program, place)))
    inventory = (ROOT / "inventories" / "local.yml").read_text().replace("_name: local", "_name: production")
    cluster.inventory = place / "production.yml"
    cluster.inventory.write_text(re.sub(r"(?m)^( +)n(\d):", r"\1vault\2:", inventory))
    set_variables(cluster, f"holdfast_node_storage_settings: {FAST}")
    try:
        yield cluster
    finally:
        cluster.stop_all()


def set_variables(cluster: LocalCluster, variables: str, host: str = "") -> None:
    """Add lines of YAML to the variables of one host, or of all."""
    path = cluster.state / (f"host_vars/{host}.yml" if host else "group_vars/all.yml")
    path.parent.mkdir(exist_ok=True)
    with path.open("a") as file:
        print(variables, file=file)


def run_commands(cluster: LocalCluster, commands: str) -> str:
    """Run shell commands that must succeed without a deprecation warning, and return their output.

    `~` is the cluster's `state`.
    """
    environment = {
        **cluster.environment,
        "HOME": str(cluster.state),
        "PATH": f"{cluster.programs}{os.pathsep}{os.environ['PATH']}",
    }
    done = subprocess.run(
        ["sh", "-ec", commands],
        cwd=cluster.state,
        env=environment,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    output = done.stdout + done.stderr
    assert done.returncode == 0, f"{commands}\n{output}"
    assert "DEPRECATION WARNING" not in output, output
    return output
