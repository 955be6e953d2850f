# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""PGP-encrypted key shares: public keys and messages in GnuPG's formats.

The server does the encryption. The key holder's own GnuPG does the decryption, so the private key never leaves it.
"""

from __future__ import annotations

import base64
import binascii
import os
import subprocess
import textwrap
import typing as t

from ..._base import durable, ephemeral
from ..._base.errors import KeyStoreError, os_error_as

KEY = "PUBLIC KEY BLOCK"
MESSAGE = "MESSAGE"
PASSPHRASE_TIMEOUT_S = 300  # seconds to allow for typing a passphrase


def public_key(path: str) -> str:
    """Read a public key (binary, ASCII-armoured or base64), and return it in base64 for `sys/init`.

    Raises KeyStoreError.
    """
    with os_error_as(KeyStoreError, f"the public key {path} cannot be read"), open(path, "rb") as stream:
        content = stream.read()
    binary = _unarmoured(content, KEY) if b"-----BEGIN PGP" in content else content
    if binary and not binary[0] & 0x80:  # every PGP packet starts with the high bit set
        try:
            binary = base64.b64decode(b"".join(binary.split()), validate=True)
        except binascii.Error:
            binary = b""
    if not binary or not binary[0] & 0x80:
        raise KeyStoreError(f"{path} is not a public PGP key: write one with gpg --export --armor NAME")
    return base64.b64encode(binary).decode()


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
    return (content or b"").lstrip().startswith(f"-----BEGIN PGP {MESSAGE}-----".encode())


def decrypted(content: bytes, source: str) -> bytes:
    """Decrypt a message with GnuPG, which may prompt for a passphrase. Raises KeyStoreError."""
    command = ("gpg", "--quiet", "--decrypt")
    try:
        process = subprocess.run(command, input=content, capture_output=True, timeout=PASSPHRASE_TIMEOUT_S, check=False)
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


def _unarmoured(content: bytes, kind: str) -> bytes:
    """Decode an ASCII-armoured block of this `kind`, or return b"" if there is none."""
    lines = [line.strip() for line in content.decode("ascii", "replace").splitlines()]
    try:
        begin = lines.index(f"-----BEGIN PGP {kind}-----")
        end = lines.index(f"-----END PGP {kind}-----")
        body = lines[lines.index("", begin) + 1 : end]
        return base64.b64decode("".join(line for line in body if not line.startswith("=")), validate=True)
    except (ValueError, binascii.Error):
        return b""
