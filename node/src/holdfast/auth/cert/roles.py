# SPDX-License-Identifier: Apache-2.0
"""The roles of the cert auth method, and the choice of one for a client. This module does no I/O."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence, Set
from typing import Any

from cryptography import x509
from cryptography.x509.oid import NameOID

from holdfast.auth.cert.certificate import PARSE_ERRORS, Certificate, from_pem
from holdfast.auth.cert.chains import ClientChain
from holdfast.auth.settings import TokenSettings
from holdfast.auth.types import invalid_credentials
from holdfast.framework.records import Record, given, texts
from holdfast.framework.schema import Field, Schema, flag, text
from holdfast.logical import globs
from holdfast.logical.path_spec import MAX_PEM_CHARS, Parameter
from holdfast.logical.response import ApiError

PREFIX = "cert/"
_NO_OCSP = "logins ask no OCSP responder; leave it out, and write the CA's CRL or its URL to crls/NAME"
_REQUIRED_EXTENSION = re.compile(r"[0-9]+(\.[0-9]+)+:")
_NO_MATCH = "no chain matching all constraints could be found for this login certificate"


def _read_list(data: Mapping[str, Any], name: str) -> list[str]:
    """Return a list with its empty items. Without them, a restriction that nobody meets would allow everyone."""
    return texts(data, name) or ([""] if data[name] else [])


def _list(name: str, key: str, about: str) -> Field:
    return Field(Parameter(name, "[]string", about), key=key, parse=_read_list, show=lambda value: value)


SETTINGS = TokenSettings(policies="Policies", ttl="TTL", max_ttl="MaxTTL", period="Period", bound_cidrs="BoundCIDRs")
SCHEMA = Schema(
    Field(
        Parameter("certificate", help="The trusted CAs, or one client's certificate, in PEM.", longest=MAX_PEM_CHARS),
        key="Certificate",
    ),
    text("display_name", "The display name of the tokens; by default the role's name.", key="DisplayName"),
    _list("allowed_names", "AllowedNames", "Patterns for the common name, a DNS name or an email address."),
    _list("allowed_common_names", "AllowedCommonNames", "Patterns with *; one must match the common name."),
    _list("allowed_dns_sans", "AllowedDNSSANs", "Patterns; one must match a DNS name."),
    _list("allowed_email_sans", "AllowedEmailSANs", "Patterns; one must match an email address."),
    _list("allowed_uri_sans", "AllowedURISANs", "Patterns; one must match a URI."),
    _list("allowed_organizational_units", "AllowedOrganizationalUnits", "Patterns; one must match an OU."),
    _list("required_extensions", "RequiredExtensions", "Items of the form OID:PATTERN, which must all match."),
    _list("allowed_metadata_extensions", "AllowedMetadataExtensions", "OIDs of extensions to copy into the metadata."),
    flag("ocsp_enabled", "Not supported.", key="OcspEnabled", unsupported=_NO_OCSP),
    text("ocsp_ca_certificates", "Not supported.", key="OcspCaCertificates", unsupported=_NO_OCSP),
    Field(
        Parameter("ocsp_servers_override", "[]string", "Not supported."),
        key="OcspServersOverride",
        unsupported=_NO_OCSP,
    ),
    flag("ocsp_fail_open", "Not supported.", key="OcspFailOpen", unsupported=_NO_OCSP),
    flag("ocsp_query_all_servers", "Not supported.", key="OcspQueryAllServers", unsupported=_NO_OCSP),
)
PARAMETERS = (
    *SCHEMA.parameters,
    *SETTINGS.parameters,
    Parameter("lease", "duration", "A legacy alias of token_ttl.", same_as="token_ttl"),
)


def new(name: str) -> Record:
    """Return a role without settings."""
    return SETTINGS.new() | SCHEMA.new() | {"Name": name}


def apply(role: Record, data: Mapping[str, Any]) -> None:
    """Update `role` in place with the fields of a request. Raises ApiError 400."""
    if not any(given(data, name, "duration") for name in ("token_ttl", "ttl")):
        data = {**data, "ttl": data.get("lease")}
    SETTINGS.apply(role, data)
    SCHEMA.apply(role, data)
    role["DisplayName"] = role["DisplayName"] or role["Name"]


def problem(role: Record) -> str:
    """Return why a role cannot be enforced, or ""."""
    if not all(map(_REQUIRED_EXTENSION.match, role["RequiredExtensions"] or ())):
        return "each item of required_extensions must have the form OID:PATTERN, such as 1.2.3.4:web-*"
    try:
        first = from_pem(role["Certificate"])[0]
    except ApiError as error:
        return f"failed to parse certificate: {error}"
    except PARSE_ERRORS:
        return "failed to parse certificate: one of its extensions is malformed; have it issued again"
    if not first.is_ca and not first.is_for_clients:
        return "the certificate is no CA's, and its extended key usage does not include client authentication"
    return SCHEMA.problem(role)


def select(
    roles: Iterable[Record], presented: Sequence[bytes], revoked: Sequence[Set[str]]
) -> tuple[Record, Certificate]:
    """Return the first role that accepts a client, and the client's certificate. Raises ApiError 400 if none does.

    Roles for that one certificate come before roles for a CA. `revoked` has the serial numbers in each CRL.
    """
    client = ClientChain(presented)
    accepting = []
    error = "invalid certificate or no client certificate supplied"
    is_revoked = False
    for role in roles:
        for chain in client.chains_to(role["Certificate"]):
            error = _NO_MATCH
            if any(certificate.serial in serials for certificate in chain for serials in revoked):
                is_revoked = True
            elif _allows(role, client.leaf):
                accepting.append(role)
    if not accepting:
        raise invalid_credentials(f"{error}: a CRL names it or one of its CAs" if is_revoked else error)
    return min(accepting, key=lambda role: from_pem(role["Certificate"])[0].is_ca), client.leaf


def _allows(role: Record, leaf: Certificate) -> bool:
    """Return whether a certificate has the names and extensions that a role demands."""
    hosts = leaf.alternative_names(x509.DNSName)
    emails = leaf.alternative_names(x509.RFC822Name)
    restricted = {
        "AllowedNames": [leaf.common_name, *hosts, *emails],
        "AllowedCommonNames": [leaf.common_name],
        "AllowedDNSSANs": hosts,
        "AllowedEmailSANs": emails,
        "AllowedURISANs": leaf.alternative_names(x509.UniformResourceIdentifier),
        "AllowedOrganizationalUnits": leaf.subject_values(NameOID.ORGANIZATIONAL_UNIT_NAME),
    }
    for key, names in restricted.items():
        patterns = [pattern.split("*") for pattern in role[key] or ()]
        if patterns and not any(globs.matches(name, pattern) for pattern in patterns for name in names):
            return False
    extensions = leaf.extension_strings()
    for required in role["RequiredExtensions"] or ():
        oid, _, pattern = required.partition(":")
        if oid not in extensions or not globs.matches(extensions[oid], pattern.split("*")):
            return False
    return True


def metadata(role: Record, leaf: Certificate) -> dict[str, str]:
    """Return the metadata of the token for a login. OIDs get dashes, because dots would break identity templates."""
    wanted_oids = role["AllowedMetadataExtensions"] or ()
    return {
        "cert_name": role["Name"],
        "common_name": leaf.common_name,
        "serial_number": leaf.serial,
        **{name: key_id.hex(":") for name, key_id in leaf.key_ids().items()},
        **{oid.replace(".", "-"): value for oid, value in leaf.extension_strings().items() if oid in wanted_oids},
    }
