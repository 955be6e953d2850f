# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The operating system that a server needs."""

from __future__ import annotations

from ..._base.errors import Refused


def check_system(name: str) -> None:
    """Raise Refused if a host is a Mac. `name` is the output of `uname -s`."""
    if name == "Darwin":
        raise Refused(
            "a server needs Linux, also in a local cluster, and this host runs macOS. Nothing was changed. Use Linux "
            "hosts, or run the local cluster in a virtual machine or a container"
        )
