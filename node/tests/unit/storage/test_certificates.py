# SPDX-License-Identifier: Apache-2.0
"""Tests of replacing the cluster port's certificates and CA while servers run."""

from __future__ import annotations

import asyncio
import contextlib
import ssl
from collections.abc import Callable

import pytest

from holdfast.cluster.ca import ClusterCa
from holdfast.cluster.rotation import fingerprint, missing
from holdfast.consensus.transport import transport
from holdfast.consensus.transport.connection import Connection
from holdfast.storage.raft.backend import RaftStorage
from holdfast.storage.types import CertificateFingerprints
from tests.polling import eventually

from .conftest import Group


def followed(storages: list[RaftStorage], ca: tuple[str, ...]) -> bool:
    return all(storage.membership.certificates._followed == ca for storage in storages)


async def rotate(storages: list[RaftStorage], old: ClusterCa, new: ClusterCa) -> None:
    """Rotate the CA step by step, as `Rotation` does."""
    certificates, mark = storages[0].membership.certificates, fingerprint(new.cert_pem)
    servers = {storage.membership.node_id for storage in storages}
    certificates.sign_with(None)
    await certificates.trust((old.cert_pem, new.cert_pem))
    await eventually(lambda: not missing(mark, servers, certificates.holdings(), signed=False))
    assert missing(mark, servers, certificates.holdings(), signed=True) == sorted(servers)
    certificates.sign_with(
        lambda node_id, request: new.sign(request, node_id) if certificates.holdings()[node_id].issuer != mark else ""
    )
    await eventually(lambda: not missing(mark, servers, certificates.holdings(), signed=True))
    await certificates.trust((new.cert_pem,))
    await eventually(lambda: followed(storages, (new.cert_pem,)))


async def test_a_certificate_from_the_old_ca_is_rejected(
    group: Group, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(transport, "_RENEWAL_DELAY_S", 0.5)
    # The three servers share one thread, so a read also waits for all their TLS handshakes.
    monkeypatch.setattr("holdfast.consensus.replica.replica._FOLLOWER_READ_TIMEOUT_S", 15.0)
    one = await group.first()
    two, three = await group.join("n2", one), await group.join("n3", one)
    storages, old, new = [one, two, three], group.ca, ClusterCa.generate("cl")
    replicas = [storage._life.need() for storage in storages]
    stranger = replicas[1].transport._client_context  # presents and trusts the old CA
    before = {
        connection for replica in replicas for many in replica.transport._connections.values() for connection in many
    }
    assert len(before) >= 6
    term = one.high_availability.term
    await rotate(storages, old, new)

    def links() -> list[set[Connection]]:
        return [set(many) for replica in replicas for many in replica.transport._connections.values()]

    async def read_and_write_until(condition: Callable[[], bool]) -> None:
        reads = 0
        async with asyncio.timeout(60):
            while reads <= 10 or not condition():
                await two.high_availability.standby_read_barrier()
                await one.transaction({}, {"k": str(reads).encode()})
                reads += 1
                await asyncio.sleep(0.01)

    await read_and_write_until(lambda: all(link - before for link in links()))
    remaining = before & {connection for link in links() for connection in link}
    assert remaining
    for connection in remaining:  # Skip the time that is left for their last requests.
        assert connection.until is not None
        connection.until -= transport.REQUEST_TIMEOUT
    await read_and_write_until(lambda: len(links()) == 6 and not any(link & before for link in links()))
    assert one.high_availability.term == term

    host, _, port = one.membership.cluster_addr.rpartition(":")
    stranger.check_hostname, stranger.verify_mode = False, ssl.CERT_NONE
    caplog.clear()
    with contextlib.suppress(ssl.SSLError, ConnectionError):
        reader, writer = await asyncio.open_connection(host, int(port), ssl=stranger)
        assert await reader.read(1) == b""
        writer.close()
    await eventually(lambda: "cluster connection refused" in caplog.messages)


async def test_a_certificate_that_is_not_for_this_server_is_not_taken(group: Group) -> None:
    one = await group.first()
    certificates = one._life.need().certificates
    for wrong, reason in (
        (group.identity("n1").cert_pem, "another server"),  # another key
        (ClusterCa.generate("cl").sign(certificates.request(), "n1"), "this server does not trust"),
        (group.ca.sign(certificates.request(), "n2"), "another server"),
    ):
        with pytest.raises(ValueError, match=reason):
            await certificates.replace(wrong)
    await certificates.replace(group.ca.sign(certificates.request(), "n1"))


def test_an_unresponsive_server_is_reported_as_missing() -> None:
    holdings = {
        "n1": CertificateFingerprints(("old", "new"), "new"),
        "n2": CertificateFingerprints(("old", "new"), "old"),
        "n3": CertificateFingerprints(("old",), "old"),
    }
    assert missing("new", {"n1", "n2"}, holdings, signed=False) == []
    assert missing("new", {"n1", "n2", "n3", "n4"}, holdings, signed=False) == ["n3", "n4"]
    assert missing("new", {"n1", "n2", "n4"}, holdings, signed=True) == ["n2", "n4"]
