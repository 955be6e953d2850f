# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the modules against real OpenBao or Vault servers. The tests depend on each other and run in order."""

from __future__ import annotations

import contextlib
import os
import pathlib
import signal
import tempfile
import threading
import time
import typing as t

import pytest

if not os.environ.get("BAO_BIN"):
    pytest.skip(
        "no BAO_BIN names the program of an OpenBao or a Vault: the modules are not tried on it",
        allow_module_level=True,
    )

from framework.keepers import Keeper
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.session import Cluster
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Client, Settings
from ansible_collections.holdfast.raft.plugins.modules import (
    acl_policy,
    raft_autopilot,
    raft_bootstrap,
    raft_gate,
    raft_info,
    raft_peer,
    raft_seal,
    raft_snapshot,
    raft_step_down,
    raft_tls,
    raft_unseal,
    raft_upgrade,
)
from ansible_collections.holdfast.raft.tests.live.conftest import Bao
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

ALL = ("n1", "n2", "n3")


def leader_of(bao: Bao) -> Client:
    given = tuple(bao.urls(*ALL))
    return Cluster(given, Settings(token=bao.token, ca_cert=bao.ca, user_urls=given)).leader()


def test_bootstrap_and_join_are_idempotent(bao: Bao) -> None:
    wish = {"url": bao["n1"].url, "peers": bao.urls("n2", "n3"), "unseal": True, **bao.keys}
    assert run_module(raft_bootstrap.main, wish, check=True)["changed"]
    assert run_module(raft_bootstrap.main, wish)["changed"]
    assert not run_module(raft_bootstrap.main, wish)["changed"]
    for node_id in ("n2", "n3"):
        assert bao.join(node_id, "n1")["changed"]
        assert not bao.join(node_id, "n1")["changed"]
    info = run_module(raft_info.main, bao.options(*ALL))
    assert (info["problems"], [server["voter"] for server in info["members"]]) == ([], [True] * 3)


def test_autopilot_settings_and_policies_are_idempotent(bao: Bao) -> None:
    wish = bao.options(*ALL, max_trailing_logs=500, last_contact_threshold="5s")
    assert run_module(raft_autopilot.main, wish)["changed"]
    assert not run_module(raft_autopilot.main, wish)["changed"]
    policy = bao.options(*ALL, name="reader", policy='path "secret/*" { capabilities = ["read"] }')
    assert run_module(acl_policy.main, policy)["changed"]
    assert not run_module(acl_policy.main, {**policy, "policy": policy["policy"].replace(" ", "\n")})["changed"]


@pytest.mark.parametrize("module", [raft_upgrade, raft_tls])
def test_holdfast_only_modules_change_nothing(bao: Bao, module: t.Any) -> None:
    assert not run_module(module.main, bao.options(*ALL))["changed"]


def test_leadership_moves_and_the_leader_leaves(bao: Bao) -> None:
    assert run_module(raft_step_down.main, bao.options(*ALL, node_ids=["n1"]))["leader"] in ("n2", "n3")
    members = {node_id: bao[node_id].url for node_id in ALL}
    run_module(raft_gate.main, {**bao.options(*ALL), "members": members, "node_id": "n1", "state": "dispensable"})
    (leader,) = (
        m["node_id"] for m in run_module(raft_info.main, bao.options(*ALL))["members"] if m["state"] == "leader"
    )
    gone = run_module(raft_peer.main, bao.options(*ALL, node_ids=[leader], state="absent"))
    assert gone["steps"][-1] == f"remove {leader}"
    bao[leader].wipe()
    bao[leader].start()
    assert bao.join(leader, "n1")["changed"]


def test_a_non_voter_is_not_promoted(bao: Bao) -> None:
    if bao.vault:
        with pytest.raises(ModuleFailed, match="non-voting nodes not allowed"):  # without an Enterprise licence
            bao.join("n4", "n1", non_voter=True)
        return
    assert bao.join("n4", "n1", non_voter=True)["changed"]
    assert not bao.join("n4", "n1", non_voter=True)["changed"]
    removed = bao.options(*ALL, node_ids=["n4"], state="absent")
    assert run_module(raft_peer.main, removed)["changed"]
    assert not run_module(raft_peer.main, removed)["changed"]
    assert run_module(raft_seal.main, bao.options("n4"))["changed"], "it went on answering"


def test_seal_and_unseal(bao: Bao) -> None:
    able = 2 if bao.vault else 3  # Vault can seal only its leader, and the last of three servers cannot become leader.
    foreseen = run_module(raft_seal.main, bao.options(*ALL), check=True)["sealed"]
    sealed = run_module(raft_seal.main, bao.options(*ALL))["sealed"]
    assert (len(foreseen), len(sealed)) == (able, able)
    with pytest.raises(RaftError, match="no leader found"):
        leader_of(bao)
    wish = {"url": bao.urls(*ALL), **bao.keys}
    assert sorted(run_module(raft_unseal.main, wish)["unsealed"]) == sorted(sealed)
    assert not run_module(raft_unseal.main, wish)["changed"]
    run_module(raft_peer.main, bao.options(*ALL, node_ids=list(ALL)))  # This waits until a leader is elected.


def test_a_hung_server_does_not_block_unsealing_the_others(bao: Bao) -> None:
    for node_id in ALL:
        bao[node_id].stop()
        bao[node_id].start()
    hung = bao["n2"].process
    assert hung is not None
    hung.send_signal(signal.SIGSTOP)
    try:
        with pytest.raises(ModuleFailed, match=f"{bao['n2'].url}.* in time") as caught:
            run_module(raft_unseal.main, {"url": bao.urls(*ALL), "wait_timeout": 15, **bao.keys})
        assert caught.value.result["unsealed"] == bao.urls("n1", "n3")
    finally:
        hung.send_signal(signal.SIGCONT)
    assert run_module(raft_unseal.main, {"url": bao.urls(*ALL), **bao.keys})["unsealed"] == bao.urls("n2")
    run_module(raft_peer.main, bao.options(*ALL, node_ids=list(ALL)))


def test_snapshots_of_the_same_and_another_cluster_are_restored(bao: Bao) -> None:
    path = str(bao.place / "a.snap")
    assert run_module(raft_snapshot.main, bao.options(*ALL, path=path))["changed"]
    late = bao.options(*ALL, name="late", policy='path "a" { capabilities = ["read"] }')
    run_module(acl_policy.main, late)
    assert run_module(raft_snapshot.main, bao.options(*ALL, path=path, state="restored", **bao.keys))["changed"]
    assert run_module(acl_policy.main, late)["changed"], "it is not in the snapshot"

    other = {
        "url": bao["m1"].url,
        "shares_file": str(bao.place / "other.json"),
        "unseal": True,
        "secret_shares": 1,
        "secret_threshold": 1,
    }
    run_module(raft_bootstrap.main, other)
    restored = {"url": bao.urls("m1"), "token_file": other["shares_file"], "path": path, "state": "restored"}
    with pytest.raises(ModuleFailed, match=r"force|another cluster"):
        run_module(raft_snapshot.main, {**restored, **bao.keys})
    with pytest.raises(ModuleFailed, match="stays sealed until it is restarted"):  # The threshold changes from 1 to 3.
        run_module(
            raft_snapshot.main, {**restored, **bao.keys, "force": True, "take_over": True, "backup_dir": str(bao.place)}
        )
    bao["m1"].stop()
    bao["m1"].start()
    assert run_module(raft_unseal.main, {"url": bao.urls("m1"), **bao.keys})["changed"]


def test_a_restore_completes_while_clients_write(bao: Bao) -> None:
    path = str(bao.place / "busy.snap")
    run_module(raft_snapshot.main, bao.options(*ALL, path=path))
    over = threading.Event()
    leader = leader_of(bao)
    written: list[int] = []

    def write() -> None:
        client = Client(leader.url, leader.settings)  # Each writer has its own connection.
        while not over.is_set():
            with contextlib.suppress(RaftError):
                client.put(
                    "sys/policies/acl/busy", {"policy": f'path "{time.monotonic()}" {{ capabilities = ["read"] }}'}
                )
                written.append(threading.get_ident())

    def all_write() -> bool:
        """Return whether every client completes another write."""
        written.clear()
        return until(lambda: len(set(written)) == len(writers))

    writers = [threading.Thread(target=write) for _writer in range(4)]
    for writer in writers:
        writer.start()
    try:
        assert all_write()
        assert run_module(raft_snapshot.main, bao.options(*ALL, path=path, state="restored", wait_timeout=60))[
            "changed"
        ]
        assert all_write(), "the restore has ended none of them"
    finally:
        over.set()
        for writer in writers:
            writer.join()


def test_a_snapshot_from_before_a_rekey_needs_the_old_keys(bao: Bao) -> None:
    """The restore seals no server, but after a restart only the old keys unseal it."""
    path = str(bao.place / "old.snap")
    run_module(raft_snapshot.main, bao.options(*ALL, path=path))
    leader = leader_of(bao)
    rekey = "sys/rekey" if bao.vault else "sys/rotate/root"
    nonce = leader.put(f"{rekey}/init", {"secret_shares": 5, "secret_threshold": 3}).data["nonce"]
    for share in bao.shares[:3]:
        answer = leader.put(f"{rekey}/update", {"key": share, "nonce": nonce}).data
    assert answer["complete"]
    restored = bao.options(*ALL, path=path, state="restored", wait_timeout=60)
    with pytest.raises(ModuleFailed, match="other unseal keys"):
        run_module(raft_snapshot.main, restored)
    assert run_module(raft_snapshot.main, {**restored, **bao.keys, "force": True})["foreign"]
    bao["n2"].stop()
    bao["n2"].start()
    assert run_module(raft_unseal.main, {"url": bao.urls(*ALL), **bao.keys})["unsealed"] == bao.urls("n2")


def test_three_key_holders_unseal_with_gnupg(bao: Bao) -> None:
    """Only the key holders can unseal, and they need no token."""
    with tempfile.TemporaryDirectory(prefix="gpg-") as place:
        people = [Keeper(name, pathlib.Path(place) / name) for name in ("ann", "bob", "eve")]
        try:
            wish = {
                "url": bao["p1"].url,
                "pgp_key_files": [str(keeper.public_key) for keeper in people],
                "share_dir": f"{place}/shares",
                "secret_threshold": 2,
                "shares_file": f"{place}/init.json",
            }
            files = run_module(raft_bootstrap.main, wish)["share_files"]
            for number, (keeper, path) in enumerate(zip(people[1:], files[1:], strict=True), 1):
                with pytest.MonkeyPatch.context() as here:
                    here.setenv("GNUPGHOME", str(keeper.home))
                    with pytest.raises(ModuleFailed, match="gpg cannot decrypt"):
                        run_module(raft_unseal.main, {"url": bao.urls("p1"), "shares_file": files[0], "partial": True})
                    done = run_module(raft_unseal.main, {"url": bao.urls("p1"), "shares_file": path, "partial": True})
                expected = ([], {bao["p1"].url: "1 of 2 shares"}) if number == 1 else (bao.urls("p1"), {})
                assert (done["unsealed"], done["progress"]) == expected
        finally:
            for keeper in people:
                keeper.close()
