# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that the error for a denied request names the token's source and the playbook's policies."""

from __future__ import annotations

import re
import types
import typing as t

import pytest
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.module_base import token_source
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.policies import (
    with_config_policy,
    with_needed_policies,
)
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.declarations import PLAYBOOKS


@pytest.mark.parametrize(
    ("options", "source"),
    [
        (
            {"token_command": ["/bin/pass", "hidden"], "token_file": __file__, "token": "a"},
            "from the command /bin/pass",
        ),
        ({"token_file": __file__, "token": "a"}, f"in {__file__}"),
        ({"token": "a"}, "of the option token (in the playbooks: holdfast_token)"),
        ({"token": "b"}, "of the environment variable BAO_TOKEN"),
    ],
)
def test_the_source_and_the_policy_are_named(
    options: dict[str, t.Any], source: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("BAO_TOKEN", "b")
    message = with_needed_policies(
        f"permission denied{token_source(types.SimpleNamespace(params=options))}",
        "snapshot",
        PLAYBOOKS["snapshot"].policies,
    )
    assert f"the token {source}. The playbook snapshot needs a valid token with the policy holdfast-snapshot" in message


@pytest.mark.parametrize(
    ("message", "playbook"),
    [
        ("open /var/log/audit: permission denied", "build"),
        ("the request used the token in /a", "policies"),
        ("which the policy holdfast-seal gives it; the request used the token in /a", "seal"),
    ],
)
def test_other_errors_stay_as_they_are(message: str, playbook: str) -> None:
    assert with_needed_policies(message, playbook, PLAYBOOKS[playbook].policies) == message


def test_the_configuration_needs_a_policy_of_the_users_own() -> None:
    assert "with a policy for its paths" in with_config_policy("the request used the token in /a")


def test_the_policies_are_those_of_the_manual() -> None:
    rows = re.findall(
        r"(?m)^\| ((?:`\w+`,? )+)\| (`holdfast-.*?) \|", (ROOT / "docs/operate/tokens-and-policies.md").read_text()
    )
    documented = {
        name: tuple(re.findall(r"holdfast-(\w+)", policies))
        for names, policies in rows
        for name in re.findall(r"\w+", names)
    }
    declared = {name: playbook.policies for name, playbook in PLAYBOOKS.items() if playbook.policies}
    assert {name: documented[name] for name in declared} == declared
