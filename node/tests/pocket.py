# SPDX-License-Identifier: Apache-2.0
"""A minimal auto-unseal type for tests. Its keys are in the configuration, with the current key first."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from holdfast.barrier.memory import Buffer, Key
from holdfast.hcl.block import Block
from holdfast.hcl.errors import ConfigError
from holdfast.seals.shamir import decrypt, encrypt
from holdfast.seals.types import Seal, SealError, SealUnavailable

KIND = "pocket"


class Pocket:
    """The seal. The first byte of a key is its name."""

    kind = KIND

    def __init__(self, keys: tuple[bytes, ...]) -> None:
        self._keys = keys

    async def wrap(self, data: Buffer, aad: bytes = b"") -> bytes:
        return self._keys[0][:1] + encrypt(self._keys[0], data, aad)

    async def unwrap(self, blob: bytes, aad: bytes = b"") -> Key:
        for key in self._keys:
            if blob[:1] == key[:1]:
                return decrypt(key, blob[1:], aad)
        raise SealError("no key in the pocket fits: message authentication failed")

    async def current(self, blob: bytes) -> bool:
        return blob[:1] == self._keys[0][:1]

    async def close(self) -> None:
        self._keys = ()


@dataclass(frozen=True)
class PocketSettings:
    """The parsed seal block."""

    pocket: tuple[bytes, ...]
    kind: str = KIND
    secret_files: tuple[Path, ...] = ()
    weakness: str = ""
    away: list[str] = field(default_factory=list, compare=False)  # reasons why the seal is currently unavailable

    @property
    def keys(self) -> tuple[str, ...]:
        return tuple(f"{KIND}/{key[0]}" for key in self.pocket)

    async def open(self) -> Seal:
        if self.away:
            raise SealUnavailable(self.away[0])
        return Pocket(self.pocket)


def parse(block: Block, environ: Mapping[str, str], warnings: list[str]) -> PocketSettings:
    if "key" not in block:
        raise ConfigError(f"{block.where()}: the pocket seal needs a key")
    return PocketSettings((bytes.fromhex(block["key"]),))
