# SPDX-License-Identifier: Apache-2.0
"""Rotation of the cluster port's CA without disconnecting any server (develop/architecture.md: cluster port).

Invariants:
- A CA signs certificates only once every server trusts it.
- A CA stays trusted until every server has a certificate from another one.

An offline server therefore blocks the rotation. The leader drives it, and a new leader resumes from the stored state
and the servers' reports.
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

_POLL_INTERVAL_S = 0.2  # between checks during a rotation
_EXPIRY_CHECK_INTERVAL_S = 3600.0  # between checks of the CA's age
ROTATE_BEFORE_EXPIRY = timedelta(days=365)  # how long before its expiry the CA is rotated automatically


def fingerprint(pem: str) -> str:
    """Return the hexadecimal SHA-256 fingerprint of a certificate."""
    return x509.load_pem_x509_certificate(pem.encode()).fingerprint(hashes.SHA256()).hex()


def missing(
    mark: str, servers: set[str], holdings: Mapping[str, CertificateFingerprints], *, signed: bool
) -> list[str]:
    """Return the servers that have not yet told the leader that they trust the CA with the fingerprint `mark`.

    If `signed` is True, return those that have not reported a certificate signed by it instead.
    """
    return sorted(
        server
        for server in servers
        if (held := holdings.get(server)) is None or (held.issuer != mark if signed else mark not in held.trusted)
    )


class CaRotation:
    """The leader's side of a CA rotation.

    - `ca()` returns the CA and its key, as last loaded by `read()`.
    - `store(ca)` replaces the stored CA.
    - `hand_over(to)` transfers leadership.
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
        self._unstored: ClusterCa | None = None  # a new CA that is already trusted but whose key is not stored yet
        self._one_at_a_time = asyncio.Lock()
        self._wake = asyncio.Event()

    def _servers(self) -> set[str]:
        return {server.node_id for server in self._cluster.servers()}

    def state(self) -> dict[str, Any]:
        """Return the data for `sys/storage/raft/tls`: the trusted CAs, and the servers that a rotation waits for."""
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
        """Create a new CA and have all servers trust it. `run` completes the rotation.

        This does nothing if a rotation is in progress and able to finish. It does not need the current CA's key, so it
        also recovers from losing that key. Raises StorageError.
        """
        async with self._one_at_a_time:
            trusted = self._cluster.certificates.trusted()
            # If there is no CA key, the key of the rotation in progress was lost too, so start again.
            if len(trusted) == 1 or self._ca() is None or self._unstored is not None:
                new = self._unstored or ClusterCa.generate(self._cluster.cluster_id())
                if new.cert_pem not in trusted:
                    await self._cluster.certificates.trust((*trusted, new.cert_pem))
                self._unstored = new
                # If this fails, `run` retries it. A new leader checks which CA is stored.
                await self._store(new)
                self._unstored = None
        self._wake.set()

    async def run(self) -> None:
        """Rotate the cluster's CA when it is about to expire, and finish rotations that have begun.

        This runs for as long as this server is the leader. After a StorageError, call it again.
        """
        self._cluster.certificates.sign_with(self._sign)
        while True:
            self._wake.clear()
            rest = _POLL_INTERVAL_S if await self._step() else _EXPIRY_CHECK_INTERVAL_S
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(rest):
                    await self._wake.wait()

    async def _step(self) -> bool:
        """Advance a CA rotation, or start one if the CA expires soon. Return whether a rotation is in progress."""
        trusted = self._cluster.certificates.trusted()
        if self._unstored is not None:
            await self.begin()
            return True
        if len(trusted) < 2:
            if self._ca() is None or not trusted or _expiry(trusted[0]) - datetime.now(UTC) > ROTATE_BEFORE_EXPIRY:
                return False
            await self.begin()
            return True
        async with self._one_at_a_time:
            await self._read()
            ca, holdings = self._ca(), self._cluster.certificates.holdings()
            if ca is not None and not missing(fingerprint(ca.cert_pem), self._servers(), holdings, signed=True):
                await self._cluster.certificates.trust((ca.cert_pem,))
            elif ca is not None and (heir := self._required_leader(fingerprint(ca.cert_pem), holdings)):
                await self._hand_over(heir)
        return True

    def _required_leader(self, mark: str, holdings: Mapping[str, CertificateFingerprints]) -> str:
        """Return the server that must take over as leader to finish the CA rotation, or "" if this one can.

        A server that joined during the rotation has a certificate from the new CA. If it leads, a server that was
        offline and does not trust that CA yet rejects it, and so can never learn of the new CA.
        """
        own = holdings.get(self._cluster.node_id)
        if own is None or own.issuer != mark or not missing(mark, self._servers(), holdings, signed=False):
            return ""
        voters = (server.node_id for server in self._cluster.servers() if server.voter)
        return next((voter for voter in voters if voter in holdings and holdings[voter].issuer != mark), "")

    def _sign(self, node_id: str, request: str) -> str:
        """Sign a server's certificate request with the newest cluster CA, and return the certificate (PEM).

        Return "" if the server already has a certificate from that CA, if some server does not trust that CA yet, or if
        signing is impossible.
        """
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
