# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""What holdfast_node needs of a server that it installs. Private to holdfast.raft."""

from __future__ import annotations

import typing as t


class Server(t.Protocol):
    """The version that the options ask for, on this host. Methods raise RaftError with what this host lacks, or what went wrong."""

    @property
    def name(self) -> str:
        """Of its directory below the prefix, where earlier versions stay beside it."""

    @property
    def target(self) -> str:
        """What its archive has to be made for; "" where every archive will do."""

    @property
    def needs(self) -> t.Sequence[str]:
        """What it has to reach on the host beside its own directory."""

    def works(self, home: str) -> bool:
        """Whether the installation C(home) can run."""

    def install(self, archive: str, home: str) -> None:
        """Makes C(home), with its mark C(.complete) last, and has C(current) point to it."""
