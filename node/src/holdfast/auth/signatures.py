# SPDX-License-Identifier: Apache-2.0
"""The signatures of JSON Web Tokens, checked with PyJWT. Claims are not checked here.

PyJWT takes 60 ms to import, so it is imported on first use. Call these functions in a thread.
"""

from __future__ import annotations

import base64
import contextlib
import json
import re
from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from typing import Any

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import load_pem_public_key

# Only algorithms with public keys. With HS256, anyone who knows the public key could sign.
ALGORITHMS = (*(f"{family}{bits}" for family in ("RS", "ES", "PS") for bits in (256, 384, 512)), "EdDSA")
_COMPACT = re.compile(r"([\w-]+)\.([\w-]+)\.[\w-]*", re.ASCII)
_PUBLIC_MEMBERS = ("kty", "crv", "n", "e", "x", "y")
_PEM_BLOCK = re.compile(r"-----BEGIN ([A-Z0-9 ]+)-----[^-]*-----END \1-----")


class InvalidToken(Exception):
    """A token that is malformed, forged or not meant for this login. The message never quotes the token."""


class UnknownKey(InvalidToken):
    """A token that none of the known keys has signed. The provider may have a newer key."""


@dataclass(frozen=True, slots=True)
class PublicKey:
    """A key that may have signed a token. `id` is its `kid`, or "" if it has none."""

    key: Any = field(repr=False)
    id: str = ""


def _parsed_blocks(text: str) -> list[tuple[str, Any]]:
    """Return each public key or certificate in a text, with its key. After the first, no CA of a chain counts."""
    keys, certificates = [], []
    for block in _PEM_BLOCK.finditer(text):
        with contextlib.suppress(ValueError, UnsupportedAlgorithm):
            if block[1] == "CERTIFICATE":
                certificate = x509.load_pem_x509_certificate(block[0].encode())
                certificates.append((block[0], certificate.public_key(), certificate))
            else:
                keys.append((block[0], load_pem_public_key(block[0].encode())))
    issuers = {one.issuer for _, _, one in certificates if one.issuer != one.subject}  # Empty unless there is a chain.
    return keys + [
        (block, key)
        for at, (block, key, one) in enumerate(certificates)
        if not (at and issuers and (one.subject in issuers or one.subject == one.issuer or _is_ca(one)))
    ]


def _is_ca(certificate: x509.Certificate) -> bool:
    try:
        return certificate.extensions.get_extension_for_class(x509.BasicConstraints).value.ca
    except x509.ExtensionNotFound:
        return False
    except (ValueError, x509.DuplicateExtension):
        return True


def usable_blocks(text: str) -> list[str]:
    """Return a text for each key that `from_pem` takes from `text`."""
    found = [block for block, _ in _parsed_blocks(text)]
    return found if len(found) > 1 else [text]


def from_pem(texts: Iterable[str]) -> list[PublicKey]:
    """Return all public keys in these texts, and those of certificates. Raises ValueError if a text has none."""
    found = [[PublicKey(key) for _, key in _parsed_blocks(text)] for text in texts]
    if not all(found):
        raise ValueError("a text has no public key or certificate")
    return [key for keys in found for key in keys]


def pem_warnings(name: str, texts: Collection[str]) -> list[str]:
    """Return a warning if the setting `name` has PEM blocks that give no key. Raises ValueError like `from_pem`."""
    unused = sum(text.count("-----BEGIN ") for text in texts) - len(from_pem(texts))
    reason = "they are no public keys, or they are the CAs of a chain"
    return [f"{name} has PEM blocks that are not used ({unused}): {reason}"] if unused else []


def from_key_set(document: dict[str, Any]) -> list[PublicKey]:
    """Return the usable signing keys of a JSON Web Key Set."""
    import jwt

    found, listed = [], document.get("keys")
    for item in listed if isinstance(listed, list) else ():
        if isinstance(item, dict) and item.get("kty") in ("RSA", "EC", "OKP") and item.get("use") != "enc":
            try:
                key = jwt.PyJWK({name: item[name] for name in _PUBLIC_MEMBERS if name in item}).key
            except (jwt.PyJWTError, ValueError, TypeError):
                continue
            found.append(PublicKey(key, str(item.get("kid") or "")))
    return found


def unverified(token: str) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return a token's header and claims, which nobody has vouched for yet. Raises InvalidToken."""
    parts = _COMPACT.fullmatch(token)
    if parts is None:
        raise InvalidToken("it is not a JWT: the compact JWS format must have three parts")
    try:
        header, claims = (json.loads(base64.urlsafe_b64decode(part + "==")) for part in parts.groups())
    except (ValueError, RecursionError):
        header = claims = None
    if not (isinstance(header, dict) and isinstance(claims, dict)):
        raise InvalidToken("it is not a JWT: its header and claims must be JSON objects")
    return header, claims


def verified(token: str, keys: Iterable[PublicKey], algorithms: Collection[str]) -> dict[str, Any]:
    """Return the claims of a token that one of `keys` has signed. Raises InvalidToken.

    Keys and addresses in the token's own header are never used.
    """
    import jwt

    header, claims = unverified(token)
    algorithm, wanted = header.get("alg"), header.get("kid")
    if algorithm not in ALGORITHMS or algorithm not in algorithms:
        raise InvalidToken(f"its signature algorithm is not one of {', '.join(algorithms)}")
    for candidate in keys:
        if not (wanted and candidate.id) or wanted == candidate.id:
            try:
                jwt.PyJWS().decode_complete(token, jwt.Key.load(candidate.key, algorithm), [algorithm])
            except (jwt.PyJWTError, ValueError, TypeError):  # The key may be of another type.
                continue
            return claims
    raise UnknownKey("no known key has made its signature")
