# SPDX-License-Identifier: Apache-2.0
"""The leader's side of the two-phase join (reference/api.md: Joins; develop/architecture.md: cluster port).

Anyone can request a challenge, so the leader stores nothing for it. The joiner returns everything needed to verify its
answer, and the secret is derived from a key that exists only in this process. Decrypting the challenge requires the
cluster's seal, which proves that the server may join.
"""

from __future__ import annotations

import base64
import binascii
import hmac
import secrets
import struct
from collections.abc import Awaitable, Callable
from typing import Any

from holdfast.cluster import binding
from holdfast.cluster.ca import CertificateError, ClusterCa, public_bytes
from holdfast.eventloop import clock
from holdfast.logical import fields
from holdfast.logical.response import ApiError
from holdfast.seals.types import Seal, SealConfig
from holdfast.storage.directory import checked_id
from holdfast.storage.types import NotLeader, RaftMembership, Server

LIFETIME = 600.0  # seconds until a challenge expires
REFUSED = "invalid answer given"  # prefix of every rejection that a new challenge may fix
_TICKET = struct.Struct(">d8s32s")  # issue time, random nonce, digest of the phase one messages
_MAX_ID = 16_384


class Challenger:
    """The issuer of join challenges and verifier of their answers.

    The callables return the current seal configuration, seal and CA.
    """

    def __init__(
        self,
        cluster: RaftMembership,
        seal_config: Callable[[], Awaitable[SealConfig | None]],
        seal: Callable[[], Awaitable[Seal]],
        ca: Callable[[], ClusterCa | None],
    ) -> None:
        self._cluster = cluster
        self._seal_config = seal_config
        self._seal = seal
        self._ca = ca
        self._key = secrets.token_bytes(32)
        self._answered: dict[bytes, float] = {}  # used tickets, and when each expires

    def _secret(self, node_id: str, public_key: bytes, ticket: bytes) -> bytes:
        mac = hmac.digest(self._key, binding.packed(node_id.encode(), public_key, ticket), "sha256")
        return mac[: binding.SECRET_SIZE]

    async def challenge(self, data: dict[str, Any]) -> dict[str, Any]:
        """Issue a challenge to a server that wants to join (phase one): a secret encrypted with the cluster's seal.

        If the request includes `cluster_addr`, a conflict with a member's address is reported already in this phase.
        """
        node_id = _server_id(data, "no server id provided")
        address, csr = fields.string(data, "cluster_addr"), fields.string(data, "csr")
        if not csr:
            raise ApiError(400, "no csr provided: the joining server must send a PEM certificate request as csr")
        try:
            public_key = public_bytes(csr)
        except CertificateError as error:
            raise ApiError(400, str(error)) from None
        self._refuse_conflict(node_id, address)
        config = await self._seal_config()
        if config is None:
            raise ApiError(500, "could not find the seal configuration")
        cluster_id, ca_pem = self._cluster.cluster_id(), self._cluster.ca_pem()
        said = {
            "seal_config": config.as_dict(),
            "cluster": {"cluster_id": cluster_id, "ca_pem": ca_pem, "member": self._server(node_id) is not None},
        }
        ticket = _TICKET.pack(clock.now(), secrets.token_bytes(8), binding.digest(data, said))
        aad = binding.challenge_aad(cluster_id, node_id, public_key, ca_pem)
        blob = await (await self._seal()).wrap(self._secret(node_id, public_key, ticket), aad)
        return {"challenge": base64.b64encode(blob).decode(), "ticket": base64.b64encode(ticket).decode(), **said}

    async def accept(self, data: dict[str, Any]) -> dict[str, Any]:
        """Carry out phase two of a join.

        Verify the joining server's answer to its challenge, add it as a Raft learner and sign its certificate.
        """
        node_id = _server_id(data, "no server_id provided")
        if not fields.string(data, binding.ANSWER):
            raise ApiError(400, "no answer provided")
        address = fields.string(data, "cluster_addr")
        if not address:
            raise ApiError(400, "no cluster_addr provided")
        csr, non_voter = fields.string(data, "csr"), fields.boolean(data, "non_voter")
        reads = fields.natural(data, "format") if data.get("format") is not None else 0
        secret = self._redeem(node_id, csr, data)
        _check_address(address)
        self._refuse_conflict(node_id, address)
        ca = self._ca()
        if ca is None:
            raise ApiError(
                500,
                "the key of the cluster's certificate authority is not available on the leader, so no server can join; "
                "this happens after a forced restore of another cluster's snapshot when all servers were restarted; "
                "to create a new CA, write to sys/storage/raft/tls (holdfast operator raft rotate-tls)",
            )
        try:
            await self._add(node_id, address, csr, non_voter, reads)
        except NotLeader:  # the server was not added, so it may reuse this answer
            self._answered.pop(base64.b64decode(fields.string(data, "ticket")), None)
            raise
        # Sign only once it is a member, so that a CA rotation cannot miss it. `_redeem` has validated the CSR.
        certificate = (self._ca() or ca).sign(csr, node_id)
        said = {
            "peers": [_peer(server) for server in self._cluster.servers()],
            "cluster": {
                "cluster_id": self._cluster.cluster_id(),
                "ca_pem": self._cluster.ca_pem(),
                "cert_pem": certificate,
            },
        }
        return binding.proven(secret, binding.PROOF, said)

    async def _add(self, node_id: str, address: str, csr: str, non_voter: bool, reads: int) -> None:
        if self._server(node_id) is not None:
            # A wiped server has lost its votes and its log, so it must not keep its place as a voter.
            await self._cluster.remove_server(node_id)
        await self._cluster.add_server(node_id, address, non_voter, reads, public_bytes(csr))

    def _redeem(self, node_id: str, csr: str, data: dict[str, Any]) -> bytes:
        """Verify a joining server's answer to its challenge, and return the challenge's secret. Raises ApiError 400.

        The challenge's ticket is marked as used, so that the answer cannot be replayed.
        """
        try:
            base64.b64decode(str(data[binding.ANSWER]), validate=True)
        except (binascii.Error, ValueError):
            raise ApiError(400, "could not base64 decode answer") from None
        try:
            ticket = base64.b64decode(fields.string(data, "ticket"), validate=True)
            issued, _, _ = _TICKET.unpack(ticket)
            secret = self._secret(node_id, public_bytes(csr), ticket)
        except (binascii.Error, ValueError, struct.error):
            raise ApiError(400, REFUSED) from None
        if not binding.proves(secret, binding.ANSWER, data):
            raise ApiError(400, REFUSED)
        now = clock.now()
        self._answered = {known: end for known, end in self._answered.items() if end > now}
        if now - issued > LIFETIME:
            raise ApiError(400, f"{REFUSED}: the join challenge is older than {LIFETIME / 60:.0f} minutes")
        if ticket in self._answered:
            raise ApiError(400, f"{REFUSED}: the join challenge was answered before, and works only once")
        self._answered[ticket] = issued + LIFETIME
        return secret

    def _server(self, node_id: str) -> Server | None:
        return next((server for server in self._cluster.servers() if server.node_id == node_id), None)

    def _is_running(self, known: Server, address: str) -> bool:
        """Return whether the member `known`, whose ID a joining server claims, is still running.

        It is if it is connected, or if it was recently alive at an address other than the joining server's `address`.
        """
        state = self._cluster.autopilot_state()
        health = next((found for found in state.servers if found.node_id == known.node_id), None) if state else None
        return health is not None and (health.connected or (health.alive and address not in ("", known.address)))

    def _refuse_conflict(self, node_id: str, address: str) -> None:
        """Raise ApiError 400 if a joining server's ID belongs to a running member, or its address to another member.

        A server that rejoins with its old ID after a wipe is allowed.
        """
        known = self._server(node_id)
        if known is not None and node_id == self._cluster.node_id:
            raise ApiError(
                400,
                f"{node_id} is a live member: the server id is that of the leader; give this server another node_id",
            )
        if known is not None and self._is_running(known, address):
            raise ApiError(
                400,
                f"{node_id} is a live member: the server id is already in use by a live server at {known.address}; "
                "give this server another node_id, or remove the other one first",
            )
        for server in self._cluster.servers():
            if server.address == address and server.node_id != node_id:
                raise ApiError(
                    400,
                    f"the address {address} belongs to the server {server.node_id}; remove that server first, "
                    "or give this one another cluster_addr",
                )


def _server_id(data: dict[str, Any], missing: str) -> str:
    node_id = fields.string(data, "server_id")
    if not node_id:
        raise ApiError(400, missing)
    if len(node_id) > _MAX_ID:
        raise ApiError(400, "server id exceeds max length")
    try:
        return checked_id(node_id)
    except ValueError as error:
        raise ApiError(400, str(error)) from None


def _check_address(address: str) -> None:
    host, colon, port = address.rpartition(":")
    if not (host and colon and port.isascii() and port.isdigit() and 0 < int(port) < 65536 and "/" not in host):
        raise ApiError(400, f'cluster_addr "{address}" is not of the form host:port')


def _peer(server: Server) -> dict[str, Any]:
    return {
        "id": server.node_id,
        "address": server.address,
        "suffrage": 0 if server.voter else 1,
        "permanent_non_voter": server.permanent_non_voter,
    }
