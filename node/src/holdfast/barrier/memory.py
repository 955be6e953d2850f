# SPDX-License-Identifier: Apache-2.0
"""Memory for keys, which is zeroed when the last reference is dropped and, where possible, never swapped out.

Nothing here turns a key into `bytes` or `str`, because those cannot be wiped and their contents stay on the heap. For
the same reason, text encodings are converted a few characters at a time. docs/reference/security.md lists the
remaining exposure.
"""

from __future__ import annotations

import binascii
import ctypes
import functools
import hmac
import os
from typing import Any

Buffer = bytes | bytearray | memoryview


class MemoryLockError(OSError):
    """A failure to lock a key's memory against swapping."""


class Key(bytearray):
    """A fixed-size secret that is zeroed when it is freed and is compared in constant time."""

    locked = False  # whether the memory of new keys is to be locked; see `lock`

    def __init__(self, source: int | Buffer = 0) -> None:
        """Create a key of `source` zero bytes, or copy a buffer. The source buffer is not wiped."""
        super().__init__(source)
        if Key.locked and self:
            _lock(self)

    def __del__(self) -> None:
        wipe(self)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, bytes | bytearray | memoryview) and hmac.compare_digest(self, other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    __hash__ = None

    def __repr__(self) -> str:
        return f"Key({len(self)} bytes)"

    @classmethod
    def random(cls, size: int) -> Key:
        """Return a key of `size` bytes from the system's random generator."""
        key = cls(size)
        with open("/dev/urandom", "rb", buffering=0) as source:  # os.urandom would return `bytes`
            if source.readinto(key) != size:
                raise OSError("the system's random generator returned too few bytes")
        return key

    @classmethod
    def from_hex(cls, text: str) -> Key:
        """Decode a key from hexadecimal. Raises ValueError."""
        key = cls(len(text) // 2)
        for at in range(len(key)):
            key[at] = int(text[2 * at : 2 * at + 2], 16)
        return key

    @classmethod
    def from_base64(cls, text: Buffer | str) -> Key:
        """Decode a key from base64. Raises ValueError."""
        size = len(text) // 4 * 3 - sum(end in ("=", 61) for end in text[-2:])
        if len(text) % 4 or size < 1:
            raise ValueError("not base64")
        key = cls(size)
        for start in range(0, len(text), 4):
            part = binascii.a2b_base64(text[start : start + 4], strict_mode=True)
            at = start // 4 * 3
            if len(part) != min(3, size - at):
                raise ValueError("not base64")
            key[at : at + len(part)] = part
        return key

    def base64(self) -> Key:
        """Return the base64 encoding of the key, in another wipeable `Key`."""
        text = Key(-(-len(self) // 3) * 4)
        for number, start in enumerate(range(0, len(self), 3)):
            group = memoryview(self)[start : start + 3]
            text[4 * number : 4 * number + 4] = binascii.b2a_base64(group, newline=False)
        return text


def lock() -> None:
    """Lock the memory of all future keys against swapping. Raises MemoryLockError if that is not permitted."""
    _lock(Key(1))
    Key.locked = True


@functools.cache  # every CDLL instance creates classes that only the garbage collector can free
def _libc() -> ctypes.CDLL:
    return ctypes.CDLL(None, use_errno=True)


def _lock(key: Key) -> None:
    """Lock the pages that hold a key. They are few and are never unlocked, because another key may share them."""
    libc = _libc()
    address = ctypes.addressof(ctypes.c_char.from_buffer(key))
    if libc.mlock(ctypes.c_void_p(address), ctypes.c_size_t(len(key))) and not Key.locked:
        raise MemoryLockError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def wipe(*buffers: Any) -> None:
    """Zero each argument that is a bytearray. Other types cannot be wiped."""
    for buffer in buffers:
        if isinstance(buffer, bytearray):
            buffer[:] = bytes(len(buffer))
