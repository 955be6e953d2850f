# SPDX-License-Identifier: Apache-2.0
"""The transit seal, which uses a key in the transit engine of another cluster.

OpenBao calls it `seal "transit"`.

The settings and the storage format are OpenBao's. Any call raises SealUnavailable if the other cluster cannot be
reached.
"""

from __future__ import annotations

import asyncio
import base64
import contextlib
import hashlib
import hmac
import logging
import math
import os
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from holdfast import decoding, pem
from holdfast.barrier import blob
from holdfast.barrier.memory import Key
from holdfast.hcl import environment
from holdfast.hcl import values as v
from holdfast.hcl.block import Block
from holdfast.hcl.errors import ConfigError
from holdfast.hcl.read import scalars, unknown
from holdfast.remote.client import DEADLINE, RemoteClient, RemoteError, TlsMaterial, TlsMaterialError
from holdfast.seals.retry import Transient, retried
from holdfast.seals.secret_source import NoCredentials, SecretSource
from holdfast.seals.types import Seal, SealError, SealUnavailable, WrongSealKey

KIND = "transit"
_PEM = ("tls_ca_cert", "tls_client_cert", "tls_client_key")  # Settings that name PEM files.
SETTINGS = {
    **dict.fromkeys(("address", "token", "mount_path", "key_name", "namespace", "key_id_prefix"), v.string),
    "disable_renewal": v.boolean,
    **dict.fromkeys((*_PEM, "tls_ca_path", "tls_server_name"), v.string),
}
VARIABLES = {
    "TRANSIT_SEAL_ADDR": "address",
    "TRANSIT_SEAL_TOKEN": "token",
    "TRANSIT_SEAL_MOUNT_PATH": "mount_path",
    "TRANSIT_SEAL_KEY_NAME": "key_name",
    "TRANSIT_SEAL_DISABLE_RENEWAL": "disable_renewal",
    "NAMESPACE": "namespace",
}
# The standard client variables, which apply only to settings that are otherwise unset.
_CLIENT_VARIABLES = {
    "ADDR": "address",
    "TOKEN": "token",
    "CACERT": "tls_ca_cert",
    "CAPATH": "tls_ca_path",
    "CLIENT_CERT": "tls_client_cert",
    "CLIENT_KEY": "tls_client_key",
    "TLS_SERVER_NAME": "tls_server_name",
}
# OpenBao's alternative names for these variables. They never override a setting.
_WRAPPER_VARIABLES = {
    name.replace("_SEAL_", "_WRAPPER_"): key for name, key in VARIABLES.items() if name.startswith("TRANSIT_SEAL_")
}
# In seconds: the minimum pause between token renewals, and the maximum pause after a failure.
_MIN_RENEWAL_PAUSE_S, _MAX_RETRY_DELAY_S = 0.5, 30.0
_UNIX = "unix://"
# RSA keys do not accept associated data. Its hash is then prepended to the plaintext, and this marker replaces the
# blob's IV.
_HASH_FIRST = b"aad-sha256"


@dataclass(frozen=True, slots=True)
class TransitSettings:
    """The settings of a `seal "transit"` block."""

    address: str
    token: SecretSource = field(repr=False)
    mount_path: str
    key_name: str
    namespace: str
    key_id_prefix: str
    renews: bool
    tls: TlsMaterial
    tls_files: tuple[Path, ...]
    kind: str = KIND
    weakness: str = ""

    @property
    def keys(self) -> tuple[str, ...]:
        """Return the transit key's identifier, which servers compare (see `AutoSeal`).

        It omits the address, which may differ.
        """
        return ("/".join([KIND, *([self.namespace] if self.namespace else []), self.mount_path, self.key_name]),)

    @property
    def secret_files(self) -> tuple[Path, ...]:
        """Return the file that holds the transit seal's token, if there is one. See `AutoSeal`."""
        with contextlib.suppress(NoCredentials):
            if (file := self.token.file) is not None:
                return (file,)
        return ()

    async def open(self) -> Seal:
        """Create the client for the other cluster, and return the seal.

        Raises SealUnavailable, for example if a TLS file is unreadable.
        """
        for path in self.tls_files:
            if not os.access(path, os.R_OK):
                raise SealUnavailable(
                    f"{path} can no longer be read, and the transit seal needs it when the server restarts"
                )
        try:
            if self.address.startswith(_UNIX):
                client = await RemoteClient.open("http://localhost", self.tls, self.address.removeprefix(_UNIX))
            else:
                client = await RemoteClient.open(self.address, self.tls)
        except (RemoteError, TlsMaterialError) as error:
            raise SealUnavailable(f"{self.address}: {error}") from None
        return Transit(self, client)


class _NoAssociatedData(SealUnavailable):
    """An error for a transit key whose type does not accept associated data."""


class Transit:
    """A `Seal` that sends each value to the other cluster for encryption, so it is suitable only for small values."""

    kind = KIND

    def __init__(self, settings: TransitSettings, client: RemoteClient) -> None:
        self._settings = settings
        self._client = client
        self._renewing = asyncio.get_running_loop().create_task(self._renew()) if settings.renews else None

    async def wrap(self, data: bytes | bytearray, aad: bytes = b"") -> bytes:
        """Encrypt `data` with the transit key. See `Seal.wrap`."""
        try:
            return await self._encrypt(data, aad)
        except _NoAssociatedData:
            return await self._encrypt(hashlib.sha256(aad).digest() + data, b"", _HASH_FIRST)

    async def _encrypt(self, data: bytes | bytearray, aad: bytes, mark: bytes = b"") -> bytes:
        answer = await self._ask("encrypt", {"plaintext": base64.b64encode(data).decode()}, aad)
        text = answer.get("ciphertext")
        if not isinstance(text, str) or text.count(":") != 2:
            raise SealUnavailable(
                f"{self._settings.address} responded without a ciphertext to the transit seal's encrypt request"
            )
        return blob.encode(text.encode(), mark, key_id=self._settings.key_id_prefix + text.split(":")[1])

    async def unwrap(self, sealed: bytes, aad: bytes = b"") -> Key:
        """Decrypt a sealed value with the transit key. See `Seal.unwrap`."""
        found = _parsed(sealed)
        text = found.ciphertext.decode("utf-8", "replace")
        if text.count(":") != 2:
            raise WrongSealKey("the value was sealed by a Shamir seal or another type of seal, not by a transit seal")
        if found.iv != _HASH_FIRST:
            return await self._decrypt(text, aad)
        plaintext, expected = await self._decrypt(text, b""), hashlib.sha256(aad).digest()
        if not hmac.compare_digest(plaintext[: len(expected)], expected):
            raise SealError("the value was sealed for another purpose: message authentication failed")
        return Key(memoryview(plaintext)[len(expected) :])

    async def _decrypt(self, text: str, aad: bytes) -> Key:
        answer = await self._ask("decrypt", {"ciphertext": text}, aad)
        try:
            return Key.from_base64(str(answer["plaintext"])) if answer["plaintext"] else Key()
        except (LookupError, ValueError):
            raise SealUnavailable(
                f"{self._settings.address} responded without a plaintext to the transit seal's decrypt request"
            ) from None

    async def current(self, sealed: bytes) -> bool:
        """Return whether the value was sealed with the latest version of the transit key.

        The key may have been rotated.
        """
        return _parsed(sealed).key_id == _parsed(await self.wrap(b"a")).key_id

    async def close(self) -> None:
        """Stop the background renewal of the token that the transit seal uses."""
        if self._renewing is not None:
            self._renewing.cancel()

    async def _ask(self, what: str, body: dict[str, Any], aad: bytes) -> dict[str, Any]:
        settings = self._settings
        if aad:
            body |= {"associated_data": base64.b64encode(aad).decode()}

        async def call() -> dict[str, Any]:
            try:
                return await self._call(f"{settings.mount_path}/{what}/{settings.key_name}", body)
            except RemoteError as error:
                raise self._failure(error, what, aad) from None

        try:
            answer = await retried(call, DEADLINE)
        except TimeoutError:
            raise SealUnavailable(f"{settings.address}: no response within {DEADLINE:g} s") from None
        data = answer.get("data")
        return data if isinstance(data, dict) else {}

    def _failure(self, error: RemoteError, what: str, aad: bytes) -> SealError:
        settings = self._settings
        text = f"{settings.address}: {error}"
        # The other cluster is reachable and has rejected the ciphertext itself.
        if error.status == 400 and what == "decrypt":
            return SealError(f"the key {self.kind}/{settings.key_name} cannot decrypt the sealed value: {error}")
        if error.status == 400 and aad and "associated_data" in str(error):
            return _NoAssociatedData(text)
        if error.status == 403 and not settings.token.text:
            return SealUnavailable(
                f"{text}; the seal has no token: set token, or give the address of a proxy that adds one"
            )
        return Transient(text) if error.transient else SealUnavailable(text)

    async def _call(self, path: str, body: dict[str, Any]) -> dict[str, Any]:
        """Send a request to the cluster that holds the transit key.

        The token is read for each call, because an agent may replace it in its file.
        """
        try:
            token = decoding.decode(await asyncio.to_thread(self._settings.token.read), "the token").strip()
        except ValueError as error:
            raise RemoteError(str(error)) from None
        headers = {"X-Vault-Token": token, "X-Vault-Namespace": self._settings.namespace}
        return await self._client.call(path, body, {name: value for name, value in headers.items() if value})

    async def _renew(self) -> None:
        log = logging.getLogger("holdfast.seal")
        loop = asyncio.get_running_loop()
        told, failures, expires = "", 0, math.inf
        while True:
            try:
                auth = (await self._call("auth/token/renew-self", {})).get("auth") or {}
                if not auth.get("renewable"):
                    return
                ttl = float(auth["lease_duration"])
                told, failures, expires, pause = "", 0, loop.time() + ttl, ttl / 2
            except (RemoteError, LookupError, TypeError, ValueError, AttributeError) as error:
                status = error.status if isinstance(error, RemoteError) else 0
                if status == 400:  # The token is not renewable, for example because it never expires.
                    return
                if str(error) != told:
                    told = str(error)
                    advice = "; it has expired, or lacks update on auth/token/renew-self" if status == 403 else ""
                    log.warning("the token of the seal was not renewed; retrying: %s%s", error, advice)
                failures += 1
                pause = _retry_pause(failures, expires - loop.time())
            await asyncio.sleep(max(_MIN_RENEWAL_PAUSE_S, pause))


def _retry_pause(failures: int, left: float) -> float:
    """Return the seconds until the next attempt to renew a token that expires in `left` seconds."""
    backoff = min(_MAX_RETRY_DELAY_S, 2.0 ** min(failures - 1, 10))
    return min(backoff, left / 3) if left > 0 else backoff


def _parsed(sealed: bytes) -> blob.Blob:
    try:
        return blob.parse(sealed)
    except blob.BlobError as error:
        raise SealError(f"not a sealed value: {error}") from None


def parse(block: Block, environ: Mapping[str, str], warnings: list[str]) -> TransitSettings:
    """Parse a `seal "transit"` block, without contacting the other cluster. See `registry.Parse`."""
    found = scalars(block, SETTINGS, environment.overrides(environ, VARIABLES))
    for key, (_, text) in environment.overrides(environ, _CLIENT_VARIABLES).items():
        if not found.get(key):
            found[key] = text
    for name, key in _WRAPPER_VARIABLES.items():
        if found.get(key, "") == "" and environ.get(name):
            found |= scalars(block, {key: SETTINGS[key]}, {key: (name, environ[name])})
    unknown(block, (*SETTINGS, "tls_skip_verify"), f'seal "{KIND}"', warnings)
    for key in ("address", "mount_path", "key_name"):
        if not found.get(key):
            raise ConfigError(f'{block.where()}: seal "{KIND}" needs {key}')
    _check_address(block, found["address"], environ, warnings)
    if bool(found.get("tls_client_cert")) != bool(found.get("tls_client_key")):
        raise ConfigError(f"{block.where()}: tls_client_cert and tls_client_key must be given together")
    token = SecretSource(found.get("token", "").strip(), environ)
    try:
        token.read()
    except NoCredentials as error:
        warnings.append(f"{block.where('token')}: token: {error}")
    except ValueError as error:
        raise ConfigError(f"{block.where('token')}: token: {error}") from None
    ca, cert, key = (_pem(block, name, found.get(name, "")) for name in _PEM)
    directory_cas = "" if ca else _cas_below(block, found.get("tls_ca_path", ""))
    return TransitSettings(
        address=found["address"],
        token=token,
        mount_path=found["mount_path"].strip("/"),
        key_name=found["key_name"],
        namespace=found.get("namespace", "").strip("/"),
        key_id_prefix=found.get("key_id_prefix", ""),
        renews=bool(token.text) and not found.get("disable_renewal", False),
        tls=TlsMaterial(ca, cert, key, found.get("tls_server_name", ""), directory_cas, prefix="tls_"),
        tls_files=tuple(Path(found[name].removeprefix("file://")) for name in _PEM if found.get(name)),
    )


def _check_address(block: Block, address: str, environ: Mapping[str, str], warnings: list[str]) -> None:
    if not address.startswith(("https://", "http://", _UNIX + "/")):
        raise ConfigError(
            f"{block.where('address')}: address must be a URL like https://10.0.0.1:8200 or unix:///run/bao.sock"
        )
    if scalars(block, {"tls_skip_verify": v.boolean}).get("tls_skip_verify"):
        where = block.where("tls_skip_verify")
        if address.startswith("https://"):
            raise ConfigError(
                f"{where}: tls_skip_verify is not supported: name the CA of the other cluster in tls_ca_cert"
            )
        warnings.append(f"{where}: tls_skip_verify has no effect, since the address does not use TLS")
    scheme = address.partition(":")[0]
    names = ("BAO_PROXY_ADDR", "VAULT_PROXY_ADDR", f"{scheme.upper()}_PROXY", f"{scheme}_proxy")
    if scheme != "unix" and (name := next((name for name in names if environ.get(name)), "")):
        warnings.append(f'{block.where("address")}: seal "{KIND}" connects directly, and does not use {name}')


def _cas_below(block: Block, directory: str) -> str:
    """Return the PEM certificates in a directory tree. Raise ConfigError if it has none."""
    if not directory:
        return ""
    found = pem.certificates_below(Path(directory))
    if not found:
        raise ConfigError(
            f"{block.where('tls_ca_path')}: tls_ca_path: {directory} has no readable PEM certificate: put the other "
            "cluster's CA there, or remove tls_ca_path and BAO_CAPATH to trust the system's CAs"
        )
    return "".join(found)


def _pem(block: Block, name: str, path: str) -> str:
    try:
        return pem.read(path.removeprefix("file://")) if path else ""
    except (OSError, ValueError) as error:
        reason = error.strerror if isinstance(error, OSError) else "it is not a path"
        raise ConfigError(f"{block.where(name)}: {name}: {path} cannot be read: {reason}") from None
