# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Verification of a detached OpenPGP signature with gpgv."""

from __future__ import annotations

import pathlib
import re
import subprocess
import tempfile

from ....module_utils._base.errors import RaftError
from ....module_utils._cluster.seal.pgp import public_keys_in

STATUS_ERRORS = {
    "BADSIG": "it was changed after it was signed",
    "REVKEYSIG": "the key that signed it has been revoked",
    "EXPSIG": "its signature has expired",
    "NO_PUBKEY": "it was signed with another key",
}


class Revoked(RaftError):
    """A file was signed with a key that has been revoked."""


def verify(content: bytes, signature: bytes, key: bytes, fingerprint: str) -> bool:
    """Raise RaftError unless `key` has signed `content`, and return whether that key has expired.

    If `fingerprint` is given, only the primary key with that fingerprint and its subkeys count.
    """
    with tempfile.TemporaryDirectory() as home:
        for name, data in (("keyring", keyring(key)), ("signature", signature), ("content", content)):
            pathlib.Path(home, name).write_bytes(data)
        command = [
            "gpgv",
            "--homedir",
            home,
            "--status-fd",
            "1",
            "--keyring",
            f"{home}/keyring",
            f"{home}/signature",
            f"{home}/content",
        ]
        try:
            process = subprocess.run(
                command, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace", check=False
            )
        except FileNotFoundError:
            raise RaftError(
                "the controller has no gpgv. Install the package gpgv (on RHEL: gnupg2), or gnupg on macOS"
            ) from None
    # The exit status does not tell an expired or revoked key, so only the status lines count.
    error = RaftError("its signature cannot be read")
    for report in re.split(r"(?m)^\[GNUPG:\] NEWSIG.*", process.stdout):
        status = dict(re.findall(r"(?m)^\[GNUPG:\] (\w+) ?(.*)", report))
        if words := [word for word in STATUS_ERRORS if word in status]:
            error_class = Revoked if words[0] == "REVKEYSIG" else RaftError
            error = error_class(STATUS_ERRORS[words[0]])
        elif "VALIDSIG" in status:
            signer = status["VALIDSIG"].split()[-1]
            if fingerprint in ("", signer):
                return "EXPKEYSIG" in status
            error = RaftError(f"it was signed with the key {signer}, and the publisher's is {fingerprint}")
    raise error


def keyring(key: bytes) -> bytes:
    """Return all keys in a key file in binary form, because gpgv cannot read ASCII armor.

    Raise RaftError if it has none.
    """
    keys = public_keys_in(key)
    if not keys:
        raise RaftError("the key file holds no PGP public key")
    return b"".join(keys)
