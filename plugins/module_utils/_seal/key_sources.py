# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading unseal shares and tokens from files and programs. Private to holdfast.raft."""

from __future__ import annotations

import base64
import binascii
import glob
import json
import os
import re
import subprocess
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._errors import KeyStoreError

COMMAND_TIMEOUT = 60  # seconds
LONGEST_SHARE = 65  # bytes: a share is one byte longer than the key, and what PGP has encrypted is far longer
SHORTEST_SHARE = 16
LIKE_SHARE = re.compile(r"(?=.*[0-9])(?=.*[A-Za-z])[A-Za-z0-9+/]{20,}={0,2}")
NAMED = re.compile(r"^[A-Za-z_][A-Za-z0-9_]*=(?=[^=])|^[A-Za-z0-9]*_[A-Za-z0-9_]*=$")
ESCAPES = re.compile(r"\x1b\[[0-9;?]*[ -/]*[@-~]")  # colours of a terminal, as script(1) and tmux save them
PRINTED = re.compile(r"^\s*(?:(Unseal|Recovery) Key \d+|Initial Root (Token)):\s*(\S+)\s*$", re.MULTILINE)

# What the shares are called in the answer of C(sys/init), and by C(operator init).
OF_UNSEAL = ("keys_base64", "keys", "unseal_keys_b64", "unseal_keys_hex")
OF_RECOVERY = ("recovery_keys_base64", "recovery_keys", "recovery_keys_b64", "recovery_keys_hex")

VAULT_HEADER = b"$ANSIBLE_VAULT;"
# The plain content of files that are encrypted with Ansible Vault, by path. Only the controller has the password, so it hands them in.
DECRYPTED: dict[str, bytes] = {}


def share_bytes(share: str) -> bytes | None:
    """The bytes of a share, hexadecimal or base64; None for what cannot be a share that opens a seal: a word, or one that is encrypted."""
    text = share.strip()
    try:
        content = bytes.fromhex(text)
    except ValueError:
        try:
            content = base64.b64decode(text, validate=True)
        except (binascii.Error, ValueError):
            return None
    return content if SHORTEST_SHARE <= len(content) <= LONGEST_SHARE and len(text.split()) == 1 else None


def shares_in(content: bytes | None) -> list[str]:
    """The unseal shares in C(content), however people keep them: the answer of C(sys/init), what C(operator init) prints, a list, variables
    of a shell, notes with a share in each line. Where a word may be a damaged share, all words: C(share_bytes) judges them. Where there are
    none, the recovery shares: they become unseal shares when a cluster leaves its automatic seal."""
    values = parsed(content)
    if values is None:
        words = _words(_text_of(content))
        shares = [word for word in words if share_bytes(word)]
        return shares if shares and not any(LIKE_SHARE.fullmatch(word) for word in words if word not in shares) else words
    for name in (*OF_UNSEAL, *OF_RECOVERY):
        if values.get(name):
            return [str(share).strip() for share in values[name]]
    return []


def damaged_line(content: bytes | None) -> int:
    """The number of the first line with a word that looks like a share and is none; 0 when there is none."""
    for number, line in enumerate(_text_of(content).splitlines(), 1):
        if any(LIKE_SHARE.fullmatch(word) and not share_bytes(word) for word in _words(line)):
            return number
    return 0


def _words(text: str) -> list[str]:
    """The words of a text that is no JSON, without quotes, commas and the names of variables."""
    if any(line.lstrip().startswith("{") for line in text.splitlines()):
        return []
    found = [word for word in re.split(r"[\s,;\"'\[\]]+", text) if word]
    return [bare for word in found for bare in [word if LIKE_SHARE.fullmatch(word) else NAMED.sub("", word)] if bare]


def fault_of(content: bytes | None, wanted: str) -> str:
    """That there are no C(wanted) (unseal shares, token) in C(content), and why, as the end of a sentence."""
    text = _text_of(content).strip()
    reason = "" if text else " (it is empty)"
    if text.startswith("{"):
        try:
            json.loads(text)
        except json.JSONDecodeError as exc:
            reason = f" (it is not valid JSON: line {exc.lineno}, column {exc.colno})"
    return f"contains no {wanted}{reason}"


def has_recovery_keys(content: bytes | None) -> bool:
    """Whether C(content) is the answer of C(sys/init) of a cluster with an automatic seal, which has no unseal shares."""
    values = parsed(content) or {}
    return any(values.get(name) for name in OF_RECOVERY)


def token_in(content: bytes | None) -> str | None:
    """The token in the answer of C(sys/init) or of a login, or the only word of a plain file."""
    values = parsed(content)
    if values is None:
        words = [word for word in _words(_text_of(content)) if word != "export"]
        return words[0] if len(words) == 1 else None
    token = values.get("root_token") or (values.get("auth") or {}).get("client_token")
    return token if isinstance(token, str) else None


def word(value: t.Any, what: str) -> str:
    """C(value) without the blanks and line ends around it, as it goes into a header. Raises CustodyError, which never shows it."""
    text = str(value or "").strip()
    if not all("!" <= character <= "~" for character in text):
        raise KeyStoreError(f"the {what} is not a single word of printable ASCII characters")
    return text


def from_file(path: str) -> bytes:
    """The content of a file of shares or of a token. Raises CustodyError when it cannot be read."""
    try:
        with open(path, "rb") as stream:
            return decrypted(path, stream.read())
    except OSError as exc:
        raise KeyStoreError(f"{path} cannot be read: {exc.strerror}") from exc


def decrypted(path: str, content: bytes) -> bytes:
    """Return the plain content of a file. Raise CustodyError if it is encrypted with Ansible Vault and was not handed in."""
    if not content.startswith(VAULT_HEADER):
        return content
    if os.path.realpath(path) not in DECRYPTED:
        raise KeyStoreError(
            f"{path} is encrypted with Ansible Vault and was not decrypted: give its password with --ask-vault-pass or "
            "--vault-password-file, and run the task on the controller"
        )
    return DECRYPTED[os.path.realpath(path)]


def is_vault_encrypted(path: str) -> bool:
    """Return True for a file that is encrypted with Ansible Vault."""
    try:
        if not os.path.isfile(path):  # To look into a pipe would empty it.
            return False
        with open(path, "rb") as stream:
            return stream.read(len(VAULT_HEADER)) == VAULT_HEADER
    except OSError:
        return False


def saved_key_files(directories: t.Iterable[str], ending: str = "keys.json") -> list[str]:
    """Return the key files that the playbooks have saved for old snapshots in these directories, the oldest first."""
    found = {path for directory in directories for path in glob.glob(f"{glob.escape(directory)}/*.{ending}") if os.path.isfile(path)}
    return sorted(found, key=os.path.getmtime)


def from_command(argv: t.Sequence[str]) -> bytes | None:
    """What C(ARGV read) prints, None when that is nothing. Raises CustodyError when it fails."""
    return call(argv, "read").strip() or None


def call(argv: t.Sequence[str], verb: str, data: bytes = b"") -> bytes:
    """Runs C(ARGV VERB) with C(data) on standard input; returns its output. Raises CustodyError when it fails."""
    try:
        done = subprocess.run([*argv, verb], input=data, capture_output=True, timeout=COMMAND_TIMEOUT, check=False)
    except OSError as exc:
        raise KeyStoreError(f"{argv[0]} {verb} failed: {exc.strerror}") from exc
    except subprocess.TimeoutExpired:
        raise KeyStoreError(f"{argv[0]} {verb} timed out after {COMMAND_TIMEOUT} s") from None
    if done.returncode != 0:
        hint = "; while nothing is kept yet, it has to print nothing and end with status 0" if verb == "read" else ""
        raise KeyStoreError(f"{argv[0]} {verb} failed with status {done.returncode}{hint}")
    return done.stdout


def parsed(content: bytes | None) -> dict[str, t.Any] | None:
    """The JSON object that C(content) is, or the same of a list of shares, or of the text that C(operator init) prints; None for anything
    else."""
    text = _text_of(content)
    try:
        values = json.loads(text)
    except ValueError:
        return _printed(text)
    if isinstance(values, list) and values and all(isinstance(value, str) for value in values):
        return {"keys_base64": values}
    return values if isinstance(values, dict) else None


def _printed(text: str) -> dict[str, t.Any] | None:
    found: dict[str, list[str]] = {"Unseal": [], "Recovery": [], "Token": []}
    for key, token, value in PRINTED.findall(text):
        found[key or token].append(value)
    if not any(found.values()):
        return None
    return {"keys_base64": found["Unseal"], "recovery_keys_base64": found["Recovery"], "root_token": "".join(found["Token"][:1])}


def _text_of(content: bytes | None) -> str:
    """Without the mark that some editors and shells put before it, and without the colours of a terminal."""
    return ESCAPES.sub("", (content or b"").decode(json.detect_encoding(content or b""), "replace")).lstrip("\ufeff")


def seal_key_in(content: bytes) -> bytes:
    """Return the static seal key that is given as 32 bytes, in hexadecimal or in base64. Return no bytes for anything else."""
    if len(content) == 32:
        return content
    text = _text_of(content).strip().replace("-", "+").replace("_", "/")
    key = share_bytes(text + "=" * (len(text) == 43)) or b""
    return key if len(key) == 32 else b""


def seal_key_from_file(path: str) -> bytes:
    """Return the static seal key of a file, or no bytes without a path. Raise CustodyError if the file has none."""
    key = seal_key_in(from_file(path)) if path else b""
    if path and not key:
        raise KeyStoreError(f"{path} has no seal key: expected 32 bytes, as they are, in hexadecimal or in base64")
    return key
