# SPDX-License-Identifier: Apache-2.0
"""Handlers for `sys/init`, `sys/seal-status`, `sys/unseal` and `sys/seal` (reference/api.md: Status).

They act on the server that receives the request, and respond with JSON that has no envelope.
"""

from __future__ import annotations

from holdfast.api.status import seal_status
from holdfast.consensus.wal.resource_errors import lacks_room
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
        if cause is not None and isinstance(cause.__context__, OSError) and lacks_room(cause.__context__):
            # Raft's first files did not fit and have been removed, so there is nothing to wipe.
            raise ApiError(507, "the disk is nearly full: writes are refused until there is room") from None
        raise


async def _seal_status(core: HoldfastCore, _: Request) -> Response:
    await core.known.look()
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
        "Whether the server is initialised; initialise it, and return the shares and the root token.",
        served_by=ServedBy.HERE,
        token=AuthRequirement.NONE,
        namespaces=Namespaces.ROOT_ONLY,
        form=BodyFormat.BARE,
        struct="InitRequest",
        parameters=(
            Parameter("secret_shares", "int", "Number of unseal shares to generate."),
            Parameter("secret_threshold", "int", "Number of shares required to unseal."),
            Parameter(
                "pgp_keys",
                "[]string",
                "A public PGP key (base64) for each share, which only its owner can read then.",
                MAX_PEM_CHARS,
            ),
            Parameter("root_token_pgp_key", help="The same for the root token.", longest=MAX_PEM_CHARS),
            Parameter(
                "recovery_shares", "int", "With auto-unseal, instead of secret_shares: number of recovery shares."
            ),
            Parameter("recovery_threshold", "int", "With auto-unseal: how many of them prove enough keepers."),
            Parameter(
                "recovery_pgp_keys", "[]string", "With auto-unseal: as pgp_keys, for each of them.", MAX_PEM_CHARS
            ),
        ),
    ),
    Route(
        "sys/seal-status",
        {_READ: _seal_status},
        "Whether this server is sealed, and how many shares it has been given.",
        served_by=ServedBy.HERE,
        token=AuthRequirement.NONE,
        namespaces=Namespaces.IGNORED,
        form=BodyFormat.BARE,
    ),
    Route(
        "sys/unseal",
        {_UPDATE: _unseal},
        "Give this server one unseal share, or drop those that it has.",
        served_by=ServedBy.HERE,
        token=AuthRequirement.NONE,
        namespaces=Namespaces.ROOT_ONLY,
        form=BodyFormat.BARE,
        struct="UnsealRequest",
        parameters=(
            Parameter("key", help="One share, in hex or base64."),
            Parameter("reset", "bool", "Drop the shares."),
            Parameter("migrate", "bool", "The share is given to have the seal changed to that of the configuration."),
        ),
    ),
    Route(
        "sys/seal",
        {_UPDATE: _seal},
        "Seal this server; a leader hands leadership over first.",
        served_by=ServedBy.HERE,
        sudo=frozenset({_UPDATE}),
        namespaces=Namespaces.ROOT_ONLY,
        form=BodyFormat.BARE,
    ),
)
