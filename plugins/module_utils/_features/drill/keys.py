# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Use of each PKI, SSH and transit key of a restored server. This changes settings, so it is only for a copy."""

from __future__ import annotations

import base64
import contextlib
import hashlib
import json
import typing as t
import uuid

from ..._base import kv, server_texts
from ..._base.errors import ApiError, NotFound, RaftError
from ..._host.sandbox.browser import Browser
from ..._http.host_client import Api, Body

SAMPLE = base64.b64encode(b"drill sample").decode()  # It has the size of a nonce.
# The curve's base point.
SSH_KEY = "ssh-ed25519 " + base64.b64encode(b"\0\0\0\x0bssh-ed25519\0\0\0\x20\x58" + b"\x66" * 31).decode()


class Proof(t.NamedTuple):
    """A request that decrypts or verifies what one version of a transit key has produced."""

    name: str
    path: str
    body: Body

    def check(self, api: Api) -> None:
        """Send the request. Raise RaftError unless the server confirms the sample."""
        with _using(self.name):
            response = _post(api, self.path, self.body)
        if not (response.get("valid") or response.get("plaintext") == SAMPLE):
            raise RaftError(f"{self.name} does not accept its own output")


class KeyTrial:
    """A trial of keys with a root token.

    `used` names those that work, and `proofs` can be repeated after an upgrade.
    """

    def __init__(self, api: Api) -> None:
        self._api = api
        self._browser = Browser(api)
        self.used: set[str] = set()
        self.proofs: list[Proof] = []

    def run(self, mount: str, kind: str) -> None:
        """Use all keys of a mount of the type `kind`. Raise RaftError if one is broken."""
        if kind == "pki":
            for issuer in self._issuers(mount):
                self._pki(mount, issuer)
        elif kind == "ssh":
            for issuer in self._issuers(mount) or [""]:
                self._ssh(mount, issuer)
        elif kind == "transit":
            for key in self._browser.keys(f"{mount}keys/"):
                if not key.endswith("/"):  # The folder import/ has the server's own wrapping key.
                    self._transit(mount, key)

    def _issuers(self, mount: str) -> list[str]:
        try:
            return self._browser.keys(f"{mount}issuers/")
        except NotFound as exc:
            if exc.says(server_texts.UNSUPPORTED_PATH):
                return []
            raise

    def _pki(self, mount: str, reference: str) -> None:
        """Sign a CSR with an issuer's key.

        Unlike a certificate, that also works if the issuer is expired, revoked or restricted.
        """
        issuer = self._browser.get(f"{mount}issuer/{reference}")
        name = f"the key of {mount}issuer/{issuer.get('issuer_name') or reference}"
        if not issuer.get("key_id"):
            return
        with _using(name):
            request = {"key_ref": issuer["key_id"], "common_name": "drill"}
            csr = _post(self._api, f"{mount}intermediate/generate/existing", request)["csr"]
            if _public_key(_der(csr)) not in _der(issuer["certificate"]):
                raise RaftError(f"{name} does not belong to its certificate")
        self.used.add(name)

    def _ssh(self, mount: str, issuer: str) -> None:
        """Sign a certificate through a temporary role. `issuer` is empty if the mount can have only one CA."""
        path = f"{mount}issuer/{issuer}" if issuer else f"{mount}config/ca"
        role = f"drill-{uuid.uuid4().hex}"
        try:
            public = self._browser.get(path)["public_key"]
        except ApiError as exc:
            if not issuer and exc.says(*server_texts.NO_SSH_CA):
                return
            raise
        settings = {"key_type": "ca", "allow_user_certificates": True, "allowed_users": "*"}
        if issuer:
            settings["issuer_ref"] = issuer
        with _using(f"the key of {path}"):
            _post(self._api, f"{mount}roles/{role}", settings)
            request = {"public_key": SSH_KEY, "valid_principals": "drill"}
            signed = _post(self._api, f"{mount}sign/{role}", request)["signed_key"]
            self._api.request("DELETE", kv.quoted(f"{mount}roles/{role}"))
            key = base64.b64decode(public.split()[1])
            certificate = base64.b64decode(signed.split()[1])
        if key not in certificate:
            raise RaftError(f"the key of {path} does not belong to its public key")
        # An upgrade can change the path.
        fingerprint = base64.b64encode(hashlib.sha256(key).digest()).decode().rstrip("=")
        self.used.add(f"the key SHA256:{fingerprint} of {mount}")

    def _transit(self, mount: str, key: str) -> None:
        """Use each version that may still decrypt or verify."""
        path = f"{mount}keys/{key}"
        key_info = self._browser.get(path)
        if key_info.get("soft_deleted") or key_info["type"] == "managed_key" or key_info["type"].endswith("cmac"):
            return
        if key_info.get("min_encryption_version"):
            with _using(f"the key {path}"):
                _post(self._api, f"{path}/config", {"min_encryption_version": key_info["min_decryption_version"]})
        for version in range(max(1, key_info["min_decryption_version"]), key_info["latest_version"] + 1):
            name = f"version {version} of the key {path}"
            try:
                with _using(name):
                    action, body = self._produce(mount, key, key_info, version)
                proof = Proof(name, f"{mount}{action}/{key}", body)
                proof.check(self._api)
            except RaftError as exc:
                if key_info.get("imported_key") and server_texts.NO_PRIVATE_KEY in str(exc):
                    continue
                raise
            self.proofs.append(proof)
            self.used.add(f"the key {path}")

    def _produce(self, mount: str, key: str, key_info: Body, version: int) -> tuple[str, Body]:
        """Encrypt or sign the sample. Return the action and the body that check the result."""
        common_fields = {"context": SAMPLE} if key_info.get("derived") else {}
        if key_info.get("convergent_encryption_version") == 1:
            common_fields["nonce"] = SAMPLE
        # An imported RSA key may be only public. Vault then refuses to sign, but drops the connection if it has to
        # decrypt.
        may_be_public_only = key_info.get("imported_key") and key_info.get("supports_signing")
        if key_info.get("supports_encryption") and not may_be_public_only:
            request = {**common_fields, "plaintext": SAMPLE, "key_version": version}
            response = _post(self._api, f"{mount}encrypt/{key}", request)
            return "decrypt", {**common_fields, "ciphertext": response["ciphertext"]}
        action = field = "hmac"
        if key_info.get("supports_signing"):
            action = "sign"
            field = "signature"
        request = {**common_fields, "input": SAMPLE, "key_version": version}
        response = _post(self._api, f"{mount}{action}/{key}", request)
        return "verify", {**common_fields, "input": SAMPLE, field: response[field]}


@contextlib.contextmanager
def _using(name: str) -> t.Iterator[None]:
    """Turn a refusal or a malformed response into a RaftError that names the key."""
    try:
        yield
    except ApiError as exc:
        raise RaftError(
            f"{name} cannot be used (status {exc.status}: {'; '.join(exc.errors) or 'no reason given'})"
        ) from None
    except (LookupError, ValueError):
        raise RaftError(f"{name} cannot be used: the server's response is malformed") from None


def _post(api: Api, path: str, body: Body) -> Body:
    content = Browser(api).send("POST", kv.quoted(path), json.dumps(body).encode())
    return json.loads(content or b"{}").get("data") or {}


def _der(pem: str) -> bytes:
    return base64.b64decode(pem.split("-----")[2])


def _public_key(csr: bytes) -> bytes:
    """Return the public key in a CSR (RFC 2986).

    The request's first part has it third, after the name of its algorithm.
    """
    for index in (0, 0, 2, 1):
        csr = list(_elements(csr))[index]
    return csr


def _elements(der: bytes) -> t.Iterator[bytes]:
    """Yield the content of each DER element in a row of them."""
    while der:
        start = 2
        size = der[1]
        if size & 0x80:
            start += size & 0x7F
            size = int.from_bytes(der[2:start], "big")
        yield der[start : start + size]
        der = der[start + size :]
