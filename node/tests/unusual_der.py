# SPDX-License-Identifier: Apache-2.0
"""CSRs, CAs and CRLs with correct signatures and unusual encodings. Live tests send the first two to OpenBao too."""

from __future__ import annotations

from cryptography import x509
from cryptography.hazmat import asn1
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

from holdfast.engines.pki.encoding import element, pem

KEY = ec.generate_private_key(ec.SECP256R1())
KEY_PEM = KEY.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
PUBLIC = KEY.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
UTF8, PRINTABLE, TELETEX, BMP, DNS = 0x0C, 0x13, 0x14, 0x1E, 0x82
FALSE = asn1.encode_der(False)
TIME = element(0x17, b"250101000000Z")
SHA256 = "1.2.840.10045.4.3.2", hashes.SHA256()


def sequence(*parts: bytes, tag: int = 0x30) -> bytes:
    return element(tag, b"".join(parts))


def oid(text: str) -> bytes:
    return asn1.encode_der(x509.ObjectIdentifier(text))


def value(number: int, text: bytes, tag: int = UTF8) -> bytes:
    return sequence(oid(f"2.5.4.{number}"), element(tag, text))


def name(*values: bytes, common: bytes = value(3, b"www.example.com")) -> bytes:
    return sequence(*(sequence(part, tag=0x31) for part in (*values, common)))


def extension(number: int, content: str | bytes, critical: bytes = b"") -> bytes:
    der = bytes.fromhex(content) if isinstance(content, str) else content
    return sequence(oid(f"2.5.29.{number}"), critical, asn1.encode_der(der))


def alternatives(*names: bytes, critical: bytes = b"") -> bytes:
    return extension(17, sequence(element(DNS, b"alt.example.com"), *names), critical)


def attribute(number: int, content: bytes) -> bytes:
    return sequence(oid(f"1.2.840.113549.1.9.{number}"), sequence(content, tag=0x31))


def _signed(label: str, body: bytes, algorithm: tuple = SHA256) -> str:
    signature = element(0x03, b"\0" + KEY.sign(body, ec.ECDSA(algorithm[1])))
    return pem(label, sequence(body, sequence(oid(algorithm[0])), signature))


def csr(*extensions: bytes, subject: bytes = name(), version=0, attributes=(), algorithm=SHA256) -> str:
    requested = sequence(attribute(14, sequence(*extensions)), *attributes, tag=0xA0)
    return _signed("CERTIFICATE REQUEST", sequence(asn1.encode_der(version), subject, PUBLIC, requested), algorithm)


def ca(
    *extensions: bytes,
    subject: bytes = name(),
    start=b"200101000000Z",
    constraints: bytes = extension(19, "30030101ff"),
) -> str:
    """Return a self-signed CA for KEY."""
    validity = sequence(element(0x17, start), element(0x17, b"490101000000Z"))
    head = sequence(asn1.encode_der(2), tag=0xA0), asn1.encode_der(7), sequence(oid(SHA256[0]))
    tail = sequence(sequence(constraints, extension(14, "0403010203"), *extensions), tag=0xA3)
    return _signed("CERTIFICATE", sequence(*head, subject, validity, subject, PUBLIC, tail))


def revoked(serial: int, extensions: bytes = b"") -> bytes:
    return sequence(asn1.encode_der(serial), TIME, extensions)


def crl(*entries: bytes, version: bytes = asn1.encode_der(1), times: bytes = TIME + TIME, tail: bytes = b"") -> str:
    return _signed("X509 CRL", sequence(version, sequence(oid(SHA256[0])), name(), times, sequence(*entries), tail))


SUBJECTS = {
    "& in a PrintableString": name(value(10, b"AT&T", PRINTABLE)),
    "Latin-1 in a TeletexString": name(value(7, "München".encode("latin-1"), TELETEX)),
    "an unsorted set": name(value(11, b"b") + value(10, b"a")),
}
EXTENSIONS = {
    "critical FALSE": extension(37, sequence(oid("1.3.6.1.5.5.7.3.1")), FALSE),
    "encipherOnly without keyAgreement": extension(15, "03020087"),
    "an empty extended key usage": extension(37, "3000"),
}
# Each asks for www.example.com and alt.example.com.
CSRS = {
    **{case: csr(alternatives(), subject=subject) for case, subject in SUBJECTS.items()},
    **{case: csr(alternatives(), odd) for case, odd in EXTENSIONS.items()},
    "critical FALSE for the names": csr(alternatives(critical=FALSE)),
    "CA:FALSE written out": csr(alternatives(), extension(19, "3003010100")),
    "CA:FALSE with a path length": csr(alternatives(), extension(19, "3003020100")),
    "version 3": csr(alternatives(), version=2),
    "a BMPString": csr(alternatives(), version=1, subject=name(value(10, "Ö".encode("utf-16-be"), BMP))),
    "unsorted attributes": csr(alternatives(), attributes=[attribute(7, element(PRINTABLE, b"a"))]),
    "an EDI name": csr(alternatives(bytes.fromhex("a505a1030c0161"))),
    "SHA-1": csr(alternatives(), algorithm=("1.2.840.10045.4.1", hashes.SHA1())),
}
CAS = {
    **{case: ca(subject=subject) for case, subject in SUBJECTS.items()},
    **{case: ca(odd) for case, odd in EXTENSIONS.items()},
    "a time without seconds": ca(start=b"2001010000Z"),
}
# Each names the serial number 5.
CRLS = {
    "no version": crl(revoked(5), version=b""),
    "version 1 written out": crl(revoked(5), version=asn1.encode_der(0)),
    "no next update": crl(revoked(5), times=TIME),
    "a time without seconds": crl(revoked(5), times=TIME + element(0x17, b"2501020000Z")),
    "critical FALSE": crl(revoked(5), tail=sequence(sequence(extension(20, "020101", FALSE)), tag=0xA0)),
    "critical FALSE in an entry": crl(revoked(5, sequence(extension(21, "0a0101", FALSE)))),
}
