# SPDX-License-Identifier: Apache-2.0
"""A hand-written codec for the seal's envelope, go-kms-wrapping v2's protobuf BlobInfo.

The fields of BlobInfo are ciphertext=1, iv=2, hmac=3, wrapped=4 and key_info=5. Those of KeyInfo are mechanism=1,
key_id=3 and wrapped_key=5 (develop/formats.md: Seal and shares). The Shamir seal uses only the ciphertext (a 12-byte
IV, then the GCM output) and sometimes key_info. Unused fields are skipped.
"""

from __future__ import annotations

from dataclasses import dataclass

_CIPHERTEXT, _IV, _KEY_INFO = 1, 2, 5
_MECHANISM, _KEY_ID, _WRAPPED_KEY = 1, 3, 5  # in _KEY_INFO
_ENVELOPE = 1  # the mechanism with a wrapped key
_VARINT, _FIXED64, _BYTES, _FIXED32 = 0, 1, 2, 5


class BlobError(ValueError):
    """Data that is not a valid BlobInfo."""


@dataclass(frozen=True, slots=True)
class Blob:
    """The contents of a BlobInfo.

    `key_id` names the seal key, and is "" for the Shamir seal. `wrapped_key` is the one-time key of this ciphertext,
    encrypted with the seal key.
    """

    ciphertext: bytes
    iv: bytes = b""
    key_id: str = ""
    wrapped_key: bytes = b""


def encode(ciphertext: bytes, iv: bytes = b"", key_id: str = "", wrapped_key: bytes = b"") -> bytes:
    """Return an encoded BlobInfo with these fields."""
    key_info = _field(_KEY_ID, key_id.encode()) if key_id else b""
    if wrapped_key:
        key_info = bytes([_MECHANISM << 3 | _VARINT, _ENVELOPE]) + key_info + _field(_WRAPPED_KEY, wrapped_key)
    return (
        _field(_CIPHERTEXT, ciphertext)
        + (_field(_IV, iv) if iv else b"")
        + (_field(_KEY_INFO, key_info) if key_info else b"")
    )


def parse(blob: bytes) -> Blob:
    """Decode a BlobInfo. Raises BlobError if it is malformed or has no ciphertext."""
    found = _fields(blob)
    if _CIPHERTEXT not in found:
        raise BlobError("the sealed value has no ciphertext")
    key_info = _fields(found.get(_KEY_INFO, b""))
    key_id = key_info.get(_KEY_ID, b"").decode("utf-8", "replace")
    return Blob(found[_CIPHERTEXT], found.get(_IV, b""), key_id, key_info.get(_WRAPPED_KEY, b""))


def _field(number: int, value: bytes) -> bytes:
    return bytes([number << 3 | _BYTES]) + _encode_varint(len(value)) + value


def _fields(message: bytes) -> dict[int, bytes]:
    """Return a protobuf message's length-delimited fields by number. The last duplicate wins. Raises BlobError."""
    found: dict[int, bytes] = {}
    position = 0
    while position < len(message):
        tag, position = _decode_varint(message, position)
        number, kind = tag >> 3, tag & 7
        if number == 0:
            raise BlobError("the sealed value has an invalid protobuf field number")
        if kind == _VARINT:
            _, position = _decode_varint(message, position)
            continue
        if kind == _BYTES:
            size, position = _decode_varint(message, position)
        elif kind in (_FIXED64, _FIXED32):
            size = 8 if kind == _FIXED64 else 4
        else:
            raise BlobError("the sealed value has an invalid protobuf wire type")
        if size > len(message) - position:
            raise BlobError("the sealed value is truncated")
        if kind == _BYTES:
            found[number] = message[position : position + size]
        position += size
    return found


def _encode_varint(value: int) -> bytes:
    out = bytearray()
    while value > 0x7F:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    out.append(value)
    return bytes(out)


def _decode_varint(data: bytes, position: int) -> tuple[int, int]:
    value = shift = 0
    while True:
        if position >= len(data) or shift > 63:
            raise BlobError("the sealed value has a truncated or oversized protobuf number")
        byte = data[position]
        position += 1
        value |= (byte & 0x7F) << shift
        if byte < 0x80:
            return value, position
        shift += 7
