# SPDX-License-Identifier: Apache-2.0
"""Certificate logins, with chains that a listener is assumed to have verified."""

from __future__ import annotations

import ssl
import time
from base64 import b64decode, encodebytes
from typing import Any

import pytest
from cryptography.hazmat.primitives.serialization import Encoding, pkcs7

from holdfast.engines.pki.encoding import element, pem
from holdfast.remote.client import RemoteClient
from holdfast.remote.service import Service
from holdfast.storage.types import EntryTooLarge
from tests import unusual_der
from tests.cert_logins import CA, CRL, MIDDLE, OTHER, PLAIN, ROOT, SERVERS_ONLY, TABLE, WEB, Holder

ROLE = "auth/cert/certs/web"
CRL_PATH = "auth/cert/crls/ca"


@pytest.fixture
async def node(leader: Any) -> Any:
    await leader.done("POST", "sys/auth/cert", {"type": "cert"})
    await leader.done("POST", ROLE, {"certificate": ROOT.pem, "token_policies": "Web"})
    return leader


async def send(node: Any, client: Holder | None, path: str = "cert/login", token: str = "", **body: Any) -> Any:
    """Return the `auth` of the response, or else its error."""
    chain = [holder.der for holder in client.chain] if client else []
    status, response = await node.call("POST", f"auth/{path}", body, token, address="127.0.0.1", chain=chain)
    assert status in (200, 400, 403)
    return response["auth"] if status == 200 else response["errors"][0]


async def test_the_table_of_verdicts(node: Any) -> None:
    await node.done("POST", CRL_PATH, {"crl": CRL})
    for number, row in enumerate(TABLE):
        await node.done("POST", f"auth/cert/certs/r{number}", row.role)
        result = await send(node, row.client, name=f"R{number}")
        assert ("client_token" in result) == row.accepted, (row.name, result)


async def test_without_a_name_a_single_certificate_comes_before_the_first_ca(node: Any) -> None:
    for name, trusted in {"a": OTHER, "b": ROOT, "z": WEB}.items():
        await node.done("POST", f"auth/cert/certs/{name}", {"certificate": trusted.pem})
    assert [(await send(node, client))["metadata"]["cert_name"] for client in (WEB, PLAIN)] == ["z", "b"]
    for name in ("missing", "../config", "a/", "x" * 30_000):
        assert "invalid certificate" in await send(node, WEB, name=name)
    assert "tls_cert_logins" in await send(node, None)


async def test_the_search_ends_among_cas_that_all_sign_each_other(node: Any) -> None:
    issuers = [Holder("CN=other", OTHER, CA, key=OTHER.key) for _ in range(30)]
    assert "invalid certificate" in await send(node, Holder("CN=a", OTHER).sending(*issuers))


async def test_a_role_that_cannot_be_enforced_is_refused_by_name(node: Any) -> None:
    before = (await node.done("GET", ROLE))["data"]
    for field, value in (
        ("ocsp_enabled", True),
        ("ocsp_ca_certificates", OTHER.pem),
        ("ocsp_servers_override", "http://127.0.0.1"),
        ("ocsp_fail_open", True),
        ("ocsp_query_all_servers", True),
        ("allowed_organizations", "shop"),
        ("required_extensions", "1.2.3"),
        ("required_extensions", "hex:1.2.3:00"),
        ("certificate", ""),
        ("certificate", ROOT.pem + ssl.DER_cert_to_PEM_cert(b"broken")),
        ("certificate", Holder("CN=a", ROOT, SERVERS_ONLY).pem),
    ):
        status, response = await node.call("POST", ROLE, {field: value})
        assert status == 400
        assert field in response["errors"][0]
    assert (await node.done("GET", ROLE))["data"] == before
    assert (await node.call("POST", ROLE, before))[0] == 204


async def test_a_renewal_needs_the_same_certificate_and_a_role_that_still_accepts_it(node: Any) -> None:
    auth = await send(node, PLAIN)

    async def renew(client: Holder | None) -> Any:
        return await send(node, client, "token/renew-self", auth["client_token"])

    await node.done("POST", ROLE, {"lease": 300})
    assert (await renew(PLAIN))["lease_duration"] == 300
    assert "not the one of the login" in await renew(Holder("CN=plain", ROOT, key=PLAIN.key))
    assert "no client certificate" in await renew(None)
    assert "no client certificate" in await send(
        node, None, "token/renew-accessor", node.token, accessor=auth["accessor"]
    )
    await node.done("POST", ROLE, {"allowed_names": "other"})
    assert "no chain matching" in await renew(PLAIN)
    await node.done("POST", "auth/cert/config", {"disable_binding": True})
    assert "client_token" in await renew(None)
    await node.done("POST", ROLE, {"token_policies": "other"})
    assert "policies have changed" in await renew(PLAIN)
    await node.done("DELETE", ROLE)
    assert "no longer exists" in await renew(PLAIN)


async def test_a_certificate_that_is_no_longer_trusted_renews_no_token(node: Any) -> None:
    token = (await send(node, WEB))["client_token"]
    await node.done("POST", "auth/cert/certs/other", {"certificate": ROOT.pem, "token_policies": "web"})
    for trusted, crl, expected in (
        (ROOT, ROOT.crl(PLAIN), "client_token"),
        (ROOT, MIDDLE.crl(WEB), "a CRL names it"),
        (ROOT, ROOT.crl(MIDDLE), "a CRL names it"),
        (OTHER, ROOT.crl(), "invalid certificate"),
    ):
        await node.done("POST", ROLE, {"certificate": trusted.pem})
        await node.done("POST", CRL_PATH, {"crl": crl})
        await node.done("POST", "auth/cert/config", {"disable_binding": False})
        assert expected in await send(node, WEB, "token/renew-self", token)
        await node.done("POST", "auth/cert/config", {"disable_binding": True})
        assert "client_token" in await send(node, WEB, "token/renew-self", token)
        assert expected in await send(node, WEB, name="web")


async def test_a_token_whose_certificate_is_unknown_is_not_renewed(node: Any) -> None:
    token = (await send(node, WEB))["client_token"]
    tokens = node.core.unsealed().tokens
    await tokens.update(tokens.salted(token), lambda entry: entry.internal_meta.pop("certificate"))
    assert "did not record its certificate" in await send(node, WEB, "token/renew-self", token)


async def test_the_alias_is_the_common_name_and_gets_metadata_on_request(node: Any) -> None:
    await node.done("POST", ROLE, {"allowed_metadata_extensions": "1.2.3.1,1.2.3.9"})
    for enabled in (False, True):
        await node.done("POST", "auth/cert/config", {"enable_identity_alias_metadata": enabled})
        auth = await send(node, WEB)
        assert {name: value for name, value in auth["metadata"].items() if "-" in name} == {"1-2-3-1": "blue:1"}
        (alias,) = (await node.done("GET", f"identity/entity/id/{auth['entity_id']}"))["data"]["aliases"]
        assert alias["name"] == "web.shop.test"
        assert (alias["metadata"] or {}) == (auth["metadata"] if enabled else {})


async def test_each_change_of_a_crl_counts_at_once(node: Any) -> None:
    await node.done("POST", CRL_PATH, {"crl": ROOT.crl()})
    assert "client_token" in await send(node, WEB)
    await node.done("POST", CRL_PATH, {"crl": ROOT.crl() + MIDDLE.crl(WEB)})
    for body in ({}, {"crl": ROOT.pem}, {"url": "ca.crl"}):
        assert (await node.call("POST", CRL_PATH, body))[0] == 400
    assert "a CRL names it" in await send(node, WEB)
    await node.done("DELETE", CRL_PATH)
    assert "client_token" in await send(node, WEB)


async def test_an_outdated_crl_is_downloaded_again_and_survives_a_failure(
    node: Any, monkeypatch: Any, caplog: Any
) -> None:
    in_der = b64decode(ROOT.crl(PLAIN, days_left=-1).split("-----")[2])
    responses = [(200, in_der), (503, b""), (200, MIDDLE.crl(WEB).encode()), (200, in_der)]

    async def fetch(*_: Any) -> tuple[int, bytes]:
        return responses.pop(0)

    monkeypatch.setattr(Service, "fetch", fetch)
    await node.done("POST", CRL_PATH, {"url": "http://127.0.0.1/crl"})
    for revoked in (PLAIN, WEB, WEB):
        await (await node.core.ready()).mounts.periodic()
        assert "a CRL names it" in await send(node, revoked)
    assert "out of date" in caplog.text


@pytest.mark.parametrize("case", unusual_der.SUBJECTS)
async def test_the_certificates_and_crls_of_a_ca_in_loose_der(node: Any, case: str) -> None:
    ca = unusual_der.CAS[case]
    await node.done("POST", ROLE, {"certificate": ca})
    await node.done("POST", "sys/mounts/pki", {"type": "pki"})
    await node.done("POST", "pki/config/ca", {"pem_bundle": unusual_der.KEY_PEM + ca})
    await node.done("POST", "pki/roles/web", {"allow_any_name": True, "key_type": "ec"})
    issued = (await node.done("POST", "pki/issue/web", {"common_name": "a.test"}))["data"]
    chain = [ssl.PEM_cert_to_DER_cert(issued["certificate"])]
    assert (await node.call("POST", "auth/cert/login", token="", chain=chain))[0] == 200
    await node.done("POST", "pki/revoke", {"serial_number": issued["serial_number"]})
    await node.done("POST", CRL_PATH, {"crl": (await node.done("GET", "pki/cert/crl"))["data"]["certificate"]})
    assert (await node.call("POST", "auth/cert/login", token="", chain=chain))[0] == 400


async def test_a_role_reads_a_block_with_the_label_trusted_certificate(node: Any) -> None:
    await node.done("POST", ROLE, {"certificate": WEB.pem.replace(" CERTIFICATE", " TRUSTED CERTIFICATE") + ROOT.pem})
    assert "client_token" in await send(node, WEB)
    assert "invalid certificate" in await send(node, PLAIN)


@pytest.mark.parametrize("case", unusual_der.CRLS)
async def test_a_crl_may_be_unusual_in_the_parts_that_do_not_count(node: Any, case: str) -> None:
    await node.done("POST", CRL_PATH, {"crl": unusual_der.CRLS[case]})
    assert (await node.done("GET", CRL_PATH))["data"]["serials"] == {"5": {}}


@pytest.mark.parametrize(
    "crl",
    [
        unusual_der.crl(unusual_der.revoked(5), unusual_der.revoked(6)[:-1]),
        unusual_der.crl(unusual_der.sequence(unusual_der.TIME)),
        unusual_der.crl(unusual_der.revoked(5), times=b""),
        ROOT.pem.replace("CERTIFICATE", "X509 CRL"),
    ],
    ids=["a truncated entry", "no serial number", "no time", "a certificate"],
)
async def test_a_damaged_crl_does_not_replace_the_stored_one(node: Any, crl: str) -> None:
    await node.done("POST", CRL_PATH, {"crl": ROOT.crl(WEB)})
    assert "failed to parse CRL" in (await node.call("POST", CRL_PATH, {"crl": crl}))[1]["errors"][0]
    assert "a CRL names it" in await send(node, WEB)


@pytest.mark.parametrize("field", ["crl", "url"])
@pytest.mark.slow
async def test_a_large_crl_counts_and_a_larger_one_is_told_the_way_out(node: Any, monkeypatch: Any, field: str) -> None:
    async def write(padding: int) -> tuple[int, Any]:
        comment = unusual_der.sequence(unusual_der.extension(100, element(0x04, bytes(padding))))
        crl = unusual_der.crl(unusual_der.revoked(WEB.certificate.serial_number, comment))
        monkeypatch.setattr(RemoteClient, "send", lambda *arguments: (200, {}, crl.encode()[: arguments[-1]]))
        return await node.call("POST", CRL_PATH, {field: crl if field == "crl" else "http://127.0.0.1/crl"})

    assert (await write(6_000_000))[0] == 204
    assert "a CRL names it" in await send(node, WEB)
    status, response = await write(6_300_000)
    assert status == 400
    assert "more than 8388608 bytes; " in response["errors"][0]


async def test_a_crl_that_outgrows_the_storage_is_told_the_way_out(node: Any, monkeypatch: Any) -> None:
    async def refuse(*_arguments: Any) -> None:
        raise EntryTooLarge("too large")

    monkeypatch.setattr(node.storage, "transaction", refuse)
    status, response = await node.call("POST", CRL_PATH, {"crl": CRL})
    assert status == 413
    assert "raise max_entry_size" in response["errors"][0]


FIRST, SECOND = ROOT.crl(PLAIN), MIDDLE.crl(WEB)
BEGIN, END = "-----BEGIN X509 CRL-----\n", "-----END X509 CRL-----\n"
SECOND_IN_BASE64 = SECOND.removeprefix(BEGIN).removesuffix(END)
SECOND_IN_DER = b64decode(SECOND_IN_BASE64)
PKCS7 = pkcs7.serialize_certificates([ROOT.certificate], Encoding.PEM).decode()
PKCS7_IN_BASE64 = encodebytes(pkcs7.serialize_certificates([ROOT.certificate], Encoding.DER)).decode()
SIGNED_DATA = element(0x30, element(0x02, b"\1") + element(0xA1, SECOND_IN_DER))
PKCS7_WITH_CRL = pem("PKCS7", element(0x30, bytes.fromhex("06092a864886f70d010702") + element(0xA0, SIGNED_DATA)))
# The text of a CRL that names WEB, and the words of its error, if it has one.
CRL_FORMS = {
    "base64": (SECOND_IN_BASE64, ""),
    "from Windows": ("\ufeff" + (FIRST + SECOND).replace("\n", "\r\n"), ""),
    "quoted": (SECOND.replace("\n", "\n> "), ""),
    "no last line": (FIRST + SECOND.removesuffix(END), ""),
    "beside a broken certificate": (ROOT.pem[:100] + SECOND, ""),
    "401 CRLs": (400 * FIRST + SECOND, ""),
    "no second BEGIN": (FIRST + SECOND.removeprefix(BEGIN), "complete PEM blocks"),
    "no first BEGIN and no last END": (SECOND.removeprefix(BEGIN) + FIRST.removesuffix(END), "complete PEM blocks"),
    "no lines between": (FIRST.removesuffix(END) + SECOND.removeprefix(BEGIN), "crl"),
    "base64 after PEM": (FIRST + SECOND_IN_BASE64, "only base64"),
    "base64 before PEM": (SECOND_IN_BASE64 + FIRST, "only base64"),
    "beside a certificate in base64": (SECOND + encodebytes(ROOT.der).decode(), ""),
    "other dashes": (FIRST + SECOND.replace("-----", "\u2014"), "complete PEM blocks"),
    "another label": (FIRST + SECOND.replace("X509 CRL", "CRL"), "failed to parse CRL"),
    "PKCS #7": (PKCS7, "openssl pkcs7 -print_certs"),
    "beside a PKCS #7 chain": (PKCS7 + SECOND, ""),
    "inside PKCS #7, beside another": (FIRST + PKCS7_WITH_CRL, "openssl pkcs7"),
    "PKCS #7 in base64": (PKCS7_IN_BASE64, "openssl pkcs7 -inform der"),
}


async def test_a_crl_is_read_whole_or_refused(node: Any) -> None:
    for form, (text, error) in CRL_FORMS.items():
        await node.done("POST", CRL_PATH, {"crl": ROOT.crl()})
        status, response = await node.call("POST", CRL_PATH, {"crl": text})
        if error:
            assert status == 400, form
            assert error.lower() in response["errors"][0].lower(), form
        else:
            assert status == 204, form
            assert "a CRL names it" in await send(node, WEB), form


@pytest.mark.parametrize(
    ("content", "error"),
    [
        (SECOND_IN_DER, ""),
        (ROOT.der + SECOND.encode() + ROOT.der, ""),
        (FIRST.encode() + SECOND_IN_DER, "only DER"),
        (ROOT.der + SECOND_IN_DER + FIRST.encode(), "only DER"),
        (SECOND_IN_DER + SECOND_IN_DER, "failed to parse CRL"),
    ],
    ids=["DER", "PEM beside certificates in DER", "DER after PEM", "DER before PEM", "two in DER"],
)
async def test_a_binary_download_is_read_whole_or_refused(
    node: Any, monkeypatch: Any, content: bytes, error: str
) -> None:
    monkeypatch.setattr(RemoteClient, "send", lambda *_: (200, {}, content))
    status, response = await node.call("POST", CRL_PATH, {"url": "http://127.0.0.1/crl"})
    assert error in response["errors"][0] if error else status == 204
    assert ("client_token" in await send(node, WEB)) == bool(error)


async def test_a_role_gets_the_errors_of_pki(node: Any) -> None:
    for text, error in (
        (PKCS7, "openssl pkcs7 -print_certs"),
        (PKCS7.replace("PKCS7", "CERTIFICATE"), "openssl pkcs7 -print_certs"),
        (PKCS7_IN_BASE64, "openssl pkcs7 -inform der"),
        (encodebytes(ROOT.der).decode(), "openssl x509 -inform der"),
        (ROOT.pem + MIDDLE.pem[30:], "complete PEM blocks"),
        (401 * ROOT.pem, "more than 400"),
        (FIRST, "none of its PEM blocks"),
    ):
        assert error in (await node.call("POST", ROLE, {"certificate": text}))[1]["errors"][0]
    await node.done("POST", ROLE, {"certificate": 100 * OTHER.pem + PKCS7 + ROOT.pem})
    assert "client_token" in await send(node, WEB)


@pytest.mark.parametrize(
    ("url", "location", "error"),
    [
        ("http://127.0.0.1/old", "/ca.crl#part", ""),
        ("http://127.0.0.1/old", "https://localhost/ca.crl", ""),
        ("HTTPS://127.0.0.1/old", "http://127.0.0.1/ca.crl", "from https to http"),
        ("http://127.0.0.1/old", "ldap://127.0.0.1/ca.crl", "no usable address"),
        ("http://127.0.0.1/old", "", "no usable address"),
        ("http://127.0.0.1/old", "/old", "more than 10 times"),
    ],
)
async def test_a_download_follows_safe_redirects(
    node: Any, monkeypatch: Any, url: str, location: str, error: str
) -> None:
    def respond(_client: Any, _method: str, target: str, *_: Any) -> tuple[int, dict[str, str], bytes]:
        return (200, {}, SECOND.encode()) if target.endswith("/ca.crl") else (301, {"Location": location}, b"")

    monkeypatch.setattr(RemoteClient, "send", respond)
    status, response = await node.call("POST", CRL_PATH, {"url": url})
    assert error in response["errors"][0] if error else status == 204
    assert ("client_token" in await send(node, WEB)) == bool(error)
    assert (await Service("", "").fetch(url, None, {}))[0] == 301


async def test_a_metric_has_the_next_update_of_each_crl(node: Any, monkeypatch: Any) -> None:
    undated = unusual_der.CRLS["no next update"]
    monkeypatch.setattr(RemoteClient, "send", lambda *_: (200, {}, undated.encode()))
    bodies = {
        "new": {"crl": FIRST},
        "old": {"crl": FIRST + ROOT.crl(days_left=-1)},
        "undated": {"crl": undated},
        "downloaded": {"url": "http://127.0.0.1/crl"},
    }
    for name, body in bodies.items():
        await node.done("POST", f"auth/cert/crls/{name}", body)
    (family,) = (family for family in (await node.core.metrics.scrape()).families if "login_crl" in family.name)
    times = {labels["mount"] + labels["crl"]: value for labels, value in family.series}
    assert times["auth/cert/undated"] == 0
    assert 0 < times["auth/cert/old"] < time.time() < times["auth/cert/downloaded"] < times["auth/cert/new"]
    assert list((await node.done("GET", "auth/cert/crls/old"))["data"]) == ["serials"]
