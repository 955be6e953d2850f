# SPDX-License-Identifier: GPL-3.0-or-later
"""No file is under another licence than the README names for its directory."""

from __future__ import annotations

import re

import pytest
from framework import ROOT


@pytest.mark.parametrize(
    ("directory", "licence"), [("plugins/module_utils", "BSD-2-Clause"), ("node/src", "Apache-2.0")]
)
def test_the_headers_name_the_licence_of_their_directory(directory, licence):
    found = set()
    for path in (ROOT / directory).rglob("*.py"):
        found.update(re.findall(r"(?m)^# SPDX-\S+-Identifier: (.+)", path.read_text()))
    assert found == {licence}
