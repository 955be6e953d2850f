# SPDX-License-Identifier: Apache-2.0
"""Clients that do not keep their connections open: short-lived programs, and HashiCorp's vault-benchmark."""

from __future__ import annotations

import contextlib
import http.client
import json
import ssl
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from bench.bench import accepted, processor_time
from bench.programs import ProgramCluster
from bench.results import LOGIN_AND_READ, NEW_CONNECTION

_CLIENTS = 4
_READ_PATH = "secret/data/0"
# The settings of the vault-benchmark workloads that do not use its defaults.
_SETTINGS = {
    "kvv1_read": "numkvs = 100",  # Writing the usual 1,000 would take longer than the measurement.
    "kvv2_read": "numkvs = 100",
    "kvv2_write": "numkvs = 100",
    "cubbyhole_read": 'path = "secret"',
    "transit_encrypt with AES": 'keys {\ntype = "aes256-gcm96"\n}',
    "approle_auth with batch tokens": 'role {\ntoken_type = "batch"\n}',
}

Visit = Callable[[http.client.HTTPSConnection], object]


def _request(connection: http.client.HTTPSConnection, path: str, token: str = "", body: object = None) -> Any:
    """Return the JSON of a response. Raise RuntimeError if the request fails, because errors are faster."""
    method, content = ("GET", None) if body is None else ("POST", json.dumps(body).encode())
    connection.request(method, f"/v1/{path}", content, {"X-Vault-Token": token} if token else {})
    response = connection.getresponse()
    if response.status != 200:
        raise RuntimeError(f"{method} {path} was answered with {response.status}")
    return json.load(response)


def visits(cluster: ProgramCluster) -> dict[str, Visit]:
    """Set up an AppRole, and return the requests that each kind of short-lived client sends."""
    leader = cluster.leader()
    accepted(leader, "sys/auth/approle", {"type": "approle"})
    accepted(leader, "sys/policies/acl/reader", {"policy": f'path "{_READ_PATH}" {{ capabilities = ["read"] }}'})
    accepted(leader, "auth/approle/role/reader", {"token_policies": ["reader"], "token_ttl": "24h"})
    credentials = {
        "role_id": leader.get("auth/approle/role/reader/role-id").data["role_id"],
        "secret_id": leader.post("auth/approle/role/reader/secret-id").data["secret_id"],
    }

    def log_in_and_read(connection: http.client.HTTPSConnection) -> None:
        login = _request(connection, "auth/approle/login", body=credentials)
        _request(connection, _READ_PATH, login["auth"]["client_token"])

    return {
        NEW_CONNECTION: lambda connection: _request(connection, _READ_PATH, cluster.token),
        LOGIN_AND_READ: log_in_and_read,
    }


def reconnecting(cluster: ProgramCluster, authority: Path, visit: Visit, seconds: int) -> tuple[float, float]:
    """Repeat `visit` at the leader, each time with a full TLS handshake. wrk would resume its TLS sessions.

    Return the visits per second, and the µs of all servers' processor time for one.
    """
    port = cluster.leader().api_port
    context = ssl.create_default_context(cafile=authority)
    context.set_ecdh_curve("prime256v1")  # Otherwise, the system's settings choose a curve.

    def client(end: float) -> int:
        count = 0
        while time.monotonic() < end:
            with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", port, timeout=30, context=context)) as one:
                visit(one)
            count += 1
        return count

    used_before = sum(map(processor_time, cluster.running()))
    began = time.monotonic()
    with ThreadPoolExecutor(_CLIENTS) as pool:
        total = sum(pool.map(client, [began + seconds] * _CLIENTS))
    elapsed = time.monotonic() - began
    used = sum(map(processor_time, cluster.running())) - used_before
    return total / elapsed, used / total * 1e6


def vault_benchmark(
    program: str, cluster: ProgramCluster, url: str, workload: str, seconds: int, keeps_connections: bool
) -> float:
    """Return the requests per second of one workload at `url`. Raise RuntimeError if a request fails."""
    assert cluster.tls
    certificate, key = cluster.tls  # It is self-signed.
    kind = workload.split()[0]
    config = _SETTINGS.get(workload, "")
    environment = {
        "HOME": str(cluster.folder),
        "VAULT_ADDR": url,
        "VAULT_TOKEN": cluster.token,
        "VAULT_CACERT": str(certificate),
    }
    if keeps_connections:  # Vault's client keeps one idle connection more than this, and there are ten workers.
        environment["GOMAXPROCS"] = "10"
    if kind == "cert_auth":  # By default, it invents a CA, which no listener can trust beforehand.
        config = f"certificate = {json.dumps(certificate.read_text())}"
        environment |= {"VAULT_CLIENT_CERT": str(certificate), "VAULT_CLIENT_KEY": str(key)}
    settings = cluster.folder / "workload.hcl"
    settings.write_text(f'test "{kind}" "only" {{\nweight = 100\nconfig {{\n{config}\n}}\n}}\n')
    command = [program, "run", f"-config={settings}", f"-duration={seconds}s", "-report_mode=json"]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    reports = [line for line in done.stdout.splitlines() if line.startswith("{")]
    if not reports:
        raise RuntimeError(" ".join((done.stdout + done.stderr).split())[-300:])
    total = json.loads(reports[0])["metrics"]["total"]
    if total["success"] != 1:
        raise RuntimeError(f"requests failed; the status codes are {total['status_codes']}")
    return float(total["throughput"])
