# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Inspection, installation, restart and removal of one node on one host.

The files on disk match the running process. An outdated node keeps its old files and version until it is deliberately
restarted, because a crash would otherwise activate the new ones. A failed restart is rolled back.

A certificate that drops a name is part of such a change, because clients may use that name until the change has
succeeded. Any other certificate suits both configurations: it is loaded at once, and a rollback leaves it and the CA.
"""

from __future__ import annotations

import contextlib
import difflib
import fcntl
import functools
import glob
import grp
import hashlib
import json
import os
import pwd
import re
import shutil
import tempfile
import time
import typing as t

from ansible.module_utils.basic import AnsibleModule

from .._base import hcl, progress
from .._base.address import covers, host_of
from .._base.errors import RaftError, Refused
from .._base.products import HOLDFAST, KINDS, OPENBAO
from .._base.results import Inspection
from .._base.text import shortened
from .._cluster.seal import blocks
from . import audit, audit_blocks, config, conflicts, diff, facts, hardening, logrotate, replaced_unit
from .access import access_error
from .certificates import Certificate
from .changes import Changes, Owner, amend, forget, has_backup, keep, kept_text, restore_backup
from .config_file import UNKNOWN_STORAGE, ConfigFile
from .install_binary import Program
from .install_holdfast import Holdfast
from .installer import Server
from .ownership import CLUSTER, LEFT, reason_to_keep
from .product import check_kind, installed_product
from .removal import SERVER_DATA, drop, is_orphaned, removable, remove
from .served import served
from .service import Process, Service, Start, Systemd
from .settings import Settings, read_environment
from .startup import startup_error, with_provided_certificate

COMMANDS = "/usr/local/bin"  # also on sudo's PATH
DATABASE_VARIABLES = ("PG", "BAO_PG_", "VAULT_PG_")  # the beginnings of their names
MAX_LISTED_PATHS = 5
RELOAD_TIMEOUT_S = 30
NOT_SWITCHED = "the server could not be switched to its new configuration or version"


class ArchiveNeeded(Exception):
    """A signal that the version is not installed and its archive is not on this host yet.

    `target` is the platform to build it for.
    """

    def __init__(self, target: str) -> None:
        super().__init__(target)
        self.target = target


class Node:
    """One server instance on a host. With `dry`, changes are only predicted."""

    def __init__(self, module: AnsibleModule, dry: bool) -> None:
        package = module.params["_given"] or {}
        self._release: list[str] = package.get("release") or []
        if self._release:
            self.kind = KINDS[self._release[0]]
        elif package:
            self.kind = HOLDFAST
        else:
            self.kind = installed_product(module.params)
        self._only_inspects = bool(package.get("looks"))
        self.options = with_provided_certificate(config.named(module.params, self.kind))
        self.paths = config.InstancePaths.of(self.options, self.kind)
        self.changes = Changes(module, dry)
        self.prefix = self.options["prefix"].rstrip("/")
        self._module = module
        self._backup_id: str = module.params.get("backup_id") or ""
        self._process = Process(module, self.paths, self.prefix)
        manager = self.options["service_manager"]
        systemd = manager == "systemd" or (manager == "auto" and os.path.isdir("/run/systemd/system"))
        self._service: Service = Systemd(module, self.paths) if systemd else self._process
        self._systemd = systemd
        self._digest_without_new_defaults = ""
        if self.options["create_user"]:
            self._account = self.options["user"]
        else:
            self._account = pwd.getpwuid(os.getuid()).pw_name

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
            "running": self._service.running() is not None,
            "has_data": facts.has_state(self.paths.data),
            "storage": configuration.storage,
            "api_addr": configuration.address("api_addr"),
            "cluster_addr": configuration.address("cluster_addr"),
            "network_id": facts.network_id(),
            "ca": facts.certificates(self.paths.ca),
            "certificate": facts.certificates(self.paths.certificate),
            "log_command": self._service.log_command,
        }

    def present(self, switch: bool, always: bool = False, starts: bool = True) -> Inspection:
        """Install, configure and start the node.

        With `switch`, an outdated node is restarted. With `always`, any running node is restarted. Without `starts`, a
        stopped node stays stopped.

        Raises ArchiveNeeded before anything is installed, and RaftError.
        """
        inspection = self.inspect()
        self._check_request(inspection)
        start, texts = self._wanted()
        self._check_damage(start.digest, inspection["has_data"])
        inspection["previous_version"] = self._previous_version()
        configuration = texts[self.paths.configuration]
        old_texts = self._installed_texts(texts)
        inspection["seal"] = self._seal(old_texts, texts)
        old_configuration = old_texts[self.paths.configuration]
        added_devices = audit.added(old_configuration, configuration)
        inspection["audit_blocks"] = {
            "configured": list(audit_blocks.declared(old_configuration)),
            "added": added_devices,
        }
        error = self._access_error(start.home, self._server.needs) or self._audit_error(added_devices)
        if error:
            raise Refused(f"{error}. Nothing was changed")

        running = inspection["running"]
        reload_owed = running and os.path.exists(self.paths.owed)  # An earlier run was interrupted before the reload.
        if reload_owed and not self.changes.dry:
            self._restore()
            os.unlink(self.paths.owed)
        for warning in hardening.warnings(self.kind, config.audit_directories(self.options)):
            self._module.warn(warning)
        if not self._is_installed(start.home):
            self._install(start.home)
            if self.changes.dry and not self._has_version(start.home):
                inspection["archive_for"] = self._server.target
        self._prepare_host()

        running_digest = self._service.running() or ""
        outdated = running and _is_outdated(running_digest, start.digest, inspection["has_data"])
        restarts = running and (always or (outdated and switch))
        restart_pending = outdated and not restarts
        reloads = running and not outdated and (reload_owed or self._differs(configuration))
        may_roll_back = outdated or restarts or reloads
        certificate_waits = may_roll_back and bool(self._lost_names())
        self._write_ca()
        if certificate_waits:
            texts.update(self._certificate_texts())
        else:
            self._write_certificate()
        if not may_roll_back or not os.path.exists(logrotate.path_of(self.paths)):
            self._configure_logrotate()

        if restarts:
            self.changes.do("restart", lambda: self._switch(start, texts))
        elif reloads:
            self.changes.do("reload", lambda: self._reload(start, texts))
        elif not outdated:
            self._write(texts)
        if restarts or reloads:
            self.changes.preview(lambda: self._write_change(texts))
        if starts and not (outdated or restarts) and (not running or not self._service.settled()):
            self.changes.do("start", lambda: self._service.start(start))
        if running and not (restarts or reloads or certificate_waits) and self._serves_old_certificate():
            self.changes.do("reload", self._service.reload)
        if restart_pending and certificate_waits:
            self._module.warn(
                f"the new certificate of {self.options['node_id']} lacks {', '.join(self._lost_names())}, so the "
                "server keeps its old certificate and key until it is restarted with its new configuration"
            )

        inspection["restart"] = restart_pending
        inspection["pending_diff"] = []
        if restart_pending and self._module._diff:
            inspection["pending_diff"] = self._pending_diff(start.home, texts)
        inspection["version"] = os.path.basename(start.home)
        inspection["change"] = self._change(start.home, configuration, restart_pending)
        lacks_only_defaults = _digest_without_joins(running_digest) == self._digest_without_new_defaults
        inspection["new_defaults"] = restart_pending and lacks_only_defaults
        return inspection

    def starts_another_version(self, restarts: bool) -> bool:
        """Return whether `present` would start another version on the server's data."""
        inspection = self.inspect()
        if not inspection["has_data"] or (inspection["running"] and not restarts):
            return False
        self._check_request(inspection)
        start, _texts = self._wanted()
        return self._previous_version() not in ("", os.path.basename(start.home))

    def wanted_settings(self, program: str) -> Settings:
        """Return the settings with which `program` would start."""
        items = hcl.parse(config.configuration(self.options, self.paths, []))
        return Settings(program, (), config.variables(self.options), items, ())

    @contextlib.contextmanager
    def wanted_program(self) -> t.Iterator[str]:
        """Provide the wanted version's executable, from a temporary installation if needed. May raise ArchiveNeeded."""
        start, _texts = self._wanted()
        if self._has_version(start.home):
            yield f"{start.home}/bin/{self.kind.program}"
            return
        archive = self.options["_given"]["path"]
        if not archive:
            raise ArchiveNeeded(self._server.target)
        parent = self.prefix  # /tmp may forbid execution.
        while not os.path.isdir(parent):
            parent = os.path.dirname(os.path.abspath(parent))
        with tempfile.TemporaryDirectory(dir=parent, prefix=".trial-") as prefix:
            os.chmod(prefix, 0o755)
            home = f"{prefix}/{self._server.name}"
            self._server.install(archive, home)
            yield f"{home}/bin/{self.kind.program}"

    def _previous_version(self) -> str:
        """Return the installation that the service runs, or has last run. A newer one may be waiting for a restart."""
        service_text = facts.text_of(self._service.files[0])
        program = re.search(rf"/([^/]+)/bin/{self.kind.program}\b", service_text)
        if program:
            return program.group(1)
        return facts.Installed.below(self.prefix).current

    def _pending_diff(self, home: str, texts: t.Mapping[str, str]) -> list[str]:
        """Return the lines of a diff between the running server and the requested one, without secrets."""
        lines = []
        if f"{home}/" not in facts.text_of(self._service.files[0]):
            lines.append(f"new version: {os.path.basename(home)}")
        for path, new_text in texts.items():
            old_text = facts.text_of(path)
            if old_text == new_text:
                continue
            shown = []
            if mask := self._mask(path, new_text):
                old_lines = mask(old_text).splitlines()
                new_lines = mask(new_text).splitlines()
                shown = list(difflib.unified_diff(old_lines, new_lines, path, path, lineterm=""))
            lines += shown or [f"{path}: the change is not shown, because it may be secret"]
        return lines

    def _mask(self, path: str, wanted: str) -> t.Callable[[str], str] | None:
        """Return the function that removes the secrets from a file for a diff, or None if it is never shown."""
        if path == self.paths.configuration:
            return functools.partial(diff.masked_configuration, wanted=ConfigFile(wanted))
        if path == self.paths.unit_file and not replaced_unit.is_foreign(path):
            return functools.partial(diff.masked_unit, wanted=wanted)
        return None

    def _change(self, home: str, wanted: str, pending: bool) -> str:
        """Return an ID for the change that the `pending` restart applies, or else that the last one has applied.

        Return "" if there is none, or if it cannot be undone after another server has led, because it concerns the
        version or the seal.
        """
        if pending:
            old_configuration = facts.text_of(self.paths.configuration)
            old_service = facts.text_of(self._service.files[0])
        else:
            old_configuration = kept_text(self.paths.kept, self.paths.configuration)
            old_service = kept_text(self.paths.kept, self._service.files[0])
        if f"{home}/" not in old_service or blocks.describe(old_configuration) != blocks.describe(wanted):
            return ""
        old_lines = set(diff.masked_configuration(old_configuration, ConfigFile(wanted)).splitlines())
        new_lines = set(diff.masked_configuration(wanted, ConfigFile(wanted)).splitlines())
        difference = [sorted(old_lines - new_lines), sorted(new_lines - old_lines)]
        return _sha256(repr(difference))[:12]

    def _installed_texts(self, texts: t.Mapping[str, str]) -> t.Mapping[str, str]:
        """Return the current content of the files that are to become `texts`."""
        return {path: facts.text_of(path) for path in texts}

    def _seal(self, old_texts: t.Mapping[str, str], texts: t.Mapping[str, str]) -> blocks.HostSeal:
        """Return the seal blocks of the current files and of the new ones, without secrets."""
        configuration = texts[self.paths.configuration]
        variables = config.variables(self.options)
        elsewhere = blocks.is_set_elsewhere(self.options["settings"], variables)
        missing = blocks.missing_settings(json.loads(self.options["seal"] or "{}"), variables, self.kind == HOLDFAST)
        if missing and self._service.altered:
            missing = []  # A drop-in file of the unit may set the variables.
        old_configuration = old_texts[self.paths.configuration]
        configured = blocks.describe(old_configuration)
        if list(configured) == [blocks.UNKNOWN]:  # A change would exempt the seal from its test before a restart.
            old_configuration = configuration
        old_settings = blocks.settings_in(old_configuration, old_texts[self.paths.environment])
        changes = old_settings != blocks.settings_in(configuration, texts[self.paths.environment])
        wanted = None if elsewhere else blocks.describe(configuration)
        return blocks.HostSeal(configured=configured, wanted=wanted, missing=missing, changes=changes)

    def renewed(self) -> Inspection:
        """Replace the certificates of an installed node, and let a running one load them.

        Raise RaftError if it does not.
        """
        inspection = self.inspect()
        if not inspection["certificate"]:
            raise Refused(f"there is no {self.paths.certificate} to renew. Install the server first")
        host = host_of(inspection["api_addr"])
        if covers(self._lost_names(), host) and not covers(self._new_certificate.valid_names(self._ca), host):
            raise Refused(
                f"the new certificate lacks {host}, which is the address that the server is configured with. It was "
                "not installed. To change the address or the certificate's names, run the playbook build"
            )
        self._write_ca()
        self._write_certificate()
        if inspection["running"] and self._serves_old_certificate():
            self.changes.do("reload", self._service.reload)
            deadline = time.monotonic() + RELOAD_TIMEOUT_S
            while not self.changes.dry and self._serves_old_certificate():
                if time.monotonic() > deadline:
                    raise RaftError(
                        f"the server has not loaded its new certificate. See its log: {self._service.log_command}"
                    )
                time.sleep(0.2)
        return inspection

    def previous(self) -> Inspection:
        """Roll back to the previous configuration and version.

        Do nothing if there are none, if they have another `backup_id`, or if rollback is disabled.
        """
        if has_backup(self.paths.kept, self._backup_id) and self.options["way_back"]:
            self.changes.do("back", self._roll_back)
        return self.inspect()

    def _back_up(self, texts: t.Mapping[str, str]) -> None:
        """Copy every file that `_write_change` or a restart may replace."""
        files = {*texts, *self._service.files}
        rotation = logrotate.path_of(self.paths)
        if self._is_system_service and facts.text_of(rotation).startswith(config.MANAGED):
            files.add(rotation)
        keep(self.paths.kept, sorted(files), self._backup_id)

    def _restore(self) -> bool:
        """Restore the backup, except for a certificate that clients would reject by now. Return whether it existed."""
        paths = self.paths
        previous = Certificate(kept_text(paths.kept, paths.certificate), kept_text(paths.kept, paths.key))
        if previous.chain and not previous.valid_names(facts.text_of(paths.ca)):
            forget(paths.kept, [paths.certificate, paths.key])
            self._module.warn(
                "the previous certificate was not restored, because it has expired or its CA is no longer trusted. "
                "Run the playbook build to install one for the server's address"
            )
        return restore_backup(paths.kept)

    def _roll_back(self) -> None:
        if self._restore():
            progress.record("restored the previous files")
            self._service.again()

    def absent(self) -> Inspection:
        """Stop the node and remove its files, leaving other software untouched.

        With the host's last instance, also remove the installed versions, empty directories and the account. If the
        server is not removed, for example because of `remove_only`, `kept` in the result gives the reason.
        """
        inspection = self.inspect()
        only = self.options["remove_only"]
        if self.changes.dry and only == LEFT:  # in a dry run, the server has not left its cluster yet
            only = CLUSTER
        reason = conflicts.ownership_error(self.paths, self._claimed_unit())
        if not reason:
            configuration = facts.text_of(self.paths.configuration)
            reason = reason_to_keep(configuration, only, self.options["cluster_name"], inspection["running"])
        inspection["kept"] = reason
        if reason:
            self._module.warn(reason)
            return inspection
        if replaced_unit.origin(self.paths):
            self.changes.file(self.paths.removing, config.MANAGED, self._root_owner(0o600))
        has_unit = self._systemd and conflicts.is_managed_unit(facts.text_of(self.paths.unit_file))
        if inspection["running"] or has_unit:
            self.changes.do("stop", self._service.stop)
        if not self.changes.dry:
            self._check_stopped()
            if replaced_unit.restore(self.paths):
                self._module.run_command(["systemctl", "daemon-reload"])
        self._remove_logrotate_file()
        # Remove the configuration last. If a removal fails, the next run needs it to identify the server.
        if self.options["storage_path"]:  # That directory may hold other files.
            self._remove_directories([self.paths.data], only=SERVER_DATA)
            self._remove_directories([self.paths.run, self.paths.log])
        else:
            self._remove_directories([self.paths.data, self.paths.run, self.paths.log])
        self._remove_installation()
        inspection["running"] = False
        inspection["has_data"] = False
        return inspection

    def _remove_installation(self) -> None:
        """Remove the configuration and, unless another instance needs them, the files that instances share."""
        self._remove_directories([self.paths.config])
        if os.path.isdir(self.prefix) and not self.changes.dry:
            with open(os.path.join(self.prefix, ".lock"), "w", encoding="utf-8") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX)  # instances on one host may be removed at the same time
                self._remove_shared_files()

    def _claimed_unit(self) -> str:
        """Return the file of the existing unit with this node's name, or "" if that unit may be replaced.

        The removal of an adopted server leaves its old unit behind, stopped, disabled and without data.
        """
        is_like_adopted = self.options["unit"] and self.options["storage_path"]
        if not is_like_adopted or not replaced_unit.is_foreign(self._service.unit):
            return self._service.unit
        has_data = facts.has_state(self.paths.data) and not os.path.exists(self.paths.removing)
        return self._service.unit if self._service.pid or self._service.enabled or has_data else ""

    def _check_stopped(self) -> None:
        """Raise Refused if a process still runs with this node's configuration."""
        pids = _processes(f"-config={self.paths.configuration}")
        if pids:
            manager = "systemd" if self._systemd else "the supervisor"
            raise Refused(
                f"the node still runs (PID {pids[0]}), but was not started by {manager}; its data were not removed. "
                "Set holdfast_node_service_manager to the manager that runs it, or stop it"
            )

    def _remove_directories(self, directories: t.Iterable[str], only: t.Sequence[str] = ()) -> None:
        """Remove as much of the directories as possible, then raise RaftError if anything remains."""
        failures: list[str] = []

        def remove_directory(directory: str) -> None:
            failures.extend(remove(directory, only))

        for directory in directories:
            if removable(directory, only):
                self.changes.do(f"no {directory}", functools.partial(remove_directory, directory))
        _raise_if_not_removed(failures)

    def _check_request(self, inspection: Inspection) -> None:
        """Raise Refused, before any change, if the request cannot work or would harm other software."""
        options = self.options
        if options["audit_log_days"] < -1:
            raise Refused(
                "holdfast_node_audit_log_days must be a number of days, -1 to keep all, or 0 for no rotation. Nothing "
                "was changed"
            )
        if not self._only_inspects:
            check_kind(self._module.params, self.kind)
        current = inspection["storage"]
        wanted_configuration = ConfigFile(config.configuration(options, self.paths, []))
        wanted = wanted_configuration.storage
        if inspection["has_data"] and current not in ("", UNKNOWN_STORAGE, wanted):
            raise Refused(
                f"holdfast_storage: this server's cluster has its data in {_describe_storage(current)}, and the "
                f"inventory says {_describe_storage(wanted)}. Data does not move from one storage to another: build a "
                "new cluster for that, under another name. Nothing was changed"
            )
        if self._only_inspects:
            return
        error = (
            self._storage_path_error(wanted_configuration.data_dir)
            or self._conflict()
            or startup_error(options, self.paths, self._service.pid)
        )
        if error:
            raise Refused(f"{error}. Nothing was changed")

    def _check_damage(self, digest: str, has_data: bool) -> None:
        """Warn of an invalid configuration. Raise Refused if nothing shows that the server would keep its storage."""
        installed = self.installed_configuration()
        lacks_storage = installed.items and not installed.storage
        if not installed.error and not lacks_storage:
            return
        damage = f"{self.paths.configuration} is damaged ({installed.error or 'it has no storage'})"
        is_legible = installed.data_dir and installed.storage not in ("", UNKNOWN_STORAGE)
        last_start = self._service.running() or facts.text_of(self._service.files[0])
        is_unchanged = _digest_without_joins(digest) in last_start
        had_database = any(name.startswith(DATABASE_VARIABLES) for name in read_environment([self.paths.environment]))
        stays_in_raft = has_data and self.options["storage"] == "raft" and not had_database
        if (has_data or last_start) and not (is_legible or is_unchanged or stays_in_raft or self._only_inspects):
            raise Refused(
                f"{damage}, so it is unknown whether the server would keep its storage. Correct the file, or first "
                "run with the settings and the version of the server's last start. If you are sure that the storage "
                "is the same, empty the file. Nothing was changed"
            )
        self._module.warn(f"{damage}. Only its legible settings were compared with the new ones")

    def _conflict(self) -> str:
        """Return the reason why other software keeps the node from running, or ""."""
        return conflicts.find_conflict(self.options, self.paths, self._service.pid, self._claimed_unit())

    def _storage_path_error(self, wanted: str) -> str:
        """Return an error if the option storage_path would give an installed server another data directory, or ""."""
        installed = self.installed_configuration().data_dir
        was_exact = os.path.basename(installed) != self.options["instance"]
        if not installed or not (was_exact or self.options["storage_path"]):
            return ""
        if os.path.realpath(installed) == os.path.realpath(wanted) or not facts.has_state(installed):
            return ""
        return (
            f"this server has its data in {installed}, and would start with {wanted}. Set "
            f"holdfast_node_storage_path to {installed}. To move the data, remove the server and add it again"
        )

    def _access_error(self, home: str, interpreter: t.Sequence[str]) -> str:
        """Return the reason why the server could not access a path that it needs, or "".

        The check is skipped if the run only inspects the host, or if a drop-in may have changed what the unit can see.
        """
        if self._only_inspects or self._service.altered:
            return ""
        return access_error(self.options, self.paths, home, interpreter, self._systemd)

    def _audit_error(self, added: t.Collection[str]) -> str:
        """Return the reason why OpenBao would start, but could not become the leader with its audit blocks, or ""."""
        if self.kind != OPENBAO or self._only_inspects:
            return ""
        error = audit.block_error(self.options, added, self._systemd and not self._service.altered)
        return f"holdfast_audit: {error}" if error else ""

    def _wanted(self) -> tuple[Start, dict[str, str]]:
        """Return the parameters with which the server should be started, and the desired content of its files by path.

        These are the configuration, the environment file and, with systemd, the unit.
        """
        options = self.options
        paths = self.paths
        package = options["_given"]
        self._server = self._installer()
        home = f"{self.prefix}/{self._server.name}"
        variables = config.variables(options)
        stanzas = config.joins(options, paths)
        startup_settings = config.configuration(config.without_reloadable(options, self.kind), paths, [])

        def unit(digest: str) -> str:
            if not self._systemd:
                return ""
            return config.unit(options, paths, self._account, home, bool(variables), package["extras"], digest)

        protected = config.protected(options, self.kind)
        secrets = dict(variables)
        if protected:
            secrets[""] = protected
        secrets_digest = config.environment_digest(secrets, options["node_id"])
        started_with = "\0".join((startup_settings, home, unit(""), secrets_digest))
        self._digest_without_new_defaults = _sha256(config.without_new_defaults(started_with))
        joins_digest = _sha256(json.dumps(stanzas, sort_keys=True))[:8]
        digest = f"{_sha256(started_with)}-{joins_digest}"
        listen = config.Addresses.of(options).listen
        account = self._account if options["create_user"] else ""
        start = Start(home, account, bool(variables), digest, listen)
        texts = {
            paths.environment: config.environment_file(variables),
            paths.configuration: config.configuration(options, paths, stanzas),
        }
        if self._systemd:
            texts[paths.unit_file] = unit(digest)
        return start, texts

    def _installer(self) -> Server:
        installer = Holdfast if self.kind == HOLDFAST else Program
        return installer(self._module, self.prefix)

    def _archive(self) -> str:
        """Return the file on this host to install from, or "" if the controller has not sent it yet."""
        return str(self.options["_given"]["path"])

    def _is_installed(self, home: str) -> bool:
        return facts.Installed.below(self.prefix).current == os.path.basename(home) and self._has_version(home)

    def _has_version(self, home: str) -> bool:
        """Return whether `home` is a working installation. It may be the one before the current one."""
        return os.path.basename(home) in facts.Installed.below(self.prefix).complete and self._works(home)

    def _install(self, home: str) -> None:
        if not self._only_inspects:
            hardening.check_fapolicyd(self._module, self.kind, self.prefix)
        archive = self._archive()
        if not archive and not self.changes.dry and not self._has_version(home):
            raise ArchiveNeeded(self._server.target)
        self.changes.do(f"version {os.path.basename(home)}", lambda: self._run_installer(archive, home))

    def _works(self, home: str) -> bool:
        """Return whether the server can run from `home`.

        Its Python interpreter may be gone, or inaccessible to the server.
        """
        return self._server.works(home) and not self._access_error(home, [f"{home}/bin/python"])

    def _run_installer(self, archive: str, home: str) -> None:
        """Install the server from `archive` into `home`.

        A broken installation there is first marked incomplete, so that it is rebuilt.
        """
        mark = f"{home}/.complete"
        if os.path.exists(mark) and not self._works(home):
            with contextlib.suppress(FileNotFoundError):  # another instance of this host was faster
                os.unlink(mark)
        os.makedirs(self.prefix, 0o755, exist_ok=True)
        self._server.install(archive, home)

    def _owner(self, mode: int) -> Owner:
        """Return the owner, group and mode for a file that the server only reads.

        If the server has its own account, root owns the file.
        """
        if not self.options["create_user"]:
            return Owner(None, None, mode & 0o700)
        return Owner("root", self._group(), mode)

    def _server_owner(self, mode: int) -> Owner:
        """Return the ownership for a file that belongs to the server's account."""
        options = self.options
        if not options["create_user"]:
            return Owner(None, None, mode)
        return Owner(options["user"], options["group"] or options["user"], mode)

    def _root_owner(self, mode: int) -> Owner:
        """Return the ownership for a file that the server's account must not access, if it has its own."""
        if not self.options["create_user"]:
            return Owner(None, None, mode)
        return Owner("root", "root", mode)

    def _group(self) -> str:
        """Return the group that the process runs with.

        Under the supervisor, it is always the account's primary group.
        """
        wanted = str(self.options["group"] or self.options["user"])
        if self._systemd:
            return wanted
        try:
            return grp.getgrgid(pwd.getpwnam(self.options["user"]).pw_gid).gr_name
        except KeyError:  # in a dry run, the account may not exist yet
            return wanted

    def _prepare_host(self) -> None:
        """Create the account, directories, the needrestart exclusion and the link to the CLI."""
        options = self.options
        if options["create_user"]:
            self.changes.account(options["user"], options["group"] or options["user"], options["data_dir"])
        self._create_directories()
        if self._systemd:
            self._configure_needrestart()
            self._link_command()

    def _create_directories(self) -> None:
        options = self.options
        paths = self.paths
        changes = self.changes
        server_owner = self._server_owner(0o700)
        parents = {options["config_dir"]: self._owner(0o750), options["data_dir"]: server_owner}
        instance = {paths.config: self._owner(0o750), paths.data: server_owner}
        if options["storage_path"]:  # An existing directory keeps its owner and mode, like a shared parent.
            del parents[options["data_dir"]]
            parents[paths.data] = instance.pop(paths.data)
        if not self._systemd:
            # The supervisor runs as root and trusts the content of these directories, so the server must not be able to
            # write there.
            root_owner = self._root_owner(0o700)
            parents.update({options["run_dir"]: root_owner, options["log_dir"]: root_owner})
            instance.update({paths.run: root_owner, paths.log: root_owner})
        for directory, owner in parents.items():
            # Leave existing directories alone, because they may be shared, like /var/log. An exception is a supervisor
            # directory that an earlier version gave to the server's account.
            supervised = not self._systemd and directory in (options["run_dir"], options["log_dir"])
            if (
                not os.path.isdir(directory)
                or (supervised and self._belongs_to_server(directory))
                or is_orphaned(directory, owner.mode)
            ):
                changes.directory(directory, owner)
        for directory, owner in instance.items():
            changes.directory(directory, owner)
        writable = [path for path in config.writable_directories(options) if not path.startswith("/run/")]
        for directory in (*config.audit_directories(options), *writable):
            if not os.path.exists(directory):
                changes.directory(directory, server_owner)
        plugins = config.Plugins.of(options, self.kind)
        if plugins.directory and not os.path.isdir(plugins.directory):
            owner = server_owner if plugins.downloads else self._owner(0o750)
            changes.directory(plugins.directory, owner)

    def _configure_needrestart(self) -> None:
        for directory in config.NEEDRESTART:
            if not os.path.isdir(directory):
                self.changes.directory(directory, Owner("root", "root", 0o755))
        text = config.NEEDRESTART_CONFIG.replace("WORD", self.paths.unit_stem)
        self.changes.file(self._needrestart_file, text, Owner("root", "root", 0o644), for_diff=str)

    def _link_command(self) -> None:
        """Put the CLI on the PATH, unless the host has a program with its name."""
        exists = any(os.path.lexists(f"{directory}/{self.kind.program}") for directory in (COMMANDS, "/usr/bin"))
        if not exists and os.path.isdir(COMMANDS):
            self.changes.do(self._command, lambda: os.symlink(self._program, self._command))

    @property
    def _ca(self) -> str:
        """Return the CAs that are trusted after this run, in PEM."""
        return str(self.options["tls_ca_content"] or facts.text_of(self.paths.ca))

    @property
    def _new_certificate(self) -> Certificate:
        key = self.options["tls_key_content"] or facts.text_of(self.paths.key)
        return Certificate(self.options["tls_cert_content"] or "", key)

    def _lost_names(self) -> list[str]:
        """Return the names for which clients accept the installed certificate, but not the new one."""
        installed = Certificate(facts.text_of(self.paths.certificate), facts.text_of(self.paths.key))
        return installed.lost_names(self._new_certificate, self._ca)

    def _certificate_texts(self) -> dict[str, str]:
        return {self.paths.certificate: self._new_certificate.chain, self.paths.key: self._new_certificate.key}

    def _write_ca(self) -> None:
        if self.options["tls_ca_content"]:
            self.changes.file(self.paths.ca, self._ca, self._owner(0o640))

    def _write_certificate(self) -> None:
        """Install the certificate for good. No rollback may bring back an earlier key, which may have leaked."""
        if not self._new_certificate.chain:
            return
        texts = self._certificate_texts()
        for path, text in texts.items():
            if text and self.changes.file(path, text, self._owner(0o640)) and not self.changes.dry:
                forget(self.paths.kept, texts)

    @property
    def _is_system_service(self) -> bool:
        """Return whether the server is installed for the whole host, and not only for the user who runs the task."""
        return self._systemd or bool(self.options["create_user"])

    def _configure_logrotate(self) -> None:
        """Write the logrotate file for the audit logs, or remove it if there is nothing to rotate."""
        options = self.options
        files = []
        if options["audit_log_days"] and self._is_system_service:
            files = logrotate.files_to_rotate(options, self.paths)
        if not files:
            self._remove_logrotate_file()
            return
        path = logrotate.path_of(self.paths)
        old_text = facts.text_of(path)
        if old_text and not old_text.startswith(config.MANAGED):
            self._module.warn(f"{path} is your own file, and does not rotate {files[0]}: add that log to it")
            return
        if not os.path.isdir(logrotate.DIRECTORY):
            self.changes.directory(logrotate.DIRECTORY, Owner(None, None, 0o755))
        group = self._group() if options["create_user"] else self._account
        text = logrotate.render(files, options, self.paths, (self._account, group), self._systemd)
        written = self.changes.file(path, text, Owner(None, None, 0o644), for_diff=str)
        if written and not self.changes.dry and not self._module.get_bin_path("logrotate"):
            self._module.warn(
                "logrotate is not installed, so the audit log grows until its disk is full: install the package "
                "logrotate"
            )

    def _remove_logrotate_file(self) -> None:
        path = logrotate.path_of(self.paths)
        if self._is_system_service and facts.text_of(path).startswith(config.MANAGED):
            self.changes.no_file(path)

    @property
    def _program(self) -> str:
        """Return the path of the current version's executable."""
        return f"{self.prefix}/current/bin/{self.kind.program}"

    @property
    def _command(self) -> str:
        return f"{COMMANDS}/{self.kind.program}"

    @property
    def _needrestart_file(self) -> str:
        """Return the path of our exclusion. The administrator may have an own file with the usual name."""
        stem = f"{config.NEEDRESTART[-1]}/{self.paths.unit_stem}"
        text = facts.text_of(f"{stem}.conf")
        return f"{stem}-holdfast.conf" if text and not text.startswith(config.MANAGED) else f"{stem}.conf"

    def _belongs_to_server(self, directory: str) -> bool:
        """Return whether `directory` belongs to the server's own operating system account.

        Return False if that is root or missing.
        """
        try:
            account = pwd.getpwnam(self.options["user"]).pw_uid if self.options["create_user"] else 0
        except KeyError:
            return False
        return account != 0 and os.stat(directory).st_uid == account

    def _differs(self, configuration: str) -> bool:
        """Return whether `configuration` differs from the file on disk in a way that affects a running server."""
        return diff.needs_reload(self.installed_configuration(), ConfigFile(configuration))

    def _reload(self, start: Start, texts: t.Mapping[str, str]) -> None:
        """Write and validate the new files, then reload the server. The old files are restored if validation fails."""
        paths = self.paths
        self._back_up(texts)
        with open(paths.owed, "w", encoding="utf-8"):
            pass
        try:
            self._write_change(texts)
            self._process.check(start)
        except (RaftError, OSError) as exc:
            self._restore()
            os.unlink(paths.owed)
            raise RaftError(f"{NOT_SWITCHED}, and runs with the old ones. The reason: {exc}") from exc
        progress.record(f"file {paths.configuration}")
        self._service.reload()
        os.unlink(paths.owed)
        shutil.rmtree(paths.kept)  # there was no restart, so there is nothing to roll back

    def _serves_old_certificate(self) -> bool:
        """Return whether the server presents another certificate than the desired one, as after an interrupted run."""
        wanted = config.certificate_digest(self.options["tls_cert_content"] or "")
        return bool(wanted) and served(config.Addresses.of(self.options).listen) not in ("", wanted)

    def _write_change(self, texts: t.Mapping[str, str]) -> None:
        """Write the files that a running server gets only with a restart or a reload."""
        self._write(texts)
        self._configure_logrotate()

    def _write(self, texts: t.Mapping[str, str]) -> None:
        paths = self.paths
        for path, text in texts.items():
            if path == paths.unit_file:
                if not self.changes.dry:
                    replaced_unit.save(paths, self._service.unit)
                self.changes.file(path, text, Owner("root", "root", 0o644), for_diff=self._mask(path, text))
            elif path in (paths.certificate, paths.key):
                self.changes.file(path, text, self._owner(0o640))
            elif path == paths.environment:
                if text:
                    self.changes.file(path, text, self._root_owner(0o600))
                else:
                    self.changes.no_file(path)
            else:
                has_secrets = ConfigFile(text).has_secrets
                owner = self._server_owner(0o600) if has_secrets else self._owner(0o640)
                self.changes.file(path, text, owner, for_diff=self._mask(path, text))
        if self.changes.done and not self.changes.dry:
            hardening.restore_labels(self._module, [self.prefix, paths.config, paths.data, *texts])

    def _prepare_restart(self, start: Start, texts: t.Mapping[str, str]) -> None:
        """Write and validate the files of the next start."""
        paths = self.paths
        self._write_change(texts)
        self._process.check(start)
        amend(paths.kept, paths.configuration, lambda old: blocks.for_rollback(old, texts[paths.configuration]))

    def _switch(self, start: Start, texts: t.Mapping[str, str]) -> None:
        stopped = False
        self._back_up(texts)
        try:
            self._prepare_restart(start, texts)
            stopped = True
            progress.record("stopped the server for its restart")
            self._service.restart(start)
        except (RaftError, OSError) as exc:
            if stopped and not self.options["way_back"]:
                raise RaftError(
                    "the server failed to start with its new version and stays down. It was not rolled back, because "
                    f"the old version cannot follow a leader that runs the newer one. The reason: {exc}. Correct that, "
                    "and run again. The only way to roll back is to restore a snapshot from before the upgrade into a "
                    "new cluster"
                ) from exc
            outcome = "runs with the old ones"
            if self._restore() and stopped:
                try:
                    self._service.again()
                except RaftError as again:
                    outcome = f"does not run with the old ones either ({again})"
            raise RaftError(f"{NOT_SWITCHED}, and {outcome}. The reason: {exc}") from exc

    def _remove_shared_files(self) -> None:
        """Remove the installed versions, parent directories and account that the host's server instances share.

        They are kept if another instance still has a configuration or data on the host, or runs one of these versions.
        With storage_path, the account and the parent of data directories may be another tool's, and stay.
        """
        options = self.options
        units = map(facts.text_of, glob.glob(f"{config.SYSTEMD}/{self.paths.unit_stem}*.service"))
        directories = [options["config_dir"], options["data_dir"], options["run_dir"], options["log_dir"], self.prefix]
        if options["storage_path"]:
            directories = [options["config_dir"], self.prefix]
        if self._systemd and not any(conflicts.is_managed_unit(unit) for unit in units):
            self.changes.no_file(self._needrestart_file)
            directories += reversed(config.NEEDRESTART)
        if self._has_other_instance():
            return
        for path in glob.glob(os.path.join(glob.escape(self.prefix), "*", ".complete")):
            if not os.path.islink(os.path.dirname(path)):
                _raise_if_not_removed(remove(os.path.dirname(path)))
        for name in ("current", ".lock"):
            if os.path.lexists(os.path.join(self.prefix, name)):
                os.unlink(os.path.join(self.prefix, name))
        if os.path.islink(self._command) and os.readlink(self._command) == self._program:
            os.unlink(self._command)
        for directory in directories:
            if drop(directory):
                self.changes.done.append(f"no {directory}")
        if options["create_user"] and not options["storage_path"]:
            self.changes.no_account(options["user"], options["data_dir"])

    def _has_other_instance(self) -> bool:
        """Return whether another instance has a configuration or data on the host, or runs an installed version."""
        for directory in glob.glob(os.path.join(glob.escape(self.options["config_dir"]), "*")):
            if any(os.path.exists(f"{directory}/{kind.word}.hcl") for kind in KINDS.values()):
                return True
        for directory in glob.glob(os.path.join(glob.escape(self.options["data_dir"]), "*")):
            if directory != self.paths.data and facts.has_state(directory):
                return True
        return facts.in_use(self.prefix)


def _is_outdated(running_digest: str, wanted_digest: str, has_data: bool) -> bool:
    """Return whether a running server needs a restart to get the wanted settings."""
    if has_data:
        # Such a server ignores retry_join, so changed stanzas can wait for its next start.
        return _digest_without_joins(running_digest) != _digest_without_joins(wanted_digest)
    return running_digest != wanted_digest


def _digest_without_joins(digest: str) -> str:
    """Return the part of a configuration hash that does not depend on the retry_join stanzas."""
    return digest.partition("-")[0]


def _sha256(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def _raise_if_not_removed(failures: list[str]) -> None:
    """Raise RaftError if any paths could not be removed."""
    if failures:
        raise RaftError(
            f"the node was stopped, but these paths could not be removed: {shortened(failures, MAX_LISTED_PATHS)}. "
            "Make them removable, and run again"
        )


def _processes(word: str) -> list[int]:
    """Return the PIDs of the processes that have `word` as an argument."""
    pids = []
    for path in glob.glob("/proc/[0-9]*/cmdline"):
        if word in facts.text_of(path).split("\0"):
            pids.append(int(path.split("/")[2]))
    return pids


def _describe_storage(storage: str) -> str:
    kind, _blank, table = storage.partition(" ")
    return f"the table {table} of {kind}" if table else kind
