# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's side of secret files: Ansible Vault with the run's passwords, for plugins and for modules."""

from __future__ import annotations

import base64
import contextlib
import json
import os
import socketserver
import typing as t

from ansible.errors import AnsibleError
from ansible.parsing.vault import AnsibleVaultFormatError, VaultLib

from ...module_utils._base import secret_files
from ...module_utils._base.errors import KeyStoreError
from .task_socket import serve, task_environment

OPTIONS = ("shares_file", "cluster_shares_file", "token_file", "seal_key_file", "previous_seal_key_file")


class VaultCipher:
    """Encryption and decryption with the passwords that Ansible has loaded."""

    def __init__(self, vault: VaultLib) -> None:
        self._vault = vault

    def decrypt(self, ciphertext: bytes) -> bytes:
        return self._open(ciphertext)[0]

    def encrypt(self, plaintext: bytes, model: bytes) -> bytes:
        # A label need not match the one on the command line, so the password is the one that really opens the model.
        _plaintext, password = self._open(model)
        try:
            return bytes(self._vault.encrypt(plaintext, secret=password, vault_id=_vault_id(model)))
        except AnsibleError as exc:
            raise KeyStoreError(str(exc)) from None

    def _open(self, ciphertext: bytes) -> tuple[bytes, t.Any]:
        """Return the plaintext and the password that decrypted it."""
        try:
            plaintext, _label, password = self._vault.decrypt_and_get_vault_id(ciphertext)
        except (AnsibleVaultFormatError, ValueError):
            raise KeyStoreError("it is damaged, for example by a merge; restore it from git or a backup") from None
        except AnsibleError:
            cause = "no password of this run opens it" if self._vault.secrets else "this run has no vault password"
            if vault_id := _vault_id(ciphertext):
                cause += f" (its vault ID is {vault_id})"
            raise KeyStoreError(f"{cause}; {secret_files.PASSWORD_ADVICE}") from None
        return bytes(plaintext), password


def _vault_id(ciphertext: bytes) -> str | None:
    """Return the label in a header such as `$ANSIBLE_VAULT;1.2;AES256;production`."""
    fields = ciphertext.splitlines()[0].decode("utf-8", "replace").split(";")
    return fields[3].strip() if len(fields) > 3 else None


class _CipherHandler(socketserver.StreamRequestHandler):
    """The handler of one request from a SocketCipher."""

    timeout = secret_files.SOCKET_TIMEOUT_S

    def handle(self) -> None:
        cipher = secret_files.cipher
        with contextlib.suppress(OSError, ValueError):  # The module was interrupted.
            request = json.loads(self.rfile.readline())
            arguments = map(bytes.fromhex, request["arguments"])
            try:
                result = cipher.encrypt(*arguments) if request["operation"] == "encrypt" else cipher.decrypt(*arguments)
                response = {"result": result.hex()}
            except KeyStoreError as exc:
                response = {"error": str(exc)}
            self.wfile.write(json.dumps(response).encode())


def use_passwords(loader: t.Any) -> None:
    """Let this process and its forks read and write encrypted files."""
    secret_files.cipher = VaultCipher(loader._vault)


def read(loader: t.Any, path: str) -> bytes:
    """Return the plain content of a file. Raise OSError, or KeyStoreError if the run has no password for it."""
    if secret_files.is_encrypted(path):
        use_passwords(loader)
    return secret_files.read(path)


def can_serve_cipher(action: t.Any) -> bool:
    """Return whether the task's module runs on the controller, while the task lasts, and as this user or root."""
    connection = action._connection
    if connection.transport.rpartition(".")[2] != "local" or action._task.async_val:
        return False
    return not connection.become or connection.become.get_option("become_user") == "root"


@contextlib.contextmanager
def serve_cipher(action: t.Any) -> t.Iterator[None]:
    """Let the modules that `action` runs meanwhile read and write encrypted files. They never get a password."""
    if not action._loader._vault.secrets or not can_serve_cipher(action):
        yield
        return
    use_passwords(action._loader)
    with serve(_CipherHandler) as address, task_environment(action._task, {secret_files.SOCKET_VARIABLE: address}):
        yield


def with_decrypted_files(loader: t.Any, options: t.Mapping[str, t.Any]) -> dict[str, t.Any]:
    """Add the decrypted_files option for a module on the controller that cannot be served the cipher.

    A file that cannot be decrypted is skipped here. The module reports it if it needs that file.
    """
    files = {}
    for name in OPTIONS:
        expanded = os.path.expanduser(os.path.expandvars(str(options.get(name) or "")))
        path = os.path.join(loader.get_basedir(), expanded)
        if secret_files.is_encrypted(path):
            with contextlib.suppress(OSError, KeyStoreError):
                files[os.path.realpath(path)] = base64.b64encode(read(loader, path)).decode()
    return {**options, "decrypted_files": files} if files else dict(options)
