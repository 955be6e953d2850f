# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of which plays pass on their predictions in check mode."""

from __future__ import annotations

from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.forecast import PLAYBOOKS, is_users_play


def test_only_the_users_plays_get_a_forecast() -> None:
    assert is_users_play({"playbook_dir": "/srv/site", "holdfast_plan": {}})
    assert not is_users_play({"playbook_dir": str(PLAYBOOKS / "steps")})
