# SPDX-License-Identifier: Apache-2.0
"""A soak test of three servers, with all engines, logins, an audit device, the snapshot job and killed servers.

python -m bench.soak [MINUTES]

It fails if something acknowledged is lost, or if memory, open files or disk use still grow in the last third. The
server n1 is never killed, so that a leak would show there.
"""

from __future__ import annotations

import base64
import contextlib
import os
import random
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from cryptography import x509

from bench.bench import ROOT, Server, ServerGroup, accepted, memory
from bench.engines import CSR, HOLDFAST, prepared

sys.path.append(str(ROOT / "tests"))

from framework.scheduled import ScheduledJob
from framework.single_server import Api, SingleServer

ROUNDS = 21  # Each has one kill.
PAUSE_S = 0.1  # Between two operations of one client.
LIFETIME_S = 300  # Of tokens and certificates, so that the amount of data levels off too.
VALUE = "x" * 16384  # The log must fill up several times, because memory and disk use grow until it is compacted.
GROWTH = 1.2  # The allowed ratio of the last third's peak to the earlier one.


class UnavailableError(Exception):
    """A request that got no response, or one that says to try again."""


class Member(Api):
    """A server as the snapshot job's helper needs it."""

    options = SingleServer.options


class Load:
    """The clients, and all that the cluster has acknowledged to them. Tokens and serial numbers have their expiry."""

    def __init__(self, cluster: ServerGroup) -> None:
        self.cluster, self.counts = cluster, Counter[str]()
        self.secrets: dict[str, int] = {}
        self.ciphertexts: dict[str, str] = {}
        self.revoked: dict[str, float] = {}
        self.tokens: dict[str, float] = {}
        cluster.mount()
        self.call("sys/audit/file", type="file", options={"file_path": str(cluster.folder / "audit.log")})
        self.call("ec/config/auto-tidy", interval_duration=1, safety_buffer=1)
        self.call("sys/auth/approle", type="approle")
        self.call("auth/approle/role/app", role_id="app", token_ttl=LIFETIME_S)
        self.secret_id = self.call("auth/approle/role/app/secret-id", ttl=0)["data"]["secret_id"]
        self.ssh_key = self.call("ssh/config/ca")["data"]["public_key"]

    def call(self, path: str, **body: object) -> Any:
        server = random.choice(self.cluster.running())
        answer = server.post(path, body) if body else server.get(path)
        self.counts[f"status {answer.status}"] += 1
        if answer.status == 0 or answer.status >= 500:
            raise UnavailableError
        if answer.status not in (200, 204):
            raise RuntimeError(f"{path} on {server.node_id}: {answer.status} {answer.body[:200]!r}")
        return answer.json if answer.body else None

    def confirm(self, path: str, **body: object) -> Any:
        """Return the data of a request, waiting for up to a minute until the cluster serves it."""
        for _ in range(600):
            with contextlib.suppress(UnavailableError):
                return self.call(path, **body)["data"]
            time.sleep(PAUSE_S)
        raise RuntimeError(f"{path} is not served")

    def write(self) -> None:
        path, number = f"secret/data/{random.randrange(200)}", time.monotonic_ns()
        self.call(path, data={"number": number, "v": VALUE})
        self.secrets[path] = number
        self.check_secret(path, number)

    def certify(self) -> None:
        self.call("ssh/sign/user", public_key=self.ssh_key, valid_principals="ada")
        issued = self.call("ec/sign/stored", csr=CSR, ttl=LIFETIME_S)["data"]
        self.call("ec/revoke", serial_number=issued["serial_number"])
        self.revoked[issued["serial_number"]] = issued["expiration"]

    def encrypt(self) -> None:
        if random.random() < 0.002:
            self.call("transit/keys/app/rotate", name="app")
        plaintext = base64.b64encode(os.urandom(32)).decode()
        found = self.call("transit/encrypt/app", plaintext=plaintext)["data"]["ciphertext"]
        if not any(known.startswith(found.rpartition(":")[0] + ":") for known in self.ciphertexts):
            self.ciphertexts[found] = plaintext  # One for each version of the key.

    def log_in(self) -> None:
        end = time.time() + LIFETIME_S
        self.tokens[self.call("auth/approle/login", role_id="app", secret_id=self.secret_id)["auth"]["accessor"]] = end

    def repeat(self, operation: Callable[[], None], ended: threading.Event) -> None:
        while not ended.wait(PAUSE_S):
            with contextlib.suppress(UnavailableError):
                operation()

    def check_secret(self, path: str, number: int) -> None:
        if self.confirm(path)["data"]["number"] < number:
            raise RuntimeError(f"a write to {path} is lost")

    def check(self) -> None:
        """Raise RuntimeError if something acknowledged is lost."""
        for path, number in self.secrets.copy().items():
            self.check_secret(path, number)
        for ciphertext, plaintext in self.ciphertexts.copy().items():
            if self.confirm("transit/decrypt/app", ciphertext=ciphertext)["plaintext"] != plaintext:
                raise RuntimeError("a ciphertext has another content")
        for accessor, end in self.tokens.copy().items():
            if end > time.time() + 60:
                self.confirm("auth/token/lookup-accessor", accessor=accessor)
        revoked = self.revoked.copy()
        listed = {
            one.serial_number for one in x509.load_pem_x509_crl(self.confirm("ec/cert/crl")["certificate"].encode())
        }
        if any(end > time.time() and int(serial.replace(":", ""), 16) not in listed for serial, end in revoked.items()):
            raise RuntimeError("a revocation is lost")


def usage(server: Server) -> dict[str, int]:
    assert server.process is not None
    blocks = 0
    for path in server.data.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            blocks += path.stat().st_blocks
    files = len(list(Path(f"/proc/{server.process.pid}/fd").iterdir()))
    return {"MiB of memory": memory(server), "open files": files, "MiB on disk": blocks // 2048}


def disturb(cluster: ServerGroup, number: int) -> None:
    """Kill and restart a server. That is the leader, unless n1 leads, which gives way in every second round."""
    if cluster.leader().node_id == "n1" and number % 2:
        accepted(cluster.leader(), "sys/step-down")
        time.sleep(2)
    leader = cluster.leader()
    victim = cluster.servers[random.choice(("n2", "n3"))] if leader.node_id == "n1" else leader
    victim.kill()
    time.sleep(3)
    victim.start()
    cluster.unseal(victim)


def main() -> None:
    seconds, ended, samples = float(sys.argv[1] if sys.argv[1:] else 60) * 60, threading.Event(), []
    with prepared(HOLDFAST, 3) as cluster, ThreadPoolExecutor(4) as pool, contextlib.ExitStack() as stack:
        load, began = Load(cluster), time.monotonic()
        schedule = {"to": str(cluster.folder / "store"), "every": "5m", "keep": 3}
        jobs = [
            ScheduledJob(Member(server.address, cluster.token), cluster.folder / f"job-{name}", schedule)
            for name, server in cluster.servers.items()
        ]
        stack.callback(ended.set)
        clients = [
            pool.submit(load.repeat, one, ended) for one in (load.write, load.certify, load.encrypt, load.log_in)
        ]
        snapshots = set[str]()
        for number in range(1, ROUNDS + 1):
            time.sleep(max(0, began + seconds * number / ROUNDS - time.monotonic()))
            samples.append(usage(cluster.servers["n1"]))
            for job in jobs:
                job.run()
            snapshots.update(path.name for path in (cluster.folder / "store").glob("*.snap"))
            disturb(cluster, number)
            load.check()
            for client in clients:
                if client.done():
                    client.result()
            os.truncate(cluster.folder / "audit.log", 0)
            print(f"round {number}: {samples[-1]}, {dict(load.counts)}, {len(snapshots)} snapshots", flush=True)
    for name in samples[0]:
        values, last = [sample[name] for sample in samples], ROUNDS // 3
        if max(values[-last:]) > GROWTH * max(values[:-last]):
            raise SystemExit(f"the {name} of n1 still grow: {values}")
    if not snapshots:
        raise SystemExit("the job has stored no snapshot")


if __name__ == "__main__":
    main()
