# SPDX-License-Identifier: Apache-2.0
"""The interface of an address provider for `auto_join` (reference/api.md: Joins)."""

from __future__ import annotations

from collections.abc import Mapping
from contextvars import ContextVar
from typing import Protocol

configured: ContextVar[bool] = ContextVar("configured", default=False)
"""True if the current search comes from the configuration, and False for an unauthenticated join request."""


class DiscoveryError(Exception):
    """The expression is invalid, or the search failed. The message is one sentence without secrets."""


class Finder(Protocol):
    """A search for the addresses of cluster servers, which an `auto_join` provider builds from its settings."""

    async def addresses(self) -> list[str]:
        """Return the host or host:port of each server that may be in the cluster, in order of preference.

        This is called again for every join attempt. IPv6 addresses have brackets only if they have a port. The call
        must end within 10 s, unless the expression sets another time, and must leave nothing running when it is
        cancelled. Raise DiscoveryError on failure.
        """


class Provider(Protocol):
    """An `auto_join` address provider, such as aws or dns.

    It is either PROVIDER in a file of this package, or an entry point of the group `holdfast.discovery`. It may have
    `guarded`, a tuple of keys that only the configuration may set, because join requests are unauthenticated.
    """

    @property
    def keys(self) -> Mapping[str, bool]:
        """Return the keys that an expression may have besides `provider`. A key maps to True if its value is secret."""

    def parse(self, settings: Mapping[str, str]) -> Finder:
        """Return the search for an expression's settings, without contacting anything.

        Raise DiscoveryError if they are invalid.

        `provider` and empty values have been removed, and keys that are not in `keys` have already been refused.
        """
