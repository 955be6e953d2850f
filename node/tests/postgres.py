# SPDX-License-Identifier: Apache-2.0
"""A private PostgreSQL server for tests, with its own directory and port, TLS, and an unprivileged user."""

from __future__ import annotations

import datetime
import ipaddress
import os
import pwd
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

PASSWORD = "planted-9f3c1-password"
_MISSING = "PostgreSQL (initdb, postgres) is not installed here"


def programs() -> Path | None:
    """Return the directory that contains initdb and postgres, or None."""
    found = shutil.which("initdb")
    places = [Path(found).resolve().parent] if found else []
    places += sorted(Path("/usr/lib/postgresql").glob("*/bin"), reverse=True)
    return next((place for place in places if (place / "postgres").exists() and (place / "initdb").exists()), None)


def certificate(folder: Path) -> None:
    """Write server.crt and server.key for 127.0.0.1."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "postgres of a test")])
    now = datetime.datetime.now(datetime.UTC)
    made = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - datetime.timedelta(hours=1))
        .not_valid_after(now + datetime.timedelta(days=1))
        .add_extension(x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address("127.0.0.1"))]), critical=False)
        .add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        .sign(key, hashes.SHA256())
    )
    (folder / "server.crt").write_bytes(made.public_bytes(serialization.Encoding.PEM))
    (folder / "server.key").write_bytes(
        key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    )
    (folder / "server.key").chmod(0o600)


class Postgres:
    """One database server; `url()` for a database of it."""

    missing = _MISSING

    def __init__(self, *, durable: bool = False, port: int = 0) -> None:
        """Prepare a server. `durable` enables fsync, as in production. The default port is an ephemeral one."""
        self._fsync = f"fsync={'on' if durable else 'off'}"
        place = programs()
        assert place is not None, _MISSING
        self._place = place
        self._user: dict[str, object] = {}
        self.folder = Path(tempfile.mkdtemp(prefix="holdfast-pg-"))
        if os.getuid() == 0:
            nobody = pwd.getpwnam("nobody")
            self._user = {"user": nobody.pw_uid, "group": nobody.pw_gid, "extra_groups": []}
        self.data = self.folder / "data"
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", port))
            self.port = int(probe.getsockname()[1])
        self.process: subprocess.Popen[bytes] | None = None
        (self.folder / "password").write_text(PASSWORD)
        certificate(self.folder)
        self._own()
        self._run(
            "initdb", "-D", self.data, "-U", "holdfast", "-A", "scram-sha-256", "--no-sync", "-E", "UTF8",
            "--locale=C", f"--pwfile={self.folder / 'password'}",
        )  # fmt: skip
        (self.data / "pg_hba.conf").write_text(
            "hostssl all all 127.0.0.1/32 scram-sha-256\nlocal all all scram-sha-256\n"
        )
        self.start()

    def _own(self) -> None:
        if self._user:
            for path in (self.folder, *self.folder.rglob("*")):
                os.chown(path, int(str(self._user["user"])), int(str(self._user["group"])))

    def _run(self, program: str, *arguments: object) -> None:
        done = subprocess.run(
            [self._place / program, *map(str, arguments)],
            check=False,
            capture_output=True,
            cwd=self.folder,
            **self._user,
        )
        assert done.returncode == 0, f"{program} failed: {done.stderr.decode(errors='replace')[-2000:]}"

    def start(self) -> None:
        """Start the server and wait until it accepts connections."""
        with (self.folder / "log").open("ab") as log:
            self.process = subprocess.Popen(
                [
                    self._place / "postgres",
                    "-D",
                    self.data,
                    "-p",
                    str(self.port),
                    "-h",
                    "127.0.0.1",
                    "-k",
                    self.folder,
                    "-c",
                    "ssl=on",
                    "-c",
                    f"ssl_cert_file={self.folder}/server.crt",
                    "-c",
                    f"ssl_key_file={self.folder}/server.key",
                    "-c",
                    self._fsync,
                    "-c",
                    "max_connections=40",
                ],
                stdout=log,
                stderr=log,
                cwd=self.folder,
                **self._user,
            )
        for _ in range(1200):
            done = subprocess.run(
                [self._place / "pg_isready", "-h", "127.0.0.1", "-p", str(self.port), "-q"], check=False
            )
            if done.returncode == 0:
                return
            time.sleep(0.05)
        raise AssertionError((self.folder / "log").read_text()[-2000:])

    def stop(self, how: signal.Signals = signal.SIGINT) -> None:
        """Stop the server. SIGINT is a fast shutdown, and SIGQUIT simulates a crash."""
        if self.process is not None and self.process.poll() is None:
            self.process.send_signal(how)
            self.process.wait(30)

    def restart(self, how: signal.Signals = signal.SIGINT) -> None:
        """Restart the server, which drops every connection."""
        self.stop(how)
        self.start()

    def url(self, database: str = "postgres", **more: str) -> str:
        """Return a connection_url for the database."""
        options = {"sslmode": "verify-full", "sslrootcert": str(self.folder / "server.crt"), **more}
        query = "&".join(f"{name}={value}" for name, value in options.items())
        return f"postgres://holdfast:{PASSWORD}@127.0.0.1:{self.port}/{database}?{query}"

    def close(self) -> None:
        """Stop the server and remove its files."""
        self.stop()
        shutil.rmtree(self.folder, ignore_errors=True)
