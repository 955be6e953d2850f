# SPDX-License-Identifier: Apache-2.0
"""The cryptographic operations on one input. Functions raise ApiError 400, and do no I/O."""

from __future__ import annotations

import base64
import hashlib
import hmac
import re
import secrets
from collections.abc import Mapping
from typing import Any

from cryptography.exceptions import InvalidSignature, InvalidTag
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa, utils

from holdfast import decoding
from holdfast.engines.asymmetric import reading
from holdfast.engines.transit.keys import Key
from holdfast.engines.transit.versions import Version, to_base64
from holdfast.framework.records import Record
from holdfast.logical import fields
from holdfast.logical.response import ApiError

MAX_INPUT_BYTES = 1 << 20
_NONCE_BYTES = 12
_PREFIX = re.compile(r"vault:v([0-9]{1,9}):")
_OAEP = padding.OAEP(padding.MGF1(hashes.SHA256()), hashes.SHA256(), None)
_HASHES: dict[str, hashes.HashAlgorithm] = {
    "sha1": hashes.SHA1(),  # noqa: S303
    "sha2-224": hashes.SHA224(),
    "sha2-256": hashes.SHA256(),
    "sha2-384": hashes.SHA384(),
    "sha2-512": hashes.SHA512(),
    "sha3-224": hashes.SHA3_224(),
    "sha3-256": hashes.SHA3_256(),
    "sha3-384": hashes.SHA3_384(),
    "sha3-512": hashes.SHA3_512(),
}
Item = Mapping[str, Any]


def _too_long(field: str) -> ApiError:
    return ApiError(400, f"{field} is too long: it may have {MAX_INPUT_BYTES} bytes; use a data key or a hash")


def _text(item: Item, field: str) -> str:
    text = fields.string(item, field)
    if len(text) > 4 * MAX_INPUT_BYTES:  # One entry of a batch could otherwise block the event loop.
        raise _too_long(field)
    return decoding.without_mark(text)


def _decoded(text: str, field: str) -> bytes:
    try:
        return base64.b64decode(text.replace("\n", "").replace("\r", ""), validate=True)
    except ValueError:
        raise ApiError(400, f"invalid {field}: expected base64") from None


def binary(item: Item, field: str, *, required: bool = True) -> bytes:
    """Return a field that is given in base64. As in OpenBao, null is the empty string."""
    if required and field not in item:
        raise ApiError(400, f"missing {field}")
    value = _decoded(_text(item, field), field)
    if len(value) > MAX_INPUT_BYTES:
        raise _too_long(field)
    return value


def _versioned(key: Key, item: Item, field: str) -> tuple[Version, str]:
    text = _text(item, field)
    prefix = _PREFIX.match(text)
    if not prefix:
        raise ApiError(400, f"invalid {field}: it must begin with a version, such as vault:v1:")
    version = key.for_reading(int(prefix[1]) or 1)
    return version, text[prefix.end() :]


def _cipher_input(version: Version, item: Item) -> tuple[rsa.RSAPrivateKey | None, bytes]:
    """Return the version's RSA key if it has one, and the associated data."""
    associated = binary(item, "associated_data", required=False)
    if not version.kind.signs:
        return None, associated
    if not isinstance(version.private, rsa.RSAPrivateKey):
        raise ApiError(400, f"key type {version.kind.name} does not support encryption")
    if associated:
        raise ApiError(400, "an RSA key cannot use associated_data")
    if fields.string(item, "padding_scheme") not in ("", "oaep"):
        raise ApiError(400, "invalid padding_scheme: it must be oaep")
    return version.private, b""


def _seal(key: Key, item: Item, plaintext: bytes) -> Record:
    if item.get("nonce"):
        raise ApiError(400, "nonce is not allowed, because the server chooses it")
    version = key.for_writing(item)
    private, associated = _cipher_input(version, item)
    if private:
        assert isinstance(version.public, rsa.RSAPublicKey)
        with reading("plaintext", "fewer bytes, for an RSA key"):
            sealed = version.public.encrypt(plaintext, _OAEP)
    else:
        nonce = secrets.token_bytes(_NONCE_BYTES)
        sealed = nonce + version.cipher.encrypt(nonce, plaintext, associated)
    return {"ciphertext": f"vault:v{version.number}:{to_base64(sealed)}", "key_version": version.number}


def _open(key: Key, item: Item) -> bytes:
    version, text = _versioned(key, item, "ciphertext")
    private, associated = _cipher_input(version, item)
    sealed = _decoded(text, "ciphertext")
    try:
        if private:
            return private.decrypt(sealed, _OAEP)
        return version.cipher.decrypt(sealed[:_NONCE_BYTES], sealed[_NONCE_BYTES:], associated)
    except (InvalidTag, ValueError):
        raise ApiError(400, "invalid ciphertext: cipher: message authentication failed") from None


def encrypt(key: Key, item: Item) -> Record:
    """Encrypt `plaintext`."""
    return _seal(key, item, binary(item, "plaintext"))


def decrypt(key: Key, item: Item) -> Record:
    """Decrypt `ciphertext`."""
    return {"plaintext": to_base64(_open(key, item))}


def rewrap(key: Key, item: Item) -> Record:
    """Encrypt the content of `ciphertext` with a newer version."""
    return _seal(key, item, _open(key, item))


def data_key(key: Key, item: Item) -> Record:
    """Generate a key and encrypt it."""
    bits = fields.integer(item, "bits", 256)
    if item["output"] not in ("plaintext", "wrapped"):
        raise ApiError(400, "invalid path: it must be datakey/plaintext/NAME or datakey/wrapped/NAME")
    if bits not in (128, 256, 512):
        raise ApiError(400, "invalid bits: it must be 128, 256 or 512")
    new_key = secrets.token_bytes(bits // 8)
    body = _seal(key, item, new_key)
    if item["output"] == "plaintext":
        body["plaintext"] = to_base64(new_key)
    return body


def _hash_field(item: Item) -> str:
    if item.get("urlalgorithm"):
        return "urlalgorithm"
    return "hash_algorithm" if item.get("hash_algorithm") else "algorithm"


def _hash(item: Item) -> hashes.HashAlgorithm:
    field = _hash_field(item)
    name = fields.string(item, field) or "sha2-256"
    if name not in _HASHES:
        raise ApiError(400, f"invalid {field.removeprefix('url')}: it must be {', '.join(_HASHES)}")
    return _HASHES[name]


def digest(item: Item) -> Record:
    """Hash `input`."""
    form = fields.string(item, "format") or "hex"
    value = hashlib.new(_hash(item).name, binary(item, "input")).digest()
    if form not in ("hex", "base64"):
        raise ApiError(400, "invalid format: it must be hex or base64")
    if form == "hex":
        return {"sum": value.hex()}
    return {"sum": to_base64(value)}


def _mac(version: Version, item: Item) -> bytes:
    if not version.hmac_key:
        raise ApiError(400, "this key_version has no key for HMACs; rotate the key")
    return hmac.digest(version.hmac_key, binary(item, "input"), _hash(item).name)


def mac(key: Key, item: Item) -> Record:
    """Compute the HMAC of `input`."""
    version = key.for_writing(item)
    return {"hmac": f"vault:v{version.number}:{to_base64(_mac(version, item))}"}


def _scheme(version: Version, item: Item, *, verifies: bool) -> tuple[Any, ...]:
    """Return the arguments that follow the message when the library signs or verifies."""
    if not version.kind.signs:
        raise ApiError(400, f"key type {version.kind.name} does not support signing")
    if version.kind.family == "ed25519":
        return ()
    if version.kind.family == "rsa" and fields.string(item, _hash_field(item)) == "none":
        if not fields.boolean(item, "prehashed") or fields.string(item, "signature_algorithm") != "pkcs1v15":
            raise ApiError(400, "hash_algorithm=none needs prehashed=true and signature_algorithm=pkcs1v15")
        return padding.PKCS1v15(), utils.NoDigestInfo()
    algorithm = _hash(item)
    is_hashed = fields.boolean(item, "prehashed")
    if is_hashed and version.kind.family == "ec" and not item.get(_hash_field(item)):
        # An ECDSA signature does not name its hash, so only the size matters.
        algorithm = _HASHES.get(f"sha2-{8 * len(binary(item, 'input'))}", algorithm)
    hashed = utils.Prehashed(algorithm) if is_hashed else algorithm
    if version.kind.family == "ec":
        return (ec.ECDSA(hashed),)
    name = fields.string(item, "signature_algorithm") or "pss"
    salt = fields.string(item, "salt_length").lower()
    if name == "pkcs1v15":
        return padding.PKCS1v15(), hashed
    if name != "pss":
        raise ApiError(400, "invalid signature_algorithm: it must be pss or pkcs1v15")
    if salt in ("", "auto", "0"):
        automatic_length = padding.PSS.AUTO if verifies else padding.PSS.MAX_LENGTH
        return padding.PSS(padding.MGF1(algorithm), automatic_length), hashed
    length = algorithm.digest_size if salt in ("hash", "-1") else fields.natural(item, "salt_length")
    if length > version.kind.bits // 8 - algorithm.digest_size - 2:
        raise ApiError(400, "invalid salt_length: it is too long for this key")
    return padding.PSS(padding.MGF1(algorithm), length), hashed


def _is_jws(item: Item) -> bool:
    name = fields.string(item, "marshaling_algorithm")
    if name not in ("", "asn1", "jws"):
        raise ApiError(400, "invalid marshaling_algorithm: it must be asn1 or jws")
    return name == "jws"


def sign(key: Key, item: Item) -> Record:
    """Sign `input`."""
    version = key.for_writing(item)
    scheme = _scheme(version, item, verifies=False)
    is_jws = _is_jws(item)
    with reading("input", "a hash of the size of hash_algorithm, with prehashed"):
        signature = version.private.sign(binary(item, "input"), *scheme)
    if is_jws and version.kind.family == "ec":
        size = (version.kind.bits + 7) // 8
        r, s = utils.decode_dss_signature(signature)
        signature = r.to_bytes(size) + s.to_bytes(size)
    if is_jws:
        text = base64.urlsafe_b64encode(signature).decode().rstrip("=")
    else:
        text = to_base64(signature)
    return {"signature": f"vault:v{version.number}:{text}", "key_version": version.number}


def verify(key: Key, item: Item) -> Record:
    """Check the `signature` or the `hmac` of `input`."""
    if bool(item.get("signature")) == bool(item.get("hmac")):
        raise ApiError(400, "give either signature or hmac")
    if item.get("hmac"):
        version, text = _versioned(key, item, "hmac")
        return {"valid": hmac.compare_digest(_mac(version, item), _decoded(text, "hmac"))}
    version, text = _versioned(key, item, "signature")
    scheme = _scheme(version, item, verifies=True)
    is_jws = _is_jws(item)
    if is_jws:  # It uses URL-safe base64 without padding.
        text = text.replace("-", "+").replace("_", "/")
        text += "=" * (-len(text) % 4)
    signature = _decoded(text, "signature")
    if is_jws and version.kind.family == "ec":
        size = (version.kind.bits + 7) // 8
        if len(signature) != 2 * size:
            return {"valid": False}
        signature = utils.encode_dss_signature(int.from_bytes(signature[:size]), int.from_bytes(signature[size:]))
    try:
        version.public.verify(signature, binary(item, "input"), *scheme)
    except (InvalidSignature, ValueError):
        return {"valid": False}
    return {"valid": True}
