# SPDX-License-Identifier: GPL-3.0-or-later
"""A check of the keys that the plan reads with `get`. mypy accepts any key there."""

from __future__ import annotations

import re

import pytest
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._base import results

TYPES_BY_NAME = {
    "host_info": results.HostInfo,
    "inspection": results.Inspection,
    "network": results.NetworkFacts,
    "preflight": results.Preflight,
}


@pytest.mark.parametrize("name", TYPES_BY_NAME)
def test_only_declared_keys_are_read(name):
    source = "".join(path.read_text() for path in (ROOT / "plugins" / "plugin_utils").rglob("*.py"))
    keys = set(re.findall(rf'\b{name}(?:s\[host\])?\.get\("(\w+)"', source))
    assert keys
    assert keys - set(TYPES_BY_NAME[name].__annotations__) == set()
