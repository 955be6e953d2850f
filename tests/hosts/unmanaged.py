# SPDX-License-Identifier: GPL-3.0-or-later
"""A cluster in a layout of tests/framework/layouts.py, which is installed and inspected without the collection."""

from __future__ import annotations

import functools
import hashlib
import json
import os
import pathlib
import re
import shutil
import stat
import typing as t
import zipfile

import yaml
from framework import layouts
from framework.waiting import until

from .lab import Lab
from .machine import call
from .packages import RELEASE_OF_PRODUCT

# Below these directories, the layout and the collection have only paths that match NAMES. Logs are meant to stay.
SEARCHED = ("etc", "opt", "usr/bin", "usr/lib/systemd/system", "usr/local", "var/lib")
NAMES = re.compile("vault|bao|holdfast")
SERVER_DATA = ("vault.db", "raft", "node-id")
CERTIFICATE = "openssl req -config /dev/null -x509 -days 365 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256"


class Unmanaged:
    """The servers that `install` has set up, and their state at that time."""

    def __init__(self, lab: Lab, layout_name: str) -> None:
        self._lab, self._layout_name = lab, layout_name
        self._layout = layouts.describe(layout_name)
        self._files: dict[str, dict[str, str]] = {}  # Keyed by host.
        self._identity: dict[str, t.Any] = {}

    def install(self, names: list[str]) -> None:
        """Make the machines a cluster, and give the lab's inventory the variables of docs/start/existing-cluster.md."""
        lab, layout = self._lab, self._layout
        self._issue(lab.ca, "basicConstraints=critical,CA:true", "keyUsage=critical,keyCertSign")
        for name in names:
            self._write_files(name, peers=[peer for peer in names if peer != name])
        for name in names:
            self._copy_program(name)
        units = " ".join((layout.unit, *layout.other_units))
        for name in names:
            lab.machines[name].shell(f"systemctl daemon-reload && systemctl enable --now {units}")
        self._form_cluster(names)
        if layout.audit_log and not layout.declares_audit:
            self._request(names[0], "sys/audit/file", type="file", options={"file_path": layout.audit_log})

        self._files = {name: self._list_files(name) for name in names}
        self._identity = self._read_identity()
        lab.variables.update(
            holdfast_service=layout.unit, holdfast_token_file="~/init.json", holdfast_shares_file="~/init.json"
        )
        if layout.scheme == "https":
            lab.variables["holdfast_ca_cert"] = str(lab.ca)
        else:
            lab.variables["holdfast_node_api_addr"] = "http://{{ ansible_host }}:8200"

    def _issue(self, certificate: pathlib.Path, *extensions: str) -> None:
        """Create the CA's certificate, or one that the CA signs. Its key gets the suffix `.key`."""
        ca = self._lab.ca
        command = [*CERTIFICATE.split(), "-subj", f"/CN={certificate.stem}"]
        command += ["-out", str(certificate), "-keyout", str(certificate.with_suffix(".key"))]
        if certificate != ca:
            command += ["-CA", str(ca), "-CAkey", str(ca.with_suffix(".key"))]
        call(*command, *(word for extension in extensions for word in ("-addext", extension)))

    def _certify(self, name: str) -> tuple[pathlib.Path, pathlib.Path]:
        """Issue a host's certificate on the controller, and return its path and that of its key."""
        certificate = self._lab.home / f"{name}.pem"
        address = self._lab.machines[name].address
        self._issue(certificate, "basicConstraints=CA:false", f"subjectAltName=IP:{address},IP:127.0.0.1")
        return certificate, certificate.with_suffix(".key")

    def _write_files(self, name: str, peers: list[str]) -> None:
        machines = self._lab.machines
        contents = [path.read_text() for path in (*self._certify(name), self._lab.ca)]
        host = layouts.Host(name, machines[name].address, [machines[peer].address for peer in peers], *contents)
        layout = layouts.describe(self._layout_name, host)
        layout.write(machines[name].root)
        user, group, home = layout.account
        commands = [
            f"groupadd --force --system {group}",
            f"useradd --system --gid {group} --home-dir {home} --shell /bin/false {user}",
            *(f"chown {entry.owner}:{entry.group} {entry.path}" for entry in (*layout.directories, *layout.files)),
        ]
        machines[name].shell(" && ".join(commands))

    def _copy_program(self, name: str) -> None:
        program = self._path(name, self._layout.program)
        with zipfile.ZipFile(self._lab.packages.archives[RELEASE_OF_PRODUCT[self._layout.product]]) as release:
            (member,) = release.namelist()
            with release.open(member) as source, program.open("wb") as target:
                shutil.copyfileobj(source, target)
        program.chmod(0o755)

    def _form_cluster(self, names: list[str]) -> None:
        """Initialise the first server, unseal all, and wait until they vote. They join by their `retry_join`."""
        lab, first = self._lab, names[0]
        until(lambda: self._request(first, "sys/seal-status"), lambda: f"{first} does not respond", seconds=60)
        # The CA is not in the same place on every layout's hosts.
        printed = lab.machines[first].shell(
            f"{self._layout.program} operator init -format=json -tls-skip-verify -address={lab.url(first)}"
        )
        lab.keys.touch(0o600)
        lab.keys.write_text(printed.stdout)
        unseal_keys = json.loads(printed.stdout)["unseal_keys_b64"] or []  # There are none with auto-unseal.
        for name in names:
            self._unseal(name, unseal_keys[:3])
        until(
            lambda: sum(member["voter"] for member in self._members(first)) == len(names),
            lambda: f"not all servers vote: {self._members(first)}",
        )

    def _unseal(self, name: str, keys: list[str]) -> None:
        """Submit the keys, and wait until the server is unsealed. It rejects them until it has found the leader."""
        for key in keys:
            submit = functools.partial(self._request, name, "sys/unseal", key=key)
            until(submit, lambda: f"{name} accepts no unseal key", seconds=60)
        until(lambda: not self._request(name, "sys/seal-status")["sealed"], lambda: f"{name} stays sealed", seconds=60)

    def _request(self, name: str, path: str, /, **body: t.Any) -> t.Any:
        response = self._lab.request("POST" if body else "GET", name, path, body or None)
        response.raise_for_status()
        return response.json() if response.content else {}

    def _members(self, name: str) -> list[dict[str, t.Any]]:
        return self._request(name, "sys/storage/raft/configuration")["data"]["config"]["servers"]

    def _path(self, name: str, path: str) -> pathlib.Path:
        return self._lab.machines[name].root / path.lstrip("/")

    def write_added_hosts(self, names: list[str]) -> str:
        """Write an inventory with only these new hosts and their certificates, and return its path."""
        hosts = {}
        for name in names:
            hosts[name] = {"ansible_host": self._lab.machines[name].address}
            if self._layout.scheme == "https":
                certificate, key = self._certify(name)
                hosts[name].update(holdfast_tls_cert=str(certificate), holdfast_tls_key=str(key))
        path = self._lab.home / "added.yml"
        path.write_text(yaml.safe_dump({self._lab.service: {"hosts": hosts}}))
        return str(path)

    def adopted_hosts(self) -> list[str]:
        """Return the hosts whose unit is active with a program that the collection has installed."""
        unit = self._layout.unit
        command = f"systemctl is-active --quiet {unit} && readlink /proc/$(systemctl show -P MainPID {unit})/exe"
        prefix = f"/opt/{self._layout.product}-releases/"
        return [
            name
            for name in self._files
            if self._path(name, f"/etc/systemd/system/{unit}.service").exists()  # This saves a login.
            and self._lab.machines[name].shell(command, check=False).stdout.startswith(prefix)
        ]

    def _read_identity(self) -> dict[str, t.Any]:
        identity = {}
        for name in self._files:
            status = self._request(name, "sys/seal-status")
            for field in ("cluster_id", "cluster_name", "version", "type"):
                identity[f"the {field} of {name}"] = status.get(field)
        for member in self._members(next(iter(self._files))):
            identity[f"the member {member['node_id']}"] = member["address"]
        return identity

    def changed_identity(self) -> list[str]:
        """Return the changes of the cluster's ID, name, version, seal and members since `install`."""
        return _differences(self._identity, self._read_identity())

    def wait_for_audit(self) -> None:
        """Wait until an audit log grows, if the layout has one. The clients must be running."""
        if not self._layout.audit_log:
            return
        logs = [self._path(name, self._layout.audit_log) for name in self._files]

        def total_size() -> int:
            return sum(log.stat().st_size for log in logs if log.exists())

        before = total_size()
        until(lambda: total_size() > before, lambda: f"{self._layout.audit_log} grows on no host", seconds=20)

    def _list_files(self, name: str) -> dict[str, str]:
        """Describe a host's accounts and files that belong to a server. Data and logs only have to exist."""
        root, layout = self._lab.machines[name].root, self._layout
        listing = {}
        for database in ("passwd", "group"):
            for line in filter(NAMES.search, (root / "etc" / database).read_text().splitlines()):
                listing[f"{line.partition(':')[0]} in /etc/{database}"] = line
        for directory in SEARCHED:
            for file in (root / directory).rglob("*"):
                path = f"/{file.relative_to(root)}"
                if NAMES.search(path) and not f"{path}/".startswith(f"{layout.data_dir}/"):
                    listing[path] = _describe_file(file)
        for path in filter(None, (layout.data_dir, os.path.dirname(layout.audit_log))):
            if self._path(name, path).is_dir():
                listing[path] = "a directory"
        return listing

    def changed_files(self, name: str, removed: bool) -> list[str]:
        """Return the changes of a host's files since `install`.

        If the server was `removed`, its unit must be stopped and disabled, and its data must be gone.
        """
        expected, found = dict(self._files[name]), self._list_files(name)
        unit = f"{self._layout.unit}.service"
        if removed:
            del expected[f"/etc/systemd/system/multi-user.target.wants/{unit}"]
            for entry in SERVER_DATA:
                path = f"{self._layout.data_dir}/{entry}"
                if self._path(name, path).exists():
                    found[path] = "still there"
        state = self._lab.machines[name].shell(f"systemctl is-enabled {unit}; systemctl is-active {unit}", check=False)
        expected[unit] = "disabled, inactive" if removed else "enabled, active"
        found[unit] = ", ".join(state.stdout.split())
        return _differences(expected, found)


def _describe_file(path: pathlib.Path) -> str:
    if path.is_symlink():
        return f"a link to {path.readlink()}"
    status = path.stat()
    description = f"{stat.filemode(status.st_mode)} {status.st_uid}:{status.st_gid}"
    if not path.is_file():
        return description
    with path.open("rb") as stream:
        return f"{description} {hashlib.file_digest(stream, 'sha256').hexdigest()[:16]}"


def _differences(expected: dict[str, t.Any], found: dict[str, t.Any]) -> list[str]:
    return [
        f"{name} is {found.get(name, 'absent')} instead of {expected.get(name, 'absent')}"
        for name in sorted(expected.keys() | found.keys())
        if expected.get(name) != found.get(name)
    ]
