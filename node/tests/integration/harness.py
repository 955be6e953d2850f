# SPDX-License-Identifier: Apache-2.0
"""Real server processes on loopback: start, kill, pause, and talk to them as a client would."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
import weakref
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import urllib3

from holdfast.eventloop import watchdog
from tests.integration.forked import ForkedProcess, can_fork
from tests.polling import wait_for
from tests.ports import free_ports

SOURCE = Path(__file__).parents[2] / "src"
HOLDFAST = [sys.executable, "-m", "holdfast"]
_RESPONSE_TIMEOUT_S = 30.0
_STOP_TIMEOUT_S = 20.0


def environment(**extra_variables: str) -> dict[str, str]:
    """Return the environment for a server or a command, without inherited BAO_* and VAULT_* variables."""
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(("BAO_", "VAULT_"))}
    return inherited | {"PYTHONPATH": f"{SOURCE}:{SOURCE.parent}"} | extra_variables


def _spawn(
    program: list[str], arguments: Sequence[str], variables: dict[str, str], streams: Sequence[Path], forks: bool
) -> subprocess.Popen[bytes] | ForkedProcess:
    """Start a process. `streams` has the files for its standard input, output and error."""
    with streams[0].open("rb") as stdin, streams[1].open("ab") as stdout, streams[2].open("ab") as stderr:
        if forks and program == HOLDFAST and can_fork(variables, environment()):
            return ForkedProcess(arguments, variables, streams)
        return subprocess.Popen([*program, *arguments], stdin=stdin, stdout=stdout, stderr=stderr, env=variables)


def run_command(
    arguments: Sequence[str], variables: dict[str, str], stdin: str = ""
) -> subprocess.CompletedProcess[str]:
    """Run `holdfast ARGUMENTS` in the environment `variables`, and return its status and output."""
    with tempfile.TemporaryDirectory() as folder:
        streams = [Path(folder, name) for name in ("stdin", "stdout", "stderr")]
        streams[0].write_text(stdin, encoding="utf-8")
        process = _spawn(HOLDFAST, arguments, variables, streams, Server.forks)
        try:
            status = process.wait(120)
        finally:
            process.kill()
        stdout, stderr = (path.read_text(encoding="utf-8") for path in streams[1:])
    return subprocess.CompletedProcess(arguments, status, stdout, stderr)


class Answer:
    """The status, headers and body of a response. The status is 0 if there was no response."""

    def __init__(self, status: int, body: bytes, headers: dict[str, str] | None = None) -> None:
        self.status = status
        self.body = body
        self.headers = headers or {}

    @property
    def json(self) -> Any:
        return json.loads(self.body) if self.body else {}

    @property
    def data(self) -> Any:
        return self.json.get("data") or {}


SERVERS: list[weakref.ref[Server]] = []  # for the random pauses
LOGS: dict[Path, int] = {}  # each started server's log, and how much of it `held` has read


def held() -> list[str]:
    """Return the log lines since the last call that report a blocked event loop (eventloop/watchdog.py)."""
    found = []
    for log, start in list(LOGS.items()):
        if not log.exists():
            del LOGS[log]
            continue
        with log.open("rb") as file:
            file.seek(start)
            text = file.read()
        LOGS[log] = start + len(text)
        found += [
            f"{log.parent.name}: {line}"
            for line in text.decode(errors="replace").splitlines()
            if watchdog.MESSAGE in line
        ]
    return found


class Server:
    """One holdfast process, or one of another `program` that takes the same command and configuration."""

    program = HOLDFAST
    forks = False  # The tests switch this on (forked.py). Benchmarks measure new interpreters.
    performance_multiplier: int | None = None  # None keeps the default of the program.

    def __init__(
        self, folder: Path, node_id: str, data: Path | None = None, tls: tuple[Path, Path] | None = None
    ) -> None:
        self.node_id = node_id
        self.folder = folder
        self.data = data or folder / "data"
        folder.mkdir(parents=True, exist_ok=True)
        self.api_port, self.cluster_port = free_ports(2)
        self.address = f"{'https' if tls else 'http'}://127.0.0.1:{self.api_port}"
        self.process: subprocess.Popen[bytes] | ForkedProcess | None = None
        self.token = ""
        self.environment: dict[str, str] = {}  # beside this process's own
        self.wrapper: list[str] = []  # a command that runs the server's, given as its arguments
        self.config = folder / "config.json"
        self.log = folder / "log"
        self._signalling = threading.Lock()
        self._stopped_by_test = False
        SERVERS.append(weakref.ref(self))
        raft: dict[str, Any] = {"path": str(self.data), "node_id": node_id}
        if self.performance_multiplier:
            raft["performance_multiplier"] = self.performance_multiplier
        trust: dict[str, Any] = {"ca_certs": str(tls[0])} if tls else {}
        self._pool = urllib3.PoolManager(maxsize=32, retries=False, **trust)
        listener: dict[str, Any] = {
            "address": f"127.0.0.1:{self.api_port}",
            "cluster_address": f"127.0.0.1:{self.cluster_port}",
        }
        if tls:
            listener |= {"tls_cert_file": str(tls[0]), "tls_key_file": str(tls[1])}
        else:
            listener["tls_disable"] = True
        self.config.write_text(
            json.dumps(
                {
                    "storage": {"raft": raft},
                    "listener": {"tcp": listener},
                    "api_addr": self.address,
                    "cluster_addr": f"https://127.0.0.1:{self.cluster_port}",
                }
            )
        )

    def launch(self, *flags: str) -> None:
        """Start the process, with `flags` or else with its configuration file. It may end by itself."""
        flags = flags or (f"-config={self.config}",)
        LOGS.setdefault(self.log, 0)
        program = [*self.wrapper, *self.program]
        streams = (Path(os.devnull), self.log, self.log)
        self.process = _spawn(program, ["server", *flags], environment(**self.environment), streams, self.forks)

    def recover(self, *flags: str) -> subprocess.CompletedProcess[str]:
        """Run `operator raft recover` with this server's configuration."""
        return run_command(["operator", "raft", "recover", f"-config={self.config}", *flags], environment())

    def start(self) -> None:
        self.launch()
        wait_for(lambda: self.get("sys/seal-status").status == 200 or self.ended(), f"{self.node_id} answers")
        assert not self.ended(), self.log.read_text()[-2000:]

    def start_with(self, hcl: str, *flags: str) -> None:
        """Start with the configuration `hcl`, or with `flags` alone, and take the address from the banner."""
        if hcl:
            self.config = self.folder / "server.hcl"
            self.config.write_text(hcl, encoding="utf-8")
            flags = (f"-config={self.config}", *flags)
        self.launch(*flags)
        wait_for(lambda: self.ended() or self.output(), f"{self.node_id} starts")
        address, tls = self.expect_output(r'Listener 1: tcp \(addr: "([^"]+)", tls: "(\w+)"\)').groups()
        scheme = "http" if tls == "disabled" else "https"
        self.address = f"{scheme}://{address}"

    def output(self) -> str:
        return self.log.read_text(encoding="utf-8")

    def expect_output(self, pattern: str) -> re.Match[str]:
        """Wait for `pattern` to appear in the output, and return the first match."""
        wait_for(lambda: self.ended() or re.search(pattern, self.output()), f"{pattern!r} is in {self.log}")
        match = re.search(pattern, self.output())
        assert match, f"the server ended without printing {pattern!r}:\n{self.output()}"
        return match

    def ended(self) -> bool:
        return self.process is None or self.process.poll() is not None

    def kill(self) -> None:
        assert self.process is not None
        self.process.kill()
        self.process.wait()

    def stop(self) -> int:
        assert self.process is not None
        self.process.terminate()
        try:
            return self.process.wait(_STOP_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self.kill()
            raise AssertionError(f"{self.node_id} did not stop within {_STOP_TIMEOUT_S} s") from None

    def signal(self, number: signal.Signals) -> None:
        assert self.process is not None
        with self._signalling:
            if number in (signal.SIGSTOP, signal.SIGCONT):
                self._stopped_by_test = number == signal.SIGSTOP
            self.process.send_signal(number)

    def pause(self, seconds: float) -> None:
        """Keep the process from running for `seconds`, unless the test has stopped it."""
        with self._signalling:
            if (process := self.process) and not self._stopped_by_test:
                process.send_signal(signal.SIGSTOP)
                time.sleep(seconds)
                process.send_signal(signal.SIGCONT)

    def request(
        self,
        method: str,
        path: str,
        body: Any = None,
        token: str | None = None,
        timeout: float | None = None,
        headers: dict[str, str] | None = None,
    ) -> Answer:
        """Send a request. A late response has the status 0 if `timeout` is given, and else fails the test."""
        headers = {"X-Vault-Request": "true", **(headers or {})}
        if token or (token is None and self.token):
            headers["X-Vault-Token"] = token or self.token
        data = body if isinstance(body, bytes) or body is None else json.dumps(body).encode()
        try:
            answer = self._pool.request(
                method,
                f"{self.address}/v1/{path}",
                body=data,
                headers=headers,
                redirect=False,
                timeout=timeout or _RESPONSE_TIMEOUT_S,
            )
        except urllib3.exceptions.HTTPError as error:
            if timeout is None and isinstance(error, urllib3.exceptions.ReadTimeoutError):
                raise AssertionError(f"{self.node_id} did not respond to {method} {path[:200]}") from None
            return Answer(0, b"")
        return Answer(answer.status, answer.data, {k.lower(): v for k, v in answer.headers.items()})

    def get(self, path: str, **more: Any) -> Answer:
        return self.request("GET", path, **more)

    def post(self, path: str, body: Any = None, **more: Any) -> Answer:
        return self.request("POST", path, body, **more)


class ServerGroup:
    """A cluster of local servers, with its unseal keys and root token."""

    def __init__(
        self, folder: Path, tls: tuple[Path, Path] | None = None, settings: dict[str, Any] | None = None
    ) -> None:
        self.folder = folder
        self.settings = settings or {}  # added to the top level of each server's configuration
        self.listener: dict[str, Any] = {}  # added to its listener
        self.tls = tls
        self.servers: dict[str, Server] = {}
        self.keys: list[str] = []
        self.threshold = 2
        self.token = ""

    def add(self, node_id: str, data: Path | None = None) -> Server:
        server = self.servers[node_id] = Server(self.folder / node_id, node_id, data, self.tls)
        configuration = json.loads(server.config.read_text())
        configuration["listener"]["tcp"] |= self.listener
        server.config.write_text(json.dumps(configuration | self.settings))
        server.token = self.token
        server.start()
        return server

    def build(self, count: int = 3, node_id: str = "n{}") -> ServerGroup:
        first = self.add(node_id.format(1))
        answer = first.post("sys/init", {"secret_shares": 3, "secret_threshold": self.threshold})
        assert answer.status == 200, answer.body
        self.keys, self.token = answer.json["keys"], answer.json["root_token"]
        first.token = self.token
        self.unseal(first)
        wait_for(lambda: first.get("sys/health").status == 200, "the first server leads")
        for number in range(2, count + 1):
            self.join(self.add(node_id.format(number)), first)
        self.wait_voters(count)
        return self

    def unseal(self, server: Server) -> None:
        for key in self.keys[: self.threshold]:
            answer = server.post("sys/unseal", {"key": key})
            assert answer.status == 200, answer.body
        wait_for(lambda: not server.get("sys/seal-status").json["sealed"], f"{server.node_id} is unsealed")

    def join(self, server: Server, leader: Server, **more: Any) -> None:
        answer = server.post("sys/storage/raft/join", {"leader_api_addr": leader.address, **self._trust(), **more})
        assert answer.json == {"joined": True}, answer.body
        self.unseal(server)

    def _trust(self) -> dict[str, str]:
        return {"leader_ca_cert": self.tls[0].read_text()} if self.tls else {}

    def running(self) -> list[Server]:
        return [s for s in self.servers.values() if not s.ended()]

    def leader(self, timeout: float = 60.0) -> Server:
        def find() -> Server | None:
            for server in self.running():
                if server.get("sys/health", timeout=2.0).status == 200:
                    return server
            return None

        try:
            found: Server = wait_for(find, "there is an active server", timeout)
        except AssertionError:
            for server in self.servers.values():
                status = server.process and server.process.poll()
                assert status in (None, 0, -signal.SIGKILL), f"no leader, and {server.node_id} ended with {status}"
            raise
        return found

    def configuration(self) -> dict[str, Any]:
        answer = self.leader().get("sys/storage/raft/configuration")
        return {s["node_id"]: s for s in answer.data["config"]["servers"]}

    def wait_voters(self, count: int) -> None:
        def voters() -> bool:
            return bool(sum(s["voter"] for s in self.configuration().values()) == count)

        wait_for(voters, f"there are {count} voters")

    def mount(self) -> None:
        answer = self.leader().post("sys/mounts/secret", {"type": "kv", "options": {"version": "2"}})
        assert answer.status == 204, answer.body

    def close(self) -> None:
        for server in self.servers.values():
            if server.process is not None and server.process.poll() is None:
                server.process.send_signal(signal.SIGCONT)
                server.process.kill()
                server.process.wait()
