# SPDX-License-Identifier: GPL-3.0-or-later
"""The numbers that recovered versions get, and how many of them a server keeps."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_secrets import history


@pytest.mark.parametrize(
    ("saved", "current", "is_copy", "numbers"),
    [
        ([4, 6], 0, False, {4: 4, 6: 6}),
        ([4, 6], 0, True, {4: 4, 6: 6}),
        ([4, 6], 4, False, {6: 6}),
        ([4, 6], 4, True, {6: 5}),
        ([4, 6], 6, False, {6: 7}),
        ([102], 1, False, {102: 102}),
        ([103], 1, False, {103: 2}),
        ([10_001], 0, False, {10_001: 10_001}),
        ([10_002, 10_003], 0, False, {10_002: 1, 10_003: 2}),
    ],
)
def test_new_numbers(saved, current, is_copy, numbers):
    assert history.new_numbers(saved, current, is_copy) == numbers


@pytest.mark.parametrize(
    ("limit", "mount_settings", "count"),
    [(0, {}, 10), (2, {}, 2), (2, {"max_versions": 5}, 2), (7, {"max_versions": 5}, 7), (0, None, 1), (3, None, 3)],
)
def test_kept_count(limit, mount_settings, count):
    assert history.kept_count({"max_versions": limit}, mount_settings) == count


def test_numbers_are_described_as_ranges():
    assert history.describe([1, 2, 3, 7]) == "versions 1 to 3, 7"
