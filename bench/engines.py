# SPDX-License-Identifier: Apache-2.0
"""The cost of PKI, SSH and transit, beside the OpenBao or Vault in BAO_BIN.

python -m bench.engines [CERTIFICATES ...]
"""

from __future__ import annotations

import base64
import contextlib
import os
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding

from bench.bench import Server, accepted, processor_time, repeating, wrk
from bench.programs import ProgramCluster

HOLDFAST = Path(sys.executable).with_name("holdfast")
ROUNDS = 3
CSR = (
    x509.CertificateSigningRequestBuilder(x509.Name.from_rfc4514_string("CN=www.example.com"))
    .sign(ec.generate_private_key(ec.SECP256R1()), hashes.SHA256())
    .public_bytes(Encoding.PEM)
    .decode()
)
ROLE = {"allowed_domains": "example.com", "allow_subdomains": True, "key_type": "any", "ttl": "1h"}


@contextlib.contextmanager
def prepared(program: Path, servers: int = 1) -> Iterator[ProgramCluster]:
    with (
        tempfile.TemporaryDirectory() as place,
        contextlib.closing(ProgramCluster(program, Path(place), None)) as cluster,
    ):
        leader = cluster.build(servers).leader()
        for path, kind in {"ec": "pki", "rsa": "pki", "ssh": "ssh", "transit": "transit", "kv": "kv"}.items():
            accepted(leader, f"sys/mounts/{path}", {"type": kind})
        for kind in ("ec", "rsa"):
            accepted(leader, f"{kind}/root/generate/internal", {"common_name": "Root", "key_type": kind})
            accepted(leader, f"{kind}/roles/stored", ROLE)
            accepted(leader, f"{kind}/roles/brief", {**ROLE, "no_store": True})
        accepted(leader, "ssh/config/ca", {"key_type": "ed25519"})
        accepted(leader, "ssh/roles/user", {"key_type": "ca", "allow_user_certificates": True, "allowed_users": "ada"})
        accepted(leader, "transit/keys/app")
        accepted(leader, "kv/a", {"v": "1"})
        yield cluster


def workloads(server: Server) -> dict[str, tuple[str, dict[str, Any]]]:
    plain, key = {"plaintext": base64.b64encode(bytes(1024)).decode()}, server.get("ssh/config/ca").data["public_key"]
    sealed = {"ciphertext": server.post("transit/encrypt/app", plain).data["ciphertext"]}
    return {
        "PKI `sign`, P-256 CA": ("ec/sign/stored", {"csr": CSR}),
        "PKI `sign`, P-256 CA, `no_store`": ("ec/sign/brief", {"csr": CSR}),
        "PKI `sign`, RSA 2048 CA": ("rsa/sign/stored", {"csr": CSR}),
        "SSH `sign`, Ed25519": ("ssh/sign/user", {"public_key": key, "valid_principals": "ada"}),
        "`encrypt`, 1 KiB": ("transit/encrypt/app", plain),
        "`decrypt`, 1 KiB": ("transit/decrypt/app", sealed),
    }


def cost(cluster: ProgramCluster, connections: int, path: str, body: dict[str, Any]) -> float:
    """Return the server's processor time for one request, in ms."""
    server = cluster.leader()
    before = processor_time(server)
    found = wrk(server, connections, 1, repeating(cluster.token, f'"/v1/{path}"', body), cluster.folder)
    if found["errors"]:
        raise RuntimeError(f"requests to {path} failed")
    return (processor_time(server) - before) / found["requests"] * 1000


def costs(programs: list[Path]) -> None:
    """Print the cost of each request on one server, with 1 and with 64 connections. The programs take turns."""
    with contextlib.ExitStack() as stack:
        clusters = [stack.enter_context(prepared(program)) for program in programs]
        requests = {cluster: workloads(cluster.leader()) for cluster in clusters}
        for name in requests[clusters[0]]:
            cells = [name]
            for connections in (1, 64):
                rounds = [[cost(one, connections, *requests[one][name]) for one in clusters] for _ in range(ROUNDS)]
                ours, *others = map(statistics.median, zip(*rounds, strict=True))
                cells += [f"{ours:.2f} ms", *(f"{ours / other:.2f}" for other in others)]
            print("|", " | ".join(cells), "|", flush=True)


def during_key_generation() -> None:
    with prepared(HOLDFAST, 3) as cluster, ThreadPoolExecutor(10) as pool:
        leader, waits = cluster.leader(), []
        since = leader.get("sys/leader").json["active_time"]
        body = {"common_name": "www.example.com", "key_type": "rsa", "key_bits": 4096}
        issued = [pool.submit(accepted, leader, "ec/issue/stored", body) for _ in range(30)]
        while not all(one.done() for one in issued):
            began = time.monotonic()
            accepted(leader, "kv/a", method="GET")
            waits.append((time.monotonic() - began) * 1000)
            time.sleep(0.01)
        for one in issued:
            one.result()
        stays = leader.get("sys/leader").json["active_time"] == since
        reads = f"KV reads take {statistics.median(waits):.1f} ms, at most {max(waits):.0f} ms"
        print(f"While ten clients ask for RSA 4096 keys, {reads}; the leader {'stays' if stays else 'changes'}")


def revocation(count: int) -> None:
    with prepared(HOLDFAST) as cluster:
        server = cluster.leader()
        accepted(server, "ec/config/crl", {"allow_expired_cert_revocation": True})
        serials = [server.post("ec/sign/stored", {"csr": CSR, "ttl": 1}).data["serial_number"] for _ in range(count)]
        marks = [processor_time(server)]
        for serial in serials:
            accepted(server, "ec/revoke", {"serial_number": serial})
        marks.append(processor_time(server))
        listed = len(x509.load_der_x509_crl(server.get("ec/crl").body))
        marks.append(processor_time(server))
        time.sleep(2)  # Until the last one has expired.
        accepted(server, "ec/tidy", {"tidy_cert_store": True, "tidy_revoked_certs": True, "safety_buffer": 1})
        marks.append(processor_time(server))
        tidied = server.get("ec/tidy-status").data["revoked_cert_deleted_count"]
        steps = (f"revoking {count}", f"the first CRL with {listed}", f"tidying {tidied}")
        print(
            "Processor time:", ", ".join(f"{step} {marks[at + 1] - marks[at]:.2f} s" for at, step in enumerate(steps))
        )


def main() -> None:
    costs([HOLDFAST, *map(Path, filter(None, [os.environ.get("BAO_BIN")]))])
    during_key_generation()
    for count in map(int, sys.argv[1:] or (10_000, 100_000)):
        revocation(count)


if __name__ == "__main__":
    main()
