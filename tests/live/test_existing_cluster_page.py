# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that follow the procedures of docs/start/existing-cluster.md on unmanaged OpenBao or Vault servers."""

from __future__ import annotations

import json
import os
import pathlib
import re
import shutil
import subprocess
import typing as t

import pytest
import yaml

if not os.environ.get("BAO_BIN"):
    pytest.skip("no BAO_BIN names the program of an OpenBao or a Vault: the page is not tried", allow_module_level=True)

from framework.installed import Installed, Writer
from framework.manual import blocks
from framework.processes import FAST, ServerProcess
from framework.products import IS_VAULT, LIVE
from framework.single_server import PROGRAMS, Api

from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import make_tls
from tools import live_server
from tools.local_cluster import controller_environment

pytestmark = pytest.mark.gate

PAGE = "existing-cluster"
MOVE = "Move from file storage to Raft"
UPGRADE = "Upgrade the package"


def replaced(text: str, replacements: t.Mapping[str, object]) -> str:
    """Replace the page's paths and addresses, in one pass."""
    return re.sub("|".join(map(re.escape, replacements)), lambda match: str(replacements[match[0]]), text)


class PackagedServer(ServerProcess, Api):
    """A server with file storage in the package's layout, on which the page's commands run."""

    def __init__(self, home: pathlib.Path, certificate: pathlib.Path) -> None:
        ServerProcess.__init__(self, LIVE, home, certificate=certificate)
        Api.__init__(self, self.url, ca_cert=self.ca_cert)
        self.unseal_key = ""
        self.configuration_file = home / "vault.hcl"
        settings = [f"{name} = {json.dumps(value)}" for name, value in self.configuration["listener"]["tcp"].items()]
        self.listener = "\n".join(['listener "tcp" {', *settings, "}\n"])
        (home / "data").mkdir(parents=True)
        storage = f'storage "file" {{ path = "{home}/data" }}\ndisable_mlock = true\n'
        self.configuration_file.write_text(self.listener + storage)

    def write_files(self) -> None:
        """Provide the configuration under the name that `start` uses. The server reads HCL from any file."""
        shutil.copy(self.configuration_file, self.home / "server.json")

    def adapted(self, text: str) -> str:
        """Return a block of the page with this server's paths, addresses and account."""
        if not IS_VAULT:
            text = re.sub(r"(?m)^.*# only for Vault$", "", text)
        replacements = {
            "/etc/vault.d": self.home,
            "/opt/vault": self.home,
            "https://192.0.2.11:8200": self.url,
            "192.0.2.11:8201": self.cluster_address,
            "vault operator": f"{LIVE} operator",
            "vault:": os.getuid(),
        }
        return replaced(text, replacements)

    def run(self, commands: str) -> str:
        """Run the commands of a block, and return their output. This object stands in for systemd."""
        environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(self.home),
            "VAULT_ADDR": self.url,
            "VAULT_CACERT": str(self.ca_cert),
        }
        output = ""
        for command in self.adapted(commands).splitlines():
            if command == "systemctl stop vault":
                self.process.terminate()
                self.process.wait()
            elif command == "systemctl start vault":
                self.start()
            else:
                key = [self.unseal_key] if command.endswith(" unseal") else []  # The prompt needs a terminal.
                done = subprocess.run(
                    [*command.split(), *key], env=environment, capture_output=True, text=True, check=False
                )
                assert done.returncode == 0, done.stdout + done.stderr
                output += done.stdout
        return output

    def wait_until_active(self) -> str:
        """Wait until the server is active, and return the type of its storage."""
        self.unseal([])
        return str(self.call("sys/seal-status", "GET")["storage_type"])


@pytest.fixture
def servers(tmp_path: pathlib.Path) -> t.Iterator[tuple[PackagedServer, ServerProcess]]:
    """Provide an active server with file storage, and an empty one that is not started."""
    certificate = make_tls(tmp_path) / "server.pem"
    first = PackagedServer(tmp_path / "vault1", certificate)
    second = ServerProcess(LIVE, tmp_path / "vault4", "vault4", certificate, FAST)
    try:
        first.start()
        keys = first.call("sys/init", "PUT", secret_shares=1, secret_threshold=1)
        first.token, first.unseal_key = keys["root_token"], keys["keys"][0]
        (tmp_path / "production.json").write_text(json.dumps(keys))
        (tmp_path / "production.token").write_text(first.token)
        first.unseal([first.unseal_key])
        yield first, second
    finally:
        first.stop()
        second.stop()


def join(home: pathlib.Path, member: PackagedServer, new_server: ServerProcess) -> str:
    """Run the play of the section "Add a server", and return its output."""
    (play,) = blocks(PAGE, "yaml", "Add a server")
    replacements = {
        "https://192.0.2.11:8200": member.url,
        "https://192.0.2.14:8200": new_server.url,
        "/etc/ssl/production.pem": member.ca_cert,
        "~": home,
    }
    (home / "join.yml").write_text(replaced(play, replacements))
    done = subprocess.run(
        [PROGRAMS / "ansible-playbook", "join.yml"],
        cwd=home,
        env=controller_environment(home / "ansible"),
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_file_storage_moves_to_raft_gets_a_second_server_and_rolls_back(
    servers: tuple[PackagedServer, ServerProcess], tmp_path: pathlib.Path
) -> None:
    server, new_server = servers
    migration, raft_settings = blocks(PAGE, "hcl", MOVE)
    migrate, start, roll_back = blocks(PAGE, "console", MOVE)
    secrets = {f"kv/team{number % 7}/{number}": {"value": str(number)} for number in range(200)}
    server.call("sys/mounts/kv", type="kv")
    for path, secret in secrets.items():
        server.call(path, **secret)
    server.call("sys/policies/acl/reader", policy='path "kv/*" { capabilities = ["read"] }')
    token = server.call("auth/token/create", policies=["reader"])["auth"]["client_token"]
    application = Api(server.url, token, server.ca_cert)

    (server.home / "migrate.hcl").write_text(server.adapted(migration))
    assert "Success! All of the keys have been migrated." in server.run(migrate)
    server.configuration_file.write_text(server.listener + server.adapted(raft_settings))
    server.run(start)
    assert server.wait_until_active() == "raft"
    assert {path: application.read(path) for path in secrets} == secrets
    server.call("kv/later", value="new")

    new_server.start()
    assert "changed=1" in join(tmp_path, server, new_server)
    members = server.read("sys/storage/raft/configuration")["config"]["servers"]
    voters = {member["node_id"]: member["address"] for member in members if member["voter"]}
    assert voters == {"vault1": server.cluster_address, "vault4": new_server.cluster_address}

    server.run(roll_back)
    assert server.wait_until_active() == "file"
    assert {path: application.read(path) for path in secrets} == secrets
    assert application.read("kv/later") is None


@pytest.fixture
def cluster(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> t.Iterator[Installed]:
    """Provide a cluster whose units start a link to an older release, or else to a copy of BAO_BIN."""
    older = live_server.program(older=True) or (IS_VAULT and live_server.vault(live_server.OLDER))
    link = tmp_path / pathlib.Path(LIVE).name
    link.symlink_to(older or shutil.copy(LIVE, tmp_path / "older"))
    monkeypatch.setenv("BAO_BIN", str(link))
    installed = Installed(tmp_path / "cluster")
    try:
        installed.begin()
        for engine in ("kv", "transit"):  # The type check takes kv for granted.
            installed.ask("POST", f"sys/mounts/{engine}", {"type": engine}).raise_for_status()
        installed.settle()
        yield installed
    finally:
        installed.end()


def write_package_tasks(cluster: Installed, program: str, *scripts: dict[str, str]) -> None:
    """Write the page's package.yml, with a change of the link in place of apt. `scripts` are further tasks."""
    (block,) = blocks(PAGE, "yaml", UPGRADE)
    (task,) = yaml.safe_load(block)
    del task["ansible.builtin.apt"], task["become"]
    task["ansible.builtin.file"] = {"src": program, "dest": cluster.program, "state": "link", "follow": False}
    (cluster.place / "package.yml").write_text(json.dumps([task, *scripts]))


def runs(cluster: Installed, host: str, program: str) -> bool:
    """Return whether the host's server is a process of this executable."""
    pid = (cluster.place / "units" / host / "pid").read_text()
    return os.path.samefile(f"/proc/{pid}/exe", program)


def test_a_package_is_checked_and_upgraded_during_a_rolling_restart(cluster: Installed) -> None:
    (commands,) = blocks(PAGE, "console", UPGRADE)
    snapshot, restart = commands.splitlines()
    older = os.readlink(cluster.program)
    for host in cluster.hosts:
        cluster.calls(host)
    done = cluster.typed(snapshot)
    assert done.status == 0, done.text
    assert (cluster.place / "before-upgrade.snap").exists()

    write_package_tasks(cluster, "/bin/false")
    done = cluster.typed(restart)
    assert done.status == 2, done.text
    assert "could not be asked which types it has" in done.text, done.text
    assert [cluster.calls(host) for host in cluster.hosts] == [[], [], []]
    os.unlink(cluster.program)
    os.symlink(older, cluster.program)

    leader = cluster.leader()
    first, second = (host for host in cluster.hosts if host != leader)
    script = {"ansible.builtin.command": f"systemctl restart {second}", "when": f"inventory_hostname == '{second}'"}
    write_package_tasks(cluster, LIVE, script)
    with Writer(cluster) as writer:
        done = cluster.typed(restart)
    assert done.status == 0, done.text
    assert [len(cluster.calls(host)) for host in (first, second, leader)] == [1, 2, 1]
    assert all(runs(cluster, host, LIVE) for host in cluster.hosts)
    assert writer.most_away == 1
    stored = cluster.ask("LIST", "kv", host=cluster.leader()).json()["data"]["keys"]
    assert writer.written
    assert set(map(str, writer.written)) <= set(stored)
