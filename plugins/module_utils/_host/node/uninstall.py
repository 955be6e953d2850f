# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Removal of a server from its host."""

from __future__ import annotations

import functools
import glob
import os
import typing as t

from ..._base.errors import RaftError, Refused
from ..._base.managed_plugins import FILE_PREFIX
from ..._base.products import KINDS
from ..._base.results import Inspection
from ..._base.text import shortened
from .. import facts
from ..checks import conflicts
from ..checks.ownership import CLUSTER, LEFT, REMOVED, reason_to_keep
from ..configuration import config
from ..installation.installer import locked
from ..removal import SERVER_DATA, drop, removable, remove
from ..service import replaced_unit
from . import host_setup, plugin_files
from .instance import Instance

MAX_LISTED_PATHS = 5


def remove_server(instance: Instance) -> Inspection:
    """Stop the node and remove its files, leaving other software untouched.

    With the host's last instance, also remove the installed versions, empty directories and the account. If the
    server is not removed, for example because of `remove_only`, `kept` in the result gives the reason.
    """
    inspection = instance.inspect()
    only = instance.options["remove_only"]
    if instance.changes.dry and only in (LEFT, REMOVED):  # in a dry run, the server has not left its cluster yet
        only = CLUSTER
    reason = conflicts.ownership_error(instance.paths, instance.claimed_unit())
    if not reason:
        configuration = facts.text_of(instance.paths.configuration)
        reason = reason_to_keep(configuration, only, instance.options["cluster_name"], inspection["running"])
    inspection["kept"] = reason
    if reason:
        instance.module.warn(reason)
        return inspection
    if replaced_unit.origin(instance.paths):
        instance.changes.file(instance.paths.removing, config.MANAGED, instance.root_owner(0o600))
    has_unit = instance.systemd and conflicts.is_managed_unit(facts.text_of(instance.paths.unit_file))
    if inspection["running"] or has_unit:
        instance.changes.do("stop", instance.service.stop)
    if not instance.changes.dry:
        check_stopped(instance)
        if replaced_unit.restore(instance.paths):
            instance.module.run_command(["systemctl", "daemon-reload"])
    host_setup.remove_logrotate_file(instance)
    # Remove the configuration last. If a removal fails, the next run needs it to identify the server.
    if instance.options["storage_path"]:  # That directory may hold other files.
        _remove_directories(instance, [instance.paths.data], only=SERVER_DATA)
        _remove_directories(instance, [instance.paths.run, instance.paths.log])
    else:
        _remove_directories(instance, [instance.paths.data, instance.paths.run, instance.paths.log])
    remove_installation(instance)
    inspection["running"] = False
    inspection["has_data"] = False
    return inspection


def remove_installation(instance: Instance) -> None:
    """Remove the configuration and, unless another instance needs them, the files that instances share."""
    _remove_directories(instance, [instance.paths.config])
    if os.path.isdir(instance.prefix) and not instance.changes.dry:
        with locked(instance.prefix):  # instances on one host may be removed at the same time
            _remove_shared_files(instance)


def check_stopped(instance: Instance) -> None:
    """Raise Refused if a process still runs with this node's configuration."""
    for path in glob.glob("/proc/[0-9]*/cmdline"):
        if f"-config={instance.paths.configuration}" not in facts.text_of(path).split("\0"):
            continue
        pid = path.split("/")[2]
        manager = "systemd" if instance.systemd else "the supervisor"
        raise Refused(
            f"the node still runs (PID {pid}), but was not started by {manager}; its data were not removed. "
            "Set holdfast_node_service_manager to the manager that runs it, or stop it"
        )


def _remove_directories(instance: Instance, directories: t.Iterable[str], only: t.Sequence[str] = ()) -> None:
    """Remove as much of the directories as possible, then raise RaftError if anything remains."""
    failures: list[str] = []

    def remove_directory(directory: str) -> None:
        failures.extend(remove(directory, only))

    for directory in directories:
        if removable(directory, only):
            instance.changes.do(f"no {directory}", functools.partial(remove_directory, directory))
    _raise_if_not_removed(failures)


def _remove_shared_files(instance: Instance) -> None:
    """Remove the installed versions, parent directories and account that the host's server instances share.

    They are kept if another instance still has a configuration or data on the host, or runs one of these versions.
    With storage_path, the account and the parent of data directories may be another tool's, and stay.
    """
    options = instance.options
    units = map(facts.text_of, glob.glob(f"{config.SYSTEMD}/{instance.paths.unit_stem}*.service"))
    directories = [options["config_dir"], options["data_dir"], options["run_dir"], options["log_dir"], instance.prefix]
    if options["storage_path"]:
        directories = [options["config_dir"], instance.prefix]
    if instance.systemd and not any(conflicts.is_managed_unit(unit) for unit in units):
        instance.changes.no_file(host_setup.needrestart_file(instance))
        directories += reversed(host_setup.NEEDRESTART)
    if _has_other_instance(instance):
        return
    for version in facts.Installed.below(instance.prefix).complete:
        _raise_if_not_removed(remove(os.path.join(instance.prefix, version)))
    plugin_directory = os.path.join(instance.prefix, plugin_files.DIRECTORY)
    for path in glob.glob(f"{glob.escape(plugin_directory)}/{FILE_PREFIX}*"):
        os.unlink(path)
    drop(plugin_directory)
    for name in ("current", ".lock"):
        if os.path.lexists(os.path.join(instance.prefix, name)):
            os.unlink(os.path.join(instance.prefix, name))
    link = host_setup.command_link(instance)
    if os.path.islink(link) and os.readlink(link) == host_setup.current_program(instance):
        os.unlink(link)
    for directory in directories:
        if drop(directory):
            instance.changes.done.append(f"no {directory}")
    if options["create_user"] and not options["storage_path"]:
        instance.changes.no_account(options["user"], options["data_dir"])


def _has_other_instance(instance: Instance) -> bool:
    """Return whether another instance has a configuration or data on the host, or runs an installed version."""
    for directory in glob.glob(os.path.join(glob.escape(instance.options["config_dir"]), "*")):
        if any(os.path.exists(f"{directory}/{kind.word}.hcl") for kind in KINDS.values()):
            return True
    for directory in glob.glob(os.path.join(glob.escape(instance.options["data_dir"]), "*")):
        if directory != instance.paths.data and facts.has_state(directory):
            return True
    return facts.in_use(instance.prefix)


def _raise_if_not_removed(failures: list[str]) -> None:
    """Raise RaftError if any paths could not be removed."""
    if failures:
        raise RaftError(
            f"the node was stopped, but these paths could not be removed: {shortened(failures, MAX_LISTED_PATHS)}. "
            "Make them removable, and run again"
        )
