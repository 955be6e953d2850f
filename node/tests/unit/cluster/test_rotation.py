# SPDX-License-Identifier: Apache-2.0
"""Tests of the cluster port's CA and its rotation with wrong clocks and full disks."""

from __future__ import annotations

import asyncio
import contextlib
from pathlib import Path
from typing import Any

import pytest

from holdfast.cluster import rotation
from holdfast.cluster.ca import ClusterCa
from holdfast.consensus.transport.credentials import Credentials
from holdfast.storage.types import CertificateFingerprints, NoSpace, Server
from tests.certificates import issue, shake_hands
from tests.polling import eventually


@pytest.mark.parametrize(("authority", "member"), [(1, -1), (-1, 1), (-1, -1)])
def test_certificate_dates_are_ignored_between_members(tmp_path: Path, authority: float, member: float) -> None:
    """A wrong clock or a missed renewal must not stop the cluster. Removed members are rejected regardless of dates."""
    ca = issue(tmp_path, "ca", ca=True, hours=authority)
    found = [issue(tmp_path, name, ca, hours=member) for name in ("n1", "n2")]
    one, two = (Credentials("cl", item.cert.stem, ca.pem, item.cert, item.key, {}) for item in found)
    assert shake_hands(one.tls(server=False), two.tls(server=True)).version() == "TLSv1.3"


async def nobody(to: str) -> None:
    raise AssertionError(f"{to} need not lead")


class Cluster:
    """A fake cluster that trusts whichever CAs it is given."""

    node_id = "n1"

    def __init__(self, first: ClusterCa) -> None:
        self.now: tuple[str, ...] = (first.cert_pem,)
        self.told = 0
        self.members: dict[str, CertificateFingerprints | None] = {}

    @property
    def certificates(self) -> Cluster:
        return self

    def cluster_id(self) -> str:
        return "cl"

    def servers(self) -> tuple[Any, ...]:
        return tuple(Server(name, f"{name}:1", True) for name in self.members)

    def trusted(self) -> tuple[str, ...]:
        return self.now

    def holdings(self) -> dict[str, Any]:
        return {name: held for name, held in self.members.items() if held is not None}

    def sign_with(self, sign: Any) -> None:
        pass

    async def trust(self, ca: tuple[str, ...]) -> None:
        self.told += 1
        self.now = ca


async def test_a_ca_that_cannot_be_stored_is_stored_later(monkeypatch: pytest.MonkeyPatch) -> None:
    """Retries reuse the same CA. A new one for each attempt would add log entries to a disk that is already full."""
    monkeypatch.setattr(rotation, "_POLL_INTERVAL_S", 0.001)
    stored, full = ClusterCa.generate("cl"), True
    cluster = Cluster(stored)

    async def read() -> None:
        pass

    async def store(ca: ClusterCa) -> None:
        nonlocal stored
        if full:
            raise NoSpace("the disk is nearly full")
        stored = ca

    found = rotation.CaRotation(cluster, lambda: stored, read, store, nobody)
    with pytest.raises(NoSpace):
        await found.begin()
    for _ in range(5):
        with pytest.raises(NoSpace):
            await found.run()
    assert (cluster.told, len(cluster.now)) == (1, 2)
    full = False
    task = asyncio.create_task(found.run())
    await eventually(lambda: len(cluster.now) <= 1, interval=0.001)
    task.cancel()
    with contextlib.suppress(asyncio.CancelledError):
        await task
    assert cluster.now == (stored.cert_pem,)


@pytest.mark.parametrize(("away", "heir"), [(True, "n3"), (False, "")])
async def test_a_member_that_joined_during_rotation_does_not_lead_while_a_server_is_down(away: bool, heir: str) -> None:
    """The absent server trusts only the old CA. It would reject such a leader, and the rotation would never finish."""
    old, new = ClusterCa.generate("cl"), ClusterCa.generate("cl")
    cluster, heirs = Cluster(old), []
    cluster.now = (old.cert_pem, new.cert_pem)
    before, after = (rotation.fingerprint(ca.cert_pem) for ca in (old, new))
    cluster.members = {
        "n1": CertificateFingerprints((before, after), after),
        "n2": None if away else CertificateFingerprints((before, after), before),
        "n3": CertificateFingerprints((before, after), before),
    }

    async def read() -> None:
        pass

    async def store(ca: ClusterCa) -> None:
        raise AssertionError("the new one is stored")

    async def hand_over(to: str) -> None:
        heirs.append(to)

    found = rotation.CaRotation(cluster, lambda: new, read, store, hand_over)
    assert await found._step()
    assert heirs == ([heir] if heir else [])
