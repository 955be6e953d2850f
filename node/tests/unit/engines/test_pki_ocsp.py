# SPDX-License-Identifier: Apache-2.0
"""The OCSP responder. tests/live/test_pki_ocsp.py of the collection compares its verdicts with OpenBao's."""

from __future__ import annotations

import asyncio
import base64
import subprocess
import threading
from collections.abc import AsyncIterator
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509 import ocsp

from holdfast.core.request import Request
from holdfast.engines.pki import ocsp as responder
from holdfast.http.app import Application
from holdfast.http.context import Context
from holdfast.http.listener import Listener
from holdfast.http.server import HttpServer
from tests import unusual_der
from tests.mounts import Mounted


@pytest.fixture
async def pki(leader: Any) -> Mounted:
    mount = await Mounted.new(leader, "pki")
    await mount.write("root/generate/internal", common_name="Root", key_type="ec", issuer_name="root")
    await mount.write("roles/web", allow_any_name=True, key_type="ec", ttl="1h")
    return mount


@pytest.fixture
async def url(leader: Any) -> AsyncIterator[str]:
    server = HttpServer(Application(Context(leader.pipeline)), Listener(address=("127.0.0.1", 0), tls_disable=True))
    await server.start()
    yield f"http://127.0.0.1:{server.port}/v1/pki/ocsp"
    await server.stop(1)


async def issue(pki: Mounted, issuer: str = "root") -> Any:
    return await pki.write(f"issuer/{issuer}/issue/web", common_name="a")


def query(leaf: Any, nonce: bytes = b"nonce") -> bytes:
    certificate, issuer = x509.load_pem_x509_certificates(f"{leaf['certificate']}\n{leaf['issuing_ca']}".encode())
    builder = ocsp.OCSPRequestBuilder().add_certificate(certificate, issuer, hashes.SHA256())
    return builder.add_extension(x509.OCSPNonce(nonce), False).build().public_bytes(Encoding.DER)


async def send(pki: Mounted, der: bytes, method: str = "POST") -> tuple[int, ocsp.OCSPResponse]:
    if method == "GET":
        request = Request(None, f"/v1/pki/ocsp/{base64.b64encode(der).decode()}", method=method)
        request.encoded = request.path.replace("//", "%2F%2F")
    else:
        request = Request(None, "/v1/pki/ocsp", method=method, body=der)
    reply = await Application(Context(pki.node.pipeline)).answer(request)
    assert reply.content_type == b"application/ocsp-response", reply.body
    return reply.status, ocsp.load_der_ocsp_response(bytes(reply.body))


async def verdict(pki: Mounted, leaf: Any) -> str:
    status, response = await send(pki, query(leaf))
    return response.certificate_status.name if status == 200 else f"{status} {response.response_status.name}"


@pytest.mark.parametrize(
    ("key_type", "algorithm"), [("imported", ""), ("ec", ""), ("ed25519", ""), ("rsa", "SHA384WithRSAPSS")]
)
async def test_openssl_sees_a_revocation(pki: Mounted, url: str, tmp_path: Path, key_type: str, algorithm: str) -> None:
    async def openssl(*options: str) -> str:
        command = ["openssl", "ocsp", "-url", url, "-no_proxy", "127.0.0.1", "-CAfile", "ca", "-issuer", "ca", *options]
        done = await asyncio.to_thread(subprocess.run, command, cwd=tmp_path, capture_output=True, text=True)
        assert done.stderr == "Response verify OK\n"
        return done.stdout.splitlines()[0]

    if key_type == "imported":
        bundle = unusual_der.KEY_PEM + unusual_der.CAS["& in a PrintableString"]
        (name,) = (await pki.write("config/ca", pem_bundle=bundle))["imported_issuers"]
    else:
        name = (await pki.write("root/generate/internal", common_name="Second", key_type=key_type))["issuer_id"]
    await pki.write(f"issuer/{name}", revocation_signature_algorithm=algorithm)
    leaf = await issue(pki, name)
    (tmp_path / "ca").write_text(leaf["issuing_ca"])
    (tmp_path / "leaf").write_text(leaf["certificate"])
    assert await openssl("-cert", "leaf") == "leaf: good"
    await pki.write("revoke", serial_number=leaf["serial_number"])
    assert await openssl("-cert", "leaf") == "leaf: revoked"
    assert await openssl("-sha512", "-cert", "leaf", "-serial", "1") == "leaf: revoked"


async def test_a_get_may_have_many_slashes(pki: Mounted) -> None:
    nonce = b"\xff" * 32
    _, response = await send(pki, query(await issue(pki), nonce), "GET")
    assert response.extensions[0].value == x509.OCSPNonce(nonce)


async def test_the_settings_of_the_mount_apply(pki: Mounted) -> None:
    leaf = await issue(pki)
    await pki.write("config/crl", ocsp_expiry="5m")
    _, response = await send(pki, query(leaf))
    assert response.next_update_utc == response.this_update_utc + timedelta(minutes=5)
    await pki.write("config/crl", ocsp_expiry="0")
    _, response = await send(pki, query(leaf))
    assert response.next_update_utc is None
    await pki.write("config/crl", ocsp_disable=True)
    assert await verdict(pki, leaf) == "401 UNAUTHORIZED"


async def test_any_issuer_with_the_name_the_key_and_the_usage_responds(pki: Mounted) -> None:
    leaf = await issue(pki)
    await pki.write("revoke", serial_number=leaf["serial_number"])
    await pki.write("root/generate/internal", common_name="Root", key_type="ec", issuer_name="other-key")
    await pki.write("config/issuers", default="other-key")
    await pki.node.done("PATCH", "pki/issuer/root", {"usage": "crl-signing"})
    assert await verdict(pki, leaf) == "401 UNAUTHORIZED"
    assert await verdict(pki, leaf | {"issuing_ca": (await pki.read("cert/ca"))["certificate"]}) == "UNKNOWN"
    await pki.write("root/generate/existing", common_name="Root", issuer_name="renewed")
    assert await verdict(pki, leaf) == "REVOKED"
    for path, expected in (("issuer/root", "REVOKED"), ("issuer/renewed", "UNKNOWN"), ("root", "401 UNAUTHORIZED")):
        await pki.node.done("DELETE", f"pki/{path}")
        assert await verdict(pki, leaf) == expected


async def test_a_cross_signed_issuer_is_revoked_apart_from_the_root_with_its_serial_number(pki: Mounted) -> None:
    root = await pki.write("root/generate/internal", common_name="Next", key_type="ec")
    crossed = await pki.write("root/sign-self-issued", certificate=root["certificate"])
    (name,) = (await pki.write("issuers/import/cert", pem_bundle=crossed["certificate"]))["imported_issuers"]
    assert await verdict(pki, crossed) == "GOOD"
    await pki.write(f"issuer/{name}/revoke")
    assert (await verdict(pki, crossed), await verdict(pki, root)) == ("REVOKED", "GOOD")


async def test_a_damaged_request_gets_an_ocsp_response(pki: Mounted) -> None:
    leaf = await issue(pki)
    valid = query(leaf)
    for der in (b"", b"{}", valid[:-1], valid + b"\0", query(leaf, bytes(2000))):
        status, response = await send(pki, der)
        assert (status, response.response_status.name) == (400, "MALFORMED_REQUEST")
    for position in range(len(valid)):
        for bit in (0x01, 0x80):
            damaged = bytearray(valid)
            damaged[position] ^= bit
            assert (await send(pki, bytes(damaged)))[0] in (200, 400)
    assert await pki.status("GET", "ocsp/é", token="") == 400


async def test_other_paths_that_are_named_ocsp_need_a_token(pki: Mounted) -> None:
    kv = await Mounted.new(pki.node, "kv")
    await kv.write("ocsp", secret="value")
    for path in ("kv/ocsp", "kv/ocsp/a/b/c/d/e", "pki/roles/ocsp", "pki/issue/ocsp", "pki/key/ocsp", "none/ocsp"):
        for method in ("GET", "POST", "DELETE"):
            for token in ("", "expired"):
                assert (await pki.node.call(method, path, token=token))[0] == 403, (method, path)
    assert await kv.read("ocsp") == {"secret": "value"}


@pytest.mark.parametrize("token", ["", "expired"])
async def test_the_body_for_such_a_path_is_not_decoded_without_a_token(pki: Mounted, token: str) -> None:
    for path in ("pki/roles/ocsp", "pki/cert/ocsp", "none/ocsp"):
        request = Request(None, f"/v1/{path}", method="POST", body=b"{", token=token)
        assert (await Application(Context(pki.node.pipeline)).answer(request)).status == 403, path


@pytest.mark.slow
async def test_a_full_queue_delays_only_ocsp(pki: Mounted) -> None:
    await pki.write("root/generate/internal", common_name="Slow", key_bits=3072, issuer_name="slow")
    released = threading.Event()
    waiting = asyncio.gather(*(responder._SIGNERS.run(released.wait) for _ in range(256)))
    try:
        await asyncio.sleep(0)
        leaf = await issue(pki, "slow")
        assert await verdict(pki, leaf) == "429 TRY_LATER"
    finally:
        released.set()
        await waiting
    assert await verdict(pki, leaf) == "GOOD"


async def test_the_address_of_an_issuer_replaces_those_of_the_mount(pki: Mounted) -> None:
    async def addresses() -> list[str]:
        certificate = x509.load_pem_x509_certificate((await issue(pki))["certificate"].encode())
        access = certificate.extensions.get_extension_for_class(x509.AuthorityInformationAccess).value
        return [description.access_location.value for description in access]

    await pki.write("config/cluster", path="http://a")
    urls = {"ocsp_servers": "{{cluster_path}}/ocsp", "issuing_certificates": "http://a/ca"}
    await pki.write("config/urls", enable_templating=True, **urls)
    assert await addresses() == ["http://a/ocsp", "http://a/ca"]
    await pki.node.done("PATCH", "pki/issuer/root", {"ocsp_servers": "http://b"})
    assert await addresses() == ["http://b"]
