# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that age one cluster through the rows of docs/operate/expiry.md, and follow the printed advice.

They run in this order, and each leaves a working cluster. Any of them can also run alone.
"""

from __future__ import annotations

import pathlib
import re
import typing as t

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from framework import ROOT
from framework.ageing import CLIENT, AgeingCluster, backdated, days_left, expire_token, in_days
from framework.broken_clusters import HOSTS, Operator
from framework.intermediates import Issued
from framework.manual import blocks
from framework.products import PRODUCTS
from framework.single_server import HOLDFAST, Api, shares_in, transit_seal
from framework.waiting import until

from ansible_collections.holdfast.raft.tests.unit.plugins.http_stub import HttpStub
from tools.live_server import release
from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate

CLUSTER_CA = "sys/storage/raft/tls"


@pytest.fixture(scope="module", params=PRODUCTS)
def shared_cluster(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory, archive: str
) -> t.Iterator[AgeingCluster]:
    program = request.param
    directory = tmp_path_factory.mktemp("expiry")
    cluster = LocalCluster(directory, archive if program == HOLDFAST else str(release(program, directory)))
    try:
        ageing = AgeingCluster(cluster, program)
        ageing.check_serves()
        yield ageing
    finally:
        cluster.stop_all()


@pytest.fixture
def aged(shared_cluster: AgeingCluster) -> t.Iterator[AgeingCluster]:
    """Provide the cluster. Afterwards, every server must serve, and `status` must know of no expiry."""
    yield shared_cluster
    shared_cluster.check_serves()
    report = shared_cluster.play("status")
    assert "is healthy, failure tolerance: 1" in report
    assert not re.search("expire[sd]|out of date", report)


def new_token(server: Api, policy: str, **lifetime: str) -> str:
    return server.call("auth/token/create-orphan", policies=[policy], **lifetime)["auth"]["client_token"]


def token_info(server: Api, token: str) -> dict[str, t.Any]:
    return server.call("auth/token/lookup", token=token)["data"]


def run_client(aged: AgeingCluster, command: str, token: str) -> str:
    """Run a `bao` command of the manual with the product's own program, in the cluster's directory."""
    settings = f"VAULT_ADDR={aged.active.url} VAULT_CACERT={aged.active.ca_cert} VAULT_TOKEN={token}"
    return aged.run(f"cd {aged.cluster.state} && {settings} {aged.program} {command.removeprefix('bao ')}")


def test_the_leader_replaces_an_expired_ca_of_the_cluster_port(aged: AgeingCluster) -> None:
    if aged.program != HOLDFAST:
        pytest.skip("Go ignores libfaketime")
    libraries = sorted(pathlib.Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"))
    if not libraries:
        pytest.skip("libfaketime is not installed")

    def expiry_years() -> list[int]:
        return [int(ca["not_after"][:4]) for ca in aged.active.read(CLUSTER_CA)["authorities"]]

    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("LD_PRELOAD", str(libraries[0]))
        patch.setenv("FAKETIME", "-12y")
        patch.setenv("FAKETIME_DONT_FAKE_MONOTONIC", "0")
        aged.reboot(*HOSTS)
    for server in aged.servers.values():
        for key in shares_in(aged.cluster.shares_file):
            server.call("sys/unseal", key=key)
    aged.active.call(CLUSTER_CA)
    until(lambda: max(expiry_years()) < in_days(0).year, expiry_years)

    aged.reboot(*HOSTS)
    aged.follow_failure("status")
    until(lambda: min(expiry_years()) >= in_days(3649).year, expiry_years)


def test_the_playbooks_token_is_announced_or_renewed(aged: AgeingCluster, tmp_path: pathlib.Path) -> None:
    token_file = tmp_path / "token"
    token_file.touch(0o600)
    with_token = ("-e", f"holdfast_token_file={token_file}")
    token_file.write_text(new_token(aged.active, "holdfast-status", ttl="144h"))
    assert "use a periodic token" in aged.play("status", *with_token)

    token = new_token(aged.active, "holdfast-status", period="120s")
    token_file.write_text(token)
    first_expiry = token_info(aged.active, token)["expire_time"]
    until(lambda: token_info(aged.active, token)["ttl"] < 106)  # It is renewed after a tenth of its period.
    assert "the token of this run expires" not in aged.play("status", *with_token)
    assert token_info(aged.active, token)["expire_time"] > first_expiry

    expire_token(aged.active, token)
    advice = re.search(r"token with the policy ([\w-]+)", aged.play("status", *with_token, fails=True))
    assert advice
    token_file.write_text(new_token(aged.active, advice[1], period="768h"))
    assert "is healthy" in aged.play("status", *with_token)


def test_the_metrics_token_is_renewed_and_replaced_by_hand(aged: AgeingCluster) -> None:
    (creation,) = re.findall(r"(?m)^bao token create .*", blocks("monitoring", "console")[0])

    def create() -> str:
        run_client(aged, creation, aged.active.token)
        return (aged.cluster.state / "holdfast.token").read_text().strip()

    def scrape(token: str) -> set[int]:
        clients = aged.clients_with(token).values()
        return {client.request("GET", "sys/metrics?format=prometheus").status_code for client in clients}

    token = create()
    first_info = token_info(aged.active, token)
    until(lambda: token_info(aged.active, token)["ttl"] < first_info["ttl"] - 1)
    run_client(aged, "bao token renew", token)
    assert token_info(aged.active, token)["expire_time"] > first_info["expire_time"]
    assert scrape(token) == {200}
    expire_token(aged.active, token)
    assert scrape(token) == {403}
    assert scrape(create()) == {200}


def test_an_issuer_of_a_pki_mount_is_replaced(aged: AgeingCluster) -> None:
    leader = aged.active
    leader.call("sys/mounts/pki", type="pki", config={"max_lease_ttl": "87600h"})
    leader.call("pki/roles/web", allow_any_name=True, key_type="ec", ttl="1h")
    root = leader.call("pki/root/generate/exported", common_name="Old", key_type="ec", ttl="87600h")["data"]
    issuer = root["issuer_id"]
    for days, verb in ((20, "expires"), (-1, "expired")):
        leader.call(f"pki/issuer/{issuer}", "DELETE")
        certificate = backdated(root["certificate"], root["private_key"], days)
        (issuer,) = leader.call("pki/issuers/import/cert", pem_bundle=certificate)["data"]["imported_issuers"]
        leader.call("pki/config/issuers", default=issuer)
        advice = re.search(rf"the CA (pki/\S+) {verb} .*\n.*name it in (\S+)\.", aged.play("status"))
        assert advice
    assert not leader.request("POST", "pki/issue/web", {"common_name": "web"}).ok

    successor = leader.call("pki/root/generate/internal", common_name="New", key_type="ec", ttl="87600h")["data"]
    leader.call(advice[2], default=successor["issuer_id"])
    leader.call(advice[1], "DELETE")
    for server in aged.servers.values():
        assert server.call("pki/issue/web", common_name="web")["data"]["issuing_ca"] == successor["certificate"]


def test_the_crl_of_a_pki_mount_is_renewed(aged: AgeingCluster) -> None:
    def next_update(server: Api) -> t.Any:
        return x509.load_der_x509_crl(server.request("GET", "lists/crl").content).next_update_utc

    leader = aged.active
    leader.call("sys/mounts/lists", type="pki")
    leader.call("lists/config/crl", expiry="2s", auto_rebuild=False)
    leader.call("lists/root/generate/internal", common_name="Lists", key_type="ec", ttl="700h")
    first_expiry = next_update(leader)
    until(lambda: in_days(0) > first_expiry)
    if aged.program == HOLDFAST:
        until(lambda: all(next_update(server) > first_expiry for server in aged.servers.values()))
        leader.call("lists/config/crl", expiry="72h")
    else:
        leader.call("lists/config/crl", expiry="72h")
        advice = re.search(r"Read (\S+) to renew it, and set auto_rebuild in ([\w/]+)", aged.play("status"))
        assert advice
        leader.read(advice[1])
        leader.call(advice[2], auto_rebuild=True)
    until(lambda: all(next_update(server) > in_days(2) for server in aged.servers.values()))


def test_an_outdated_login_crl_is_downloaded_again(aged: AgeingCluster) -> None:
    ca = Issued("Clients")

    def crl(days: int, revoked_serial: int) -> bytes:
        revoked = x509.RevokedCertificateBuilder(revoked_serial, in_days(-8)).build()
        builder = x509.CertificateRevocationListBuilder(ca.name, in_days(days - 7), in_days(days))
        signed = builder.add_revoked_certificate(revoked).sign(ca.key, hashes.SHA256())
        return signed.public_bytes(serialization.Encoding.DER)

    published = [crl(-1, revoked_serial=1)]
    aged.active.call("sys/auth/cert", type="cert")
    with HttpStub(lambda _request: (200, published[-1], {})) as publisher:
        aged.active.call("auth/cert/crls/own", url=publisher.url)
        advice = re.search(r"the CRL (\S+) has been out of date", aged.play("status"))
        assert advice
        published.append(crl(6, revoked_serial=2))
        aged.active.call(advice[1], url=publisher.url)
    for server in aged.servers.values():
        assert list(server.read(advice[1])["serials"]) == ["2"]


def test_the_weekly_run_renews_the_certificates_without_a_restart(aged: AgeingCluster) -> None:
    pids = [aged.cluster.pid(host) for host in HOSTS]
    aged.age((*HOSTS, CLIENT), days=13)
    assert "expires on" in aged.play("status", fails=True)
    aged.hand_out(f"{CLIENT}.pem", aged.play("renew_certificates"))
    assert [days_left(aged.presented(host)) for host in HOSTS] == [365] * 3
    assert days_left((aged.client_files / f"{CLIENT}.pem").read_text()) == 365
    assert [aged.cluster.pid(host) for host in HOSTS] == pids


@pytest.mark.parametrize(("playbook", "rebooted_hosts"), [("status", ()), ("unseal", HOSTS)], ids=["status", "unseal"])
def test_the_first_advice_replaces_expired_server_certificates(
    aged: AgeingCluster, playbook: str, rebooted_hosts: tuple[str, ...]
) -> None:
    aged.age(HOSTS, days=-2)
    aged.reboot(*rebooted_hosts)
    aged.check_locked_out()
    aged.follow_failure(playbook)


def test_the_end_of_the_ca_is_announced_in_time_for_a_rotation(aged: AgeingCluster) -> None:
    aged.age(("ca",), days=300)
    report = aged.follow(aged.play("status"))
    aged.check_serves()
    aged.hand_out("ca.pem", report)
    report = aged.follow(aged.play("status"))
    aged.hand_out(f"{CLIENT}.pem", report)
    aged.check_serves()
    aged.hand_out("ca.pem", aged.play("rotate_certificates", "-e", "holdfast_rotate=ca_finish"))


def test_the_weekly_run_renews_the_ca(aged: AgeingCluster) -> None:
    aged.age(("ca",), days=20)
    old_ca = x509.load_pem_x509_certificate(aged.cluster.ca_cert.read_bytes())
    report = aged.play("renew_certificates")
    aged.check_serves()  # The clients still have the old file.
    assert f"{old_ca.not_valid_after_utc:%Y-%m-%d}" in report
    aged.hand_out("ca.pem", report)
    assert days_left((aged.client_files / "ca.pem").read_text()) == 3650


@pytest.mark.parametrize(
    ("playbook", "names", "rebooted_hosts"),
    [("status", ("ca",), ()), ("build", ("ca", *HOSTS), ()), ("unseal", ("ca", *HOSTS), HOSTS)],
    ids=["status", "build", "unseal"],
)
def test_the_first_advice_replaces_an_expired_ca(
    aged: AgeingCluster, playbook: str, names: tuple[str, ...], rebooted_hosts: tuple[str, ...]
) -> None:
    aged.age(names, days=-2)
    aged.reboot(*rebooted_hosts)
    aged.check_locked_out()
    report = aged.play("build") if playbook == "build" else aged.follow_failure(playbook)
    aged.hand_out("ca.pem", report)


@pytest.fixture(scope="module")
def seal(shared_cluster: AgeingCluster) -> t.Iterator[dict[str, str]]:
    """Run a key service for as long as the cluster needs it."""
    with transit_seal(shared_cluster.program, shared_cluster.cluster.state / "key-service") as settings:
        yield settings


def test_the_token_of_a_transit_seal_is_renewed_and_replaced(aged: AgeingCluster, seal: dict[str, str]) -> None:
    service = Api(seal["address"], seal["token"])
    service.call("sys/policies/acl/unseal", policy='path "transit/+/unseal" { capabilities = ["update"] }')

    def use_new_token() -> str:
        token = new_token(service, "unseal", period="768h")
        aged.set_variables(holdfast_seal={"transit": {**seal, "token": token}})
        return token

    token = use_new_token()
    first_expiry = token_info(service, token)["expire_time"]
    aged.play("build")
    until(lambda: token_info(service, token)["expire_time"] > first_expiry)

    expire_token(service, token)
    aged.check_serves()
    report = aged.play("status", fails=True)
    assert "put new credentials into holdfast_seal" in report
    use_new_token()
    aged.follow(report)


def require_client_certificates(aged: AgeingCluster) -> None:
    environment = {"BAO_CLIENT_CERT": f"{aged.pki}/{CLIENT}.pem", "BAO_CLIENT_KEY": f"{aged.pki}/{CLIENT}.key"}
    aged.operator = Operator(lambda: aged.cluster.command("status"), aged.cluster.environment | environment, ROOT)
    aged.set_variables(
        holdfast_node_listener_settings={
            "tls_require_and_verify_client_cert": True,
            "tls_client_ca_file": f"{aged.root}/etc/{{{{ inventory_hostname }}}}/ca.pem",
        }
    )
    aged.play("build")


def test_the_first_advice_replaces_an_expired_client_certificate(aged: AgeingCluster) -> None:
    require_client_certificates(aged)
    aged.age((CLIENT,), days=-2)
    aged.check_locked_out()
    report = aged.follow_failure("status")
    aged.hand_out(f"{CLIENT}.pem", report)


def test_a_renewed_ca_for_client_certificates_asks_for_a_restart(aged: AgeingCluster) -> None:
    """OpenBao and Vault read `tls_client_ca_file` only when they start."""
    require_client_certificates(aged)
    aged.age(("ca",), days=20)
    report = aged.play("renew_certificates")
    aged.hand_out("ca.pem", report)
    if aged.program != HOLDFAST:
        assert "rolling_restart" in report
        aged.follow(report)


def expire_the_ca_for_client_certificates(aged: AgeingCluster) -> None:
    require_client_certificates(aged)
    aged.age(("ca",), days=-2)
    aged.reboot(*HOSTS)


def test_a_renewal_fails_while_the_servers_have_the_expired_ca_for_clients(aged: AgeingCluster) -> None:
    expire_the_ca_for_client_certificates(aged)
    aged.hand_out("ca.pem", aged.play("renew_certificates", fails=aged.program != HOLDFAST))
    aged.reboot(*HOSTS)
    aged.play("build")


def test_the_advice_of_status_replaces_an_expired_ca_for_clients(aged: AgeingCluster) -> None:
    expire_the_ca_for_client_certificates(aged)
    aged.hand_out("ca.pem", "".join(map(aged.run, aged.operator.status().commands)))


def test_own_certificates_are_announced_and_replaced(aged: AgeingCluster) -> None:
    directory = aged.pki / "own"
    directory.mkdir()
    former_ca = aged.cluster.ca_cert.read_text()

    def issue_files(root: Issued, also_trusted: str = "") -> tuple[Issued, Issued]:
        intermediate = Issued("Servers", root)
        server = Issued("server", intermediate, is_ca=False)
        (directory / "server.pem").write_text(server.pem + intermediate.pem)
        (directory / "server.key").write_text(server.key_pem)
        for place in (directory, aged.client_files):
            (place / "ca.pem").write_text(root.pem + also_trusted)
        return intermediate, server

    def expire(certificate: Issued, issuer: Issued, is_problem: bool) -> str:
        """Check the announcement of a certificate's end, and return what `status` prints afterwards."""
        pem = aged.age_copies(certificate.pem, issuer.key_pem, days=5)
        assert " expires " in aged.play("status", fails=is_problem)
        aged.age_copies(pem, issuer.key_pem, days=-2)
        aged.check_locked_out()
        return aged.play("status", fails=True)

    aged.age(HOSTS, days=100)  # No run replaces a certificate with an older one.
    root = Issued("Root")
    intermediate, server = issue_files(root, former_ca)
    aged.set_variables(
        holdfast_pki=False,
        holdfast_tls_cert=f"{directory}/server.pem",
        holdfast_tls_key=f"{directory}/server.key",
        holdfast_ca_cert=f"{directory}/ca.pem",
        holdfast_node_listener_settings={},
    )
    aged.play("build")

    advice = expire(server, intermediate, is_problem=True)
    intermediate, server = issue_files(root)
    aged.follow(advice)
    aged.check_serves()

    advice = expire(intermediate, root, is_problem=False)
    issue_files(root)
    aged.follow(advice)
    aged.check_serves()

    advice = expire(root, root, is_problem=False)
    issue_files(Issued("Next root"), also_trusted=(directory / "ca.pem").read_text())
    aged.follow(advice)
