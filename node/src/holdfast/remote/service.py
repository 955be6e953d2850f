# SPDX-License-Identifier: Apache-2.0
"""The client for the services that an auth method asks: an identity provider, or the Kubernetes API."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from urllib.parse import urlsplit

from holdfast.remote.client import RemoteClient, RemoteError, Sockets, TlsMaterial, TlsMaterialError

DEADLINE_S = 15.0
_THREADS = 8


def is_url(text: object) -> bool:
    """Return whether `text` is an HTTP or HTTPS URL without a user name or a fragment."""
    try:
        parts = urlsplit(text) if isinstance(text, str) and text.isprintable() and " " not in text else None
        plain = parts is not None and not parts.fragment and "@" not in parts.netloc and parts.port != 0
        return parts is not None and plain and parts.scheme in ("http", "https") and bool(parts.hostname)
    except ValueError:
        return False


class Service:
    """A client with its own threads, so that a silent service delays only the logins that need it.

    `ca` replaces the system's CAs, and `ca_setting` names it in errors. Redirects are not followed, so requests go
    only where the settings say.
    """

    def __init__(self, ca: str, ca_setting: str) -> None:
        self._tls, self._ca_setting = TlsMaterial(ca=ca), ca_setting
        self._threads = ThreadPoolExecutor(_THREADS, "service")

    async def call(
        self, url: str, body: bytes | None = None, headers: Mapping[str, str] | None = None
    ) -> tuple[int, dict[str, Any]]:
        """GET `url`, or POST `body` to it. Return the status and the JSON object, or {} if the body is none.

        Raises RemoteError if there is no response in time.
        """
        sockets, sent = Sockets(), {"Accept": "application/json", **(headers or {})}
        try:
            async with asyncio.timeout(DEADLINE_S):
                return await asyncio.get_running_loop().run_in_executor(
                    self._threads, self._call, url, body, sent, sockets
                )
        except TimeoutError:
            raise RemoteError(f"no response within {DEADLINE_S:g} s") from None
        finally:
            sockets.cut()

    async def document(self, url: str, headers: Mapping[str, str] | None = None) -> dict[str, Any]:
        """Return the JSON object at `url`. Raises RemoteError for any other response."""
        status, found = await self.call(url, headers=headers)
        if status != 200 or not found:
            raise RemoteError(f"it responded with status {status}" + ("" if status != 200 else ", but not with JSON"))
        return found

    def _call(
        self, url: str, body: bytes | None, headers: Mapping[str, str], sockets: Sockets
    ) -> tuple[int, dict[str, Any]]:
        try:
            client = RemoteClient(url, self._tls, self._tls.context())
        except TlsMaterialError:
            raise RemoteError(f"{self._ca_setting} is not a usable PEM certificate") from None
        status, _, text = client.send("GET" if body is None else "POST", url, body, headers, sockets)
        try:
            found = json.loads(text)
        except (ValueError, RecursionError):
            found = None
        return status, found if isinstance(found, dict) else {}
