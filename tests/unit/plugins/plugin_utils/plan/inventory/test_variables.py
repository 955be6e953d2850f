# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests for playbook variables that have the wrong type or are undocumented."""

from __future__ import annotations

import re
import typing as t

import pytest
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.proxy import routes
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.extra_vars import refusal_of
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.variables import (
    ROLE_ONLY,
    SETTINGS,
    known,
    role_only_errors,
    variable_errors,
)

# Variables that plays export or set internally.
HANDED_ON = {"holdfast_result_drill", "holdfast_result_leader", "holdfast_result_members", "holdfast_result_snapshot"}
OWN = {*HANDED_ON, "holdfast_retired", "holdfast_node", "holdfast_pki", "holdfast_state_dir"}

PLAYBOOKS = "".join(path.read_text() for path in (ROOT / "playbooks").rglob("*.yml"))
SOURCES = PLAYBOOKS + "".join(
    path.read_text() for kind in ("action", "plugin_utils") for path in (ROOT / "plugins" / kind).rglob("*.py")
)


@pytest.mark.parametrize(
    ("given", "text"),
    [
        ({"holdfast_wait_timeout": "soon"}, "holdfast_wait_timeout"),
        ({"holdfast_restart": "maybe"}, "holdfast_restart"),
        ({"holdfast_wait_timeout": "0"}, "holdfast_wait_timeout must be at least 1, not 0"),
        ({"holdfast_secret_shares": -1}, "holdfast_secret_shares must be at least 1, not -1"),
        ({"holdfast_storage": "consul"}, "raft, postgresql"),
    ],
)
def test_invalid_variables_are_refused(given: dict[str, t.Any], text: str) -> None:
    (fault,) = variable_errors(given)
    assert text in fault


def test_valid_variables_are_accepted() -> None:
    given = {
        "holdfast_wait_timeout": "300",
        "holdfast_remove": "n4, n5",
        "holdfast_restart": "no",
        "holdfast_confirm": "",
        "holdfast_snapshot_keep": 0,
        "holdfast_snapshot_dir": "{{ inventory_dir }}/snapshots",
        "holdfast_color": "of my own",
        "other_wait_timeout": "soon",
    }
    assert variable_errors(given) == []


def test_role_variables_that_the_playbooks_set_are_refused() -> None:
    """For example, holdfast_node_storage would build on a database that the other playbooks do not know about."""
    texts = "".join(path.read_text() for path in (ROOT / "playbooks").rglob("*.yml"))
    assert set(re.findall(r"(?m)^\s+(holdfast_(?:node|pki)_[a-z_]+):", texts)) <= set(ROLE_ONLY)
    assert set(ROLE_ONLY) <= known()
    defaults = (ROOT / "roles" / "holdfast_node" / "defaults" / "main.yml").read_text()
    same = dict(re.findall(r"(?m)^(holdfast_node_\w+): \"\{\{ (holdfast_\w+)", defaults))
    # These are only passed through to the servers.
    handed_on = {"holdfast_node_extras", "holdfast_node_retry_join", "holdfast_node_service_environment"}
    assert {name: other for name, other in same.items() if name not in handed_on}.items() <= ROLE_ONLY.items()
    assert role_only_errors(["holdfast_node_storage", "holdfast_node_user"]) == [
        "holdfast_node_storage is for the role alone, use holdfast_storage"
    ]


def test_empty_variables_count_as_unset() -> None:
    """For example, `-e holdfast_backup=$UNSET` must not be read as false and skip the backup before a restore."""
    fine = re.compile(
        r"default\((hostvars.*|omit, true|.*, _hf_pki)\)|default\(''\) \| holdfast\.raft\.flag\("
        r"|default\((?:[^()]|\([^()]*\))*, true\)"
        r"|holdfast\.raft\.absolute \}\}"  # Guarded by a condition.
    )
    for path in (ROOT / "playbooks").rglob("*.yml"):
        for line in path.read_text().splitlines():
            for name, rest in re.findall(r"(?<![\w.])(holdfast_\w+) \| (.*)", line):
                assert name not in known() or fine.match(rest), f"{path.name}: {line}"


def test_job_results_do_not_affect_later_jobs() -> None:
    """A workflow passes results to later jobs as extra variables, which override all others.

    Their names must differ from inputs.
    """
    assert set(re.findall(r'[\s"](holdfast_result_\w+)"?: ', SOURCES)) == HANDED_ON
    inventory = (ROOT / "plugins" / "inventory" / "cluster.py").read_text()
    for name in HANDED_ON:
        assert name not in known()
        assert name not in inventory
        assert refusal_of({name: "https://10.0.0.1:8200"}) == ""
    assert set(re.findall(r'(?:given|variables)\.\w+\("(holdfast_result_\w+)"', SOURCES)) == {
        "holdfast_result_snapshot"
    }


def test_every_variable_of_the_playbooks_is_documented() -> None:
    read = set(re.findall(r'(?:given|variables)\.\w+\("(holdfast_\w+)"', SOURCES))
    used = {*read, *re.findall(r"(?<![\w.])holdfast_[a-z_]+", PLAYBOOKS)} - OWN
    assert used - known() == set()
    roles = {
        "holdfast_retry_join",
        "holdfast_environment",
        "holdfast_extras",
        "holdfast_release",
        "holdfast_release_checksum",
    }
    of_hosts = {"holdfast_before_host", "holdfast_after_host", "holdfast_tls_cert", "holdfast_tls_key"}
    of_hosts.update((routes.VARIABLE, "holdfast_zone"))
    assert set(SETTINGS) - used - OWN <= {*roles, *of_hosts}
