# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the report and the result of the playbook seal."""

from __future__ import annotations

from unittest import mock

import pytest
from framework.next_steps import steps_in

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Node
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status import show
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import Servers, run_inputs, run_step

STATES = {
    "s": {"initialized": True},
    "u": {"initialized": True, "sealed": False},
    "l": {"initialized": True, "sealed": False, "is_leader": True},
    "?": {"error": "timed out", "port_state": "silent"},
    "x": {"error": "Connection refused", "port_state": "closed"},
}
SAFE = "secrets cannot be read"


@pytest.fixture(autouse=True)
def output_settings(monkeypatch):
    """Replace the settings of Ansible's output, which exist only in a playbook run."""
    monkeypatch.setattr(show, "constants", mock.Mock())


def urls(numbers):
    return [f"https://n{number}:8200" for number in numbers]


def report(product, states, sealed, forwarding="", result=None, **options):
    """Run the step for servers with these letters of STATES. `sealed` and `forwarding` have the servers' numbers."""
    nodes = [
        Node(url=url, product=product * (state not in "?x"), **STATES[state]).as_dict()
        for url, state in zip(urls("12345"), states)
    ]
    result = {"forwarding": urls(forwarding), **(result or {})}
    options.setdefault("hosts", {f"n{number + 1}": {} for number in range(len(states))})
    run = run_inputs("seal", result={"sealed": urls(sealed), **result}, holdfast_cluster_name="prod", **options)
    return run_step(run, "report_seal", run.described(), Servers(statuses={"nodes": nodes}))


@pytest.mark.parametrize(
    ("states", "sealed", "options", "lines"),
    [
        ("sss", "123", {}, [SAFE, "sealed n1, n2, n3", "cluster prod is sealed"]),
        ("sss", "", {}, [SAFE, "nothing changed", "already sealed: n1, n2, n3", "cluster prod is sealed"]),
        ("ss?", "123", {}, [SAFE, "sealed n1, n2, n3", "cluster prod is sealed"]),
        ("luu", "123", {"check_mode": True}, [f"after a real run, {SAFE}", "would have sealed n1, n2, n3"]),
        (
            "uss",
            "2",
            {},
            [
                *(SAFE, "sealed n2", "already sealed: n3", "still unsealed: n1", "next:"),
                "# on n1, to remove the keys from its memory:",
                "systemctl disable --now vault",
            ],
        ),
        (
            "slu",
            "1",
            {"limit": ["n1"]},
            ["secrets can still be read: n2 is unsealed and leads", "sealed n1", "still unsealed: n2, n3"],
        ),
    ],
)
def test_a_successful_run_reports_every_server(states, sealed, options, lines):
    found = report("Vault", states, sealed, **options)
    assert (found["summary"], found["fault"]) == (lines, "")
    assert [step["command"] for step in found["reported"]["next"]] == [line for line in lines if "systemctl" in line]


@pytest.mark.parametrize(
    ("product", "states", "sealed", "forwarding", "steps"),
    [
        ("OpenBao", "s?u", "1", "3", ["openbao   # on n3", "openbao   # on n2, as soon as you can log in"]),
        ("Vault", "sux", "1", "2", ["vault   # on n2", "vault   # on n3, unless its server is stopped already"]),
        ("OpenBao", "ss?", "12", "", ["openbao   # on n3, as soon as you can log in"]),
        (
            "holdfast",
            "ss?",
            "12",
            "",
            [
                "holdfast   # on n3, as soon as you can log in",
                "holdfast   # on n1, only if you cannot stop n3",
                "holdfast   # on n2, only if you cannot stop n3",
            ],
        ),
    ],
)
def test_a_cluster_that_may_serve_fails_the_run(product, states, sealed, forwarding, steps):
    found = report(product, states, sealed, forwarding)
    commands = [f"systemctl disable --now {step}" for step in steps]
    assert found["summary"][0].startswith("secrets may still be read: ")
    assert steps_in(found["summary"])[-len(steps) - 1 :] == ["next:", *commands]
    assert steps_in(found["fault"].splitlines()[1:]) == commands


def test_only_voters_count_without_the_membership():
    non_voter = {"holdfast_node_non_voter": True}
    hosts = {"n1": {}, "n2": {}, "n3": {}, "n4": non_voter, "n5": non_voter}
    assert report("OpenBao", "ssuu?", "12", "234", hosts=hosts)["fault"] == ""


def test_hosts_with_one_address_are_not_sealed_together():
    hosts = {name: {"holdfast_node_api_addr": "https://n1:8200"} for name in ("n1", "n2", "n3")}
    found = report("Vault", "s", "1", hosts=hosts)
    assert "no address of its own: n2, n3" in found["summary"]
    assert "one of n2, n3 could be elected" in found["fault"]


def test_a_member_outside_the_inventory_counts():
    members = [{"node_id": name, "address": f"{name}:8201", "api_address": "", "voter": True} for name in "abc"]
    hosts = {"n1": {"holdfast_node_id": "a"}, "n2": {"holdfast_node_id": "b"}}
    found = report("Vault", "su", "1", "2", {"members": members}, hosts=hosts)
    assert ("one of n2, c could be elected" in found["fault"], "not in the inventory: c" in found["summary"]) == (1, 1)


@pytest.mark.parametrize("limit", [[], ["n1"]])
def test_an_error_of_the_module_fails_the_run(limit):
    found = report("Vault", "ssu", "12", "3", {"msg": "n3 answered 500"}, limit=limit)
    assert (found["summary"][0].startswith("secrets may still be read"), found["fault"]) == (True, "n3 answered 500")


def test_a_local_server_is_stopped_by_its_supervisor():
    local = {"holdfast_node_service_manager": "process", "holdfast_node_prefix": "/o", "holdfast_node_run_dir": "/r"}
    found = report("Vault", "s?u", "1", "3", hosts={f"n{n}": {"holdfast_node_instance": n} for n in "123"}, **local)
    assert "python3 -I /o/current/libexec/supervise.py stop --run /r/3   # on n3" in steps_in(found["summary"])


def test_a_forecast_that_depends_on_an_election_only_warns():
    forecast = report("OpenBao", "lu?", "1", "2", check_mode=True)
    assert forecast["fault"] == ""
    assert forecast["summary"][-1].startswith("WARNING: an election decides")


@pytest.mark.parametrize(("product", "states", "sealed"), [("holdfast", "lu?", "12"), ("Vault", "l??", "1")])
def test_a_certain_forecast_fails_and_asks_for_nothing_now(product, states, sealed):
    fault = report(product, states, sealed, check_mode=True)["fault"]
    assert "You would then have to stop these servers" in fault
