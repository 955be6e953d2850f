# SPDX-License-Identifier: Apache-2.0
"""Each limit of a PKI role, on both sides of its boundary and where no other limit applies."""

from __future__ import annotations

import ipaddress
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID

from holdfast.engines import asymmetric
from holdfast.engines.pki import encoding, rules
from holdfast.engines.pki.authority import extension
from holdfast.logical.fields import format_time
from holdfast.logical.response import ApiError
from tests.certificates import rsa_public_key, signing_request
from tests.mounts import Mounted
from tests.unit.conftest import NOW

pytestmark = pytest.mark.usefixtures("frozen_clocks")

OPEN_ROLE = {"key_type": "ec", "allow_any_name": True, "require_cn": False}
DOMAIN = {"allow_any_name": False, "allow_localhost": False, "allowed_domains": "a.test"}
ANY_USER = {"allowed_user_ids": "*"}
TEMPLATE = "{{identity.entity.metadata.team}}"
THREE_LABELS = ("a" * 63 + ".") * 3


def at(seconds: int) -> str:
    return format_time(NOW + seconds)


@pytest.fixture
async def pki(leader: Any) -> Mounted:
    mount = await Mounted.new(leader, "pki")
    await mount.write("root/generate/internal", common_name="Root", key_type="ec", ttl=100_000)
    await mount.tune(default_lease_ttl=1000, max_lease_ttl=5000)
    return mount


async def certify(pki: Mounted, role: dict, operation: str, **body: Any) -> x509.Certificate:
    """Write the role `limited`, and return the certificate that it issues for a request."""
    await pki.write("roles/limited", **OPEN_ROLE | role)
    response = await pki.write(f"{operation}/limited", **body)
    return x509.load_pem_x509_certificate(response["certificate"].encode())


@pytest.mark.parametrize(
    ("role", "accepted", "refused"),
    [
        (DOMAIN, "", "a.test x.a.test *.a.test ada@a.test localhost root"),
        (DOMAIN | {"allow_bare_domains": True}, "a.test A.TEST ada@a.test", "x.a.test *.a.test xa.test a.test@b.test"),
        (DOMAIN | {"allow_subdomains": True}, "x.a.test y.x.a.test *.a.test ada@x.a.test", "a.test ada@a.test"),
        (DOMAIN | {"allow_subdomains": True}, "", "xa.test x.a.test.b *.test x.localhost x.root"),
        (DOMAIN | {"allow_glob_domains": True, "allowed_domains": "x*.test,a.test"}, "x1.test", "a.test x1.test.b"),
        (DOMAIN | {"allow_bare_domains": True, "allowed_domains": "x*.test"}, "", "x1.test"),
        (DOMAIN | {"allow_localhost": True}, "localhost localdomain", "x.localhost localhost.b"),
        (DOMAIN | {"allow_localhost": True, "allow_subdomains": True}, "x.localhost", "xlocalhost"),
        (DOMAIN | {"allow_token_displayname": True}, "root", "x.root roots"),
        (DOMAIN | {"allow_token_displayname": True, "allow_subdomains": True}, "x.root", "xroot"),
        ({}, "*.b.test x*y.b.test", "a_b.test -a.test a-.test _*.b.test"),
        ({"allow_wildcard_certificates": False}, "x.b.test", "*.b.test x*.b.test"),
        ({"enforce_hostnames": False}, "a_b.test _*.b.test", "*.*.test x.*.test **.test ada@*.test a@b@c.test"),
    ],
)
async def test_host_names_and_email_addresses(pki: Mounted, role: dict, accepted: str, refused: str) -> None:
    await pki.write("roles/limited", **OPEN_ROLE | role)
    for name in accepted.split():
        await pki.write("issue/limited", common_name=name)
    for name in refused.split():
        assert "not allowed" in await pki.refusal("issue/limited", common_name=name, exclude_cn_from_sans=True), name


@pytest.mark.parametrize(
    ("role", "field", "accepted", "refused", "error"),
    [
        ({"require_cn": True}, "common_name", "a", "", "required"),
        ({"cn_validations": "email"}, "common_name", "ada@a.test", "a.test", "not allowed"),
        ({"cn_validations": "hostname"}, "common_name", "a.test", "ada@a.test", "not allowed"),
        (DOMAIN | {"cn_validations": "disabled"}, "common_name", "Any Text", "b.test", "alternate name"),
        (DOMAIN | {"allow_bare_domains": True}, "alt_names", "a.test", "a.test,b.test", "not allowed"),
        (DOMAIN | {"allow_bare_domains": True}, "alt_names", "ada@a.test", "ada@b.test", "not allowed"),
        ({"allow_ip_sans": False}, "ip_sans", "", "192.0.2.1", "not allowed"),
        ({"allow_ip_sans": False, "allowed_ip_sans_cidr": "192.0.2.0/25"}, "ip_sans", "", "192.0.2.1", "not allowed"),
        ({"allowed_ip_sans_cidr": "192.0.2.0/25,::1/128"}, "ip_sans", "192.0.2.127", "::1,192.0.2.128", "not allowed"),
        ({}, "uri_sans", "", "spiffe://a/b", "not allowed"),
        ({"allowed_uri_sans": "spiffe://a/*"}, "uri_sans", "spiffe://a/b", "spiffe://a/b,spiffe://b/b", "not allowed"),
        ({}, "serial_number", "", "a1", "not allowed"),
        ({"allowed_serial_numbers": "a*"}, "serial_number", "a1", "b1", "not allowed"),
        ({}, "user_ids", "", "ada", "not allowed"),
        ({"allowed_user_ids": "ada,b*"}, "user_ids", "ADA,bob", "ada,eve", "not allowed"),
        ({}, "other_sans", "", "1.2.3;UTF8:a", "not allowed"),
        ({"allowed_other_sans": "1.2.3;UTF8:a*"}, "other_sans", "1.2.3;UTF8:ab", "1.2.3;UTF8:b", "not allowed"),
        ({"allowed_other_sans": "1.2.3;UTF8:*"}, "other_sans", "1.2.3;UTF8:a", "1.2.4;UTF8:a", "not allowed"),
        ({"allowed_other_sans": "*"}, "other_sans", "1.2.4;UTF8:a", "1.2.4;IA5:a", "expected names"),
        ({}, "alt_names", ["a" * 63], ["a" * 64], "1 to 63"),
        ({}, "alt_names", [THREE_LABELS + "a" * 61], [THREE_LABELS + "a" * 62], "253"),
        pytest.param({}, "alt_names", "a," * 1000, "a," * 1001, "1000", id="many names"),
        ({}, "alt_names", ["ü" * 32] * 64, ["ü" * 32] * 64 + ["ü"], "outside ASCII"),
        (ANY_USER, "user_ids", ["a" * 2048], ["a" * 2049], "2048"),
        (ANY_USER, "user_ids", ["a" * 2048] * 32, ["a" * 2048] * 32 + ["a"], "in all"),
        (ANY_USER, "user_ids", "a b", "a\tb", "printable"),
        ({"allowed_uri_sans": "*"}, "uri_sans", "a:u", "a:ü", "ASCII"),
        ({"not_before_bound": "forbid"}, "not_before", "", at(0), "not_before_bound"),
        ({"not_before_bound": "duration", "not_before_duration": 90}, "not_before", at(-90), at(-91), "bound"),
        ({}, "not_before", at(1000), at(1001), "earlier than"),
        ({"not_after_bound": "forbid"}, "not_after", "", at(1), "not_after_bound"),
        ({"not_after_bound": "ttl-limited"}, "not_after", at(1000), at(1001), "not_after_bound"),
        ({"not_after_bound": "ttl-limited", "ttl": 200}, "not_after", at(200), at(201), "not_after_bound"),
        ({"not_after_bound": "ttl-limited", "max_ttl": 300}, "not_after", at(300), at(301), "not_after_bound"),
        ({"not_after_bound": at(400)}, "not_after", at(400), at(401), "not_after_bound"),
        ({"not_after_bound": at(400)}, "ttl", 400, 401, "not_after_bound"),
        ({"not_after": at(400)}, "ttl", 0, 1, "either"),
        ({}, "not_after", at(100_000), at(100_001), "beyond the expiration"),
    ],
)
async def test_request_field(pki: Mounted, role: dict, field: str, accepted: Any, refused: Any, error: str) -> None:
    await certify(pki, role, "issue", **{field: accepted})
    assert error in await pki.refusal("issue/limited", **{field: refused})


@pytest.mark.parametrize(
    ("role", "body", "start", "end"),
    [
        ({}, {}, -30, 1000),
        ({}, {"ttl": 4999}, -30, 4999),
        ({}, {"ttl": 5001}, -30, 5000),
        ({"ttl": 200}, {}, -30, 200),
        ({"ttl": 200}, {"ttl": 201}, -30, 201),
        ({"ttl": 5001}, {}, -30, 5000),
        ({"max_ttl": 999}, {}, -30, 999),
        ({"max_ttl": 1001}, {}, -30, 1000),
        ({"max_ttl": 2000}, {"ttl": 2001}, -30, 2000),
        ({"max_ttl": 6000}, {"ttl": 6001}, -30, 6000),
        ({"not_before_duration": 90}, {}, -90, 1000),
        ({}, {"not_before": at(-500), "not_after": at(6000)}, -500, 6000),
    ],
)
async def test_lifetime(pki: Mounted, role: dict, body: dict, start: int, end: int) -> None:
    for operation in ("sign", "sign-verbatim"):
        certificate = await certify(pki, role, operation, csr=signing_request(), **body)
        assert certificate.not_valid_before_utc.timestamp() == NOW + start
        assert certificate.not_valid_after_utc.timestamp() == NOW + end


@pytest.mark.parametrize("field", ["not_before", "not_after"])
async def test_sign_verbatim_keeps_the_bounds_of_its_role(pki: Mounted, field: str) -> None:
    body = {"csr": signing_request(), field: at(60)}
    await pki.write("roles/limited", **{f"{field}_bound": "forbid"})
    await pki.write("sign-verbatim", **body)
    assert f"{field}_bound" in await pki.refusal("sign-verbatim/limited", **body)
    assert f"{field}_bound" in await pki.refusal("sign-verbatim", role="limited", **body)


async def test_a_request_cannot_override_the_times_and_the_key_of_its_role(pki: Mounted) -> None:
    role = {"not_before": at(-5), "not_after": at(5), "not_after_bound": "forbid", "key_bits": 384}
    certificate = await certify(pki, role, "issue", not_before=at(-9), not_after=at(9), key_type="ec", key_bits=256)
    assert certificate.not_valid_before_utc.timestamp() == NOW - 5
    assert certificate.not_valid_after_utc.timestamp() == NOW + 5
    assert certificate.public_key().key_size == 384


@pytest.mark.parametrize(
    "name",
    [
        x509.DNSName("b.test"),
        x509.DNSName("ada@a.test"),
        x509.RFC822Name("ada@b.test"),
        x509.IPAddress(ipaddress.ip_address("192.0.2.1")),
        x509.UniformResourceIdentifier("spiffe://a/b"),
        x509.OtherName(x509.ObjectIdentifier("1.2.3"), b"\x0c\x01a"),
    ],
)
async def test_an_alternative_name_of_a_csr_is_checked_or_left_out(pki: Mounted, name: x509.GeneralName) -> None:
    role = DOMAIN | {"allow_bare_domains": True, "allow_ip_sans": False}
    csr = signing_request("CN=a.test", x509.SubjectAlternativeName([name]))
    certificate = await certify(pki, role | {"use_csr_sans": False}, "sign", csr=csr)
    assert list(extension(certificate, x509.SubjectAlternativeName)) == [x509.DNSName("a.test")]
    await pki.write("roles/limited", **OPEN_ROLE | role)
    assert "not allowed" in await pki.refusal("sign/limited", csr=csr)


@pytest.mark.parametrize(
    ("subject", "setting", "expected"),
    [
        ("CN=b.test,O=Other", {"use_csr_common_name": False}, "CN=a.test"),
        ("2.5.4.5=7", {"serial_number_source": "json"}, "CN=a.test"),
        ("UID=ada", ANY_USER, "UID=ada,CN=a.test"),
    ],
)
async def test_the_subject_of_a_csr_is_checked(pki: Mounted, subject: str, setting: dict, expected: str) -> None:
    role = DOMAIN | {"allow_bare_domains": True}
    body = {"csr": signing_request(subject), "common_name": "a.test"}
    certificate = await certify(pki, role | setting, "sign", **body)
    assert certificate.subject.rfc4514_string() == expected
    await pki.write("roles/limited", **OPEN_ROLE | role)
    assert "not allowed" in await pki.refusal("sign/limited", **body)


@pytest.mark.parametrize("operation", ["sign", "sign-verbatim"])
async def test_a_csr_cannot_make_itself_a_ca(pki: Mounted, operation: str) -> None:
    csr = signing_request("CN=a", x509.BasicConstraints(ca=True, path_length=None))
    assert extension(await certify(pki, {}, operation, csr=csr), x509.BasicConstraints) is None
    certificate = await certify(pki, {"basic_constraints_valid_for_non_ca": True}, operation, csr=csr)
    assert not extension(certificate, x509.BasicConstraints).ca


@pytest.mark.parametrize(
    ("setting", "purpose"),
    [
        ({"server_flag": True}, ExtendedKeyUsageOID.SERVER_AUTH),
        ({"client_flag": True}, ExtendedKeyUsageOID.CLIENT_AUTH),
        ({"code_signing_flag": True}, ExtendedKeyUsageOID.CODE_SIGNING),
        ({"email_protection_flag": True}, ExtendedKeyUsageOID.EMAIL_PROTECTION),
        ({"ext_key_usage": "TimeStamping"}, ExtendedKeyUsageOID.TIME_STAMPING),
        ({"ext_key_usage_oids": "1.2.3"}, x509.ObjectIdentifier("1.2.3")),
    ],
)
async def test_a_certificate_has_only_the_usages_of_its_role(pki: Mounted, setting: dict, purpose: Any) -> None:
    role = {"server_flag": False, "client_flag": False, "key_usage": "DigitalSignature"} | setting
    csr = signing_request("CN=a", x509.ExtendedKeyUsage([ExtendedKeyUsageOID.OCSP_SIGNING]))
    certificate = await certify(pki, role, "sign", csr=csr)
    assert list(extension(certificate, x509.ExtendedKeyUsage)) == [purpose]
    assert extension(certificate, x509.KeyUsage) == x509.KeyUsage(True, *[False] * 8)


@pytest.mark.parametrize(
    ("flag", "role", "team", "body"),
    [
        (
            "allowed_domains_template",
            {"allowed_domains": TEMPLATE, "allow_bare_domains": True},
            "a",
            {"alt_names": "a"},
        ),
        ("allowed_uri_sans_template", {}, "a:b", {"uri_sans": "a:b"}),
        ("allow_globs_in_identity_templates", {"allowed_uri_sans_template": True}, "a:*", {"uri_sans": "a:b"}),
    ],
)
async def test_a_template_needs_its_flag(pki: Mounted, flag: str, role: dict, team: str, body: dict) -> None:
    token = await pki.token_of_entity(team=team)
    for setting, status in (({}, 400), ({flag: True}, 200)):
        await pki.write("roles/limited", **OPEN_ROLE | DOMAIN | role | setting, allowed_uri_sans=TEMPLATE)
        assert await pki.status("POST", "issue/limited", token, **body) == status


async def test_a_role_allows_no_name_by_default(pki: Mounted) -> None:
    await pki.write("roles/limited", key_type="ec")
    assert "not allowed" in await pki.refusal("issue/limited", common_name="a.test")
    assert "required" in await pki.refusal("issue/limited")


@pytest.mark.parametrize(
    ("key_type", "bits", "status"),
    [("ec", 224, 200), ("ec", 256, 200), ("ec", 384, 400), ("ed25519", 0, 400), ("any", 0, 200)],
)
async def test_key_of_a_csr(pki: Mounted, key_type: str, bits: int, status: int) -> None:
    await pki.write("roles/limited", **OPEN_ROLE | {"key_type": key_type, "key_bits": bits})
    assert await pki.status("POST", "sign/limited", csr=signing_request()) == status


def test_least_size_of_an_rsa_key() -> None:
    role = {"key_type": "rsa", "key_bits": 3072}
    rules.check_key(role, rsa_public_key(3072))
    with pytest.raises(ApiError, match="minimum of a 3072-bit key"):
        rules.check_key(role, rsa_public_key(3071))


@pytest.mark.parametrize(
    ("accepted", "refused"),
    [
        (rsa_public_key(2048), rsa_public_key(2047)),
        (rsa_public_key(8192), rsa_public_key(8193)),
        (rsa_public_key(2048, 2**31 - 1), rsa_public_key(2048, 2**31 + 1)),
        (ec.generate_private_key(ec.SECP256R1()).public_key(), ec.generate_private_key(ec.SECP256K1()).public_key()),
    ],
)
def test_keys_that_no_role_accepts(accepted: Any, refused: Any) -> None:
    asymmetric.checked_public(accepted, "csr")
    with pytest.raises(ApiError, match="its key must be"):
        asymmetric.checked_public(refused, "csr")


@pytest.mark.parametrize(("accepted", "refused"), [([1] * 400, [1] * 401), ([131_072], [131_073])])
def test_number_and_size_of_pem_blocks(accepted: list[int], refused: list[int]) -> None:
    def parse(sizes: list[int]) -> list:
        text = "\n".join(encoding.pem("CERTIFICATE", bytes(size)) for size in sizes)
        return encoding.pem_blocks(text, "pem_bundle", encoding.MAX_IMPORT_BYTES)

    assert len(parse(accepted)) == len(accepted)
    with pytest.raises(ApiError, match="more than"):
        parse(refused)


@pytest.mark.parametrize(
    "fields",
    [
        {name: list(range(100)) for name in ("ou", "organization", "locality", "province", "street_address")},
        {"permitted_dns_domains": ",".join(f"team-{number}.a.test" for number in range(5000))},
    ],
    ids=["long subject", "many constraints"],
)
async def test_large_generated_ca_can_be_imported(pki: Mounted, fields: dict) -> None:
    root = await pki.write("root/generate/exported", common_name="Large", key_type="ec", **fields)
    response = await pki.write("issuers/import/bundle", pem_bundle=root["certificate"] + "\n" + root["private_key"])
    assert response["existing_issuers"] == [root["issuer_id"]]


async def test_number_of_values_in_the_subject_of_a_csr(pki: Mounted) -> None:
    for count, status in ((1000, 200), (1001, 400)):
        csr = signing_request(",".join(["OU=a"] * count))
        assert await pki.status("POST", "sign-verbatim", csr=csr) == status


@pytest.mark.parametrize(
    ("role", "field", "accepted", "refused"),
    [
        ({"max_ttl": 100}, "ttl", 100, 101),
        ({"key_type": "rsa"}, "key_bits", 2048, 1024),
        ({"key_type": "ec"}, "key_bits", 224, 192),
        ({}, "signature_bits", 256, 224),
        ({}, "cn_validations", "disabled", "disabled,email"),
        ({}, "allowed_other_sans", "*", "*,1.2.3;UTF8:a"),
        ({}, "ou", list(range(100)), list(range(101))),
    ],
)
async def test_role_field(pki: Mounted, role: dict, field: str, accepted: Any, refused: Any) -> None:
    await pki.write("roles/limited", **role, **{field: accepted})
    assert field in await pki.refusal("roles/limited", **role, **{field: refused})
