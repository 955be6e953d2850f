# SPDX-License-Identifier: GPL-3.0-or-later
"""A script that runs raft_bootstrap with arguments from standard input, racing another run.

After preparing the key store and before initialising, it waits until the other run reaches the same point or exits. The
runs synchronise through the directory named on the command line.
"""

from __future__ import annotations

import os
import pathlib
import sys
import time
import typing as t

from ansible.module_utils import basic

from ansible_collections.holdfast.raft.plugins.module_utils._http import client
from ansible_collections.holdfast.raft.plugins.modules import raft_bootstrap


def main() -> None:
    meeting = pathlib.Path(sys.argv[1])
    basic._ANSIBLE_ARGS = sys.stdin.buffer.read()
    if hasattr(basic, "_ANSIBLE_PROFILE"):
        basic._ANSIBLE_PROFILE = "legacy"
    put_raw = client.Client.put_raw

    def meet(self: client.Client, *args: t.Any, **kwargs: t.Any) -> bytes:
        (meeting / f"there-{os.getpid()}").touch()
        deadline = time.monotonic() + 60
        while len(os.listdir(meeting)) < 2 and time.monotonic() < deadline:
            time.sleep(0.02)
        return put_raw(self, *args, **kwargs)

    client.Client.put_raw = meet  # type: ignore[method-assign]
    try:
        raft_bootstrap.main()
    finally:
        (meeting / f"ended-{os.getpid()}").touch()


if __name__ == "__main__":
    main()
