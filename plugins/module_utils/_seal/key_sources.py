# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of unseal keys and tokens from files and commands."""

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
LONGEST_SHARE = 65  # bytes; a share is one byte longer than the key, and a PGP-encrypted share is far longer
SHORTEST_SHARE = 16
LIKE_SHARE = re.compile(r"(?=.*[0-9])(?=.*[A-Za-z])[A-Za-z0-9+/]{20,}={0,2}")
NAMED = re.compile(r"^[A-Za-z_][A-Za-z0-9_]*=(?=[^=])|^[A-Za-z0-9]*_[A-Za-z0-9_]*=$")
ESCAPES = re.compile(r"\x1b\[[0-9;?]*[ -/]*[@-~]")  # terminal colour codes, which script(1) and tmux save
PRINTED = re.compile(r"^\s*(?:(Unseal|Recovery) Key \d+|Initial Root (Token)):\s*(\S+)\s*$", re.MULTILINE)

# The field names of the keys in the response of `sys/init` and in the output of `operator init`.
UNSEAL_KEY_FIELDS = ("keys_base64", "keys", "unseal_keys_b64", "unseal_keys_hex")
RECOVERY_KEY_FIELDS = ("recovery_keys_base64", "recovery_keys", "recovery_keys_b64", "recovery_keys_hex")

VAULT_HEADER = b"$ANSIBLE_VAULT;"
# The decrypted content of Ansible Vault files, by path. Only the controller has the password, so it passes the content in.
DECRYPTED: dict[str, bytes] = {}


def share_bytes(share: str) -> bytes | None:
    """Decode a key share from hexadecimal or base64. Return None for anything else, such as a PGP-encrypted share."""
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
    """Return the unseal keys in `content` or, if it has none, the recovery keys.

    Recovery keys become unseal keys when a cluster migrates away from auto-unseal.

    Accepts the response of `sys/init`, the output of `operator init`, a list, shell variables, or notes with one key per line. If any
    word looks like a damaged key, all words are returned, so that the caller's `share_bytes` check fails.
    """
    values = parsed(content)
    if values is None:
        words = _words(_text_of(content))
        shares = [word for word in words if share_bytes(word)]
        return shares if shares and not any(LIKE_SHARE.fullmatch(word) for word in words if word not in shares) else words
    for name in (*UNSEAL_KEY_FIELDS, *RECOVERY_KEY_FIELDS):
        if values.get(name):
            return [str(share).strip() for share in values[name]]
    return []


def damaged_line(content: bytes | None) -> int:
    """Return the number of the first line with a word that looks like a key share but is invalid, or 0."""
    for number, line in enumerate(_text_of(content).splitlines(), 1):
        if any(LIKE_SHARE.fullmatch(word) and not share_bytes(word) for word in _words(line)):
            return number
    return 0


def _words(text: str) -> list[str]:
    """Split non-JSON text into words, dropping quotes, commas and variable names."""
    if any(line.lstrip().startswith("{") for line in text.splitlines()):
        return []
    found = [word for word in re.split(r"[\s,;\"'\[\]]+", text) if word]
    return [bare for word in found for bare in [word if LIKE_SHARE.fullmatch(word) else NAMED.sub("", word)] if bare]


def fault_of(content: bytes | None, wanted: str) -> str:
    """Return the phrase "contains no `wanted`" for an error message, with the reason if `content` is empty or invalid JSON."""
    text = _text_of(content).strip()
    reason = "" if text else " (it is empty)"
    if text.startswith("{"):
        try:
            json.loads(text)
        except json.JSONDecodeError as exc:
            reason = f" (it is not valid JSON: line {exc.lineno}, column {exc.colno})"
    return f"contains no {wanted}{reason}"


def has_recovery_keys(content: bytes | None) -> bool:
    """Return whether `content` has recovery keys, as the `sys/init` response of an auto-unseal cluster does."""
    values = parsed(content) or {}
    return any(values.get(name) for name in RECOVERY_KEY_FIELDS)


def token_in(content: bytes | None) -> str | None:
    """Return the token from a `sys/init` or login response, or the only word of a plain file. Return None if there is none."""
    values = parsed(content)
    if values is None:
        words = [word for word in _words(_text_of(content)) if word != "export"]
        return words[0] if len(words) == 1 else None
    token = values.get("root_token") or (values.get("auth") or {}).get("client_token")
    return token if isinstance(token, str) else None


def word(value: t.Any, what: str) -> str:
    """Return `value` stripped, for use in an HTTP header. Raises KeyStoreError, without showing the value, if it is not one word."""
    text = str(value or "").strip()
    if not all("!" <= character <= "~" for character in text):
        raise KeyStoreError(f"the {what} is not a single word of printable ASCII characters")
    return text


def from_file(path: str) -> bytes:
    """Return the content of a key file or token file. Raises KeyStoreError if it cannot be read."""
    try:
        with open(path, "rb") as stream:
            return decrypted(path, stream.read())
    except OSError as exc:
        raise KeyStoreError(f"{path} cannot be read: {exc.strerror}") from exc


def decrypted(path: str, content: bytes) -> bytes:
    """Return a file's plaintext. Raises KeyStoreError if it is encrypted with Ansible Vault and the controller did not decrypt it."""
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
        if not os.path.isfile(path):  # Reading from a pipe would consume its content.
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
    """Run `ARGV read` and return its output, or None if that is empty. Raises KeyStoreError if the command fails."""
    return call(argv, "read").strip() or None


def call(argv: t.Sequence[str], verb: str, data: bytes = b"") -> bytes:
    """Run `ARGV VERB` with `data` on standard input, and return its output. Raises KeyStoreError if the command fails."""
    try:
        done = subprocess.run([*argv, verb], input=data, capture_output=True, timeout=COMMAND_TIMEOUT, check=False)
    except OSError as exc:
        raise KeyStoreError(f"{argv[0]} {verb} failed: {exc.strerror}") from exc
    except subprocess.TimeoutExpired:
        raise KeyStoreError(f"{argv[0]} {verb} timed out after {COMMAND_TIMEOUT} s") from None
    if done.returncode != 0:
        hint = "; if nothing is stored yet, it must print nothing and exit with status 0" if verb == "read" else ""
        raise KeyStoreError(f"{argv[0]} {verb} failed with status {done.returncode}{hint}")
    return done.stdout


def parsed(content: bytes | None) -> dict[str, t.Any] | None:
    """Parse a JSON object, a JSON list of keys or the output of `operator init` into a dictionary. Return None for anything else."""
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
    """Decode `content`, dropping a byte order mark and terminal colour codes."""
    return ESCAPES.sub("", (content or b"").decode(json.detect_encoding(content or b""), "replace")).lstrip("\ufeff")


def seal_key_in(content: bytes) -> bytes:
    """Decode a static seal key of 32 bytes, given raw, in hexadecimal or in base64. Return b"" for anything else."""
    if len(content) == 32:
        return content
    text = _text_of(content).strip().replace("-", "+").replace("_", "/")
    key = share_bytes(text + "=" * (len(text) == 43)) or b""
    return key if len(key) == 32 else b""


def seal_key_from_file(path: str) -> bytes:
    """Return the static seal key in a file, or b"" if `path` is empty. Raises KeyStoreError if the file has no valid key."""
    key = seal_key_in(from_file(path)) if path else b""
    if path and not key:
        raise KeyStoreError(f"{path} has no seal key: expected 32 bytes, as they are, in hexadecimal or in base64")
    return key
