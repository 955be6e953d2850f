# SPDX-License-Identifier: Apache-2.0
"""An identity provider: its discovery document, its signing keys and its endpoints."""

from __future__ import annotations

import asyncio
import base64
import math
import time
from collections.abc import Collection, Mapping
from typing import Any
from urllib.parse import quote_plus, urlencode

from holdfast.auth import signatures
from holdfast.auth.signatures import ALGORITHMS, InvalidToken, PublicKey, UnknownKey
from holdfast.framework.records import Record
from holdfast.remote.client import RemoteError
from holdfast.remote.service import Service, as_object, is_url
from holdfast.telemetry.redact import MASK

_WELL_KNOWN = "/.well-known/openid-configuration"
_REFRESH_PAUSE_S = 5.0  # Anyone can send a token with an unknown key, so that must not cause a request each time.
_MAX_AGE_S = 900.0  # A key that the provider has withdrawn stops working after this time.
_MAX_REASON_CHARS = 300


def reason(refusal: Mapping[str, Any], *secrets: str) -> str:
    """Return the error code and the description in a provider's refusal as one short line, or "" if it has none."""
    text = ": ".join(str(refusal[name]) for name in ("error", "error_description") if refusal.get(name))
    for secret in filter(None, secrets):
        text = text.replace(secret, MASK)
    return "".join(char if char.isprintable() else " " for char in text[:_MAX_REASON_CHARS])


class Provider:
    """The provider that one version of the settings describes. Methods raise RemoteError if it fails."""

    def __init__(self, config: Record) -> None:
        self.config = config
        ca_setting = "oidc_discovery_ca_pem" if config["oidc_discovery_ca_pem"] else "jwks_ca_pem"
        self._service = Service(config[ca_setting], ca_setting)
        self._discovery: dict[str, Any] = {}
        self._keys: list[PublicKey] = []
        self._loaded = self._tried = -math.inf
        self._loading: asyncio.Task[str] | None = None

    @property
    def issuer(self) -> str:
        """Return the issuer in the discovery document, or "" if there is none. Call `load` first."""
        return str(self._discovery.get("issuer", ""))

    async def load(self, *, again: bool = False) -> None:
        """Fetch the discovery document and the keys, unless they are recent. Concurrent callers share one attempt."""
        now = time.monotonic()
        if not again and now - self._loaded < _MAX_AGE_S:
            return
        if self._loading is None or (self._loading.done() and now - self._tried >= _REFRESH_PAUSE_S):
            self._loading = asyncio.create_task(self._attempt())
        if problem := await asyncio.shield(self._loading):
            raise RemoteError(problem)

    async def _attempt(self) -> str:
        """Load everything, and return the reason for a failure or ""."""
        config, first = self.config, self._loaded == -math.inf
        url = config["jwks_url"]
        try:
            if issuer := config["oidc_discovery_url"].rstrip("/"):
                url = issuer + _WELL_KNOWN
                document = await self._service.document(url)
                if str(document.get("issuer")).rstrip("/") != issuer:
                    raise RemoteError("it names another issuer than oidc_discovery_url")
                self._discovery = document
                url = self._endpoint("jwks_uri")
            if url:
                keys = await asyncio.to_thread(signatures.from_key_set, await self._service.document(url))
                if not keys:
                    raise RemoteError("it has no usable signing key")
            else:
                keys = await asyncio.to_thread(signatures.from_pem, config["jwt_validation_pubkeys"])
        except RemoteError as error:
            self._tried = time.monotonic()
            return f"{url} cannot be used: {error}"
        except ValueError:
            return "jwt_validation_pubkeys must have public keys or certificates in PEM"
        self._keys, self._loaded = keys, time.monotonic()
        self._tried = -math.inf if first else self._loaded  # The first new key is fetched without a pause.
        return ""

    def _endpoint(self, name: str) -> str:
        url = self._discovery.get(name)
        secure = self.config["oidc_discovery_url"].lower().startswith("https:")
        if not is_url(url) or (secure and not str(url).lower().startswith("https:")):
            raise RemoteError(f"the discovery document has no usable {name}")
        return str(url)

    async def verified(self, token: str, algorithms: Collection[str]) -> dict[str, Any]:
        """Return the claims of a token that the provider has signed. Raises InvalidToken."""
        signatures.unverified(token)  # Do not contact the provider for something that is no token.
        await self.load()
        try:
            return await asyncio.to_thread(signatures.verified, token, self._keys, algorithms)
        except UnknownKey:
            await self.load(again=True)
        return await asyncio.to_thread(signatures.verified, token, self._keys, algorithms)

    async def authorization_url(self, query: dict[str, str]) -> str:
        """Return the address at which a user signs in."""
        await self.load()
        url = self._endpoint("authorization_endpoint")
        return f"{url}{'&' if '?' in url else '?'}{urlencode(query)}"

    async def exchange(self, code: str, redirect_uri: str, verifier: str) -> tuple[str, str]:
        """Return the ID token and the access token for an authorization code."""
        await self.load()
        client, secret = self.config["oidc_client_id"], self.config["oidc_client_secret"]
        form = {
            "grant_type": "authorization_code",
            "code": code,
            "redirect_uri": redirect_uri,
            "code_verifier": verifier,
        }
        basic = base64.b64encode(f"{quote_plus(client)}:{quote_plus(secret)}".encode()).decode()
        # A provider accepts the secret in a header or in the body, depending on how the client was registered.
        ways: list[tuple[dict[str, str], dict[str, str]]] = [({}, {"client_id": client})]
        if secret:
            ways = [({"Authorization": f"Basic {basic}"}, {}), ({}, {"client_id": client, "client_secret": secret})]
        reasons = []
        for headers, credentials in ways:
            headers["Content-Type"] = "application/x-www-form-urlencoded"
            body = urlencode(form | credentials).encode()
            status, answer = await self._service.call(self._endpoint("token_endpoint"), body, headers)
            reasons.append(reason(answer, secret, basic, code) or f"status {status}, and no ID token")
            if status == 200 or answer.get("error") == "invalid_grant":
                break
        if status != 200 or not isinstance(answer.get("id_token"), str):
            raise RemoteError(f"the provider did not exchange the code ({'; '.join(dict.fromkeys(reasons))})")
        return answer["id_token"], str(answer.get("access_token") or "")

    async def user_info(self, access_token: str, subject: object) -> dict[str, Any]:
        """Return the claims of the userinfo endpoint, or {} if there is none. They may be signed."""
        if not (access_token and self._discovery.get("userinfo_endpoint")):
            return {}
        if not (access_token.isascii() and access_token.isprintable()):
            raise RemoteError("the access token cannot be sent in a header")
        headers = {"Authorization": f"Bearer {access_token}", "Accept": "application/json, application/jwt"}
        status, body = await self._service.fetch(self._endpoint("userinfo_endpoint"), None, headers)
        found = as_object(body)
        if status != 200:
            raise RemoteError(f"it responded with status {status} {reason(found, access_token)}".strip())
        found = found or await self._signed_user_info(body.decode("ascii", "replace").strip())
        if found.get("sub") != subject:
            raise RemoteError("its response is about another subject")
        return found

    async def _signed_user_info(self, token: str) -> dict[str, Any]:
        try:
            found = await self.verified(token, self.config["jwt_supported_algs"] or ALGORITHMS)
        except InvalidToken as error:
            raise RemoteError(f"its response is neither JSON nor signed by the provider: {error}") from None
        client = self.config["oidc_client_id"]
        audience = found.get("aud", client)
        if found.get("iss", self.issuer) != self.issuer or client not in (
            audience if isinstance(audience, list) else [audience]
        ):
            raise RemoteError("its response is from another issuer, or for another client")
        return found
