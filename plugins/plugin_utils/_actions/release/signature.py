# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Verification of a detached OpenPGP signature with gpgv."""

from __future__ import annotations

import base64
import pathlib
import re
import subprocess
import tempfile

from ....module_utils._base.errors import RaftError

BLOCK = re.compile(r"-----BEGIN PGP PUBLIC KEY BLOCK-----(.*?)-----END PGP PUBLIC KEY BLOCK-----", re.DOTALL)
REVOKED = "the key that signed it has been revoked"
STATUS_ERRORS = {
    "BADSIG": "it was changed after it was signed",
    "REVKEYSIG": REVOKED,
    "EXPSIG": "its signature has expired",
    "NO_PUBKEY": "it was signed with another key",
}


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
    reason = "its signature cannot be read"
    for report in re.split(r"(?m)^\[GNUPG:\] NEWSIG.*", process.stdout):
        status = dict(re.findall(r"(?m)^\[GNUPG:\] (\w+) ?(.*)", report))
        if errors := [text for word, text in STATUS_ERRORS.items() if word in status]:
            reason = errors[0]
        elif "VALIDSIG" in status:
            signer = status["VALIDSIG"].split()[-1]
            if fingerprint in ("", signer):
                return "EXPKEYSIG" in status
            reason = f"it was signed with the key {signer}, and the publisher's is {fingerprint}"
    raise RaftError(reason)


def keyring(key: bytes) -> bytes:
    """Return all keys in a key file in binary form, because gpgv cannot read ASCII armor.

    Raise RaftError if it has none.
    """
    text = key.decode("utf-16" if key[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8", "replace")
    try:
        blocks = []
        for block in BLOCK.findall(text):
            base64_lines = re.findall(r"(?m)^\s*([A-Za-z0-9+/]+=*)\s*$", block)
            blocks.append(base64.b64decode("".join(base64_lines)))
    except ValueError:
        blocks = []
    if not blocks and key[:1] not in (b"\x98", b"\x99", b"\xc6"):  # The tags of a public key packet.
        raise RaftError("the key file holds no PGP public key")
    return b"".join(blocks) or key
