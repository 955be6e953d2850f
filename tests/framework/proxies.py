# SPDX-License-Identifier: GPL-3.0-or-later
"""An HTTP and SOCKS5 proxy, and a real sshd, for the tests of holdfast_proxy. They connect only to loopback."""

from __future__ import annotations

import base64
import contextlib
import os
import pathlib
import select
import shlex
import shutil
import socket
import socketserver
import subprocess
import threading

import pytest

SSHD = shutil.which("sshd", path="/usr/sbin:/usr/bin")
NEEDS_SSHD = pytest.mark.skipif(not SSHD, reason="sshd is not installed")
USER = "operator"
PASSWORD = "s3cr/t@word"
CREDENTIALS = "operator:s3cr%2Ft%40word"


class _Handler(socketserver.StreamRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError):
            if self.rfile.peek(1)[:1] == b"\5":
                self._socks()
            else:
                self._http()

    def _http(self):
        lines = list(iter(lambda: self.rfile.readline().decode().strip(), ""))
        if f"Proxy-Authorization: Basic {base64.b64encode(f'{USER}:{PASSWORD}'.encode()).decode()}" not in lines:
            self.wfile.write(b"HTTP/1.1 407 Proxy Authentication Required\r\n\r\n")
            return
        host, _colon, port = lines[0].split()[1].rpartition(":")
        self._relay(host, int(port), b"HTTP/1.1 200 OK\r\n\r\n", b"HTTP/1.1 503 Service Unavailable\r\n\r\n")

    def _socks(self):
        self.rfile.read(1)
        if b"\2" not in self._field():
            self.wfile.write(b"\5\xff")
            return
        self.wfile.write(b"\5\2")
        self.rfile.read(1)
        if (self._field().decode(), self._field().decode()) != (USER, PASSWORD):
            self.wfile.write(b"\1\1")
            return
        self.wfile.write(b"\1\0")
        is_name = self.rfile.read(4)[3] == 3
        host = self._field().decode() if is_name else socket.inet_ntoa(self.rfile.read(4))
        self._relay(host, int.from_bytes(self.rfile.read(2), "big"), socks_reply(0), socks_reply(5))

    def _field(self):
        return self.rfile.read(self.rfile.read(1)[0])

    def _relay(self, host, port, success, failure):
        self.server.targets.add(f"{host}:{port}")
        if self.server.reply is not None:
            self.wfile.write(self.server.reply)
            return
        with socket.socket() as target:
            if target.connect_ex(("127.0.0.1", port)):
                self.wfile.write(failure)
                return
            self.wfile.write(success)
            _connect(self.connection, target)


def _connect(first: socket.socket, second: socket.socket) -> None:
    """Pass data in both directions until one side closes."""
    peers = {first: second, second: first}
    while True:
        source = select.select(peers, [], [])[0][0]
        if not (data := source.recv(1 << 16)):
            return
        peers[source].sendall(data)


class PortForwarder(socketserver.ThreadingTCPServer):
    """A port of 127.0.0.1 that refuses connections until `open` is called, and then leads to the port `target`."""

    daemon_threads = True

    def __init__(self, target: int) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler, bind_and_activate=False)
        self.server_bind()
        self.target = target
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.is_open = False

    def open(self) -> None:
        self.server_activate()
        self.is_open = True
        threading.Thread(target=self.serve_forever, args=(0.2,), daemon=True).start()

    def finish_request(self, request: socket.socket, _client_address: object) -> None:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.target)) as target:
            _connect(request, target)

    def __exit__(self, *_exc: object) -> None:
        if self.is_open:
            self.shutdown()
        self.server_close()


def socks_reply(status: int) -> bytes:
    return bytes([5, status, 0, 1, 0, 0, 0, 0, 0, 0])


class FakeProxy(socketserver.ThreadingTCPServer):
    """A proxy with a password, for which every host is 127.0.0.1. `reply` replaces its answer to a request."""

    daemon_threads = True
    request_queue_size = 64

    def __init__(self):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.targets = set()
        self.reply = None
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_exc):
        self.shutdown()
        self.server_close()

    def url(self, scheme, credentials=CREDENTIALS):
        return f"{scheme}://{credentials}@127.0.0.1:{self.server_address[1]}"


def ssh_host(directory: pathlib.Path, *settings: str) -> dict[str, str]:
    """Return the variables of a host that is this machine. Its sshd talks through a pipe, and logs to `sshd.log`."""
    directory.mkdir()
    if not os.getuid():
        pathlib.Path("/run/sshd").mkdir(exist_ok=True)  # Only its service creates it.
    key = directory / "key"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
    (directory / "known_hosts").write_text(f"* {key.with_suffix('.pub').read_text()}")
    lines = [*settings, f"HostKey {key}", f"AuthorizedKeysFile {key}.pub", "StrictModes no", f"SetEnv HOME={directory}"]
    (directory / "sshd_config").write_text("\n".join(lines))
    command = f"ProxyCommand={SSHD} -i -f {directory}/sshd_config -E {directory}/sshd.log"
    options = ["-F", os.devnull, "-q", "-o", f"UserKnownHostsFile={directory}/known_hosts", "-o", command]
    return {"ansible_ssh_private_key_file": str(key), "ansible_ssh_common_args": shlex.join(options)}
