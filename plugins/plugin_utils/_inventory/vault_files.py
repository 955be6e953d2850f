# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decryption of key and token files that are encrypted with Ansible Vault. No plain copy is written."""

from __future__ import annotations

import base64
import contextlib
import os
import typing as t

from ansible.errors import AnsibleError

from ansible_collections.holdfast.raft.plugins.module_utils._errors import KeyStoreError
from ansible_collections.holdfast.raft.plugins.module_utils._seal.key_sources import VAULT_HEADER, is_vault_encrypted

OPTIONS = ("shares_file", "token_file", "seal_key_file", "previous_seal_key_file")


def read(loader: t.Any, path: str) -> bytes:
    """Return the plain content of a file. Raise OSError, or KeyStoreError if the run has no password for it."""
    with open(path, "rb") as stream:
        content = stream.read()
    if not content.startswith(VAULT_HEADER):
        return content
    try:
        return bytes(loader._vault.decrypt(content))
    except AnsibleError:
        raise KeyStoreError(
            f"{path} is encrypted with Ansible Vault and cannot be decrypted: give its password with --ask-vault-pass or "
            "--vault-password-file"
        ) from None


def with_decrypted_files(loader: t.Any, options: t.Mapping[str, t.Any]) -> dict[str, t.Any]:
    """Add the decrypted_files option for a module that runs on the controller.

    A file that cannot be decrypted is skipped here. The module reports it if it needs that file.
    """
    files = {}
    for name in OPTIONS:
        path = os.path.join(loader.get_basedir(), os.path.expanduser(os.path.expandvars(str(options.get(name) or ""))))
        if is_vault_encrypted(path):
            with contextlib.suppress(OSError, KeyStoreError):
                files[os.path.realpath(path)] = base64.b64encode(read(loader, path)).decode()
    return {**options, "decrypted_files": files} if files else dict(options)
