# SPDX-License-Identifier: GPL-3.0-or-later
"""A mirror of OpenBao and Vault releases on loopback, signed with a test key."""

from __future__ import annotations

import functools
import hashlib
import http.server
import pathlib
import shutil
import subprocess
import tempfile
import threading
import typing as t


class Signer:
    """A new PGP key with a subkey for signing. With `time`, it was made then and lasted for a day."""

    def __init__(self, time: str = "") -> None:
        self._home = tempfile.TemporaryDirectory()  # The path of the agent's socket must be short.
        self._clock = [f"--faked-system-time={time}!"] if time else []
        self.gpg("--quick-generate-key", "Test <test@example.com>", "ed25519", "cert", "1d" if time else "never")
        self._revocation = next(pathlib.Path(self._home.name, "openpgp-revocs.d").iterdir())
        self.fingerprint = self._revocation.stem
        self.gpg("--quick-add-key", self.fingerprint, "ed25519", "sign")

    def gpg(self, *arguments: str, content: bytes = b"") -> bytes:
        command = [
            "gpg",
            "--homedir",
            self._home.name,
            "--batch",
            "--pinentry-mode=loopback",
            "--passphrase=",
            *self._clock,
            *arguments,
        ]
        return subprocess.run(command, input=content, capture_output=True, check=True).stdout

    @property
    def key(self) -> bytes:
        return self.gpg("--armor", "--export")

    def revoke(self) -> None:
        self.gpg("--import", content=self._revocation.read_bytes().replace(b":-----BEGIN", b"-----BEGIN"))

    def publish(self, archive: pathlib.Path, signature: str) -> None:
        """Write the list of checksums for an archive beside it, and the file `signature`, named after the list."""
        listing = (
            f"{'0' * 64}  {archive.name}.sbom.json\n"
            f"{hashlib.sha256(archive.read_bytes()).hexdigest()}  {archive.name}\n"
        ).encode()
        archive.with_name(signature).with_suffix("").write_bytes(listing)
        archive.with_name(signature).write_bytes(self.gpg("--detach-sign", content=listing))

    def close(self) -> None:
        subprocess.run(["gpgconf", "--homedir", self._home.name, "--kill", "gpg-agent"], check=True)
        shutil.rmtree(self._home.name, ignore_errors=True)  # The agent removes its sockets at the same time.
        self._home.cleanup()


class Mirror(http.server.ThreadingHTTPServer):
    """A server for a directory.

    It records each path with its Authorization header, and ends the transfer of the file `cut` early.
    `failures` are what the next requests get: a status, `closed`, `silent`, `cut`, or None for the file.
    """

    def __init__(self, directory: pathlib.Path) -> None:
        super().__init__(("127.0.0.1", 0), functools.partial(_Handler, directory=str(directory)))
        self.url, self.cut = f"http://127.0.0.1:{self.server_port}", ""
        self.requests: list[tuple[str, str | None]] = []
        self.failures: list[int | str | None] = []
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()

    def close(self) -> None:
        self.shutdown()
        self.server_close()


class _Handler(http.server.SimpleHTTPRequestHandler):
    server: Mirror

    def do_GET(self) -> None:
        failure = self.server.failures.pop(0) if self.server.failures else None
        if failure is None:
            super().do_GET()
        elif isinstance(failure, int):
            self.send_response(failure)
            self.send_header("Retry-After", "3600")
            self.end_headers()
        elif failure == "cut":
            self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: 9000\r\n\r\n" + b"x" * 8000)
        elif failure == "silent":
            self.rfile.read()

    def copyfile(self, source: t.Any, outputfile: t.Any) -> None:
        outputfile.write(source.read(10 if self.path.endswith(f"/{self.server.cut}") else -1))

    def log_message(self, *_arguments: t.Any, **_options: t.Any) -> None:
        self.server.requests.append((self.path, self.headers.get("Authorization")))
