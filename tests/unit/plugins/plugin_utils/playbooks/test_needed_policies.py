# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the token's source in the error for a denied request, and of the policies that the playbooks name."""

from __future__ import annotations

import re
import types
import typing as t

import pytest
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.module_base import token_source
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.declarations import all_playbooks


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
def test_the_source_is_named(options: dict[str, t.Any], source: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("BAO_TOKEN", "b")
    assert token_source(types.SimpleNamespace(params=options)).endswith(f"the token {source}")


def test_the_policies_are_those_of_the_manual() -> None:
    rows = re.findall(
        r"(?m)^\| ((?:`\w+`,? )+)\| (`holdfast-.*?) \|", (ROOT / "docs/operate/tokens-and-policies.md").read_text()
    )
    documented = {
        name: tuple(re.findall(r"holdfast-(\w+)", policies))
        for names, policies in rows
        for name in re.findall(r"\w+", names)
    }
    declared = {name: playbook.policies for name, playbook in all_playbooks().items() if playbook.policies}
    assert {name: documented[name] for name in declared} == declared
