# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Verification of a release file against holdfast_release_checksum, which is written like get_url's `checksum`."""

from __future__ import annotations

import contextlib
import hashlib
import http.client
import os
import re
import typing as t

from ....module_utils._base.errors import RaftError, os_error_as
from ....module_utils._base.reading import decode, file_digest
from . import proxies
from .retry import retrying

FORMS = (
    "write it as ALGORITHM:CHECKSUM or ALGORITHM:URL, such as sha256:9f86d081… or "
    "sha256:https://example.com/checksums.txt"
)
SCHEMES = ("http://", "https://", "ftp://", "file://")


def parse(checksum: str) -> tuple[str, str]:
    """Return the algorithm, and the hexadecimal digits or the URL of a list. Raise RaftError if it is malformed."""
    with _naming_the_variable():
        return _parse(checksum)


def _parse(checksum: str) -> tuple[str, str]:
    if re.fullmatch("[0-9a-fA-F]{64}", checksum.strip()):  # As sha256sum prints it.
        return "sha256", checksum.strip().lower()
    algorithm, _colon, value = checksum.strip().partition(":")
    algorithm = algorithm.lower()
    if algorithm not in hashlib.algorithms_available or algorithm.startswith("shake"):
        raise RaftError(f"the checksum names no known algorithm; {FORMS}")
    try:
        hashlib.new(algorithm)
    except ValueError:
        raise RaftError(
            f"this controller's Python forbids {algorithm}, as in FIPS mode; use a sha256 checksum"
        ) from None
    if value.startswith(SCHEMES):
        return algorithm, value
    return algorithm, _digits(algorithm, value)


def _digits(algorithm: str, value: str) -> str:
    digits = re.sub(r"\W+", "", value).lower()
    length = 2 * hashlib.new(algorithm).digest_size
    if not re.fullmatch(f"[0-9a-f]{{{length}}}", digits):
        raise RaftError(f"a checksum of {algorithm} must have {length} hexadecimal digits; {FORMS}")
    return digits


def verify(path: str, checksum: str) -> None:
    """Raise RaftError unless the file has the checksum that is the value of holdfast_release_checksum."""
    with _naming_the_variable():
        compare(path, checksum)


def compare(path: str, checksum: str) -> None:
    """Raise RaftError unless the file has this checksum."""
    algorithm, expected = _parse(checksum)
    if expected.startswith(SCHEMES):
        expected = _digits(algorithm, _listed(expected, os.path.basename(path)))
    with os_error_as(RaftError, f"{path} cannot be read"):
        actual = file_digest(path, algorithm)
    if actual != expected:
        raise RaftError(f"the {algorithm} checksum of {path} is {actual}, not {expected}. Download the file again")


def _listed(url: str, name: str) -> str:
    """Download the list of checksums at `url`, and return the checksum of the file `name`.

    Errors do not show the URL, since it may contain a password.
    """

    def attempt() -> bytes:
        with proxies.open_url(url, timeout=30) as response:
            return bytes(response.read())

    try:
        listing = retrying(attempt)
    except (OSError, ValueError, http.client.HTTPException) as exc:
        reason = getattr(exc, "reason", None) or type(exc).__name__
        raise RaftError(
            f"the checksum file cannot be downloaded ({reason}). Correct the URL, or give the checksum itself"
        ) from None
    words = decode(listing).split()
    if len(words) == 1:
        return words[0]
    if checksum := in_list(listing, name):
        return checksum
    raise RaftError(
        f"the checksum file at the given URL has no checksum for {name}. Keep the file's published name, or give the "
        "checksum itself"
    )


def in_list(listing: bytes, name: str) -> str:
    """Return the checksum of the file `name` in a list of checksums, or an empty string."""
    for line in map(str.strip, decode(listing).splitlines()):
        match = re.fullmatch(r"(?P<sum>\w+)\s+\*?(?P<name>.+)", line)
        match = re.fullmatch(r"[\w-]+ \((?P<name>.+)\) = (?P<sum>\w+)", line) or match  # BSD format
        if match and os.path.normpath(match["name"]) == name:
            return match["sum"]
    return ""


@contextlib.contextmanager
def _naming_the_variable() -> t.Iterator[None]:
    try:
        yield
    except RaftError as exc:
        raise RaftError(f"holdfast_release_checksum: {exc}. Nothing was changed") from None
