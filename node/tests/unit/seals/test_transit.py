# SPDX-License-Identifier: Apache-2.0
"""Tests of `seal "transit"` against a fake of the transit engine of OpenBao 2.6.2."""

from __future__ import annotations

import asyncio
import base64
import json
import logging
from collections.abc import AsyncIterator
from pathlib import Path
from socketserver import ThreadingUnixStreamServer
from threading import Thread
from typing import Any

import pytest

from holdfast.barrier import blob
from holdfast.hcl.block import from_plain
from holdfast.hcl.errors import ConfigError
from holdfast.seals import transit
from holdfast.seals.transit import TransitSettings, parse
from holdfast.seals.types import Seal, SealError, SealUnavailable, WrongSealKey
from tests import certificates
from tests.polling import eventually
from tests.threaded_stub import Reply, Request, ThreadedStub


class Other(ThreadedStub):
    """A fake transit server. Its ciphertext is the plaintext plus the key version and the additional data."""

    def __init__(self) -> None:
        super().__init__(self._respond)
        self.version = 1
        self.refusal: tuple[int, str] | None = None
        self.failures: list[int] = []  # statuses for the next requests; 0 closes the connection
        self.only_token = ""  # if set, any other token is refused
        self.rsa = False
        self.ttl = 3600
        self.asked: list[tuple[str, str | None]] = []

    def _respond(self, request: Request) -> Reply:
        self.asked.append((request.path, request.headers["X-Vault-Token"]))
        status, answer = (self.failures.pop(0), "busy") if self.failures else self.answer(request)
        return status, json.dumps(answer).encode(), {}

    def answer(self, request: Request) -> tuple[int, Any]:
        body = json.loads(request.body)
        if self.refusal is not None:
            return self.refusal[0], {"errors": [self.refusal[1]]}
        if self.only_token and request.headers["X-Vault-Token"] != self.only_token:
            return 403, {"errors": ["permission denied"]}
        if request.path == "/v1/auth/token/renew-self":
            return 200, {"auth": {"renewable": True, "lease_duration": self.ttl}}
        bound = body.get("associated_data", "")
        if bound and self.rsa:
            return 400, {"errors": ["'[0].associated_data' provided for non-AEAD cipher suite rsa-2048"]}
        if request.path == "/v1/keys/transit/encrypt/unseal":
            sealed = base64.b64encode(f"{bound}|{body['plaintext']}".encode()).decode()
            return 200, {"data": {"ciphertext": f"vault:v{self.version}:{sealed}"}}
        made_for, _, plaintext = base64.b64decode(body["ciphertext"].split(":")[2]).decode().partition("|")
        if made_for != bound:
            return 400, {"errors": ["cipher: message authentication failed"]}
        return 200, {"data": {"plaintext": plaintext}}


def settings(environ: Any = None, **values: Any) -> TransitSettings:
    given = {"token": "s.1", "mount_path": "keys/transit/", "key_name": "unseal", **values}
    return parse(from_plain(given, "server.json"), environ or {}, [])


@pytest.fixture(autouse=True)
def quick(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("holdfast.seals.retry._RETRY_DELAYS_S", (0.0, 0.0, 0.0))


@pytest.fixture
def other() -> Any:
    with Other() as server:
        yield server


@pytest.fixture
async def seal(other: Other) -> AsyncIterator[Seal]:
    found = await settings(address=other.address, disable_renewal=True).open()
    yield found
    await found.close()


async def test_wrap_and_unwrap(other: Other, seal: Seal) -> None:
    sealed = await seal.wrap(b"root key", b"for n1")
    assert blob.parse(sealed).key_id == "v1"
    assert blob.parse(sealed).ciphertext.startswith(b"vault:v1:")
    assert await seal.unwrap(sealed, b"for n1") == b"root key"
    with pytest.raises(
        SealError, match=r"the key transit/unseal cannot decrypt the sealed value: .* message authentication failed"
    ):
        await seal.unwrap(sealed)
    assert {token for _, token in other.asked} == {"s.1"}


async def test_the_other_cluster_may_rotate_the_key(other: Other, seal: Seal) -> None:
    sealed = await seal.wrap(b"x")
    assert await seal.current(sealed)
    other.version = 2
    assert not await seal.current(sealed)
    assert await seal.unwrap(sealed) == b"x"


async def test_server_errors_raise_seal_unavailable(other: Other, seal: Seal) -> None:
    sealed = await seal.wrap(b"x")
    for other.refusal in ((503, "Vault is sealed"), (403, "permission denied"), (500, "internal error")):
        for ask in (seal.wrap(b"x"), seal.unwrap(sealed)):
            with pytest.raises(
                SealUnavailable, match=f"{other.address}: the server responded with {other.refusal[0]}: "
            ):
                await ask
    other.refusal = None
    assert await seal.unwrap(sealed) == b"x"
    away = await settings(address="http://127.0.0.1:1", disable_renewal=True).open()
    with pytest.raises(SealUnavailable, match=r"http://127\.0\.0\.1:1: connection refused"):
        await away.wrap(b"x")


async def test_values_from_another_seal_are_refused(seal: Seal) -> None:
    with pytest.raises(WrongSealKey, match="sealed by a Shamir seal or another type of seal"):
        await seal.unwrap(blob.encode(b"\xff" * 40))
    with pytest.raises(SealError, match="not a sealed value"):
        await seal.unwrap(b"\xff")


async def test_the_token_is_renewed_and_may_be_replaced(
    other: Other, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("holdfast.seals.transit._MAX_RETRY_DELAY_S", 0.01)
    monkeypatch.setattr("holdfast.seals.transit._MIN_RENEWAL_PAUSE_S", 0.01)
    caplog.set_level(logging.WARNING)
    file = tmp_path / "token"
    file.write_text("s.old\n")
    other.only_token = "s.new"
    found = settings(address=other.address, token=f"file://{file}")
    assert found.secret_files == (file,)
    seal = await found.open()
    while "the token of the seal was not renewed; retrying" not in caplog.text:
        with pytest.raises(SealUnavailable):
            await seal.wrap(b"x")
    file.write_text("s.new")
    while ("/v1/auth/token/renew-self", "s.new") not in other.asked:
        await seal.wrap(b"x")
    await seal.close()


def test_settings_from_environment_variables(other: Other) -> None:
    found = settings(
        {"BAO_TRANSIT_SEAL_KEY_NAME": "k", "VAULT_NAMESPACE": "ns/", "VAULT_ADDR": "https://a", "BAO_TOKEN": "s.2"},
        address="http://b",
    )
    assert (found.key_name, found.namespace, found.address, found.token.text) == ("k", "ns", "http://b", "s.1")
    assert found.keys == ("transit/ns/keys/transit/k",)
    assert settings({"VAULT_ADDR": "https://a"}).address == "https://a"


@pytest.mark.parametrize(
    ("values", "text"),
    [
        ({}, 'seal "transit" needs address'),
        ({"address": "unix://relative.sock"}, "address must be a URL like"),
        ({"address": "a:8200"}, "address must be a URL like https://10.0.0.1:8200"),
        ({"address": "https://a", "tls_skip_verify": "true"}, "tls_skip_verify is not supported: name the CA"),
        ({"address": "https://a", "tls_ca_cert": "/nowhere"}, "tls_ca_cert: /nowhere cannot be read: No such file"),
        (
            {"address": "https://a", "tls_client_cert": "/x"},
            "tls_client_cert and tls_client_key must be given together",
        ),
        ({"address": "https://a", "token": "file:///nowhere"}, "token: /nowhere cannot be read: No such file"),
    ],
)
def test_invalid_settings_are_refused(values: dict[str, str], text: str) -> None:
    with pytest.raises(ConfigError) as refused:
        settings(**values)
    assert text in str(refused.value)
    assert "s.1" not in str(refused.value)


@pytest.mark.parametrize("failures", [[0], [429], [500, 502, 503]])
async def test_a_call_is_retried_after_a_transient_failure(other: Other, seal: Seal, failures: list[int]) -> None:
    other.failures = list(failures)
    sealed = await seal.wrap(b"x")
    other.failures = list(failures)
    assert await seal.unwrap(sealed) == b"x"
    assert len(other.asked) == 2 * (len(failures) + 1)


async def test_permission_denied_is_not_retried(other: Other, seal: Seal) -> None:
    other.refusal = (403, "permission denied")
    with pytest.raises(SealUnavailable):
        await seal.wrap(b"x")
    assert len(other.asked) == 1


async def test_retries_stop_at_the_deadline_with_the_last_error(
    other: Other, seal: Seal, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("holdfast.seals.retry._RETRY_DELAYS_S", (3600.0,))
    monkeypatch.setattr(transit, "DEADLINE", 2.0)
    other.refusal = (503, "Vault is sealed")
    with pytest.raises(SealUnavailable, match="Vault is sealed"):
        await seal.wrap(b"x")


@pytest.mark.parametrize(
    ("failures", "left", "pause"), [(1, float("inf"), 1), (3, 3600, 4), (9000, 3600, 30), (6, 12, 4), (6, -1, 30)]
)
def test_a_renewal_is_tried_again_before_the_token_expires(failures: int, left: float, pause: float) -> None:
    assert transit._retry_pause(failures, left) == pause


async def test_a_token_with_a_short_period_is_renewed_after_a_failure(other: Other) -> None:
    other.ttl = 1
    seal = await settings(address=other.address).open()
    async with asyncio.timeout(20):  # The retry must come well before the maximum pause of 30 seconds.
        await eventually(lambda: other.asked, 20)
        await asyncio.sleep(0.1)
        other.failures, before = [503], len(other.asked)
        await eventually(lambda: len(other.asked) >= before + 2, 20)
    await seal.close()


async def test_without_a_token_none_is_sent_or_renewed(other: Other) -> None:
    seal = await settings(address=other.address, token="", tls_skip_verify="true").open()
    assert await seal.unwrap(await seal.wrap(b"x")) == b"x"
    assert [token for _, token in other.asked] == [None, None]
    other.refusal = (403, "permission denied")
    with pytest.raises(SealUnavailable, match="the seal has no token: set token"):
        await seal.wrap(b"x")


async def test_a_proxy_on_a_unix_socket(other: Other, tmp_path_factory: pytest.TempPathFactory) -> None:
    path = tmp_path_factory.mktemp("s") / "proxy"
    seal = await settings(address=f"unix://{path}", token="").open()
    with pytest.raises(SealUnavailable, match="No such file"):
        await seal.wrap(b"x")
    with ThreadingUnixStreamServer(str(path), lambda request, _, __: Request(request, ("", 0), other)) as proxy:
        Thread(target=proxy.serve_forever, args=(0.01,), daemon=True).start()
        try:
            assert await seal.unwrap(await seal.wrap(b"x")) == b"x"
        finally:
            proxy.shutdown()


async def test_a_key_without_associated_data_still_binds_it(other: Other, seal: Seal) -> None:
    """A join must not make a server decrypt its root key."""
    other.rsa = True
    sealed, root_key = await seal.wrap(b"challenge", b"for n1"), blob.parse(await seal.wrap(b"root key"))
    assert await seal.unwrap(sealed, b"for n1") == b"challenge"
    forged = blob.encode(root_key.ciphertext, blob.parse(sealed).iv, root_key.key_id)
    for value, aad in ((sealed, b"for n2"), (sealed, b""), (forged, b"for n1")):
        with pytest.raises(SealError, match="sealed for another purpose"):
            await seal.unwrap(value, aad)


async def test_a_directory_of_cas(other: Other, tmp_path: Path) -> None:
    directory = tmp_path / "cas" / "deeper"
    directory.mkdir(parents=True)
    ca = certificates.issue(directory, "ca", ca=True)  # Its private key is in the same directory.
    context = certificates.serving(certificates.issue(tmp_path, "localhost", ca))
    with ThreadedStub(other.respond, context) as secure:
        given = {"address": secure.address, "disable_renewal": True}
        with pytest.raises(SealUnavailable, match="certificate is not accepted"):
            await (await settings(**given).open()).wrap(b"x")
        assert await (await settings(tls_ca_path=str(tmp_path / "cas"), **given).open()).wrap(b"x")
        assert await (await settings({"BAO_CAPATH": str(directory)}, **given).open()).wrap(b"x")


@pytest.mark.parametrize(
    ("environ", "values", "text"),
    [
        ({}, {"address": "http://a", "tls_skip_verify": True}, "tls_skip_verify has no effect"),
        ({"HTTPS_PROXY": "http://user:secret@p"}, {}, "connects directly, and does not use HTTPS_PROXY"),
    ],
)
def test_questionable_settings_cause_a_warning(environ: dict[str, str], values: dict[str, Any], text: str) -> None:
    warnings: list[str] = []
    given = {"address": "https://a", "mount_path": "transit", "key_name": "k", **values}
    parse(from_plain(given, "server.json"), environ, warnings)
    assert [text in warning and "secret" not in warning for warning in warnings] == [True]


@pytest.mark.parametrize(
    ("environ", "values", "text"),
    [
        ({}, {"tls_ca_path": "/nowhere"}, "tls_ca_path: /nowhere has no readable PEM certificate"),
        ({"VAULT_CAPATH": "/nowhere"}, {}, "/nowhere has no readable PEM certificate"),
        ({"TRANSIT_WRAPPER_DISABLE_RENEWAL": "perhaps"}, {}, "true or false is expected"),
    ],
)
def test_an_unusable_value_is_refused(environ: dict[str, str], values: dict[str, Any], text: str) -> None:
    with pytest.raises(ConfigError, match=text):
        settings(environ, address="https://a", **values)


async def test_a_directory_of_cas_replaces_those_of_the_system(
    other: Other, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    system_ca = certificates.issue(tmp_path, "system", ca=True)
    monkeypatch.setenv("SSL_CERT_FILE", str(system_ca.cert))
    directory = tmp_path / "cas"
    directory.mkdir()
    certificates.issue(directory, "ca", ca=True)
    context = certificates.serving(certificates.issue(tmp_path, "localhost", system_ca))
    with ThreadedStub(other.respond, context) as secure:
        seal = await settings(address=secure.address, disable_renewal=True, tls_ca_path=str(directory)).open()
        with pytest.raises(SealUnavailable, match="certificate is not accepted"):
            await seal.wrap(b"x")


def test_wrapper_variables_do_not_override_the_configuration() -> None:
    found = settings({"TRANSIT_WRAPPER_ADDR": "https://a", "TRANSIT_WRAPPER_KEY_NAME": "other"})
    assert (found.address, found.key_name) == ("https://a", "unseal")


async def test_a_deleted_ca_file_fails_the_seal_check(tmp_path: Path) -> None:
    ca = certificates.issue(tmp_path, "ca", ca=True)
    found = settings(address="https://a", token="", tls_ca_cert=str(ca.cert))
    await found.open()
    ca.cert.unlink()
    with pytest.raises(SealUnavailable, match="can no longer be read"):
        await found.open()
