# SPDX-License-Identifier: Apache-2.0
"""Serial numbers, times, PEM, and the little DER that the library does not offer. This module does no I/O."""

from __future__ import annotations

import base64
import re
from datetime import UTC, datetime

from cryptography.hazmat import asn1

from holdfast import decoding
from holdfast.logical.response import ApiError

INTEGER = 0x02
BIT_STRING = 0x03
UTF8 = 0x0C
SEQUENCE = 0x30
UTC_TIME = 0x17
_PEM = re.compile(r"-----BEGIN ([A-Z0-9 ]{1,40})-----([A-Za-z0-9+/=\s]*+)-----END \1-----", re.ASCII)
_SERIAL = re.compile(r"(?:[0-9a-f]{2}){1,32}")
_PKCS7_SIGNED_DATA = bytes.fromhex("06092a864886f70d010702")  # The OID 1.2.840.113549.1.7.2.
_OPENSSL_COMMANDS = {"csr": "req", "crl": "crl"}  # By field. All others hold certificates.
_MAX_HEADER_BYTES = 6
_MAX_BLOCKS = 400  # All issuers of a mount, each with its key.
# For a CSR, a key or a certificate, also an issued one. Parsing a larger one could block the event loop.
MAX_IMPORT_BYTES = 131_072
_FIRST_YEAR = 1950
_LAST_SHORT_YEAR = 2049


def element(tag: int, content: bytes) -> bytes:
    """Return a DER element."""
    if len(content) < 0x80:
        return bytes((tag, len(content))) + content
    length = len(content).to_bytes((len(content).bit_length() + 7) // 8)
    return bytes((tag, 0x80 | len(length))) + length + content


def _bounds(der: bytes, offset: int) -> tuple[int, int]:
    """Return where the content of the DER element at `offset` starts and ends."""
    length = der[offset + 1]
    start = offset + 2
    if length > 0x80:  # The low bits count the bytes that hold the length.
        start += length & 0x7F
        length = int.from_bytes(der[offset + 2 : start])
    return start, start + length


def content(der: bytes) -> bytes:
    """Return the content of a DER element that the library has already parsed."""
    start, end = _bounds(der, 0)
    return der[start:end]


def children(der: bytes) -> list[bytes]:
    """Return the elements in a DER sequence that the library has already parsed."""
    offset, end = _bounds(der, 0)
    elements = []
    while offset < end:
        _, child_end = _bounds(der, offset)
        elements.append(der[offset:child_end])
        offset += len(elements[-1])
    return elements


def der_time(seconds: float) -> bytes:
    """Return a Unix time as a time of X.509."""
    moment = datetime.fromtimestamp(seconds, UTC).replace(microsecond=0)
    is_short = _FIRST_YEAR <= moment.year <= _LAST_SHORT_YEAR
    return asn1.encode_der(asn1.UTCTime(moment) if is_short else asn1.GeneralizedTime(moment))


def pem(label: str, der: bytes) -> str:
    """Return a PEM block, without a final line break."""
    text = base64.b64encode(der).decode()
    lines = [text[at : at + 64] for at in range(0, len(text), 64)]
    return "\n".join([f"-----BEGIN {label}-----", *lines, f"-----END {label}-----"])


def bare_der(text: str) -> bytes:
    """Return the DER sequence that `text` holds in base64 without the lines of PEM, or b""."""
    if "-" in text:
        return b""
    try:
        der = base64.b64decode("".join(decoding.without_mark(text).split()), validate=True)
    except ValueError:
        return b""
    return der if der.startswith(bytes([SEQUENCE])) else b""


def pem_blocks(text: str, field: str, longest: int = 0) -> list[tuple[str, bytes]]:
    """Return the label and content of each PEM block. Text between them and any white space are ignored.

    Raises ApiError 400 if there is none, or if one is damaged or has more than `longest` bytes.
    """
    if text.count("-----BEGIN") > _MAX_BLOCKS:
        raise ApiError(400, f"invalid {field}: it has more than {_MAX_BLOCKS} PEM blocks")
    if "BEGIN ENCRYPTED" in text or "4,ENCRYPTED" in text:
        raise ApiError(400, f"invalid {field}: its key is encrypted; decrypt it with openssl pkey")
    if der := bare_der(text):
        refuse_pkcs7(der, field, "-inform der ")
        command = f"openssl {_OPENSSL_COMMANDS.get(field, 'x509')} -inform der -in FILE"
        raise ApiError(400, f"invalid {field}: expected PEM, not DER in base64; convert the DER file with {command}")
    blocks = []
    try:
        for label, body in _PEM.findall(text):
            encoded = "".join(body.split())
            blocks.append((label, base64.b64decode(encoded, validate=True)))
    except ValueError:
        blocks = []
    if not blocks or not len(blocks) == text.count("-----BEGIN") == text.count("-----END"):
        raise ApiError(400, f"invalid {field}: expected complete PEM blocks, each from -----BEGIN to -----END")
    if longest and any(len(der) > longest for _, der in blocks):
        raise ApiError(400, f"invalid {field}: a PEM block has more than {longest} bytes")
    return blocks


def first_public_block(text: str, field: str, longest: int = 0) -> bytes:
    """Return the first PEM block that is not part of a private key. Raises ValueError if there is none."""
    for label, der in pem_blocks(text, field, longest):
        if not label.endswith(("PRIVATE KEY", "EC PARAMETERS")):
            return der
    raise ValueError("there is only a private key")


def refuse_pkcs7(der: bytes, field: str, options: str = "") -> None:
    """Raise ApiError 400 for a PKCS #7 chain. Its PEM label does not tell, because some CAs write CERTIFICATE."""
    if _PKCS7_SIGNED_DATA in der[: _MAX_HEADER_BYTES + len(_PKCS7_SIGNED_DATA)]:
        command = f"openssl pkcs7 {options}-print_certs -in FILE"
        raise ApiError(400, f"invalid {field}: it is a PKCS #7 chain; convert it with {command}")


def serial_text(number: int, separator: str = ":") -> str:
    """Return a serial number as the API shows it. Storage keys have hyphens instead."""
    size = max(1, (number.bit_length() + 7) // 8)
    return abs(number).to_bytes(size).hex(separator)


def serial_key(text: str) -> str:
    """Return a client's serial number as it is in storage keys, or "" if it is none."""
    digits = text.strip().lower().replace(":", "").replace("-", "")
    return serial_text(int(digits, 16), "-") if _SERIAL.fullmatch(digits) else ""


def parse_time(text: str, field: str) -> float:
    """Return an RFC 3339 time as a Unix time. Raises ApiError 400."""
    try:
        moment = datetime.fromisoformat(text)
        if moment.tzinfo and moment.astimezone(UTC).year >= _FIRST_YEAR:
            return moment.replace(microsecond=0).timestamp()
    except (ValueError, OverflowError):
        pass
    raise ApiError(400, f"invalid {field}: expected a time such as 2030-12-31T23:59:59Z")
