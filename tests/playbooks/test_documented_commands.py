# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that run the documented commands verbatim, page by page, on one local cluster."""

from __future__ import annotations

import os
import pathlib
import re
import shutil
import subprocess
import typing as t

import pytest
from framework import ROOT

from tools.checkout import collections_path
from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate

# The order matters: later pages restore snapshots that earlier ones saved, and the last page removes the cluster.
TASKS = (
    "tokens-and-policies",
    "playbooks",
    "leaks",
    "maintenance",
    "add-remove-servers",
    "seal",
    "rekey",
    "restart-and-upgrade",
    "backup-and-restore",
    "tls-certificates",
    "quorum-loss",
    "remove-cluster",
)
PAGES = ["README.md", *(f"docs/operate/{task}.md" for task in TASKS)]
SERVERS = 3
LATER = {
    "holdfast.raft.recover_quorum": "this cluster has a quorum; test_recover_quorum.py does it",
    "holdfast_shares_file=ann.asc": "the keys of keepers are in test_keepers.py",
    "holdfast_rotate_seal_key=true": "this cluster has no static seal; test_seal_key_rotation.py does it",
    "holdfast_reboot=true": (
        "the machine of the tests cannot be rebooted; tests/hosts/scenarios/maintenance.yml does it"
    ),
    "bao operator generate-root": (
        "what is typed depends on what was printed; node/tests/client/test_secrets.py does it"
    ),
}
PROGRAMS = ("ansible-playbook ", "ansible-doc ", "curl ", "bao ", ".venv/bin/holdfast ")


def commands() -> list[t.Any]:
    """Return each documented command with its page."""
    found = []
    for page in PAGES:
        blocks = re.findall(r"(?ms)^```console\n(.*?)^```", (ROOT / page).read_text())
        lines = [line for block in blocks for line in block.splitlines() if line.startswith(PROGRAMS)]
        for number, line in enumerate(lines, 1):
            reason = next((why for option, why in LATER.items() if option in line), "")
            marks = [pytest.mark.skip(reason=reason)] if reason else []
            found.append(pytest.param(page, line, id=f"{page}:{number}", marks=marks))
    return found


class Reader:
    """A simulated reader of the manual, with an inventory in a separate directory."""

    def __init__(self, place: pathlib.Path, cluster: LocalCluster) -> None:
        self.place, self.cluster, self.page = place, cluster, ""
        programs = place / ".venv" / "bin"
        programs.mkdir(parents=True)
        (programs / "holdfast").symlink_to(cluster.programs / "holdfast")
        # holdfast accepts the same commands.
        (programs / "bao").symlink_to(os.environ.get("BAO_BIN") or cluster.programs / "holdfast")
        (place / "update.yml").write_text(
            "- name: Update the host\n  ansible.builtin.command: 'true'\n  changed_when: true\n"
        )

    def open(self, page: str) -> None:
        """Build the cluster that the page assumes, unless the previous command was on the same page."""
        if page != self.page:
            self.page = page
            self.describe(SERVERS)
            done = self.type("ansible-playbook -i production.yml holdfast.raft.build")
            assert done.returncode == 0, done.stdout + done.stderr

    def describe(self, servers: int) -> None:
        """Write the inventory."""
        inventory = (ROOT / "inventories" / "local-grow.yml").read_text()
        inventory = re.sub(r"(?m)^ +holdfast_clean: .*\n", "", inventory)  # The command sets this variable.
        inventory = re.sub(rf"(?m)^ +n[{servers + 1}-9]: .*\n", "", inventory)
        inventory = re.sub(r"(?m)^( +)n(\d):", r"\1vault\2:", inventory).replace(
            "cluster_name: local", "cluster_name: production"
        )
        (self.place / "production.yml").write_text(inventory)

    def prepare(self, command: str) -> None:
        """Create the files that the command reads from the cluster's existing files."""
        snapshots = (self.cluster.state / "cluster-snapshots").glob("*.snap")
        newest = max(snapshots, key=lambda path: path.stat().st_mtime, default=self.place)
        # Used if the snapshot's cluster was removed or rekeyed.
        kept = self.cluster.state / "cluster-old-keys" / f"{newest.name}.keys.json"
        if named := re.search(r"holdfast_snapshot_file=(\S+)", command):
            shutil.copy(newest, self.place / named[1])
        if named := re.search(r"holdfast_restore_shares_file=(\S+)", command):
            shutil.copy(kept if kept.exists() else self.cluster.shares_file, self.place / named[1])
        if "sys/mounts/secret" in command:  # The page writes the same secret again by another method.
            self.type(".venv/bin/holdfast secrets disable secret")

    def type(self, command: str) -> subprocess.CompletedProcess[str]:
        own = {name: value for name, value in self.cluster.environment.items() if name != "ANSIBLE_CONFIG"}
        own |= {
            "PATH": f"{self.place}/.venv/bin{os.pathsep}{self.cluster.programs}{os.pathsep}{os.environ['PATH']}",
            "ANSIBLE_COLLECTIONS_PATH": str(collections_path()),
        }
        if not command.startswith("ansible-"):
            session = self.cluster.session()
            made = session.post(
                f"{self.cluster.url('n1')}/v1/auth/token/create-orphan", json={"policies": ["root"]}, timeout=20
            )
            own |= {
                "VAULT_ADDR": self.cluster.url("n1"),
                "VAULT_CACERT": str(self.cluster.ca_cert),
                "VAULT_TOKEN": str(session.headers["X-Vault-Token"]),
                "ROOT_TOKEN": made.json()["auth"]["client_token"],  # The command revokes this token.
            }
            own["LEAKED_TOKEN"] = own["ROOT_TOKEN"]
        return subprocess.run(
            command,
            shell=True,
            cwd=self.place,
            env=own,
            capture_output=True,
            text=True,
            stdin=subprocess.DEVNULL,
            check=False,
        )


@pytest.fixture(scope="module")
def reader(tmp_path_factory: pytest.TempPathFactory, archive: str) -> t.Iterator[Reader]:
    cluster = LocalCluster(tmp_path_factory.mktemp("cluster"), archive)
    found = Reader(tmp_path_factory.mktemp("reader"), cluster)
    yield found
    if (cluster.state / "cluster").exists():
        done = found.type("ansible-playbook -i production.yml holdfast.raft.clean -e holdfast_clean=production")
        assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize(("page", "command"), commands())
def test_the_documented_command_succeeds(reader: Reader, page: str, command: str) -> None:
    reader.open(page)
    reader.prepare(command)
    done = reader.type(command)
    assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
    assert '"errors"' not in done.stdout, command
