# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of rekeying real servers, including interrupted runs. The tests depend on each other and run in order."""

from __future__ import annotations

import json
import os
import pathlib
import typing as t

import pytest

if not os.environ.get("BAO_BIN"):
    pytest.skip(
        "no BAO_BIN names the program of an OpenBao or a Vault: its shares are not replaced", allow_module_level=True
    )

from ansible_collections.holdfast.raft.plugins.module_utils._base.products import OPENBAO, VAULT
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal import rekey
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.session import Cluster
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Settings
from ansible_collections.holdfast.raft.plugins.modules import raft_bootstrap, raft_rekey, raft_unseal
from ansible_collections.holdfast.raft.tests.live.conftest import Bao
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module


def replaced(bao: Bao, **more: t.Any) -> dict[str, t.Any]:
    wish = {**bao.options("n1"), **bao.keys, "backup_dir": str(bao.place), "secret_shares": 3, "secret_threshold": 2}
    return run_module(raft_rekey.main, {**wish, **more})


def opens_with(bao: Bao, shares: list[str]) -> bool:
    """Return whether these keys unseal a restarted server."""
    bao["n1"].stop()
    bao["n1"].start()
    try:
        run_module(raft_unseal.main, {"url": bao.urls("n1"), "shares": shares})
    except ModuleFailed:
        run_module(raft_unseal.main, {"url": bao.urls("n1"), **bao.keys})
        return False
    return True


def test_the_old_keys_are_archived_with_the_snapshots_and_no_longer_unseal(bao: Bao) -> None:
    run_module(raft_bootstrap.main, {"url": bao["n1"].url, "unseal": True, **bao.keys})
    token, old = bao.token, bao.shares
    done = replaced(bao)
    former = pathlib.Path(done["former_shares_file"])
    assert (json.loads(former.read_text())["keys_base64"], former.stat().st_mode & 0o777) == (old, 0o600)
    assert (len(bao.shares), bao.token) == (3, token)
    assert not set(bao.shares) & set(old)
    assert opens_with(bao, bao.shares[1:])
    assert not opens_with(bao, old)


@pytest.mark.parametrize("after", ["init", "update", "store"])
def test_an_interrupted_rekey_is_resumed(bao: Bao, monkeypatch: pytest.MonkeyPatch, after: str) -> None:
    """The process dies, so no cleanup runs."""

    class Killed(BaseException):
        pass

    old = bao.shares
    with monkeypatch.context() as patch:
        give, store = rekey.Rekey.give, rekey.KeyLocation.store

        def killed(*_arguments: t.Any, **_more: t.Any) -> t.Any:
            raise Killed

        def killed_then(*arguments: t.Any, **more: t.Any) -> t.Any:
            give(*arguments, **more)
            raise Killed

        def stored(*arguments: t.Any) -> None:
            store(*arguments)
            raise Killed

        if after == "store":
            patch.setattr(rekey.KeyLocation, "store", stored)
        else:
            patch.setattr(rekey.Rekey, "give", killed if after == "init" else killed_then)
        with pytest.raises(Killed):
            replaced(bao)
    assert (bao.shares == old) == (after != "store")
    assert replaced(bao)["changed"]
    assert opens_with(bao, bao.shares)


def test_a_rekey_in_progress_is_overridden_only_with_force(bao: Bao) -> None:
    leader = Cluster(bao.urls("n1"), Settings(token=bao.token, ca_cert=bao.ca), patience=20).leader()
    kind = VAULT if bao.vault else OPENBAO
    rekey.Rekey(leader, kind.rekey[0], automatic=False).begin({"secret_shares": 1, "secret_threshold": 1})
    old = bao.shares
    with pytest.raises(ModuleFailed, match="someone else has a rekey of this cluster in progress; nothing was changed"):
        replaced(bao)
    assert bao.shares == old
    assert replaced(bao, force=True)["changed"]


def test_wrong_shares_change_nothing(bao: Bao, tmp_path: pathlib.Path) -> None:
    other = tmp_path / "init.json"
    other.write_text(
        json.dumps({"keys_base64": [share[::-1].replace("=", "A") for share in bao.shares], "root_token": bao.token})
    )
    with pytest.raises(ModuleFailed, match="nothing was changed"):
        replaced(bao, shares_file=str(other), backup_dir=str(tmp_path))
    assert [path.name for path in tmp_path.iterdir()] == ["init.json"]
