# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The interface through which holdfast_node installs a product, and the steps that all installers share."""

from __future__ import annotations

import contextlib
import fcntl
import os
import typing as t

from ..._base import durable


class Server(t.Protocol):
    """The interface of an installer for one version of holdfast, OpenBao or Vault on this host.

    Methods raise RaftError for a missing prerequisite or a failed step.
    """

    @property
    def name(self) -> str:
        """Return the name of this version's directory under the prefix. Earlier versions stay next to it."""

    @property
    def target(self) -> str:
        """Return the platform that the archive must be built for, or "" if any archive works."""

    @property
    def needs(self) -> t.Sequence[str]:
        """Return the paths outside its own directory that the server must be able to read."""

    def install(self, archive: str, home: str) -> None:
        """Install into `home`, and point the link `current` to it. The marker file `.complete` is written last.

        An installation that exists is repaired: each file is replaced atomically, because a server may run from it.
        With an empty `archive`, it is known to be intact, and only the link changes.
        """


@contextlib.contextmanager
def locked(prefix: str) -> t.Iterator[None]:
    """Lock a prefix, because several instances of one host may install at the same time."""
    with open(f"{prefix}/.lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def make_current(home: str) -> None:
    """Point the link `current` beside an installation to it atomically."""
    prefix, name = os.path.split(home)
    durable.link(name, f"{prefix}/current")
