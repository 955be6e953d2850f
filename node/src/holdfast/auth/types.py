# SPDX-License-Identifier: Apache-2.0
"""What an auth method is beside a mount."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Mapping
from dataclasses import dataclass, field

from holdfast.auth.token.entry import Client, TokenEntry
from holdfast.framework.backend import BackendType
from holdfast.framework.routes import MountRequest
from holdfast.logical.response import ApiError, Response
from holdfast.storage.types import Version

_INVALID_CREDENTIALS = "invalid credentials"  # in the audit log
Commit = Callable[
    [Mapping[str, Version], Mapping[str, bytes], Collection[str]], Awaitable[None]
]  # as `View.transaction`


@dataclass(slots=True)
class AuthRequest(MountRequest):
    """A request below `auth/`. `address` is the client's. A login has no `client`; `sudo`: its policies give that on this path.

    `gone` tells whether the client has closed its connection. Any thread may ask.
    """

    address: str
    token: str = field(repr=False)
    client: Client | None
    sudo: bool
    gone: Callable[[], bool]


@dataclass(frozen=True, slots=True)
class TokenLifetime:
    """How long the tokens of a role or a user live, in seconds; 0: as the mount says, or no period."""

    ttl: float = 0.0
    max_ttl: float = 0.0
    period: float = 0.0


@dataclass(frozen=True, slots=True)
class Authentication:
    """Who has logged in, and what the token is to be. `name` follows the mount's in its display name."""

    policies: tuple[str, ...]
    name: str = ""
    lifetime: TokenLifetime = TokenLifetime()
    explicit_max_ttl: float = 0.0
    num_uses: int = 0
    no_default_policy: bool = False
    bound_cidrs: tuple[str, ...] = ()
    metadata: Mapping[str, str] = field(default_factory=dict)


@dataclass(slots=True, kw_only=True)
class LoginResponse(Response):
    """What the handler of a login answers; the core makes the token. The handler itself stores nothing, for it may be cut off.

    `spend`: uses the credentials up, with the function that it is given; that stores the token in the same transaction.
    """

    who: Authentication
    spend: Callable[[Commit], Awaitable[None]] | None = None


class WrongCredentials(ApiError):
    """400 for somebody whom the method knows: it counts towards a lockout. The text is the same as for a stranger."""

    def __init__(self, text: str) -> None:
        super().__init__(400, text, cause=_INVALID_CREDENTIALS)


def invalid_credentials(text: str) -> ApiError:
    """Return the 400 for a failed login that counts towards no lockout."""
    return ApiError(400, text, cause=_INVALID_CREDENTIALS)


class AuthMethod(BackendType):
    """A kind of mount below `auth/` where clients log in. Its handlers get an `AuthRequest`."""

    since = 3

    def alias(self, request: AuthRequest) -> str:
        """Whom a login claims to be, for the lockout; "" where nobody is locked out."""
        return ""

    async def renewal(self, token: TokenEntry) -> TokenLifetime:
        """How long a token of this mount may live as things are now. Raises ApiError 400 when it is not to be renewed."""
        return TokenLifetime(token.ttl, period=token.period)
