# SPDX-License-Identifier: Apache-2.0
"""The extensions of certificates that come from settings. Functions raise ApiError 400, and do no I/O."""

from __future__ import annotations

import ipaddress
import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

from cryptography import x509
from cryptography.x509.oid import AuthorityInformationAccessOID

from holdfast.engines.asymmetric import reading
from holdfast.framework.records import Record, texts
from holdfast.logical.response import ApiError

Extension = tuple[x509.ExtensionType, bool]  # The second value says whether it is critical.

_USAGES = (
    "digitalsignature",
    "contentcommitment",
    "keyencipherment",
    "dataencipherment",
    "keyagreement",
    "certsign",
    "crlsign",
    "encipheronly",
    "decipheronly",
)
_PKIX = "1.3.6.1.5.5.7.3."
_PURPOSES = {
    "any": "2.5.29.37.0",
    "serverauth": _PKIX + "1",
    "clientauth": _PKIX + "2",
    "codesigning": _PKIX + "3",
    "emailprotection": _PKIX + "4",
    "ipsecendsystem": _PKIX + "5",
    "ipsectunnel": _PKIX + "6",
    "ipsecuser": _PKIX + "7",
    "timestamping": _PKIX + "8",
    "ocspsigning": _PKIX + "9",
    "microsoftservergatedcrypto": "1.3.6.1.4.1.311.10.3.3",
    "netscapeservergatedcrypto": "2.16.840.1.113730.4.1",
}
FLAGS = {
    "server_flag": "serverauth",
    "client_flag": "clientauth",
    "code_signing_flag": "codesigning",
    "email_protection_flag": "emailprotection",
}
_CONSTRAINTS: dict[str, Callable[[str], x509.GeneralName]] = {
    "dns_domains": x509.DNSName,
    "ip_ranges": lambda text: x509.IPAddress(ipaddress.ip_network(text, strict=False)),
    "email_addresses": x509.RFC822Name,
    "uri_domains": x509.UniformResourceIdentifier,
}
_ACCESS_METHODS = {
    "ocsp_servers": AuthorityInformationAccessOID.OCSP,
    "issuing_certificates": AuthorityInformationAccessOID.CA_ISSUERS,
}
CONSTRAINT_FIELDS = tuple(f"{side}_{kind}" for side in ("permitted", "excluded") for kind in _CONSTRAINTS)


def unknown_usages(role: Record) -> list[str]:
    """Return a warning for each usage that has no effect. OpenBao accepts them too."""
    warnings = []
    for field, known in (("key_usage", _USAGES), ("ext_key_usage", _PURPOSES)):
        for name in role[field]:
            if name.lower() not in known:
                warnings.append(f"{field} has the unknown value {name[:100]}, which is ignored")
    return warnings


def key_usage(names: Iterable[str]) -> Iterator[Extension]:
    """Yield the key usage, unless it is empty."""
    wanted = {name.strip().lower() for name in names}
    if wanted.intersection(_USAGES):
        with reading("key_usage", "KeyAgreement together with EncipherOnly or DecipherOnly"):
            usage = x509.KeyUsage(*(name in wanted for name in _USAGES))
        yield usage, True


def of_role(role: Record) -> Iterator[Extension]:
    """Yield the extensions that all certificates of a role have."""
    yield from key_usage(role["key_usage"])
    wanted = {name.strip().lower() for name in role["ext_key_usage"]}
    wanted |= {purpose for flag, purpose in FLAGS.items() if role[flag]}
    dotted = [oid for name, oid in _PURPOSES.items() if name in wanted] + role["ext_key_usage_oids"]
    with reading("ext_key_usage_oids", "OIDs such as 1.3.6.1.5.5.7.3.1"):
        purposes = [x509.ObjectIdentifier(oid) for oid in dotted]
    if purposes:
        yield x509.ExtendedKeyUsage(purposes), False
    with reading("policy_identifiers", "OIDs, or a JSON list of objects with oid, cps and notice"):
        policies = [_policy(text) for text in role["policy_identifiers"]]
    if policies:
        yield x509.CertificatePolicies(policies), False
    if role["basic_constraints_valid_for_non_ca"]:
        yield x509.BasicConstraints(ca=False, path_length=None), True


def _policy(text: str) -> x509.PolicyInformation:
    """Parse a certificate policy, which is an OID or a JSON object."""
    policy = json.loads(text) if text[:1] == "{" else {"oid": text}
    if not all(isinstance(value, str) for value in policy.values()) or not policy.get("cps", "").isascii():
        raise ValueError
    qualifiers: list[str | x509.UserNotice] = []
    if policy.get("cps"):
        qualifiers.append(policy["cps"])
    if policy.get("notice"):
        policy["notice"].encode()  # This refuses half of a surrogate pair, which JSON can express.
        qualifiers.append(x509.UserNotice(None, policy["notice"]))
    return x509.PolicyInformation(x509.ObjectIdentifier(policy["oid"]), qualifiers or None)


def name_constraints(data: Mapping[str, Any]) -> Iterator[Extension]:
    """Yield the name constraints that a request for a CA has."""
    sides: dict[str, list[x509.GeneralName]] = {"permitted": [], "excluded": []}
    for field in CONSTRAINT_FIELDS:
        side, _, kind = field.partition("_")
        expected = "networks" if kind == "ip_ranges" else "names in ASCII"
        parse = _CONSTRAINTS[kind]
        with reading(field, expected):
            sides[side] += [parse(text) for text in texts(data, field) if text]
    if any(sides.values()):
        with reading("permitted_dns_domains or excluded_dns_domains", "names without a wildcard"):
            constraints = x509.NameConstraints(sides["permitted"] or None, sides["excluded"] or None)
        yield constraints, True


def locations(urls: Record, values: Mapping[str, str]) -> Iterator[Extension]:
    """Yield the addresses of the issuer, its CRL and its OCSP responder. `values` fill in enabled templates."""

    def address(url: str) -> x509.UniformResourceIdentifier:
        if urls["enable_templating"]:
            for name, value in values.items():
                template = "{{" + name + "}}"
                if template in url and not value:
                    raise ApiError(400, f"an address in config/urls needs {name}; set it in config/cluster")
                url = url.replace(template, value)
        with reading("config/urls", "addresses in ASCII"):
            return x509.UniformResourceIdentifier(url)

    descriptions = []
    for field, method in _ACCESS_METHODS.items():
        descriptions += [x509.AccessDescription(method, address(url)) for url in urls[field]]
    if descriptions:
        yield x509.AuthorityInformationAccess(descriptions), False
    if crls := urls["crl_distribution_points"]:
        points = [x509.DistributionPoint([address(url)], None, None, None) for url in crls]
        yield x509.CRLDistributionPoints(points), False
