# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Changes to files, directories and accounts, with support for check mode and a record for the module's result."""

from __future__ import annotations

import grp
import json
import os
import pwd
import shutil
import stat
import typing as t

from ansible.module_utils.basic import AnsibleModule

from .._base import durable, progress
from .._base.errors import RaftError
from .configuration.diff import masked_unit
from .facts import text_of

LIST = "files.json"
BACKUP_ID = "id"
LOCAL_ACCOUNTS = "/etc/passwd"


class Owner(t.NamedTuple):
    """The owner, group and mode of a file or directory. None means the user who creates it."""

    user: str | None
    group: str | None
    mode: int


class Changes:
    """The changes that a module makes to a host's files and accounts.

    They are listed for its result, and skipped if `dry` is set.
    """

    def __init__(self, module: AnsibleModule, dry: bool) -> None:
        self.module = module
        self.dry = dry
        self._is_busy = False
        self.done: list[str] = []
        self.diff: list[dict[str, str]] = []

    def do(self, text: str, action: t.Callable[[], t.Any]) -> None:
        """Add `text` to the list of changes and, except in a dry run, make the change by calling `action`.

        Changes that `action` makes through this object are not listed separately.
        """
        self.done.append(text)
        if not self.dry:
            count = len(self.done)
            is_nested = self._is_busy
            self._is_busy = True
            try:
                action()
            finally:
                self._is_busy = is_nested
            del self.done[count:]
            if not is_nested:  # The outer change may still undo this one.
                progress.record(text)

    def preview(self, action: t.Callable[[], t.Any]) -> None:
        """In check mode, call `action` only to collect its file diffs, without listing its changes.

        Otherwise do nothing.
        """
        if self.dry:
            count = len(self.done)
            action()
            del self.done[count:]

    def directory(self, path: str, owner: Owner) -> None:
        if not _fits(path, owner) or not os.path.isdir(path):
            self.do(f"directory {path}", lambda: _make(path, owner))

    def permissions(self, path: str, owner: Owner) -> None:
        """Give an existing file this owner and mode."""
        if not _fits(path, owner):
            self.do(f"mode of {path}", lambda: _own(path, owner))

    def file(self, path: str, content: str, owner: Owner, for_diff: t.Callable[[str], str] | None = None) -> bool:
        """Write `path` atomically, and return whether its content changed.

        `for_diff` removes the secrets from the content for the diff. Without it, there is no diff.
        """
        before = text_of(path)
        if before == content and _fits(path, owner):
            return False
        if for_diff and for_diff(before) != for_diff(content):
            self.diff.append(
                {"before_header": path, "after_header": path, "before": for_diff(before), "after": for_diff(content)}
            )
        self.do(f"file {path}", lambda: self._write(path, content, owner))
        return before != content

    def system_file(self, path: str, content: str, owner: Owner) -> bool:
        """Write a unit or a similar file like `file`. The diff hides what someone has added to it."""
        return self.file(path, content, owner, for_diff=lambda text: masked_unit(text, content))

    def no_file(self, path: str) -> None:
        if os.path.lexists(path):
            self.do(f"no {path}", lambda: _unlink(path))

    def _write(self, path: str, content: str, owner: Owner) -> None:
        with durable.naming(path), durable.temporary_file_for(path) as stream:
            stream.write(content.encode())
            stream.flush()
            _own(stream.name, owner)
            durable.sync(stream.name)
            self.module.atomic_move(stream.name, path)  # Unlike a plain rename, it sets the SELinux context.
        _own(path, owner)  # atomic_move copies the old file's attributes
        durable.sync_existing(path)

    def account(self, user: str, group: str, home: str) -> None:
        """Create a system account without a shell, if it is missing. `home` is not created.

        `group` is created too if it has the same name as the user.
        """
        if not _has_account(user):
            self.do(f"account {user}", lambda: self._add_account(user, group, home))

    def own_group(self, user: str) -> None:
        """Create a local group with the name of an existing account, if that is missing. The account is not changed.

        An account from a directory service often has only a group that it shares with many others.
        """
        if _has_account(user) and not _has_group(user):
            command = ["groupadd", "--system"] if shutil.which("groupadd") else ["addgroup", "-S"]
            self.do(f"group {user}", lambda: self._run([*command, user]))

    def _add_account(self, user: str, group: str, home: str) -> None:
        if shutil.which("useradd"):
            command = ["useradd", "--system", "--no-create-home", "--home-dir", home, "--shell", "/usr/sbin/nologin"]
            if group == user and not _has_group(group):
                command.append("--user-group")
            else:
                command += ["--gid", group]
        else:  # BusyBox
            if not _has_group(group):
                self._run(["addgroup", "-S", group])
            command = ["adduser", "-S", "-D", "-H", "-h", home, "-s", "/sbin/nologin", "-G", group]
        self._run([*command, user])

    def no_account(self, user: str, home: str) -> None:
        """Remove an account that `account` created.

        An account with a different home directory may be someone else's, and is kept. So is one from a directory
        service.
        """
        if _local_home(user) == home:
            program = "userdel"
            if not shutil.which(program) and shutil.which("deluser"):
                program = "deluser"
            self.do(f"no account {user}", lambda: self._run([program, user]))

    def _run(self, command: list[str]) -> None:
        status, output, error = self.module.run_command(command)
        if status:
            raise RaftError(f"{' '.join(command)} failed: {' '.join((error or output).split())}")


def _has_account(name: str) -> bool:
    """Look an account up by its name, because a directory service may list none."""
    try:
        pwd.getpwnam(name)
    except KeyError:
        return False
    return True


def _has_group(name: str) -> bool:
    try:
        grp.getgrnam(name)
    except KeyError:
        return False
    return True


def _local_home(user: str) -> str | None:
    """Return the home directory of an account that this host defines itself, or else None."""
    for line in text_of(LOCAL_ACCOUNTS).splitlines():
        fields = line.split(":")
        if fields[0] == user and len(fields) == 7:
            return fields[5]
    return None


def _fits(path: str, owner: Owner) -> bool:
    try:
        status = os.stat(path)
    except OSError:
        return False
    return stat.S_IMODE(status.st_mode) == owner.mode and _ids(owner) in ((status.st_uid, status.st_gid), None)


def _ids(owner: Owner) -> tuple[int, int] | None:
    """Return the UID and GID of `owner`, or None if it names no user or the account does not exist yet."""
    if not owner.user:
        return None
    try:
        user = pwd.getpwnam(owner.user)
        gid = grp.getgrnam(owner.group).gr_gid if owner.group else user.pw_gid
        return user.pw_uid, gid
    except KeyError:
        return None


def _make(path: str, owner: Owner) -> None:
    durable.make_directories(path, 0o700)
    _own(path, owner)
    durable.sync_directory(path)


def _unlink(path: str) -> None:
    os.unlink(path)
    durable.sync_name(path)


def _own(path: str, owner: Owner) -> None:
    ids = _ids(owner)
    if ids is not None:
        os.chown(path, *ids)
    os.chmod(path, owner.mode)


def keep(backup_dir: str, files: t.Iterable[str], backup_id: str = "") -> None:
    """Copy `files` to `backup_dir` and record which are missing, for `restore_backup`."""
    discard(backup_dir)
    durable.make_directories(backup_dir, 0o700)
    names = {}
    for number, file in enumerate(files):
        names[file] = str(number) if os.path.exists(file) else ""
        if names[file]:
            _copy(file, os.path.join(backup_dir, names[file]))
    durable.write(os.path.join(backup_dir, LIST), json.dumps(names).encode())
    if backup_id:
        durable.write(os.path.join(backup_dir, BACKUP_ID), backup_id.encode())


def discard(backup_dir: str) -> None:
    """Delete a backup. Its list goes first, so that a part of it is never restored."""
    durable.remove(os.path.join(backup_dir, LIST))
    durable.remove(backup_dir)


def has_backup(backup_dir: str, backup_id: str) -> bool:
    """Return whether `keep` has made a backup with this ID. An empty ID matches any backup."""
    if backup_id:
        return text_of(os.path.join(backup_dir, BACKUP_ID)) == backup_id
    return os.path.exists(backup_dir)


def kept_text(backup_dir: str, file: str) -> str:
    """Return the content of the backup copy of `file` in the directory `backup_dir`, or "" if there is none."""
    name = json.loads(text_of(os.path.join(backup_dir, LIST)) or "{}").get(file)
    return text_of(os.path.join(backup_dir, name)) if name else ""


def amend(backup_dir: str, file: str, edit: t.Callable[[str], str]) -> None:
    """Edit the backup copy of `file` in the directory `backup_dir`, replacing its content with `edit(content)`."""
    name = json.loads(text_of(os.path.join(backup_dir, LIST)))[file]
    before = kept_text(backup_dir, file)
    after = edit(before)
    if after != before:
        path = os.path.join(backup_dir, name)
        status = os.stat(path)
        owner = (status.st_uid, status.st_gid) if os.getuid() == 0 else None
        durable.write(path, after.encode(), stat.S_IMODE(status.st_mode), owner)


def forget(backup_dir: str, files: t.Iterable[str]) -> None:
    """Delete the backup copies of `files`, so that `restore_backup` leaves these files as they are."""
    listing = os.path.join(backup_dir, LIST)
    names = json.loads(text_of(listing) or "{}")
    copies = [names.pop(file) for file in files if file in names]
    if copies:
        durable.write_credential(listing, json.dumps(names).encode(), 0o600)
    for name in filter(None, copies):
        os.unlink(os.path.join(backup_dir, name))


def restore_backup(backup_dir: str) -> bool:
    """Restore the files that `keep` backed up, and return whether there was a backup. A second call does nothing."""
    has_files = restore_files(backup_dir)
    if has_files:
        discard(backup_dir)
    return has_files


def restore_files(backup_dir: str) -> bool:
    """Restore the files like `restore_backup`, but keep the backup."""
    try:
        with open(os.path.join(backup_dir, LIST), encoding="utf-8") as stream:
            names = json.load(stream)
    except OSError:
        return False
    for file, name in names.items():
        if name:
            _copy(os.path.join(backup_dir, name), file)
        elif os.path.exists(file):
            _unlink(file)
    return True


def _copy(source: str, target: str) -> None:
    """Copy a file atomically, with its mode, timestamps and owner."""
    status = os.stat(source)
    with durable.temporary_file_for(target) as stream:
        shutil.copy2(source, stream.name)
        if os.getuid() == 0:
            os.fchown(stream.fileno(), status.st_uid, status.st_gid)
        durable.publish(stream.name, target)
