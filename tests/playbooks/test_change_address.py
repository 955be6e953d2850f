# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the procedures in docs/operate/change-address.md on a local cluster."""

from __future__ import annotations

import pathlib

import pytest
from framework.manual import blocks, production, run_commands, set_variables
from framework.products import PRODUCTS
from framework.single_server import HOLDFAST, Api
from framework.waiting import until

pytestmark = pytest.mark.gate


@pytest.mark.parametrize("program", PRODUCTS)
def test_a_server_votes_and_serves_at_its_new_address(program: str, archive: str, tmp_path: pathlib.Path) -> None:
    *before, after = blocks("change-address", "console", "holdfast" if program == HOLDFAST else "OpenBao and Vault")
    with production(program, archive, tmp_path) as cluster:
        cluster.play("build")
        token, port = str(cluster.session().headers["X-Vault-Token"]), cluster.base + 30
        first, moved = (Api(url, token, cluster.ca_cert) for url in (cluster.url("n1"), f"https://127.0.0.2:{port}"))
        first.request("POST", "sys/mounts/kv", {"type": "kv"}).raise_for_status()
        first.request("POST", "kv/a", {"v": "kept"}).raise_for_status()

        run_commands(cluster, "".join(before))
        (addresses,) = blocks("change-address", "yaml")
        addresses = addresses.replace("192.0.2.23:8200", f"127.0.0.2:{port}").replace(
            "192.0.2.23:8201", f"127.0.0.2:{port + 1}"
        )
        assert addresses.count("127.0.0.2:") == addresses.count("https://")
        set_variables(cluster, addresses, "vault3")
        assert "cluster production is healthy, failure tolerance: 1" in run_commands(cluster, after)

        members = moved.request("GET", "sys/storage/raft/configuration").json()["data"]["config"]["servers"]
        assert [(member["address"], member["voter"]) for member in members if member["node_id"] == "vault3"] == [
            (f"127.0.0.2:{port + 1}", True)
        ]
        cluster.stop("vault1")  # The other two have a quorum only if they reach each other.
        until(lambda: moved.request("POST", "kv/b", {"v": "new"}).ok)
        assert moved.request("GET", "kv/a").json()["data"] == {"v": "kept"}
