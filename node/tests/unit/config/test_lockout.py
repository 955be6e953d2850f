# SPDX-License-Identifier: Apache-2.0
"""`user_lockout` blocks."""

from __future__ import annotations

from pathlib import Path

import pytest

from holdfast.auth.lockout import LockoutRule

from .conftest import load, minimal


@pytest.mark.parametrize(
    ("blocks", "userpass", "approle", "warning"),
    [
        ("", LockoutRule(), LockoutRule(), ""),
        (
            'user_lockout "userpass" {\nlockout_threshold = "3"\n}\nuser_lockout "ALL" {\nlockout_duration = "1m"\n}',
            LockoutRule(3, 60),
            LockoutRule(5, 60),
            "",
        ),
        (
            'user_lockout {\ntype = "approle"\ndisable_lockout = "true"\n}',
            LockoutRule(),
            LockoutRule(disable_lockout=True),
            "",
        ),
        (
            'user_lockout "all" {\nlockout_threshold = -1\nlockout_counter_reset = 7\n}',
            LockoutRule(5, 900, 7),
            LockoutRule(5, 900, 7),
            "the default counts",
        ),
        ('user_lockout "ldap" {\nlockout_threshold = 1\n}', LockoutRule(), LockoutRule(), '"ldap" has no effect'),
        (
            'user_lockout "all" {\nthreshold = 1\n}',
            LockoutRule(),
            LockoutRule(),
            "unknown or unsupported key threshold",
        ),
        ("user_lockout = 1", LockoutRule(), LockoutRule(), "must be a block"),
    ],
)
def test_user_lockout_blocks(
    tmp_path: Path, blocks: str, userpass: LockoutRule, approle: LockoutRule, warning: str
) -> None:
    config = load(tmp_path, minimal(top=blocks))
    assert (config.user_lockout.rule("userpass", {}), config.user_lockout.rule("approle", {})) == (userpass, approle)
    assert [warning in text for text in config.warnings if "lockout" in text] == ([True] if warning else [])


@pytest.mark.parametrize(("value", "disabled"), [("true", True), ("0", False), ("", None), ("maybe", None)])
def test_the_environment_can_disable_lockout(tmp_path: Path, value: str, disabled: bool | None) -> None:
    assert load(tmp_path, minimal(), VAULT_DISABLE_USER_LOCKOUT=value).user_lockout.disabled is disabled
