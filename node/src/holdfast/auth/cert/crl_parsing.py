# SPDX-License-Identifier: Apache-2.0
"""The parsing of CRLs in PEM, DER and base64, either whole or not at all. This module does no I/O."""

from __future__ import annotations

import re
import string
from typing import NamedTuple

from cryptography.hazmat import asn1

from holdfast.auth.cert.certificate import PARSE_ERRORS
from holdfast.engines.pki import encoding, strict_der
from holdfast.logical.response import ApiError

_FIELD = "crl"
_BEGIN = b"-----BEGIN X509 CRL-----"
_END = b"-----END X509 CRL-----"
_NOT_BASE64 = bytes(set(range(256)) - set(f"{string.ascii_letters}{string.digits}+/=".encode()))
_MAY_HOLD_A_CRL = re.compile(r"(?:BEGIN|END)\s+(?:X509\s+CRL|CRL|PKCS7)")
_LONG_BASE64 = re.compile(rb"(?<![^\n])[A-Za-z0-9+/]{60}[A-Za-z0-9+/\r\n]*+=*")  # From the start of a line.
_DER_HEADER = re.compile(rb"\x30(\x81.|\x82..|\x83...|\x84....)(?=\x30)", re.DOTALL)  # A long, nested SEQUENCE.
_PKCS7 = re.compile(r"-----BEGIN PKCS7-----([A-Za-z0-9+/=\s]*+)-----END PKCS7-----", re.ASCII)
_CRLS_IN_PKCS7 = 0xA1  # The tag of that field in SignedData.
_NO_CRL = "failed to parse CRL: it must be an X.509 CRL in PEM, in DER with base64, or in DER at a URL"


class Crl(NamedTuple):
    """The decimal serial numbers in a CRL, and the Unix time of its next update, if it names one."""

    serials: list[str]
    next_update: float | None


def parse(content: bytes) -> list[Crl]:
    """Return the one CRL in DER or base64, or all that are in PEM. Raises ApiError 400."""
    if b"-----BEGIN" in content or b"-----END" in content:
        blocks = _pem_blocks(content)
    else:
        blocks = [encoding.bare_der(content.decode(errors="replace")) or content]
        encoding.refuse_pkcs7(blocks[0], _FIELD, "-inform der ")
    try:
        return [_parse_der(der) for der in blocks]
    except PARSE_ERRORS:
        raise ApiError(400, _NO_CRL) from None


def _pem_blocks(content: bytes) -> list[bytes]:
    """Return each CRL in DER. Raises ApiError 400 if the text around them may hold another one.

    Damage that hides no CRL is tolerated, such as an email's quotation marks or a broken certificate beside them.
    """
    preamble, *sections = content.split(_BEGIN)
    blocks = []
    other_parts = [preamble]
    for section in sections:
        body, _, trailer = section.partition(b"-----END")
        pem = _BEGIN + body.translate(None, _NOT_BASE64) + _END
        blocks += [der for _, der in encoding.pem_blocks(pem.decode(), _FIELD)]
        other_parts.append(trailer)
    other_text = b"\n".join(other_parts).decode(errors="replace")
    if not blocks or _MAY_HOLD_A_CRL.search(_PKCS7.sub(_unless_only_certificates, other_text)):
        for _, der in encoding.pem_blocks(other_text, _FIELD):
            encoding.refuse_pkcs7(der, _FIELD)
        raise ApiError(400, _NO_CRL)
    for part in other_parts:
        _refuse_crl_without_pem(part)
    return blocks


def _refuse_crl_without_pem(content: bytes) -> None:
    """Raise ApiError 400 if the content has a CRL in base64 or in DER."""
    if any(_is_crl(encoding.bare_der(text.decode())) for text in _LONG_BASE64.findall(content)):
        raise ApiError(400, "failed to parse CRL: one of several CRLs is only base64; give each its BEGIN and END line")
    end = 0
    while header := _DER_HEADER.search(content, end):
        end = header.end() + int.from_bytes(header[1][1:])
        if _is_crl(content[header.start() : end]):
            raise ApiError(400, "failed to parse CRL: one of several CRLs is only DER; convert each to PEM")


def _is_crl(der: bytes) -> bool:
    try:
        _parse_der(der)
    except PARSE_ERRORS:
        return False
    return True


def _unless_only_certificates(block: re.Match[str]) -> str:
    """Return a PKCS #7 block that may hold a CRL, or "" for one that has none."""
    try:
        _content_type, content = strict_der.split(encoding.bare_der(block[1]))
        (signed_data,) = strict_der.split(content, strict_der.FIRST_FIELD)
        crl_fields = [part for part in strict_der.split(signed_data) if part[0] == _CRLS_IN_PKCS7]
        has_crl = any(strict_der.split(field, _CRLS_IN_PKCS7) for field in crl_fields)
    except PARSE_ERRORS:
        return block[0]
    return block[0] if has_crl else ""


def _parse_der(der: bytes) -> Crl:
    """Read only the parts of a CRL that count, because the others may not be strict DER."""
    body, _algorithm, _signature = strict_der.split(der)
    _algorithm, _issuer, this_update, *optional = (
        part for part in strict_der.split(body) if part[0] not in (encoding.INTEGER, strict_der.FIRST_FIELD)
    )
    entries = encoding.children(optional.pop()) if optional and optional[-1][0] == encoding.SEQUENCE else []
    times = [strict_der.unix_time(part) for part in (this_update, *optional)]
    serials = []
    for entry in entries:
        asn1.decode_der(asn1.TLV, entry)  # This checks its length.
        serials.append(str(asn1.decode_der(int, encoding.children(entry)[0])))
    return Crl(serials, times[-1] if optional else None)
