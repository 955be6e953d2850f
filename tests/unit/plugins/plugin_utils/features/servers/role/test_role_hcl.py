# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the role's validation of plain HCL."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers.role.validation import hcl_errors
from ansible_collections.holdfast.raft.tests.unit.plugins.module_utils.base.test_host_hcl import TEXT


def test_comments_strings_and_heredocs_are_not_refused() -> None:
    assert hcl_errors(TEXT, []) == []


@pytest.mark.parametrize(
    ("text", "settings", "error"),
    [
        ('seal "transit" {}', [], "seal cannot be set here; use holdfast_seal"),
        ('"Audit" = { file = {} }', [], "audit cannot be set here; use holdfast_audit"),
        ('storage "file" {}', [], "storage cannot be set here; use holdfast_node_storage_settings"),
        ("ui = true", ["ui"], "ui is also in holdfast_node_settings; remove one"),
        ('listener "tcp" {}', ["listener"], None),
        (None, ["ui"], None),
    ],
)
def test_settings_that_have_another_variable_are_refused(
    text: str | None, settings: list[str], error: str | None
) -> None:
    assert hcl_errors(text, settings) == ([error] if error else [])
