# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of OpenBao servers that store their data in PostgreSQL and elect a leader with Raft (`ha_storage`)."""

from __future__ import annotations

import os
import typing as t

import pytest

if not os.environ.get("BAO_BIN"):
    pytest.skip("no BAO_BIN names the program of an OpenBao: ha_storage is not tried on it", allow_module_level=True)


from ansible_collections.holdfast.raft.plugins.modules import raft_bootstrap, raft_info
from ansible_collections.holdfast.raft.tests.live.conftest import Bao
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module
from tools.local_database import Postgres, programs

ALL = ("n1", "n2")


@pytest.fixture(scope="module")
def database(bao: Bao) -> t.Iterator[Postgres]:
    if bao.vault:
        pytest.skip("Vault makes no tables in PostgreSQL: ha_storage is tried on OpenBao alone")
    if not programs():
        pytest.skip(Postgres.missing)
    found = Postgres()
    yield found
    found.stop()


def test_a_second_server_joins_once(bao: Bao, database: Postgres) -> None:
    """OpenBao reports no index in this mode, which must not be mistaken for an incomplete join."""
    for node_id in ALL:
        server = bao.add(node_id)
        configuration = server.configuration
        configuration["ha_storage"] = configuration.pop("storage")
        configuration["storage"] = {"postgresql": {"connection_url": database.url(), "ha_enabled": "false"}}
        if node_id == "n1":
            server.start()
            run_module(raft_bootstrap.main, {"url": server.url, "unseal": True, "ha_storage": True, **bao.keys})
    bao["n2"].start()
    assert bao.join("n2", "n1")["state"] == {"initialized": True, "sealed": False, "role": "voter"}
    assert not bao.join("n2", "n1")["changed"]
    assert len(run_module(raft_info.main, bao.options(*ALL))["members"]) == 2
