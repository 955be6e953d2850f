# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests in which a real cluster is broken, and becomes healthy again by following only what `status` prints.

They run on holdfast and, if BAO_BIN is set, on OpenBao or Vault. Each test leaves the cluster healthy for the next.
"""

from __future__ import annotations

import json
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import typing as t

import pytest
from framework.broken_clusters import HOSTS, Victim, wait_for
from framework.processes import FAST
from framework.products import STANDBY_READS

from ansible_collections.holdfast.raft.plugins.modules import holdfast_pki
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import Seal
from tools.live_server import release
from tools.local_cluster import LocalCluster

gate = pytest.mark.gate
SMALL_DISK = "256m"


@pytest.fixture(scope="module", params=["holdfast", pytest.param("live", marks=[pytest.mark.live, gate])])
def victim(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[Victim]:
    place, live = tmp_path_factory.mktemp("broken"), request.param == "live"
    if live and not os.environ.get("BAO_BIN"):
        pytest.skip("BAO_BIN names no OpenBao or Vault")
    cluster = LocalCluster(
        place / "state", str(release(os.environ["BAO_BIN"], place)) if live else request.getfixturevalue("archive")
    )
    cluster.variables = {"holdfast_audit": [{"type": "file", "options": {"file_path": f"{place}/audit/requests.log"}}]}
    if live:
        cluster.variables.update(holdfast_node_storage_settings=FAST, holdfast_node_settings=STANDBY_READS)
    try:
        cluster.play("build")
        found = Victim(cluster)
        found.api("POST", "sys/mounts/kv", {"type": "kv"})
        found.api("POST", "kv/a", {"v": "kept"})
        yield found
    finally:
        cluster.stop_all()


@pytest.fixture(autouse=True)
def secret_survives(victim: Victim) -> t.Iterator[None]:
    yield
    wait_for(lambda: victim.api("GET", "kv/a").json()["data"] == {"v": "kept"})


def product(victim: Victim) -> str:
    return victim.configuration("n1").stem


def test_a_healthy_cluster_raises_no_alarm(victim: Victim) -> None:
    victim.operator.follows(victim.operator.status()._replace(commands=[]))
    report = victim.operator.status()
    assert "is healthy, failure tolerance: 1" in report.text
    assert not any(word in report.text for word in ("WARNING", "not checked", "back up", "next:")), report.text


def test_a_server_that_crashed_is_unsealed(victim: Victim) -> None:
    host = victim.follower()
    os.kill(victim.cluster.pid(host), signal.SIGKILL)
    report = victim.operator.repairs(f"{host} at {victim.cluster.url(host)} is sealed")
    if product(victim) != "holdfast":  # A sealed holdfast server still votes.
        assert "failure tolerance: 0" in report.text
    assert next(line for line in report.text.splitlines() if line.startswith(f"{host} ")).split()[3] == "False"


@gate
def test_a_stopped_leader_is_started(victim: Victim) -> None:
    victim.cluster.stop(victim.leader())
    victim.operator.repairs("is stopped")


@gate
def test_a_hanging_server_is_restarted(victim: Victim) -> None:
    with victim.hanging(victim.follower()):
        wait_for(lambda: victim.operator.finds("does not respond").commands)  # Autopilot notices it after ten seconds.
        report = victim.operator.finds("does not respond")
    victim.operator.follows(report)


@gate
def test_a_server_without_file_descriptors_gets_more(victim: Victim) -> None:
    victim.take_descriptors(victim.follower())
    victim.operator.repairs("has run out of file descriptors")


@gate  # The host scenario own_playbook covers the repair in CI.
def test_a_member_that_came_back_empty_joins_again(victim: Victim) -> None:
    host = victim.follower()
    victim.wipe(host)
    victim.supervisor("again", host)
    victim.operator.repairs("is a member, but it has no data")


@gate
def test_a_server_with_a_damaged_log_joins_again(victim: Victim) -> None:
    host = victim.follower()
    victim.cluster.stop(host)
    raft = victim.root / "lib" / host / "raft"
    with open(min(raft.glob("wal-*"), default=raft / "raft.db"), "r+b") as log:
        log.seek(0 if product(victim) != "holdfast" else 600)
        log.write(b"\xff" * (8192 if product(victim) != "holdfast" else 64))
    with pytest.raises(subprocess.CalledProcessError):
        victim.supervisor("again", host)
    victim.operator.repairs("its data is damaged")


@gate
def test_a_stopped_server_is_started_while_another_host_is_dead(victim: Victim) -> None:
    leader = victim.leader()
    dead, stopped = (host for host in HOSTS if host != leader)
    for host in (dead, stopped):
        victim.cluster.stop(host)
    with victim.unreachable(dead):
        wait_for(lambda: "no leader until" in victim.operator.status().text)
        (command,) = victim.operator.status().commands
        assert victim.operator.types(command).returncode == 0
        assert "only if" in victim.operator.finds("cannot be reached").commands[0]
    victim.operator.repairs("is stopped")


@gate
def test_a_second_cluster_is_moved_aside(victim: Victim) -> None:
    host = victim.follower()
    victim.wipe(host)
    victim.supervisor("again", host)
    keys = victim.api("PUT", "sys/init", {"secret_shares": 1, "secret_threshold": 1}, host).json()["keys"]
    victim.api("PUT", "sys/unseal", {"key": keys[0]}, host)
    victim.operator.repairs("belongs to another cluster")
    assert list((victim.root / "lib" / host).glob("before-rejoin-*/raft"))


@gate
def test_a_removed_server_joins_again(victim: Victim) -> None:
    victim.api("POST", "sys/storage/raft/remove-peer", {"server_id": victim.follower()})
    victim.operator.repairs("has been removed from its cluster, and is still running")


@gate
def test_a_dead_member_is_removed(victim: Victim) -> None:
    host = victim.follower()
    victim.wipe(host)
    victim.cluster.use_hosts(*(other for other in HOSTS if other != host))
    try:
        victim.operator.repairs(f"the member {host} ")
        assert "WARNING: the cluster has two voters" in victim.operator.status().text
    finally:
        victim.cluster.inventory = None
    victim.operator.repairs("is not a member")


@gate
def test_a_demoted_server_gets_its_vote_back(victim: Victim) -> None:
    if product(victim) == "vault":
        pytest.skip("Vault has no non-voters")
    victim.api("POST", "sys/storage/raft/demote", {"server_id": victim.follower()})
    victim.operator.repairs("has no vote")


def install_certificate(victim: Victim, host: str, days: int, place: pathlib.Path) -> None:
    """Put a new certificate of the cluster's CA on a host, without telling the server."""
    place.mkdir(mode=0o700)
    for name in ("ca.pem", "ca.key"):
        shutil.copy(victim.root / "pki" / name, place)
    wish = {
        "path": str(place),
        "servers": [{"host": host, "names": ["IP:127.0.0.1"]}],
        "valid_days": days,
        "renew_before_days": 1,
    }
    run_module(holdfast_pki.main, wish)
    for ending in ("pem", "key"):
        shutil.copyfile(place / f"{host}.{ending}", victim.root / "etc" / host / f"tls.{ending}")


@gate
def test_an_expiring_certificate_is_replaced(victim: Victim, tmp_path: pathlib.Path) -> None:
    install_certificate(victim, "n2", 3, tmp_path / "short")
    victim.supervisor("reload", "n2")
    assert victim.operator.status().healthy, "most of its lifetime is left"
    assert victim.operator.status("-e", "holdfast_certificate_days=2").healthy
    victim.operator.follows(victim.operator.finds("the certificate of n2 ", "-e", "holdfast_certificate_days=14"))
    assert victim.operator.status("-e", "holdfast_certificate_days=14").healthy


@gate
def test_a_new_certificate_is_loaded(victim: Victim, tmp_path: pathlib.Path) -> None:
    install_certificate(victim, "n2", 3, tmp_path / "short")
    victim.supervisor("reload", "n2")
    limit = ("-e", "holdfast_certificate_days=14")
    victim.operator.finds("the certificate of n2 ", *limit)
    install_certificate(victim, "n2", 90, tmp_path / "long")
    victim.operator.follows(victim.operator.finds("has not loaded its new certificate", *limit))
    assert victim.operator.status(*limit).healthy
    for ending in ("pem", "key"):  # Later builds would refuse to replace it with the controller's older one.
        shutil.copyfile(tmp_path / "long" / f"n2.{ending}", victim.root / "pki" / f"n2.{ending}")


@gate
def test_a_wrong_api_address_is_corrected(victim: Victim) -> None:
    host = victim.follower()
    victim.restart_with(
        host, f'api_addr = "{victim.cluster.url(host)}"', f'api_addr = "https://127.0.0.1:{victim.port(host) + 5}"'
    )
    victim.operator.repairs("advertises the API address")


@gate
def test_a_closed_cluster_port_is_named(victim: Victim) -> None:
    host = victim.follower()
    right, wrong = (f'cluster_address = "127.0.0.1:{victim.port(host) + offset}"' for offset in (1, 6))
    victim.restart_with(host, right, wrong)
    try:
        victim.api("POST", "kv/b", {"v": "new"})
        if product(victim) == "holdfast":  # Its members also use connections that the other side has opened.
            victim.operator.follows(victim.operator.status()._replace(commands=[]))
            return
        report = victim.operator.finds("does not receive the Raft log")
        assert f"127.0.0.1:{victim.port(host) + 1}: open that port" in report.text
    finally:
        victim.restart_with(host, wrong, right)
    victim.operator.follows(report)


@gate
def test_a_blocked_audit_log_is_reopened(victim: Victim) -> None:
    log = pathlib.Path(victim.cluster.variables["holdfast_audit"][0]["options"]["file_path"])
    leader = victim.leader()
    log.unlink()
    log.mkdir()
    victim.supervisor("reload", leader)
    try:
        report = victim.operator.finds("audit log")
    finally:
        log.rmdir()
    victim.operator.follows(report)


@gate
def test_standbys_that_miss_a_restore_are_restarted(victim: Victim) -> None:
    """Only OpenBao's standbys keep their mounts in memory when they install a snapshot."""
    snapshot = victim.api("GET", "sys/storage/raft/snapshot").content
    victim.api("DELETE", "sys/mounts/kv")
    wait_for(lambda: not any("kv/" in victim.api("GET", "sys/mounts", host=host).json()["data"] for host in HOSTS))
    url = f"{victim.cluster.url(victim.leader())}/v1/sys/storage/raft/snapshot"
    victim.cluster.session().post(url, data=snapshot, timeout=60).raise_for_status()
    wait_for(lambda: victim.api("GET", "kv/a"))
    if product(victim) == "openbao":
        victim.operator.repairs("fails its clients: it lacks the mount kv/")
    else:
        victim.operator.follows(victim.operator.status()._replace(commands=[]))
    for host in HOSTS:
        assert victim.api("GET", "kv/a", host=host).json()["data"] == {"v": "kept"}


@gate
def test_a_cluster_without_an_active_server_is_not_healthy(victim: Victim) -> None:
    """Without its audit log, an elected OpenBao or Vault never becomes active.

    holdfast does, and rejects every request.
    """
    log = pathlib.Path(victim.cluster.variables["holdfast_audit"][0]["options"]["file_path"])
    leader, live = victim.leader(), product(victim) != "holdfast"
    cause = "post-unseal setup failed" if live else "audit log"
    log.unlink()
    log.mkdir()
    try:
        for host in HOSTS:  # holdfast would refuse to start without its audit log.
            os.kill(victim.cluster.pid(host), signal.SIGKILL if live and host == leader else signal.SIGHUP)
        if live:
            wait_for(lambda: victim.api("GET", "sys/seal-status", host=leader).json()["sealed"])
            unseal = victim.operator.types(
                shlex.join(victim.cluster.command("unseal", "-e", "holdfast_wait_timeout=25"))
            )
            assert (unseal.returncode, cause in unseal.stdout) == (2, True), unseal.stdout
        report = victim.operator.finds("audit")  # The hosts also report that the log would prevent a restart.
        assert any(cause in problem for problem in report.problems), report.text
        (unchecked,) = [line for line in report.text.splitlines() if line.startswith("not checked: ")]
        assert unchecked.split(": ")[2:] == ["the membership is unknown"]
    finally:
        log.rmdir()
    victim.operator.follows(report)


@gate
@pytest.mark.root(reason="it mounts a small disk")
def test_a_full_disk_is_named(victim: Victim) -> None:
    host = victim.follower()
    data = victim.root / "lib" / host
    victim.cluster.stop(host)
    aside = data.rename(data.with_name("aside"))
    data.mkdir(mode=0o700)
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={SMALL_DISK},mode=700", "tmpfs", data], check=True)
    try:
        shutil.copytree(aside, data, dirs_exist_ok=True)
        victim.operator.repairs("is stopped")
        subprocess.run(["dd", "if=/dev/zero", f"of={data}/filler", "bs=1M"], capture_output=True, check=False)
        report = victim.operator.finds(f"the disk of {host} ")
        (data / "filler").unlink()
        victim.operator.follows(report)
    finally:
        victim.cluster.stop(host)
        shutil.rmtree(aside)
        shutil.copytree(data, aside, ignore=shutil.ignore_patterns("filler"))
        subprocess.run(["umount", data], check=True)
        aside.rename(data)
    victim.cluster.play("build")


def test_stored_keys_of_another_cluster_are_named(victim: Victim, tmp_path: pathlib.Path) -> None:
    path = tmp_path / "init.json"
    token = json.loads(victim.cluster.shares_file.read_text())["root_token"]
    path.write_text(json.dumps({"keys_base64": Seal.make(5, 3).shares, "root_token": token}))
    victim.operator.finds(f"does not accept the unseal keys in {path}", "-e", f"holdfast_shares_file={path}")


@gate
def test_a_token_with_an_older_policy_raises_no_alarm(victim: Victim, tmp_path: pathlib.Path) -> None:
    paths = (
        "storage/raft/configuration",
        "storage/raft/autopilot/state",
        "storage/raft/autopilot/configuration",
        "ha-status",
    )
    victim.api(
        "PUT",
        "sys/policies/acl/old",
        {"policy": "".join(f'path "sys/{path}" {{ capabilities = ["read"] }}\n' for path in paths)},
    )
    token = victim.api("POST", "auth/token/create", {"policies": ["old"], "ttl": "1h"}).json()["auth"]["client_token"]
    (tmp_path / "token").write_text(token)
    report = victim.operator.status("-e", f"holdfast_token_file={tmp_path}/token")
    assert report.healthy, report.text
    assert "may not read sys/metrics" in report.text
    unchecked = [line for line in report.text.splitlines() if "not checked" in line]
    assert all(": the token may not " in line for line in unchecked), report.text
    assert report.text.count("The playbook policies updates holdfast-status") == 1
    assert "the unseal keys: the token may not read a snapshot" in report.text
    assert "WARNING: the token of this run expires" in report.text


@gate
def test_a_lost_quorum_is_recovered(victim: Victim) -> None:
    survivor = victim.leader()
    for host in set(HOSTS) - {survivor}:
        victim.wipe(host)
    victim.operator.repairs("the cluster has lost its quorum")
    assert victim.cluster.members(survivor) == dict.fromkeys(HOSTS, True)
