# SPDX-License-Identifier: Apache-2.0
"""Handlers for `sys/init`, `sys/seal-status`, `sys/unseal` and `sys/seal` (reference/api.md: Status).

They act on the server that receives the request, and respond with JSON that has no envelope.
"""

from __future__ import annotations

from holdfast.api.status import seal_status
from holdfast.consensus.wal.resource_errors import is_disk_full
from holdfast.core.core import HoldfastCore
from holdfast.core.request import AuthRequirement, BodyFormat, Namespaces, Request, ServedBy
from holdfast.core.router import Route
from holdfast.logical.path_spec import MAX_PEM_CHARS, Parameter
from holdfast.logical.response import ApiError, Operation, Response
from holdfast.storage.types import NoSpace

_READ, _UPDATE = Operation.READ, Operation.UPDATE


async def _initialized(core: HoldfastCore, _: Request) -> Response:
    return Response({"initialized": core.initialized()})


async def _init(core: HoldfastCore, request: Request) -> Response:
    try:
        return Response(await core.initialize(request.data))
    except ApiError as error:
        cause = error.__context__
        if isinstance(cause, NoSpace):
            raise ApiError(507, *error.errors) from None
        if cause is not None and isinstance(cause.__context__, OSError) and is_disk_full(cause.__context__):
            # Raft's first files did not fit and have been removed, so there is nothing to wipe.
            raise ApiError(507, "the disk is nearly full: writes are refused until there is room") from None
        raise


async def _seal_status(core: HoldfastCore, request: Request) -> Response:
    if request.query_values().get("test_seal") == ["true"]:
        await core.seal_health.check_now()
    await core.seal_config_cache.refresh()
    return Response(seal_status(core))


async def _unseal(core: HoldfastCore, request: Request) -> Response:
    await core.unseal(request.data)
    return Response(seal_status(core))


async def _seal(core: HoldfastCore, _: Request) -> None:
    await core.seal()


ROUTES = (
    Route(
        "sys/init",
        {_READ: _initialized, _UPDATE: _init},
        "Read whether the server is initialised, or initialise it and return the key shares and the root token.",
        served_by=ServedBy.HERE,
        token=AuthRequirement.NONE,
        namespaces=Namespaces.ROOT_ONLY,
        form=BodyFormat.BARE,
        struct="InitRequest",
        parameters=(
            Parameter("secret_shares", "int", "Number of unseal keys to generate."),
            Parameter("secret_threshold", "int", "Number of unseal keys required to unseal."),
            Parameter(
                "pgp_keys",
                "[]string",
                "One PGP public key (base64) for each unseal key, to encrypt it with.",
                MAX_PEM_CHARS,
            ),
            Parameter(
                "root_token_pgp_key",
                help="A PGP public key (base64) to encrypt the root token with.",
                longest=MAX_PEM_CHARS,
            ),
            Parameter("recovery_shares", "int", "With auto-unseal, instead of secret_shares: number of recovery keys."),
            Parameter("recovery_threshold", "int", "With auto-unseal: number of recovery keys required."),
            Parameter(
                "recovery_pgp_keys",
                "[]string",
                "With auto-unseal: one PGP public key (base64) for each recovery key.",
                MAX_PEM_CHARS,
            ),
        ),
    ),
    Route(
        "sys/seal-status",
        {_READ: _seal_status},
        "Read whether this server is sealed, and how many unseal keys were submitted.",
        served_by=ServedBy.HERE,
        token=AuthRequirement.NONE,
        namespaces=Namespaces.IGNORED,
        form=BodyFormat.BARE,
    ),
    Route(
        "sys/unseal",
        {_UPDATE: _unseal},
        "Submit one unseal key to this server, or discard those submitted so far.",
        served_by=ServedBy.HERE,
        token=AuthRequirement.NONE,
        namespaces=Namespaces.ROOT_ONLY,
        form=BodyFormat.BARE,
        struct="UnsealRequest",
        parameters=(
            Parameter("key", help="One unseal key, in hex or base64."),
            Parameter("reset", "bool", "Discard the keys submitted so far."),
            Parameter("migrate", "bool", "Submit the key to authorise a migration to the configured seal."),
        ),
    ),
    Route(
        "sys/seal",
        {_UPDATE: _seal},
        "Seal this server; a leader transfers its leadership first.",
        served_by=ServedBy.HERE,
        sudo=frozenset({_UPDATE}),
        namespaces=Namespaces.ROOT_ONLY,
        form=BodyFormat.BARE,
    ),
)
