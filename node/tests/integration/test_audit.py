# SPDX-License-Identifier: Apache-2.0
"""Audit devices of real servers: leader and standbys, failover, restore, signals, and files that fail."""

from __future__ import annotations

import json
import os
import re
import resource
import signal
import socket
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import hvac
import pytest

from tests.integration.harness import Server, ServerGroup
from tests.polling import wait_for

pytestmark = pytest.mark.slow

Make = Callable[[int], ServerGroup]


def log_of(server: Server) -> Path:
    return server.folder / "audit.log"


def configure(server: Server, paths: dict[str, Path | str], **top: Any) -> None:
    blocks = {name: {"options": {"file_path": str(path)}} for name, path in paths.items()}
    config = json.loads(server.config.read_text()) | {"audit": [{"file": blocks}] if blocks else None, **top}
    server.config.write_text(json.dumps(config))


def reload(server: Server, says: str) -> None:
    before = server.log.read_text().count(says)
    server.signal(signal.SIGHUP)
    wait_for(lambda: server.log.read_text().count(says) > before, f"{server.node_id} says: {says}")


def audited(cluster: ServerGroup) -> tuple[Server, list[Server]]:
    """Give every server its own audit file. Return the leader and the standbys."""
    cluster.mount()
    leader = cluster.leader()
    standbys = [server for server in cluster.running() if server is not leader]
    for server in standbys:
        configure(server, {"main": log_of(server)})
        reload(server, "differ from the leader's")
    configure(leader, {"main": log_of(leader)})
    reload(leader, "audit device in use")
    assert leader.post("secret/data/a", {"data": {"word": "hush"}}).status == 200
    return leader, standbys


def entries(path: Path) -> list[Any]:
    return [json.loads(line) for line in path.read_text().splitlines()]


def seen(cluster: ServerGroup, answer: Any) -> list[tuple[str, str]]:
    """Return which servers logged which audit entries for a request."""
    assert answer.status == 200, answer.body
    return [
        (server.node_id, entry["type"])
        for server in cluster.servers.values()
        for entry in (entries(log_of(server)) if log_of(server).is_file() else ())
        if entry["request"]["id"] == answer.json["request_id"]
    ]


def at(server: Server) -> list[tuple[str, str]]:
    return [(server.node_id, "request"), (server.node_id, "response")]


def test_each_request_is_written_once_through_failover_restart_and_restore(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    before = cluster.leader().get("sys/storage/raft/snapshot").body
    leader, (standby, broken) = audited(cluster)
    word = leader.post("sys/audit-hash/main", {"input": "hush"}).data["hash"]
    assert seen(cluster, leader.get("secret/data/a")) == at(leader)
    assert seen(cluster, standby.post("secret/data/b", {"data": {}})) == at(leader)
    assert seen(cluster, standby.get("secret/data/a")) == at(standby)
    assert entries(log_of(standby))[-1]["response"]["data"]["data"] == {"word": word}

    assert leader.post("sys/config/auditing/request-headers/X-Request-Id").status == 204
    assert standby.get("secret/data/a").status == 200
    assert standby.post("secret/data/b", {"data": {}}, headers={"X-Request-Id": "mine"}).status == 200
    assert entries(log_of(leader))[-1]["request"]["headers"] == {"x-request-id": ["mine"]}

    configure(broken, {"main": "/dev/full"})
    reload(broken, "reloaded")
    wait_for(lambda: seen(cluster, broken.get("secret/data/a")) == at(leader), "the leader answers for it")
    configure(broken, {"main": log_of(broken)})
    reload(broken, "audit device in use")

    leader.kill()
    second = cluster.leader()
    assert seen(cluster, second.get("sys/audit")) == at(second)
    leader.start()
    cluster.unseal(leader)
    wait_for(lambda: seen(cluster, leader.get("secret/data/a")) == at(leader), "it answers reads")
    assert entries(log_of(leader))[-1]["response"]["data"]["data"] == {"word": word}

    assert second.post("sys/storage/raft/snapshot", before).status == 204  # of a cluster without devices
    assert [entry["type"] for entry in entries(log_of(second))[-2:]] == ["request", "response"]
    assert seen(cluster, cluster.leader().get("sys/audit")) == at(cluster.leader())
    for server in cluster.running():
        assert "hush" not in log_of(server).read_text()
        assert cluster.token not in log_of(server).read_text()
        assert "Traceback" not in server.log.read_text()


def test_wrapped_secrets_and_credentials_appear_in_no_log_or_metric(make_cluster: Make) -> None:
    cluster = make_cluster(2)
    leader, (standby,) = audited(cluster)
    wrap = {"X-Vault-Wrap-TTL": "60"}
    for kind in ("approle", "userpass"):
        assert leader.post(f"sys/auth/{kind}", {"type": kind}).status == 204
    assert standby.post("auth/approle/role/web", {"role_id": "id-of-web"}).status == 204
    assert standby.post("auth/userpass/users/ann", {"password": "right-word"}).status == 204
    assert entries(log_of(leader))[-1]["request"]["operation"] == "create"
    secrets = ["hush", "id-of-web", "right-word", "wrong-word"]

    def through_wrapping(answer: Any) -> Any:
        info = json.loads(answer.body)["wrap_info"]
        logged = entries(log_of(leader))[-1]
        assert (logged["request"]["wrap_ttl"], {"data", "auth"} & set(logged["response"])) == (60, set())
        hashed = leader.post("sys/audit-hash/main", {"input": info["token"]}).data["hash"]
        assert logged["response"]["wrap_info"]["token"] == hashed
        secrets.append(info["token"])
        return json.loads(standby.post("sys/wrapping/unwrap", {"token": info["token"]}).body)

    assert through_wrapping(standby.get("secret/data/a", headers=wrap))["data"]["data"] == {"word": "hush"}
    secrets.append(through_wrapping(standby.post("auth/approle/role/web/secret-id", headers=wrap))["data"]["secret_id"])
    for path, body in (
        ("approle/login", {"role_id": "id-of-web", "secret_id": secrets[-1]}),
        ("userpass/login/ann", {"password": "right-word"}),
    ):
        secrets.append(through_wrapping(standby.post(f"auth/{path}", body, headers=wrap))["auth"]["client_token"])
    assert [standby.post("auth/userpass/login/ann", {"password": "wrong-word"}).status for _ in range(6)][-1] == 403
    figures = leader.get("sys/metrics?format=prometheus").body.decode()
    assert "vault_core_handle_login_request_count 8" in figures
    written = figures + "".join(file.read_text() for one in (leader, standby) for file in (log_of(one), one.log))
    assert [secret for secret in secrets if secret in written] == []


def test_a_standby_with_an_unregistered_audit_device_serves_no_reads(make_cluster: Make) -> None:
    """This follows restoring a snapshot that predates the audit block, until the leader stores the block again."""
    cluster = make_cluster(2)
    leader, (standby,) = audited(cluster)
    configure(standby, {"main": log_of(standby), "other": "discard"})
    reload(standby, "other/")
    assert seen(cluster, standby.get("secret/data/a")) == at(leader)


def test_an_aborted_upload_is_not_a_server_error(make_cluster: Make) -> None:
    cluster = make_cluster(1)
    server, _ = audited(cluster)
    path = "sys/storage/raft/snapshot"
    with socket.create_connection(("127.0.0.1", server.api_port)) as client:
        client.sendall(
            (
                f"POST /v1/{path} HTTP/1.1\r\nHost: a\r\nX-Vault-Token: {server.token}\r\nContent-Length: 9\r\n\r\nx"
            ).encode()
        )
        wait_for(lambda: path in log_of(server).read_text(), "the request is logged")
    wait_for(lambda: log_of(server).read_text().count(path) == 2, "its end is logged")
    assert "invalid request" in entries(log_of(server))[-1]["error"]


def test_a_scrape_is_answered_while_no_device_writes(make_cluster: Make) -> None:
    server, _ = audited(make_cluster(1))
    configure(server, {"main": "/dev/full"})
    reload(server, "reloaded")
    wait_for(lambda: server.get("secret/data/a").status == 500, "the device fails")
    figures = server.get("sys/metrics?format=prometheus")
    assert figures.status == 200
    assert re.search(rb"^vault_audit_log_request_failure [1-9]", figures.body, re.MULTILINE)


def test_log_rotation_a_full_disk_and_an_invalid_audit_block(make_cluster: Make) -> None:
    cluster = make_cluster(1)
    server, _ = audited(cluster)
    log = log_of(server)
    size = log.rename(old := log.with_suffix(".1")).stat().st_size
    reload(server, "reloaded")
    assert seen(cluster, server.get("secret/data/a")) == at(server)
    assert (old.stat().st_size, log.stat().st_mode & 0o777) == (size, 0o600)

    configure(server, {"other": server.config / "below-a-file"})
    reload(server, "audit blocks not reloaded")
    assert seen(cluster, server.get("secret/data/a")) == at(server)

    assert server.process is not None
    end = 2**30  # beyond all other files of the server
    os.truncate(log, end - 100)
    resource.prlimit(server.process.pid, resource.RLIMIT_FSIZE, (end, resource.RLIM_INFINITY))
    assert (server.get("secret/data/a").status, server.get("sys/health").status) == (500, 200)
    resource.prlimit(server.process.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)
    assert server.get("secret/data/a").status == 200
    with log.open("rb") as file:
        file.seek(end - 100)
        torn, *whole = file.read().splitlines()
    log.unlink()
    assert (len(torn), [json.loads(line)["type"] for line in whole]) == (100, ["request", "response"])
    assert "an audit device cannot write" in server.log.read_text()

    assert server.stop() == 0
    server.launch()
    assert server.process.wait(60) == 1
    assert "Error: the audit device other/ cannot be used: unable to open" in server.log.read_text()


def test_a_blocked_pipe_stalls_only_requests(make_cluster: Make) -> None:
    cluster = make_cluster(1)
    server, _ = audited(cluster)
    os.mkfifo(pipe := server.folder / "pipe")
    configure(server, {"main": pipe})
    assert server.stop() == 0
    server.start()
    cluster.unseal(server)
    cluster.leader()
    assert server.get("secret/data/a").status == 500
    reader = os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)
    try:
        assert server.get("secret/data/a").status == 200
        more_than_fits = {"data": {"numbers": list(range(100_000))}}
        assert server.post("secret/data/b", more_than_fits).status == 500
        assert server.get("sys/health").status == 200
        configure(server, {"main": pipe, "second": log_of(server)})
        reload(server, "audit device in use")
        assert server.get("secret/data/b").status == 404
        assert server.stop() == 0
    finally:
        os.close(reader)


@pytest.mark.nightly
def test_huge_bodies_do_not_hold_the_event_loop(make_cluster: Make) -> None:
    """The `never_held` fixture makes the assertion."""
    server, _ = audited(make_cluster(1))
    bodies: tuple[Any, ...] = ("ä" * 4_000_000, [0] * 500_000, [[{}]] * 40_000)
    for body in bodies * 2:
        size = log_of(server).stat().st_size
        assert server.post("sys/policies/acl/none", {"unknown": body}, timeout=300).status == 400
        assert log_of(server).stat().st_size > size
    assert all("data" in entry["request"] for entry in entries(log_of(server))[-12:])


def test_hvac_the_command_line_and_standard_output(make_cluster: Make) -> None:
    server = make_cluster(1).leader()
    configure(server, {}, unsafe_allow_api_audit_creation=True)
    reload(server, "reloaded")

    def run(*words: str) -> tuple[int, str]:
        environment = {**os.environ, "BAO_ADDR": server.address, "BAO_TOKEN": server.token}
        done = subprocess.run([*server.program, "audit", *words], env=environment, capture_output=True, text=True)
        return done.returncode, done.stdout

    assert run("list") == (2, "No audit devices are enabled.\n")
    assert run("enable", "file", "file_path=stdout") == (0, "Success! Enabled the file audit device at: file/\n")
    client = hvac.Client(server.address, server.token)
    client.sys.enable_audit_device("file", "second", {"file_path": str(log_of(server))}, "hvac")
    assert client.sys.list_enabled_audit_devices()["data"]["hvac/"]["description"] == "second"
    token = client.sys.calculate_hash("file", server.token)["data"]["hash"]
    wait_for(lambda: f'"client_token":"{token}"' in server.log.read_text(), "standard output has an entry")
    client.sys.disable_audit_device("hvac")
    assert run("list", "-detailed")[1].split()[-5:] == ["file/", "file", "n/a", "replicated", "file_path=stdout"]
    assert run("disable", "file")[0] == 0
    assert client.sys.list_enabled_audit_devices()["data"] == {}
