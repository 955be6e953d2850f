# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the playbook migrate, and of restoring another product's snapshot, as in docs/operate/migrate.md."""

from __future__ import annotations

import contextlib
import functools
import os
import pathlib
import re
import shutil
import typing as t

import psycopg
import pytest
from framework import experiments, used_engines, used_vault
from framework.busy_clients import BusyClients
from framework.drills import needs_bwrap
from framework.migrations import BACK, BUILD, CHECK, MOVE, VALUE, Pair, Side
from framework.products import OPENBAO_VERSION
from framework.single_server import Api, transit_seal

from tools import live_server
from tools.local_database import PASSWORD, Postgres, programs

Clusters = t.Callable[..., Pair]
ONE_KEY = {"holdfast_secret_shares": 1, "holdfast_secret_threshold": 1}


def program(product: str) -> str:
    """Return a product's binary, or "" for holdfast.

    `live` is that of BAO_BIN, and VAULT_BIN may name a Vault beside an OpenBao.
    """
    given = os.environ.get("BAO_BIN", "")
    if product == "holdfast":
        return ""
    if given and product in ("live", pathlib.Path(given).name):
        return given
    return (product == "vault" and (os.environ.get("VAULT_BIN") or live_server.vault())) or pytest.skip(
        f"BAO_BIN names no {product}"
    )


def api(side: Side) -> Api:
    session = side.local.session()
    return Api(side.local.url("n1"), session.headers["X-Vault-Token"], pathlib.Path(session.verify))


@pytest.fixture
def clusters(tmp_path: pathlib.Path, archive: str) -> t.Iterator[Clusters]:
    """Provide a function that describes two clusters. Their servers are stopped afterwards."""
    sides: list[Side] = []

    def describe(old: str, new: str, servers: int = 1, **of_old: t.Any) -> Pair:
        sides.append(Side(tmp_path, "old", program(old), servers, archive, **of_old))
        sides.append(Side(tmp_path, "holdfast", program(new), servers, archive))
        return Pair(tmp_path, *sides)

    yield describe
    for side in sides:
        side.stop()


@pytest.mark.gate
@pytest.mark.live
def test_the_page_moves_a_cluster_to_holdfast_and_back(clusters: Clusters) -> None:
    pair = clusters("live", "holdfast", holdfast_node_tls_min_version="tls12")
    pair.build()
    assert "The old cluster admits TLS 1.2" in pair.run(*CHECK, fails=True)
    pair.new.variables["holdfast_node_tls_min_version"] = "tls13"
    (pair.place / "hosts.yml").unlink()
    said = pair.run(*CHECK)
    assert "moves: " in said
    assert "equal in a copy that holdfast has opened" in said or not shutil.which("bwrap")
    assert not (pair.new.home / "migration").exists()
    said = pair.run(*MOVE, "-vvv")
    assert "equal in both clusters" in said
    assert "unseal keys: proven" in said
    pair.assert_serving(pair.new)
    assert "out of service" in pair.run(*BUILD, "-e", "holdfast_group=old", fails=True)
    pair.run(*BACK)
    pair.assert_serving(pair.old)


@pytest.mark.live
@pytest.mark.gate
@pytest.mark.parametrize(("old", "new"), [("live", "holdfast"), ("holdfast", "live")])
def test_pki_ssh_and_transit_move(clusters: Clusters, old: str, new: str) -> None:
    pair = clusters(old, new, **ONE_KEY)
    pair.build()
    checks = [fill(api(pair.old)) for fill in used_engines.ALL]
    said = pair.run(
        *MOVE, "-e", "holdfast_leave_behind=unused-ssh/," + ("crl-renewal" if old == "holdfast" else "rsa-padding")
    )
    assert "equal in a copy that" in said or not shutil.which("bwrap")
    assert re.search(r"equal in both clusters.*revocation", said)
    assert "unused-ssh/" not in pair.new.call("GET", "sys/mounts")["data"]
    for check in checks:
        check(api(pair.new))


@pytest.mark.gate
def test_a_move_to_servers_that_need_a_restart(clusters: Clusters) -> None:
    pair = clusters("holdfast", "vault", servers=3, **ONE_KEY)
    pair.build()
    pair.run(*MOVE)
    pair.assert_serving(pair.new)
    assert pair.new.local.shares_file.read_text() == pair.old.local.shares_file.read_text()
    assert "out of service" in pair.run("holdfast.raft.unseal", "-e", "holdfast_group=old", fails=True)


@pytest.mark.live
@pytest.mark.gate
@needs_bwrap
def test_a_move_with_a_transit_seal_is_tried_on_a_copy(clusters: Clusters, tmp_path: pathlib.Path) -> None:
    with transit_seal(program("bao"), tmp_path / "service") as seal:
        pair = clusters("vault", "bao", holdfast_seal={"transit": seal})
        pair.new.variables["holdfast_seal"] = {"transit": seal}
        pair.build()
        assert "equal in a copy that OpenBao has opened" in pair.run(*MOVE)
        pair.assert_serving(pair.new)


@pytest.mark.live
@pytest.mark.gate
def test_the_traps_of_vault_to_openbao_are_refused(clusters: Clusters, tmp_path: pathlib.Path) -> None:
    (tmp_path / "plugins").mkdir(0o700)
    (tmp_path / "plugins" / "own").touch(0o700)
    pair = clusters("vault", "bao", holdfast_node_settings={"plugin_directory": str(tmp_path / "plugins")})
    pair.build()
    pair.old.call("POST", "sys/plugins/catalog/secret/own-plugin", command="own", sha256="0" * 64)
    pair.old.call(
        "POST",
        "sys/policies/acl/listener",
        policy='path "a" {\ncapabilities = ["read"]\nsubscribe_event_types = ["*"]\n}',
    )
    pair.old.call("POST", "sys/mounts/consul", type="consul")
    said = pair.run(*CHECK, fails=True)
    assert [name for name in ("own-plugin", "listener", "holdfast_leave_behind=") if name not in said] == []
    pair.old.call("DELETE", "sys/plugins/catalog/secret/own-plugin")
    pair.old.call("DELETE", "sys/policies/acl/listener")
    pair.run(*MOVE, "-e", "holdfast_leave_behind=consul/")
    pair.assert_serving(pair.new)
    assert "consul/" not in pair.new.call("GET", "sys/mounts")["data"]


@pytest.mark.live
@pytest.mark.gate
@pytest.mark.parametrize(("old", "new", "servers"), [("vault", "bao", 3), ("live", "holdfast", 1)])
def test_a_cluster_moves_while_clients_log_in_and_read(clusters: Clusters, old: str, new: str, servers: int) -> None:
    pair = clusters(old, new, servers, **ONE_KEY)
    pair.build()
    with BusyClients(pair.old) as clients:
        said = pair.run(*MOVE, fails=True)
        assert "holdfast_leave_behind=new-logins" in said
        assert "must pause: the clients of auth/pods/role/once," in said
        assert clients.failures == 0
        early_token = clients.tokens[-1]
        said = pair.run(*MOVE, "-e", "holdfast_leave_behind=new-logins")
    assert re.search(r"not compared \(.*new-logins: \d", said)
    assert not pair.old.serves()
    assert clients.read(pair.new, early_token) == VALUE
    assert clients.read(pair.new, clients.log_in_as_job(pair.new)) == VALUE


def findings(said: str) -> set[str]:
    return set(re.findall(r"differs: (\S+) \(", said))


@pytest.mark.live
@pytest.mark.gate
def test_a_move_to_openbao_keeps_a_behaviour_or_asks(clusters: Clusters, tmp_path: pathlib.Path) -> None:
    def with_certificate(side: Side, path: str, **body: object) -> t.Any:
        with side.local.session() as session:
            return session.post(f"{api(side).url}/v1/{path}", json=body, cert=str(tmp_path / "client.pem"))

    pair = clusters("vault", "bao", **ONE_KEY)
    pair.build()
    old = api(pair.old)
    old.call("sys/mounts/pki", type="pki")
    ca = old.call("pki/root/generate/internal", common_name="ca", key_type="ec", ttl="700h")["data"]["certificate"]
    settings = {"allow_any_name": True, "ttl": "1h", "not_before_duration": "5s", "policy_identifiers": "1.2.3"}
    for key_type in ("ec", "rsa", "ed25519", "any"):
        old.call(f"pki/roles/{key_type}", key_type=key_type, **settings)
    issued = old.call("pki/issue/ec", common_name="client")["data"]
    (tmp_path / "client.pem").write_text(f"{issued['certificate']}\n{issued['private_key']}\n")
    old.call("sys/auth/cert", type="cert")
    old.call("auth/cert/certs/c", certificate=ca)
    token = with_certificate(pair.old, "auth/cert/login").json()["auth"]["client_token"]
    assert with_certificate(pair.old, "auth/token/renew", token=token).ok
    old.call("sys/policies/acl/helpdesk", policy=experiments.rule("auth/*", 'denied_parameters = {policies = ["a"]}'))

    expected = {"cert-renewal", "parameter-values"}
    if OPENBAO_VERSION >= (2, 7, 4):
        expected.add("parameter-forms")
    assert findings(pair.run(*CHECK, fails=True)) == expected
    assert "must log in again" in pair.run(*MOVE, "-e", f"holdfast_leave_behind={','.join(expected)}")
    assert experiments.works(api(pair.new), "pki/issue/ec", common_name="a")
    assert not experiments.is_backdated(api(pair.new), "issue/ec")
    assert not with_certificate(pair.new, "auth/token/renew", token=token).ok
    assert with_certificate(pair.new, "auth/cert/login").ok


@pytest.mark.live
@pytest.mark.gate
@pytest.mark.parametrize(("old", "new", "servers"), [("bao", "holdfast", 1), ("vault", "bao", 3)])
def test_a_killed_run_goes_on(clusters: Clusters, old: str, new: str, servers: int) -> None:
    pair = clusters(old, new, servers, **ONE_KEY)
    pair.build()
    pair.kill("Stop servers", *MOVE)
    pair.old.call("POST", "app/data/late", data={"v": "late"})
    for at in (
        "Fill the new cluster",
        "Prove the move",
        "Compare the two clusters",
        *(["Start the server"] * (servers > 1)),
        "End the migration",
    ):
        pair.kill(at, *MOVE)
    pair.run(*MOVE)
    pair.assert_serving(pair.new)
    assert pair.new.local.members() == dict.fromkeys(pair.new.hosts, True)
    assert pair.new.call("GET", "app/data/late")["data"]["data"] == {"v": "late"}
    for at in ("Choose the cluster that serves", "End the migration"):
        pair.kill(at, *BACK)
    pair.run(*BACK)
    pair.assert_serving(pair.old)


@pytest.mark.live
@pytest.mark.gate
@needs_bwrap
def test_a_used_vault_moves_only_with_consent(
    clusters: Clusters, monkeypatch: pytest.MonkeyPatch, tmp_path: pathlib.Path
) -> None:
    if programs() is None:
        pytest.skip(Postgres.missing)
    pair = clusters("vault", "bao", **ONE_KEY)
    pair.build()
    write, pid = functools.partial(pair.old.call, "POST"), pair.old.local.pid("old1")
    with contextlib.closing(Postgres()) as postgres, used_vault.key_set() as url:
        with psycopg.connect(postgres.url()) as connection:
            connection.execute("CREATE ROLE weekly LOGIN; CREATE ROLE daily LOGIN")
        used_vault.fill(write)
        used_vault.add_what_openbao_lacks(write, url)
        address = (
            f"host=127.0.0.1 sslmode=require port={postgres.port} user=holdfast password={PASSWORD} dbname=postgres"
        )
        write(
            "database/config/real", plugin_name="postgresql-database-plugin", connection_url=address, allowed_roles="*"
        )
        write("database/static-roles/weekly", db_name="real", username="weekly", rotation_schedule="0 3 * * SAT")
        write("database/static-roles/daily", db_name="real", username="daily", rotation_period="24h")
        schedule = {"database/static-roles/weekly:rotation_schedule"}
        others = used_vault.DECLARED | used_vault.ONLY_IN_A_COPY | {used_vault.NEEDS_A_DATABASE}

        with monkeypatch.context() as limited:  # A host that allows no sandbox.
            (tmp_path / "bwrap").write_text(
                "#!/bin/sh\necho 'bwrap: No permissions to create new namespace' >&2; exit 1\n"
            )
            (tmp_path / "bwrap").chmod(0o755)
            limited.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
            said = pair.run(*CHECK, fails=True)
        assert (findings(said), "which is weaker" in said) == (used_vault.DECLARED | schedule, True)

        accepted = ("-e", f"holdfast_leave_behind={','.join(others)}")
        said = pair.run(*MOVE, *accepted, fails=True)
        assert (findings(said), "agent-registry" in said) == (others | schedule, False)
        assert "would lose or change database/static-roles/weekly:rotation_schedule. Name" in said
        assert pair.old.local.pid("old1") == pid

        pair.old.call("DELETE", "database/static-roles/weekly")
        job = {"policies": ["holdfast-snapshot"], "no_default_policy": True}
        write(
            "sys/policies/acl/holdfast-snapshot", policy='path "sys/storage/raft/snapshot" { capabilities = ["read"] }'
        )
        accessors = [
            write("auth/token/create-orphan", **job, display_name=f"snapshot-{host}")["auth"]["accessor"]
            for host in ("old1", "b")
        ]
        pair.run(*MOVE, *accepted)
        assert [
            accessor in pair.new.call("LIST", "auth/token/accessors")["data"]["keys"] for accessor in accessors
        ] == [False, True]
        pair.new.call("POST", "database/rotate-role/daily")
        assert "has changed the passwords of database/static-roles/daily, so" in pair.run(*BACK)
        write("database/rotate-role/daily")


@pytest.mark.live
@pytest.mark.parametrize(
    ("old", "new"),
    [
        pytest.param("holdfast", "live", marks=pytest.mark.promise("a failed move goes back")),
        pytest.param("bao", "holdfast", marks=pytest.mark.gate),
        pytest.param("vault", "bao", marks=pytest.mark.gate),
    ],
)
def test_a_difference_puts_the_old_cluster_back(clusters: Clusters, old: str, new: str) -> None:
    pair = clusters(old, new, **ONE_KEY)
    pair.build()
    if old != "holdfast":  # The products make no difference before the restore, and CI has the same case with fakes.
        pair.kill("Fill the new cluster", *MOVE)
        assert "is still empty" in pair.run(*BACK)
    pair.kill("Compare the two clusters", *MOVE)
    pair.new.call("POST", "app/data/a", data={"v": "changed"})
    said = pair.run(*MOVE, fails=True)
    assert "The migration failed" in said
    assert "app/" in said
    pair.assert_serving(pair.old)
    assert "out of service" in pair.run(*BUILD, fails=True)
    pair.run("holdfast.raft.clean", "-e", "holdfast_clean=production")
    assert [name for name in ("migration", "out-of-service") if (pair.new.home / name).exists()] == []


@pytest.mark.live
@pytest.mark.gate
def test_a_static_seal_moves_with_its_key(clusters: Clusters) -> None:
    pair = clusters("bao", "holdfast", holdfast_seal={"static": {}})
    pair.new.variables["holdfast_seal"] = {"static": {}}
    pair.build()
    assert "does not have the old one's seal key" in pair.run(*CHECK, fails=True)
    pair.run("holdfast.raft.clean", "-e", "holdfast_clean=production")
    (pair.new.home / "secrets").mkdir(parents=True)
    shutil.copy(pair.old.home / "secrets" / "seal.key", pair.new.home / "secrets")
    pair.run(*BUILD)
    said = pair.run(*MOVE)
    assert "recovery keys: proven" in said
    assert "seal key: proven" in said
    pair.assert_serving(pair.new)


@pytest.mark.live
@pytest.mark.gate
def test_restore_converts_only_with_consent(clusters: Clusters) -> None:
    pair = clusters("live", "holdfast")
    pair.build()
    pair.old.call("POST", "sys/mounts/transit", type="transit")
    pair.old.call("POST", "transit/keys/tenants", derived=True)
    file = ("-e", "holdfast_snapshot_file=old.snap")
    pair.run("holdfast.raft.snapshot", "-e", "holdfast_group=old", *file)
    restore = ("holdfast.raft.restore", *file, "-e", f"holdfast_restore_shares_file={pair.old.local.shares_file}")
    said = pair.run(*restore, fails=True)
    assert "holdfast_convert=true" in said
    assert "left behind: transit/" in said
    said = pair.run(*restore, "-e", "holdfast_convert=true", fails=True)
    assert re.search(r"holdfast_leave_behind=transit/\)", said)
    assert "--leave-behind" not in said
    assert not pair.new.serves()
    assert "unseal keys: proven" in pair.run(*restore, "-e", "holdfast_leave_behind=transit/")
    assert pair.new.call("GET", "app/data/a")["data"]["data"] == {"v": VALUE}
    assert "is not empty" in pair.run(*CHECK, fails=True)
