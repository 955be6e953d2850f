# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

import base64
import json

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._errors import KeyStoreError
from ansible_collections.holdfast.raft.plugins.module_utils._seal.key_sources import (
    damaged_line,
    from_command,
    from_file,
    share_bytes,
    shares_in,
    token_in,
)

ANSWER = json.dumps({"keys": ["aa", "bb"], "keys_base64": ["qg==", "uw=="], "root_token": "s.root"}).encode()


@pytest.mark.parametrize(
    ("content", "shares", "token"),
    [
        (ANSWER, ["qg==", "uw=="], "s.root"),
        (b'{"keys": ["aa"], "root_token": "x"}', ["aa"], "x"),
        (b'{"unseal_keys_b64": ["qg=="], "root_token": "x"}', ["qg=="], "x"),
        (b'{"auth": {"client_token": "s.login"}}', [], "s.login"),
        (b"aa\nbb\n", ["aa", "bb"], None),
        (b"s.token\n", ["s.token"], "s.token"),
        (b"", [], None),
        (None, [], None),
        (b"{broken", [], None),
        (ANSWER.replace(b" ", b"")[:20], [], None),  # This contains a key.
        (b'{"root_token": 5}', [], None),
        (
            b"Unseal Key 1: qg==\r\nUnseal Key 2: uw==\r\n\r\nInitial Root Token: s.root\r\n\r\nVault is",
            ["qg==", "uw=="],
            "s.root",
        ),
        (b"Recovery Key 1: qg==\n\nInitial Root Token: s.root\n", ["qg=="], "s.root"),
        (b"\xef\xbb\xbfs.token\r\n", ["s.token"], "s.token"),
    ],
)
def test_keys_and_token_are_parsed(content: bytes | None, shares: list[str], token: str | None) -> None:
    assert shares_in(content) == shares
    assert token_in(content) == token


SHARES = [base64.b64encode(bytes([number]) * 33).decode() for number in (3, 250, 77)]
OFF = "\x1b[0m"
KEPT = {
    "one a line, with Windows' line ends": "\r\n".join(SHARES),
    "copied from a terminal": "".join(f"{OFF}Unseal Key {n}: {key}{OFF}\r\n" for n, key in enumerate(SHARES, 1))
    + f"{OFF}\r\n{OFF}Initial Root Token: hvs.CAESIJ0{OFF}\r\n",
    "a list": json.dumps(SHARES, indent=2),
    "with commas": ", ".join(SHARES),
    "variables of a shell": "".join(f"export VAULT_UNSEAL_KEY_{n}='{key}'\n" for n, key in enumerate(SHARES, 1)),
    "notes": "# the shares of production/europe/west, 2026\n" + "".join(f"{n}. {key}\n" for n, key in enumerate(SHARES, 1)),
    "numbered": "".join(f"Key {n}: {key}\n" for n, key in enumerate(SHARES, 1)),
    "YAML": "unseal_keys_b64:\n" + "".join(f"- {key}\n" for key in SHARES),
    "in hexadecimal": "\n".join(base64.b64decode(key).hex().upper() for key in SHARES),
}


@pytest.mark.parametrize("form", KEPT)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_keys_are_read_in_common_formats(form: str, encoding: str) -> None:
    found = shares_in(KEPT[form].encode(encoding))
    assert [share_bytes(share) for share in found] == [share_bytes(share) for share in SHARES]
    assert damaged_line(KEPT[form].encode(encoding)) == 0


def test_a_truncated_key_is_reported() -> None:
    """The user should know, even if the other keys are sufficient."""
    text = f"# shares\n{SHARES[0]}\n{SHARES[1][:-3]}\n{SHARES[2]}\n".encode()
    assert not all(map(share_bytes, shares_in(text)))
    assert damaged_line(text) == 3


@pytest.mark.parametrize(
    "text", ["s.token", "\x1b[0ms.token\x1b[0m\r\n", "VAULT_TOKEN=s.token\n", "export BAO_TOKEN='s.token'", '"s.token"']
)
def test_a_token_is_read_in_common_formats(text: str) -> None:
    assert token_in(text.encode()) == "s.token"


def test_keys_are_read_from_a_command() -> None:
    assert from_command(["/bin/echo", "a"]) == b"a read"
    assert from_command(["/bin/true"]) is None
    for argv, text in ((["/bin/false"], "/bin/false read failed with status 1"), (["/no/such"], "/no/such read failed: No such file")):
        with pytest.raises(KeyStoreError, match=text):
            from_command(argv)


def test_a_missing_file_is_reported() -> None:
    with pytest.raises(KeyStoreError, match="/no/such cannot be read: No such file or directory"):
        from_file("/no/such")
