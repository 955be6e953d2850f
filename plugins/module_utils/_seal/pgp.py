# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Shares that are encrypted for their keepers: public keys and messages as GnuPG writes them. Private to holdfast.raft.

What is encrypted is done by the server; what is decrypted, by the keeper's own GnuPG, with the key that never leaves it.
"""

from __future__ import annotations

import base64
import binascii
import os
import subprocess
import textwrap
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils import _ephemeral
from ansible_collections.holdfast.raft.plugins.module_utils._errors import KeyStoreError

KEY, MESSAGE = "PUBLIC KEY BLOCK", "MESSAGE"
PATIENCE = 300  # seconds for somebody who has to type a passphrase


def public_key(path: str) -> str:
    """A public key (binary, with ASCII armour, or base64) as C(sys/init) takes it: base64. Raises CustodyError."""
    try:
        with open(path, "rb") as stream:
            content = stream.read()
    except OSError as exc:
        raise KeyStoreError(f"the public key {path} cannot be read: {exc.strerror}") from exc
    binary = _unarmoured(content, KEY) if b"-----BEGIN PGP" in content else content
    if binary and not binary[0] & 0x80:  # no PGP packet begins so
        try:
            binary = base64.b64decode(b"".join(binary.split()), validate=True)
        except binascii.Error:
            binary = b""
    if not binary or not binary[0] & 0x80:
        raise KeyStoreError(f"{path} is not a public PGP key: write one with gpg --export --armor NAME")
    return base64.b64encode(binary).decode()


def message(encrypted: str) -> str:
    """A message that came as base64, with the armour that C(gpg --decrypt) and mail programs know."""
    check = base64.b64encode(_crc24(base64.b64decode(encrypted)).to_bytes(3, "big")).decode()
    return f"-----BEGIN PGP {MESSAGE}-----\n\n{textwrap.fill(encrypted, 64)}\n={check}\n-----END PGP {MESSAGE}-----\n"


def _crc24(content: bytes) -> int:
    """The checksum of an armour (RFC 4880, 6.1). GnuPG 2.2 refuses some messages without it."""
    found = 0xB704CE
    for byte in content:
        found ^= byte << 16
        for _bit in range(8):
            found = (found << 1) ^ (0x1864CFB if found & 0x800000 else 0)
    return found & 0xFFFFFF


def is_message(content: bytes | None) -> bool:
    """Whether this is what C(message) writes."""
    return (content or b"").lstrip().startswith(f"-----BEGIN PGP {MESSAGE}-----".encode())


def decrypted(content: bytes, source: str) -> bytes:
    """What is in a message. GnuPG may ask for the passphrase in its own way. Raises CustodyError."""
    command = ("gpg", "--quiet", "--decrypt")
    try:
        done = subprocess.run(command, input=content, capture_output=True, timeout=PATIENCE, check=False)
    except FileNotFoundError:
        raise KeyStoreError(f"{source} is encrypted with PGP, and there is no gpg here to decrypt it: install GnuPG") from None
    except subprocess.TimeoutExpired:
        raise KeyStoreError(f"{source} was not decrypted in {PATIENCE} s: gpg waited for a passphrase") from None
    if done.returncode != 0:
        reason = "".join(done.stderr.decode("utf-8", "replace").strip().splitlines()[-1:]).replace("gpg: ", "", 1)
        raise KeyStoreError(f"gpg cannot decrypt {source}: {reason}")
    return done.stdout


def write(directory: str, keys: t.Sequence[str], shares: t.Sequence[str]) -> list[str]:
    """Each encrypted share (base64) in a file that is called after the key's; the files. Raises OSError."""
    paths = files(directory, keys)
    os.makedirs(directory, mode=0o700, exist_ok=True)
    for path, share in zip(paths, shares):
        with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600), "w", encoding="ascii") as stream:
            stream.write(message(share))
            stream.flush()
            os.fsync(stream.fileno())
    return paths


def files(directory: str, keys: t.Sequence[str]) -> list[str]:
    """Where C(write) puts them: called after the key's file; where two have one name, after its directory too, else numbered."""
    parts = [os.path.splitext(os.path.abspath(key))[0].split(os.sep) for key in keys]
    names = [part[-1] for part in parts]
    if len(set(names)) < len(keys):
        names = ["-".join(part[-2:]) for part in parts]
    if len(set(names)) < len(keys):
        names = [f"{number}-{part[-1]}" for number, part in enumerate(parts, 1)]
    return [os.path.join(directory, f"{name}.asc") for name in names]


def check_place(directory: str, keys: t.Sequence[str], allow_ephemeral: bool) -> None:
    """Raises CustodyError when a share would have to take the place of another file, or would be gone with a job's container."""
    _ephemeral.check(directory, allow_ephemeral)
    for path in files(directory, keys):
        if os.path.lexists(path):
            raise KeyStoreError(f"{path} is there already, and no share is ever overwritten: move it away; nothing was initialised")


def _unarmoured(content: bytes, kind: str) -> bytes:
    """The binary form; empty for another kind of text."""
    lines = [line.strip() for line in content.decode("ascii", "replace").splitlines()]
    try:
        begin, end = lines.index(f"-----BEGIN PGP {kind}-----"), lines.index(f"-----END PGP {kind}-----")
        body = lines[lines.index("", begin) + 1 : end]
        return base64.b64decode("".join(line for line in body if not line.startswith("=")), validate=True)
    except (ValueError, binascii.Error):
        return b""
