# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of what a migration tells the operator."""

from __future__ import annotations

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot import conversion
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.migrate.stages import describe_proof


def test_a_refusal_names_no_option_of_the_converter() -> None:
    report = {
        "left_behind": [{"name": "identity", "accepted": True}, {"name": "transit/", "accepted": False}],
        "consents": ["any words"],
        "refusals": [
            "a key is unknown",
            "any words",
        ],
    }
    assert conversion.refusal(report) == (
        "a key is unknown. The move would lose or change transit/. Name each one that you accept in leave_behind "
        "(in the playbooks: holdfast_leave_behind=identity,transit/)"
    )


def test_names_with_spaces_are_given_as_json() -> None:
    assert '{"holdfast_leave_behind": ["kv/a b:missing"]}' in conversion.refusal(
        {"findings": [{"name": "kv/a b:missing", "accepted": False}]}
    )


def test_the_proof_says_what_it_has_not_compared() -> None:
    complete = {"counts": {"mount": 4, "secret": 2}, "settings_only": [], "not_compared": {}, "fields_not_compared": []}
    equal = "equal in both clusters (mount: 4, secret: 2)"
    assert describe_proof(complete) == [equal]
    gaps = {"settings_only": ["ldap/", "team/"], "not_compared": {"expired": 1}}
    assert describe_proof({**complete, **gaps}) == [
        equal,
        "not compared (expired: 1)",
        "not compared, so test them yourself: the contents of ldap/, team/",
    ]


def test_what_moves_is_not_called_left_behind():
    report = {"left_behind": [{"name": name, "what": "Text."} for name in ("role-templates", "aws/")]}
    assert conversion.describe(report) == ["differs: role-templates (Text)", "left behind: aws/ (Text)"]
