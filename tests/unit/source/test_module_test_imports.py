# SPDX-License-Identifier: GPL-3.0-or-later
"""A check of the tests that ansible-test runs with only the part of Ansible that exists on hosts."""

from __future__ import annotations

import re

import pytest
from framework import ROOT

CONTROLLER_IMPORT = re.compile(r"^\s*(from|import) \S*\.(plugin_utils|plugins\.(action|filter|lookup))\b", re.MULTILINE)


@pytest.mark.parametrize("folder", ["modules", "module_utils"])
def test_the_tests_of_modules_import_no_controller_code(folder):
    files = sorted((ROOT / "tests/unit/plugins" / folder).rglob("*.py"))
    assert files
    assert [path.name for path in files if CONTROLLER_IMPORT.search(path.read_text())] == []
