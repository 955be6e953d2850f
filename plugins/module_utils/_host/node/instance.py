# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""One server instance on a host: its options, paths, service and account."""

from __future__ import annotations

import functools
import grp
import os
import pwd
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..._base.products import HOLDFAST, KINDS
from ..._base.results import Inspection
from .. import facts
from ..changes import Changes, Owner
from ..checks import writable
from ..checks.access import Account, access_error
from ..checks.startup import with_provided_certificate
from ..configuration import config, private_values, unit_file
from ..configuration.config_file import ConfigFile
from ..configuration.plugins import PluginSetup
from ..service import replaced_unit
from ..service.managers import Process, Service, Systemd, uses_systemd
from ..service.product import installed_product
from .plugin_files import PluginFiles


class Instance:
    """One server instance on a host. With `dry`, changes are only predicted."""

    def __init__(self, module: AnsibleModule, dry: bool) -> None:
        package = module.params["_given"] or {}
        self._release: list[str] = package.get("release") or []
        if self._release:
            self.kind = KINDS[self._release[0]]
        elif "version" in package:
            self.kind = HOLDFAST
        else:
            self.kind = installed_product(module.params)
        self.only_inspects = bool(package.get("looks"))
        self.options = with_provided_certificate(config.named(module.params, self.kind))
        self.paths = config.InstancePaths.of(self.options, self.kind)
        self.plugins = PluginFiles(self.options, PluginSetup.of(self.installed_configuration().items))
        self.options = {**self.options, "settings": self.plugins.settings()}
        self.changes = Changes(module, dry)
        self.prefix = self.options["prefix"].rstrip("/")
        self.module = module
        self.backup_id: str = module.params.get("backup_id") or ""
        redact = functools.partial(private_values.redact, self.options)
        self.process = Process(module, self.paths, self.prefix, redact)
        self.systemd = uses_systemd(self.options["service_manager"])
        self.service: Service = Systemd(module, self.paths, redact=redact) if self.systemd else self.process
        self.account = Account.of(self.options).name
        self.reported_losses: dict[str, str] = {}  # See losses.py.

    def installed_configuration(self) -> ConfigFile:
        """Read the configuration that is on the host now."""
        return ConfigFile(facts.text_of(self.paths.configuration))

    def inspect(self) -> Inspection:
        """Return the node's current state for the module's result.

        `has_data` means that it has Raft state, and `ca` and `certificate` are PEM.
        """
        configuration = self.installed_configuration()
        return {
            "server": " ".join(self._release[:2]) or self.kind.name,
            "configuration": self.paths.configuration,
            "running": self.service.running() is not None,
            "has_data": facts.has_state(self.paths.data),
            "storage": configuration.storage,
            "api_addr": configuration.address("api_addr"),
            "cluster_addr": configuration.address("cluster_addr"),
            "network_id": facts.network_id(),
            "ca": facts.certificates(self.paths.ca),
            "certificate": facts.certificates(self.paths.certificate),
            "log_command": self.service.log_command,
        }

    @property
    def has_served(self) -> bool:
        """Return whether the server has data, on its host or in a database."""
        return facts.has_state(self.paths.data) or self.installed_configuration().storage not in ("", "raft")

    def claimed_unit(self) -> str:
        """Return the file of the existing unit with this node's name, or "" if that unit may be replaced.

        The removal of an adopted server leaves its old unit behind, stopped, disabled and without data.
        """
        is_like_adopted = self.options["unit"] and self.options["storage_path"]
        if not is_like_adopted or not replaced_unit.is_foreign(self.service.unit):
            return self.service.unit
        has_data = facts.has_state(self.paths.data) and not os.path.exists(self.paths.removing)
        return self.service.unit if self.service.pid or self.service.enabled or has_data else ""

    def access_error(self, home: str, interpreter: t.Sequence[str]) -> str:
        """Return the reason why the server could not access a path that it needs, or "".

        The check is skipped if the run only inspects the host. A drop-in may have changed what the unit can see, so
        with one, only the paths that the server writes to are checked.
        """
        if self.only_inspects:
            return ""
        error = "" if self.service.altered else access_error(self.options, self.paths, home, interpreter, self.systemd)
        return error or self.outputs.error

    @functools.cached_property
    def outputs(self) -> writable.Needs:
        """Return what the server needs to write to the paths in its settings."""
        drop_ins = self.service.all_drop_ins if isinstance(self.service, Systemd) else list
        return writable.needs_of(self.options, self.paths, self.systemd, drop_ins)

    @property
    def is_system_service(self) -> bool:
        """Return whether the server is installed for the whole host, and not only for the user who runs the task."""
        return self.systemd or bool(self.options["create_user"])

    @property
    def checks_file_permissions(self) -> bool:
        """Return whether the server refuses a configuration or a plugin directory that another account owns."""
        environment = unit_file.variables(self.options)
        values = [environment.get(f"{prefix}_ENABLE_FILE_PERMISSIONS_CHECK", "") for prefix in ("BAO", "VAULT")]
        return self.kind != HOLDFAST and any(value.lower() in ("1", "t", "true") for value in values)

    def owner(self, mode: int) -> Owner:
        """Return the owner, group and mode for a file that the server only reads.

        If the server has its own account, root owns the file.
        """
        if not self.options["create_user"]:
            return Owner(None, None, mode & 0o700)
        return Owner("root", self.group(), mode)

    def server_owner(self, mode: int) -> Owner:
        """Return the ownership for a file that belongs to the server's account."""
        options = self.options
        if not options["create_user"]:
            return Owner(None, None, mode)
        return Owner(options["user"], options["group"] or options["user"], mode)

    def root_owner(self, mode: int) -> Owner:
        """Return the ownership for a file that the server's account must not access, if it has its own."""
        if not self.options["create_user"]:
            return Owner(None, None, mode)
        return Owner("root", "root", mode)

    def group(self) -> str:
        """Return the group that the process runs with.

        Under the supervisor, it is always the account's primary group.
        """
        wanted = str(self.options["group"] or self.options["user"])
        if self.systemd:
            return wanted
        try:
            return grp.getgrgid(pwd.getpwnam(self.options["user"]).pw_gid).gr_name
        except KeyError:  # in a dry run, the account may not exist yet
            return wanted
