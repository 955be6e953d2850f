# SPDX-License-Identifier: GPL-3.0-or-later
"""A test of a move from Vault to OpenBao with the same holdfast_audit in both groups."""

from __future__ import annotations

import re

import pytest
import yaml
from framework.migrations import BUILD, MOVE, Pair, Side
from test_migrate import program

pytestmark = [pytest.mark.live, pytest.mark.gate]


def test_the_refusal_leads_to_a_cluster_that_is_still_audited(tmp_path):
    log = tmp_path / "audit" / "requests.log"
    device = {"type": "file", "options": {"file_path": str(log)}}
    programs = {"old": program("vault"), "holdfast": program("bao")}
    old, new = (Side(tmp_path, group, binary, 1, "", holdfast_audit=[device]) for group, binary in programs.items())
    pair, snapshot = Pair(tmp_path, old, new), tmp_path / "vault.snap"

    def use(entry):
        new.variables["holdfast_audit"] = [entry]
        (tmp_path / "hosts.yml").unlink()

    try:
        pair.build()
        hashed = old.call("POST", "sys/audit-hash/file", input="a")["data"]["hash"]
        snapshot.write_bytes(
            old.local.session().get(f"{old.local.url('n1')}/v1/sys/storage/raft/snapshot", timeout=60).content
        )
        restore = [
            f"holdfast_snapshot_file={snapshot}",
            f"holdfast_restore_shares_file={old.local.shares_file}",
            "holdfast_take_over=true",
        ]
        assert "file/ was enabled through the API" in pair.run(
            "holdfast.raft.restore", "-e", " ".join(restore), fails=True
        )

        refusal = pair.run(*MOVE, fails=True)
        assert old.serves()
        use(yaml.safe_load(re.search(r"use the entry (.*?), and run build", refusal)[1]))
        assert "file/ will log nothing" in pair.run(*BUILD)
        pair.run(*MOVE)
        assert "will log nothing" not in (again := pair.run(*BUILD))
        assert set(re.findall(r"changed=(\d+)", again)) == {"0"}

        use(device)
        refusal = pair.run(*BUILD, fails=True)
        assert "declare: false" in refusal
        assert set(re.findall(r"changed=(\d+)", refusal)) == {"0"}
        new.call("POST", "app/data/after-the-move", data={"v": "a"})
        assert "app/data/after-the-move" in log.read_text()
        assert new.call("POST", "sys/audit-hash/file", input="a")["data"]["hash"] == hashed
    finally:
        old.stop()
        new.stop()
