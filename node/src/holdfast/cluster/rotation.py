# SPDX-License-Identifier: Apache-2.0
"""A new CA for the cluster port, with every server connected all the time (architecture.md: cluster port).

Invariants: a certificate is signed only by a CA that every server trusts already, and a CA is trusted until every server has a
certificate of another one. A server that is away keeps the rotation waiting. The leader does it; the next one goes on from what is
stored and what the servers say.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Mapping
from datetime import UTC, datetime, timedelta
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes

from holdfast.cluster.ca import CertificateError, ClusterCa
from holdfast.storage.types import CertificateFingerprints, RaftMembership

_PAUSE = 0.2  # seconds between two looks while a rotation is under way
_REST = 3600.0  # seconds between two looks at the age of the CA
EARLY = timedelta(days=365)  # so long before its CA expires a cluster makes a new one by itself


def fingerprint(pem: str) -> str:
    """SHA-256 of a certificate, in hexadecimal."""
    return x509.load_pem_x509_certificate(pem.encode()).fingerprint(hashes.SHA256()).hex()


def missing(
    mark: str, servers: set[str], holdings: Mapping[str, CertificateFingerprints], *, signed: bool
) -> list[str]:
    """The servers that do not say that they trust the CA `mark` (fingerprint), or that it has signed their certificate."""
    return sorted(
        server
        for server in servers
        if (held := holdings.get(server)) is None or (held.issuer != mark if signed else mark not in held.trusted)
    )


class CaRotation:
    """The leader's part. `ca()`: the CA with its key, as `read()` has found it last; `store(ca)`: put another in its place;
    `hand_over(to)`: have another server lead.
    """

    def __init__(
        self,
        cluster: RaftMembership,
        ca: Callable[[], ClusterCa | None],
        read: Callable[[], Awaitable[None]],
        store: Callable[[ClusterCa], Awaitable[None]],
        hand_over: Callable[[str], Awaitable[None]],
    ) -> None:
        self._cluster = cluster
        self._ca = ca
        self._read = read
        self._store = store
        self._hand_over = hand_over
        self._unstored: ClusterCa | None = None  # trusted already, and its key not stored yet
        self._one_at_a_time = asyncio.Lock()
        self._wake = asyncio.Event()

    def _servers(self) -> set[str]:
        return {server.node_id for server in self._cluster.servers()}

    def state(self) -> dict[str, Any]:
        """`sys/storage/raft/tls`: the trusted CAs, whether they are being rotated, and which servers that waits for."""
        trusted, ca = self._cluster.certificates.trusted(), self._ca()
        rotating = len(trusted) > 1
        behind: list[str] = []
        if rotating and ca is not None:
            holdings, mark = self._cluster.certificates.holdings(), fingerprint(ca.cert_pem)
            behind = missing(mark, self._servers(), holdings, signed=True)
        return {
            "authorities": [_about(pem) for pem in trusted],
            "rotating": rotating,
            "waiting_for": behind,
        }

    async def begin(self) -> None:
        """Make a new CA and have it trusted; `run` does the rest. Nothing happens while a rotation is under way that can go on.

        The key of the present one is not needed, so this also helps where it is lost. Raises StorageError.
        """
        async with self._one_at_a_time:
            trusted = self._cluster.certificates.trusted()
            # Without a CA the key of a new one was lost, too.
            if len(trusted) == 1 or self._ca() is None or self._unstored is not None:
                new = self._unstored or ClusterCa.generate(self._cluster.cluster_id())
                if new.cert_pem not in trusted:
                    await self._cluster.certificates.trust((*trusted, new.cert_pem))
                self._unstored = new
                # When this fails, `run` tries it again, and another leader finds out which of them is stored.
                await self._store(new)
                self._unstored = None
        self._wake.set()

    async def run(self) -> None:
        """From the start of leadership to its end. Raises StorageError: call it again."""
        self._cluster.certificates.sign_with(self._sign)
        while True:
            self._wake.clear()
            rest = _PAUSE if await self._step() else _REST
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(rest):
                    await self._wake.wait()

    async def _step(self) -> bool:
        """Whether a rotation is under way."""
        trusted = self._cluster.certificates.trusted()
        if self._unstored is not None:
            await self.begin()
            return True
        if len(trusted) < 2:
            if self._ca() is None or not trusted or _expiry(trusted[0]) - datetime.now(UTC) > EARLY:
                return False
            await self.begin()
            return True
        async with self._one_at_a_time:
            await self._read()
            ca, holdings = self._ca(), self._cluster.certificates.holdings()
            if ca is not None and not missing(fingerprint(ca.cert_pem), self._servers(), holdings, signed=True):
                await self._cluster.certificates.trust((ca.cert_pem,))
            elif ca is not None and (heir := self._known_to_all(fingerprint(ca.cert_pem), holdings)):
                await self._hand_over(heir)
        return True

    def _known_to_all(self, mark: str, holdings: Mapping[str, CertificateFingerprints]) -> str:
        """Who has to lead instead of this server; "" when it may go on.

        One that has joined during the rotation has a certificate of the new CA, of which a server that was away has not heard yet. It
        cannot hear of it from this one.
        """
        own = holdings.get(self._cluster.node_id)
        if own is None or own.issuer != mark or not missing(mark, self._servers(), holdings, signed=False):
            return ""
        voters = (server.node_id for server in self._cluster.servers() if server.voter)
        return next((voter for voter in voters if voter in holdings and holdings[voter].issuer != mark), "")

    def _sign(self, node_id: str, request: str) -> str:
        """A certificate for a server that has none of the CA yet, once all trust that."""
        ca = self._ca()
        if ca is None:
            return ""
        mark, holdings = fingerprint(ca.cert_pem), self._cluster.certificates.holdings()
        if holdings[node_id].issuer == mark or missing(mark, self._servers(), holdings, signed=False):
            return ""
        try:
            return ca.sign(request, node_id)
        except CertificateError:
            return ""


def _about(pem: str) -> dict[str, str]:
    authority = x509.load_pem_x509_certificate(pem.encode())
    times = {"not_before": authority.not_valid_before_utc, "not_after": authority.not_valid_after_utc}
    return {"sha256": fingerprint(pem), **{name: f"{time:%Y-%m-%dT%H:%M:%SZ}" for name, time in times.items()}}


def _expiry(pem: str) -> datetime:
    return x509.load_pem_x509_certificate(pem.encode()).not_valid_after_utc
