# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The product and version of an installed executable."""

from __future__ import annotations

import subprocess

from ..._base import versions
from ..._base.errors import RaftError
from ..account import switch_to

VERSION_TIMEOUT_S = 30


def ask_version(program: str, uid: int, gid: int) -> tuple[str, str]:
    """Return the name and version that a program prints. The server's account runs it, because it may own it.

    Raise RaftError if it does not run.
    """
    try:
        process = subprocess.run(  # pylint: disable=ansible-bad-function
            [program, "version"],
            env={"HOME": "/dev/null", "DBUS_SESSION_BUS_ADDRESS": "/dev/null"},
            cwd="/",
            preexec_fn=switch_to(uid, gid),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=VERSION_TIMEOUT_S,
            check=False,
        )
    except (OSError, subprocess.SubprocessError):
        raise RaftError(f"its program {program} is missing, or does not run. Install the same version again") from None
    return versions.in_output(process.stdout.decode(errors="replace"))
