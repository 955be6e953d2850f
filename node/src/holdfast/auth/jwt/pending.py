# SPDX-License-Identifier: Apache-2.0
"""Browser logins that have begun and not ended yet, and the rule for redirect addresses. This module does no I/O."""

from __future__ import annotations

import base64
import hashlib
import secrets
import time
from collections.abc import Iterable
from dataclasses import dataclass, field
from urllib.parse import urlsplit

LIFETIME_S = 600.0
MAX_PENDING = 10_000
MAX_CHARS = 1024  # Of a redirect address or a client nonce, which anyone can have this server remember.
_LOOPBACK = ("localhost", "127.0.0.1", "::1")


@dataclass(frozen=True, slots=True)
class Login:
    """One browser login. Only the client that began it knows `client_nonce`, and only this server the `verifier`."""

    role: str
    redirect_uri: str
    client_nonce: str = field(repr=False)
    nonce: str = field(default_factory=secrets.token_urlsafe, repr=False)
    verifier: str = field(default_factory=secrets.token_urlsafe, repr=False)
    began: float = field(default_factory=lambda: time.monotonic())

    @property
    def challenge(self) -> str:
        """Return the PKCE challenge for the method S256."""
        return base64.urlsafe_b64encode(hashlib.sha256(self.verifier.encode()).digest()).decode().rstrip("=")


class Pending:
    """The logins by their `state`, in the leader's memory. If there are too many, the oldest is dropped."""

    def __init__(self) -> None:
        self._logins: dict[str, Login] = {}

    def add(self, login: Login) -> str:
        """Remember a login, and return its state."""
        if len(self._logins) >= MAX_PENDING:
            del self._logins[next(iter(self._logins))]
        state = "st_" + secrets.token_urlsafe()
        self._logins[state] = login
        return state

    def take(self, state: str) -> Login | None:
        """Return the login with this state and forget it, or None if it is unknown or has expired."""
        login = self._logins.pop(state, None)
        return login if login is not None and time.monotonic() - login.began < LIFETIME_S else None


def _comparable(uri: str) -> object:
    try:
        parts = urlsplit(uri)
        plain = parts.hostname in _LOOPBACK and "@" not in parts.netloc and uri.isprintable() and "\\" not in uri
        return (parts.hostname, parts._replace(netloc="")) if plain and parts.port != 0 else uri
    except ValueError:
        return uri


def is_allowed(uri: str, allowed: Iterable[str]) -> bool:
    """Return whether a redirect address is one of `allowed`. Only on loopback may its port differ (RFC 8252)."""
    return _comparable(uri) in map(_comparable, allowed)
