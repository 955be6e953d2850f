# SPDX-License-Identifier: Apache-2.0
"""An end-to-end benchmark of a local three-server cluster, with TLS for clients, mTLS between servers and fdatasync.

`make bench` runs `python -m bench [--seconds N] [--rounds N] [--only NAME,…]`. As in production, the servers run from
the installed wheel on the system's Python (bench/programs.py). `wrk -t1` generates the load on the same machine, so
compare ratios within one run rather than absolute numbers. If `BAO_BIN` is the path of an OpenBao or Vault binary, each
workload also runs against a cluster of that product.
"""

from __future__ import annotations

import argparse
import datetime
import ipaddress
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

ROOT = Path(__file__).parents[1]
sys.path.insert(0, str(ROOT / "node"))

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from tests.integration.harness import LocalCluster, Server, wait_for

from bench.programs import ProgramCluster, installed

VALUE = "x" * 1024
WARM_UP = 2  # Seconds of unmeasured load, during which connections open and caches fill.


def certificate(folder: Path) -> tuple[Path, Path]:
    """Create a self-signed certificate for 127.0.0.1. Return the paths of the certificate and its key."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "bench")])
    now = datetime.datetime.now(datetime.UTC)
    built = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - datetime.timedelta(minutes=5))
        .not_valid_after(now + datetime.timedelta(days=1))
        .add_extension(x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address("127.0.0.1"))]), False)
        .add_extension(x509.BasicConstraints(ca=True, path_length=None), True)
        .sign(key, hashes.SHA256())
    )
    pem, secret = folder / "api.crt", folder / "api.key"
    pem.write_bytes(built.public_bytes(serialization.Encoding.PEM))
    secret.touch(mode=0o600)
    secret.write_bytes(
        key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    )
    return pem, secret


def wrk(server: Server, connections: int, seconds: int, script: str, folder: Path) -> dict[str, float]:
    """Run wrk. Return the requests per second after the warm-up, the latencies in ms and the error count."""
    path = folder / "wrk.lua"
    path.write_text(script)
    command = [
        "wrk",
        "-t1",
        f"-c{connections}",
        f"-d{WARM_UP + seconds}s",
        "--latency",
        "-s",
        str(path),
        server.address,
    ]
    output = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    found = {"rps": float(re.search(r"After the warm-up: ([\d.]+)", output)[1])}  # type: ignore[index]
    for name in ("50", "99"):
        number, unit = re.search(rf"{name}%\s+([\d.]+)(us|ms|s)", output).groups()  # type: ignore[union-attr]
        found["p" + name] = float(number) * {"us": 0.001, "ms": 1.0, "s": 1000.0}[unit]
    bad = re.search(r"Non-2xx or 3xx responses: (\d+)", output)
    found["errors"] = float(bad[1]) if bad else 0.0
    return found


def lua(token: str, path: str, write: bool) -> str:
    """Return a wrk script that reads or writes keys under `path`."""
    body = json.dumps({"data": {"v": VALUE}} if "/data/" in path else {"v": VALUE})
    method = "POST" if write else "GET"
    return f"""
local ffi = require("ffi")
ffi.cdef("typedef struct {{ long seconds, nanoseconds; }} moment; int clock_gettime(int clock, moment *found);")
local found = ffi.new("moment")
local function now()
  ffi.C.clock_gettime(1, found)
  return tonumber(found.seconds) + tonumber(found.nanoseconds) / 1e9
end
local all = {{}}
setup = function(thread) table.insert(all, thread) end
n, warm, began, last = 0, 0, 0, 0
request = function()
  n = n + 1
  if n % 16 == 1 or n < 1000 then
    last = now()
    if began == 0 then began = last end
    if warm == 0 and last - began >= {WARM_UP} then warm, began = n, last end
  end
  return wrk.format("{method}", "/v1/{path}" .. (n % 1000), {{["X-Vault-Token"] = "{token}"}}, {f"'{body}'" if write else "nil"})
end
done = function()
  local thread, rate = all[1], 0
  if thread:get("warm") > 0 and thread:get("last") > thread:get("began") then
    rate = (thread:get("n") - thread:get("warm")) / (thread:get("last") - thread:get("began"))
  end
  print("After the warm-up: " .. string.format("%.2f", rate))
end
"""


def memory(server: Server) -> int:
    """Return the server's resident memory in MiB."""
    assert server.process is not None
    status = Path(f"/proc/{server.process.pid}/status").read_text()
    return int(re.search(r"VmRSS:\s+(\d+)", status)[1]) // 1024  # type: ignore[index]


def processor_time(server: Server) -> float:
    """Return the CPU seconds that the server has used. On a shared machine, this varies less than request rates."""
    assert server.process is not None
    fields = Path(f"/proc/{server.process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


LOAD = tuple(
    (
        f"{kind} {verb} at {place}, {connections} connection{'s' if connections > 1 else ''}",
        path,
        verb,
        place,
        connections,
    )
    for kind, path in (("kv2", "secret/data/"), ("kv1", "kv1/"))
    for verb, place in (("read", "the leader"), ("read", "a standby"), ("write", "the leader"))
    for connections in (1, 64)
)


class Bench:
    """A benchmark run: a cluster, its results and an optional cluster of another product for comparison."""

    def __init__(self, folder: Path, seconds: int, rounds: int, program: Path, other: Path | None) -> None:
        self.folder = folder
        self.seconds = seconds
        self.rounds = rounds
        self.program = program
        self.cluster: LocalCluster = ProgramCluster(program, folder, certificate(folder))
        self.other = ProgramCluster(other, folder / "other", self.cluster.tls) if other else None
        self.rows: list[tuple[str, str]] = []

    def row(self, name: str, value: str) -> None:
        print(f"  {name}: {value}", flush=True)
        self.rows.append((name, value))

    def build(self) -> None:
        started = time.monotonic()
        first = self.cluster.add("n1")
        self.row("process start until it answers", f"{time.monotonic() - started:.2f} s")
        first.stop()
        shutil.rmtree(first.folder)
        started = time.monotonic()
        self.cluster = ProgramCluster(self.program, self.folder / "c", self.cluster.tls)
        self.cluster.build(2)
        third = self.cluster.add("n3")
        joining = time.monotonic()
        self.cluster.join(third, self.cluster.leader())
        self.row("join of a third server until unsealed", f"{time.monotonic() - joining:.2f} s")
        self.cluster.wait_voters(3)
        self.row("three servers built", f"{time.monotonic() - started:.2f} s")
        self.row("memory idle", " / ".join(f"{memory(s)} MiB" for s in self.cluster.servers.values()))
        self.cluster.mount()
        assert self.cluster.leader().post("sys/mounts/kv1", {"type": "kv"}).status == 204

    def load(self) -> None:
        """Run each workload on the clusters back to back, so that both see the same machine conditions."""
        clusters: list[LocalCluster] = [self.cluster]
        if self.other is not None:
            self.other.build()
            self.other.mount()
            assert self.other.leader().post("sys/mounts/kv1", {"type": "kv"}).status == 204
            clusters.append(self.other)
        for cluster in clusters:
            for path in ("kv1/", "secret/data/"):
                for number in range(1000):
                    body = {"data": {"v": VALUE}} if "data" in path else {"v": VALUE}
                    assert cluster.leader().post(f"{path}{number}", body).status in (200, 204)
        for name, path, verb, place, connections in LOAD:
            found: list[list[dict[str, float]]] = [[] for _ in clusters]
            for number in range(self.rounds):
                for side in range(len(clusters))[:: -1 if number % 2 else 1]:
                    cluster, leader = clusters[side], clusters[side].leader()
                    server = leader if place == "the leader" else next(s for s in cluster.running() if s is not leader)
                    script = lua(cluster.token, path, verb == "write")
                    before = sum(map(processor_time, cluster.running()))
                    got = wrk(server, connections, self.seconds, script, self.folder)
                    used = sum(map(processor_time, cluster.running())) - before
                    got["used"] = used / max(1.0, got["rps"] * (WARM_UP + self.seconds)) * 1e6
                    found[side].append(got)
            text = _figures(found[0])
            if self.other is not None:
                ratio = statistics.median(ours["rps"] / theirs["rps"] for ours, theirs in zip(*found, strict=True))
                text += f"; beside it {_figures(found[1])}; ratio {ratio:.2f}"
            self.row(name, text)
        self.row("memory after load", " / ".join(f"{memory(s)} MiB" for s in self.cluster.servers.values()))
        if self.other is not None:
            self.other.close()

    def snapshot(self) -> None:
        leader = self.cluster.leader()
        started = time.monotonic()
        archive = leader.get("sys/storage/raft/snapshot", timeout=300.0).body
        took = time.monotonic() - started
        self.row(f"snapshot save, {len(archive) / 1e6:.0f} MB", f"{took:.2f} s")
        copy = self.folder / "archive"
        copy.write_bytes(archive)
        started = time.monotonic()
        subprocess.run(["sh", "-c", f"cp {copy} {copy}.2 && sha256sum {copy}.2 >/dev/null"], check=True)
        self.row("cp and sha256sum of it", f"{time.monotonic() - started:.2f} s")
        started = time.monotonic()
        answer = leader.post("sys/storage/raft/snapshot", archive, timeout=300.0)
        assert answer.status == 204, answer.body
        wait_for(lambda: leader.get("secret/data/1").status == 200, "the secrets are back")
        self.row("snapshot restore until visible", f"{time.monotonic() - started:.2f} s")

    def failover(self) -> None:
        times = []
        for _ in range(5):
            leader = self.cluster.leader()
            others = [s for s in self.cluster.servers.values() if s is not leader]
            leader.kill()
            times.append(self._until_written(others))
            leader.start()
            self.cluster.unseal(leader)
            self.cluster.wait_voters(3)
        self.row("failover after kill -9", self._spread(times))
        leader = self.cluster.leader()
        others = [s for s in self.cluster.servers.values() if s is not leader]
        started = time.monotonic()
        assert leader.process is not None
        leader.process.terminate()
        took = self._until_written(others, started)
        leader.process.wait(20)
        leader.start()
        self.cluster.unseal(leader)
        self.row("failover after SIGTERM", f"{took:.2f} s")

    @staticmethod
    def _until_written(servers: list[Server], started: float | None = None) -> float:
        started = started or time.monotonic()
        while True:
            for server in servers:
                if server.post("secret/data/failover", {"data": {"v": "1"}}, timeout=1.0).status == 200:
                    return time.monotonic() - started

    @staticmethod
    def _spread(times: list[float]) -> str:
        return f"median {statistics.median(times):.2f} s, max {max(times):.2f} s"

    def restart(self) -> None:
        for server in self.cluster.servers.values():
            server.kill()
        started = time.monotonic()
        for server in self.cluster.servers.values():
            server.start()
        for server in self.cluster.servers.values():
            self.cluster.unseal(server)
        took = self._until_written(list(self.cluster.servers.values()), started)
        self.row("all three killed and restarted until a write succeeds", f"{took:.2f} s")


def _figures(rounds: list[dict[str, float]]) -> str:
    """Format the medians of all rounds."""
    rate, p50, p99, used = (statistics.median(got[name] for got in rounds) for name in ("rps", "p50", "p99", "used"))
    errors = " ERRORS" if any(got["errors"] for got in rounds) else ""
    return f"{rate:,.0f}/s p50 {p50:.2f} ms p99 {p99:.1f} ms, {used:.0f} µs of all servers' processors{errors}"


def main() -> int:
    """Run the benchmark and print the table."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", default="")
    options: Any = parser.parse_args()
    if shutil.which("wrk") is None:
        print("wrk is missing: apt-get install wrk", file=sys.stderr)
        return 1
    with tempfile.TemporaryDirectory() as name:
        other = os.environ.get("BAO_BIN")
        bench = Bench(Path(name), options.seconds, options.rounds, installed(), Path(other) if other else None)
        try:
            print("holdfast, three servers on this machine:")
            bench.build()
            for step in ("load", "snapshot", "failover", "restart"):
                if not options.only or step in options.only.split(","):
                    getattr(bench, step)()
        finally:
            bench.cluster.close()
            if bench.other is not None:
                bench.other.close()
        print("\n| work | holdfast |\n|---|---|")
        for work, value in bench.rows:
            print(f"| {work} | {value} |")
    return 0


if __name__ == "__main__":
    sys.exit(main())
