# SPDX-License-Identifier: Apache-2.0
"""The parts of an X.509 certificate that a login looks at. This module does no I/O."""

from __future__ import annotations

from typing import Any, TypeVar

from cryptography import x509
from cryptography.hazmat import asn1
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from holdfast.engines.asymmetric import MALFORMED
from holdfast.engines.pki import encoding, parsing, strict_der
from holdfast.logical.response import ApiError

E = TypeVar("E", bound=x509.ExtensionType)

PARSE_ERRORS = (ApiError, *MALFORMED)
_LABELS = ("CERTIFICATE", "TRUSTED CERTIFICATE")
_CLIENT_USAGES = frozenset({ExtendedKeyUsageOID.CLIENT_AUTH, ExtendedKeyUsageOID.ANY_EXTENDED_KEY_USAGE})
_STRING_ENCODINGS = {
    b"\x0c": "utf-8",  # UTF8String
    b"\x12": "ascii",  # NumericString
    b"\x13": "ascii",  # PrintableString
    b"\x14": "latin-1",  # T61String
    b"\x16": "ascii",  # IA5String
    b"\x1b": "latin-1",  # GeneralString
    b"\x1e": "utf-16-be",  # BMPString
}


class Certificate:
    """A certificate whose names and extensions are readable. The constructor raises one of PARSE_ERRORS otherwise."""

    def __init__(self, der: bytes) -> None:
        parsed = parsing.load(der)
        if parsing.is_loose(parsed) and len(parsed.extensions) != _extension_count(parsed):
            raise ValueError("an unreadable extension might restrict the certificate")
        self.parsed = parsed
        self.subject = parsed.subject
        self.issuer = parsed.issuer
        self.extensions = parsed.extensions
        self.serial = str(parsed.serial_number)

    def extension(self, kind: type[E]) -> E | None:
        """Return the value of an extension, or None if the certificate does not have it."""
        return next((item.value for item in self.extensions if isinstance(item.value, kind)), None)

    def extension_strings(self) -> dict[str, str]:
        """Return the string in each extension, by OID. It is empty if the extension holds something else."""
        return {item.oid.dotted_string: _string_in(item.value) for item in self.extensions}

    def subject_values(self, oid: x509.ObjectIdentifier) -> list[str]:
        """Return the values of one attribute of the subject."""
        return [str(attribute.value) for attribute in self.subject.get_attributes_for_oid(oid)]

    def alternative_names(self, kind: type[x509.GeneralName]) -> list[Any]:
        """Return the values of the subject alternative names of one type."""
        return [name.value for name in self.extension(x509.SubjectAlternativeName) or () if isinstance(name, kind)]

    def key_ids(self) -> dict[str, bytes]:
        """Return the identifiers of its own key and of its issuer's, under their names in a token's metadata."""
        subject = self.extension(x509.SubjectKeyIdentifier)
        authority = self.extension(x509.AuthorityKeyIdentifier)
        return {
            "subject_key_id": subject.digest if subject else b"",
            "authority_key_id": (authority.key_identifier or b"") if authority else b"",
        }

    @property
    def common_name(self) -> str:
        """Return the common name, or "". As in OpenBao, the last of several counts."""
        names = self.subject_values(NameOID.COMMON_NAME)
        return names[-1] if names else ""

    @property
    def is_ca(self) -> bool:
        """Return whether the certificate belongs to a CA."""
        constraints = self.extension(x509.BasicConstraints)
        return constraints is not None and constraints.ca

    @property
    def is_for_clients(self) -> bool:
        """Return whether the extended key usages, if there are any, include client authentication."""
        usages = self.extension(x509.ExtendedKeyUsage)
        return usages is None or not _CLIENT_USAGES.isdisjoint(usages)


def from_pem(text: str) -> list[Certificate]:
    """Return the certificates in `text`. Raises one of PARSE_ERRORS if there is none, or one is unreadable."""
    blocks = encoding.pem_blocks(text, "certificate")
    certificates = [der for label, der in blocks if label in _LABELS]
    for der in certificates or [der for _, der in blocks]:
        encoding.refuse_pkcs7(der, "certificate")
    if not certificates:
        raise ApiError(400, "invalid certificate: none of its PEM blocks is a CERTIFICATE")
    return [Certificate(der) for der in certificates]


def _extension_count(certificate: x509.Certificate) -> int:
    """Return the number of extensions in the signed bytes, including those that the parser has left out."""
    last_field = encoding.children(certificate.tbs_certificate_bytes)[-1]
    return len(encoding.children(encoding.content(last_field))) if last_field[0] == strict_der.FOURTH_FIELD else 0


def _string_in(extension: x509.ExtensionType) -> str:
    if not isinstance(extension, x509.UnrecognizedExtension):
        return ""
    try:
        element = asn1.decode_der(asn1.TLV, extension.value)
        return bytes(element.data).decode(_STRING_ENCODINGS[bytes(element.tag_bytes)])
    except (ValueError, KeyError):
        return ""
