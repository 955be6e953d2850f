# SPDX-License-Identifier: GPL-3.0-or-later
"""A rekey changes the shares and their counts in a user's file, and nothing else."""

from __future__ import annotations

import base64
import hashlib
import json
import typing as t

import pytest
import yaml

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import KeyStoreError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.key_format import (
    check_replaceable,
    replace_shares,
)

Format = t.Callable[[list[bytes], int], str]


def shares(seed: str, count: int) -> list[bytes]:
    return [hashlib.sha512(f"{seed}{number}".encode()).digest()[:33] for number in range(count)]


def b64(keys: list[bytes]) -> list[str]:
    return [base64.b64encode(key).decode() for key in keys]


def cli(keys: list[bytes], threshold: int) -> dict[str, t.Any]:
    hexadecimal = [key.hex() for key in keys]
    counts = {
        "unseal_shares": len(keys),
        "unseal_threshold": threshold,
        "recovery_keys_b64": [],
        "recovery_keys_shares": 0,
    }
    return {"unseal_keys_b64": b64(keys), "unseal_keys_hex": hexadecimal, **counts, "root_token": "s.token"}


def recovery(keys: list[bytes], threshold: int) -> dict[str, t.Any]:
    counts = {
        "recovery_keys_shares": len(keys),
        "recovery_keys_threshold": threshold,
        "unseal_shares": 1,
        "unseal_threshold": 1,
    }
    return {"unseal_keys_b64": [], "recovery_keys_b64": b64(keys), **counts, "note": "Jürgen"}


def printed(keys: list[bytes], threshold: int, start: str = "", end: str = "") -> str:
    lines = "".join(f"{start}Unseal Key {number}: {key}{end}\n" for number, key in enumerate(b64(keys), 1))
    return (
        f"{lines}\nInitial Root Token: s.token\n\n"
        f"Vault initialized with {len(keys)} key shares and a key threshold of {threshold}. You must supply at least "
        f"{threshold} of these keys.\nKeep copies in at least 9 places.\n"
    )


FORMATS: dict[str, Format] = {
    "api": lambda keys, _threshold: json.dumps(
        {"keys": [key.hex() for key in keys], "keys_base64": b64(keys)}, separators=(",", ":")
    ),
    "json": lambda keys, threshold: json.dumps(cli(keys, threshold), indent=2) + "\n",
    "json on one line": lambda keys, threshold: json.dumps(cli(keys, threshold)),
    "json with tabs": lambda keys, threshold: json.dumps(recovery(keys, threshold), indent="\t", ensure_ascii=False),
    "json list": lambda keys, _threshold: json.dumps(b64(keys), indent=4),
    "yaml": lambda keys, threshold: yaml.safe_dump(cli(keys, threshold)),
    "yaml with recovery keys": lambda keys, threshold: yaml.safe_dump(recovery(keys, threshold)),
    "printed": printed,
    "printed in colour": lambda keys, threshold: printed(keys, threshold, "\x1b[0m", "\x1b[0m"),
    "lines": lambda keys, _threshold: "# production\n" + "".join(f"{key.hex().upper()}\n" for key in keys),
    "shell": lambda keys, _threshold: (
        "".join(f'export KEY_{n}="{key}"\n' for n, key in enumerate(b64(keys), 1)) + "TOKEN=s.token\n"
    ),
    "shell without quotes": lambda keys, _threshold: "".join(f"KEY{n}={key}\n" for n, key in enumerate(b64(keys), 1)),
}
SAVED: dict[str, t.Callable[[str], bytes]] = {
    "utf-8": str.encode,
    "windows": lambda text: text.replace("\n", "\r\n").encode("utf-8-sig"),
    "powershell": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
}


@pytest.mark.parametrize("saved", SAVED.values(), ids=SAVED)
@pytest.mark.parametrize("text", FORMATS.values(), ids=FORMATS)
def test_the_updated_file_matches_one_written_for_the_new_keys(text: Format, saved: t.Callable[[str], bytes]) -> None:
    for before, after in ((3, 3), (3, 5), (5, 2), (2, 12), (1, 3), (3, 1)):
        old, new, threshold = saved(text(shares("old", before), min(before, 2))), shares("new", after), min(after, 4)
        check_replaceable(old, "keys", after, threshold)
        assert replace_shares(old, new, threshold) == saved(text(new, threshold)), (before, after)


@pytest.mark.parametrize(
    "template",
    ["Eva {}\nTom {}\nAnn {}\n", "{} # Eva\n{} # Tom\n", "{}\nin the safe\n{}\n", "KEY={}\n", "Eva: {}\nTom: {}\n"],
)
def test_notes_allow_only_the_same_number_of_shares(template: str) -> None:
    count = template.count("{}")
    old, new = template.format(*b64(shares("old", count))).encode(), shares("new", count)
    assert replace_shares(old, new, 1) == template.format(*b64(new)).encode()
    with pytest.raises(KeyStoreError, match=r"^keys cannot take 4 new shares .* nothing was changed"):
        check_replaceable(old, "keys", 4, 2)


def test_a_damaged_key_is_named_as_the_reason_for_a_missing_share() -> None:
    first, second, third = b64(shares("old", 3))
    content = f"Unseal Key 1: {first} (Eva)\nUnseal Key 2: {second[:-3]} (Tom)\nUnseal Key 3: {third} (Ann)\n".encode()
    with pytest.raises(KeyStoreError, match=r"The key in line 2 is damaged. Correct it, or put the valid shares"):
        check_replaceable(content, "keys", 3, 2)
