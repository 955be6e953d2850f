# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of restoring snapshots across clusters with Shamir and transit seals, and of unsealing with a transit seal."""

from __future__ import annotations

import json
import os
import typing as t

import pytest

if not os.environ.get("BAO_BIN"):
    pytest.skip(
        "no BAO_BIN names the program of an OpenBao or a Vault: snapshots are not tried on it", allow_module_level=True
    )

import requests
from framework.processes import FAST_ELECTION, ServerProcess

from ansible_collections.holdfast.raft.plugins.modules import raft_bootstrap, raft_seal, raft_snapshot, raft_unseal
from ansible_collections.holdfast.raft.tests.live.conftest import Bao
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

pytestmark = pytest.mark.gate

ONE = {"secret_shares": 1, "secret_threshold": 1}


def keys(bao: Bao, name: str) -> str:
    return str(bao.place / f"{name}.json")


def started(bao: Bao, name: str, key: str = "") -> ServerProcess:
    """Start a new server. If `key` is given, seal it with that transit key on the server `keeper`."""
    # Autopilot keeps its default intervals. Vault 2.0.1 can deadlock if a restore stops autopilot just as an interval
    # ends.
    server = bao.add(name, FAST_ELECTION)
    if key:
        token = json.loads((bao.place / "keeper.json").read_text())["root_token"]
        seal = {
            "transit": {
                "address": bao["keeper"].url,
                "token": token,
                "key_name": key,
                "mount_path": "transit/",
                "tls_ca_cert": bao.ca,
            }
        }
        server.configuration["seal"] = seal
    return server.start()


def built(bao: Bao, name: str, key: str = "") -> ServerProcess:
    """Build a single-server cluster, with the same seal as `started`."""
    server = started(bao, name, key)
    run_module(raft_bootstrap.main, {"url": server.url, "shares_file": keys(bao, name), "unseal": True, **ONE})
    return server


def transit_server(bao: Bao) -> None:
    """Build the server that has the transit keys `one` and `two`."""
    url = built(bao, "keeper").url
    token = {"X-Vault-Token": json.loads((bao.place / "keeper.json").read_text())["root_token"]}
    for path, body in (("sys/mounts/transit", {"type": "transit"}), ("transit/keys/one", {}), ("transit/keys/two", {})):
        requests.post(f"{url}/v1/{path}", json=body, headers=token, timeout=20).raise_for_status()


def saved(bao: Bao, name: str) -> str:
    path = str(bao.place / f"{name}.snap")
    run_module(raft_snapshot.main, {"url": [bao[name].url], "token_file": keys(bao, name), "path": path})
    return path


def restore(bao: Bao, name: str, path: str, check: bool = False, **options: t.Any) -> dict[str, t.Any]:
    wish = {
        "url": [bao[name].url],
        "token_file": keys(bao, name),
        "path": path,
        "state": "restored",
        "wait_timeout": 60,
        **options,
    }
    return run_module(raft_snapshot.main, wish, check)


def test_harmful_restores_are_refused(bao: Bao) -> None:
    transit_server(bao)
    built(bao, "shares")
    for name, key in (("first", "one"), ("same-key", "one"), ("other-key", "two")):
        built(bao, name, key)
    theirs = {"force": True, "shares_file": keys(bao, "keeper")}
    of_shares, of_transit = saved(bao, "keeper"), saved(bao, "first")

    for check in (True, False):
        with pytest.raises(ModuleFailed, match=r"with unseal keys, and .* has the seal transit"):
            restore(bao, "first", of_shares, check, **theirs)
        with pytest.raises(ModuleFailed, match=r"with the seal transit, and .* has unseal keys"):
            restore(bao, "shares", of_transit, check, force=True)
        with pytest.raises(ModuleFailed, match="set take_over"):
            restore(bao, "shares", of_shares, check, **theirs)
        with pytest.raises(ModuleFailed, match="set take_over"):
            restore(bao, "same-key", of_transit, check)
    with pytest.raises(ModuleFailed, match="sealed with another key of transit"):
        restore(bao, "other-key", of_transit, force=True, take_over=True)

    assert restore(bao, "shares", of_shares, **theirs, take_over=True)["foreign"]
    assert restore(bao, "same-key", of_transit, take_over=True)["changed"]
    # Each cluster's own snapshot works, even after a restart.
    for name, path in (("first", of_transit), ("keeper", of_shares)):
        bao[name].stop()
        bao[name].start()
        if name == "keeper":
            run_module(
                raft_bootstrap.main, {"url": bao[name].url, "shares_file": keys(bao, name), "unseal": True, **ONE}
            )
        assert restore(bao, name, path, force=True)["changed"]


def test_a_transit_seal_unseals_only_on_restart(bao: Bao, monkeypatch: pytest.MonkeyPatch) -> None:
    said: list[str] = []
    monkeypatch.setattr(raft_seal.module_base, "warn", lambda _module, text: said.append(text))
    monkeypatch.setattr(raft_unseal, "AUTO_UNSEAL_TIMEOUT_S", 2.0)
    server = bao["same-key"]
    seal = {"url": [server.url], "token_file": keys(bao, "first")}
    # These are recovery keys, which cannot unseal a server.
    opened = {"url": [server.url], "shares_file": keys(bao, "first")}
    for check in (True, False):
        assert run_module(raft_seal.main, seal, check)["sealed"] == [server.url]
        assert "unseals only when it is restarted" in said.pop()
    for check in (True, False):
        with pytest.raises(ModuleFailed, match="unseals only when it is restarted"):
            run_module(raft_unseal.main, opened, check)
    server.stop()
    server.start()
    run_module(raft_unseal.main, opened)
    assert not requests.get(f"{server.url}/v1/sys/seal-status", timeout=20).json()["sealed"]
