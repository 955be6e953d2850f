# SPDX-License-Identifier: GPL-3.0-or-later
"""Shared fixtures for the tests of the playbooks' rules and steps."""

from __future__ import annotations

import sys

import pytest

from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.step_refusals import GUARDS, on_all_paths


@pytest.fixture(autouse=True, scope="module")
def refusals_on_all_paths(request):
    """Repeat the refusals of each rule and step that a test calls by its name."""
    with pytest.MonkeyPatch.context() as patch:
        for function in GUARDS:
            for module in (sys.modules[function.__module__], request.module):
                if getattr(module, function.__name__, None) is function:
                    patch.setattr(module, function.__name__, on_all_paths(function))
        yield
