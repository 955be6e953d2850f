# SPDX-License-Identifier: GPL-3.0-or-later
"""A script that runs raft_bootstrap with arguments from standard input, and dies at the named point."""

from __future__ import annotations

import os
import signal
import sys
import typing as t

from ansible.module_utils import basic

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal import key_store
from ansible_collections.holdfast.raft.plugins.module_utils._http import client
from ansible_collections.holdfast.raft.plugins.modules import raft_bootstrap


def die(*_args: t.Any, **_kwargs: t.Any) -> t.NoReturn:
    os.kill(os.getpid(), signal.SIGKILL)
    raise SystemExit


def main() -> None:
    point = sys.argv[1]
    basic._ANSIBLE_ARGS = sys.stdin.buffer.read()
    if hasattr(basic, "_ANSIBLE_PROFILE"):
        basic._ANSIBLE_PROFILE = "legacy"
    keep = key_store.FileKeyStore.keep

    def write_and_die(self: key_store.FileKeyStore, answer: bytes) -> None:
        os.pwrite(self._fd, answer, 0)
        die()

    if point == "before-init":
        client.Client.put_raw = die  # type: ignore[method-assign]
    elif point == "before-write":
        key_store.FileKeyStore.keep = die  # type: ignore[method-assign]
    elif point == "after-write":
        key_store.FileKeyStore.keep = write_and_die  # type: ignore[method-assign]
    elif point == "before-rename":
        os.replace = die
        assert keep is key_store.FileKeyStore.keep
    raft_bootstrap.main()


if __name__ == "__main__":
    main()
