# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Discovery of a server's service, configuration and data directory on its host, whoever installed it."""

from __future__ import annotations

import dataclasses
import os
import shlex
import sys
import typing as t

from ansible.module_utils.basic import AnsibleModule

from .._cluster.audit import masked
from .configuration import audit_blocks, config
from .configuration.config_file import ConfigFile
from .configuration.settings import UNIT_PROPERTIES, Settings, read_environment
from .facts import text_of
from .service import replaced_unit
from .service.managers import STATE_PROPERTIES, Process, Service, Systemd, uses_systemd
from .service.product import product_of_service

# The defaults of holdfast_node's options that say where a server is.
DEFAULTS = {**config.NAMED, "instance": "default", "cluster_name": "holdfast", "service_manager": "auto"}
NAMES = ("service", "storage_path", "unit", "node_storage_path", *(name for name in DEFAULTS if name != "user"))
SPEC = {"location": {"type": "dict", "required": True, "options": {name: {"type": "str"} for name in NAMES}}}
LAUNCH_PROPERTIES = (
    "LoadState,User,Group,SupplementaryGroups,DynamicUser,AmbientCapabilities,WorkingDirectory,ReadWritePaths,"
    "ProtectHome,RootDirectory,RootImage,BindPaths,BindReadOnlyPaths,Requires,Requisite,BindsTo"
)


@dataclasses.dataclass(frozen=True)
class Installation:
    """A server on this host.

    - `unit`: its systemd unit, or "" if it runs under the collection's supervisor.
    - `settings`: its effective settings.
    - `data_dir`: the `path` of its Raft storage, or "" if that is unknown.
    - `commands`: the shell commands that `stop` it, `reload` it and show its `log`.
    - `program`: its executable.
    - `paths`: its directories, if this collection has installed it.
    - `properties`: the output of `systemctl show` for its unit.
    - `awaits_adoption`: the inventory describes a managed server, but another tool's unit runs it.
    """

    service: Service
    unit: str
    settings: Settings
    data_dir: str
    commands: t.Mapping[str, str]
    program: str
    paths: config.InstancePaths | None = None
    properties: str = dataclasses.field(default="", repr=False)
    awaits_adoption: bool = False

    @property
    def configured_data_dir(self) -> str:
        """Return the `path` of the Raft storage if it is absolute, even if that directory is missing.

        Otherwise return "".
        """
        path = self.settings.raft("path")
        return path.rstrip("/") if os.path.isabs(path) else ""

    @property
    def audit_blocks(self) -> dict[str, dict[str, t.Any]]:
        """Return the audit devices that the configuration declares, without their secrets."""
        devices = {}
        for file in self.settings.files:
            devices.update(audit_blocks.declared(text_of(file)))
        return masked(devices)

    @property
    def cluster_name(self) -> str:
        """Return the name of the cluster for which the server was installed, or else its setting cluster_name."""
        owner = ConfigFile(text_of(self.paths.configuration)).cluster if self.paths else ""
        return owner or self.settings.value("cluster_name")

    @property
    def node_id(self) -> str:
        """Return the node ID from the settings or, if the server has generated one, from its data directory."""
        generated = text_of(f"{self.data_dir}/node-id").strip() if self.data_dir else ""
        return self.settings.raft("node_id") or generated


def locate(module: AnsibleModule) -> Installation:
    """Find the server that the option `location` describes.

    With `service`, it is one that this collection did not install.
    """
    location = {name: value for name, value in module.params["location"].items() if value}
    if "service" in location:
        return _unmanaged(module, location)
    server = _managed(module, {**DEFAULTS, **location, "storage_path": location.get("node_storage_path")})
    if "node_storage_path" in location and _has_foreign_unit(server):
        return dataclasses.replace(_unmanaged(module, {"service": server.unit}), awaits_adoption=True)
    return server


def _has_foreign_unit(server: Installation) -> bool:
    """Return whether another tool has written the server's unit, or its process was not started by our unit."""
    if not server.unit:
        return False
    return replaced_unit.is_foreign(server.service.unit) or server.service.running() == ""


def _managed(module: AnsibleModule, location: config.Options) -> Installation:
    product = product_of_service(location)
    options = config.named(location, product)
    paths = config.InstancePaths.of(options, product)
    prefix = options["prefix"].rstrip("/")
    program = f"{prefix}/current/bin/{product.program}"
    if uses_systemd(options["service_manager"]):
        properties = _show(module, paths.unit)
        settings = Settings.of_files(program, [paths.configuration], Settings.of_unit(properties).environment)
        systemd = Systemd(module, paths, properties)
        commands = _systemd_commands(paths.unit)
        return Installation(systemd, paths.unit, settings, paths.data, commands, program, paths, properties)
    settings = Settings.of_files(program, [paths.configuration], read_environment([paths.environment]))
    service = Process(module, paths, prefix)
    supervisor = [sys.executable, "-I", f"{prefix}/current/libexec/supervise.py"]
    commands = {verb: shlex.join([*supervisor, verb, "--run", paths.run]) for verb in ("stop", "reload")}
    return Installation(service, "", settings, paths.data, {**commands, "log": service.log_command}, program, paths)


def _unmanaged(module: AnsibleModule, location: config.Options) -> Installation:
    unit = location["service"]
    properties = _show(module, unit)
    settings = Settings.of_unit(properties)
    raft_path = settings.raft("path")
    data_dir = location.get("storage_path") or ""
    if not data_dir and os.path.isabs(raft_path) and os.path.isdir(raft_path):
        data_dir = raft_path
    paths = config.InstancePaths(config="", data=data_dir, run="", log="", unit=unit)
    service = Systemd(module, paths, properties)
    commands = _systemd_commands(unit)
    return Installation(service, unit, settings, data_dir.rstrip("/"), commands, settings.program, None, properties)


def _show(module: AnsibleModule, unit: str) -> str:
    names = ",".join((UNIT_PROPERTIES, STATE_PROPERTIES, LAUNCH_PROPERTIES))
    return str(module.run_command(["systemctl", "show", "-p", names, unit])[1])


def _systemd_commands(unit: str) -> dict[str, str]:
    name = shlex.quote(unit)
    return {
        "stop": f"systemctl stop {name}",
        "reload": f"systemctl reload {name}",
        "log": f"journalctl -u {name} -n 50",
    }
