# SPDX-License-Identifier: Apache-2.0
"""Tests of `seal "awskms"` with a fake KMS client, and one test against moto's KMS API."""

from __future__ import annotations

import importlib.util
import threading
from pathlib import Path
from typing import Any

import boto3.session
import pytest
from botocore.exceptions import (
    BotoCoreError,
    ClientError,
    ConnectionClosedError,
    EndpointConnectionError,
    NoCredentialsError,
)

from holdfast.barrier import blob
from holdfast.hcl.block import from_plain
from holdfast.hcl.errors import ConfigError
from holdfast.seals import awskms
from holdfast.seals.awskms import AwsKmsSettings, parse
from holdfast.seals.types import Seal, SealError, SealUnavailable, WrongSealKey

ENDPOINT = "http://127.0.0.1:1"
ARN = "arn:aws:kms:eu-central-1:1:key/"
SECRET = "planted/secret+key"
CREDENTIALS = {"access_key": "AKIAPLANTED", "secret_key": SECRET}


class Kms:
    """A fake of the client that `connect` returns. It encrypts by reversing the plaintext."""

    def __init__(self) -> None:
        self.key = ARN + "1"
        self.failure: Exception | None = None
        self.passing: list[Exception] = []  # each is raised once
        self.connected = 0

    def encrypt(self, KeyId: str, Plaintext: bytes) -> dict[str, Any]:
        assert KeyId == "alias/unseal"
        assert len(Plaintext) == 32
        return self._answer(KeyId=self.key, CiphertextBlob=bytes(Plaintext)[::-1])

    def decrypt(self, CiphertextBlob: bytes) -> dict[str, Any]:
        return self._answer(KeyId=self.key, Plaintext=CiphertextBlob[::-1])

    def _answer(self, **fields: Any) -> dict[str, Any]:
        if self.passing:
            raise self.passing.pop()
        if self.failure is not None:
            raise self.failure
        return fields


def settings(environ: Any = None, **values: Any) -> AwsKmsSettings:
    given = {"kms_key_id": "alias/unseal", "region": "eu-central-1", "endpoint": ENDPOINT, **CREDENTIALS, **values}
    return parse(from_plain(given, "server.json"), environ or {}, [])


def refusal(code: str) -> ClientError:
    return ClientError({"Error": {"Code": code, "Message": SECRET}}, "Encrypt")


@pytest.fixture
def kms(monkeypatch: pytest.MonkeyPatch) -> Kms:
    found = Kms()

    def connect(_: AwsKmsSettings) -> Kms:
        found.connected += 1
        return found

    monkeypatch.setattr(awskms, "connect", connect)
    return found


@pytest.fixture
async def seal(kms: Kms) -> Seal:
    return await settings().open()


async def test_wrap_and_unwrap(kms: Kms, seal: Seal) -> None:
    sealed = await seal.wrap(b"root key", b"for n1")
    found = blob.parse(sealed)
    assert (found.key_id, len(found.iv), len(found.wrapped_key)) == (kms.key, 12, 32)
    assert await seal.unwrap(sealed, b"for n1") == b"root key"
    with pytest.raises(SealError, match=f"the value sealed with the key {kms.key} is damaged: cipher: message auth"):
        await seal.unwrap(sealed)
    assert kms.connected == 1


def test_the_blob_format_matches_openbaos_envelope() -> None:
    """BlobInfo{ciphertext: "c", iv: "i", key_info: {mechanism: 1, key_id: "k", wrapped_key: "w"}}, in protobuf."""
    written = bytes.fromhex("0a01631201692a0808011a016b2a0177")
    assert blob.encode(b"c", b"i", "k", b"w") == written
    assert blob.parse(written) == blob.Blob(b"c", b"i", "k", b"w")


async def test_the_alias_may_point_to_a_new_key(kms: Kms, seal: Seal) -> None:
    sealed = await seal.wrap(b"x")
    assert await seal.current(sealed)
    kms.key = ARN + "2"
    assert not await seal.current(sealed)
    assert await seal.unwrap(sealed) == b"x"


@pytest.mark.parametrize(
    ("failure", "text"),
    [
        (
            refusal("AccessDeniedException"),
            "responded with AccessDeniedException to encrypt: allow this server kms:Encrypt",
        ),
        (refusal("NotFoundException"), "responded with NotFoundException to encrypt: check kms_key_id and region"),
        (refusal("ExpiredTokenException"), "responded with ExpiredTokenException to encrypt: check the credentials"),
        (refusal(f"<{SECRET}>"), "responded with an error to encrypt: check the credentials"),
        (NoCredentialsError(), "there are no AWS credentials here: give the instance a role, or set AWS_ACCESS"),
        (BotoCoreError(), f"{ENDPOINT} cannot be called (BotoCoreError): check region, endpoint, the cred"),
        (RuntimeError(SECRET), f"{ENDPOINT} cannot be called (RuntimeError)"),
    ],
)
async def test_kms_failures_raise_seal_unavailable(kms: Kms, seal: Seal, failure: Exception, text: str) -> None:
    kms.failure = failure
    with pytest.raises(SealUnavailable) as away:
        await seal.wrap(b"x")
    assert text in str(away.value)
    assert SECRET not in str(away.value)
    kms.failure = None
    assert await seal.unwrap(await seal.wrap(b"x")) == b"x"
    assert kms.connected == (1 if "cannot be called" in text else 2), "there may be other credentials now"


async def test_a_timeout_raises_seal_unavailable(kms: Kms, seal: Seal, monkeypatch: pytest.MonkeyPatch) -> None:
    test_ended = threading.Event()
    monkeypatch.setattr(kms, "encrypt", lambda **_: test_ended.wait())
    monkeypatch.setattr(awskms, "_CALL_TIMEOUT_S", 0.0)
    try:
        with pytest.raises(SealUnavailable, match=f"{ENDPOINT} did not respond within 0 s"):
            await seal.wrap(b"x")
    finally:
        test_ended.set()


async def test_values_from_another_seal_are_refused(kms: Kms, seal: Seal) -> None:
    with pytest.raises(WrongSealKey, match="sealed by a Shamir seal or another type of seal"):
        await seal.unwrap(blob.encode(b"\xff" * 40, b"", "v1"))
    with pytest.raises(SealError, match="not a sealed value"):
        await seal.unwrap(b"\xff")
    sealed = await seal.wrap(b"x")
    kms.failure = refusal("InvalidCiphertextException")
    with pytest.raises(
        SealError, match=r"no key of .* can decrypt the value: it is damaged, or from another region"
    ) as refused:
        await seal.unwrap(sealed)
    assert not isinstance(refused.value, SealUnavailable)


def test_variables_and_files(tmp_path: Path) -> None:
    environ = {
        "VAULT_AWSKMS_SEAL_KEY_ID": "k",
        "AWS_KMS_ENDPOINT": "https://kms",
        "AWS_REGION": "r1",
        "AWS_DEFAULT_REGION": "r2",
    }
    found = settings(environ, region="")
    assert (found.key_id, found.endpoint, found.region, found.keys) == ("k", "https://kms", "r1", ("awskms/k",))
    assert settings({"AWS_DEFAULT_REGION": "r2"}, region="").region == "r2"
    assert settings(environ).region == "eu-central-1"
    assert settings(access_key="", secret_key="").credentials == ()
    assert SECRET not in repr(found)
    file = tmp_path / "secret"
    file.write_text(SECRET)
    assert settings(secret_key=f"file://{file}").secret_files == (file,)


@pytest.mark.parametrize(
    ("values", "text"),
    [
        ({"kms_key_id": ""}, 'seal "awskms" needs kms_key_id'),
        ({"access_key": ""}, "access_key and secret_key must be given together"),
        ({"access_key": "", "secret_key": "", "session_token": "t"}, "session_token needs access_key and secret_key"),
        ({"secret_key": "file:///nowhere"}, "secret_key: /nowhere cannot be read: No such file"),
        ({"endpoint": "kms:443"}, "endpoint must be a URL like https://10.0.0.1:443"),
        ({"endpoint": f"https://a:{SECRET}@kms"}, "endpoint must be a URL like"),
        ({"role_arn": "arn:x"}, "role_arn is not supported: name the role in a profile"),
        ({"shared_creds_profile": "x"}, "shared_creds_profile is not supported: set AWS_PROFILE"),
    ],
)
def test_invalid_settings_are_refused(values: dict[str, str], text: str) -> None:
    with pytest.raises(ConfigError) as refused:
        settings(**values)
    assert text in str(refused.value)
    assert SECRET not in str(refused.value)


def test_a_missing_aws_extra_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(importlib.util, "find_spec", lambda _: None)
    with pytest.raises(
        ConfigError, match='seal "awskms" needs the packages of the extra aws: add it to holdfast_extras'
    ):
        settings()


@pytest.mark.slow
async def test_with_the_api_of_kms(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "config"))
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(tmp_path / "credentials"))
    monkeypatch.setattr(awskms, "_CALL_TIMEOUT_S", 60.0)  # moto shares the processor with the tests
    monkeypatch.setattr(awskms, "_READ_TIMEOUT_S", 60.0)
    from moto.moto_server.threaded_moto_server import ThreadedMotoServer  # It is too slow to import for every run.

    server = ThreadedMotoServer(ip_address="127.0.0.1", port=0, verbose=False)
    server.start()
    try:
        host, port = server.get_host_and_port()
        url = f"http://{host}:{port}"
        session = boto3.session.Session(aws_access_key_id="test", aws_secret_access_key="test")
        client = session.client("kms", region_name="eu-central-1", endpoint_url=url)
        keys = [client.create_key()["KeyMetadata"] for _ in range(2)]
        client.create_alias(AliasName="alias/unseal", TargetKeyId=keys[0]["KeyId"])

        seal = await settings(endpoint=url).open()
        sealed = await seal.wrap(b"root key", b"for n1")
        assert blob.parse(sealed).key_id == keys[0]["Arn"]
        assert await seal.current(sealed)
        client.update_alias(AliasName="alias/unseal", TargetKeyId=keys[1]["KeyId"])
        assert not await seal.current(sealed)
        assert await seal.unwrap(sealed, b"for n1") == b"root key"
        unknown = await settings(endpoint=url, kms_key_id="alias/other").open()
        with pytest.raises(
            SealUnavailable, match=f"{url} responded with NotFoundException to encrypt: check kms_key_id"
        ):
            await unknown.wrap(b"x")
    finally:
        server.stop()
    with pytest.raises(SealUnavailable, match=rf"{url} cannot be called \(\w+\): check region, endpoint"):
        await seal.unwrap(sealed)


@pytest.mark.parametrize(
    ("failure", "text"),
    [
        (refusal("ThrottlingException"), "AWS is busy or failing"),
        (refusal("KMSInternalException"), "AWS is busy or failing"),
        (
            ClientError({"Error": {"Code": "503"}, "ResponseMetadata": {"HTTPStatusCode": 503}}, "Encrypt"),
            "AWS is busy",
        ),
        (ConnectionClosedError(endpoint_url=ENDPOINT), "cannot be called"),
        (EndpointConnectionError(endpoint_url=ENDPOINT), "cannot be called"),
    ],
)
async def test_a_call_is_retried_after_a_transient_failure(
    kms: Kms, seal: Seal, monkeypatch: pytest.MonkeyPatch, failure: Exception, text: str
) -> None:
    monkeypatch.setattr("holdfast.seals.retry._RETRY_DELAYS_S", (0.0, 0.0))
    kms.passing = [failure] * 2
    assert await seal.unwrap(await seal.wrap(b"x")) == b"x"
    kms.passing = [failure] * 3
    with pytest.raises(SealUnavailable, match=text):
        await seal.wrap(b"x")


def test_the_wrapper_variable_does_not_override_the_configuration() -> None:
    environ = {"AWSKMS_WRAPPER_KEY_ID": "k"}
    assert [settings(environ, kms_key_id=given).key_id for given in ("", "alias/a")] == ["k", "alias/a"]
