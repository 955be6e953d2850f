# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Acting with the permissions of another account."""

from __future__ import annotations

import contextlib
import os
import pwd
import re
import typing as t

from .facts import text_of


class Identity(t.NamedTuple):
    """The account and the groups of a server. `user` and `group` are their names, if messages need them."""

    uid: int
    gid: int
    groups: t.Sequence[int]
    user: str = ""
    group: str = ""

    @classmethod
    def of_process(cls, pid: int) -> Identity | None:
        """Return the account of a process, or None if it has ended."""
        fields = dict(re.findall(r"(?m)^(Uid|Gid|Groups):(.*)$", text_of(f"/proc/{pid}/status")))
        if not fields:
            return None
        uid = int(fields["Uid"].split()[-1])
        gid = int(fields["Gid"].split()[-1])
        groups = [int(group) for group in fields["Groups"].split()]
        return cls(uid, gid, groups)

    def set_ids(self) -> None:
        """Give this process the account's IDs for good. Only root may do that."""
        os.setgroups(self.groups)
        os.setgid(self.gid)
        os.setuid(self.uid)

    def assume(self) -> None:
        """Become the account, unless this process runs under it already."""
        if os.geteuid() != self.uid:
            self.set_ids()

    def may(self, path: str, mode: int) -> bool:
        """Return whether the kernel grants the account `mode` on a file, whatever the directories above it permit."""
        descriptor = os.open(path, os.O_PATH)
        try:
            with self._real_ids():
                return os.access(f"/proc/self/fd/{descriptor}", mode)
        finally:
            os.close(descriptor)

    @contextlib.contextmanager
    def _real_ids(self) -> t.Iterator[None]:
        """Change the real IDs, which `os.access` uses. The effective ones remain."""
        if os.geteuid() == self.uid:
            yield
            return
        with contextlib.ExitStack() as undo:
            undo.callback(os.setgroups, os.getgroups())
            os.setgroups(self.groups)
            undo.callback(os.setresgid, *os.getresgid())
            os.setresgid(self.gid, -1, -1)
            undo.callback(os.setresuid, *os.getresuid())
            os.setresuid(self.uid, -1, -1)
            yield


def switch_to(uid: int, gid: int) -> t.Callable[[], None]:
    """Return a function with which a new process of root becomes that account, with a private umask.

    Other accounts stay themselves.
    """
    groups: list[int] = []
    with contextlib.suppress(KeyError):
        groups = os.getgrouplist(pwd.getpwuid(uid).pw_name, gid)

    def switch() -> None:
        os.umask(0o077)
        if os.geteuid() == 0:
            Identity(uid, gid, groups).set_ids()

    return switch
