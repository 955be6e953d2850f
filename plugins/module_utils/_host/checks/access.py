# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Checks for paths that exist on the host but that the server could not use.

The server's account has few permissions, and its systemd unit hides several directories from it.
"""

from __future__ import annotations

import contextlib
import grp
import itertools
import json
import os
import pathlib
import pwd
import re
import typing as t

from ..._base import hcl, pem
from ..._base.products import HOLDFAST
from ..._cluster.snapshot.libpq import environment_of
from ..account import Identity
from ..configuration.config import InstancePaths, Options
from ..configuration.rendering import Plugins, added_items, audit_directories
from ..configuration.unit_file import variables, writable_directories
from ..removal import is_orphaned
from .writer import write_error

# Hidden by the unit's ProtectHome and PrivateTmp.
HIDDEN = ("/home", "/root", "/run/user", "/tmp", "/var/tmp")
# Writable despite the unit's ProtectSystem.
WRITABLE = ("/dev", "/proc", "/sys", "/tmp", "/var/tmp")
STANZA = ("leader_ca_cert_file", "leader_client_cert_file", "leader_client_key_file")
SEAL = ("tls_ca_cert", "tls_client_cert", "tls_client_key")
LISTENER = ("tls_cert_file", "tls_key_file", "tls_client_ca_file")


class Account(t.NamedTuple):
    """The operating system account that the server runs as. `uid` is None if the account does not exist yet."""

    name: str
    uid: int | None

    @classmethod
    def of(cls, options: Options) -> Account:
        if not options["create_user"]:
            try:
                return cls(pwd.getpwuid(os.getuid()).pw_name, os.getuid())
            except KeyError:  # A container may run with a user ID that has no name.
                return cls(str(os.getuid()), os.getuid())
        try:
            return cls(options["user"], pwd.getpwnam(options["user"]).pw_uid)
        except KeyError:
            return cls(options["user"], None)

    def identity(self, group: str | None, more_groups: t.Iterable[str] = ()) -> Identity | None:
        """Return the IDs of the server's process, which has these groups, or None if the account does not exist yet."""
        if self.uid is None:
            return None
        try:
            gid = pwd.getpwuid(self.uid).pw_gid
        except KeyError:
            gid = os.getgid()
        groups = group_ids([group or self.name, *more_groups])
        return Identity(self.uid, gid, [*os.getgrouplist(self.name, gid), *groups])


def group_ids(names: t.Iterable[str]) -> list[int]:
    """Return the IDs of those groups that exist. The run may have to create one."""
    ids = []
    for name in names:
        with contextlib.suppress(KeyError):
            ids.append(int(name) if name.isdecimal() else grp.getgrnam(name).gr_gid)
    return ids


def access_error(options: Options, paths: InstancePaths, home: str, interpreter: t.Sequence[str], unit: bool) -> str:
    """Return the reason why the server could not start with these paths, or "" if none is found.

    - `home`: the installation directory.
    - `interpreter`: the paths that its Python interpreter needs.
    - `unit`: whether it runs under the systemd unit from `unit_file.unit`.
    """
    account = Account.of(options)
    data_option = "storage_path" if options.get("storage_path") else "data_dir"
    needed = [("python", path) for path in interpreter]
    needed += [("prefix", home), ("config_dir", paths.config), (data_option, paths.data)]
    needed += _files(options)
    read_errors = [_unreadable(name, path, account, unit) for name, path in needed]
    errors = itertools.chain(
        _directories(options, unit),
        _mounted("prefix", home, os.ST_NOEXEC, "noexec"),
        _mounted(data_option, paths.data, os.ST_RDONLY, "read-only"),
        *read_errors,
        _misread(options) if paths.kind != HOLDFAST else (),
        _unwritable(options, paths, account, unit),
        _plugin_directory(Plugins.of(options, paths.kind), account, unit),
    )
    first_error = next(errors, "")
    return f"holdfast_node_{first_error}" if first_error else ""


def log_error(options: Options, file: str, unit: bool) -> str:
    """Return the reason why the server could not open the new audit log `file` after its restart, or "".

    A missing directory is created for it, and the unit will allow the write.
    """
    if unit and (not os.path.isabs(file) or file in ("/dev/stdout", "/dev/stderr")):
        return f"the server's unit does not let it open {file}: use an absolute path, or the word stdout"
    if not os.path.isabs(file) or file.startswith("/dev/"):
        return ""
    account = Account.of(options)
    directory = os.path.dirname(file)
    if error := next(_unreadable("file_path", directory, account, unit), ""):
        return error
    identity = account.identity(options["group"])
    if identity is None or not os.path.isdir(directory):
        return ""
    reason = write_error(identity, file)
    if not reason:
        return ""
    return (
        f"the server cannot write {file} ({reason}): give the file and its directory to {account.name}, or name "
        "another file"
    )


def _directories(options: Options, unit: bool) -> t.Iterator[str]:
    for name in ("prefix", "config_dir", "data_dir", "storage_path"):
        path = options.get(name) or ""
        if os.path.lexists(path) and not os.path.isdir(path):
            file_type = "a link to nothing" if os.path.islink(path) else "no directory"
            yield f"{name}: {path} is {file_type}"
        if unit and re.search(r"[\s%\"'\\]", path):
            yield (
                f"{name}: {path!r} has a character that is special to systemd (whitespace, %, a quote or a backslash): "
                "choose another name"
            )


def _mounted(name: str, path: str, flag: int, word: str) -> t.Iterator[str]:
    existing = [directory for directory in ("/", *above(path), path) if os.path.isdir(directory)]
    if os.statvfs(existing[-1]).f_flag & flag:
        yield (
            f"{name}: {path} is on a file system that is mounted {word}: change the mount options, or choose another "
            "path"
        )


def _unreadable(name: str, path: str, account: Account, unit: bool) -> t.Iterator[str]:
    hidden_directories = HIDDEN if unit else ()
    for target in _link_chain(path):
        subject = path if target == path else f"{path}, which leads to {target},"
        for top in hidden_directories:
            if is_below(target, top) or is_below(target, os.path.realpath(top)):
                yield (
                    f"{name}: {subject} is hidden from the server by its unit, like everything under {top}: choose "
                    "another path"
                )
        denied = [parent for parent in above(target) if _lacks_permission(parent, account, 0o011)]
        if os.path.isfile(target) and _lacks_permission(target, account, 0o044):
            denied.append(target)
        if denied:
            yield (
                f"{name}: {subject} cannot be read by the server, whose account {account.name} has no permission for "
                f"{denied[0]}: grant it access, or choose another path"
            )


def _misread(options: Options) -> t.Iterator[str]:
    """Yield an error for each PEM file on the host that OpenBao or Vault would not read in full."""
    files = list(_files(options))
    for block in json.loads(options["seal"] or "{}").values():
        files += [("seal", str(block[name])) for name in SEAL if block and block.get(name)]
    for name, path in files:
        if pem.is_misread_by_go(path):
            yield f"{name}: {path} {pem.MISREAD}: save it {pem.PLAIN_FORM}"


def _unwritable(options: Options, paths: InstancePaths, account: Account, unit: bool) -> t.Iterator[str]:
    """Yield an error for the storage's path, and for each audit directory, if the server cannot write there."""
    writable = [*map(os.path.realpath, (paths.data, *writable_directories(options))), *WRITABLE]
    storage = "storage_settings" if options["storage"] == "raft" else "ha_storage_settings"
    path = os.path.realpath(os.path.join("/", str(options[storage].get("path") or paths.data)))
    if not any(is_below(path, directory) for directory in writable):
        written_path = path if os.path.exists(path) else os.path.dirname(path)
        if unit or _lacks_permission(written_path, account, 0o022):
            yield (
                f"{storage}: the server may not write to {path}, its path: leave it out, and name the directory with "
                "holdfast_node_data_dir"
            )
    for directory in audit_directories(options):
        # Only the supervisor can write to its log directory.
        supervised = not unit and account.uid != os.getuid() and is_below(directory, options["log_dir"])
        if supervised or (os.path.isdir(directory) and _lacks_permission(directory, account, 0o022)):
            yield f"audit: the server may not write to {directory}: name a file in a directory of its own"


def _plugin_directory(plugins: Plugins, account: Account, unit: bool) -> t.Iterator[str]:
    path = plugins.directory
    if os.path.lexists(path) and not os.path.isdir(path):
        yield f"settings: the plugin_directory {path} is not a directory: choose another path"
    if plugins.downloads and _lacks_permission(path, account, 0o022):
        yield (
            f"settings: the server may not download plugins into {path}: give that directory to the account "
            f"{account.name}"
        )
    if plugins.downloads and unit and re.search(r"[\s%\"'\\]", path):
        yield (
            "settings: plugin_directory has a character that is special to systemd (whitespace, %, a quote or a "
            "backslash): rename it"
        )
    if path:
        yield from _unreadable("settings", path, account, unit)


def _files(options: Options) -> t.Iterator[tuple[str, str]]:
    """Yield the option name and path of each user-supplied file that the server reads at startup."""
    listener = options["listener_settings"]
    has_certificate = options["_given"]["tls"] or listener.get("tls_cert_file")
    if not listener.get("tls_disable", not has_certificate):
        yield from (("listener_settings", listener[name]) for name in LISTENER if listener.get(name))
    for item in added_items(options):
        if item.name == "listener" and not hcl.is_true(item.body, "tls_disable"):
            paths = (hcl.value_of(item.body, name) for name in LISTENER)
            yield from (("settings or holdfast_node_hcl", path) for path in paths if path)
    for stanza in options["retry_join"] or []:
        yield from (("retry_join", stanza[name]) for name in STANZA if stanza.get(name))
    if options["storage"] == "postgresql":
        environment = {**environment_of(options["postgresql_url"] or ""), **variables(options)}
        ca_file = environment.get("PGSSLROOTCERT", "")
        if environment.get("PGSSLMODE", "").startswith("verify") and ca_file.startswith("/"):
            yield "postgresql_url", ca_file


def _link_chain(path: str) -> list[str]:
    """Return `path` and every path that its symbolic links lead through."""
    chain = [os.path.normpath(os.path.join("/", path))]
    while os.path.islink(chain[-1]) and len(chain) < 40:
        chain.append(os.path.normpath(os.path.join(os.path.dirname(chain[-1]), os.readlink(chain[-1]))))
    return list(dict.fromkeys([*chain, os.path.realpath(chain[-1])]))


def is_below(path: str, top: str) -> bool:
    """Return whether `path` is the directory `top`, or is inside it."""
    return f"{path}/".startswith(f"{top}/")


def above(path: str) -> list[str]:
    return [str(parent) for parent in reversed(pathlib.PurePath(path).parents)]


def _lacks_permission(path: str, account: Account, bits: int) -> bool:
    """Return whether `account` is certain to lack a permission on `path`.

    `bits` are that permission's mode bits for group and others.

    The group bits are also the upper limit of what an ACL can grant.
    """
    try:
        status = os.stat(path)
    except OSError:
        return False
    return account.uid not in (0, status.st_uid) and not status.st_mode & bits and not is_orphaned(path, 0o700)
