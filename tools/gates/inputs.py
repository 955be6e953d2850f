# SPDX-License-Identifier: GPL-3.0-or-later
"""The key of a pass: a digest of the part's files, command and environment."""

from __future__ import annotations

import hashlib
import json
import os
import sys
import typing as t

from tools.gates import changes
from tools.gates.checkout import File
from tools.gates.parts import Part

# The prefixes of the environment variables that can change a result.
SETTINGS = ("HOLDFAST_", "ANSIBLE_", "BAO_", "VAULT_", "PYTHON", "PYTEST_ADDOPTS", "PYTEST_PLUGINS", "CLIENTS_")
# Only one gate gets these, so that setting them voids no other pass.
GATE_OF_SETTING = {
    "ACCESS_SEEDS": "live",
    "HOLDFAST_AWX_": "awx",
    "HVAC_": "clients",
    "KUBECONFIG": "kubernetes",
    "NODE_BINARY": "released",
    "RELEASED": "released",
}
PACKING_GATES = ("ee", "importer", "sanity")  # The artefact has only the files that git tracks.


def environment(part: Part) -> dict[str, str]:
    """Return the environment in which a part runs."""
    withheld = [prefix for prefix, gate in GATE_OF_SETTING.items() if gate != part.gate]
    if not part.against:
        withheld.append("BAO_BIN")
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(tuple(withheld))}
    return {**inherited, "PYTHONUNBUFFERED": "1", **part.environment}


def files_of(part: Part, files: t.Mapping[str, File]) -> dict[str, File]:
    return {path: file for path, file in files.items() if changes.depends_on(part, path)}


def key(part: Part, files: t.Mapping[str, File]) -> str:
    """Return the key under which the part's pass on these files is stored."""
    packs = part.gate in PACKING_GATES
    contents = {path: (file.digest, packs and file.is_untracked) for path, file in files_of(part, files).items()}
    prefixes = (*SETTINGS, *GATE_OF_SETTING, *part.environment)
    settings = {name: value for name, value in environment(part).items() if name.startswith(prefixes)}
    # Another build of a program may have the same path and version.
    programs = {
        path: os.path.getmtime(path) for name, path in settings.items() if "_BIN" in name and os.path.isfile(path)
    }
    inputs = [contents, settings, programs, part.command, part.directory, part.against, sys.version]
    return hashlib.sha256(json.dumps(inputs, sort_keys=True).encode()).hexdigest()[:24]
