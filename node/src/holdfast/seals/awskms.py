# SPDX-License-Identifier: Apache-2.0
"""The awskms seal, which uses a key in AWS Key Management Service (OpenBao: `seal "awskms"`). It needs the `aws` extra.

The settings and the storage format are OpenBao's. Each value is encrypted with its own data key, and KMS encrypts only
that key, so it never sees the value. Any call raises SealUnavailable if KMS cannot be reached.
"""

from __future__ import annotations

import asyncio
import contextlib
import importlib.util
import re
import secrets
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from holdfast.barrier import blob
from holdfast.barrier.memory import Key
from holdfast.hcl import environment
from holdfast.hcl import values as v
from holdfast.hcl.block import Block
from holdfast.hcl.errors import ConfigError
from holdfast.hcl.read import scalars, unknown
from holdfast.seals.retry import Transient, retried
from holdfast.seals.secret_source import NoCredentials, SecretSource
from holdfast.seals.shamir import decrypt
from holdfast.seals.types import KEY_SIZE, Seal, SealError, SealUnavailable, WrongSealKey

KIND = "awskms"
EXTRA = (
    f'seal "{KIND}" needs the packages of the extra aws: add it to holdfast_extras, or install it from a clone: '
    "pip install './node[aws]'"
)
_CREDENTIALS = ("access_key", "secret_key", "session_token")
SETTINGS = dict.fromkeys(("kms_key_id", "region", "endpoint", *_CREDENTIALS), v.string)
VARIABLES = {"AWSKMS_SEAL_KEY_ID": "kms_key_id"}
# OpenBao settings that are not supported here, each with what to do instead.
_UNSUPPORTED_SETTINGS = {
    "shared_creds_filename": "set AWS_SHARED_CREDENTIALS_FILE in the environment",
    "shared_creds_profile": "set AWS_PROFILE in the environment",
    "web_identity_token_file": "set AWS_WEB_IDENTITY_TOKEN_FILE in the environment",
    "role_session_name": "set AWS_ROLE_SESSION_NAME in the environment",
    "role_arn": (
        "name the role in a profile of AWS_CONFIG_FILE. AWS_ROLE_ARN counts only with AWS_WEB_IDENTITY_TOKEN_FILE"
    ),
    "key_not_required": "leave it out, since the seal always needs its key",
    "disallow_env_vars": "leave it out, and unset the environment variables that should be ignored",
}
_ERROR_HINTS = {
    "AccessDeniedException": "allow this server kms:Encrypt and kms:Decrypt on the key",
    "DisabledException": "enable the key",
    "KMSInvalidStateException": "enable the key, or cancel its deletion",
    "NotFoundException": "check kms_key_id and region",
}
_TRANSIENT_CODES = (
    "ThrottlingException",
    "KMSInternalException",
    "DependencyTimeoutException",
    "KeyUnavailableException",
)
# Timeouts in seconds: to connect, to read, and for a whole call including retries.
_CONNECT_TIMEOUT_S, _READ_TIMEOUT_S, _CALL_TIMEOUT_S = 3.0, 6.0, 10.0
# A dedicated pool, so that slow AWS calls do not occupy the threads that disk I/O and policy parsing need.
_THREADS = ThreadPoolExecutor(max_workers=4, thread_name_prefix=KIND)


@dataclass(frozen=True, slots=True)
class AwsKmsSettings:
    """The settings of a `seal "awskms"` block. Empty settings fall back to boto3's usual lookup."""

    key_id: str
    region: str
    endpoint: str
    credentials: tuple[SecretSource, ...] = field(repr=False)  # In the order of _CREDENTIALS, or empty.
    kind: str = KIND
    weakness: str = ""

    @property
    def keys(self) -> tuple[str, ...]:
        """Return the AWS KMS key's identifier, which servers compare (see `AutoSeal`).

        It omits the endpoint, which may differ.
        """
        return (f"{KIND}/{self.key_id}",)

    @property
    def secret_files(self) -> tuple[Path, ...]:
        """Return the files that hold the AWS credentials. See `AutoSeal`."""
        with contextlib.suppress(NoCredentials):
            return tuple(file for given in self.credentials if (file := given.file) is not None)
        return ()

    async def open(self) -> Seal:
        """Return the AWS KMS seal for these settings. AWS is not contacted until a value is encrypted or decrypted."""
        return AwsKms(self)


class AwsKms:
    """A `Seal` that uses envelope encryption with an AWS KMS key."""

    kind = KIND

    def __init__(self, settings: AwsKmsSettings) -> None:
        self._settings = settings
        self._where = settings.endpoint or "AWS KMS"
        self._client: Any = None

    async def wrap(self, data: bytes | bytearray, aad: bytes = b"") -> bytes:
        """Encrypt `data` with a new data key, which KMS encrypts in turn. See `Seal.wrap`."""
        key, iv = Key.random(KEY_SIZE), secrets.token_bytes(12)
        key_id, wrapped = await self._ask(
            "encrypt", {"KeyId": self._settings.key_id, "Plaintext": key}, ("KeyId", "CiphertextBlob")
        )
        return blob.encode(AESGCM(key).encrypt(iv, data, aad or None), iv, key_id, wrapped)

    async def unwrap(self, sealed: bytes, aad: bytes = b"") -> Key:
        """Decrypt a sealed value. KMS finds the right key from the ciphertext. See `Seal.unwrap`."""
        found = _parsed(sealed)
        if not found.wrapped_key:
            raise WrongSealKey("the value was sealed by a Shamir seal or another type of seal, not by awskms")
        (plaintext,) = await self._ask("decrypt", {"CiphertextBlob": found.wrapped_key}, ("Plaintext",))
        try:
            return decrypt(Key(plaintext), sealed, aad)
        except SealError:
            raise SealError(
                f"the value sealed with the key {found.key_id} is damaged: cipher: message authentication failed"
            ) from None

    async def current(self, sealed: bytes) -> bool:
        """Return whether the value was sealed with the KMS key now in use.

        An alias may have been moved to another key.
        """
        return _parsed(sealed).key_id == _parsed(await self.wrap(b"a")).key_id

    async def close(self) -> None:
        """Do nothing. The only open resources are connections, which close when the process exits."""

    async def _ask(self, what: str, values: Mapping[str, Any], wanted: Sequence[str]) -> list[Any]:
        """Call the KMS operation `what` with retries, and return the `wanted` fields of its response.

        Raises SealError and SealUnavailable.
        """
        loop = asyncio.get_running_loop()
        try:
            return await retried(
                lambda: loop.run_in_executor(_THREADS, self._call, what, values, wanted), _CALL_TIMEOUT_S
            )
        except TimeoutError:
            raise SealUnavailable(
                f"{self._where} did not respond within {_CALL_TIMEOUT_S:g} s: check region, endpoint and the network"
            ) from None

    def _call(self, what: str, values: Mapping[str, Any], wanted: Sequence[str]) -> list[Any]:
        # botocore's error messages may quote the request, so they are never shown.
        from botocore.exceptions import ClientError, HTTPClientError, NoCredentialsError, PartialCredentialsError
        from botocore.exceptions import ConnectionError as NotConnected

        try:
            client = self._client = self._client or connect(self._settings)
            answer = getattr(client, what)(**values)
            return [answer[name] for name in wanted]
        except SealError:  # Raised by `connect`.
            raise
        except ClientError as error:
            code = str(error.response.get("Error", {}).get("Code", ""))
            shown = code if re.fullmatch(r"[A-Za-z.]{1,64}", code) else "an error"
            status = error.response.get("ResponseMetadata", {}).get("HTTPStatusCode", 0)
            if code in _TRANSIENT_CODES or status == 429 or status >= 500:
                raise Transient(
                    f"{self._where} responded with {shown} to {what}: AWS is busy or failing; try again"
                ) from None
            self._client = None  # Make the next call read the credentials again.
            if code == "InvalidCiphertextException":  # KMS is reachable and has rejected the ciphertext itself.
                raise SealError(
                    f"no key of {self._where} can decrypt the value: it is damaged, or from another region"
                ) from None
            way = _ERROR_HINTS.get(code, "check the credentials, region and the clock")
            raise SealUnavailable(f"{self._where} responded with {shown} to {what}: {way}") from None
        except (NoCredentialsError, PartialCredentialsError):
            self._client = None
            raise SealUnavailable(
                "there are no AWS credentials here: give the instance a role, "
                "or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
            ) from None
        # botocore raises many exception types, and none of them may stop the unseal retries.
        except Exception as error:
            raise (Transient if isinstance(error, NotConnected | HTTPClientError) else SealUnavailable)(
                f"{self._where} cannot be called ({type(error).__name__}): "
                "check region, endpoint, the credentials and the network"
            ) from None


def connect(settings: AwsKmsSettings) -> Any:
    """Create a KMS client, which may block for a second. Raises SealUnavailable and botocore's exceptions."""
    import boto3.session
    import botocore.session
    from botocore.config import Config
    from botocore.utils import IMDSRegionProvider

    try:
        given = [credential.read().decode("utf-8", "replace").strip() for credential in settings.credentials]
    except ValueError as error:
        raise SealUnavailable(f"the AWS credentials cannot be read: {error}") from None
    access_key, secret_key, session_token = (text or None for text in given or ("", "", ""))
    core = botocore.session.get_session()
    session = boto3.session.Session(access_key, secret_key, session_token, core)
    region = settings.region or session.region_name or IMDSRegionProvider(core).provide()
    if not region:
        raise SealUnavailable("the AWS region cannot be determined: set region, for instance eu-central-1")
    return session.client(
        "kms",
        region_name=region,
        endpoint_url=settings.endpoint or None,
        config=Config(
            connect_timeout=_CONNECT_TIMEOUT_S, read_timeout=_READ_TIMEOUT_S, retries={"total_max_attempts": 1}
        ),
    )


def _parsed(sealed: bytes) -> blob.Blob:
    try:
        return blob.parse(sealed)
    except blob.BlobError as error:
        raise SealError(f"not a sealed value: {error}") from None


def parse(block: Block, environ: Mapping[str, str], warnings: list[str]) -> AwsKmsSettings:
    """Parse a `seal "awskms"` block, without contacting AWS. See `registry.Parse`."""
    for name, way in _UNSUPPORTED_SETTINGS.items():
        if block.get(name) not in (None, ""):
            raise ConfigError(f"{block.where(name)}: {name} is not supported: {way}")
    variables = environment.overrides(environ, VARIABLES)
    if endpoint := environ.get("AWS_KMS_ENDPOINT"):
        variables["endpoint"] = "AWS_KMS_ENDPOINT", endpoint
    found = {name: value.strip() for name, value in scalars(block, SETTINGS, variables).items()}
    found["kms_key_id"] = found.get("kms_key_id") or environ.get("AWSKMS_WRAPPER_KEY_ID", "").strip()
    unknown(block, (*SETTINGS, *_UNSUPPORTED_SETTINGS), f'seal "{KIND}"', warnings)
    if not found.get("kms_key_id"):
        raise ConfigError(f'{block.where()}: seal "{KIND}" needs kms_key_id, the id, ARN or alias of a key in AWS KMS')
    if found.get("endpoint") and not _is_url(found["endpoint"]):
        where = "environment variable AWS_KMS_ENDPOINT" if endpoint else block.where("endpoint")
        raise ConfigError(f"{where}: endpoint must be a URL like https://10.0.0.1:443, without user and password")
    if importlib.util.find_spec("boto3") is None:
        raise ConfigError(f"{block.where()}: {EXTRA}")
    return AwsKmsSettings(
        key_id=found["kms_key_id"],
        region=found.get("region") or environ.get("AWS_REGION") or environ.get("AWS_DEFAULT_REGION") or "",
        endpoint=found.get("endpoint", ""),
        credentials=_credentials(block, found, environ, warnings),
    )


def _is_url(text: str) -> bool:
    try:
        parts = urlsplit(text)
        return (
            parts.scheme in ("http", "https") and bool(parts.hostname) and "@" not in parts.netloc and parts.port != 0
        )
    except ValueError:
        return False


def _credentials(
    block: Block, found: Mapping[str, str], environ: Mapping[str, str], warnings: list[str]
) -> tuple[SecretSource, ...]:
    """Return the credentials that the block sets.

    Without any, boto3 uses the environment, its files or the instance role.
    """
    if bool(found.get("access_key")) != bool(found.get("secret_key")):
        raise ConfigError(f"{block.where()}: access_key and secret_key must be given together")
    if not found.get("access_key"):
        if found.get("session_token"):
            raise ConfigError(
                f"{block.where('session_token')}: session_token needs access_key and secret_key beside it"
            )
        return ()
    given = tuple(SecretSource(found.get(name, ""), environ) for name in _CREDENTIALS)
    for name, credential in zip(_CREDENTIALS, given, strict=True):
        try:
            credential.read()
        except NoCredentials as error:
            warnings.append(f"{block.where(name)}: {name}: {error}")
        except ValueError as error:
            raise ConfigError(f"{block.where(name)}: {name}: {error}") from None
    return given
