# SPDX-License-Identifier: Apache-2.0
"""The registry of providers: the built-in ones, and the entry points of the group `holdfast.discovery`.

A provider is imported only when an expression names it.
"""

from __future__ import annotations

import asyncio
import importlib
import re
from collections.abc import Callable, Mapping
from typing import cast

from holdfast.discovery.expression import parse, quoted
from holdfast.discovery.types import DiscoveryError, Finder, Provider

GROUP = "holdfast.discovery"
HIDDEN = "<hidden>"
SEARCH_TIMEOUT_S = 60.0  # for one search with any provider
_NAME = re.compile(r"[A-Za-z0-9_.-]{1,40}")
_MIN_SECRET_CHARS = 4  # A shorter secret cannot be told apart from other text.


def _file(name: str, extra: str = "") -> Callable[[], Provider]:
    """Return a loader for the built-in provider `name`. `extra` is the Python extra that installs its dependencies."""

    def load() -> Provider:
        try:
            module = importlib.import_module(f"holdfast.discovery.{name}")
        except Exception as error:
            missing = error.name if isinstance(error, ModuleNotFoundError) else None
            if not extra or not missing or missing.startswith("holdfast"):
                raise _cannot_be_loaded(name, error) from None
            raise DiscoveryError(
                f"the provider {name} needs the Python package {missing}, which is not installed here: "
                f"add {extra} to holdfast_extras, or install it from a clone: pip install './node[{extra}]'"
            ) from None
        return cast(Provider, module.PROVIDER)

    return load


PROVIDERS: dict[str, Callable[[], Provider]] = {
    "aws": _file("aws", "aws"),
    "k8s": _file("k8s", "k8s"),
    "mdns": _file("mdns", "mdns"),
    "srv": _file("srv", "srv"),
    "dns": _file("dns"),
}


def provider(name: str) -> Provider:
    """Return the provider with this name, or raise DiscoveryError.

    The first call imports it, which may take a second.
    """
    load = PROVIDERS.get(name)
    if load is not None:
        return load()
    from importlib.metadata import entry_points  # Most servers never need this large module.

    for entry in entry_points(group=GROUP, name=name):
        try:
            return cast(Provider, entry.load())
        except Exception as error:  # A third-party package may raise anything on import.
            raise _cannot_be_loaded(name, error) from None
    shown = f"the provider {name}" if _NAME.fullmatch(name) else "a provider of this name"
    raise DiscoveryError(
        f"{shown} does not exist here: use one of {', '.join(sorted(PROVIDERS))}, "
        f"or install a package with an entry point of the group {GROUP}"
    )


def _cannot_be_loaded(name: str, error: Exception) -> DiscoveryError:
    return DiscoveryError(f"the provider {name} cannot be loaded: {type(error).__name__}")


class Search:
    """A validated `auto_join` expression. `shown` is the expression with its secrets hidden, for logs."""

    def __init__(self, name: str, keys: Mapping[str, bool], settings: Mapping[str, str], finder: Finder) -> None:
        self._name = name
        self._finder = finder
        self._secrets = _secrets(keys, settings)
        words = [
            ("provider", name),
            *((key, HIDDEN if keys[key] else quoted(value)) for key, value in settings.items()),
        ]
        self.shown = " ".join(f"{key}={value}" for key, value in words)

    async def addresses(self) -> list[str]:
        """Return the server addresses that the `auto_join` expression finds.

        Any provider error is raised as DiscoveryError.
        """
        try:
            async with asyncio.timeout(SEARCH_TIMEOUT_S):
                return [str(address) for address in await self._finder.addresses()]
        except DiscoveryError as error:
            raise DiscoveryError(_without(str(error), self._secrets)) from None
        except TimeoutError:
            raise DiscoveryError(f"the provider {self._name} found nothing within {SEARCH_TIMEOUT_S:g} s") from None
        except Exception as error:  # Its message may contain secrets.
            raise DiscoveryError(f"the provider {self._name} failed: {type(error).__name__}") from None


async def search(expression: str, *, configured: bool = True) -> Search:
    """Validate an `auto_join` expression and return its search, without running it.

    Raise DiscoveryError if it is invalid.

    If `configured` is false, the expression comes from an unauthenticated join request, so `Provider.guarded` keys are
    refused.
    """
    settings = parse(expression)
    name = settings.pop("provider", "")
    if not name:
        raise DiscoveryError("the expression names no provider: add one, as in provider=aws")
    found = await asyncio.to_thread(provider, name)
    keys: dict[str, bool] = {}
    try:
        keys |= found.keys
        _check(name, keys, settings)
        guarded = () if configured else getattr(found, "guarded", ())
        for key in guarded:
            if settings.get(key):
                raise DiscoveryError(
                    f"the key {key} of the provider {name} may be set only in retry_join, not in a join request"
                )
        given = {key: value for key, value in settings.items() if value}
        return Search(name, keys, given, found.parse(given))
    except DiscoveryError as error:
        raise DiscoveryError(_without(str(error), _secrets(keys, settings))) from None
    except Exception as error:
        raise DiscoveryError(f"the provider {name} cannot be used: {type(error).__name__}") from None


def _check(name: str, keys: Mapping[str, bool], settings: Mapping[str, str]) -> None:
    """Raise DiscoveryError for a key that the provider does not know."""
    before = ""
    for key in settings:
        if key not in keys:
            if keys.get(before) or not _NAME.fullmatch(key):  # It may be part of the previous value.
                reason = f"after {before or 'provider'} comes a key that the provider {name} does not know"
                raise DiscoveryError(f"{reason}: put values with spaces in double quotes")
            raise DiscoveryError(f"the provider {name} does not know the key {key}: it knows {', '.join(sorted(keys))}")
        before = key


def _secrets(keys: Mapping[str, bool], settings: Mapping[str, str]) -> list[str]:
    """Return the secret values, longest first, so that hiding one never leaves part of a longer one visible."""
    found = {value for key, value in settings.items() if keys.get(key) and len(value) >= _MIN_SECRET_CHARS}
    return sorted(found, key=len, reverse=True)


def _without(text: str, secrets: list[str]) -> str:
    for secret in secrets:
        text = text.replace(secret, HIDDEN)
    return text
