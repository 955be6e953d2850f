# SPDX-License-Identifier: Apache-2.0
"""`user_lockout` blocks."""

from __future__ import annotations

from pathlib import Path

import pytest

from holdfast.auth.lockout import Rule

from .conftest import load, minimal


@pytest.mark.parametrize(
    ("blocks", "userpass", "approle", "warning"),
    [
        ("", Rule(), Rule(), ""),
        (
            'user_lockout "userpass" {\nlockout_threshold = "3"\n}\nuser_lockout "ALL" {\nlockout_duration = "1m"\n}',
            Rule(3, 60),
            Rule(5, 60),
            "",
        ),
        ('user_lockout {\ntype = "approle"\ndisable_lockout = "true"\n}', Rule(), Rule(disable_lockout=True), ""),
        (
            'user_lockout "all" {\nlockout_threshold = -1\nlockout_counter_reset = 7\n}',
            Rule(5, 900, 7),
            Rule(5, 900, 7),
            "the default counts",
        ),
        ('user_lockout "ldap" {\nlockout_threshold = 1\n}', Rule(), Rule(), '"ldap" has no effect'),
        ('user_lockout "all" {\nthreshold = 1\n}', Rule(), Rule(), "unknown or unsupported key threshold"),
        ("user_lockout = 1", Rule(), Rule(), "must be a block"),
    ],
)
def test_blocks(tmp_path: Path, blocks: str, userpass: Rule, approle: Rule, warning: str) -> None:
    config = load(tmp_path, minimal(top=blocks))
    assert (config.user_lockout.rule("userpass", {}), config.user_lockout.rule("approle", {})) == (userpass, approle)
    assert [warning in text for text in config.warnings if "lockout" in text] == ([True] if warning else [])


@pytest.mark.parametrize(("value", "disabled"), [("true", True), ("0", False), ("", None), ("maybe", None)])
def test_the_environment(tmp_path: Path, value: str, disabled: bool | None) -> None:
    assert load(tmp_path, minimal(), VAULT_DISABLE_USER_LOCKOUT=value).user_lockout.disabled is disabled
