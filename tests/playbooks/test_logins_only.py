# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of a team that has revoked the root token, and logs in. The host scenario logins_only adds a schedule."""

from __future__ import annotations

import json
import pathlib
import re
import shutil
import time
import typing as t

import pytest
from framework import ROOT, login
from framework.manual import production, run_commands, set_variables
from framework.products import PRODUCTS
from framework.single_server import Api
from framework.waiting import until

from tools.local_cluster import LocalCluster

pytestmark = [pytest.mark.gate, pytest.mark.parametrize("program", PRODUCTS)]
CONFIRMED = ("-e", "holdfast_confirm=production", "-e", "holdfast_take_over=true")


class Team:
    """A cluster without a root token. Its snapshot has kv/a, and lacks kv/b."""

    def __init__(self, cluster: LocalCluster, place: pathlib.Path) -> None:
        self.cluster = cluster
        self.place = place
        self.home = place / ".holdfast" / "production"
        set_variables(cluster, f"holdfast_home: {self.home}")
        cluster.play("build")
        for directory in ("secrets", "pki"):
            shutil.copytree(self.home / directory, place / "backup" / directory)
        self.ca = place / "backup" / "pki" / "ca.pem"
        self.urls = [cluster.url(name) for name in ("n1", "n2", "n3")]
        root = Api(self.urls[2], json.loads((self.home / "secrets" / "init.json").read_text())["root_token"], self.ca)
        for path, body in {**login.REQUESTS, "sys/mounts/kv": {"type": "kv"}, "kv/a": {"v": "kept"}}.items():
            root.call(path, **body)
        root.call("auth/token/revoke-self")
        self.command = login.command(place, self.urls, self.ca)
        self.snapshot = f"holdfast_snapshot_file={place}/night.snap"
        self.log_in()
        cluster.play("snapshot", "-e", self.snapshot, "-e", f"holdfast_token_file={place}/token")
        time.sleep(1.5)  # Tokens have their time in seconds.
        self.log_in().call("kv/b", v="later")

    def log_in(self) -> Api:
        """Put a new token into the file `token`, and return its client."""
        token = login.log_in(self.place)
        (self.place / "token").write_text(token)
        return Api(self.urls[2], token, self.ca)

    def keys(self) -> list[str]:
        return list(self.log_in().request("GET", "kv?list=true").json()["data"]["keys"])

    def login_count(self) -> int:
        return len((self.place / "login.calls").read_text())

    def follow(self, output: str) -> str:
        """Run the last command that a run has printed."""
        commands = re.findall(r'[^\s"]*ansible-playbook [^"\n]*', output.replace("\\n", "\n"))
        if "status" in commands[-1]:  # After a restore, autopilot needs some seconds to trust the followers.
            client = self.log_in()
            until(lambda: client.request("GET", "sys/storage/raft/autopilot/state").json()["data"]["healthy"])
        return run_commands(self.cluster, f"cd {ROOT} && {commands[-1]}")

    def lose_quorum(self) -> tuple[str, str]:
        for name in ("vault1", "vault2"):
            self.cluster.stop(name)
            shutil.rmtree(self.cluster.state / "cluster" / "lib" / name)
        time.sleep(6)  # The last server may still lead.
        return "-e", "holdfast_override=fencing"

    def lose_all(self) -> None:
        self.cluster.play("decommission", *CONFIRMED)
        shutil.copytree(self.place / "backup", self.home, dirs_exist_ok=True)


@pytest.fixture
def team(program: str, archive: str, tmp_path: pathlib.Path) -> t.Iterator[Team]:
    with production(program, archive, tmp_path) as cluster:
        yield Team(cluster, tmp_path)


def test_a_command_that_logs_in_finishes_each_recovery_in_one_run(team: Team) -> None:
    cluster = team.cluster
    set_variables(cluster, f"holdfast_token_command: {json.dumps(team.command)}")
    dry_run = cluster.play("restore", "--check", "-e", team.snapshot).output
    logins_before = team.login_count()
    team.follow(dry_run)
    assert team.login_count() - logins_before == 2
    assert team.keys() == ["a"]

    team.log_in().call("kv/c", v="later")
    team.follow(cluster.play("recover_quorum", "--check", *team.lose_quorum()).output)
    assert team.keys() == ["a", "c"]

    team.lose_all()
    team.follow(cluster.play("rebuild", "--check", "-e", team.snapshot, *CONFIRMED).output)
    assert team.keys() == ["a"]

    team.log_in().call("auth/people/users/ann/password", password="changed")
    login.command(team.place, team.urls, team.ca, "changed")
    error = cluster.play("restore", "-e", team.snapshot, fails=True).output
    assert "failed with status 1: the login as ann has failed" in " ".join(error.split())
    login.command(team.place, team.urls, team.ca)
    team.follow(error)


def test_one_command_finishes_each_recovery_after_a_new_login(team: Team) -> None:
    cluster = team.cluster
    set_variables(cluster, f"holdfast_token_file: {team.place}/token")

    def finish(playbook: str, *arguments: str) -> None:
        error = cluster.play(playbook, *arguments, fails=True).output
        assert "The cluster serves" in error
        assert "no token left" not in error
        team.log_in().call(f"kv/{playbook}", v="written after the first run")
        team.follow(error)

    assert "log in again" in " ".join(cluster.play("restore", "--check", "-e", team.snapshot).output.split())
    finish("restore", "-e", team.snapshot)
    assert team.keys() == ["a", "restore"]

    team.log_in().call("auth/token/revoke-self")
    finish("recover_quorum", *team.lose_quorum(), "-e", "holdfast_confirm=production")
    assert team.keys() == ["a", "recover_quorum", "restore"]

    team.lose_all()
    finish("rebuild", "-e", team.snapshot, *CONFIRMED)
    assert team.keys() == ["a", "rebuild"]
    assert not (team.home / "unfinished-rebuild").exists()


def test_a_failed_login_stops_only_the_work_that_needs_a_token(team: Team) -> None:
    cluster = team.cluster
    client = team.log_in()
    leader_url = client.request("GET", "sys/leader").json()["leader_address"]
    number = next(number for number, url in enumerate(team.urls[:2]) if url != leader_url)
    standby = Api(team.urls[number], ca_cert=team.ca)
    set_variables(cluster, f"holdfast_token_command: {json.dumps(team.command)}")
    login.command(team.place, [leader_url], team.ca, "wrong")

    def count_logins(*arguments: str, fails: bool = False) -> int:
        """Run a playbook. Five failures would lock the user out."""
        logins_before = team.login_count()
        cluster.play(*arguments, fails=fails)
        return team.login_count() - logins_before

    cluster.stop(f"vault{number + 1}")
    assert count_logins("build", "-e", "holdfast_leave_sealed=true", fails=True) == 1
    report = team.place / "report.json"
    assert count_logins("status", "-e", f"holdfast_report_file={report}", fails=True) == 1
    assert {finding["rule"] for finding in json.loads(report.read_text())["findings"]} == {"sealed", "login_failed"}
    assert count_logins("unseal") <= 1
    assert not standby.request("GET", "sys/seal-status").json()["sealed"]

    process_ids = [cluster.pid(f"vault{number}") for number in (1, 2, 3)]
    assert "the login as ann has failed" in " ".join(cluster.play("rolling_restart", fails=True).output.split())
    assert [cluster.pid(f"vault{number}") for number in (1, 2, 3)] == process_ids


def test_a_batch_token_restarts_and_shrinks_the_cluster(team: Team) -> None:
    cluster = team.cluster
    team.log_in().call("auth/people/users/ann", token_type="batch")
    assert team.log_in().read("auth/token/lookup-self")["type"] == "batch"
    set_variables(cluster, f"holdfast_token_command: {json.dumps(team.command)}")
    process_ids = {cluster.pid(f"vault{number}") for number in (1, 2, 3)}
    assert "WARNING" not in cluster.play("rolling_restart").output
    assert process_ids.isdisjoint(cluster.pid(f"vault{number}") for number in (1, 2, 3))

    cluster.play("shrink", "-e", "holdfast_remove=vault1")
    servers = team.log_in().read("sys/storage/raft/configuration")["config"]["servers"]
    assert sorted(server["node_id"] for server in servers) == ["vault2", "vault3"]
    assert team.keys() == ["a", "b"]
