# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading and writing of secret files, which may be encrypted with Ansible Vault. See decision 50.

Only Ansible's own process has the passwords. Code in that process or in a fork of it calls its cipher directly, and
any other module on the controller calls it through a socket.
"""

from __future__ import annotations

import json
import os
import re
import socket
import typing as t

from .durable import write_credential
from .errors import KeyStoreError
from .reading import decode

VAULT_HEADER = b"$ANSIBLE_VAULT;"
HEAD_BYTES = 8192  # The start of a file, in which its header is looked for.
# The lines that YAML, its comments, encrypt_string and git put around a ciphertext.
WRAPPING = re.compile(r"|---|#.*|Encryption successful|\S+:|(.*\s)?!vault\s*[|>][-+]?|([<=>|])\2{6}( .*)?")
CONFLICT_MARKER = re.compile(r"(?m)^(<{7}|={7}|>{7})")
# The marks of files that other programs have encrypted, each with what to do.
OTHER_CIPHERS = (
    (re.compile(rb"ENC\[AES256_GCM,data:"), "SOPS", "decrypt it with sops --decrypt"),
    (re.compile(rb"\A\s*(age-encryption\.org/|-----BEGIN AGE ENCRYPTED)"), "age", "decrypt it with age --decrypt"),
    (re.compile(rb"\A\0GITCRYPT\0"), "git-crypt", "run git-crypt unlock"),
)
SOCKET_VARIABLE = "HOLDFAST_CIPHER_SOCKET"
SOCKET_TIMEOUT_S = 60
PASSWORD_ADVICE = "give its password with --ask-vault-pass, --vault-password-file or --vault-id"

# Plaintext by real path, for a module that cannot reach the socket.
DECRYPTED: dict[str, bytes] = {}


class Cipher(t.Protocol):
    """Ansible Vault with the passwords of a run. Its methods raise KeyStoreError with advice for the operator."""

    def decrypt(self, ciphertext: bytes) -> bytes:
        """Return the plaintext."""

    def encrypt(self, plaintext: bytes, model: bytes) -> bytes:
        """Encrypt with the password and the vault ID of the ciphertext `model`."""


class SocketCipher:
    """The cipher that the task's action plugin serves."""

    def decrypt(self, ciphertext: bytes) -> bytes:
        return self._call("decrypt", ciphertext)

    def encrypt(self, plaintext: bytes, model: bytes) -> bytes:
        return self._call("encrypt", plaintext, model)

    @staticmethod
    def _call(operation: str, *arguments: bytes) -> bytes:
        address = os.environ.get(SOCKET_VARIABLE)
        if not address:
            raise KeyStoreError(f"{PASSWORD_ADVICE}, and run the task on the controller, without async or become_user")
        request = {"operation": operation, "arguments": [argument.hex() for argument in arguments]}
        try:
            with socket.socket(socket.AF_UNIX) as connection, connection.makefile("rb") as stream:
                connection.settimeout(SOCKET_TIMEOUT_S)
                connection.connect(address)
                connection.sendall(json.dumps(request).encode() + b"\n")
                response = json.load(stream)
        except (OSError, ValueError):
            raise KeyStoreError("the Ansible process that has the password does not respond; run again") from None
        if "error" in response:
            raise KeyStoreError(response["error"])
        return bytes.fromhex(response["result"])


cipher: Cipher = SocketCipher()


def is_encrypted(path: str) -> bool:
    """Return True for a secret file that is encrypted with Ansible Vault, also in a form that Ansible does not read."""
    return _holds_ciphertext(_head(path))


def has_vault_header(path: str) -> bool:
    """Return True for a file that Ansible itself decrypts as a whole, such as an inventory."""
    return _head(path).startswith(VAULT_HEADER)


def read(path: str) -> bytes:
    """Return a file's plaintext. Raises OSError, or KeyStoreError if it cannot be decrypted."""
    content = _stored_bytes(path)
    if not _holds_ciphertext(content[:HEAD_BYTES]):
        check_plain(content, path)
        return content
    if os.path.realpath(path) in DECRYPTED:
        return DECRYPTED[os.path.realpath(path)]
    try:
        return cipher.decrypt(_ciphertext(content))
    except KeyStoreError as exc:
        raise KeyStoreError(f"{path} is encrypted with Ansible Vault and cannot be decrypted: {exc}") from None


def check_plain(content: bytes, source: str) -> None:
    """Raise KeyStoreError if a program other than Ansible Vault has encrypted `content`."""
    for mark, program, remedy in OTHER_CIPHERS:
        if mark.search(content):
            raise KeyStoreError(
                f"{source} is encrypted with {program}: {remedy}, or read the keys with a command. See Use another "
                "tool in docs/operate/keys-in-git.md"
            )


def write(path: str, plaintext: bytes, like: str = "") -> None:
    """Replace a file atomically, with mode 0600, following symbolic links. Raises KeyStoreError.

    An encrypted file keeps its vault ID. Any other file is encrypted in the same way as the file `like`, if that is.
    """
    model = path if is_encrypted(path) else like
    write_credential(os.path.realpath(path), _encrypted_like(model, plaintext), 0o600)


def copy(source: str, path: str) -> None:
    """Copy a secret to `path`, which is then encrypted if either file was. Raises OSError or KeyStoreError."""
    if is_encrypted(source) and encryption_error(path):  # Its password is lost, so it takes that of the source.
        write_credential(os.path.realpath(path), _stored_bytes(source), 0o600)
    else:
        write(path, read(source), like=source)


def encryption_error(path: str) -> str:
    """Encrypt and decrypt a trial replacement of an encrypted file. Return why that failed, or ""."""
    try:
        _encrypted_like(path, b"trial")
    except KeyStoreError as exc:
        return str(exc)
    return ""


def same_content(first: str, second: str) -> bool:
    """Return True if both files exist and are known to have the same plaintext."""
    if not (os.path.isfile(first) and os.path.isfile(second)):
        return False
    try:
        return _stored_bytes(first) == _stored_bytes(second) or read(first) == read(second)
    except (OSError, KeyStoreError):
        return False


def _encrypted_like(model: str, plaintext: bytes) -> bytes:
    """Return `plaintext` in the form of the file `model`. A ciphertext is returned only after it has been decrypted."""
    if not is_encrypted(model):
        return plaintext
    try:
        ciphertext = cipher.encrypt(plaintext, _ciphertext(_stored_bytes(model)))
        if cipher.decrypt(ciphertext) != plaintext:
            raise KeyStoreError("a trial did not decrypt to the same content; check the installation of ansible-core")
    except (OSError, KeyStoreError) as exc:
        raise KeyStoreError(
            f"{model} is encrypted with Ansible Vault, and new keys cannot be encrypted: {exc}"
        ) from None
    return ciphertext


def _holds_ciphertext(content: bytes) -> bool:
    lines = _unwrapped_lines(content)
    return bool(lines) and lines[0].startswith(VAULT_HEADER)


def _ciphertext(content: bytes) -> bytes:
    """Return an encrypted file's content as `ansible-vault encrypt` writes it. Raises KeyStoreError."""
    if CONFLICT_MARKER.search(decode(content)):
        raise KeyStoreError("it is damaged by the conflict markers of a merge; restore it from git or a backup")
    header, *lines = _unwrapped_lines(content)
    if any(line.startswith(VAULT_HEADER) or b": " in line for line in lines):
        raise KeyStoreError("it has several values; put the plain keys into one file, and run ansible-vault encrypt")
    return b"\n".join([header, *lines, b""])


def _unwrapped_lines(content: bytes) -> list[bytes]:
    lines = (line.strip() for line in decode(content).splitlines())
    return [line.encode() for line in lines if not WRAPPING.fullmatch(line)]


def _head(path: str) -> bytes:
    """Return the start of a regular file, or b"" if it cannot be read."""
    try:
        if not os.path.isfile(path):  # Reading from a pipe would consume its content.
            return b""
        with open(path, "rb") as stream:
            return stream.read(HEAD_BYTES)
    except OSError:
        return b""


def _stored_bytes(path: str) -> bytes:
    with open(path, "rb") as stream:
        return stream.read()
