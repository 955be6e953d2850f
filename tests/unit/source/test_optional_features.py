# SPDX-License-Identifier: GPL-3.0-or-later
"""No shipped code relies on something that a hardened or centrally managed host lacks.

In FIPS mode, hashlib has no BLAKE2, MD5 or scrypt. A directory service may respond to lookups, but list no accounts.
"""

from __future__ import annotations

import re

import pytest
from framework import ROOT

OPTIONAL = re.compile(
    r"""\b(?:hashlib\.|from\ hashlib\ import\ .*)(blake2[bs]|md5|scrypt)\b
      | \b(?:hashlib|hmac)\.\w+\(.*["'](blake2[bs]|md5|ripemd160)
      | \b(uuid3|getpwall|getgrall)\b""",
    re.VERBOSE | re.IGNORECASE,
)
WITH_FALLBACK = {"plugins/module_utils/_host/configuration/unit_file.py": ["scrypt"]}


def optional_features(source: str) -> list[str]:
    """Return the names of the optional features that the source uses."""
    if not any(word in source for word in ("hashlib", "hmac", "uuid3", "getpwall", "getgrall")):
        return []
    return ["".join(groups) for groups in OPTIONAL.findall(source)]


@pytest.mark.parametrize(
    ("source", "names"),
    [
        ("hashlib.blake2b(data, key=key)", ["blake2b"]),
        ("hashlib.md5(data, usedforsecurity=False)", ["md5"]),
        ("from hashlib import sha256, scrypt", ["scrypt"]),
        ('hashlib.new("MD5")', ["MD5"]),
        ('hmac.digest(key, data, "blake2s")', ["blake2s"]),
        ("uuid.uuid3(namespace, name)", ["uuid3"]),
        ("pwd.getpwall() + grp.getgrall()", ["getpwall", "getgrall"]),
        ('hmac.digest(key, data, "sha256")', []),
        ("hashlib.sha256(hashes.Hash(hashes.MD5()).finalize())", []),  # cryptography has its own OpenSSL.
    ],
)
def test_optional_features_are_detected(source: str, names: list[str]) -> None:
    assert optional_features(source) == names


def test_the_source_needs_no_optional_features() -> None:
    uses = {}
    for folder in ("node/src", "plugins", "roles"):
        for path in (ROOT / folder).rglob("*.py"):
            if names := optional_features(path.read_text(encoding="utf-8")):
                uses[str(path.relative_to(ROOT))] = names
    assert uses == WITH_FALLBACK
