# SPDX-License-Identifier: GPL-3.0-or-later
"""Ways to age a local cluster's certificates and tokens. Go ignores libfaketime, so the clocks stay as they are."""

from __future__ import annotations

import datetime
import json
import pathlib
import re
import shlex
import shutil
import ssl

import requests
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from framework.broken_clusters import HOSTS, Victim
from framework.oracle import Oracle
from framework.processes import FAST
from framework.single_server import Api, leader_of
from framework.waiting import until
from tools.local_cluster import LocalCluster

CLIENT = "client-app"


def in_days(days: float) -> datetime.datetime:
    return datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=days)


def backdated(pem: str, issuer_key: str, days_left: float) -> str:
    """Return a certificate as if it had been issued earlier, with the same key, names and lifetime."""
    original = x509.load_pem_x509_certificate(pem.encode())
    lifetime = original.not_valid_after_utc - original.not_valid_before_utc
    end = in_days(days_left)
    builder = x509.CertificateBuilder(
        original.issuer, original.subject, original.public_key(), original.serial_number, end - lifetime, end
    )
    for extension in original.extensions:
        builder = builder.add_extension(extension.value, extension.critical)
    certificate = builder.sign(serialization.load_pem_private_key(issuer_key.encode(), None), hashes.SHA256())
    return certificate.public_bytes(serialization.Encoding.PEM).decode()


def days_left(pem: str) -> int:
    end = x509.load_pem_x509_certificate(pem.encode()).not_valid_after_utc
    return round((end - in_days(0)) / datetime.timedelta(days=1))


def expire_token(leader: Api, token: str) -> None:
    """Let a token run out, by a renewal while the cluster grants only two seconds."""
    leader.call("sys/auth/token/tune", default_lease_ttl="2s", max_lease_ttl="2s")
    try:
        leader.call("auth/token/renew", token=token)
    finally:
        leader.call("sys/auth/token/tune", default_lease_ttl="768h", max_lease_ttl="768h")
    until(lambda: not leader.request("POST", "auth/token/lookup", {"token": token}).ok)


class Application(Api):
    """A client with its own copies of the CA and of a client certificate."""

    def __init__(self, url: str, token: str, directory: pathlib.Path) -> None:
        super().__init__(url, token, directory / "ca.pem")
        self._certificate = (str(directory / f"{CLIENT}.pem"), str(directory / f"{CLIENT}.key"))

    def session(self) -> requests.Session:
        session = super().session()
        session.cert = self._certificate
        return session


class AgeingCluster(Victim):
    """A newly built cluster, its operator and its clients. The clients get a new file only from `hand_out`."""

    def __init__(self, cluster: LocalCluster, program: str) -> None:
        super().__init__(cluster)
        self.program = program
        self._variables: dict[str, object] = {}
        cluster.use_hosts(*HOSTS)
        self.set_variables(holdfast_pki_client_names=["app"], holdfast_node_storage_settings=FAST)
        cluster.play("build")
        cluster.play("policies")
        self.pki = cluster.ca_cert.parent
        self.client_files = cluster.state / "client"
        self.client_files.mkdir()
        for name in ("ca.pem", f"{CLIENT}.pem", f"{CLIENT}.key"):
            shutil.copy(self.pki / name, self.client_files)
        self.servers = self.clients_with(json.loads(cluster.shares_file.read_text())["root_token"])
        self._oracle = Oracle()

    def set_variables(self, **variables: object) -> None:
        """Change the inventory, which the printed commands use too."""
        self._variables.update(variables)
        path = self.cluster.state / "group_vars" / "all.json"
        path.parent.mkdir(exist_ok=True)
        path.write_text(json.dumps(self._variables))

    def clients_with(self, token: str) -> dict[str, Api]:
        return {host: Application(self.cluster.url(host), token, self.client_files) for host in HOSTS}

    @property
    def active(self) -> Api:
        return leader_of(self.servers.values())

    def run(self, command: str, fails: bool = False) -> str:
        """Type a command, and return its output. The transcript is shown if the test fails."""
        done = self.operator.types(command)
        print(f"$ {command}\n{done.stdout}")
        assert bool(done.returncode) == fails, done.stdout
        return done.stdout

    def play(self, playbook: str, *arguments: str, fails: bool = False) -> str:
        return self.run(shlex.join(self.cluster.command(playbook, *arguments)), fails)

    def follow(self, report: str) -> str:
        """Run the playbook commands in a report, and return their output."""
        commands = re.findall(r"(?m)\S*ansible-playbook .*$", report)
        assert commands, f"the run names no command:\n{report}"
        return "".join(self.run(command) for command in commands)

    def follow_failure(self, playbook: str) -> str:
        """Run a playbook that must fail, do as it says, and return the output of that repair."""
        advice = self.play(playbook, fails=True)
        output = self.follow(advice)
        if "repeat this run" in advice:
            output += self.play(playbook)
        return output

    def hand_out(self, name: str, report: str) -> None:
        """Give the clients a file, which the report must ask for."""
        assert f"{name} has changed. Give it" in report, report
        shutil.copy(self.pki / name, self.client_files)
        if f"{name} has changed. Give it and its key" in report:
            shutil.copy((self.pki / name).with_suffix(".key"), self.client_files)

    def age(self, names: tuple[str, ...], days: float) -> None:
        """Leave these certificates of the playbooks' CA so many days."""
        for name in names:
            self.age_copies((self.pki / f"{name}.pem").read_text(), (self.pki / "ca.key").read_text(), days)

    def age_copies(self, pem: str, issuer_key: str, days: float) -> str:
        """Backdate a certificate on the controller, the hosts and the clients, reload the servers, and return it."""
        aged_pem = backdated(pem, issuer_key, days)
        presenting_hosts = [host for host in HOSTS if self.presented(host) == pem]
        for directory in (self.pki, self.root / "etc", self.client_files):
            for path in directory.rglob("*.pem"):
                if pem in path.read_text():
                    path.write_text(path.read_text().replace(pem, aged_pem))
        for host in presenting_hosts or HOSTS:
            self.supervisor("reload", host)
        until(lambda: all(self.presented(host) == aged_pem for host in presenting_hosts))
        return aged_pem

    def presented(self, host: str) -> str:
        """Return the certificate that a server presents."""
        return ssl.get_server_certificate(("127.0.0.1", self.port(host)), timeout=20)

    def reboot(self, *hosts: str) -> None:
        for host in hosts:
            self.cluster.stop(host)
        for host in hosts:
            self.supervisor("again", host)

    def check_serves(self) -> None:
        """Check that every server has the clients' data, before and after a change."""
        self._oracle.compare(self.servers)
        self._oracle.advance(self.servers)

    def check_locked_out(self) -> None:
        """Check that a client can connect to no server."""
        until(lambda: not any(_connects(server) for server in self.servers.values()), seconds=30)


def _connects(server: Api) -> bool:
    try:
        server.request("GET", "sys/health")
    except requests.ConnectionError:
        return False
    return True
