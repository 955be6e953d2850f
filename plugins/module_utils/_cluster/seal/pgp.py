# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""PGP-encrypted key shares: public keys and messages in GnuPG's formats.

The server does the encryption. The key holder's own GnuPG does the decryption, so the private key never leaves it.
"""

from __future__ import annotations

import base64
import os
import re
import subprocess
import textwrap
import typing as t

from ..._base import durable, ephemeral
from ..._base.errors import KeyStoreError, os_error_as
from ..._base.reading import decode

KEY_BLOCK = re.compile(r"-----BEGIN PGP PUBLIC KEY BLOCK-----(.*?)-----END PGP PUBLIC KEY BLOCK-----", re.DOTALL)
HEADER_OR_CHECKSUM = re.compile(r"\w+:.*|=[A-Za-z0-9+/]{4}")
KEY_TAGS = (b"\x98", b"\x99", b"\x9a", b"\xc6")  # The first byte of a public key packet.
MESSAGE = "MESSAGE"
PASSPHRASE_TIMEOUT_S = 300  # seconds to allow for typing a passphrase


def public_key(path: str) -> str:
    """Read a public key (binary, ASCII-armoured or base64), and return it in base64 for `sys/init`.

    Raises KeyStoreError.
    """
    with os_error_as(KeyStoreError, f"the public key {path} cannot be read"), open(path, "rb") as stream:
        content = stream.read()
    keys = public_keys_in(content)
    if not keys:
        raise KeyStoreError(f"{path} is not a public PGP key: write one with gpg --export --armor NAME")
    return base64.b64encode(keys[0]).decode()


def public_keys_in(content: bytes) -> list[bytes]:
    """Return the keys in a file, in binary form. The list is empty if there is none, or if one is damaged."""
    if content.startswith(KEY_TAGS):
        return [content]
    text = decode(content)
    keys = []
    for block in KEY_BLOCK.findall(text) or [text]:
        lines = [line.strip() for line in block.splitlines()]
        base64_lines = [line for line in lines if not HEADER_OR_CHECKSUM.fullmatch(line)]
        try:
            keys.append(base64.b64decode("".join("".join(base64_lines).split()), validate=True))
        except ValueError:
            return []
    return keys if all(key.startswith(KEY_TAGS) for key in keys) else []


def message(encrypted: str) -> str:
    """Wrap a base64 message in ASCII armour, for `gpg --decrypt` and mail programs."""
    check = base64.b64encode(_crc24(base64.b64decode(encrypted)).to_bytes(3, "big")).decode()
    return f"-----BEGIN PGP {MESSAGE}-----\n\n{textwrap.fill(encrypted, 64)}\n={check}\n-----END PGP {MESSAGE}-----\n"


def _crc24(content: bytes) -> int:
    """Return the armour checksum (RFC 4880, 6.1). GnuPG 2.2 rejects some messages without it."""
    checksum = 0xB704CE
    for byte in content:
        checksum ^= byte << 16
        for _bit in range(8):
            checksum <<= 1
            if checksum & 0x1000000:
                checksum ^= 0x1864CFB
    return checksum & 0xFFFFFF


def is_message(content: bytes | None) -> bool:
    """Return whether `content` is an ASCII-armoured PGP message."""
    return decode(content or b"").lstrip().startswith(f"-----BEGIN PGP {MESSAGE}-----")


def decrypted(content: bytes, source: str) -> bytes:
    """Decrypt a message with GnuPG, which may prompt for a passphrase. Raises KeyStoreError."""
    command = ("gpg", "--quiet", "--decrypt")
    armour = decode(content).lstrip().encode()
    try:
        process = subprocess.run(command, input=armour, capture_output=True, timeout=PASSPHRASE_TIMEOUT_S, check=False)
    except FileNotFoundError:
        raise KeyStoreError(
            f"{source} is encrypted with PGP, and there is no gpg here to decrypt it: install GnuPG"
        ) from None
    except subprocess.TimeoutExpired:
        raise KeyStoreError(
            f"{source} was not decrypted in {PASSPHRASE_TIMEOUT_S} s: gpg waited for a passphrase"
        ) from None
    if process.returncode != 0:
        error_lines = process.stderr.decode("utf-8", "replace").strip().splitlines()
        reason = error_lines[-1].replace("gpg: ", "", 1) if error_lines else ""
        raise KeyStoreError(f"gpg cannot decrypt {source}: {reason}")
    return process.stdout


def write(directory: str, keys: t.Sequence[str], shares: t.Sequence[str]) -> list[str]:
    """Write each encrypted share (base64) to a file named after its PGP key, and return the paths. Raises OSError."""
    paths = files(directory, keys)
    durable.make_directories(directory, 0o700)
    for path, share in zip(paths, shares):
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
        with os.fdopen(descriptor, "w", encoding="ascii") as stream:
            stream.write(message(share))
            stream.flush()
            durable.sync_descriptor(stream.fileno())
        durable.sync_name(path)
    return paths


def files(directory: str, keys: t.Sequence[str]) -> list[str]:
    """Return the path in `directory` for each encrypted key share, named after its PGP key file in `keys`.

    If two names clash, the name of the key's directory is added. If they still clash, they are numbered.
    """
    parts = [os.path.splitext(os.path.abspath(key))[0].split(os.sep) for key in keys]
    names = [part[-1] for part in parts]
    if len(set(names)) < len(keys):
        names = ["-".join(part[-2:]) for part in parts]
    if len(set(names)) < len(keys):
        names = [f"{number}-{part[-1]}" for number, part in enumerate(parts, 1)]
    return [os.path.join(directory, f"{name}.asc") for name in names]


def check_place(directory: str, keys: t.Sequence[str], allow_ephemeral: bool) -> None:
    """Raise KeyStoreError if a key share would overwrite a file, or be lost with the container of an AWX job."""
    ephemeral.check(directory, allow_ephemeral, is_key=True)
    for path in files(directory, keys):
        if os.path.lexists(path):
            raise KeyStoreError(
                f"{path} already exists, and key shares are never overwritten: move it away; nothing was initialised"
            )
