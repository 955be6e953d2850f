# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The account, directories and system files that a server needs on its host."""

from __future__ import annotations

import os

from ..._base import durable
from .. import facts
from ..changes import Owner
from ..checks.access import Account, above
from ..configuration import config, rendering, unit_file
from ..removal import is_orphaned
from ..service import logrotate
from .instance import Instance

COMMANDS = "/usr/local/bin"  # also on sudo's PATH
# needrestart restarts services after a library update, automatically on Ubuntu. All servers would then come back
# sealed.
NEEDRESTART = ("/etc/needrestart", "/etc/needrestart/conf.d")
NEEDRESTART_CONFIG = f"""{config.MANAGED}
# A restart seals a server. The playbook rolling_restart restarts one after the other, and unseals each.
$nrconf{{override_rc}}{{qr(^WORD)}} = 0;
"""


def prepare(instance: Instance) -> None:
    """Create the account, directories, the needrestart exclusion and the link to the CLI."""
    options = instance.options
    if options["create_user"]:
        user = options["user"]
        instance.changes.account(user, options["group"] or user, options["data_dir"])
        if instance.systemd and instance.group() == user:
            instance.changes.own_group(user)
    _create_directories(instance)
    if instance.systemd:
        _configure_needrestart(instance)
        _link_command(instance)


def _create_directories(instance: Instance) -> None:
    options = instance.options
    paths = instance.paths
    changes = instance.changes
    server_owner = instance.server_owner(0o700)
    parents = {options["config_dir"]: instance.owner(0o750), options["data_dir"]: server_owner}
    own_directories = {paths.config: instance.owner(0o750), paths.data: server_owner}
    if options["storage_path"]:  # An existing directory keeps its owner and mode, like a shared parent.
        del parents[options["data_dir"]]
        parents[paths.data] = own_directories.pop(paths.data)
    if not instance.systemd:
        # The supervisor runs as root and trusts the content of these directories, so the server must not be able to
        # write there.
        root_owner = instance.root_owner(0o700)
        parents.update({options["run_dir"]: root_owner, options["log_dir"]: root_owner})
        own_directories.update({paths.run: root_owner, paths.log: root_owner})
    for directory, owner in parents.items():
        # Leave existing directories alone, because they may be shared, like /var/log. An exception is a supervisor
        # directory that an earlier version gave to the server's account.
        supervised = not instance.systemd and directory in (options["run_dir"], options["log_dir"])
        if (
            not os.path.isdir(directory)
            or (supervised and _belongs_to_server(instance, directory))
            or is_orphaned(directory, owner.mode)
        ):
            changes.directory(directory, owner)
    for directory, owner in own_directories.items():
        changes.directory(directory, owner)
    writable = [path for path in unit_file.writable_directories(options) if not path.startswith("/run/")]
    for directory in (*rendering.audit_directories(options), *writable):
        if not os.path.exists(directory):
            changes.directory(directory, server_owner)
    plugins = rendering.Plugins.of(options, instance.kind)
    must_own = instance.checks_file_permissions and not options["settings"].get("plugin_file_uid")
    if plugins.directory and not os.path.isdir(plugins.directory):
        owner = server_owner if plugins.downloads or must_own else instance.owner(0o750)
        changes.directory(plugins.directory, owner)
    instance.plugins.install(changes, server_owner if must_own else instance.owner(0o750))
    _create_output_directories(instance)


def _create_output_directories(instance: Instance) -> None:
    """Create the directories of the paths in the settings. The server can enter their parents, whatever the umask."""
    directories = instance.outputs.directories
    missing_parents = {parent for path in directories for parent in above(path) if not os.path.exists(parent)}
    owners = dict.fromkeys(missing_parents, Owner(None, None, 0o755))
    for path, mode in directories.items():
        owners[path] = instance.server_owner(0o700 if os.path.exists(path) else mode)
    for path in sorted(owners):
        instance.changes.directory(path, owners[path])


def _belongs_to_server(instance: Instance, directory: str) -> bool:
    """Return whether `directory` belongs to the server's own operating system account.

    Return False if that is root or missing.
    """
    uid = Account.of(instance.options).uid if instance.options["create_user"] else 0
    return uid != 0 and os.stat(directory).st_uid == uid


def _configure_needrestart(instance: Instance) -> None:
    for directory in NEEDRESTART:
        if not os.path.isdir(directory):
            instance.changes.directory(directory, Owner("root", "root", 0o755))
    text = NEEDRESTART_CONFIG.replace("WORD", instance.paths.unit_stem)
    instance.changes.system_file(needrestart_file(instance), text, Owner("root", "root", 0o644))


def needrestart_file(instance: Instance) -> str:
    """Return the path of our exclusion. The administrator may have an own file with the usual name."""
    stem = f"{NEEDRESTART[-1]}/{instance.paths.unit_stem}"
    text = facts.text_of(f"{stem}.conf")
    return f"{stem}-holdfast.conf" if text and not text.startswith(config.MANAGED) else f"{stem}.conf"


def _link_command(instance: Instance) -> None:
    """Put the CLI on the PATH, unless the host has a program with its name."""
    exists = any(os.path.lexists(f"{directory}/{instance.kind.program}") for directory in (COMMANDS, "/usr/bin"))
    if not exists and os.path.isdir(COMMANDS):
        link = command_link(instance)
        instance.changes.do(link, lambda: durable.link(current_program(instance), link))


def current_program(instance: Instance) -> str:
    """Return the path of the current version's executable."""
    return f"{instance.prefix}/current/bin/{instance.kind.program}"


def command_link(instance: Instance) -> str:
    return f"{COMMANDS}/{instance.kind.program}"


def configure_logrotate(instance: Instance) -> None:
    """Write the logrotate file for the audit logs, or remove it if there is nothing to rotate."""
    options = instance.options
    files = []
    if options["audit_log_days"] and instance.is_system_service:
        files = logrotate.files_to_rotate(options, instance.paths)
    if not files:
        remove_logrotate_file(instance)
        return
    path = logrotate.path_of(instance.paths)
    old_text = facts.text_of(path)
    if old_text and not old_text.startswith(config.MANAGED):
        instance.module.warn(f"{path} is your own file, and does not rotate {files[0]}: add that log to it")
        return
    if not os.path.isdir(logrotate.DIRECTORY):
        instance.changes.directory(logrotate.DIRECTORY, Owner(None, None, 0o755))
    group = instance.group() if options["create_user"] else instance.account
    text = logrotate.render(files, options, instance.paths, (instance.account, group), instance.systemd)
    written = instance.changes.system_file(path, text, Owner(None, None, 0o644))
    if written and not instance.changes.dry and not instance.module.get_bin_path("logrotate"):
        instance.module.warn(
            "logrotate is not installed, so the audit log grows until its disk is full: install the package logrotate"
        )


def remove_logrotate_file(instance: Instance) -> None:
    path = logrotate.path_of(instance.paths)
    if instance.is_system_service and facts.text_of(path).startswith(config.MANAGED):
        instance.changes.no_file(path)
