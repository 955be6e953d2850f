# SPDX-License-Identifier: Apache-2.0
"""Strict DER for the parts that devices and old CAs encode loosely (docs/decisions/0064). This module does no I/O.

Each function keeps the one clear meaning of its input, or raises ValueError.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from datetime import datetime

from cryptography import x509
from cryptography.hazmat import asn1
from cryptography.x509.oid import ExtensionOID, SignatureAlgorithmOID

from holdfast.engines.pki.encoding import BIT_STRING, INTEGER, SEQUENCE, UTC_TIME, UTF8, content, der_time, element

SET = 0x31
FIRST_FIELD = 0xA0  # the version of a certificate, and the attributes of a CSR
FOURTH_FIELD = 0xA3  # the extensions of a certificate, and the trailer of RSA-PSS
PRINTABLE = re.compile(r"[A-Za-z0-9 '()+,./:=?-]*")
MAX_ELEMENTS = 100  # With more of them, the work would block the event loop.
_MAX_ALTERNATIVES = 2000
_PRINTABLE_STRING = 0x13
_TELETEX_STRING = 0x14
_DIRECTORY_NAME = 0xA4
_X400_AND_EDI_NAMES = (0xA3, 0xA5)
_KEY_AGREEMENT = 0x08
_ENCIPHER_ONLY = 0x01


@asn1.sequence
class _Elements:
    """A list of any elements. The library decodes a list only as a field."""

    items: list[asn1.TLV]


def split(der: bytes, tag: int = SEQUENCE, most: int = MAX_ELEMENTS) -> list[bytes]:
    """Return the elements inside an untrusted element, which must have this tag."""
    outer = asn1.decode_der(asn1.TLV, der)
    items = asn1.decode_der(_Elements, join([element(SEQUENCE, bytes(outer.data))])).items
    if der[0] != tag or len(items) > most:
        raise ValueError("another tag, or too many elements")
    return [asn1.encode_der(item) for item in items]


def join(elements: Iterable[bytes], tag: int = SEQUENCE) -> bytes:
    """Return one element with these inside."""
    return element(tag, b"".join(elements))


def oid(der: bytes) -> x509.ObjectIdentifier:
    """Decode an object identifier."""
    return asn1.decode_der(x509.ObjectIdentifier, der)


def name(der: bytes) -> bytes:
    """Return a subject with sorted sets, and with UTF-8 for each string that does not fit its type."""
    parts = []
    remaining = MAX_ELEMENTS
    for part in split(der):
        attributes = split(part, SET, remaining)
        remaining -= len(attributes)
        if attributes:
            parts.append(join(sorted(set(map(_attribute, attributes))), SET))
    return join(parts)


def _attribute(der: bytes) -> bytes:
    kind, value = split(der)
    raw = content(value)
    if value[0] == _PRINTABLE_STRING and not PRINTABLE.fullmatch(raw.decode("ascii")):
        value = element(UTF8, raw)
    elif value[0] == _TELETEX_STRING:
        try:
            raw.decode()  # The library reads this type as UTF-8.
        except UnicodeDecodeError:
            value = element(UTF8, raw.decode("latin-1").encode())
    return join([kind, value])


def algorithm(der: bytes) -> bytes:
    """Return a signature algorithm without the default trailer of RSA-PSS."""
    kind, *parameters = split(der)
    if oid(kind) != SignatureAlgorithmOID.RSASSA_PSS:
        return der
    default_trailer = element(FOURTH_FIELD, asn1.encode_der(1))
    return join([kind, join(field for field in split(parameters[0]) if field != default_trailer)])


def time(der: bytes) -> bytes:
    """Return a time in UTC, with its seconds."""
    return der_time(unix_time(der))


def unix_time(der: bytes) -> float:
    """Decode a time, which may lack its seconds or have a time zone."""
    text = content(der).decode("ascii")
    if der[0] == UTC_TIME:
        text = ("19" if text >= "50" else "20") + text
    match = re.fullmatch(r"(\d{12})(\d\d)?(Z|[+-]\d{4})", text)
    if not match:
        raise ValueError("no time")
    return datetime.strptime(match[1] + (match[2] or "00") + match[3], "%Y%m%d%H%M%S%z").timestamp()


def extension_value(kind: x509.ObjectIdentifier, value: bytes) -> bytes:
    """Return the value of an extension without the parts that have no effect."""
    if kind == ExtensionOID.BASIC_CONSTRAINTS:
        fields = split(value)
        is_leaf = not fields or fields[0][0] == INTEGER or not asn1.decode_der(bool, fields[0])
        return join([]) if is_leaf else value
    if kind in (ExtensionOID.KEY_USAGE, ExtensionOID.SUBJECT_KEY_IDENTIFIER):
        first_element = element(value[0], content(value))
        if value.startswith(first_element):  # Clients ignore what follows it.
            value = first_element
    if kind == ExtensionOID.KEY_USAGE:
        first_bits = asn1.decode_der(asn1.BitString, value).as_bytes()[0]
        if not first_bits & _KEY_AGREEMENT:  # encipherOnly and decipherOnly only restrict that usage.
            return element(BIT_STRING, bytes((1, first_bits & ~_ENCIPHER_ONLY)))
    if kind == ExtensionOID.SUBJECT_ALTERNATIVE_NAME:
        unused = (_DIRECTORY_NAME, *_X400_AND_EDI_NAMES)
        return join(entry for entry in split(value, most=_MAX_ALTERNATIVES) if entry[0] not in unused)
    return value
