# SPDX-License-Identifier: GPL-3.0-or-later
"""Formatting of tables and lists for messages."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.text import aligned, shortened


def test_columns_are_as_wide_as_their_longest_cell():
    assert aligned([["id", "state", "note"], ["node1", "up", ""]]) == ["id     state  note", "node1  up"]


@pytest.mark.parametrize(
    ("items", "options", "text"),
    [
        ("", {}, ""),
        ("ab", {}, "a, b"),
        ("abc", {}, "a, b and 1 more"),
        ("abcd", {"separator": "; ", "last": "; "}, "a; b; and 2 more"),
    ],
)
def test_a_long_list_is_shortened(items, options, text):
    assert shortened(list(items), 2, **options) == text
