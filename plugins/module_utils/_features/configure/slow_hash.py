# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Salted hashes that make guessing a secret slow. This module does no I/O."""

from __future__ import annotations

import hashlib
import json
import secrets

# 10 to 15 ms, because each run checks every entry. Unlike scrypt, PBKDF2 is also available in FIPS mode.
ITERATIONS = 40_000


def of(value: object) -> str:
    """Return a hash of a value, with a new salt."""
    return _hash(value, secrets.token_hex(8))


def matches(known: str, value: object) -> bool:
    """Return whether `known` is a hash of `value`."""
    return all(is_one(part) and part == _hash(value, part.partition(":")[0]) for part in known.split(" "))


def is_one(text: str) -> bool:
    """Return whether a text has the form of a slow hash."""
    return ":" in text


def both(first: str, second: str) -> str:
    """Return a hash that matches only a value which both of these match."""
    return " ".join(dict.fromkeys([*first.split(" "), *second.split(" ")]))


def _hash(value: object, salt: str) -> str:
    # Whether a template gives a number or its digits depends on the version of Ansible.
    with_digits = json.loads(json.dumps(value, default=str), parse_int=str, parse_float=str)
    text = json.dumps(with_digits, sort_keys=True)
    digest = hashlib.pbkdf2_hmac("sha256", text.encode(), salt.encode(), ITERATIONS, dklen=16)
    return f"{salt}:{digest.hex()}"
