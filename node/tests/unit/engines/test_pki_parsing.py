# SPDX-License-Identifier: Apache-2.0
"""CSRs and CAs that are not in strict DER."""

from __future__ import annotations

import subprocess
from typing import Any

import pytest
from cryptography import x509

from holdfast.engines.pki.encoding import children, element, first_public_block, pem
from tests import unusual_der as der
from tests.mounts import Mounted

ROLE = {"allowed_domains": "example.com", "allow_subdomains": True, "key_type": "ec", "ttl": "1h"}


@pytest.fixture
async def empty(leader: Any) -> Mounted:
    mount = await Mounted.new(leader, "pki")
    await mount.write("roles/web", **ROLE)
    return mount


@pytest.fixture
async def pki(empty: Mounted) -> Mounted:
    await empty.write("root/generate/internal", common_name="Root", key_type="ec")
    return empty


def hosts_in(response: dict) -> set[str]:
    extensions = x509.load_pem_x509_certificate(response["certificate"].encode()).extensions
    return {name.value for name in extensions.get_extension_for_class(x509.SubjectAlternativeName).value}


def fields_of(text: str) -> list[bytes]:
    return children(children(first_public_block(text, "pem"))[0])


@pytest.mark.parametrize("case", der.CSRS)
async def test_an_unusual_csr_is_signed_only_with_its_own_signature(pki: Mounted, case: str) -> None:
    csr = der.CSRS[case]
    assert hosts_in(await pki.write("sign/web", csr=csr)) == {"www.example.com", "alt.example.com"}
    for path in ("sign-verbatim", "root/sign-intermediate"):
        response = await pki.write(path, csr=csr, ttl="1h", use_csr_values=True)
        await pki.write("revoke", certificate=response["certificate"])
    altered = pem("CERTIFICATE REQUEST", first_public_block(csr, "csr").replace(b"alt.", b"all."))
    assert "its signature is wrong" in await pki.refusal("sign/web", csr=altered)


@pytest.mark.parametrize(
    ("csr", "reason"),
    [
        (der.csr(der.alternatives(element(der.DNS, b"other.org")), version=2), "other.org not allowed"),
        (der.csr(subject=der.name(common=der.value(3, b"*.other.org", der.PRINTABLE))), "other.org not allowed"),
        (der.csr(der.alternatives(), der.alternatives()), "the extension 2.5.29.17 twice"),
        (der.csr(der.alternatives(element(0x87, b"abc"))), "alternative names are malformed"),
        (der.csr(subject=der.name(der.value(10, b"\xff"))), "a subject with"),
        (der.csr(*(der.extension(100 + number, "0500") for number in range(101)), version=2), "at most 100 extensions"),
        (der.csr(algorithm=("1.2.840.113549.1.1.4", der.SHA256[1])), "a signature with SHA-1, SHA-2 or Ed25519"),
        (der.ca(), "not a certificate"),
    ],
    ids=lambda parameter: parameter[:30],
)
async def test_a_refusal_has_its_reason(pki: Mounted, csr: str, reason: str) -> None:
    assert reason in await pki.refusal("sign/web", csr=csr)


async def test_names_that_the_role_ignores_may_be_malformed(pki: Mounted) -> None:
    await pki.write("roles/web", **ROLE, use_csr_sans=False)
    csr = der.csr(der.alternatives(element(0x87, b"abc")))
    assert hosts_in(await pki.write("sign/web", csr=csr)) == {"www.example.com"}


@pytest.mark.parametrize(("number", "name"), [(14, "subject key identifier"), (15, "key usage")])
async def test_an_extension_that_makes_a_certificate_unusable_is_not_copied(
    pki: Mounted, number: int, name: str
) -> None:
    csr = der.csr(der.extension(number, "0102"))
    assert hosts_in(await pki.write("sign/web", csr=csr)) == {"www.example.com"}
    for path in ("sign-verbatim", "root/sign-intermediate"):
        assert f"its {name} is malformed" in await pki.refusal(path, csr=csr, ttl="1h", use_csr_values=True)


@pytest.mark.parametrize(("number", "value"), [(14, "04020102"), (15, "030205a0")])
async def test_padding_after_such_an_extension_is_left_out(pki: Mounted, number: int, value: str) -> None:
    response = await pki.write("sign-verbatim", csr=der.csr(der.extension(number, value + "00")), ttl="1h")
    assert der.extension(number, value) in first_public_block(response["certificate"], "pem")
    for truncated in (value[:-2], ""):
        csr = der.csr(der.extension(number, truncated))
        assert "is malformed" in await pki.refusal("sign-verbatim", csr=csr, ttl="1h")


async def test_an_unusual_csr_cannot_make_itself_a_ca(pki: Mounted) -> None:
    response = await pki.write("sign-verbatim", csr=der.csr(der.extension(19, "3003010101")), ttl="1h")
    assert der.oid("2.5.29.19") not in first_public_block(response["certificate"], "pem")


@pytest.mark.parametrize("name", ["Ada\u00a0Lovelace", "山田\u3000太郎", "Jörg Meier (joerg@example.com)"])
async def test_the_name_of_a_person(pki: Mounted, name: str) -> None:
    await pki.write("roles/people", **ROLE, allow_any_name=True, enforce_hostnames=False)
    response = await pki.write("issue/people", common_name=name)
    assert x509.load_pem_x509_certificate(response["certificate"].encode()).subject.rfc4514_string() == f"CN={name}"
    assert "not allowed" in await pki.refusal("issue/web", common_name=name)


@pytest.mark.parametrize("case", der.CAS)
async def test_an_unusual_ca_keeps_its_bytes(empty: Mounted, case: str) -> None:
    ca = der.CAS[case]
    await empty.write("config/ca", pem_bundle=der.KEY_PEM + ca)
    assert (await empty.write("config/ca", pem_bundle=ca))["existing_issuers"]

    leaf = await empty.write("issue/web", common_name="a.example.com", remove_roots_from_chain=True)
    assert leaf["issuing_ca"] == ca
    await empty.write("revoke", certificate=leaf["certificate"])
    crl = fields_of((await empty.read("cert/crl"))["certificate"])
    assert fields_of(leaf["certificate"])[3] == crl[2] == fields_of(ca)[5]
    assert fields_of(leaf["certificate"])[1] in crl[5]


@pytest.mark.slow
@pytest.mark.parametrize("case", der.SUBJECTS)
async def test_openssl_accepts_what_an_unusual_ca_signs(empty: Mounted, case: str, tmp_path) -> None:
    await empty.write("config/ca", pem_bundle=der.KEY_PEM + der.CAS[case])
    leaf = await empty.write("issue/web", common_name="a.example.com")
    (tmp_path / "ca.pem").write_text(f"{der.CAS[case]}\n{(await empty.read('cert/crl'))['certificate']}\n")
    command = ["openssl", "verify", "-crl_check", "-CAfile", tmp_path / "ca.pem"]
    subprocess.run(command, input=leaf["certificate"].encode(), check=True)


@pytest.mark.parametrize(
    ("ca", "reason"),
    [
        (der.ca(constraints=der.extension(19, "3003010100")), "is not a CA"),
        (der.ca(constraints=der.extension(19, "3003010101")), "basic constraints is malformed"),
        (der.ca(der.extension(15, "0500")), "key usage is malformed"),
        (der.ca(start=b"201301000000Z"), "two valid times"),
    ],
    ids=lambda parameter: parameter[:30],
)
async def test_a_ca_is_refused_for_a_part_that_matters(empty: Mounted, ca: str, reason: str) -> None:
    assert reason in await empty.refusal("config/ca", pem_bundle=ca)
