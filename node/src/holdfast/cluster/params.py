# SPDX-License-Identifier: Apache-2.0
"""The parameters of a join, from the API or from a `retry_join` stanza (reference/api.md: Joins)."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from holdfast.cluster.failure import SEARCH, JoinError, JoinFailure, redact_address
from holdfast.discovery.registry import Search, search
from holdfast.discovery.types import DiscoveryError, configured
from holdfast.logical.response import ApiError
from holdfast.remote.client import RemoteClient, RemoteError, TlsMaterial, TlsMaterialError

_TLS = ("leader_ca_cert", "leader_client_cert", "leader_client_key", "leader_tls_servername")
_NOTHING = "leader_api_addr is missing: give the API address of a server of the cluster, or auto_join"


@dataclass(frozen=True, slots=True)
class JoinParams:
    """A join request, with a leader address, an auto-join expression or both."""

    address: str
    auto_join: str = field(repr=False)  # may hold secrets
    tls: TlsMaterial
    retry: bool = False
    non_voter: bool = False
    scheme: str = "https"  # used for the servers that auto_join finds
    port: int = 8200
    configured: bool = False  # from a `retry_join` stanza; an API request is unauthenticated and so less trusted

    @property
    def name(self) -> str:
        """Return the name of this join in messages: its address without secrets, or "auto_join"."""
        return redact_address(self.address) or SEARCH

    async def check(self) -> None:
        """Validate the parameters without contacting any server.

        Raises JoinError if the join can never succeed, and ApiError 400 if the certificate and key do not match.
        """
        if self.address or not self.auto_join:
            await self.leader_client()
            return
        await self._client("https://localhost")
        await self.search()

    async def leader_client(self) -> RemoteClient:
        """Return an HTTP client for the join's `leader_api_addr`. Raises the same errors as `check`."""
        if not self.address:
            raise JoinError.plain(_NOTHING)
        return await self._client(self.address)

    async def discovered_clients(self) -> list[RemoteClient]:
        """Run the auto-join search and return a client for each server found.

        Raises like `check`, and JoinError if the search fails or finds nothing.
        """
        searching = await self.search()
        before = configured.set(self.configured)
        try:
            hosts = await searching.addresses()
            reason = "no server was found"
        except DiscoveryError as error:
            hosts, reason = [], str(error)
        finally:
            configured.reset(before)
        if not hosts:
            raise JoinError(JoinFailure.searching(searching.shown, reason))
        return [await self._client(f"{self.scheme}://{_with_port(host, self.port)}") for host in hosts]

    async def search(self) -> Search:
        """Return the search for the auto-join expression. Raises JoinError if the expression is invalid."""
        try:
            return await search(self.auto_join, configured=self.configured)
        except DiscoveryError as error:
            raise JoinError.plain(str(error), SEARCH) from None

    async def _client(self, address: str) -> RemoteClient:
        try:
            return await RemoteClient.open(address, self.tls)
        except TlsMaterialError as error:
            if error.pair:
                raise ApiError(400, str(error)) from None
            raise JoinError.plain(str(error), self.name) from None
        except RemoteError as error:
            raise JoinError.plain(str(error), redact_address(address)) from None


def _with_port(host: str, port: int) -> str:
    """Return `host` with `port` added unless it has one, and with brackets around an IPv6 address."""
    if host.count(":") > 1 and not host.startswith("["):
        host = f"[{host}]"
    return host if host.rpartition("]")[2].count(":") else f"{host}:{port}"


def parse(params: Mapping[str, Any], *, configured: bool = False) -> JoinParams:
    """Build a join request from type-checked `params`. Raises ApiError 400 for an invalid scheme or port."""
    scheme = params.get("auto_join_scheme") or "https"
    if scheme not in ("http", "https"):
        raise ApiError(400, f'invalid scheme "{scheme}"; must either be http or https')
    port = params.get("auto_join_port") or 8200
    if not 0 < port < 65536:
        raise ApiError(400, f"invalid auto_join_port {port}; must be between 1 and 65535")
    return JoinParams(
        (params.get("leader_api_addr") or "").strip(),
        (params.get("auto_join") or "").strip(),
        TlsMaterial(*(params.get(name) or "" for name in _TLS)),
        bool(params.get("retry")),
        bool(params.get("non_voter")),
        scheme,
        port,
        configured,
    )
