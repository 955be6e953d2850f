# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the parts of a version, and that holdfast_release takes every one that adopt can write."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import versions
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.release.publishers import Version

SUFFIXES = ("", "-1.el9", "-3.fc42", "-1", "+dfsg1-2", "+ds-1~bpo12+1", "-1+b2", "-0ubuntu0.1", "-bp156.2.1", "-r10")


@pytest.mark.parametrize(
    ("text", "published"),
    [
        *((f"2.6.2{suffix}", "2.6.2") for suffix in SUFFIXES),
        ("2.7.0-rc1", "2.7.0-rc1"),
        ("2.7.0~rc1-1.el9", "2.7.0-rc1"),
        ("2.7.0_beta2-r0", "2.7.0-beta2"),
        ("2.0.0-beta20240618", "2.0.0-beta20240618"),
        ("2.7.0-dev", "2.7.0-dev"),
    ],
)
def test_the_suffix_of_a_package_is_dropped(text: str, published: str) -> None:
    assert versions.in_output(f"OpenBao v{text}, committed 2026-08-20 (cgo)") == ("OpenBao", text)
    assert versions.without_packaging(text) == published
    assert not versions.is_other_edition(text)
    assert Version.parse(f"openbao {text}") == Version.parse(f"openbao {published}")
    assert getattr(Version.parse(f"openbao {text}"), "number", "") == published


@pytest.mark.parametrize("suffix", ["+ent", "+hsm", "+ent.hsm.fips1403", "-rc1+ent", "+ent-1", "-1.el9+hsm", "-hsm"])
def test_another_edition_is_no_package_of_the_community_edition(suffix: str) -> None:
    assert versions.is_other_edition(f"1.21.4{suffix}")
    with pytest.raises(RaftError, match="does not download by version"):
        Version.parse(f"vault 1.21.4{suffix}")


@pytest.mark.parametrize("text", ["", "2.6", "latest", "2.6.2 beta"])
def test_other_text_is_no_version(text: str) -> None:
    assert versions.parse(text) is None
    assert versions.without_packaging(text) == text
