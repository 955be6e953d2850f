# SPDX-License-Identifier: GPL-3.0-or-later
"""A host with a layout of tests/framework/layouts.py below a temporary directory, and a simulated systemd."""

from __future__ import annotations

import grp
import json
import os
import pathlib
import pwd
import re

from framework import layouts

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._features.adopt import needs, old_server, rehearsal
from ansible_collections.holdfast.raft.plugins.module_utils._host import facts
from ansible_collections.holdfast.raft.plugins.module_utils._host.checks import access, conflicts, hardening, startup
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration import config
from ansible_collections.holdfast.raft.plugins.module_utils._host.installation.identification import ask_version
from ansible_collections.holdfast.raft.plugins.module_utils._host.node import host_setup
from ansible_collections.holdfast.raft.plugins.module_utils._host.service import logrotate
from ansible_collections.holdfast.raft.plugins.module_utils._host.service import managers as service
from ansible_collections.holdfast.raft.plugins.modules import adoption_info, holdfast_node
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module

VERSION = "2.1.0"
PRODUCTS = {layouts.VAULT: "Vault", layouts.OPENBAO: "OpenBao"}
JSON_OPTIONS = ("seal", "audit", "service_environment")
PRINTED_VERSIONS = {}


def ask_version_once(program, uid, gid):
    """Run equal programs only once, because forking the tests' large process is slow."""
    if not os.access(program, os.X_OK):
        return ask_version(program, uid, gid)
    key = (facts.text_of(program), uid, gid)
    if key not in PRINTED_VERSIONS:
        PRINTED_VERSIONS[key] = ask_version(program, uid, gid)
    return PRINTED_VERSIONS[key]


class OldHost:
    """One host. `running` is the text of the unit that has started its server, or "" if that is stopped."""

    def __init__(self, name, root: pathlib.Path, monkeypatch) -> None:
        self.root = root
        self.layout = layouts.describe(name, root=root)
        self.layout.write()
        self.product = PRODUCTS[self.layout.product]
        self.url = f"{self.layout.scheme}://192.0.2.11:8200"
        self.install_program(VERSION)
        self.write(f"{self.layout.data_dir}/raft/raft.db", "CurrentTerm")
        self.write(f"{self.layout.data_dir}/vault.db", "secrets")
        self.write(f"{self.layout.data_dir}/node-id", "generated\n")
        self.write(f"{root}/supervise.py", "")
        self.edit(self.layout.unit_file, r"(?m)^User=.*", f"User={pwd.getpwuid(os.getuid()).pw_name}")
        self.edit(self.layout.unit_file, r"(?m)^Group=.*", f"Group={grp.getgrgid(os.getgid()).gr_name}")
        self.our_unit = root / "etc/systemd/system" / f"{self.layout.unit}.service"
        self.our_unit.parent.mkdir(parents=True, exist_ok=True)
        self.loaded = self.layout.unit_file
        self.running = facts.text_of(self.loaded)
        self.enabled = True
        self.failing_unit = "no unit has this text"
        self._simulate(monkeypatch)

    def _simulate(self, monkeypatch) -> None:
        monkeypatch.setattr(config, "SYSTEMD", str(self.our_unit.parent))
        monkeypatch.setattr(host_setup, "NEEDRESTART", (f"{self.root}/etc/needrestart",))
        monkeypatch.setattr(host_setup, "COMMANDS", f"{self.root}/no-commands")
        monkeypatch.setattr(logrotate, "DIRECTORY", f"{self.root}/etc/logrotate.d")
        monkeypatch.setattr(old_server, "SYSTEMD_PROGRAMS", (f"{self.root}/systemd",))
        monkeypatch.setattr(old_server, "ask_version", ask_version_once)
        monkeypatch.setattr(access, "HIDDEN", ())
        monkeypatch.setattr(needs, "VISIBLE_DEVICES", (*needs.VISIBLE_DEVICES, str(self.root)))
        monkeypatch.setattr(hardening, "warnings", lambda *_arguments: [])
        monkeypatch.setattr("os.chown", lambda *_arguments: None)
        monkeypatch.setattr("ansible_collections.holdfast.raft.plugins.module_utils._host.changes._ids", lambda _: None)
        monkeypatch.setattr(conflicts, "listeners", list)
        monkeypatch.setattr(startup, "is_local", lambda _host: True)
        monkeypatch.setattr(old_server.OldServer, "process_obstacles", lambda _server, _pid: [])
        monkeypatch.setattr(service.Process, "check", lambda *_arguments: None)
        monkeypatch.setattr(service.Systemd, "_call", lambda _service, *words, **_options: self._systemctl(*words))
        monkeypatch.setattr(service, "hash_of_process", lambda _pid: self.digest)
        self.write(f"{self.root}/bin/systemctl", f"#!/bin/sh\necho Id={self.layout.unit}.service\n", 0o755)
        monkeypatch.setenv("PATH", f"{self.root}/bin:{os.environ['PATH']}")

    @property
    def digest(self) -> str:
        """Return the hash with which our unit has started the server, or "" for the old unit."""
        return "".join(re.findall(r"HOLDFAST_CONFIG_HASH=(\S+)", self.running))

    def _systemctl(self, verb, *words):
        if verb == "daemon-reload":
            self.loaded = str(self.our_unit) if self.our_unit.exists() else self.layout.unit_file
        elif verb in ("start", "restart"):
            self.running = facts.text_of(self.loaded)
            if self.failing_unit in self.running:
                self.running = ""
                raise RaftError("it does not start")
        elif verb in ("enable", "disable"):
            self.enabled = verb == "enable"
            self.running = "" if "--now" in words else self.running
        state = "enabled" if self.enabled else "disabled"
        pid = os.getpid() if self.running else 0
        files = f"FragmentPath={self.loaded}\nDropInPaths={' '.join(self.drop_ins())}"
        return f"MainPID={pid}\n{files}\nUnitFileState={state}\nNeedDaemonReload=no\n"

    def drop_ins(self) -> list[str]:
        """Return the drop-ins that systemd would apply. The first directory that has a name wins."""
        files = {}
        for name in (f"{self.layout.unit}.service.d", "service.d"):
            for directory in ("etc/systemd/system.control", "etc/systemd/system", "usr/lib/systemd/system"):
                for file in (self.root / directory / name).glob("*.conf"):
                    files.setdefault(file.name, str(file))
        return [file for _name, file in sorted(files.items())]

    def write(self, path, text, mode=0o644) -> None:
        path = pathlib.Path(path)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.unlink(missing_ok=True)
        path.write_text(text)
        path.chmod(mode)

    def edit(self, path, pattern, replacement) -> None:
        text, count = re.subn(pattern, lambda _match: replacement, facts.text_of(path), count=1)
        assert count, f"{path} has no {pattern}"
        self.write(path, text)

    def install_program(self, version) -> None:
        self.write(self.layout.program, f"#!/bin/sh\necho '{self.product} v{version}, built today'\n", 0o755)

    def files(self) -> dict[str, tuple[bytes, int]]:
        paths = [path for path in self.root.rglob("*") if path.is_file()]
        return {str(path): (path.read_bytes(), path.stat().st_mode) for path in paths}

    def export(self):
        """Return the result of adoption_info."""
        return run_module(adoption_info.main, {"service": self.layout.unit, "url": self.url})

    def options(self):
        """Return the options of holdfast_node that the role makes of the exported variables."""
        exported = self.export()
        assert exported["variables"], exported["obstacles"]
        options = {"service_manager": "systemd", "cluster_name": "production", "audit_log_days": 0}
        for name, value in exported["variables"].items():
            option = rehearsal.option_name(name)
            options[option] = json.dumps(value) if option in JSON_OPTIONS else value
        for name in ("prefix", "config_dir"):
            options[name] = f"{self.root}{options[name]}"
        return {**options, **{f"{name}_dir": f"{self.root}/{name}" for name in ("data", "run", "log")}}

    def run(self, options, adoption, state, check=False):
        """Run holdfast_node. Without `adoption`, that is as in the playbook build."""
        digest = "" if adoption else facts.text_of(f"{options['prefix']}/current/.complete")
        controller_inputs = {
            "version": VERSION,
            "release": [self.product, VERSION, os.uname().machine, digest],
            "supervisor": f"{self.root}/supervise.py",
            "adoption": adoption,
            **{"extras": [], "path": "", "tls": False, "ca": False},
        }
        return run_module(holdfast_node.main, {**options, "state": state, "_given": controller_inputs}, check)

    def differences(self, options) -> list[str]:
        """Return the names of the settings that an adoption with these options would change."""
        report = self.run(options, "adopt", "planned")["adoption"]
        assert report["obstacles"] == []
        return [difference["name"] for difference in report["differences"]]
