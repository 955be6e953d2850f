# SPDX-License-Identifier: Apache-2.0
"""HAProxy in front of a benchmark's cluster, with the manual's file for HTTP/2."""

from __future__ import annotations

import contextlib
import json
import os
import re
import shutil
import socket
import ssl
import subprocess
import urllib.request
from collections.abc import Iterator

from bench.bench import ROOT, wait_for
from bench.programs import ProgramCluster

PROGRAM = shutil.which("haproxy", path=f"{os.environ.get('PATH', '')}:/usr/sbin")
SOURCE = "127.0.0.10"
LISTENER = {"x_forwarded_for_authorized_addrs": f"{SOURCE}/32"}


def _configuration(cluster: ProgramCluster, port: int) -> str:
    """Return the manual's file with the cluster's addresses and paths, and without the port for certificate logins."""
    page = (ROOT / "docs/operate/load-balancer.md").read_text()
    (text,) = [block for block in re.findall(r"(?s)```haproxy\n(.*?)```", page) if "mode http" in block]
    text = text.partition("listen certificate-logins")[0]
    replacements = {
        "    user haproxy\n    group haproxy\n": "",
        "/run/haproxy/": "unix@",
        "/etc/haproxy/ca.pem": "vault.pem",  # It is self-signed.
        "/etc/haproxy/": "",
        "bind :8200": f"bind 127.0.0.1:{port}",
        "192.0.2.10": SOURCE,
    }
    for number, server in enumerate(cluster.running(), 1):
        replacements[f"192.0.2.1{number}:8200"] = f"127.0.0.1:{server.api_port}"
    for old, new in replacements.items():
        text = text.replace(old, new)
    if set(re.findall(r"(?m)^ +(?:bind|server \S+) (\S*):", text)) != {"127.0.0.1"}:
        raise RuntimeError("the manual's file for HAProxy has other addresses now; correct bench/haproxy.py")
    return text


@contextlib.contextmanager
def in_front_of(cluster: ProgramCluster) -> Iterator[str]:
    """Start HAProxy, and yield its URL once it leads only to the leader. The servers need the settings in LISTENER."""
    assert PROGRAM
    assert cluster.tls
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    url = f"https://127.0.0.1:{port}"
    shutil.copy(cluster.tls[0], cluster.folder / "vault.pem")
    shutil.copy(cluster.tls[1], cluster.folder / "vault.pem.key")
    (cluster.folder / "haproxy.cfg").write_text(_configuration(cluster, port))
    https = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=cluster.tls[0]))
    opener = urllib.request.build_opener(https, urllib.request.ProxyHandler({}))

    def reaches_leader() -> bool:
        with contextlib.suppress(OSError), opener.open(f"{url}/v1/sys/leader", timeout=30) as response:
            return bool(json.load(response)["is_self"])
        return False

    with (cluster.folder / "haproxy.log").open("wb") as log:
        process = subprocess.Popen([PROGRAM, "-db", "-f", "haproxy.cfg"], cwd=cluster.folder, stdout=log, stderr=log)
    try:
        wait_for(lambda: all(reaches_leader() for _server in cluster.running()), "HAProxy has found the leader")
        yield url
    finally:
        process.kill()
        process.wait()
