# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Running a program under another account. The options of subprocess for this need Python 3.9."""

from __future__ import annotations

import contextlib
import os
import pwd
import typing as t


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
            os.setgroups(groups)
            os.setgid(gid)
            os.setuid(uid)

    return switch
