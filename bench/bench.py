# SPDX-License-Identifier: Apache-2.0
"""What the benchmarks share: a certificate, load from `wrk -t1`, and a server's memory and processor time."""

from __future__ import annotations

import datetime
import ipaddress
import json
import os
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[1]
sys.path.insert(0, str(ROOT / "node"))

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from tests.integration.harness import Server as Server
from tests.integration.harness import ServerGroup as ServerGroup
from tests.integration.harness import wait_for as wait_for

VALUE = "x" * 1024
KEYS = 1000  # The number of secrets that a workload uses, unless it says otherwise.
WARM_UP = 1  # Seconds of unmeasured load, during which connections open and caches fill.


def certificate(folder: Path) -> tuple[Path, Path]:
    """Create a self-signed certificate for 127.0.0.1 and the manual's load balancer. Return its path and its key's."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "bench")])
    now = datetime.datetime.now(datetime.UTC)
    names = [x509.IPAddress(ipaddress.ip_address("127.0.0.1")), x509.DNSName("vault.example.com")]
    built = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - datetime.timedelta(minutes=5))
        .not_valid_after(now + datetime.timedelta(days=1))
        .add_extension(x509.SubjectAlternativeName(names), False)
        .add_extension(x509.BasicConstraints(ca=True, path_length=None), True)
        .sign(key, hashes.SHA256())
    )
    pem, private = folder / "api.crt", folder / "api.key"
    pem.write_bytes(built.public_bytes(serialization.Encoding.PEM))
    private.touch(mode=0o600)
    private.write_bytes(
        key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    )
    return pem, private


def wrk(server: Server, connections: int, seconds: int, script: str, folder: Path) -> dict[str, float]:
    """Run wrk.

    Return the requests per second after the warm-up, the latencies in ms, and the numbers of all requests and of
    errors.
    """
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
    found["requests"] = float(re.search(r"(\d+) requests in", output)[1])  # type: ignore[index]
    return found


def secret(path: str) -> dict[str, object]:
    """Return the request body that writes a secret of 1 KiB at `path`, for either version of KV."""
    return {"data": {"v": VALUE}} if "/data/" in path else {"v": VALUE}


def lua(token: str, path: str, write: bool, keys: int = KEYS) -> str:
    """Return a wrk script that reads or writes the secrets 0 to `keys` - 1 under `path`, in a scattered order."""
    return repeating(token, f'"/v1/{path}" .. (n * 7919 % {keys})', secret(path) if write else None)


def repeating(token: str, path: str, body: object) -> str:
    """Return a wrk script that reads `path`, or writes `body` to it. `path` is Lua, in which n counts the requests."""
    method, content = ("POST", f"[==[{json.dumps(body)}]==]") if body else ("GET", "nil")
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
  local path = {path}
  return wrk.format("{method}", path, {{["X-Vault-Token"] = "{token}"}}, {content})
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


def load(
    cluster: ServerGroup, server: Server, path: str, write: bool, connections: int, seconds: int, keys: int = KEYS
) -> tuple[float, float]:
    """Load `server`. Return the requests per second, and the µs of all servers' processor time for one request.

    Raises RuntimeError if a request fails, because errors are faster and would inflate the rate.
    """
    before = sum(map(processor_time, cluster.running()))
    found = wrk(server, connections, seconds, lua(cluster.token, path, write, keys), cluster.folder)
    if found["errors"] or not found["rps"]:
        raise RuntimeError(f"{found['errors']:.0f} of {found['requests']:.0f} requests to {path} failed")
    return found["rps"], (sum(map(processor_time, cluster.running())) - before) / found["requests"] * 1e6


def accepted(server: Server, path: str, body: object = None, method: str = "POST") -> None:
    """Send a request, and raise RuntimeError unless it succeeds."""
    answer = server.request(method, path, body)
    if answer.status not in (200, 202, 204):
        raise RuntimeError(f"{method} {path} was answered with {answer.status}: {answer.body[:200]!r}")
