# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Detection of the files in which an inventory's lookups store the secrets that they generate. See decision 35."""

from __future__ import annotations

import contextlib
import os
import sys
import traceback
import typing as t

from ...module_utils._base import durable

PASSWORD_LOOKUP = os.path.join("lookup", "password.py")


class GeneratedFiles:
    """The files that are created from now on: anywhere by the lookup `password`, and below `homes` by anything.

    An audit hook cannot be removed, so this is only for a task's worker process.
    """

    def __init__(self, homes: str) -> None:
        self._homes = homes
        self._before = _files_below(self._homes)
        self._opened = set[str]()
        sys.addaudithook(self._observe)

    def paths(self) -> set[str]:
        return self.by_password_lookup() | (_files_below(self._homes) - self._before)

    def by_password_lookup(self) -> set[str]:
        return set(filter(os.path.isfile, self._opened))

    def sync(self) -> None:
        """Sync the generated passwords before a server gets them. The lookup does not."""
        for path in self.by_password_lookup():
            durable.sync_with_parents(path)

    @contextlib.contextmanager
    def paused(self) -> t.Iterator[None]:
        """Ignore the files that appear below `homes` meanwhile, such as the lock file and those of another run."""
        generated = _files_below(self._homes) - self._before
        yield
        self._before = _files_below(self._homes) - generated

    def _observe(self, event: str, arguments: tuple[t.Any, ...]) -> None:
        if event != "open":
            return
        path = arguments[0]
        flags = arguments[2]
        if isinstance(path, int) or not flags & os.O_CREAT or os.path.exists(path):
            return
        stack = traceback.walk_stack(sys._getframe())
        if any(frame.f_code.co_filename.endswith(PASSWORD_LOOKUP) for frame, _line in stack):
            self._opened.add(os.path.abspath(os.fsdecode(path)))


def _files_below(directory: str) -> set[str]:
    paths: set[str] = set()
    for parent, _directories, names in os.walk(os.path.expanduser(directory)):
        paths.update(os.path.join(parent, name) for name in names)
    return paths
