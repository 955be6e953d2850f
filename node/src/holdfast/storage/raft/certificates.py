# SPDX-License-Identifier: Apache-2.0
"""Certificate rotation for the `raft` backend's cluster port.

Every server trusts the CAs in the cluster configuration. While there is more than one, each server repeatedly tells the
leader which CAs it trusts and which one signed its certificate. When it is safe to switch, the leader responds with a
new certificate.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from holdfast.consensus import types as t
from holdfast.consensus.replica.replica import Replica
from holdfast.consensus.transport.transport import TransportError
from holdfast.storage.raft.failures import translated
from holdfast.storage.raft.lifecycle import RaftLifecycle
from holdfast.storage.raft.requests import Requests
from holdfast.storage.types import CertificateFingerprints, Event, StorageError

log = logging.getLogger("holdfast.storage.raft")

_VERB = "certificate"
_TIMEOUT = 10.0  # for the leader's response


def _sign_nothing(_node_id: str, _request: str) -> str:
    return ""


class Certificates:
    """Rotation of the cluster port's certificates: the leader signs new ones, and every member installs its own."""

    def __init__(self, life: RaftLifecycle, requests: Requests) -> None:
        self._life = life
        self._requests = requests
        self._replica: Replica | None = None
        self._followed: tuple[str, ...] = ()  # the CA list for which this server has finished updating
        self._round: asyncio.Task[None] | None = None
        self._told = ""
        self._holdings: dict[str, CertificateFingerprints] = {}
        self._sign: Callable[[str, str], str] = _sign_nothing
        requests.on(_VERB, self._on_report)
        life.add_replica_listener(self)
        life.subscribe(self._forget)

    # -- the leader's part

    def trusted(self) -> tuple[str, ...]:
        """Return the CA certificates (PEM) that all servers trust, or are about to. See `PortCertificates.trusted`."""
        return self._replica.configuration.ca if self._replica is not None else ()

    def holdings(self) -> Mapping[str, CertificateFingerprints]:
        """Return the certificate status that each server has reported to this leader, by node_id."""
        return self._holdings

    def sign_with(self, sign: Callable[[str, str], str] | None) -> None:
        """Set the leader's function for signing certificate requests. See `PortCertificates.sign_with`."""
        self._sign = sign or _sign_nothing

    async def trust(self, ca: Sequence[str]) -> None:
        """Make all servers trust exactly these CA certificates (PEM). See `PortCertificates.trust`."""
        await translated(self._life.need().trust(tuple(ca)))

    def _forget(self, event: Event) -> None:
        if event is Event.LEADER_GAINED:
            self._holdings.clear()

    async def _on_report(self, peer: str, arguments: list[Any]) -> str:
        trusted, issuer, request, *_ = arguments
        self._holdings[peer] = CertificateFingerprints(tuple(map(str, trusted)), str(issuer))
        return self._sign(peer, str(request))

    # -- every server's part

    def attach(self, replica: Replica) -> None:
        """Start keeping this server's certificate and trusted CAs in line with the configuration of `replica`."""
        self._replica, self._followed = replica, ()

    def detach(self) -> None:
        """Cancel any certificate update in progress, because Raft is about to stop."""
        self._replica = None
        if self._round is not None:
            self._round.cancel()

    def changed(self) -> None:
        """Ignore a change of leadership or membership, because the next periodic certificate check handles it."""

    def tick(self) -> None:
        """Start updating the trusted CAs and the certificate if needed, unless an update is already running."""
        replica = self._replica
        if replica is None or replica.removed or (self._round is not None and not self._round.done()):
            return
        wanted = replica.configuration.ca
        if wanted and wanted != self._followed:
            self._round = asyncio.create_task(self._follow(replica, wanted))

    async def _follow(self, replica: Replica, wanted: tuple[str, ...]) -> None:
        try:
            own = replica.certificates
            await own.follow(wanted)
            if len(wanted) == 1 and own.issuer:
                self._followed = wanted
                return
            if certificate := await self._tell(replica, [list(own.trusted), own.issuer, own.request()]):
                await own.replace(certificate)
            self._told = ""
        except (OSError, ValueError, StorageError, t.ConsensusError, TransportError) as error:
            if str(error) != self._told:
                self._told = str(error)
                log.warning(
                    "cannot update the cluster port's certificate yet", extra={"fields": {"reason": str(error)}}
                )

    async def _tell(self, replica: Replica, holding: list[Any]) -> str:
        """Report this server's certificates to the leader, and return a new certificate or "".

        Raises TransportError or StorageError.
        """
        leader = replica.leader_id
        if leader == replica.node_id:
            return await self._on_report(leader, holding) if replica.leads else ""
        if leader is None:
            return ""
        ok, value = await self._requests.ask(leader, [_VERB, *holding], _TIMEOUT)
        if not ok:
            raise StorageError(str(value))
        return str(value)
