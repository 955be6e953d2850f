# SPDX-License-Identifier: Apache-2.0
"""The client for the services that an auth method asks: an identity provider, the Kubernetes API, or a CA."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from urllib.parse import urldefrag, urljoin, urlsplit

from holdfast.remote.client import RemoteClient, RemoteError, Sockets, TlsMaterial, TlsMaterialError

DEADLINE_S = 15.0
_MAX_CALLS = 256  # At the same time. All pods of a cluster may log in at once, while its API is slow.
_QUEUE_WAIT_S = 30.0
_MAX_RESPONSE_BYTES = 1_048_576
_REDIRECTS = (301, 302, 303, 307, 308)
_MAX_REDIRECTS = 10


def is_url(text: object) -> bool:
    """Return whether `text` is an HTTP or HTTPS URL without a user name or a fragment."""
    try:
        parts = urlsplit(text) if isinstance(text, str) and text.isprintable() and " " not in text else None
        plain = parts is not None and not parts.fragment and "@" not in parts.netloc and parts.port != 0
        return parts is not None and plain and parts.scheme in ("http", "https") and bool(parts.hostname)
    except ValueError:
        return False


def as_object(body: bytes) -> dict[str, Any]:
    """Return the JSON object in a response's body, or {} if it is none."""
    try:
        found = json.loads(body)
    except (ValueError, RecursionError):
        return {}
    return found if isinstance(found, dict) else {}


def _redirect_target(url: str, location: str) -> str:
    """Return the URL to which `url` redirects. Raises RemoteError if that is unusable or gives up TLS."""
    try:
        target = urldefrag(urljoin(url, location.strip().replace(" ", "%20"))).url
    except ValueError:
        target = ""
    if not location or not is_url(target):
        raise RemoteError("it redirects to no usable address")
    if urlsplit(url).scheme == "https" and urlsplit(target).scheme != "https":
        raise RemoteError("it redirects from https to http, which is refused")
    return target


class Service:
    """A client with a thread for each call, so that a silent service delays only the logins that need it.

    `ca` replaces the system's CAs, and `ca_setting` names it in errors. A response may have `max_bytes`.
    Requests go only where the settings say. `follows_redirects` lifts that for those without a body or headers.
    """

    def __init__(
        self, ca: str, ca_setting: str, max_bytes: int = _MAX_RESPONSE_BYTES, *, follows_redirects: bool = False
    ) -> None:
        self._tls, self._ca_setting = TlsMaterial(ca=ca), ca_setting
        self._max_bytes = max_bytes
        self._follows_redirects = follows_redirects
        self._calls = asyncio.Semaphore(_MAX_CALLS)

    async def fetch(self, url: str, body: bytes | None, headers: Mapping[str, str]) -> tuple[int, bytes]:
        """GET `url`, or POST `body` to it.

        Return the status and the body. Raises RemoteError if there is none in time.
        """
        try:
            async with asyncio.timeout(_QUEUE_WAIT_S):
                await self._calls.acquire()
        except TimeoutError:
            raise RemoteError(f"this server is already waiting for {_MAX_CALLS} responses from it; try again") from None
        sockets, thread = Sockets(), ThreadPoolExecutor(1, "service")
        try:
            async with asyncio.timeout(DEADLINE_S):
                return await asyncio.get_running_loop().run_in_executor(
                    thread, self._fetch, url, body, headers, sockets
                )
        except TimeoutError:
            raise RemoteError(f"no response within {DEADLINE_S:g} s") from None
        finally:
            self._calls.release()
            sockets.cut()
            thread.shutdown(wait=False)

    async def call(
        self, url: str, body: bytes | None = None, headers: Mapping[str, str] | None = None
    ) -> tuple[int, dict[str, Any]]:
        """Send a request like `fetch`. Return the status and the JSON object, or {} if the body is none."""
        status, text = await self.fetch(url, body, {"Accept": "application/json", **(headers or {})})
        return status, as_object(text)

    async def document(self, url: str) -> dict[str, Any]:
        """Return the JSON object at `url`. Raises RemoteError for any other response."""
        status, found = await self.call(url)
        if status != 200 or not found:
            raise RemoteError(f"it responded with status {status}" + ("" if status != 200 else ", but not with JSON"))
        return found

    def _fetch(self, url: str, body: bytes | None, headers: Mapping[str, str], sockets: Sockets) -> tuple[int, bytes]:
        try:
            client = RemoteClient(url, self._tls, self._tls.context())
        except TlsMaterialError:
            raise RemoteError(f"{self._ca_setting} is not a usable PEM certificate") from None
        method = "GET" if body is None else "POST"
        may_follow = self._follows_redirects and body is None and not headers
        for _ in range(_MAX_REDIRECTS + 1):
            status, response_headers, text = client.send(method, url, body, headers, sockets, self._max_bytes + 1)
            if len(text) > self._max_bytes:
                raise RemoteError(f"its response has more than {self._max_bytes} bytes")
            if not may_follow or status not in _REDIRECTS:
                return status, text
            url = _redirect_target(url, response_headers.get("Location", ""))
        raise RemoteError(f"it redirects more than {_MAX_REDIRECTS} times")
