# SPDX-License-Identifier: Apache-2.0
"""`user_lockout` blocks."""

from __future__ import annotations

from pathlib import Path

import pytest

from holdfast.auth.lockout import LockoutRule
from holdfast.hcl.errors import ConfigError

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
            'user_lockout "all" {\nlockout_counter_reset = 7\n}',
            LockoutRule(5, 900, 7),
            LockoutRule(5, 900, 7),
            "",
        ),
        ('user_lockout "ldap" {\nlockout_threshold = 1\n}', LockoutRule(), LockoutRule(), '"ldap" has no effect'),
        (
            'user_lockout "all" {\nthreshold = 1\n}',
            LockoutRule(),
            LockoutRule(),
            "unknown or unsupported key threshold",
        ),
    ],
)
def test_user_lockout_blocks(
    tmp_path: Path, blocks: str, userpass: LockoutRule, approle: LockoutRule, warning: str
) -> None:
    config = load(tmp_path, minimal(top=blocks))
    assert (config.user_lockout.rule("userpass", {}), config.user_lockout.rule("approle", {})) == (userpass, approle)
    assert [warning in text for text in config.warnings if "lockout" in text] == ([True] if warning else [])


@pytest.mark.parametrize(("value", "disabled"), [("true", True), ("0", False), ("", None)])
def test_the_environment_can_disable_lockout(tmp_path: Path, value: str, disabled: bool | None) -> None:
    assert load(tmp_path, minimal(), VAULT_DISABLE_USER_LOCKOUT=value).user_lockout.disabled is disabled


@pytest.mark.parametrize(
    ("blocks", "variable", "error"),
    [
        ('user_lockout "all" {\nlockout_duration = "1 day"\n}', "", "lockout_duration: a duration"),
        ('user_lockout "userpass" {\nlockout_threshold = -1\n}', "", "lockout_threshold"),
        ("user_lockout = 1", "", "must be a block"),
        ("", "maybe", "environment variable VAULT_DISABLE_USER_LOCKOUT"),
    ],
)
def test_an_invalid_value_is_refused(tmp_path: Path, blocks: str, variable: str, error: str) -> None:
    with pytest.raises(ConfigError, match=error):
        load(tmp_path, minimal(top=blocks), VAULT_DISABLE_USER_LOCKOUT=variable)
