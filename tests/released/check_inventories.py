# SPDX-License-Identifier: GPL-3.0-or-later
"""A check that the inventory of the latest release works on a cluster that this release has configured.

.venv/bin/python check_inventories.py CHECKOUT
"""

from __future__ import annotations

import contextlib
import json
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from faults import Fault, report
from replay import Replay, load
from servers import Server, environment, make, ports
from versions import LATEST

HERE = Path(__file__).resolve().parent

# The changelog's upgrade steps, as replacements in the recorded inventory and requests.
UPGRADE_STEPS: dict[str, str] = {}


class Site:
    """A released inventory, completed by local hosts. `hosts` has the variables of each."""

    def __init__(self, checkout: Path, inventory: Path, folder: Path, hosts: dict[str, Any], **variables: Any) -> None:
        self.checkout = checkout
        self.inventory = inventory
        self.folder = folder
        self.hosts = hosts
        variables |= {"ansible_connection": "local", "ansible_python_interpreter": "{{ ansible_playbook_python }}"}
        (folder / "hosts.json").write_text(json.dumps({"holdfast": {"hosts": hosts, "vars": variables}}))

    def play(self, playbook: str, **variables: Any) -> bool:
        """Run a playbook of the checkout, and return whether it changed something. Raise Fault if it fails."""
        command = [self.checkout / ".venv" / "bin" / "ansible-playbook", f"holdfast.raft.{playbook}"]
        command += ["-i", self.inventory, "-i", self.folder / "hosts.json", "-e", json.dumps(variables)]
        settings = environment(
            ANSIBLE_CONFIG=str(self.checkout / "ansible.cfg"),
            ANSIBLE_COLLECTIONS_PATH=str(self.checkout / "build"),
            ANSIBLE_HOME=str(self.folder / "ansible"),
            ANSIBLE_STDOUT_CALLBACK="default",
            ANSIBLE_NOCOLOR="1",
        )
        result = subprocess.run(
            command, env=settings, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
        )
        if result.returncode:
            message = result.stdout.partition("FAILED! =>")[2] or result.stderr
            raise Fault(f"{playbook} fails: {message.partition('NO MORE HOSTS')[0][:500]}")
        return bool(re.search(r"\bchanged=[1-9]", result.stdout))

    def client(self) -> Server:
        """Return a client of the first server of a local cluster, with the root token."""
        state = self.folder / "cluster"
        port = int(self.hosts["n1"]["holdfast_node_api_addr"].rpartition(":")[2])
        server = Server(self.checkout / ".venv" / "bin" / "holdfast", state / "unused", port, state / "pki" / "ca.pem")
        server.token = json.loads((state / "secrets" / "init.json").read_text())["root_token"]
        return server


@contextlib.contextmanager
def local_site(checkout: Path, inventory: Path, host_count: int) -> Iterator[Site]:
    """Yield a site whose servers the playbooks install in a temporary folder. Stop them at the end."""
    with ports() as free_ports, tempfile.TemporaryDirectory(prefix="holdfast-released-") as name:
        state = Path(name) / "cluster"
        hosts = {
            f"n{number + 1}": {
                "holdfast_node_api_addr": f"https://127.0.0.1:{next(free_ports)}",
                "holdfast_node_cluster_addr": f"https://127.0.0.1:{next(free_ports)}",
            }
            for number in range(host_count)
        }
        cache = str(checkout / ".state" / "cache")
        try:
            yield Site(
                checkout, inventory, Path(name), hosts, holdfast_local_dir=str(state), holdfast_node_archive_cache=cache
            )
        finally:
            for path in state.glob("run/*/state.json"):
                make(checkout, state, 0, "stop", f"NODE={path.parent.name}")


def check_reruns(site: Site) -> list[str]:
    """Run the playbooks that operators repeat on a configured cluster, and return the faults."""
    faults = []
    for playbook in ("configure", "build", "upgrade"):
        try:
            changed = site.play(playbook)
        except Fault as fault:
            faults.append(str(fault))
            continue
        if changed and playbook != "upgrade":  # An upgrade saves a snapshot.
            faults.append(f"{playbook} changes what was in place")
    return faults


def check(checkout: Path, version: Path) -> list[str]:
    """Build an empty cluster, send it the requests of the version's `configure`, and run the playbooks on it."""
    with local_site(checkout, version / "inventory.yml", host_count=1) as site:
        try:
            site.play("build", holdfast_config=[], holdfast_config_prune=[])
        except Fault as fault:
            return [str(fault)]
        faults = []
        replay = Replay(site.client())
        for exchange in load(version / "configure.jsonl"):
            status, error = replay.send(exchange)
            if not 200 <= status < 300:
                faults.append(f"{exchange['method']} {exchange['path']}: {error}")
        return faults + check_reruns(site)


def copy_upgraded(version: Path, folder: Path) -> Path:
    """Copy the version's inventory and requests to `folder`, with the upgrade steps applied."""
    for name in ("inventory.yml", "configure.jsonl"):
        text = (version / name).read_text()
        for old, new in UPGRADE_STEPS.items():
            text = text.replace(old, new)
        (folder / name).write_text(text)
    return folder


def main() -> int:
    checkout = Path(sys.argv[1]).resolve()
    with tempfile.TemporaryDirectory(prefix="holdfast-released-") as folder:
        faults = check(checkout, copy_upgraded(HERE / LATEST, Path(folder)))
    return report([f"{LATEST}, inventory: {fault}" for fault in faults])


if __name__ == "__main__":
    sys.exit(main())
