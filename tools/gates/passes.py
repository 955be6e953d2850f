# SPDX-License-Identifier: GPL-3.0-or-later
"""The key of a pass: one hash of the code, together with the part's command and settings."""

from __future__ import annotations

import hashlib
import json
import os
import pathlib
import sys

from tools import checkout
from tools.gates.parts import Part

# The prefixes of the environment variables that can change a result.
SETTINGS = ("HOLDFAST_", "ANSIBLE_", "BAO_", "VAULT_", "PYTEST_ADDOPTS", "ACCESS_SEEDS", "NODE_BINARY", "RELEASED")


def code_hash(root: pathlib.Path) -> str:
    """Hash all files that git does not ignore, whether or not they are committed."""
    digest = hashlib.sha256()
    for name in sorted(checkout.files(root=root)):
        content = (root / name).read_bytes()
        is_executable = os.access(root / name, os.X_OK)
        digest.update(json.dumps([name, is_executable, len(content)]).encode())
        digest.update(content)
    return digest.hexdigest()


def environment(part: Part) -> dict[str, str]:
    """Return the environment in which a part runs. It inherits BAO_BIN only if it tests another product."""
    inherited = {name: value for name, value in os.environ.items() if part.against or not name.startswith("BAO_BIN")}
    return {**inherited, "PYTHONUNBUFFERED": "1", **part.environment}


def key(part: Part, code: str) -> str:
    """Return the key of the part's pass on the code with this hash."""
    prefixes = (*SETTINGS, *part.environment)
    settings = {name: value for name, value in environment(part).items() if name.startswith(prefixes)}
    conditions = [code, settings, part.command, part.directory, part.against, sys.version]
    return hashlib.sha256(json.dumps(conditions, sort_keys=True).encode()).hexdigest()[:24]
