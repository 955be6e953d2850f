# SPDX-License-Identifier: Apache-2.0
"""A last line of defence that masks anything in a log line that looks like a token, a key share or a private key.

It does not make logging secrets acceptable. Never pass a secret to a logger.
"""

from __future__ import annotations

import hmac
import os
import re

MASK = "<redacted>"
_PATTERNS = re.compile(
    r"\b(?:hvs|hvb|hvr|s|b|r)\.[A-Za-z0-9_\-+/=]{20,}"  # Service, batch and recovery tokens.
    r"|-----BEGIN [A-Z ]*PRIVATE KEY-----[\s\S]*?(?:-----END [A-Z ]*PRIVATE KEY-----|\Z)"
    r"|\b(?:[0-9a-fA-F]{66}|[0-9a-fA-F]{64})\b"  # Key shares in hex: 33 bytes, or 32 if there is only one share.
    r"|(?<![A-Za-z0-9+/])(?:[A-Za-z0-9+/]{44}|[A-Za-z0-9+/]{43}=)(?![A-Za-z0-9+/=])"  # Key shares in base64.
)


# Minimum characters of a custom token that is masked. Masking shorter ones would garble most lines.
MIN_TOKEN_CHARS = 4
_MAX_KNOWN = 10_000
_WORDS = re.compile(r"[^\s\"'<>]+")
_PARTS = re.compile(r"[^/=&?:,;()\[\]{}@%#]+")
_KEY = os.urandom(32)
_known: dict[bytes, None] = {}  # Hashes of the custom tokens that match no pattern, oldest first.


def remember(token: str) -> None:
    """Mask `token` in future log lines, even if it is a custom ID that matches no pattern. Only its hash is kept."""
    if len(token) >= MIN_TOKEN_CHARS and not _PATTERNS.fullmatch(token):
        _known[_hash(token)] = None
        if len(_known) > _MAX_KNOWN:
            del _known[next(iter(_known))]


def redact(text: str) -> str:
    """Return `text` with all likely secrets and all remembered tokens masked.

    SHA-256 digests are masked too, because they look like key shares.
    """
    text = _PATTERNS.sub(MASK, text)
    return _WORDS.sub(_word, text) if _known else text


def _word(match: re.Match[str]) -> str:
    word = match[0]
    return (
        MASK if _hash(word) in _known else _PARTS.sub(lambda part: MASK if _hash(part[0]) in _known else part[0], word)
    )


def _hash(text: str) -> bytes:
    return hmac.digest(_KEY, text.encode(errors="replace"), "sha256")[:16]
