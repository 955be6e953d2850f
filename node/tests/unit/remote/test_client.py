# SPDX-License-Identifier: Apache-2.0
"""Tests of the join client: addresses, redirects, trusted and untrusted responses, and TLS material."""

from __future__ import annotations

import base64
import json
import tempfile
import time
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import dsa, ed25519, rsa
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import NameOID

from holdfast.cluster.ca import CertificateError, requested_key
from holdfast.remote.client import RemoteClient, RemoteError, TlsMaterial, TlsMaterialError
from tests.certificates import issue

PATH = "sys/storage/raft/bootstrap/challenge"


@pytest.mark.parametrize(
    ("address", "endpoint"),
    [
        ("https://n1.test", "n1.test:443"),
        ("http://n1.test/", "n1.test:80"),
        ("HTTPS://N1.test:8200/path/", "n1.test:8200"),
        ("https://[fd00::1]", "[fd00::1]:443"),
        ("https://[FD00::1]:8200", "[fd00::1]:8200"),
    ],
)
async def test_the_endpoint_of_an_address(address: str, endpoint: str) -> None:
    client = await RemoteClient.open(address, TlsMaterial())
    assert client.endpoint == endpoint
    assert client.verifies is address.lower().startswith("https:")


async def test_targets_differ_by_address_and_tls_settings() -> None:
    def opened(address: str, **tls: str) -> Any:
        return RemoteClient.open(address, TlsMaterial(**tls))

    one = await opened("https://n1.test:443/")
    assert one.target == (await opened("HTTPS://N1.TEST")).target
    others = [
        await opened("http://n1.test:443"),
        await opened("https://n1.test:8200"),
        await opened("https://n1.test/path"),
        await opened("https://n1.test", servername="x"),
    ]
    assert len({client.target for client in (one, *others)}) == 5


@pytest.mark.parametrize(
    ("answers", "reason", "status", "trusted"),
    [
        ([(503, {}, {"errors": ["Vault is sealed"]})], "the server responded with 503: Vault is sealed", 503, True),
        ([(400, {}, {"errors": []})], "the server responded with 400", 400, True),
        ([(404, {}, "no page")], "the server responded with 404, but not with a Vault API error", 0, False),
        ([(200, {}, {"joined": True})], "the response does not come from a Vault-compatible server", 0, False),
        (
            [(307, {"Location": "http://n2.test/v1/x"}, {})],
            "the server redirects from https to http, which is refused",
            0,
            False,
        ),
        ([(307, {"Location": "ftp://n2.test"}, {})], "the server redirects from https to http", 0, False),
        ([(307, {}, {})], "the server redirects to no usable address", 0, False),
        (
            [(307, {"Location": "https://n2.test/v1/x"}, {}), (400, {}, {"errors": ["in use"]})],
            "the server responded with 400: in use",
            400,
            True,
        ),
        ([(500, {}, {"errors": ["x" * 5000]})], "the server responded with 500: " + "x" * 500, 500, True),
    ],
)
async def test_bad_responses_are_reported_with_status_and_trust(
    monkeypatch: pytest.MonkeyPatch, answers: list[Any], reason: str, status: int, trusted: bool
) -> None:
    for scheme in ("https", "http"):
        if scheme == "http" and answers[0][0] == 307:
            continue
        client = await RemoteClient.open(f"{scheme}://n1.test", TlsMaterial())
        left = list(answers)

        def send(*_: Any, left: list[Any] = left) -> tuple[int, Any, bytes]:
            code, headers, body = left.pop(0)
            return code, headers, json.dumps(body).encode()

        monkeypatch.setattr(client, "send", send)
        with pytest.raises(RemoteError) as caught:
            await client.post(PATH, {})
        assert str(caught.value).startswith(reason)
        assert len(str(caught.value)) < 600
        assert (caught.value.status, caught.value.trusted) == (status, trusted and scheme == "https")


def test_a_private_key_is_not_validated(tmp_path: Path) -> None:
    """Validating a large key blocks all threads for seconds, and an unauthenticated client can send one."""
    numbers = rsa.generate_private_key(65537, 2048).private_numbers()
    wrong = rsa.RSAPrivateNumbers(
        numbers.p, numbers.q, numbers.d + 2, numbers.dmp1, numbers.dmq1, numbers.iqmp, numbers.public_numbers
    ).private_key(unsafe_skip_rsa_key_validation=True)
    pem = wrong.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
    with pytest.raises(TlsMaterialError, match="does not belong to leader_client_cert"):
        TlsMaterial(cert=issue(tmp_path, "c").pem, key=pem).context()


def test_no_pass_phrase_is_asked_for(tmp_path: Path) -> None:
    """OpenSSL would prompt on the server's terminal."""
    client = issue(tmp_path, "c")
    locked = client.private.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(b"x")).decode()
    TlsMaterial(cert=client.pem + locked, key=client.key.read_text()).context()
    with pytest.raises(TlsMaterialError, match="not an unencrypted PEM private key"):
        TlsMaterial(cert=client.pem, key=locked).context()


def test_failure_to_create_a_temporary_file_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "absent"))
    with pytest.raises(
        TlsMaterialError, match="no temporary file can be written to pass them to OpenSSL: No such file"
    ):
        TlsMaterial(ca="full").context()


@pytest.mark.parametrize("text", ["rubbish", "\ud800", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----"])
def test_invalid_certificates_are_refused(tmp_path: Path, text: str) -> None:
    client = issue(tmp_path, "c")
    with pytest.raises(TlsMaterialError, match="leader_ca_cert is not a PEM certificate"):
        TlsMaterial(ca=text).context()
    with pytest.raises(TlsMaterialError, match="leader_client_cert is not a PEM certificate"):
        TlsMaterial(cert=text, key=client.key.read_text()).context()


def test_a_csr_with_the_wrong_key_type_is_refused_before_signature_verification() -> None:
    """Verifying a signature with a huge key blocks the leader, and an unauthenticated client can send one."""
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "n1")])
    signed = x509.CertificateSigningRequestBuilder().subject_name(name)
    request = signed.sign(rsa.generate_private_key(65537, 2048), hashes.SHA256()).public_bytes(Encoding.DER)
    broken = x509.load_der_x509_csr(request[:-1] + bytes([request[-1] ^ 1])).public_bytes(Encoding.PEM).decode()
    with pytest.raises(CertificateError, match="EC P-256"):
        requested_key(broken)


def test_keys_that_would_take_minutes_are_refused_at_once(tmp_path: Path) -> None:
    """An unauthenticated join can carry such keys, which would keep the server from joining or stopping."""
    cert = issue(tmp_path, "c")
    encrypted = cert.private.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(b"x"))
    # Replace the iteration count with a four-byte number. The enclosing lengths change only if it was shorter.
    der = base64.b64decode("".join(encrypted.decode().splitlines()[1:-1]))
    rounds = b"\x02\x04\x7f\xff\xff\xff"
    at = der.index(b"\x04\x10") + 18  # after the salt
    assert der[at] == 2
    head = bytearray(der[:at] + rounds + der[at + 2 + der[at + 1] :])
    more = len(head) - len(der)
    for place in [index for index in range(at) if head[index] == 0x30]:
        if head[place + 1] < 0x80 and place + 2 + head[place + 1] > at:
            head[place + 1] += more
    slow = (
        "-----BEGIN ENCRYPTED PRIVATE KEY-----\n"
        f"{base64.encodebytes(bytes(head)).decode()}-----END ENCRYPTED PRIVATE KEY-----\n"
    )
    older = (
        "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,00\n\nAA\n"
        "-----END RSA PRIVATE KEY-----\n"
    )
    kind = dsa.generate_private_key(1024).private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
    began = time.process_time()
    for key in (slow, older, kind, encrypted.decode(), "", "-----BEGIN PRIVATE KEY-----\n?\n-----END PRIVATE KEY-----"):
        with pytest.raises(TlsMaterialError):
            TlsMaterial(cert=cert.pem, key=key).context()
    with pytest.raises(TlsMaterialError, match="more than 16384 characters"):
        TlsMaterial(cert=cert.pem, key=cert.key.read_text() + " x" * 10_000).context()
    assert time.process_time() - began < 5
    for good in (rsa.generate_private_key(65537, 2048), ed25519.Ed25519PrivateKey.generate()):
        text = good.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
        with pytest.raises(TlsMaterialError, match="does not belong to"):
            TlsMaterial(cert=cert.pem, key=text).context()
