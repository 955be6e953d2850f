# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the end of a restore whose mounts may lack their plugins."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import NotPossible
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.restore import aftermath, mounts
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import run_inputs

UNCONFIRMED = {"plugins": [["auth", "ldap", "v0.2.0"]], "cause": "The snapshot has the auth plugin ldap v0.1.0"}


def restore(home, **options):
    hosts = {"n1": {"_hf_restored": {"unconfirmed_mounts": UNCONFIRMED}}}
    return run_inputs("restore", hosts=hosts, holdfast_home=str(home), **options)


def denied(_function):
    raise NotPossible("the token may not read sys/auth")


def test_a_denied_move_is_left_to_the_end_of_the_run(tmp_path):
    error = mounts.confirm_mounts(restore(tmp_path), denied, {"has_token": True})["error"]
    assert "sys/auth" in error
    assert "build" in error.splitlines()[-1]


@pytest.mark.parametrize(("check_mode", "has_token"), [(True, True), (False, False)], ids=["dry run", "sealed"])
def test_data_that_is_not_served_is_not_tested(tmp_path, check_mode, has_token):
    inputs = restore(tmp_path, check_mode=check_mode)
    assert mounts.confirm_mounts(inputs, denied, {"has_token": has_token}) == {"moved": []}


def test_a_failed_login_names_the_plugin_and_the_playbook_that_moves_its_mount(tmp_path):
    error = str(aftermath.login_error(restore(tmp_path), {"login_error": ""}))
    assert "ldap v0.1.0" in error
    assert "build" in error.splitlines()[-1]
