# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of restoring a snapshot into three servers that can reach the running cluster which it came from."""

from __future__ import annotations

import os

import pytest

if not os.environ.get("BAO_BIN"):
    pytest.skip(
        "no BAO_BIN names the program of an OpenBao or a Vault: snapshots are not tried on it", allow_module_level=True
    )

from ansible_collections.holdfast.raft.plugins.modules import raft_peer
from ansible_collections.holdfast.raft.tests.live.conftest import Bao
from ansible_collections.holdfast.raft.tests.live.test_foreign_snapshots import (
    built,
    keys,
    restore,
    saved,
    started,
    transit_server,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

pytestmark = pytest.mark.gate


def three_servers(bao: Bao, name: str, key: str = "") -> list[str]:
    """Build a cluster with the leader `name`, and return the node IDs."""
    built(bao, name, key)
    followers = [f"{name}-2", f"{name}-3"]
    for follower in followers:
        started(bao, follower, key)
        bao.join(follower, name, token_file=keys(bao, name), shares_file=keys(bao, name))
    return [name, *followers]


def restore_original(bao: Bao, names: list[str], original: str) -> None:
    """Restore the snapshot of the running server `original`, and check that all servers are still members."""
    urls = bao.urls(*names)
    restore(bao, names[0], saved(bao, original), url=urls, force=True, take_over=True, shares_file=keys(bao, original))
    assert not run_module(raft_peer.main, {"url": urls, "token_file": keys(bao, original), "node_ids": names})[
        "changed"
    ]


def test_servers_with_unseal_keys_stay_members(bao: Bao) -> None:
    built(bao, "original")
    restore_original(bao, three_servers(bao, "copy"), "original")


def test_vault_with_auto_unseal_removes_its_standbys(bao: Bao) -> None:
    transit_server(bao)
    built(bao, "auto-original", "one")
    names = three_servers(bao, "auto-copy", "one")
    if bao.vault:
        with pytest.raises(ModuleFailed, match=r"as removed from the cluster.*Stop that cluster or block the port"):
            restore_original(bao, names, "auto-original")
    else:
        restore_original(bao, names, "auto-original")
