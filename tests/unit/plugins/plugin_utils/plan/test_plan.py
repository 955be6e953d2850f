# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of building a plan from the inventory and the run's variables."""

from __future__ import annotations

import dataclasses
import typing as t

import pytest
from ansible.errors import AnsibleFilterError, AnsibleUndefinedVariable

from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.controller import Templated
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.values import RunVariables
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.variables import SETTINGS
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import HOME, run_inputs

INIT = f"{HOME}/prod/secrets/init.json"


def test_empty_variables_count_as_unset() -> None:
    """For example, `-e holdfast_home=$UNSET` must not move the key directory to /pki."""
    empty = run_inputs(**{**dict.fromkeys(SETTINGS, ""), "holdfast_home": f"{HOME}/prod"}).described()
    absent = run_inputs().described()
    assert {**empty, "made_at": 0} == {**absent, "made_at": 0}
    assert (empty["leave_sealed"], empty["name"]) == (False, "holdfast")


@pytest.mark.parametrize(
    ("given", "env", "file", "command", "apart"),
    [
        ({}, {}, INIT, [], False),
        ({"holdfast_token": "s.a"}, {}, "", [], True),
        ({}, {"VAULT_TOKEN": "s.a"}, "", [], True),
        ({"holdfast_token_file": "/t", "holdfast_token": "s.a"}, {"BAO_TOKEN": "s.b"}, "/t", [], True),
        ({"holdfast_token_command": "get 'my token'"}, {}, "", ["get", "my token"], True),
        ({"holdfast_shares_command": ["keys", "a b"]}, {}, "", ["keys", "a b"], False),
        ({"holdfast_secrets_dir": "/s"}, {}, "/s/init.json", [], False),
    ],
)
def test_the_token_source_is_selected(
    given: dict[str, t.Any], env: dict[str, str], file: str, command: list[str], apart: bool
) -> None:
    keys = run_inputs(**given, env=env).paths.keys
    assert (keys.token_file, keys.token_command, keys.has_separate_token) == (file, command, apart)


def test_a_newly_initialised_cluster_uses_its_own_token() -> None:
    """The new cluster does not know the token that AWX injects."""
    made = run_inputs(env={"VAULT_TOKEN": "s.of-awx"}, holdfast_token_file="/t")
    assert made.api()["token_file"] == "/t"
    assert made.api(root_token=True)["token_file"] == INIT


@pytest.mark.parametrize(
    ("given", "env", "ca", "trusted", "own"),
    [
        ({}, {}, f"{HOME}/prod/pki/ca.pem", f"{HOME}/prod/pki/ca.pem", True),
        ({}, {"BAO_CACERT": "/awx.pem"}, f"{HOME}/prod/pki/ca.pem", "/awx.pem", True),
        ({"holdfast_ca_cert": "/c.pem"}, {}, "/c.pem", "/c.pem", False),
        ({"holdfast_ca_cert": "", "holdfast_pki": "no"}, {"BAO_CACERT": "/awx.pem"}, "", "", False),
        ({"holdfast_pki": "no"}, {}, "", "", False),
        ({"holdfast_pki": "no"}, {"BAO_CACERT": "/awx.pem"}, "", "/awx.pem", False),
        ({"holdfast_service": "vault"}, {}, "", "", False),
        (
            {"holdfast_service": "vault", "holdfast_pki_dir": "/p"},
            {"VAULT_CACERT": "/awx.pem"},
            "",
            "/awx.pem",
            False,
        ),
    ],
)
def test_the_ca_is_selected(given: dict[str, t.Any], env: dict[str, str], ca: str, trusted: str, own: bool) -> None:
    """The first CA is installed on the hosts, and the second verifies API requests."""
    found = run_inputs("status", **given, env=env).paths.certificates
    assert (found.ca, found.trusted, found.own_ca) == (ca, trusted, own)


@pytest.mark.parametrize("playbook", ["build", "grow", "rebuild"])
def test_a_run_that_creates_the_ca_trusts_no_other(playbook: str) -> None:
    assert run_inputs(playbook, env={"VAULT_CACERT": "/staging.pem"}).api()["ca_cert"] == f"{HOME}/prod/pki/ca.pem"


def test_hosts_marked_for_removal_are_excluded() -> None:
    """Otherwise they would get an uninitialised server that anyone could initialise."""
    found = run_inputs(holdfast_remove="n2").described()
    assert found["wanted"] == list(found["members"]) == ["n1", "n3"]
    assert found["api"]["url"] == ["https://n1:8200", "https://n3:8200"]


@pytest.mark.parametrize(
    ("hosts", "removed", "leavers"),
    [
        ({"n8": {}, "n9": {}}, "n9", ["n8", "n9"]),
        ({"n8": {"holdfast_cluster_name": "other"}, "n9": {}}, "n9", ["n9"]),
        ({"n8": {"holdfast_cluster_name": "holdfast"}, "n9": {"holdfast_cluster_name": "other"}}, "n9", ["n8"]),
        ({"n8": {}}, "nobody", ["n8"]),
    ],
)
def test_removed_and_retired_hosts_are_identified(hosts: dict[str, t.Any], removed: str, leavers: list[str]) -> None:
    """n8 is in the group of retired hosts, and n9 is in an unrelated group."""
    groups = {"holdfast_retired": ["n8"], "others": [host for host in hosts if host == "n9"]}
    assert run_inputs("shrink", hosts={"n1": {}, **hosts}, groups=groups, holdfast_remove=removed).leavers == leavers


def test_a_role_only_variable_is_refused() -> None:
    with pytest.raises(
        AnsibleFilterError, match="host n1: holdfast_node_storage is for the role alone, use holdfast_storage"
    ):
        run_inputs(hosts={"n1": {"holdfast_node_storage": "postgresql"}}).described()


def test_node_ids_map_to_hosts_and_urls() -> None:
    found = run_inputs(hosts={"a": {"holdfast_node_instance": "one", "holdfast_node_become": "no"}, "b": {}}).named(
        {"b": "sec-2"}
    )
    assert found["url_of"] == {"a": "https://a:8200", "sec-2": "https://b:8200"}
    assert found["host_of"] == {"a": "a", "sec-2": "b"}
    sides = [(member["restart_lock_file"], member["become"]) for member in found["members"].values()]
    assert sides == [("/etc/holdfast/one/turn", False), ("/etc/holdfast/default/turn", True)]


def test_false_and_decimal_values_are_normalised() -> None:
    """A playbook's own variables use false for unset, and may write integers with a decimal point."""
    given = run_inputs(
        holdfast_service=False, holdfast_ca_cert=False, holdfast_wait_timeout="120.0", holdfast_secret_shares=5.0
    )
    assert (given.service, given.variables.number("holdfast_wait_timeout", 1)) == ("", 120)
    assert given.paths.certificates.own_ca


def test_a_host_marked_for_removal_is_still_sealed() -> None:
    """It remains a member until the shrink playbook has run."""
    assert run_inputs("seal", holdfast_remove="n3").described()["play_urls"] == [
        "https://n1:8200",
        "https://n2:8200",
        "https://n3:8200",
    ]
    assert run_inputs("seal", holdfast_remove="n3", limit=["n3"]).described()["play_urls"] == ["https://n3:8200"]


def test_a_variable_with_undefined_references_uses_the_default() -> None:
    """An example is `holdfast_snapshot_dir: "{{ my_snapshots }}"` in a run that saves no snapshot."""

    def template(value: t.Any) -> t.Any:
        if value == "{{ nowhere }}":
            raise AnsibleUndefinedVariable("'nowhere' is undefined")
        return value

    given = RunVariables(Templated({"holdfast_home": "/a", "holdfast_snapshot_dir": "{{ nowhere }}"}, template))
    assert (given.text("holdfast_home"), given.text("holdfast_snapshot_dir", "default")) == ("/a", "default")


@pytest.mark.parametrize(
    ("word", "non_voter"), [("y", True), ("T", True), (" On", True), (1, True), ("n", False), ("F", False), ("", False)]
)
def test_booleans_as_ansible_reads_them(word: object, non_voter: bool) -> None:
    assert run_inputs(hosts={"n1": {"holdfast_node_non_voter": word}}).members["n1"].non_voter is non_voter


def test_an_invalid_boolean_is_refused() -> None:
    with pytest.raises(AnsibleFilterError, match="holdfast_node_non_voter"):
        run_inputs(hosts={"n1": {"holdfast_node_non_voter": "ja"}}).described()


def test_a_later_step_finds_the_same_members_without_evaluating_other_variables() -> None:
    def template(value: t.Any) -> t.Any:
        evaluated.append(value)
        return value

    evaluated: list[str] = []
    variables = {"holdfast_node_api_addr": "10.0.0.1", "holdfast_snapshot_dir": "/slow"}
    inputs = run_inputs(hosts={"n1": Templated(variables, template)})
    members = dataclasses.replace(inputs, has_checked_hosts=True).members
    assert "/slow" not in evaluated
    assert members == inputs.members
    assert "/slow" in evaluated
