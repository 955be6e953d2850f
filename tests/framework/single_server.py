# SPDX-License-Identifier: GPL-3.0-or-later
"""A real server of any product on loopback, and a controller that treats it as an unmanaged server."""

from __future__ import annotations

import base64
import contextlib
import importlib
import json
import os
import pathlib
import subprocess
import sys
import typing as t

import requests

from framework.processes import ServerProcess
from framework.waiting import until
from tools.checkout import collections_path

PROGRAMS = pathlib.Path(sys.executable).parent
HOLDFAST = str(PROGRAMS / "holdfast")


class Api:
    """A client of one server."""

    def __init__(self, url: str, token: str = "", ca_cert: pathlib.Path | None = None) -> None:
        self.url, self.token, self.ca_cert = url, token, ca_cert

    def session(self) -> requests.Session:
        """Return a session with the token and the CA."""
        session = requests.Session()
        session.trust_env = False
        session.verify = str(self.ca_cert) if self.ca_cert else True
        session.headers["X-Vault-Token"] = self.token
        return session

    def request(self, method: str, path: str, body: object = None) -> requests.Response:
        with self.session() as session:
            content = {"data" if isinstance(body, bytes) else "json": body}
            return session.request(method, f"{self.url}/v1/{path}", timeout=60, **content)

    def call(self, path: str, method: str = "POST", **body: object) -> dict[str, t.Any]:
        """Send a request that must succeed, and return the response's body."""
        response = self.request(method, path, body or None)
        assert response.ok, f"{path}: {response.text}"
        return response.json() if response.text else {}

    def read(self, path: str) -> t.Any:
        """Return the data at `path`, or None if nothing is there."""
        response = self.request("GET", path)
        assert response.status_code in (200, 404), f"{path}: {response.text}"
        return response.json()["data"] if response.ok else None

    def unseal(self, shares: t.Sequence[str]) -> None:
        for share in shares:
            self.request("PUT", "sys/unseal", {"key": share})
        until(lambda: self.request("GET", "sys/health").status_code == 200)

    def makes_a_root_token(self, shares: t.Sequence[str]) -> bool:
        """Return whether these keys can generate a root token. This validates them independently of the collection."""
        base = (
            "sys/generate-root-token"
            if self.request("GET", "sys/generate-root-token/attempt").ok
            else "sys/generate-root"
        )
        started = self.request("PUT", f"{base}/attempt", {}).json()
        nonce = started.get("data", started)["nonce"]
        for share in shares:
            response = self.request("PUT", f"{base}/update", {"key": share, "nonce": nonce}).json()
            if token := (response.get("data") or response).get("encoded_token"):
                return bool(base64.b64decode(token + "=="))
        self.request("DELETE", f"{base}/attempt")
        return False


def leader_of(servers: t.Collection[Api]) -> Api:
    """Wait until one of the servers is active, and return it."""

    def active_servers() -> list[Api]:
        return [server for server in servers if server.request("GET", "sys/health").status_code == 200]

    return until(active_servers, lambda: "no server is active")[0]


def shares_in(path: pathlib.Path) -> list[str]:
    stored = json.loads(path.read_text())
    return list(stored.get("keys_base64") or stored["recovery_keys_base64"])


@contextlib.contextmanager
def transit_seal(program: str, home: pathlib.Path) -> t.Iterator[dict[str, str]]:
    """Run a server with a transit key, and give the settings of a seal that uses it."""
    with SingleServer(program, home) as service:
        service.request("POST", "sys/mounts/transit", {"type": "transit"}).raise_for_status()
        service.request("POST", "transit/keys/unseal", {}).raise_for_status()
        yield {"address": service.url, "token": service.token, "mount_path": "transit", "key_name": "unseal"}


@contextlib.contextmanager
def kms_seal(address: str = "127.0.0.1") -> t.Iterator[dict[str, str]]:
    """Run moto's AWS KMS at an address of this machine, and give the settings of a seal that uses it."""
    server = importlib.import_module("moto.moto_server.threaded_moto_server").ThreadedMotoServer(
        address, 0, verbose=False
    )
    server.start()
    try:
        seal = {
            "endpoint": f"http://{address}:{server.get_host_and_port()[1]}",
            "region": "eu-west-1",
            "access_key": "a",
            "secret_key": "b",
        }
        boto3 = importlib.import_module("boto3")
        client = boto3.client(
            "kms", seal["region"], endpoint_url=seal["endpoint"], aws_access_key_id="a", aws_secret_access_key="b"
        )
        yield {**seal, "kms_key_id": client.create_key()["KeyMetadata"]["KeyId"]}
    finally:
        server.stop()


class SingleServer(ServerProcess, Api):
    """A context manager for a server that is initialised with `numbers`: those of the keys and of their threshold.

    `keys` is its key file.
    """

    def __init__(
        self,
        program: str,
        home: pathlib.Path,
        seal: dict[str, t.Any] | None = None,
        settings: dict[str, t.Any] | None = None,
        numbers: tuple[int, int] = (3, 2),
    ) -> None:
        ServerProcess.__init__(self, program, home)
        Api.__init__(self, self.url)
        self.seal = seal
        self.numbers = numbers
        self.keys = home / "secrets" / "init.json"
        self.seal_key = home / "secrets" / "seal.key"
        self.configuration.update(settings or {})

    def __enter__(self) -> SingleServer:
        self.keys.parent.mkdir(parents=True)
        if self.seal == {"static": {}}:
            self.seal_key.write_text(os.urandom(32).hex())
            self.configuration["seal"] = {"static": {"current_key_id": "one", "current_key": self.seal_key.read_text()}}
        elif self.seal:
            self.configuration["seal"] = self.seal
        self.start()
        try:
            kind = "recovery" if self.seal else "secret"
            body = dict(zip([f"{kind}_shares", f"{kind}_threshold"], self.numbers, strict=True))
            self.keys.write_text(self.request("PUT", "sys/init", body).text)
            self.token = json.loads(self.keys.read_text())["root_token"]
            self.unseal([] if self.seal else self.shares())
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_error: object) -> None:
        self.stop()

    def shares(self) -> list[str]:
        return shares_in(self.keys)

    def options(self, **more: object) -> dict[str, t.Any]:
        """Return the options of a module that talks to this server."""
        return {
            "url": [self.url],
            "token": self.token,
            **{name: str(value) if isinstance(value, pathlib.Path) else value for name, value in more.items()},
        }

    def play(self, playbook: str, *arguments: object, fails: bool = False, **variables: object) -> str:
        """Run a playbook, and return its output on one line."""
        given = {
            "holdfast_home": self.home,
            "holdfast_service": "server",
            "holdfast_seal": self.seal,
            "ansible_connection": "local",
        }
        inventory = {
            "holdfast": {"vars": {**given, **variables}, "hosts": {"n1": {"holdfast_node_api_addr": self.url}}}
        }
        (self.home / "hosts.json").write_text(json.dumps(inventory, default=str))
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("BAO_", "VAULT_"))}
        environment |= {
            "ANSIBLE_COLLECTIONS_PATH": str(collections_path()),
            "ANSIBLE_HOME": str(self.home),
            "ANSIBLE_NOCOLOR": "1",
        }
        command = [
            PROGRAMS / "ansible-playbook",
            "-i",
            self.home / "hosts.json",
            f"holdfast.raft.{playbook}",
            *map(str, arguments),
        ]
        done = subprocess.run(
            command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
        )
        assert bool(done.returncode) == fails, done.stdout + done.stderr
        return " ".join((done.stdout + done.stderr).split())
