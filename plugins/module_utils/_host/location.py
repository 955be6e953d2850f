# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Discovery of a server's service, configuration and data directory on its host, whoever installed it."""

from __future__ import annotations

import dataclasses
import glob
import os
import re
import shlex
import sys
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ansible_collections.holdfast.raft.plugins.module_utils._host import config
from ansible_collections.holdfast.raft.plugins.module_utils._host.facts import text_of
from ansible_collections.holdfast.raft.plugins.module_utils._host.ownership import kind_here
from ansible_collections.holdfast.raft.plugins.module_utils._host.service import Process, Service, Systemd

# The defaults of holdfast_node's options that say where a server is.
DEFAULTS = {**config.NAMED, "instance": "default", "cluster_name": "holdfast", "service_manager": "auto"}
NAMES = ("service", "storage_path", *(name for name in DEFAULTS if name != "user"))
SPEC = {"location": {"type": "dict", "required": True, "options": {name: {"type": "str"} for name in NAMES}}}


@dataclasses.dataclass(frozen=True)
class Installation:
    """A server on this host.

    - `unit`: its systemd unit, or "" if it runs under the collection's supervisor.
    - `configuration_files`: the files that it reads its configuration from.
    - `data_dir`: the `path` of its Raft storage, or "" if that is unknown.
    - `commands`: the shell commands that `stop` it, `reload` it and show its `log`.
    - `program`: its executable.
    """

    service: Service
    unit: str
    configuration_files: tuple[str, ...]
    data_dir: str
    commands: t.Mapping[str, str]
    program: str

    def setting(self, name: str) -> str:
        """Return the first string setting with this name in the configuration, or ""."""
        return string_setting(_configuration(self.configuration_files), name)

    @property
    def configured_data_dir(self) -> str:
        """Return the `path` of the Raft storage if it is absolute, even if that directory is missing. Otherwise return ""."""
        found = storage_path(_configuration(self.configuration_files))
        return found.rstrip("/") if os.path.isabs(found) else ""

    @property
    def has_auto_unseal(self) -> bool:
        """Return whether the configuration has a seal, other than Shamir, that is not disabled."""
        seals = re.findall(r'\bseal"?[\s:={\[]*"?(\w+)"?[\s:=\[]*\{([^}]*)', _configuration(self.configuration_files))
        return any(kind != "shamir" and not re.search(r'\bdisabled"?\s*[=:]\s*"?[tT1]', body) for kind, body in seals)

    @property
    def certificate_file(self) -> str:
        """Return the certificate file of the first TLS listener, or ""."""
        return string_setting(_configuration(self.configuration_files), "tls_cert_file")

    @property
    def node_id(self) -> str:
        """Return the node ID from the configuration or, if the server has generated one, from its data directory."""
        generated = text_of(f"{self.data_dir}/node-id").strip() if self.data_dir else ""
        return string_setting(_configuration(self.configuration_files), "node_id") or generated


def locate(module: AnsibleModule) -> Installation:
    """Find the server that the option `location` describes. With `service`, it is one that this collection did not install."""
    location = {name: value for name, value in module.params["location"].items() if value}
    return _unmanaged(module, location) if "service" in location else _managed(module, {**DEFAULTS, **location})


def _managed(module: AnsibleModule, location: config.Options) -> Installation:
    product = kind_here(location)
    options = config.named(location, product)
    paths, prefix, manager = config.InstancePaths.of(options, product), options["prefix"].rstrip("/"), options["service_manager"]
    program = f"{prefix}/current/bin/{product.program}"
    if manager == "systemd" or (manager == "auto" and os.path.isdir("/run/systemd/system")):
        return Installation(Systemd(module, paths), paths.unit, (paths.configuration,), paths.data, _systemd_commands(paths.unit), program)
    service = Process(module, paths, prefix)
    supervisor = [sys.executable, "-I", f"{prefix}/current/libexec/supervise.py"]
    commands = {verb: shlex.join([*supervisor, verb, "--run", paths.run]) for verb in ("stop", "reload")}
    return Installation(service, "", (paths.configuration,), paths.data, {**commands, "log": service.log_command}, program)


def _unmanaged(module: AnsibleModule, location: config.Options) -> Installation:
    unit = location["service"]
    _status, command, _error = module.run_command(["systemctl", "show", "-p", "ExecStart", unit])
    files = configuration_files(str(command))
    found = storage_path(_configuration(files))
    data_dir = location.get("storage_path") or (found if os.path.isabs(found) and os.path.isdir(found) else "")
    paths = config.InstancePaths(config="", data=data_dir, run="", log="", unit=unit)
    program = "".join(re.findall(r"\bpath=(\S+)", str(command))[:1])
    return Installation(Systemd(module, paths), unit, files, data_dir.rstrip("/"), _systemd_commands(unit), program)


def _systemd_commands(unit: str) -> dict[str, str]:
    name = shlex.quote(unit)
    return {"stop": f"systemctl stop {name}", "reload": f"systemctl reload {name}", "log": f"journalctl -u {name} -n 50"}


def configuration_files(command: str) -> tuple[str, ...]:
    """Return the files that the `-config` flags of a server's command line name. A directory stands for its HCL and JSON files."""
    files: list[str] = []
    for path in dict.fromkeys(re.findall(r"\s--?config[= ](\S+)", command)):
        inside = sorted(file for ending in ("hcl", "json") for file in glob.glob(f"{glob.escape(path)}/*.{ending}"))
        files += inside if os.path.isdir(path) else [path]
    return tuple(files)


def _configuration(files: t.Iterable[str]) -> str:
    """Return the text of these files without their comments."""
    string_or_comment = re.compile(r'("(?:[^"\\\n]|\\.)*")|/\*.*?\*/|(?:#|//)[^\n]*', re.DOTALL)
    return "\n".join(string_or_comment.sub(lambda found: found.group(1) or "", text_of(file)) for file in files)


def storage_path(configuration: str) -> str:
    """Return the `path` of the Raft storage in an HCL or JSON configuration without comments, or ""."""
    block = re.search(r'\b(?:ha_)?storage"?[\s:={\[]*"?raft\b', configuration)
    return string_setting(configuration[block.end() :], "path") if block else ""


def string_setting(configuration: str, name: str) -> str:
    """Return the first string setting with this name in an HCL or JSON configuration, or ""."""
    found = re.search(rf'\b{name}"?\s*[=:]\s*"([^"\\]*)"', configuration)
    return found.group(1) if found else ""
