# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the comparison of holdfast_audit with the enabled devices before a build."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._base.products import HOLDFAST, OPENBAO, VAULT
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.audit import devices_in
from ansible_collections.holdfast.raft.plugins.module_utils._features.servers.audit import check_uncompared, compare

FILE = {"type": "file", "options": {"file_path": "/log/a"}}
KEPT = {**FILE, "declare": False}
HAS, LACKS = {"configured": ["file/"], "added": []}, {"configured": [], "added": ["file/"]}


@pytest.mark.parametrize(
    ("product", "wanted", "enabled", "blocks", "outcome"),
    [
        (OPENBAO, FILE, {}, {"leader": LACKS}, ""),
        (OPENBAO, FILE, {"file/": FILE}, {"leader": HAS, "standby": LACKS}, ""),
        (
            OPENBAO,
            FILE,
            {"file/": FILE},
            {"leader": LACKS},
            "refused: the audit device file/ was enabled through the API",
        ),
        (OPENBAO, FILE, {"file/": FILE}, {"leader": LACKS, "standby": HAS}, "declare: false}. Nothing was changed"),
        (OPENBAO, FILE, {"file/": FILE}, {"standby": HAS}, ""),
        (OPENBAO, FILE, {"file/": FILE}, {"standby": LACKS}, "include that host in the run"),
        (OPENBAO, FILE, {"file/": FILE}, {}, "warned: no host in this run shows"),
        (OPENBAO, FILE, {"file/": {**FILE, "local": True}}, {"leader": HAS}, "refused: there is an audit device file/"),
        (OPENBAO, FILE, {"file/old/": FILE}, {"leader": LACKS}, "overlaps with that of the enabled device file/old/"),
        (
            OPENBAO,
            {**FILE, "path": "file/new"},
            {"file/": FILE},
            {"leader": HAS},
            "overlaps with that of the enabled device file/",
        ),
        (OPENBAO, {**FILE, "path": "file2"}, {"file/": FILE}, {"leader": LACKS}, ""),
        (OPENBAO, KEPT, {"file/": FILE}, {"leader": LACKS}, ""),
        (
            OPENBAO,
            KEPT,
            {"file/": {**FILE, "options": {"file_path": "/b"}}},
            {"leader": LACKS},
            "refused: there is an audit device",
        ),
        (OPENBAO, KEPT, {"file/": FILE}, {"leader": HAS}, "warned: the audit device file/ will log nothing"),
        (HOLDFAST, KEPT, {}, {"leader": LACKS}, "warned: the audit device file/ will log nothing"),
        (HOLDFAST, FILE, {"file/": {**FILE, "options": {"file_path": "/b"}}}, {"leader": LACKS}, ""),
        (VAULT, KEPT, {}, {"leader": LACKS}, ""),
        (VAULT, FILE, {"file/": FILE}, {"leader": LACKS}, ""),
        (VAULT, FILE, {"file/": {"type": "syslog"}}, {"leader": LACKS}, "refused: there is an audit device"),
    ],
)
def test_the_wanted_devices_are_compared_with_the_enabled_ones(product, wanted, enabled, blocks, outcome):
    try:
        found = "".join(f"warned: {text}" for text in compare(devices_in([wanted]), product, enabled, blocks, "leader"))
    except RaftError as exc:
        found = f"refused: {exc}"
    assert outcome in found if outcome else not found


def test_without_a_leader_only_blocks_that_a_server_has_already_are_accepted():
    check_uncompared({})
    check_uncompared({"a": HAS, "b": LACKS})
    with pytest.raises(RaftError, match="adds or changes the audit device file/"):
        check_uncompared({"a": LACKS, "b": LACKS})
