# SPDX-License-Identifier: Apache-2.0
"""Collecting unseal shares (reference/api.md: Status)."""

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
_HEX = re.compile(rf"(?:[0-9A-Fa-f]{{2}}){{{MIN_SHARE},{MAX_SHARE}}}")  # longer text may look like hex, and be base64
_NO_KEY = "'key' must be specified in request body as JSON, or 'reset' set to true"


def parse_share(params: dict[str, Any]) -> Key:
    """The share of an unseal request, hex or base64. Raises ApiError 400 (the share is never repeated)."""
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
    return Key(min(size, MAX_SHARE + 1))  # no share, and nothing secret: `check_length` refuses it


def check_length(share: Key) -> None:
    """Raises ApiError 400 for bytes that cannot be a share."""
    if len(share) < MIN_SHARE:
        raise ApiError(400, f"invalid key: key is shorter than minimum {MIN_SHARE} bytes")
    if len(share) > MAX_SHARE:
        raise ApiError(400, f"invalid key: key is longer than maximum {MAX_SHARE} bytes")


class ShareCollector:
    """The shares given so far; `nonce` names the attempt."""

    def __init__(self) -> None:
        self._shares: list[Key] = []
        self.nonce = ""

    @property
    def progress(self) -> int:
        """How many different shares there are."""
        return len(self._shares)

    def reset(self) -> None:
        """Forget them."""
        self._shares.clear()
        self.nonce = ""

    def add(self, share: Key, threshold: int) -> Key | None:
        """Add a share; at the threshold return the KEK and start over. A share given before changes nothing.

        Raises SealError when the shares cannot belong together.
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
