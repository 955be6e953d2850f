# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests with sealed, stopped and lost members whose node IDs are not host names.

The tests depend on each other and run in order.
"""

from __future__ import annotations

import json
import os
import typing as t

import pytest
import yaml

if not os.environ.get("BAO_BIN"):
    pytest.skip(
        "no BAO_BIN names the program of an OpenBao or a Vault: lost members are not tried on it",
        allow_module_level=True,
    )

import requests
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.modules import (
    raft_bootstrap,
    raft_gate,
    raft_info,
    raft_peer,
    raft_step_down,
    raft_unseal,
)
from ansible_collections.holdfast.raft.tests.live.conftest import Bao
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.inventory.test_cluster_inventory import listed, plain

pytestmark = pytest.mark.gate

ALL = FIRST, SECOND, THIRD = ("vault/0", "vault/1", "vault/2")


def members(bao: Bao, *node_ids: str) -> dict[str, t.Any]:
    """Return the leader's view of each member."""
    return {
        member["node_id"]: member for member in run_module(raft_info.main, bao.options(*(node_ids or ALL)))["members"]
    }


def test_the_error_names_the_option_that_a_join_lacks(bao: Bao) -> None:
    run_module(raft_bootstrap.main, {"url": bao[FIRST].url, "unseal": True, **bao.keys})
    with pytest.raises(ModuleFailed, match="give the CA of that certificate with leader_ca_cert_file"):
        bao.join(SECOND, FIRST, leader_ca_cert_file=None)
    for node_id in (SECOND, THIRD):
        assert bao.join(node_id, FIRST)["state"]["role"] == "voter"


def test_the_inventory_has_sealed_and_stopped_members(bao: Bao) -> None:
    """OpenBao and Vault forget such a member's address after a few seconds."""
    (bao.place / "a.holdfast.yml").write_text(
        yaml.safe_dump({"plugin": "holdfast.raft.cluster", "url": bao.urls(*ALL)})
    )
    leader = next(node_id for node_id, member in members(bao).items() if member["state"] == "leader")
    gone = next(node_id for node_id in ALL if node_id != leader)
    urls = {node_id: bao[node_id].url for node_id in ALL}
    for starts, sealed in ((True, True), (False, None)):
        bao[gone].stop()
        if starts:
            bao[gone].start()
        until(lambda: not members(bao, leader)[gone]["api_address"])
        found, said = listed(bao.place, "a.holdfast.yml", BAO_TOKEN=bao.token)
        hosts = {
            name: {key: plain(value) for key, value in host.items()}
            for name, host in found["_meta"]["hostvars"].items()
        }
        assert {name: host["holdfast_node_api_addr"] for name, host in hosts.items()} == urls, said
        assert hosts[gone]["holdfast_sealed"] is sealed
        assert found.get("holdfast_sealed_servers", {}).get("hosts", []) == [gone] * starts
    bao[gone].start()
    run_module(raft_unseal.main, {"url": [bao[gone].url], **bao.keys})
    run_module(raft_peer.main, bao.options(*ALL, node_ids=list(ALL)))


def test_quorum_loss_blocks_changes_until_recovery(bao: Bao) -> None:
    """Nothing is removed or restarted without a quorum.

    The last server recovers once it is configured as the only member.
    """
    headers = {"X-Vault-Token": bao.token}
    last = f"{bao[THIRD].url}/v1/cubbyhole/last"
    requests.put(last, json={"a": "b"}, headers=headers, timeout=20).raise_for_status()
    bao[FIRST].stop()
    bao[SECOND].stop()
    until(lambda: not requests.get(f"{bao[THIRD].url}/v1/sys/leader", timeout=20).json().get("is_self"))
    urls = {node_id: bao[node_id].url for node_id in ALL}
    with pytest.raises(ModuleFailed, match="no leader found"):
        run_module(raft_peer.main, bao.options(*ALL, node_ids=[FIRST, SECOND], state="absent", wait_timeout=5))
    with pytest.raises(ModuleFailed, match="nothing more was restarted"):
        gate = {"members": urls, "node_id": THIRD, "state": "dispensable", "wait_timeout": 5}
        run_module(raft_gate.main, {**bao.options(*ALL), **gate})
    findings = run_module(raft_info.main, bao.options(*ALL))["findings"]
    stopped = [finding["remedy"] for finding in findings if finding["rule"] == "stopped"]
    assert len(stopped) == 2, findings
    advice = (
        "no leader until a quorum of voters is back. Failing that, run recover_quorum (docs/operate/quorum-loss.md)"
    )
    assert all(advice in text for text in stopped)

    bao[THIRD].stop()
    alone = [{"id": THIRD, "address": bao[THIRD].cluster_address, "non_voter": False}]
    (bao[THIRD].home / "data" / "raft" / "peers.json").write_text(json.dumps(alone))
    bao[THIRD].start()
    run_module(raft_unseal.main, {"url": [bao[THIRD].url], **bao.keys})
    until(lambda: list(members(bao, THIRD)) == [THIRD])
    assert requests.get(last, headers=headers, timeout=20).json()["data"] == {"a": "b"}
    bao[FIRST].wipe()
    bao[FIRST].start()
    assert bao.join(FIRST, THIRD)["state"]["role"] == "voter"
    assert run_module(raft_step_down.main, bao.options(FIRST, THIRD, node_ids=[THIRD]))["leader"] == FIRST
