# SPDX-License-Identifier: Apache-2.0
"""A cluster of real processes, driven by the command line and by hvac."""

from __future__ import annotations

import gzip
import json
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import hvac
import pytest

from tests.integration.harness import Server, environment
from tests.polling import wait_for
from tests.ports import free_ports

from .conftest import Cli

pytestmark = pytest.mark.slow


def is_active(client: Any) -> bool:
    return bool(client.sys.read_health_status().status_code == 200)


def configuration(path: Path, node_id: str, port: int, cluster_port: int, more: str = "") -> str:
    return (
        f'storage "raft" {{\n  path = "{path}"\n  node_id = "{node_id}"\n{more}}}\n'
        f'listener "tcp" {{\n  address = "127.0.0.1:{port}"\n  cluster_address = "127.0.0.1:{cluster_port}"\n'
        f'  tls_disable = true\n}}\napi_addr = "http://127.0.0.1:{port}"\n'
        f'cluster_addr = "https://127.0.0.1:{cluster_port}"\n'
    )


@dataclass
class Cluster:
    servers: list[Server]
    clis: list[Cli]
    keys: list[str]
    token: str

    def peers(self, cli: Cli) -> list[dict[str, Any]]:
        listed = cli("operator", "raft", "list-peers", "-format=json")
        assert listed.returncode == 0, listed.stderr
        found: list[dict[str, Any]] = json.loads(listed.stdout)["data"]["config"]["servers"]
        return found


@pytest.fixture
def cluster(start_server: Callable[..., Server], tmp_path: Path) -> Cluster:
    """Start three servers. The second joins through the CLI and the third through retry_join."""
    ports = free_ports(6)
    retry = f'  retry_join {{\n    leader_api_addr = "http://127.0.0.1:{ports[0]}"\n  }}\n'
    servers, clis = [], []
    for number in range(3):
        text = configuration(
            tmp_path / f"data{number}", f"n{number}", ports[number], ports[3 + number], retry if number == 2 else ""
        )
        servers.append(start_server(text))
        clis.append(Cli(environment(BAO_ADDR=servers[-1].address, HOME="/nonexistent")))
    made = json.loads(clis[0]("operator", "init", "-n", "3", "-t", "2", "-format=json").stdout)
    keys, token = made["unseal_keys_b64"], made["root_token"]
    for cli in clis:
        cli.environ["BAO_TOKEN"] = token

    def unseal(cli: Cli) -> None:
        for key in keys[:2]:
            done = cli("operator", "unseal", "-", stdin=key)
            assert done.returncode == 0, done.stderr
        wait_for(lambda: cli("status").returncode == 0, "the server is unsealed")

    unseal(clis[0])
    joined = clis[1]("operator", "raft", "join", servers[0].address)
    assert "Joined    true" in joined.stdout, joined.stderr
    unseal(clis[1])
    servers[2].expect_output("a cluster to join was found")
    unseal(clis[2])
    found = Cluster(servers, clis, keys, token)
    wait_for(lambda: sum(peer["voter"] for peer in found.peers(clis[0])) == 3, "three voters")
    return found


def test_cluster(cluster: Cluster, tmp_path: Path) -> None:
    second, third = cluster.clis[1:]
    client = hvac.Client(url=cluster.servers[1].address, token=cluster.token)  # a standby
    client.sys.enable_secrets_engine("kv", path="secret", options={"version": "2"})
    kv = client.secrets.kv.v2
    for number in range(20):
        kv.create_or_update_secret(f"app/{number}", {"n": number})
    assert len(kv.list_secrets(path="app")["data"]["keys"]) == 20
    assert client.sys.read_health_status().status_code == 429
    table = third("operator", "raft", "list-peers").stdout.splitlines()
    assert table[0].split() == ["Node", "Address", "State", "Voter"]
    assert sorted(line.split()[0] for line in table[2:]) == ["n0", "n1", "n2"]
    state = json.loads(third("operator", "raft", "autopilot", "state", "-format=json").stdout)
    assert (state["Healthy"], state["FailureTolerance"], state["Servers"]["n0"]["ID"]) == (True, 1, "n0")
    assert "healthy" not in state
    assert len(json.loads(third("operator", "members", "-format=json").stdout)["Nodes"]) == 3
    assert set(state["Servers"]) == {"n0", "n1", "n2"}

    # snapshot through a standby's redirect, by both clients
    target = tmp_path / "backup.snap"
    saved = second("operator", "raft", "snapshot", "save", str(target))
    assert saved.returncode == 0, saved.stderr
    assert target.stat().st_mode & 0o777 == 0o600
    shown = json.loads(second("snapshot", "inspect", "-format=json", str(target)).stdout)
    assert {server["node_id"] for server in shown["Meta"]["Servers"]} == {"n0", "n1", "n2"}
    latest, pipe = tmp_path / "latest.snap", tmp_path / "pipe"
    latest.symlink_to(target)
    target.write_text("old")
    assert second("operator", "raft", "snapshot", "save", str(latest)).returncode == 0
    assert latest.is_symlink()
    os.mkfifo(pipe)
    with ThreadPoolExecutor(1) as pool:
        copy = pool.submit(pipe.read_bytes)
        assert second("operator", "raft", "snapshot", "save", str(pipe)).returncode == 0
        assert pipe.is_fifo(), "devices and pipes are written to, not replaced"
        (tmp_path / "piped.snap").write_bytes(copy.result(10))
    assert second("snapshot", "verify", str(tmp_path / "piped.snap")).returncode == 0
    to_stdout = subprocess.run(
        [sys.executable, "-m", "holdfast", "operator", "raft", "snapshot", "save", "/proc/self/fd/1"],
        env=second.environ, capture_output=True, timeout=30, check=True,
    )  # fmt: skip
    (tmp_path / "stdout.snap").write_bytes(to_stdout.stdout)
    assert second("snapshot", "verify", str(tmp_path / "stdout.snap")).returncode == 0
    taken = client.sys.take_raft_snapshot()
    assert taken.status_code == 200
    taken_bytes = taken.raw.read() if hasattr(taken, "raw") else taken.content
    (tmp_path / "hvac.snap").write_bytes(taken_bytes)
    assert second("snapshot", "verify", str(tmp_path / "hvac.snap")).returncode == 0

    # what comes after the snapshot is gone once it is restored, on every server
    kv.delete_metadata_and_all_versions("app/3")
    kv.create_or_update_secret("app/later", {"n": 1})
    with ThreadPoolExecutor(1) as pool:
        pool.submit(lambda: pipe.write_bytes(gzip.compress(target.read_bytes())))  # as backup jobs do
        restored = third("operator", "raft", "snapshot", "restore", str(pipe))
    assert restored.returncode == 0, restored.stderr
    for server in cluster.servers:
        at = hvac.Client(url=server.address, token=cluster.token).secrets.kv.v2
        assert at.read_secret_version("app/3", raise_on_deleted_version=True)["data"]["data"] == {"n": 3}
        assert "later" not in at.list_secrets(path="app")["data"]["keys"]
    status = hvac.Client(url=cluster.servers[0].address, token=cluster.token).adapter.get(
        "/v1/sys/storage/raft/snapshot-status"
    )
    assert (status["data"]["stage"], status["data"]["last_error"]) == ("done", "")

    for more, warned in (((), 0), (("-dr-token=",), 0), (("-dr-token=s.dr",), 1), (("-dr-token=-",), 1)):
        removed = third("operator", "raft", "remove-peer", *more, "nobody", stdin="s.dr\n")
        assert (removed.returncode, removed.stdout) == (0, "Peer removed successfully!\n"), removed.stderr
        assert removed.stderr.count("WARNING! dr_operation_token was ignored") == warned
        assert "s.dr" not in removed.stderr

    # SIGTERM of the leader: exit 0, and the others go on at once
    assert cluster.servers[0].stop() == 0
    leader = wait_for(lambda: client.sys.read_leader_status().get("leader_address"), "a new leader")
    assert leader != cluster.servers[0].address
    kv.create_or_update_secret("app/after", {"n": 1})
    assert "Traceback" not in "".join(server.output() for server in cluster.servers)
    for server in cluster.servers:
        assert cluster.token not in server.output()
        assert not any(key in server.output() for key in cluster.keys)


@pytest.mark.usefixtures("new_interpreters")
def test_second_process_on_one_data_directory(start_server: Callable[..., Server], tmp_path: Path) -> None:
    ports = free_ports(4)
    data = tmp_path / "data"
    server = start_server(configuration(data, "n1", ports[0], ports[1]))
    before = sorted(path.name for path in data.iterdir())
    second = tmp_path / "second.hcl"
    second.write_text(configuration(data, "n1", ports[2], ports[3]), encoding="utf-8")
    refused = Cli()("server", f"-config={second}")
    assert refused.returncode == 1
    assert refused.stderr == f"Error: the data directory {data} is in use by another holdfast process\n"
    assert sorted(path.name for path in data.iterdir()) == before
    server.process.send_signal(signal.SIGTERM)
    assert server.process.wait(15) == 0
    again = start_server(configuration(data, "n1", ports[2], ports[3]))
    assert again.stop() == 0


def test_snapshot_of_another_cluster(start_server: Callable[..., Server], tmp_path: Path) -> None:
    made = []
    for name in ("a", "b"):
        ports = free_ports(2)
        server = start_server(configuration(tmp_path / name, name, ports[0], ports[1]))
        client = hvac.Client(url=server.address)
        keys = client.sys.initialize(secret_shares=1, secret_threshold=1)
        client.sys.submit_unseal_key(keys["keys"][0])
        client.token = keys["root_token"]
        wait_for(partial(is_active, client), "the server is active")
        made.append((Cli(environment(BAO_ADDR=server.address, BAO_TOKEN=keys["root_token"])), client))
    (cli_a, _), (cli_b, client_b) = made
    snapshot = str(tmp_path / "a.snap")
    assert cli_a("operator", "raft", "snapshot", "save", snapshot).returncode == 0
    refused = cli_b("operator", "raft", "snapshot", "restore", snapshot)
    assert refused.returncode == 2
    assert "could not verify hash file, possibly the snapshot is using a different set of unseal keys" in refused.stderr
    forced = cli_b("operator", "raft", "snapshot", "restore", "-force", snapshot)
    assert forced.returncode == 0, forced.stderr
    wait_for(lambda: client_b.sys.is_sealed(), "the server is sealed")


def test_every_listener_has_its_cluster_address(start_server: Callable[..., Server], tmp_path: Path) -> None:
    """Servers must be able to join when cluster_addr belongs to a listener other than the first."""
    first, second, *clusters = free_ports(4)
    text = configuration(tmp_path / "data", "n1", first, clusters[0]).partition("api_addr")[0]
    text += configuration(tmp_path / "data", "n1", second, clusters[1]).partition("}\n")[2]
    start_server(text)
    for port in clusters:
        with socket.create_connection(("127.0.0.1", port), timeout=5):
            pass
