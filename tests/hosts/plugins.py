# SPDX-License-Identifier: GPL-3.0-or-later
"""The real plugins of OpenBao for scenarios, and an LDAP server with a client that keeps logging in.

BAO_PLUGINS names a directory with the executables, each named like `auth-ldap-0.2.0`.
"""

from __future__ import annotations

import contextlib
import os
import pathlib
import platform
import shutil
import socket
import subprocess
import tarfile
import threading
import time
import typing as t

import requests
from framework import login
from framework.release_mirror import Signer
from framework.waiting import until

TARGETS = {"x86_64": "amd64_v1", "aarch64": "arm64_v8"}
USER, PASSWORD, SUFFIX = "alice", "her-password", "dc=example"
LDAP_PORT = 3890
ENTRIES = f"""dn: {SUFFIX}
objectClass: organization
objectClass: dcObject
o: example

dn: cn={USER},{SUFFIX}
objectClass: person
sn: {USER}
userPassword: {PASSWORD}

dn: cn=ann,{SUFFIX}
objectClass: person
sn: ann
userPassword: {login.PASSWORD}
"""


def executable(entry: str) -> pathlib.Path:
    return pathlib.Path(os.environ.get("BAO_PLUGINS", os.devnull), entry.replace(" ", "-"))


def missing(entries: t.Collection[str]) -> str:
    """Return the reason why a scenario cannot have these entries of holdfast_plugins, or ""."""
    if names := [executable(entry).name for entry in entries if not executable(entry).is_file()]:
        return f"no BAO_PLUGINS names a directory with {', '.join(names)}"
    if any(entry.startswith("auth-ldap") for entry in entries) and not shutil.which("slapd"):
        return "slapd is not installed"
    return ""


def publish(executables: t.Mapping[str, pathlib.Path], place: pathlib.Path) -> dict[str, str]:
    """Put the executable of each entry into `place` in the publisher's layout. Return the variables to install them."""
    with contextlib.closing(Signer()) as signer:
        for entry, path in executables.items():
            name, version = entry.split()
            program = f"openbao-plugin-{name}_linux_{TARGETS[platform.machine()]}"
            archive = place / f"{name}-v{version}" / f"{program}.tar.gz"
            archive.parent.mkdir(parents=True)
            with tarfile.open(archive, "w:gz", compresslevel=1) as tar:
                tar.add(path.resolve(), program)
            pathlib.Path(f"{archive}.sig").write_bytes(signer.gpg("--detach-sign", content=archive.read_bytes()))
        (place / "key.asc").write_bytes(signer.key)
    return {"holdfast_release_mirror": place.as_uri(), "holdfast_release_key": f"{place}/key.asc"}


def start_directory(place: pathlib.Path, address: str) -> dict[str, str]:
    """Start slapd with two users, and return the settings of an auth method. It ends with the scenario's namespaces."""
    (place / "data").mkdir(parents=True)
    configuration = place / "slapd.conf"
    configuration.write_text(
        f"include /etc/ldap/schema/core.schema\ndatabase ldif\nsuffix {SUFFIX}\ndirectory {place}/data\n"
    )
    subprocess.run(["slapadd", "-f", configuration], input=ENTRIES, text=True, check=True)
    url = f"ldap://{address}:{LDAP_PORT}"
    subprocess.run(["slapd", "-f", configuration, "-h", url], check=True)

    def listens() -> bool:
        with socket.socket() as client:
            return client.connect_ex((address, LDAP_PORT)) == 0

    until(listens)
    return {"url": url, "userdn": SUFFIX, "userattr": "cn", "token_type": "batch"}


class Logins:
    """A client that logs in at each of `paths` on every server in turn, until it is stopped.

    `errors` are the responses that no election explains. A mount without its plugin responds with status 404.
    """

    def __init__(self, session: requests.Session, urls: t.Sequence[str], paths: t.Sequence[str]) -> None:
        self.errors: set[str] = set()
        self.count = 0
        self._session = session
        self._session.headers.pop("X-Vault-Token", None)
        self._targets = [f"{url}/v1/{path}/login/{USER}" for url in urls for path in paths]
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._repeat, daemon=True)
        self._thread.start()

    def _repeat(self) -> None:
        while not self._stopped.wait(0.3):
            self._try_all()

    def _try_all(self) -> bool:
        count_before = self.count
        for target in self._targets:
            with contextlib.suppress(requests.RequestException):
                response = self._session.post(target, json={"password": PASSWORD}, timeout=5)
                if response.ok and response.json()["auth"]["client_token"]:
                    self.count += 1
                elif response.status_code < 500:
                    self.errors.add(f"{time.strftime('%X')} {target}: {response.status_code} {response.text.strip()}")
        return self.count == count_before + len(self._targets)

    def stop(self) -> None:
        """Stop, and wait until every login works. Raise TimeoutError if one does not."""
        self._stopped.set()
        self._thread.join()
        until(self._try_all, lambda: sorted(self.errors)[-3:])
