# SPDX-License-Identifier: Apache-2.0
"""Parsing and collection of unseal key shares (reference/api.md: Status)."""

from __future__ import annotations

import base64
import binascii
import re
import uuid
from typing import Any

from holdfast.barrier import shamir
from holdfast.barrier.memory import Key
from holdfast.logical.response import ApiError
from holdfast.seals.types import KEY_SIZE, SealError

MIN_SHARE, MAX_SHARE = 16, KEY_SIZE + shamir.SHARE_OVERHEAD
# A longer string may look like hex but be base64.
_HEX = re.compile(rf"(?:[0-9A-Fa-f]{{2}}){{{MIN_SHARE},{MAX_SHARE}}}")
_NO_KEY = "'key' must be specified in request body as JSON, or 'reset' set to true"


def parse_share(params: dict[str, Any]) -> Key:
    """Decode the hex or base64 key share in a request.

    Raises ApiError 400, with a message that never includes the share.
    """
    text = params.get("key")
    if not text:
        raise ApiError(400, _NO_KEY)
    text = text.strip()
    if _HEX.fullmatch(text):
        return Key.from_hex(text)
    try:
        if MIN_SHARE <= len(text) // 4 * 3 - text.count("=") <= MAX_SHARE:
            return Key.from_base64(text)
        size = len(base64.b64decode(text, validate=True))
    except (binascii.Error, ValueError):
        raise ApiError(400, "'key' must be a valid hex or base64 string") from None
    return Key(min(size, MAX_SHARE + 1))  # A blank placeholder of an invalid length, which `check_length` rejects.


def check_length(share: Key) -> None:
    """Raise ApiError 400 if `share` is too short or too long to be a key share."""
    if len(share) < MIN_SHARE:
        raise ApiError(400, f"invalid key: key is shorter than minimum {MIN_SHARE} bytes")
    if len(share) > MAX_SHARE:
        raise ApiError(400, f"invalid key: key is longer than maximum {MAX_SHARE} bytes")


class ShareCollector:
    """The key shares submitted so far in one attempt, which `nonce` identifies."""

    def __init__(self) -> None:
        self._shares: list[Key] = []
        self.nonce = ""

    @property
    def progress(self) -> int:
        """Return the number of distinct shares submitted so far."""
        return len(self._shares)

    def reset(self) -> None:
        """Discard the submitted shares and the nonce."""
        self._shares.clear()
        self.nonce = ""

    def add(self, share: Key, threshold: int) -> Key | None:
        """Add a share, ignoring duplicates.

        At the threshold, reset the collector and return the combined key. Otherwise return None.

        Raises SealError if the shares cannot be combined.
        """
        if share in self._shares:
            return None
        self._shares.append(share)
        self.nonce = self.nonce or str(uuid.uuid4())
        if len(self._shares) < threshold:
            return None
        try:
            kek = shamir.combine_key(self._shares, threshold)
        except shamir.ShamirError as error:
            raise SealError(f"failed to compute combined key: {error}") from None
        finally:
            self.reset()
        return kek
