# SPDX-License-Identifier: Apache-2.0
"""A fake identity provider and a fake Kubernetes API, which serve on loopback in the test's own loop."""

from __future__ import annotations

import asyncio
import base64
import contextlib
import hashlib
import json
import secrets
import ssl
import time
from collections.abc import AsyncIterator
from typing import Any
from urllib.parse import parse_qsl, urlsplit

import jwt
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

CLIENT, CLIENT_SECRET = "holdfast", "planted-client-secret"


def encoded(data: bytes) -> str:
    """Return `data` in the Base64 of JWTs."""
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


class Key:
    """A signing key for ES256, which is much faster to generate than an RSA key."""

    def __init__(self) -> None:
        self.id, self._private = secrets.token_hex(4), ec.generate_private_key(ec.SECP256R1())
        public = self._private.public_key()
        self.jwk = {**jwt.algorithms.ECAlgorithm.to_jwk(public, as_dict=True), "kid": self.id}
        self.pem = public.public_bytes(
            serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo
        ).decode()

    def sign(self, claims: dict[str, Any], **header: Any) -> str:
        """Return a token with the claims that are not None."""
        payload = json.dumps({name: value for name, value in claims.items() if value is not None}).encode()
        return jwt.PyJWS().encode(payload, jwt.Key.load(self._private, "ES256"), "ES256", {"kid": self.id, **header})


class Fake:
    """A JSON service. It records the paths in `asked`, and does not respond while `responding` is clear."""

    def __init__(self) -> None:
        self.url = ""
        self.asked: list[str] = []
        self.key = Key()
        self.moved_to = ""
        self.responding, self.waiting = asyncio.Event(), asyncio.Event()
        self.responding.set()

    def respond(self, path: str, authorization: str, body: bytes) -> tuple[int, Any]:
        raise NotImplementedError

    @contextlib.asynccontextmanager
    async def running(self, context: ssl.SSLContext | None = None) -> AsyncIterator[None]:
        server = await asyncio.start_server(self._serve, "127.0.0.1", 0, ssl=context, backlog=512)
        self.url = f"{'https' if context else 'http'}://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        try:
            yield
        finally:
            self.responding.set()
            server.close()

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError, asyncio.IncompleteReadError):
            first, *lines = (await reader.readuntil(b"\r\n\r\n")).decode().strip().split("\r\n")
            headers = {name.lower(): value for name, _, value in (line.partition(": ") for line in lines)}
            path, body = first.split()[1], await reader.readexactly(int(headers.get("content-length", 0)))
            self.asked.append(path)
            if not self.responding.is_set():
                self.waiting.set()
                await self.responding.wait()
            status, answer = self.respond(path, headers.get("authorization", ""), body)
            head = f"307 X\r\nLocation: {self.moved_to}{path}" if self.moved_to else f"{status} X"
            text = answer if isinstance(answer, str) else json.dumps(answer)
            writer.write(f"HTTP/1.1 {head}\r\nConnection: close\r\n\r\n{text}".encode())
            await writer.drain()


class FakeProvider(Fake):
    """An OpenID provider that demands PKCE and the client's secret."""

    def __init__(self) -> None:
        super().__init__()
        self.user_info: Any = {"sub": "ann", "groups": ["staff"]}  # Claims, or a signed token.
        self.discovery: dict[str, Any] = {}
        self.secret_in_body = False
        self.unusable_keys = [{"kty": "oct", "k": "AAAA"}, {"kty": "RSA"}]
        self._codes: dict[str, tuple[dict[str, str], str]] = {}

    def claims(self, **changed: Any) -> dict[str, Any]:
        now = int(time.time())
        return {"iss": self.url, "sub": "ann", "aud": CLIENT, "iat": now, "exp": now + 3600, **changed}

    def token(self, **changed: Any) -> str:
        return self.key.sign(self.claims(**changed))

    def sign_in(self, auth_url: str, **changed: Any) -> dict[str, str]:
        """Return the query of the redirect after a sign-in. `changed` alters the ID token."""
        query, code = dict(parse_qsl(urlsplit(auth_url).query)), secrets.token_hex()
        self._codes[code] = query, self.token(**{"nonce": query["nonce"], **changed})
        return {"state": query["state"], "code": code}

    def respond(self, path: str, authorization: str, body: bytes) -> tuple[int, Any]:
        if path == "/token":
            return self._exchange(authorization, dict(parse_qsl(body.decode())))
        if path == "/userinfo":
            return (200, self.user_info) if authorization == "Bearer planted-access-token" else (401, {})
        if path == "/jwks":
            return 200, {"keys": [*self.unusable_keys, self.key.jwk]}
        endpoints = {f"{name}_endpoint": f"{self.url}/{name}" for name in ("authorization", "token", "userinfo")}
        return 200, {"issuer": self.url, "jwks_uri": f"{self.url}/jwks", **endpoints, **self.discovery}

    def _exchange(self, authorization: str, form: dict[str, str]) -> tuple[int, Any]:
        basic = "Basic " + base64.b64encode(f"{CLIENT}:{CLIENT_SECRET}".encode()).decode()
        if not (form.get("client_secret") == CLIENT_SECRET if self.secret_in_body else authorization == basic):
            return 401, {"error": "invalid_client", "error_description": f"{form.get('client_secret')} has expired"}
        query, token = self._codes.get(form["code"], ({}, ""))  # A code works twice, so only the state stops a replay.
        challenge = encoded(hashlib.sha256(form["code_verifier"].encode()).digest())
        if (query.get("code_challenge"), query.get("redirect_uri")) != (challenge, form["redirect_uri"]):
            return 400, {"error": "invalid_grant"}
        return 200, {"id_token": token, "access_token": "planted-access-token", "token_type": "Bearer"}


class FakeKubernetes(Fake):
    """The TokenReview API. `accounts` has the user name and the audience of each valid token."""

    def __init__(self) -> None:
        super().__init__()
        self.accounts: dict[str, tuple[str, str]] = {}
        self.reviewers = {self.token("system:serviceaccount:kube-system:reviewer")}
        self.knows_audiences = True
        self.changed: dict[str, Any] = {}  # Fields that replace those of a successful review.

    def token(self, user: str = "system:serviceaccount:shop:web", audience: str = CLIENT) -> str:
        namespace, name = user.split(":")[-2:]
        account = {"namespace": namespace, "serviceaccount": {"name": name, "uid": "uid-1"}}
        issued = {"iss": "kubernetes.test", "iat": int(time.time()), "exp": int(time.time()) + 3600}
        token = self.key.sign({**issued, "sub": user, "aud": [audience], "kubernetes.io": account})
        self.accounts[token] = user, audience
        return token

    def respond(self, path: str, authorization: str, body: bytes) -> tuple[int, Any]:
        if path != "/apis/authentication.k8s.io/v1/tokenreviews":
            return 404, {}
        if authorization.removeprefix("Bearer ") not in self.reviewers:
            return 403, {"status": "Failure"}
        spec = json.loads(body)["spec"]
        user, audience = self.accounts.get(spec["token"], ("", ""))
        if not user or (self.knows_audiences and audience not in spec.get("audiences", ())):
            return 201, {"status": {"user": {}, "error": "invalid bearer token"}}
        status = {"authenticated": True, "user": {"username": user, "uid": "uid-1"}}
        return 201, {"status": status | ({"audiences": [audience]} if self.knows_audiences else {}) | self.changed}
