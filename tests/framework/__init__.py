# SPDX-License-Identifier: GPL-3.0-or-later
"""Code that several tests share. Importing it makes the collection and tools/ importable from any checkout location."""

from __future__ import annotations

import importlib.util
import pathlib
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT))

from tools.checkout import collections_path

COLLECTIONS = collections_path()
if importlib.util.find_spec("ansible_collections") is None:
    sys.path.insert(0, str(COLLECTIONS))
