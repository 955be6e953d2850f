# SPDX-License-Identifier: Apache-2.0
"""PGP encryption of key shares and root tokens, so that only their recipients can read them.

It needs the `pgp` extra.
"""

from __future__ import annotations

import base64
import binascii
from collections.abc import Sequence

MISSING_EXTRA_MESSAGE = (
    "PGP encryption needs the packages of the extra pgp: add pgp to holdfast_extras, or install it from a clone: "
    "pip install './node[pgp]'"
)


class PgpError(ValueError):
    """An error for an unusable PGP public key or a missing PGP library. Its message is one sentence."""


def encrypt(texts: Sequence[str], keys: Sequence[str], option: str) -> list[bytes]:
    """Encrypt each string for the base64 public key at the same position, and return the binary PGP messages.

    `option` names the keys in error messages. Raises PgpError. Each key takes about a millisecond, so call this in a
    thread.
    """
    try:
        import pysequoia
    except ImportError:
        raise PgpError(MISSING_EXTRA_MESSAGE) from None
    found = []
    for number, (text, key) in enumerate(zip(texts, keys, strict=True), 1):
        try:
            certificate = pysequoia.Cert.from_bytes(base64.b64decode(key, validate=True))
            found.append(bytes(pysequoia.encrypt(text.encode(), recipients=[certificate], armor=False)))
        except (binascii.Error, UnicodeEncodeError):
            raise PgpError(
                f"key {number} of {option} is not base64: give the binary PGP public key, encoded in base64"
            ) from None
        except Exception as error:  # The library raises only generic exceptions.
            raise PgpError(f"key {number} of {option} cannot be used: {str(error).splitlines()[0]}") from None
    return found


def fingerprint(key: str) -> str:
    """Return the hex fingerprint of a base64 public key that `encrypt` accepts."""
    import pysequoia

    return str(pysequoia.Cert.from_bytes(base64.b64decode(key)).fingerprint).lower()
