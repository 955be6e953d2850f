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
CONSTRAINT_FIELDS = tuple(f"{side}_{kind}" for side in ("permitted", "excluded") for kind in _CONSTRAINTS)


def unknown_usages(role: Record) -> list[str]:
    """Return a warning for each usage that has no effect. OpenBao accepts them too."""
    return [
        f"{field} has the unknown value {name[:100]}, which is ignored"
        for field, known in (("key_usage", _USAGES), ("ext_key_usage", _PURPOSES))
        for name in role[field]
        if name.lower() not in known
    ]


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
    wanted = {name.strip().lower() for name in role["ext_key_usage"]} | {FLAGS[flag] for flag in FLAGS if role[flag]}
    dotted = [oid for name, oid in _PURPOSES.items() if name in wanted] + role["ext_key_usage_oids"]
    with reading("ext_key_usage_oids", "OIDs such as 1.3.6.1.5.5.7.3.1"):
        purposes = [x509.ObjectIdentifier(oid) for oid in dotted]
    if purposes:
        yield x509.ExtendedKeyUsage(purposes), False
    with reading("policy_identifiers", "OIDs, or a JSON list of objects with oid, cps and notice"):
        policies = [_policy(json.loads(one) if one[:1] == "{" else {"oid": one}) for one in role["policy_identifiers"]]
    if policies:
        yield x509.CertificatePolicies(policies), False
    if role["basic_constraints_valid_for_non_ca"]:
        yield x509.BasicConstraints(ca=False, path_length=None), True


def _policy(given: Mapping[str, str]) -> x509.PolicyInformation:
    if not all(isinstance(value, str) for value in given.values()) or not given.get("cps", "").isascii():
        raise ValueError
    qualifiers: list[str | x509.UserNotice] = [given["cps"]] if given.get("cps") else []
    if given.get("notice"):
        given["notice"].encode()  # This refuses half of a surrogate pair, which JSON can express.
        qualifiers.append(x509.UserNotice(None, given["notice"]))
    return x509.PolicyInformation(x509.ObjectIdentifier(given["oid"]), qualifiers or None)


def name_constraints(data: Mapping[str, Any]) -> Iterator[Extension]:
    """Yield the name constraints that a request for a CA has."""
    sides: dict[str, list[x509.GeneralName]] = {"permitted": [], "excluded": []}
    for field in CONSTRAINT_FIELDS:
        side, _, kind = field.partition("_")
        with reading(field, "networks" if kind == "ip_ranges" else "names in ASCII"):
            sides[side] += map(_CONSTRAINTS[kind], filter(None, texts(data, field)))
    if any(sides.values()):
        with reading("permitted_dns_domains or excluded_dns_domains", "names without a wildcard"):
            constraints = x509.NameConstraints(sides["permitted"] or None, sides["excluded"] or None)
        yield constraints, True


def locations(urls: Record, values: Mapping[str, str]) -> Iterator[Extension]:
    """Yield the addresses of the issuer and of its CRL. `values` fill in the templates, if those are enabled."""

    def address(url: str) -> x509.UniformResourceIdentifier:
        for name, value in values.items() if urls["enable_templating"] else ():
            if f"{{{{{name}}}}}" in url and not value:
                raise ApiError(400, f"an address in config/urls needs {name}; set it in config/cluster")
            url = url.replace(f"{{{{{name}}}}}", value)
        with reading("config/urls", "addresses in ASCII"):
            return x509.UniformResourceIdentifier(url)

    if issuers := urls["issuing_certificates"]:
        method = AuthorityInformationAccessOID.CA_ISSUERS
        yield x509.AuthorityInformationAccess([x509.AccessDescription(method, address(url)) for url in issuers]), False
    if crls := urls["crl_distribution_points"]:
        points = [x509.DistributionPoint([address(url)], None, None, None) for url in crls]
        yield x509.CRLDistributionPoints(points), False
