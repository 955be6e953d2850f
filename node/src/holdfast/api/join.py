# SPDX-License-Identifier: Apache-2.0
"""Handlers for both sides of a Raft join, and for `sys/storage/raft/bootstrap` (reference/api.md: Joins, Bootstrap)."""

from __future__ import annotations

from holdfast.cluster.challenger import Challenger
from holdfast.core.core import HoldfastCore
from holdfast.core.request import AuthRequirement, BodyFormat, Namespaces, Request, ServedBy
from holdfast.core.router import SMALL_BODY_BYTES, Route
from holdfast.logical.path_spec import MAX_PEM_CHARS, Parameter
from holdfast.logical.response import ApiError, Operation, Response, unsupported_path

_READ, _UPDATE = Operation.READ, Operation.UPDATE


async def _join(core: HoldfastCore, request: Request) -> Response:
    return Response(await core.join(request.data))


async def _status(core: HoldfastCore, _: Request) -> Response:
    """Return the progress of a join. A sealed member votes, so it also says whether it follows a leader."""
    status = core.join_status()
    ha, raft = core.storage.high_availability, core.storage.membership
    is_sealed_member = core.sealed() and core.initialized() and not core.removed() and not status["pending"]
    if is_sealed_member and ha is not None and raft is not None:
        status = {**status, "has_leader": ha.leader() is not None, "raft_applied_index": raft.applied_index}
    return Response(status)


async def _bootstrap(core: HoldfastCore, _: Request) -> Response:
    await core.bootstrap()
    return Response()


async def _no_bootstrap(_: HoldfastCore, __: Request) -> Response:
    raise ApiError(400)


def _challenger(core: HoldfastCore) -> Challenger:
    challenger = core.unsealed().challenger
    if challenger is None:
        raise unsupported_path()
    return challenger


async def _challenge(core: HoldfastCore, request: Request) -> Response:
    return Response(await _challenger(core).challenge(request.data))


async def _answer(core: HoldfastCore, request: Request) -> Response:
    return Response(await _challenger(core).accept(request.data))


_SERVER_ID = Parameter("server_id", help="node_id of the server that joins.")
_CLUSTER_ADDR = Parameter("cluster_addr", help="Its cluster address, host:port.")
_CSR = Parameter("csr", help="PEM of a certificate request; the same in both phases.")

ROUTES = (
    Route(
        "sys/storage/raft/join",
        {_UPDATE: _join},
        "Join this server to a cluster.",
        served_by=ServedBy.HERE,
        token=AuthRequirement.NONE,
        namespaces=Namespaces.ROOT_ONLY,
        form=BodyFormat.BARE,
        struct="JoinRequest",
        parameters=(
            Parameter("leader_api_addr", help="API address of a server of the cluster; auto_join may be given too."),
            Parameter("auto_join", help="How to find servers of the cluster: provider=name key=value."),
            Parameter("auto_join_scheme", help="http or https."),
            Parameter("auto_join_port", "uint", "Port to use for discovered servers whose address has none."),
            Parameter(
                "leader_ca_cert", help="PEM of the CA that signed the leader's certificate.", longest=MAX_PEM_CHARS
            ),
            Parameter("leader_client_cert", help="PEM of a client certificate.", longest=MAX_PEM_CHARS),
            Parameter("leader_client_key", help="PEM of its key.", longest=MAX_PEM_CHARS),
            Parameter("leader_tls_servername", help="The name that the leader's certificate must have."),
            Parameter("retry", "bool", "Respond immediately, and retry in the background until the join succeeds."),
            Parameter("non_voter", "bool", "Join as a permanent non-voter."),
        ),
    ),
    Route(
        "sys/storage/raft/join-status",
        {_READ: _status},
        "Read the progress of this server's join. No network details are revealed.",
        served_by=ServedBy.HERE,
        token=AuthRequirement.NONE,
        namespaces=Namespaces.ROOT_ONLY,
        form=BodyFormat.BARE,
    ),
    Route(
        "sys/storage/raft/bootstrap",
        {_UPDATE: _bootstrap, **{op: _no_bootstrap for op in Operation if op not in (_UPDATE, Operation.HELP)}},
        "Form a Raft cluster that is used only as ha_storage.",
        served_by=ServedBy.HERE,
        token=AuthRequirement.NONE,
        namespaces=Namespaces.ROOT_ONLY,
        form=BodyFormat.BARE,
    ),
    Route(
        "sys/storage/raft/bootstrap/challenge",
        {_UPDATE: _challenge},
        "Phase one of a join: get a challenge, bound to the joining server, that only the cluster's seal can decrypt.",
        token=AuthRequirement.NONE,
        namespaces=Namespaces.ROOT_ONLY,
        limit=SMALL_BODY_BYTES,
        parameters=(_SERVER_ID, _CLUSTER_ADDR, _CSR),
    ),
    Route(
        "sys/storage/raft/bootstrap/answer",
        {_UPDATE: _answer},
        "Phase two of a join: answer the challenge to become a member and get a certificate.",
        token=AuthRequirement.NONE,
        namespaces=Namespaces.ROOT_ONLY,
        limit=SMALL_BODY_BYTES,
        parameters=(
            _SERVER_ID,
            _CLUSTER_ADDR,
            Parameter("answer", help="Proof that the challenge was decrypted, in base64."),
            Parameter("ticket", help="The ticket that phase one returned."),
            Parameter("non_voter", "bool", "Join as a permanent non-voter."),
            Parameter("format", "int", "The highest data format that the server can read."),
            _CSR,
        ),
    ),
)
