# SPDX-License-Identifier: GPL-3.0-or-later
"""A real Kubernetes API server for tests, from conda-forge, on loopback. It has no nodes and no controllers."""

from __future__ import annotations

import contextlib
import pathlib
import secrets
import subprocess
import time
import typing as t

import requests
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from tools import live_server

PACKAGES = ("kubernetes-server=1.34.3", "etcd")
START_TIMEOUT_S = 180


class Api(t.NamedTuple):
    """A running API server, the file with its CA, and an administrator's token."""

    url: str
    ca: pathlib.Path
    token: str

    def call(self, method: str, path: str, body: object = None) -> t.Any:
        """Send a request as the administrator, and return the response's body. Raise OSError on failure."""
        with requests.Session() as session:
            session.trust_env = False
            headers = {"Authorization": f"Bearer {self.token}"}
            response = session.request(
                method, self.url + path, json=body, headers=headers, verify=str(self.ca), timeout=60
            )
        response.raise_for_status()
        return response.json()


def install() -> pathlib.Path:
    """Install the API server and etcd unless they are there, and return their folder. Raise OSError on failure."""
    return pathlib.Path(
        live_server.from_conda_forge(live_server.PLACE.with_name("kubernetes"), "kube-apiserver", *PACKAGES)
    ).parent


@contextlib.contextmanager
def running(home: pathlib.Path, ports: t.Sequence[int]) -> t.Iterator[Api]:
    """Run etcd and the API server on three `ports`, with their files in `home`."""
    programs, api = install(), Api(f"https://127.0.0.1:{ports[0]}", home / "apiserver.crt", secrets.token_hex())
    clients, peers = (f"http://127.0.0.1:{port}" for port in ports[1:])
    key = ec.generate_private_key(ec.SECP256R1())
    pem = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption()
    )
    (home / "accounts.key").write_bytes(pem)
    (home / "users.csv").write_text(f"{api.token},admin,admin,system:masters\n")
    etcd = [
        f"{programs}/etcd",
        f"--listen-client-urls={clients}",
        f"--advertise-client-urls={clients}",
        f"--listen-peer-urls={peers}",
    ]
    etcd += [f"--initial-advertise-peer-urls={peers}", f"--initial-cluster=default={peers}"]
    server = [
        f"{programs}/kube-apiserver",
        f"--etcd-servers={clients}",
        f"--secure-port={ports[0]}",
        f"--cert-dir={home}",
    ]
    server += ["--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none"]
    server += ["--authorization-mode=RBAC", "--token-auth-file=users.csv", f"--service-account-issuer={api.url}"]
    server += ["--service-account-key-file=accounts.key", "--service-account-signing-key-file=accounts.key"]
    with contextlib.ExitStack() as stack:
        log = stack.enter_context((home / "log").open("wb"))
        started = []
        for command in (etcd, server):
            started.append(stack.enter_context(subprocess.Popen(command, cwd=home, stdout=log, stderr=log, env={})))
            stack.callback(started[-1].kill)
        deadline = time.monotonic() + START_TIMEOUT_S
        while not _is_ready(api):
            if any(process.poll() is not None for process in started) or time.monotonic() > deadline:
                raise OSError(f"the Kubernetes API server does not start: {(home / 'log').read_text()[-1500:]}")
            time.sleep(0.5)
        yield api


def _is_ready(api: Api) -> bool:
    try:
        return bool(api.call("GET", "/apis/rbac.authorization.k8s.io/v1/clusterroles/system:auth-delegator"))
    except OSError:
        return False
