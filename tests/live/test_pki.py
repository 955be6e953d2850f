# SPDX-License-Identifier: GPL-3.0-or-later
"""One table of roles and requests must get the same verdicts and certificates from all products."""

from __future__ import annotations

import ipaddress
import os
import re
import runpy

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

if not os.environ.get("BAO_BIN"):
    pytest.skip("no BAO_BIN names the program of an OpenBao or a Vault: PKI is not compared", allow_module_level=True)

from framework import ROOT
from framework.products import IS_VAULT

from ansible_collections.holdfast.raft.tests.live.engines import both, shared

KEY = ec.generate_private_key(ec.SECP256R1())
UPN = "1.3.6.1.4.1.311.20.2.3"
DOMAIN, ANY = {"allowed_domains": "example.com"}, {"allow_any_name": True}
QUALIFIED_POLICIES = '[{"oid":"1.2.3","cps":"https://example.com/cps"},{"oid":"1.2.4"}]'  # OpenBao 2.7.4 refuses JSON.
ROLES = {
    "default": {},
    "bare": {**DOMAIN, "allow_bare_domains": True, "allow_localhost": False, "allow_ip_sans": False},
    "below": {**DOMAIN, "allow_subdomains": True, "max_ttl": "2h"},
    "no-wildcards": {
        **DOMAIN,
        "allow_subdomains": True,
        "allow_wildcard_certificates": False,
        "cn_validations": "hostname",
    },
    "globs": {"allowed_domains": "a*.example.com,*@example.com", "allow_glob_domains": True, "use_csr_sans": False},
    "free-name": {
        **DOMAIN,
        "allow_subdomains": True,
        "cn_validations": "disabled",
        "require_cn": False,
        "use_csr_common_name": False,
    },
    "any": {**ANY, "key_bits": 384},
    "any-text": {**ANY, "enforce_hostnames": False},
    "others": {
        **ANY,
        "allowed_uri_sans": "spiffe://a/*",
        "allowed_other_sans": f"{UPN};UTF8:*@example.com",
        "allowed_serial_numbers": "s-*",
        "allowed_user_ids": "ada",
    },
    "contents": {
        **ANY,
        "ou": ["Ops", "R&D"],
        "organization": "Müller",
        "country": "DE",
        "province": "BE",
        "locality": "Berlin",
        "key_usage": "DigitalSignature",
        "server_flag": False,
        "ext_key_usage": "TimeStamping,CodeSigning",
        "ext_key_usage_oids": "1.2.3.4",
        "policy_identifiers": QUALIFIED_POLICIES if IS_VAULT else "1.2.3,1.2.4",
        "basic_constraints_valid_for_non_ca": True,
        "not_before_duration": "10m",
    },
    **({} if IS_VAULT else {"networks": {**ANY, "allowed_ip_sans_cidr": "10.0.0.0/8", "not_after_bound": "forbid"}}),
}
HOSTS = """
    example.com EXAMPLE.com a.example.com b.a.example.com aexample.com example.com.evil.org localhost
    a.localhost *.example.com *.a.example.com a.*.example.com **.example.com a_b.example.com -a.example.com
    a..example.com ä.example.com ada@example.com ada@a.example.com ada@*.example.com 10.0.0.1
"""
HOST = {"common_name": "a.example.com"}


def csr(common, *names, ca=False):
    builder = x509.CertificateSigningRequestBuilder(x509.Name.from_rfc4514_string(f"CN={common},O=Other"))
    builder = builder.add_extension(x509.SubjectAlternativeName(names), False) if names else builder
    builder = builder.add_extension(x509.BasicConstraints(True, None), True) if ca else builder
    return builder.sign(KEY, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()


ALTERNATIVES = [
    x509.DNSName("z.example.com"),
    x509.DNSName("evil.org"),
    x509.RFC822Name("ada@evil.org"),
    x509.IPAddress(ipaddress.ip_address("192.0.2.1")),
    x509.UniformResourceIdentifier("spiffe://a/b"),
    x509.UniformResourceIdentifier("spiffe://b/b"),
    x509.OtherName(x509.ObjectIdentifier(UPN), b"\x0c\x0da@example.com"),
]
# Vault differs from OpenBao in these.
AS_OPENBAO = [
    {"common_name": "A.example.com"},
    {"common_name": "a*.example.com"},
    {**HOST, "alt_names": "a_b.evil.org"},
]
AS_VAULT = [{"common_name": "a.example.com."}]  # OpenBao 2.6.6 and 2.7.4 refuse it.
REQUESTS = [
    *(AS_VAULT if IS_VAULT else AS_OPENBAO),
    *(
        {"common_name": name}
        for name in (*HOSTS.split(), "Ada L", f"{'a' * 63}.example.com", f"{'a' * 64}.example.com")
    ),
    {"alt_names": "a.example.com"},
    {**HOST, "alt_names": "az.example.com,ab.example.com,a.example.com,ada@a.example.com"},
    {**HOST, "alt_names": "evil.org"},
    {**HOST, "exclude_cn_from_sans": True},
    *({**HOST, "ip_sans": addresses} for addresses in ("10.1.2.3", "::1,192.0.2.1", "10.0.0.0/8")),
    *({**HOST, "uri_sans": uri} for uri in ("spiffe://a/b", "spiffe://b/b")),
    *({**HOST, "other_sans": f"{UPN};UTF8:{name}"} for name in ("a@example.com", "a@evil.org")),
    *(
        {**HOST, field: value}
        for field, value in (("serial_number", "s-1"), ("serial_number", "1"), ("user_ids", "ada"), ("user_ids", "b"))
    ),
    *({**HOST, "ttl": ttl} for ttl in ("5h", "500h")),
    {**HOST, "not_after": "2999-01-01T00:00:00Z"},
    {**HOST, "format": "pem_bundle"},
    {**HOST, "private_key_format": "pkcs8"},
    {**HOST, "csr": csr("evil.org")},
    {
        **HOST,
        "csr": csr("a.example.com", ca=True),
        "alt_names": "",
        "ip_sans": "",
        "ttl": "1h0m0s",
        "exclude_cn_from_sans": "true",
    },
    *({**HOST, "csr": csr("a.example.com", name), "alt_names": "ab.example.com"} for name in ALTERNATIVES),
]


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    with both("pki", tmp_path_factory.mktemp("pki")) as (ours, theirs):
        root = theirs.write(
            "pki/root/generate/exported",
            common_name="Root CA",
            key_type="ec",
            ttl="100h",
            not_before_duration="1h",
            format="pem_bundle",
        )
        assert ours.write("pki/config/ca", pem_bundle=root["certificate"])
        for server in (ours, theirs):
            server.write(
                "pki/config/urls",
                issuing_certificates="http://pki.test/ca",
                crl_distribution_points="http://pki.test/crl",
                ocsp_servers="http://pki.test/ocsp",
            )
        yield ours, theirs


def contents(data):
    """Return all that two certificates for the same request must have in common, or None for a refusal."""
    if data is None:
        return None
    certificate = x509.load_pem_x509_certificate(data["certificate"].encode())
    extensions = {one.oid.dotted_string: (one.critical, one.value) for one in certificate.extensions}
    if certificate.public_key() != KEY.public_key():
        del extensions["2.5.29.14"]
    if certificate.issuer == certificate.subject:
        del extensions["2.5.29.35"]
    if IS_VAULT and "2.5.29.17" in extensions:  # It sorts the names.
        extensions["2.5.29.17"] = sorted(map(repr, extensions["2.5.29.17"][1]))
    return {
        "names": (
            certificate.subject if IS_VAULT else certificate.subject.public_bytes(),
            certificate.issuer.public_bytes(),
        ),
        "minutes": ((certificate.not_valid_after_utc - certificate.not_valid_before_utc).total_seconds() + 15) // 60,
        "blocks": re.findall(
            "BEGIN ([A-Z ]+)", str([data.get(name) for name in ("certificate", "private_key", "ca_chain")])
        ),
        "algorithm": certificate.signature_algorithm_oid,
        **extensions,
    }


def differences(servers, path, body):
    ours, theirs = (contents(server.write(path, **body)) for server in servers)
    if ours and theirs:
        return {
            name: (ours.get(name), theirs.get(name)) for name in {*ours, *theirs} if ours.get(name) != theirs.get(name)
        }
    return "" if ours == theirs else f"only {'holdfast' if ours else 'the other product'} signs"


@pytest.mark.parametrize("role", ROLES)
@pytest.mark.filterwarnings("ignore:Attribute's length must be")  # Both servers allow a long common name.
def test_a_role_gives_the_same_verdicts_and_certificates(servers, role):
    ours, theirs = shared(
        *(server.write(f"pki/roles/{role}", key_type="ec", ttl="1h", **ROLES[role]) for server in servers)
    )
    assert ours == theirs
    found = [
        (differences(servers, f"pki/{'sign' if 'csr' in body else 'issue'}/{role}", body), body) for body in REQUESTS
    ]
    assert not (different := "\n".join(f"{one}: {str(body)[:90]}" for one, body in found if one)), different


@pytest.mark.parametrize("key_type", ["ec", "rsa", "ed25519"])
def test_a_root_is_cross_signed_and_listed_alike(servers, key_type):
    limits = {"max_path_length": 1, "permitted_dns_domains": "example.com", "uri_sans": "spiffe://a"}
    root = servers[1].write("pki/root/generate/internal", common_name="Next", key_type=key_type, **limits)
    assert not differences(servers, "pki/root/sign-self-issued", {"certificate": root["certificate"]})
    crossed = servers[0].write("pki/root/sign-self-issued", certificate=root["certificate"])
    servers[0].call("pki/revoke", certificate=crossed["certificate"])  # This stores it.
    if not IS_VAULT:
        lists = [server.call("pki/certs/detailed", "LIST")["data"] for server in servers]
        ours, theirs = (listed["key_info"][root["serial_number"]] for listed in lists)
        assert ours == {**theirs, "issuer": "CN=Root CA"}


@pytest.mark.parametrize(
    ("path", "body"),
    [
        ("sign-verbatim", {"csr": csr("Any Name", *ALTERNATIVES[:5], ca=not IS_VAULT), "ext_key_usage": "ClientAuth"}),
        (
            "root/sign-intermediate",
            {"csr": csr("a"), "common_name": "Sub", "max_path_length": 0, "permitted_dns_domains": "example.com"},
        ),
        ("root/sign-intermediate", {"csr": csr("Sub CA"), "use_csr_values": True, "format": "pem_bundle"}),
        ("root/sign-intermediate", {"csr": csr("Sub CA", *ALTERNATIVES[:1])}),
        ("root/generate/exported", {"common_name": "example.com", "ou": "Ops", "use_pss": True, "signature_bits": 384}),
        ("root/generate/internal", {"common_name": "Second", "key_type": "ec", "key_bits": 521, "max_path_length": 2}),
        ("root/generate/internal", {"common_name": "Empty", "key_type": "ec", "max_path_length": ""}),
        ("root/generate/internal", {"common_name": "Null", "key_type": "ec", "max_path_length": None}),
        ("root/generate/exported", {"common_name": "Third", "key_type": "ed25519", "format": "pem_bundle"}),
    ],
)
def test_paths_without_a_role_give_the_same_certificates(servers, path, body):
    assert servers[0].write(f"pki/{path}", ttl="1h", **body)
    assert not differences(servers, f"pki/{path}", {"ttl": "1h", **body})


def test_unusual_csrs_and_cas_are_accepted_alike(servers):
    samples = runpy.run_path(str(ROOT / "node" / "tests" / "unusual_der.py"))
    for server in servers:
        server.write("pki/roles/devices", key_type="ec", ttl="1h", **ROLES["below"])
        server.write("sys/mounts/unusual", type="pki")
    for case, csr in samples["CSRS"].items():
        assert not differences(servers, "pki/sign/devices", {"csr": csr}), case
    for case, ca in samples["CAS"].items():
        assert all(server.write("unusual/issuers/import/cert", pem_bundle=ca) for server in servers), case
