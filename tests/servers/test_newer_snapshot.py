# SPDX-License-Identifier: GPL-3.0-or-later
"""A test that an earlier release series of OpenBao does not get the snapshot of a later one."""

from __future__ import annotations

import os

import pytest
from framework.products import IS_OPENBAO, LIVE
from framework.single_server import SingleServer

from ansible_collections.holdfast.raft.plugins.modules import raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

OLDER = os.environ.get("BAO_BIN_OLDER", "")


@pytest.mark.gate
@pytest.mark.live
@pytest.mark.skipif(not (IS_OPENBAO and OLDER), reason="it needs two releases of OpenBao as BAO_BIN and BAO_BIN_OLDER")
def test_the_earlier_release_keeps_serving(tmp_path):
    path = tmp_path / "newer.snap"
    with SingleServer(LIVE, tmp_path / "newer") as newer:
        run_module(raft_snapshot.main, newer.options(path=path))
    with SingleServer(OLDER, tmp_path / "older") as older:
        options = older.options(path=path, state="restored", shares_file=newer.keys, force=True, take_over=True)
        for check_mode in (True, False):
            with pytest.raises(ModuleFailed, match="allow_older_version"):
                run_module(raft_snapshot.main, options, check_mode)
        assert older.request("GET", "sys/mounts").ok
        assert run_module(raft_snapshot.main, {**options, "allow_older_version": True}, True)["changed"]

        version = older.request("GET", "sys/seal-status").json()["version"]
        planned = {"path": str(path), "state": "checked", "planned_servers": {"version": version, "plugins": []}}
        with pytest.raises(ModuleFailed, match="allow_older_version"):
            run_module(raft_snapshot.main, {**planned, "shares_file": str(newer.keys)})
