# SPDX-License-Identifier: GPL-3.0-or-later
"""The playbook drill with real servers and the real bubblewrap.

Tests that are marked `gate` repeat or extend those of CI.
"""

from __future__ import annotations

import base64
import contextlib
import hashlib
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import time
import typing as t
import zipfile

import psycopg
import pytest
from framework.archives import faulty_archive, next_format_archive
from framework.drills import SECRETS, VALUE, Drill, descendants, fill, is_running, needs_bwrap, save
from framework.products import IS_VAULT, LIVE, LIVE_GATE
from framework.scheduled import ScheduledJob, needs_rclone
from framework.single_server import HOLDFAST, Api, SingleServer, kms_seal, transit_seal
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.names import SnapshotName
from tools import live_server
from tools.local_cluster import LocalCluster
from tools.local_database import PASSWORD, Postgres, programs

pytestmark = [needs_bwrap, needs_rclone]
gate = pytest.mark.gate
PRODUCTS = [pytest.param(HOLDFAST, id="holdfast"), *LIVE_GATE]
WITH_STATIC_SEAL = PRODUCTS[:1] if IS_VAULT else PRODUCTS
# The product makes no difference.
any_product = pytest.mark.parametrize("server", [HOLDFAST], indirect=True, ids=["holdfast"])
needs_live = pytest.mark.skipif(not LIVE, reason="no BAO_BIN names the program of an OpenBao or a Vault")


@pytest.fixture(scope="module", params=PRODUCTS)
def server(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[SingleServer]:
    with SingleServer(request.param, tmp_path_factory.mktemp("server")) as found:
        fill(found)
        yield found


@pytest.fixture
def schedule(tmp_path: pathlib.Path) -> dict[str, t.Any]:
    return {"to": str(tmp_path / "store"), "environment": {"RCLONE_S3_SECRET_ACCESS_KEY": "planted-77d2-credential"}}


def store(server: SingleServer, home: pathlib.Path, schedule: dict[str, t.Any]) -> pathlib.Path:
    """Run the snapshot job, and return the file that it stored."""
    job = ScheduledJob(server, home / f"job-{server.port}", schedule)
    job.run(snapshot=True)
    return pathlib.Path(schedule["to"], job.record.file)


def move(snapshot: pathlib.Path, seconds: int) -> None:
    """Change the time in a stored snapshot's name."""
    name = SnapshotName.parse(snapshot.name)
    moved = SnapshotName(name.time + seconds, name.cluster, name.cluster_id).file
    for ending in ("", ".sha256"):
        snapshot.with_name(snapshot.name + ending).rename(snapshot.with_name(moved + ending))


def other_keys(server: SingleServer, home: pathlib.Path) -> pathlib.Path:
    """Write well-formed keys that are not the server's."""
    shares = [base64.b64encode(os.urandom(32) + base64.b64decode(share)[-1:]).decode() for share in server.shares()]
    (home / "other.json").write_text(json.dumps({"keys_base64": shares}))
    return home / "other.json"


def test_the_newest_stored_snapshot_is_read_and_no_secret_is_shown(
    server: SingleServer, tmp_path: pathlib.Path, schedule: dict
) -> None:
    stored = store(server, tmp_path, schedule)
    name = SnapshotName.parse(stored.name)
    stored.with_name(SnapshotName(name.time + 1, name.cluster, name.cluster_id).file).write_text("an unfinished upload")
    drill = Drill(server, tmp_path, "-vvvv", holdfast_snapshot_schedule=schedule)
    report = drill.report()
    assert (report["file"], report["source"], report["host"]) == (stored.name, schedule["to"], "n1")
    assert (report["sha256"], report["counts"]["secrets"]) == (hashlib.sha256(stored.read_bytes()).hexdigest(), SECRETS)
    assert 0 < report["recovery_seconds"] <= report["total_seconds"]
    assert "The drill on n1 passed" in drill.output
    assert "changed=0" in drill.output
    assert [
        secret
        for secret in (*server.shares(), server.token, VALUE, *schedule["environment"].values())
        if secret in drill.output
    ] == []


@any_product
def test_a_damaged_snapshot_fails_although_its_checksum_matches(
    server: SingleServer, tmp_path: pathlib.Path, schedule: dict
) -> None:
    stored = store(server, tmp_path, schedule)
    stored.write_bytes(stored.read_bytes()[:-200])
    stored.with_name(f"{stored.name}.sha256").write_text(hashlib.sha256(stored.read_bytes()).hexdigest())
    reason = Drill(server, tmp_path, holdfast_snapshot_schedule=schedule).report("failed")["reason"]
    assert reason.startswith(f"{stored.name} is not a complete snapshot")


@gate
@pytest.mark.parametrize("program", PRODUCTS[:1] if IS_VAULT else PRODUCTS)  # Vault refuses such names.
def test_secrets_with_several_slashes_in_a_row_are_read(program: str, tmp_path: pathlib.Path) -> None:
    paths = ["one/https:%2F%2Fhost", "one/b%2F%2F%2Fc"]
    if program == HOLDFAST:  # OpenBao's KV version 2 lists such a secret under a name that it cannot read.
        paths.append("team/two/data/https:%2F%2Fhost")
    with SingleServer(program, tmp_path / "server") as server:
        fill(server)
        for path in paths:
            server.request("POST", path, {"data": {"v": VALUE}}).raise_for_status()
        snapshot = save(server, tmp_path / "a.snap")
    assert Drill(server, tmp_path, holdfast_snapshot_file=snapshot).report()["counts"]["secrets"] == SECRETS + len(
        paths
    )


def test_wrong_keys_fail(server: SingleServer, tmp_path: pathlib.Path) -> None:
    given = {
        "holdfast_snapshot_file": save(server, tmp_path / "a.snap"),
        "holdfast_shares_file": other_keys(server, tmp_path),
    }
    assert "the unseal keys do not open the snapshot" in Drill(server, tmp_path, **given).report("failed")["reason"]


@gate
def test_a_renamed_snapshot_fails(server: SingleServer, tmp_path: pathlib.Path, schedule: dict) -> None:
    move(store(server, tmp_path, schedule), 60)
    reason = Drill(server, tmp_path, holdfast_snapshot_schedule=schedule).report("failed")["reason"]
    assert "its data may be older than its name says" in reason


@gate
@any_product
def test_a_rebuilt_cluster_does_not_pass_for_the_lost_one(
    server: SingleServer, tmp_path: pathlib.Path, schedule: dict
) -> None:
    lost = store(server, tmp_path, schedule)
    given = {"holdfast_snapshot_schedule": schedule}
    with SingleServer(HOLDFAST, tmp_path / "rebuilt") as rebuilt:
        empty = store(rebuilt, tmp_path, schedule)
        assert (
            f"new, empty cluster, because {lost.name}" in Drill(rebuilt, tmp_path, **given).report("failed")["reason"]
        )
    reason = Drill(rebuilt, tmp_path, **given).report("failed")["reason"]
    assert [word for word in (lost.name, empty.name, "holdfast_drill_from") if word not in reason] == []
    chosen = {
        "holdfast_drill_from": SnapshotName.parse(lost.name).cluster_id,
        "holdfast_restore_shares_file": server.keys,
    }
    assert Drill(rebuilt, tmp_path, **given, **chosen).report()["counts"]["secrets"] == SECRETS


@gate
@any_product
def test_keys_may_be_encrypted_and_must_be_there(server: SingleServer, tmp_path: pathlib.Path) -> None:
    keys, password = tmp_path / "keys.json", tmp_path / "password"
    given = {"holdfast_snapshot_file": save(server, tmp_path / "a.snap"), "holdfast_shares_file": keys}
    assert "there are no unseal keys" in Drill(server, tmp_path, **given).report("refused")["reason"]
    shutil.copy(server.keys, keys)
    password.write_text("password")
    command = [
        pathlib.Path(sys.executable).with_name("ansible-vault"),
        "encrypt",
        f"--vault-password-file={password}",
        keys,
    ]
    subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, check=True)
    Drill(server, tmp_path, f"--vault-password-file={password}", **given).report()


@gate
@pytest.mark.parametrize("program", WITH_STATIC_SEAL)
def test_a_static_seal_needs_its_key_and_the_recovery_keys(program: str, tmp_path: pathlib.Path) -> None:
    with SingleServer(program, tmp_path / "server", {"static": {}}) as server:
        fill(server)
        given = {"holdfast_snapshot_file": save(server, tmp_path / "a.snap")}
    assert Drill(server, tmp_path, **given).report()["counts"]["secrets"] == SECRETS
    report = Drill(server, tmp_path, **given, holdfast_shares_file=other_keys(server, tmp_path)).report("failed")
    assert "the recovery keys give no root token" in report["reason"]
    server.seal_key.write_text(os.urandom(32).hex())
    assert "the seal key does not open the snapshot" in Drill(server, tmp_path, **given).report("failed")["reason"]


@gate
@pytest.mark.live
@needs_live
@pytest.mark.parametrize("program", LIVE_GATE if IS_VAULT else PRODUCTS)  # One key service is enough for holdfast.
def test_a_transit_seal_is_used_while_its_service_runs(tmp_path: pathlib.Path, program: str) -> None:
    with (
        transit_seal(LIVE, tmp_path / "service") as seal,
        SingleServer(program, tmp_path / "server", {"transit": seal}) as server,
    ):
        fill(server)
        snapshot = save(server, tmp_path / "a.snap")
        # Only the host knows the seal.
        drill = Drill(server, tmp_path, "-vvv", holdfast_snapshot_file=snapshot, holdfast_seal=None)
        assert drill.report()["counts"]["secrets"] == SECRETS
        assert seal["token"] not in drill.output
        keys = Api(seal["address"], seal["token"])
        keys.request("POST", "transit/keys/unseal/rotate").raise_for_status()
        keys.request("POST", "transit/keys/unseal/config", {"min_decryption_version": 2}).raise_for_status()
        assert (
            "cannot decrypt the snapshot"
            in Drill(server, tmp_path, holdfast_snapshot_file=snapshot).report("failed")["reason"]
        )
    server.keys.unlink()
    assert (
        "cannot be reached" in Drill(server, tmp_path, holdfast_snapshot_file=snapshot).report("archive_only")["reason"]
    )
    snapshot.write_bytes(snapshot.read_bytes()[:-20])
    Drill(server, tmp_path, holdfast_snapshot_file=snapshot).report("failed")


@pytest.mark.parametrize("program", PRODUCTS)
def test_a_snapshot_with_the_seal_awskms_is_restored(tmp_path: pathlib.Path, program: str) -> None:
    with kms_seal() as seal, contextlib.ExitStack() as stack:
        if program == LIVE and not IS_VAULT and b"TrentService" not in pathlib.Path(LIVE).read_bytes():
            pytest.skip("this OpenBao was built without the seal awskms")
        server = stack.enter_context(SingleServer(program, tmp_path / "server", {"awskms": seal}))
        fill(server)
        assert (
            Drill(server, tmp_path, holdfast_snapshot_file=save(server, tmp_path / "a.snap")).report()["counts"][
                "secrets"
            ]
            == SECRETS
        )


@pytest.mark.promise("a refused drill fails")
@any_product
def test_a_snapshot_that_is_too_large_is_not_even_downloaded(
    server: SingleServer, tmp_path: pathlib.Path, schedule: dict
) -> None:
    os.truncate(store(server, tmp_path, schedule), 1 << 40)
    assert (
        "MiB of memory, and only"
        in Drill(server, tmp_path, holdfast_snapshot_schedule=schedule).report("refused")["reason"]
    )


@gate
@any_product
def test_a_cluster_that_allows_no_drill_fails_it_except_in_a_workflow(
    server: SingleServer, tmp_path: pathlib.Path
) -> None:
    for given, status in (({}, 2), ({"holdfast_result_snapshot": "/saved.dump"}, 0)):
        drill = Drill(server, tmp_path, holdfast_storage="postgresql", **given)
        assert drill.process.wait() == status, drill.output
        assert "No drill is possible, because the data is in PostgreSQL" in drill.output


@gate
@any_product
@pytest.mark.parametrize(
    ("argument", "status", "said"),
    [
        ("--check", 0, "no snapshot is restored in check mode"),
        ("-eholdfast_drill_host=n9", 2, "must be one of the cluster's hosts in this run: n1"),
        ("-eholdfast_drill_from=../x", 2, "must be a time, a cluster ID or the name of a stored snapshot"),
        ("-eholdfast_restore_from=1a2b3c4d", 2, "set holdfast_drill_from"),
    ],
)
def test_check_mode_and_bad_variables_restore_nothing(
    server: SingleServer, tmp_path: pathlib.Path, argument: str, status: int, said: str
) -> None:
    drill = Drill(server, tmp_path, argument)
    assert drill.process.wait() == status, drill.output
    assert said in drill.output


# A step lasts for as long as its process is there. Each victim is identified by a word in its command line.
STEPS = {"download": "hanging-rclone", "restore": "-config=server.json"}
KILLS = [
    ("download", "main(program)", False),
    *(pytest.param("download", victim, False, marks=gate) for victim in ("playbook", "worker", "hanging-rclone")),
    *(pytest.param("restore", victim, True, marks=gate) for victim in ("playbook", "worker", "offer(source")),
    *(
        pytest.param("restore", victim, False, marks=gate)
        for victim in ("playbook", "worker", "main(program)", "bwrap", "import main; main()", "-config=")
    ),
]


@any_product
@pytest.mark.parametrize(("step", "victim", "become"), KILLS)
def test_nothing_is_left_after_a_kill(
    server: SingleServer, tmp_path: pathlib.Path, schedule: dict, step: str, victim: str, become: bool
) -> None:
    store(server, tmp_path, schedule)
    if step == "download":
        (tmp_path / "bin").mkdir()
        hang = f'{shutil.which("rclone")} "$@"; exec -a hanging-rclone sleep 600'
        (tmp_path / "bin" / "rclone").write_text(
            f'#!/bin/bash\n[[ $* == cat*.snap ]] || exec {shutil.which("rclone")} "$@"\n{hang}\n'
        )
        (tmp_path / "bin" / "rclone").chmod(0o755)
    variables: dict[str, t.Any] = {"holdfast_snapshot_schedule": schedule}
    if become:
        sudo = tmp_path / "sudo"  # It changes no account.
        sudo.write_text('#!/bin/sh\nwhile [ "$1" != -u ]; do shift; done\nshift 2\n"$@"\n')
        sudo.chmod(0o755)
        variables.update(holdfast_node_become=True, ansible_become_exe=str(sudo), ansible_become_user="another")
        variables.update(ansible_pipelining=True, ansible_local_become_success_timeout=120)
    drill, found = Drill(server, tmp_path, **variables), {}

    def step_has_begun() -> list[int]:
        found.clear()
        found.update(descendants(drill.process.pid))
        assert drill.process.poll() is None, drill.output
        return [
            pid for pid, command in found.items() if STEPS[step] in command and os.kill(pid, signal.SIGSTOP) is None
        ]

    try:
        until(step_has_begun)  # The stopped process keeps the drill from ending by itself.
        secrets = [*server.shares(), *schedule["environment"].values()]
        files = [
            path for path in tmp_path.rglob("*") if path.is_file() and path.name not in ("hosts.json", "settings.json")
        ]
        visible = " ".join([*found.values(), *(path.read_text(errors="replace") for path in files)])
        assert [secret for secret in secrets if secret in visible] == []
        named = {
            "playbook": drill.process.pid,
            "worker": next(pid for pid in found if "ansible-playbook" in found[pid]),
        }
        os.kill(
            named.get(victim)
            or next(pid for pid in (found if victim == "bwrap" else reversed(found)) if victim in found[pid]),
            9,
        )
        assert drill.process.wait(100)
        until(lambda: not any(map(is_running, found)))
        # A killed ansible-core 2.22 leaves its own socket, in a directory pymp-*.
        assert not [path for path in drill.scratch.rglob("*") if not path.is_socket() and not path.match("pymp-*")]
    finally:
        for pid in filter(is_running, found):
            os.kill(pid, signal.SIGKILL)
        drill.process.kill()


@gate
@pytest.mark.parametrize("program", PRODUCTS[:1] if IS_VAULT else PRODUCTS)  # The database test checks Vault's log.
def test_the_copy_writes_to_no_audit_device(program: str, tmp_path: pathlib.Path) -> None:
    log = tmp_path / "audit" / "requests.log"
    log.parent.mkdir()
    device = {"type": "file", "path": "main", "options": {"file_path": str(log)}}
    with SingleServer(program, tmp_path / "server", settings={"audit": [device]}) as server:
        fill(server)
        snapshot = save(server, tmp_path / "a.snap")
    before = log.read_bytes()
    assert b"team/two" in before
    Drill(server, tmp_path, holdfast_snapshot_file=snapshot).report()
    assert log.read_bytes() == before


def enable_audit(server: SingleServer, kind: str, **options: str) -> None:
    if server.program.endswith("vault"):
        server.request("PUT", "sys/audit/main", {"type": kind, "options": options}).raise_for_status()


@gate
@pytest.mark.live
@pytest.mark.skipif(not IS_VAULT, reason="only Vault keeps its audit devices in the snapshot")
def test_a_socket_as_the_only_audit_device_is_named(tmp_path: pathlib.Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener, SingleServer(LIVE, tmp_path / "server") as server:
        enable_audit(server, "socket", address=f"127.0.0.1:{listener.getsockname()[1]}")
        snapshot = save(server, tmp_path / "a.snap")
    assert (
        "none of its audit devices works"
        in Drill(server, tmp_path, holdfast_snapshot_file=snapshot).report("refused")["reason"]
    )


@gate
@pytest.mark.live
@pytest.mark.skipif(not LIVE or IS_VAULT, reason="only OpenBao has namespaces")
def test_the_secrets_of_namespaces_are_read(tmp_path: pathlib.Path) -> None:
    with SingleServer(LIVE, tmp_path / "server") as server:
        for path, body in (
            ("sys/namespaces/a", {}),
            ("a/sys/namespaces/b", {}),
            ("a/b/sys/mounts/kv", {"type": "kv"}),
            ("a/b/kv/x", {"v": 1}),
        ):
            server.request("POST", path, body).raise_for_status()
        snapshot = save(server, tmp_path / "a.snap")
    assert Drill(server, tmp_path, holdfast_snapshot_file=snapshot).report()["counts"]["secrets"] == 1


@pytest.fixture
def postgres() -> t.Iterator[Postgres]:
    if programs() is None:
        pytest.skip(Postgres.missing)
    with contextlib.closing(Postgres()) as found:
        yield found


@pytest.mark.live
@needs_live
def test_a_database_keeps_users_whose_leases_have_expired_in_the_snapshot(
    postgres: Postgres, tmp_path: pathlib.Path
) -> None:
    """The real server is stopped before the leases end.

    It removes the users once it is back, so the copy would have done so too.

    The seal gives the sandbox a relay, which must not help the copy to reach the database.
    """

    def users() -> int:
        with psycopg.connect(postgres.url()) as connection:
            return len(connection.execute("SELECT 1 FROM pg_roles WHERE rolname LIKE 'v-%'").fetchall())

    lease, log = 10, tmp_path / "audit.log"
    with (
        transit_seal(LIVE, tmp_path / "service") as seal,
        SingleServer(LIVE, tmp_path / "server", {"transit": seal}) as server,
    ):
        enable_audit(server, "file", file_path=str(log))
        fill(server)
        server.request("POST", "sys/mounts/database", {"type": "database"}).raise_for_status()
        hosts = {"tcp": "host=127.0.0.1 sslmode=require", "socket": f"host={postgres.folder}"}
        for name, host in hosts.items():
            url = f"{host} port={postgres.port} user=holdfast password={PASSWORD} dbname=postgres"
            settings = {"plugin_name": "postgresql-database-plugin", "connection_url": url, "allowed_roles": "*"}
            server.request("POST", f"database/config/{name}", settings).raise_for_status()
            role = {"db_name": name, "creation_statements": 'CREATE ROLE "{{name}}"', "default_ttl": lease}
            server.request("POST", f"database/roles/{name}", role).raise_for_status()
        for name in hosts:
            server.request("GET", f"database/creds/{name}").raise_for_status()
        expiry, snapshot = time.monotonic() + lease, save(server, tmp_path / "a.snap")
        server.process.send_signal(signal.SIGSTOP)
        audit = log.read_bytes() if IS_VAULT else b""
        time.sleep(max(0.0, expiry - time.monotonic() - 5))  # The playbook waits at least 5 s for the stopped server.
        assert Drill(server, tmp_path, holdfast_snapshot_file=snapshot).report()["counts"]["secrets"] == SECRETS
        assert users() == len(hosts)
        assert not IS_VAULT or log.read_bytes() == audit
        server.process.send_signal(signal.SIGCONT)
        until(lambda: not users())


@gate
@pytest.mark.parametrize(
    ("name", "reason"), [("core/keyring", "failed on it"), ("logical/", "these secrets differ: one/a, ")]
)
def test_a_holdfast_that_cannot_read_the_data_fails(tmp_path: pathlib.Path, name: str, reason: str) -> None:
    archive = faulty_archive(tmp_path, f'"{name}', f'"other-{name}')
    # The shared server may hold the snapshot job's record too.
    with SingleServer(HOLDFAST, tmp_path / "server") as server:
        fill(server)
        given = {"holdfast_snapshot_file": save(server, tmp_path / "a.snap"), "holdfast_node_archive": archive}
        report = Drill(server, tmp_path, **given).report("failed")
    assert report["reason"].startswith("the snapshot is good, but the upgrade")
    assert reason in report["reason"]


@gate
@pytest.mark.live
@needs_live
def test_a_release_that_does_not_start_fails(tmp_path: pathlib.Path) -> None:
    program = pathlib.Path(LIVE).name
    release = tmp_path / f"{program}_9.9.9_linux_amd64.zip"
    with zipfile.ZipFile(release, "w") as packed:
        packed.writestr(
            program,
            pathlib.Path("/bin/false").read_bytes() + b"github.com/hashicorp/vault github.com/openbao/openbao 9.9.9",
        )
    with SingleServer(LIVE, tmp_path / "server") as server:
        snapshot = save(server, tmp_path / "a.snap")
    reason = Drill(server, tmp_path, holdfast_snapshot_file=snapshot, holdfast_release=release).report("failed")[
        "reason"
    ]
    assert f"the upgrade to {release.name} failed on it: the server ended with status 1" in reason


@gate
@pytest.mark.skipif(
    not (shutil.which("micromamba") or shutil.which("conda")),
    reason="there is no micromamba or conda to install Vault with",
)
def test_an_upgrade_of_vault_is_rehearsed(tmp_path: pathlib.Path) -> None:
    with SingleServer(live_server.installed(live_server.OLDER), tmp_path / "server") as server:
        fill(server)
        snapshot = save(server, tmp_path / "a.snap")
    release = live_server.release(LIVE if IS_VAULT else live_server.installed(live_server.VERSION), tmp_path)
    report = Drill(server, tmp_path, holdfast_snapshot_file=snapshot, holdfast_release=release).report()
    release.unlink()
    assert (report["version"], report["upgrade"]["version"]) == (live_server.OLDER, live_server.VERSION)
    assert "mount agent-registry/" in report["upgrade"]["added"]


@gate
def test_a_local_cluster_rehearses_its_upgrade_on_a_standby(tmp_path: pathlib.Path) -> None:
    cluster = LocalCluster(tmp_path / "state")
    try:
        cluster.play("build")
        assert "Save a snapshot with the playbook snapshot" in cluster.play("drill", fails=True).output
        cluster.play("snapshot")
        said = cluster.play("drill").output
        assert "with holdfast " in said
        assert f"The drill on {cluster.leader()}" not in said
        assert "upgrade: " not in said
        cluster.archive, installed = (
            next_format_archive(tmp_path),
            sorted((cluster.state / "cluster" / "opt").iterdir()),
        )
        said = cluster.play("drill", "-e", "holdfast_drill_host=n3").output
        assert "The drill on n3 passed" in said
        assert "reads the same secrets" in said
        assert sorted((cluster.state / "cluster" / "opt").iterdir()) == installed
    finally:
        cluster.clean()
