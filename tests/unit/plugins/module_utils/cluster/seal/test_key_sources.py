# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

import base64
import json

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import KeyStoreError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.key_format import replace_shares
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.key_parser import (
    damaged_line,
    describe_missing,
    share_bytes,
    shares_in,
    skipped_line,
    token_in,
)
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.key_sources import from_command, from_file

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


@pytest.mark.parametrize(
    ("text", "token"),
    [
        ("# For the nightly job.\r\ns.token\r\n", "s.token"),
        ("s.token  # expires in May\n#s.old\n", "s.token"),
        ("my#token\n", "my#token"),
        ("export VAULT_ADDR=https://a.test:8200\nexport VAULT_TOKEN='s.token'\n# VAULT_TOKEN=s.old\n", "s.token"),
        ('BAO_TOKEN="s.token"\nVAULT_TOKEN=s.token\n', "s.token"),
        ("BAO_TOKEN=s.token\nVAULT_TOKEN=s.other\n", None),
        ("VAULT_ADDR=https://a.test:8200\nVAULT_TOKEN=\n", None),
        ("#s.old\n", None),
    ],
)
def test_a_token_file_may_have_comments_and_other_variables(text: str, token: str | None) -> None:
    assert token_in(text.encode()) == token


SHARES = [base64.b64encode(bytes([number]) * 33).decode() for number in (3, 250, 77)]
OFF = "\x1b[0m"
KEPT = {
    "one a line, with Windows' line ends": "\r\n".join(SHARES),
    "copied from a terminal": "".join(f"{OFF}Unseal Key {n}: {key}{OFF}\r\n" for n, key in enumerate(SHARES, 1))
    + f"{OFF}\r\n{OFF}Initial Root Token: hvs.CAESIJ0{OFF}\r\n",
    "a list": json.dumps(SHARES, indent=2),
    "labels on one line": ", ".join(f"Unseal Key {n}: {key}" for n, key in enumerate(SHARES, 1)),
    "a key holder first": "\n".join(["Unseal key 1: Alice", *SHARES]),
    "a list of key holders first": "\n".join(["keys:", "- Alice", "- Bob", *SHARES]),
    "numbered like comments": "keys:\n{}\n#2 {}\n#3 {}".format(*SHARES),
    "with commas": ", ".join(SHARES),
    "variables of a shell": "".join(f"export VAULT_UNSEAL_KEY_{n}='{key}'\n" for n, key in enumerate(SHARES, 1)),
    "notes": "# the shares of production/europe/west, 2026\n"
    + "".join(f"{n}. {key}\n" for n, key in enumerate(SHARES, 1)),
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


A, B, C = SHARES
KUBECTL = 'Defaulted container "vault" out of: vault, init\n'
INIT_JSON = json.dumps({"unseal_keys_b64": SHARES, "root_token": "s.root"}, indent=2)
TOKEN_LINE = "\nInitial Root Token: s.root (revoke it)\n"
HEX_ITEMS = "".join(f"- {base64.b64decode(key).hex()}\n" for key in SHARES)
EDITED = {
    "notes": f"Unseal Key 1: {A} (safe A)\nUnseal Key 2: {B}\nUnseal Key 3: {C}, Eva # away{TOKEN_LINE}",
    "other labels": f"- Unseal Key 1 (Ann): `{A}`\nunseal key 2: {B}\nEva: {C}{TOKEN_LINE}",
    "wrapped": f"Unseal Key 1:\n{A}\nUnseal Key 2:\n{B}\nUnseal Key 3:\n{C}{TOKEN_LINE}",
    "a fingerprint": (
        f"Unseal Key 1: {A}\nUnseal Key 2: {B}\nUnseal Key 3: {C}\n"
        f"Unseal Key 4: with Bob, PGP {'4F2A' * 10}{TOKEN_LINE}"
    ),
    "one handed out": f"Unseal Key 1: {A}\nUnseal Key 2: {B}\nUnseal Key 3: {C}\nUnseal Key 4: with Bob{TOKEN_LINE}",
    "kubectl": f'{KUBECTL}{{"level": "info"}}\n{INIT_JSON}\nConnection closed.\n',
    "YAML": f"{KUBECTL}recovery_keys_b64: []\nroot_token: s.root\nunseal_keys_b64:\n- {A} # Ann\n- '{B}'\n- {C}\n"
    f"unseal_keys_hex:\n{HEX_ITEMS}unseal_shares: 3\n",
    "like YAML": f"keys: {A}, {B}\nEva: {C}\nroot_token: s.root\n",
    "flow YAML": f'keys_base64: [{A}, {B},\n  {C}]\nroot_token:\xa0"s.root"\n',
}


@pytest.mark.parametrize("form", EDITED)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_an_edited_file_is_read_whole_and_can_be_rekeyed(form: str, encoding: str) -> None:
    content = EDITED[form].encode(encoding)
    assert (shares_in(content), token_in(content)) == (SHARES, "s.root")
    new_keys = [bytes([number]) * 33 for number in (201, 202, 203)]
    replaced = replace_shares(content, new_keys, 2)
    assert list(map(share_bytes, shares_in(replaced))) == new_keys
    assert replace_shares(replaced, list(map(base64.b64decode, SHARES)), 2) == content


@pytest.mark.parametrize(
    ("first", "second"),
    [(A, B[:-3]), (A, "lost"), ("with Ann", f"{B[:-3]} (safe B)"), ("with Ann", f"{B[:24]} {B[24:]}")],
)
def test_the_line_of_a_damaged_printed_key_is_named(first: str, second: str) -> None:
    content = f"Unseal Key 1: {first}\nUnseal Key 2: {second}\n".encode()
    assert not all(map(share_bytes, shares_in(content)))
    assert damaged_line(content) == 2


@pytest.mark.parametrize("value", [f"{B[:-3]} (safe B)", f"{B[:24]} {B[24:]}"])
def test_a_damaged_key_in_an_edited_line_is_skipped_if_there_are_others(value: str) -> None:
    content = f"# Unseal Key 1: {value}\nUnseal Key 1: {A}\nUnseal Key 2: {value}\n".encode()
    assert (shares_in(content), skipped_line(content)) == ([A], 3)


@pytest.mark.parametrize(("text", "line"), [(KUBECTL + INIT_JSON[:40], 4), (f"{INIT_JSON}\n{INIT_JSON}", 9)])
def test_the_line_of_incomplete_or_repeated_json_is_named(text: str, line: int) -> None:
    assert not shares_in(text.encode())
    assert f"line {line}," in describe_missing(text.encode(), "unseal keys")


@pytest.mark.parametrize(
    "note",
    [
        "Note on the initial root token: keep it offline",
        "Old Initial Root Token: s.old (revoked)",
        "root_token: below",
        "Holder of unseal key 4: Bob",
        "unseal key 4: Bob",
        "- Unseal Key 4: Bob",
        "# Unseal Key 4: Bob",
        "Unseal Key 4 (Bob): offline",
        "Unseal Key 4 (Bob): infra/vault/prod/unseal4",
        "Unseal Key 4: see https://wiki.example/team-Platform/Runbooks/Secrets/Production/Unseal4",
        '{"auth": {"client_token": "s.ci"}}',
    ],
)
def test_a_note_changes_nothing(note: str) -> None:
    content = f"{note}\nUnseal Key 1: {A}\nUnseal Key 2: {B}\nUnseal Key 3: {C}\nInitial Root Token: s.root\n".encode()
    assert (shares_in(content), token_in(content), damaged_line(content)) == (SHARES, "s.root", 0)
    assert skipped_line(content) == 0
    new_keys = [bytes([number]) * 33 for number in (201, 202, 203)]
    assert list(map(share_bytes, shares_in(replace_shares(content, new_keys, 2)))) == new_keys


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
    for argv, text in (
        (["/bin/false"], "/bin/false read failed with status 1"),
        (["/no/such"], "/no/such read failed: No such file"),
    ):
        with pytest.raises(KeyStoreError, match=text):
            from_command(argv)


def test_a_missing_file_is_reported() -> None:
    with pytest.raises(KeyStoreError, match="/no/such cannot be read: No such file or directory"):
        from_file("/no/such")


@pytest.mark.parametrize(
    ("content", "program"),
    [
        (b'{"root_token": "ENC[AES256_GCM,data:cm9vdA==,iv:aXY=,tag:dGFn,type:str]", "sops": {}}', "SOPS"),
        (b"age-encryption.org/v1\n-> X25519 a2V5\n\xff", "age"),
        (b"-----BEGIN AGE ENCRYPTED FILE-----\nYWdl\n-----END AGE ENCRYPTED FILE-----\n", "age"),
        (b"\0GITCRYPT\0\xff", "git-crypt"),
    ],
)
def test_a_file_that_another_program_has_encrypted_is_named(tmp_path, content: bytes, program: str) -> None:
    path = tmp_path / "keys"
    path.write_bytes(content)
    with pytest.raises(KeyStoreError, match=f"keys is encrypted with {program}: "):
        from_file(str(path))
    with pytest.raises(KeyStoreError, match=f"sh read is encrypted with {program}: "):
        from_command(["sh", "-c", 'cat "$0"', str(path)])
