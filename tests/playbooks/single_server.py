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
import time
import typing as t

import requests
from local_cluster import collections_path, free_base

PROGRAMS = pathlib.Path(sys.executable).parent
HOLDFAST = str(PROGRAMS / "holdfast")


def until(condition: t.Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while True:
        try:
            if condition():
                return
        except requests.ConnectionError:
            pass
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.05)


class Api:
    """A client of one server."""

    def __init__(self, url: str, token: str = "", ca_cert: pathlib.Path | None = None) -> None:
        self.url, self.token, self.ca_cert = url, token, ca_cert

    def request(self, method: str, path: str, body: object = None) -> requests.Response:
        with requests.Session() as session:
            session.trust_env, session.verify = False, str(self.ca_cert) if self.ca_cert else True
            content = {"data" if isinstance(body, bytes) else "json": body}
            return session.request(method, f"{self.url}/v1/{path}", headers={"X-Vault-Token": self.token}, timeout=60, **content)

    def unseal(self, shares: t.Sequence[str]) -> None:
        for share in shares:
            self.request("PUT", "sys/unseal", {"key": share})
        until(lambda: self.request("GET", "sys/health").status_code == 200)

    def makes_a_root_token(self, shares: t.Sequence[str]) -> bool:
        """Return whether these keys can generate a root token. This validates them independently of the collection."""
        base = "sys/generate-root-token" if self.request("GET", "sys/generate-root-token/attempt").ok else "sys/generate-root"
        started = self.request("PUT", f"{base}/attempt", {}).json()
        nonce = started.get("data", started)["nonce"]
        for share in shares:
            response = self.request("PUT", f"{base}/update", {"key": share, "nonce": nonce}).json()
            if token := (response.get("data") or response).get("encoded_token"):
                return bool(base64.b64decode(token + "=="))
        self.request("DELETE", f"{base}/attempt")
        return False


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
def kms_seal() -> t.Iterator[dict[str, str]]:
    """Run moto's AWS KMS on loopback, and give the settings of a seal that uses it."""
    server = importlib.import_module("moto.moto_server.threaded_moto_server").ThreadedMotoServer("127.0.0.1", 0, verbose=False)
    server.start()
    try:
        seal = {
            "endpoint": f"http://127.0.0.1:{server.get_host_and_port()[1]}",
            "region": "eu-west-1",
            "access_key": "a",
            "secret_key": "b",
        }
        boto3 = importlib.import_module("boto3")
        client = boto3.client("kms", seal["region"], endpoint_url=seal["endpoint"], aws_access_key_id="a", aws_secret_access_key="b")
        yield {**seal, "kms_key_id": client.create_key()["KeyMetadata"]["KeyId"]}
    finally:
        server.stop()


class SingleServer(Api):
    """A context manager for a server that is initialised with three keys and a threshold of two. `keys` is its key file."""

    def __init__(
        self,
        program: str,
        home: pathlib.Path,
        seal: dict[str, t.Any] | None = None,
        port: int = 0,
        settings: dict[str, t.Any] | None = None,
    ) -> None:
        self.program, self.home, self.seal, self.settings = program, home, seal, settings or {}
        self.keys, self.seal_key = home / "secrets" / "init.json", home / "secrets" / "seal.key"
        self.port = port or free_base()
        super().__init__(f"http://127.0.0.1:{self.port}")

    def start(self, node_id: str = "n1") -> None:
        """Start the server without initialising it, and wait until it responds."""
        for directory in ("data", "secrets"):
            (self.home / directory).mkdir(parents=True)
        configuration = {
            "storage": {"raft": {"path": str(self.home / "data"), "node_id": node_id, "performance_multiplier": "1"}},
            "listener": {"tcp": {"address": f"127.0.0.1:{self.port}", "tls_disable": True}},
            "api_addr": self.url,
            "cluster_addr": f"https://127.0.0.1:{self.port + 1}",
            "disable_mlock": True,
            **self.settings,
            **({"seal": self.seal} if self.seal else {}),
        }
        if self.seal == {"static": {}}:
            self.seal_key.write_text(os.urandom(32).hex())
            configuration["seal"] = {"static": {"current_key_id": "one", "current_key": self.seal_key.read_text()}}
        (self.home / "server.json").write_text(json.dumps(configuration))
        with (self.home / "log").open("wb") as log:
            command = [self.program, "server", f"-config={self.home / 'server.json'}"]
            self.process = subprocess.Popen(
                command, stdout=log, stderr=log, env={"HOME": str(self.home), "AWS_EC2_METADATA_DISABLED": "true"}
            )
        try:
            until(lambda: self.request("GET", "sys/seal-status").ok)
        except BaseException:
            self.__exit__()
            raise

    def __enter__(self) -> SingleServer:
        self.start()
        try:
            kind = "recovery" if self.seal else "secret"
            self.keys.write_text(self.request("PUT", "sys/init", {f"{kind}_shares": 3, f"{kind}_threshold": 2}).text)
            self.token = json.loads(self.keys.read_text())["root_token"]
            self.unseal([] if self.seal else self.shares())
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_error: object) -> None:
        self.process.kill()
        self.process.wait()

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
        given = {"holdfast_home": self.home, "holdfast_service": "server", "holdfast_seal": self.seal, "ansible_connection": "local"}
        inventory = {"holdfast": {"vars": {**given, **variables}, "hosts": {"n1": {"holdfast_node_api_addr": self.url}}}}
        (self.home / "hosts.json").write_text(json.dumps(inventory, default=str))
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("BAO_", "VAULT_"))}
        environment |= {"ANSIBLE_COLLECTIONS_PATH": str(collections_path()), "ANSIBLE_HOME": str(self.home), "ANSIBLE_NOCOLOR": "1"}
        command = [PROGRAMS / "ansible-playbook", "-i", self.home / "hosts.json", f"holdfast.raft.{playbook}", *map(str, arguments)]
        done = subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        assert bool(done.returncode) == fails, done.stdout + done.stderr
        return " ".join((done.stdout + done.stderr).split())
