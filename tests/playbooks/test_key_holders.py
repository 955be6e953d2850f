# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of a cluster whose unseal keys are encrypted for three key holders.

The tests depend on each other and run in order.
"""

from __future__ import annotations

import json
import pathlib
import tempfile
import typing as t

import pytest
from framework import ROOT, keepers
from framework.keepers import Keeper
from framework.waiting import until

from tools.local_cluster import LocalCluster, build_archive

pytestmark = [pytest.mark.gate, pytest.mark.skipif(not keepers.there(), reason="needs GnuPG")]

NAMES = ("n1", "n2", "n3")
OTHERS = ("-e", "holdfast_leave_sealed=true")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[LocalCluster]:
    """Provide a cluster whose servers support PGP encryption."""
    found = LocalCluster(tmp_path_factory.mktemp("cluster"), build_archive(ROOT / ".state" / "cache", "pgp"))
    yield found
    if (found.state / "cluster").exists():
        found.clean()


@pytest.fixture(scope="module")
def people() -> t.Iterator[list[Keeper]]:
    with tempfile.TemporaryDirectory(prefix="gpg-") as place:
        found = [Keeper(name, pathlib.Path(place) / name) for name in ("ann", "bob", "eve")]
        yield found
        for keeper in found:
            keeper.close()


@pytest.fixture(scope="module")
def shares(cluster: LocalCluster, people: list[Keeper]) -> dict[str, pathlib.Path]:
    """Build until the first server is initialised and sealed.

    Give each key holder a key, and leave the token on the controller.
    """
    keys = {"holdfast_pgp_keys": [str(keeper.public_key) for keeper in people]}
    output = " ".join(cluster.play("build", "-e", json.dumps(keys)).output.split())
    assert "is sealed: 0 of 3 shares. Give each key holder their encrypted share" in output
    kept = json.loads(cluster.shares_file.read_text())
    assert all(len(key) > 200 for key in kept["keys"]), "a share has 66 characters"
    cluster.shares_file.write_text(json.dumps({"root_token": kept["root_token"]}))
    found = {}
    for keeper in people:
        (path,) = cluster.state.rglob(f"shares/{keeper.name}.asc")
        found[keeper.name] = path.rename(keeper.home / "share.asc")
    return found


def unseal(cluster: LocalCluster, people: list[Keeper], shares: dict[str, pathlib.Path], servers: int) -> None:
    """Have each key holder unseal in turn, on a controller that has only the CA and that holder's key."""
    for number, keeper in enumerate(people, 1):
        given = ("-e", f"holdfast_shares_file={shares[keeper.name]}", "-e", "holdfast_partial=true")
        with pytest.MonkeyPatch.context() as here:
            here.setenv("GNUPGHOME", str(keeper.home))
            output = cluster.play("unseal", *given, *OTHERS).output
        assert output.count(f"{number} of 3 shares") == (servers if number < len(people) else 0)


def test_key_holders_unseal_the_first_server_and_then_the_joining_ones(
    cluster: LocalCluster, people: list[Keeper], shares: dict[str, pathlib.Path]
) -> None:
    unseal(cluster, people, shares, servers=1)
    cluster.play("build", *OTHERS)
    assert [cluster.get("sys/seal-status", name)["sealed"] for name in NAMES] == [False, True, True]
    unseal(cluster, people, shares, servers=2)
    # A build that sees autopilot's promotions reports them as a change.
    until(lambda: cluster.members() == dict.fromkeys(NAMES, True))
    assert cluster.play("build", *OTHERS).changed == 0


def test_a_change_restarts_one_server_after_the_other(
    cluster: LocalCluster, people: list[Keeper], shares: dict[str, pathlib.Path]
) -> None:
    """The second server waits until the key holders unseal the first. In this test, the wait times out."""
    change = ("-e", "holdfast_node_log_format=standard", "-e", "holdfast_wait_timeout=3")
    assert "is not restarted" in " ".join(cluster.play("build", *OTHERS, *change, fails=True).output.split())
    unseal(cluster, people, shares, servers=1)
    cluster.play("status")
