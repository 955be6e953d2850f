# SPDX-License-Identifier: Apache-2.0
"""The parsing of CSRs and certificates, also of those that are not in strict DER (docs/decisions/0064).

The library then reads a strict copy. Signatures are always verified over the original bytes. This module does no I/O.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any, NamedTuple, cast

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat import asn1
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.oid import ExtensionOID, SignatureAlgorithmOID

from holdfast.engines.asymmetric import MALFORMED, PublicKey, checked_public, reading
from holdfast.engines.pki import encoding, strict_der
from holdfast.engines.pki.strict_der import FIRST_FIELD, FOURTH_FIELD, MAX_ELEMENTS, SET, join, split
from holdfast.logical.response import ApiError

_EXTENSION_REQUEST = x509.ObjectIdentifier("1.2.840.113549.1.9.14")
_MICROSOFT_EXTENSION_REQUEST = x509.ObjectIdentifier("1.3.6.1.4.1.311.2.1.14")
_ESSENTIAL = {
    ExtensionOID.BASIC_CONSTRAINTS: "basic constraints",
    ExtensionOID.KEY_USAGE: "key usage",
    ExtensionOID.SUBJECT_KEY_IDENTIFIER: "subject key identifier",
}
_MAX_NAME_VALUES = 1000  # More than all the subject fields of a generated CA hold together.
_NAME = f"at most {MAX_ELEMENTS} values, each in the character set of its type"
_EXTENSIONS = f"at most {MAX_ELEMENTS} extensions, each with an OID and a value"
# The library parses an extension only inside a CSR or a certificate. These fill the other fields.
_ANY_ALGORITHM = join([asn1.encode_der(SignatureAlgorithmOID.ED25519)])
_NO_BITS = encoding.element(encoding.BIT_STRING, b"\0")


@dataclass(frozen=True, slots=True)
class Csr:
    """A certificate signing request with a valid signature. An unreadable extension is an unrecognized one."""

    key: PublicKey
    subject: x509.Name
    extensions: list[x509.Extension[x509.ExtensionType]]

    @classmethod
    def parse(cls, text: str) -> Csr:
        """Parse the field `csr`. Raises ApiError 400."""
        with reading("csr", "a certificate signing request in PEM, and not only a private key"):
            der = encoding.first_public_block(text, "csr", encoding.MAX_IMPORT_BYTES)
        try:
            request = x509.load_der_x509_csr(der)
            subject = request.subject
            extensions = list(request.extensions)
        except MALFORMED:
            request, subject, extensions = _loose_request(der)
        with reading("csr", "an RSA, ECDSA or Ed25519 public key"):
            key = checked_public(request.public_key(), "csr")
        with reading("csr", "a signature with SHA-1, SHA-2 or Ed25519"):
            # The signature only proves that the sender has the key, so the collisions of SHA-1 do not matter.
            if not _verifies(key, request, encoding.children(der)[0], weak=(hashes.MD5,)):
                raise ApiError(400, "invalid csr: its signature is wrong; create it again with its private key")
        return cls(key, checked_name(subject, "csr"), extensions)

    @property
    def alternatives(self) -> list[x509.GeneralName]:
        """Return the subject alternative names. Raises ApiError 400 if they cannot be read."""
        for extension in self.extensions:
            if isinstance(extension.value, x509.SubjectAlternativeName):
                return list(extension.value)
            if extension.oid == ExtensionOID.SUBJECT_ALTERNATIVE_NAME:
                raise ApiError(
                    400, "invalid csr: its subject alternative names are malformed; use a role without use_csr_sans"
                )
        return []

    def alternative(self, kind: type[x509.GeneralName]) -> list[Any]:
        """Return the subject alternative names of one type."""
        return [name for name in self.alternatives if type(name) is kind]

    def copyable_extensions(self) -> Iterator[x509.Extension[x509.ExtensionType]]:
        """Yield the extensions, except the one that could make it a CA. Raises ApiError 400 for an unusable one."""
        for extension in self.extensions:
            is_empty = extension.oid == ExtensionOID.SUBJECT_ALTERNATIVE_NAME and not self.alternatives
            if extension.oid == ExtensionOID.BASIC_CONSTRAINTS or is_empty:
                continue
            if extension.oid in _ESSENTIAL and isinstance(extension.value, x509.UnrecognizedExtension):
                raise ApiError(
                    400,
                    f"invalid csr: its {_ESSENTIAL[extension.oid]} is malformed, and clients would reject a copy; "
                    "use sign/ROLE, or sign-intermediate without use_csr_values",
                )
            yield extension


def checked_name(name: x509.Name, field: str) -> x509.Name:
    """Return a subject or an issuer's name. Raises ApiError 400 if it has too many values."""
    if len(name) > _MAX_NAME_VALUES:
        raise ApiError(400, f"invalid {field}: a subject has more than {_MAX_NAME_VALUES} values")
    return name


def _loose_request(der: bytes) -> tuple[x509.CertificateSigningRequest, x509.Name, list[x509.Extension[Any]]]:
    """Return a strict CSR that has only the key and the signature, and also the subject and the extensions."""
    with reading("csr", "a request of PKCS #10 in DER inside the PEM block, and not a certificate or a key"):
        body, algorithm, signature = split(der)
        version, subject, key, *attributes = split(body, most=4)
        asn1.decode_der(int, version)
    with reading("csr", "a well-formed public key and signature"):
        request = _request(key=key, signature=strict_der.algorithm(algorithm) + signature)
    with reading("csr", f"a subject with {_NAME}"):
        name = _request(subject=strict_der.name(subject)).subject
    with reading("csr", _EXTENSIONS):
        requested = _requested_extensions(attributes[0]) if attributes else []
        return request, name, [extension.parsed for extension in _extensions(requested, "csr")]


def _request(
    subject: bytes = join([]),
    key: bytes = join([_ANY_ALGORITHM, _NO_BITS]),
    attributes: Iterable[bytes] = (),
    signature: bytes = _ANY_ALGORITHM + _NO_BITS,
) -> x509.CertificateSigningRequest:
    """Let the library load a CSR that consists of these parts."""
    body = join([asn1.encode_der(0), subject, key, join(attributes, FIRST_FIELD)])
    return x509.load_der_x509_csr(join([body, signature]))


def _requested_extensions(attributes: bytes) -> list[bytes]:
    """Return the extensions in a CSR's attributes. The other attributes, such as a password, are not read."""
    for kind in (_EXTENSION_REQUEST, _MICROSOFT_EXTENSION_REQUEST):
        extensions: list[bytes] = []
        for attribute in split(attributes, FIRST_FIELD):
            if encoding.content(attribute).startswith(asn1.encode_der(kind)):
                _kind, values = split(attribute)
                for value in split(values, SET, most=1):
                    extensions += split(value, most=MAX_ELEMENTS - len(extensions))
        if extensions:
            return extensions
    return []


class _Extension(NamedTuple):
    """An extension, and its strict DER. That is empty if the library cannot read the value."""

    parsed: x509.Extension[Any]
    der: bytes


def _extensions(elements: Iterable[bytes], field: str) -> list[_Extension]:
    extensions = {}
    for extension in map(_extension, elements):
        kind = extension.parsed.oid
        if kind in extensions:
            raise ApiError(400, f"invalid {field}: it has the extension {kind.dotted_string} twice")
        extensions[kind] = extension
    return list(extensions.values())


def _extension(der: bytes) -> _Extension:
    identifier, *flags, wrapped = split(der, most=3)
    kind = strict_der.oid(identifier)
    is_critical = any(asn1.decode_der(bool, flag) for flag in flags)
    value = asn1.decode_der(bytes, wrapped)

    def with_value(candidate: bytes) -> _Extension:
        strict = join([identifier, asn1.encode_der(True) if is_critical else b"", asn1.encode_der(candidate)])
        attribute = join([asn1.encode_der(_EXTENSION_REQUEST), join([join([strict])], SET)])
        return _Extension(_request(attributes=[attribute]).extensions[0], strict)

    with contextlib.suppress(*MALFORMED):
        return with_value(value)
    with contextlib.suppress(*MALFORMED):
        return with_value(strict_der.extension_value(kind, value))
    return _Extension(x509.Extension(kind, is_critical, x509.UnrecognizedExtension(kind, value)), b"")


class _OriginalName(x509.Name):
    """A name that keeps its encoding, because clients compare names byte by byte."""

    def __init__(self, name: x509.Name, der: bytes) -> None:
        super().__init__(name.rdns)
        self._der = der

    def public_bytes(self, backend: Any = None) -> bytes:
        return self._der


class _LooseCertificate:
    """A stand-in for the library's certificate. It has the values of a strict copy, and the bytes of the original."""

    def __init__(self, der: bytes, strict: x509.Certificate) -> None:
        self._der = der
        self._strict = strict
        self.tbs_certificate_bytes = encoding.children(der)[0]
        issuer, subject = _names(self.tbs_certificate_bytes)
        self.issuer = _OriginalName(strict.issuer, issuer)
        self.subject = _OriginalName(strict.subject, subject)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._strict, name)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, x509.Certificate | _LooseCertificate) and other.public_bytes(Encoding.DER) == self._der

    def __hash__(self) -> int:
        return hash(self._der)

    def public_bytes(self, form: Encoding) -> bytes:
        return self._der if form == Encoding.DER else encoding.pem("CERTIFICATE", self._der).encode() + b"\n"


def is_loose(certificate: object) -> bool:
    """Return whether a certificate is a stand-in. The library's builders cannot use it."""
    return isinstance(certificate, _LooseCertificate)


def load_leaf(der: bytes) -> x509.Certificate:
    """Parse a certificate whose names and extensions are not needed. Raises ApiError 400."""
    with contextlib.suppress(*MALFORMED):
        return x509.load_der_x509_certificate(der)
    return load(der)


def load_pem(pem: str) -> x509.Certificate:
    """Parse a stored certificate."""
    return load(encoding.first_public_block(pem, "certificate"))


def load(der: bytes, field: str = "certificate") -> x509.Certificate:
    """Parse a certificate with its names and extensions. Raises ApiError 400."""
    with contextlib.suppress(*MALFORMED):
        certificate = x509.load_der_x509_certificate(der)
        list(certificate.extensions)
        names = [name.public_bytes() for name in (certificate.issuer, certificate.subject)]
        if tuple(names) == _names(certificate.tbs_certificate_bytes):
            return certificate
    with reading(field, "a well-formed X.509 certificate in DER inside the PEM block"):
        return cast("x509.Certificate", _LooseCertificate(der, _strict_copy(der, field)))


def _strict_copy(der: bytes, field: str) -> x509.Certificate:
    body, algorithm, signature = split(der)
    parts = split(body)
    version = [parts.pop(0)] if parts[0][0] == FIRST_FIELD else []
    serial, _algorithm, issuer, validity, subject, key, *optional = parts
    algorithm = strict_der.algorithm(algorithm)
    with reading(field, f"a subject and an issuer with {_NAME}"):
        issuer = _request(subject=strict_der.name(issuer)).subject.public_bytes()
        subject = _request(subject=strict_der.name(subject)).subject.public_bytes()
    with reading(field, "two valid times for the certificate's lifetime"):
        validity = join(map(strict_der.time, split(validity)))
    parts = [*version, serial, algorithm, issuer, validity, subject, key]
    if optional and optional[-1][0] == FOURTH_FIELD:
        with reading(field, _EXTENSIONS):
            extensions = _extensions(split(encoding.content(optional[-1])), field)
        parts.append(join([join(extension.der for extension in extensions)], FOURTH_FIELD))
        is_ca = any(getattr(extension.parsed.value, "ca", False) for extension in extensions)
        for parsed, strict in extensions:
            if not strict and parsed.oid in _ESSENTIAL and (is_ca or parsed.oid == ExtensionOID.BASIC_CONSTRAINTS):
                raise ApiError(400, f"invalid {field}: the extension for its {_ESSENTIAL[parsed.oid]} is malformed")
    return x509.load_der_x509_certificate(join([join(parts), algorithm, signature]))


def _names(body: bytes) -> tuple[bytes, bytes]:
    """Return the issuer and the subject in the signed part of a certificate."""
    parts = [part for part in encoding.children(body) if part[0] != FIRST_FIELD]
    return parts[2], parts[4]


def is_issued_by(certificate: x509.Certificate, ca: x509.Certificate) -> bool:
    """Return whether a certificate has a CA's name and signature."""
    try:
        if not is_loose(certificate) and not is_loose(ca):
            certificate.verify_directly_issued_by(ca)
            return True
        body = certificate.tbs_certificate_bytes
        if _names(body)[0] != ca.subject.public_bytes():
            return False
        return _verifies(checked_public(ca.public_key(), "CA"), certificate, body, weak=(hashes.MD5, hashes.SHA1))
    except (ApiError, *MALFORMED):
        return False


def _verifies(
    key: PublicKey, signed: x509.Certificate | x509.CertificateSigningRequest, body: bytes, weak: tuple[type, ...]
) -> bool:
    """Return whether the signature in `signed` is that of `body`. Raises ValueError for a `weak` hash."""
    digest: Any = signed.signature_hash_algorithm
    if isinstance(digest, weak):
        raise ValueError("a weak hash")
    try:
        if isinstance(key, rsa.RSAPublicKey):
            is_pss = signed.signature_algorithm_oid == SignatureAlgorithmOID.RSASSA_PSS
            scheme: Any = signed.signature_algorithm_parameters if is_pss else padding.PKCS1v15()
            key.verify(signed.signature, body, scheme, digest)
        elif isinstance(key, ec.EllipticCurvePublicKey):
            key.verify(signed.signature, body, ec.ECDSA(digest))
        else:
            key.verify(signed.signature, body)
    except InvalidSignature:
        return False
    return True
