# SPDX-License-Identifier: Apache-2.0
"""Formatting of a request as a curl command that does not contain the token."""

from __future__ import annotations

import shlex
from collections.abc import Mapping


def command(method: str, url: str, headers: Mapping[str, str], body: bytes | None, options: Mapping[str, str]) -> str:
    """Return the curl command. `options` maps curl options to their values, and empty ones are left out."""
    words = ["curl"] if method == "GET" else ["curl", "-X", method]
    for name, value in options.items():
        words += [name, shlex.quote(value)] if value else []
    for name, value in sorted(headers.items()):
        token = name == "X-Vault-Token"
        words += ["-H", f'"{name}: $(holdfast print token)"' if token else shlex.quote(f"{name}: {value}")]
    if body is not None:
        words += ["-d", shlex.quote(body.decode())]
    return " ".join([*words, shlex.quote(url)])
