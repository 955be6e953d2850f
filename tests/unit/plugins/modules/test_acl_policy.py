# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

import json
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._base.policy_tokens import tokens
from ansible_collections.holdfast.raft.plugins.modules import acl_policy
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Lab

POLICY = 'path "kv/*" {\n  capabilities = ["read", "list"]\n}\n'
SAME = [
    '# who reads\npath "kv/*" { capabilities = ["read","list",] }',
    'path "kv/*" {capabilities=["read" /* and */ "list"]}// the end',
    '"path" "kv/*" { "capabilities" = ["read", "list"] }',
]
OTHER = [
    'path "kv/*" { capabilities = ["read"] }',
    'path "kv/a b" { capabilities = ["read", "list"] }',
    'path "#kv/*" { capabilities = ["read", "list"] }',
]


@pytest.mark.parametrize("text", SAME)
def test_equivalent_policies_compare_equal(text: str) -> None:
    assert tokens(text) == tokens(POLICY)


@pytest.mark.parametrize("text", OTHER)
def test_different_policies_compare_unequal(text: str) -> None:
    assert tokens(text) != tokens(POLICY)


def test_the_indentation_of_a_heredoc_counts() -> None:
    policy = 'path "a" { allowed_parameters = { b = [<<-END\n  text\n  END\n] } }'
    assert tokens(policy) != tokens(policy.replace("text", " text"))


def test_an_unparsable_policy_is_refused() -> None:
    with pytest.raises(RaftError, match="cannot be read in line 2"):
        tokens('path "a" {}\npath "b')
    assert tokens("") == ()


def test_writing_a_policy_is_idempotent(lab: Lab) -> None:
    cluster = lab.cluster("n1", "n2", "n3")

    def run(check: bool = False, **wish: t.Any) -> dict[str, t.Any]:
        return run_module(acl_policy.main, lab.params(cluster, name="Readers", **wish), check)

    assert run(check=True, policy=POLICY)["diff"] == {"before": "", "after": POLICY}
    assert cluster.policies == {}
    assert run(policy=POLICY)["changed"]
    assert cluster.policies == {"readers": POLICY}, "policy names are not case-sensitive"
    assert not run(policy=SAME[0])["changed"]
    assert cluster.policies == {"readers": POLICY}
    assert run(policy=OTHER[0])["changed"]
    assert run(state="absent")["policy"] == ""
    assert not run(state="absent")["changed"]
    assert cluster.policies == {}


def test_a_policy_without_a_name_is_refused(lab: Lab) -> None:
    with pytest.raises(ModuleFailed, match="name is empty"):
        run_module(acl_policy.main, lab.params(lab.cluster("n1"), name="  ", policy=POLICY))


def test_several_policies_are_written_in_one_call(lab: Lab) -> None:
    cluster = lab.cluster("n1", "n2", "n3")

    def run(check: bool = False, **wish: t.Any) -> dict[str, t.Any]:
        return run_module(acl_policy.main, lab.params(cluster, **wish), check)

    with pytest.raises(ModuleFailed, match="cannot be read in line 1"):
        run(policies={"readers": POLICY, "others": 'path "b'})
    assert cluster.policies == {}, "all are read before the first is written"
    assert run(policies={"Readers": POLICY})["written"] == ["readers"]
    both = {"readers": SAME[0], "others": OTHER[0]}
    predicted = run(check=True, policies=both)
    assert (predicted["written"], [diff["after"] for diff in predicted["diff"]]) == (["others"], [OTHER[0]])
    assert run(policies=both)["changed"]
    assert not run(policies=both)["changed"]
    assert cluster.policies == {"readers": POLICY, "others": OTHER[0]}
    assert run(policies=dict.fromkeys(both), state="absent")["written"] == list(both)
    assert cluster.policies == {}


@pytest.mark.parametrize("check", [True, False])
def test_permissions_for_all_policies_are_checked_before_any_write(lab: Lab, check: bool) -> None:
    cluster = lab.cluster("n1")
    cluster.capabilities = ["read"]
    with pytest.raises(ModuleFailed, match="no policy of this token allows to update sys/policies/acl/a"):
        run_module(acl_policy.main, lab.params(cluster, policies={"a": POLICY, "b": POLICY}), check)
    assert cluster.policies == {}


def test_permissions_are_checked_on_the_unencoded_path(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    """Policies name the plain path, whereas the request encodes a slash in the name."""
    asked: list[str] = []
    monkeypatch.setattr(acl_policy.capabilities, "check", lambda client, needs: asked.extend(needs))
    wish = lab.params(lab.cluster("n1"), name="team/app", policy='path "a" { capabilities = ["read"] }')
    assert run_module(acl_policy.main, wish, True)["changed"]
    assert asked == ["sys/policies/acl/team/app"]


def test_a_partial_failure_reports_the_written_policies(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = lab.cluster("n1")
    node = lab.nodes["n1"]
    answer = node.answer
    monkeypatch.setattr(
        node, "answer", lambda m, p, t, r: (400, ["no"]) if m == "PUT" and p.endswith("/b") else answer(m, p, t, r)
    )
    with pytest.raises(ModuleFailed, match="completed before the error: wrote a") as caught:
        run_module(acl_policy.main, lab.params(cluster, policies={"a": POLICY, "b": POLICY, "c": POLICY}))
    assert (caught.value.result["changed"], caught.value.result["written"]) == (True, ["a"])


def test_a_policy_can_be_a_dictionary(lab: Lab) -> None:
    """ansible-core 2.18 converts the contents of a JSON file to a dictionary."""
    cluster = lab.cluster("n1")
    policy = {"path": {"kv/*": {"capabilities": ["read"], "x": True}}}
    for wish in ({"name": "a", "policy": policy}, {"policies": {"a": policy}}):
        cluster.policies.clear()
        assert run_module(acl_policy.main, lab.params(cluster, **wish))["changed"]
        assert json.loads(cluster.policies["a"]) == policy
        assert not run_module(acl_policy.main, lab.params(cluster, **wish))["changed"]
    assert not run_module(acl_policy.main, lab.params(cluster, name="a", policy=json.dumps(policy, indent=2)))[
        "changed"
    ]


@pytest.mark.parametrize(
    ("wish", "text"),
    [
        ({"policies": {"a": POLICY, "A": POLICY}}, "the policy a is given twice"),
        ({"policies": {"a": None}}, "the policy a has no text"),
        ({"name": "a"}, "the policy a has no text"),
        ({"name": "a", "policies": {}}, "mutually exclusive"),
        ({}, "one of the following is required: name, policies"),
        ({"policies": {"default": ""}, "state": "absent"}, "the policy default cannot be removed"),
    ],
)
def test_invalid_options_are_refused(lab: Lab, wish: dict[str, t.Any], text: str) -> None:
    with pytest.raises(ModuleFailed, match=text):
        run_module(acl_policy.main, lab.params(lab.cluster("n1"), **wish))
