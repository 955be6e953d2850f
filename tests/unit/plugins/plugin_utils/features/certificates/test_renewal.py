# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the plan of renew_certificates, with real certificates."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Node
from ansible_collections.holdfast.raft.plugins.modules import holdfast_pki
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.certificates import steps as renew_certificates
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers.options import pki_options
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status import closing
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import expecting
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import Servers, run_inputs, run_step

EXPIRING = {"holdfast_pki_valid_days": 800, "holdfast_pki_renew_before_days": 400}


@pytest.fixture
def renew(tmp_path):
    """Provide a function that plans a renewal for the installed host n1 and the bare host n2."""
    run_module(holdfast_pki.main, pki_options(run_inputs(holdfast_home=str(tmp_path), hosts={"n1": {}})))
    seen = {name: (tmp_path / "pki" / file).read_text() for name, file in (("ca", "ca.pem"), ("certificate", "n1.pem"))}

    def planned(of_host=(), inspection=(), **given):
        hosts = {"n1": {"_holdfast_node_seen": {**seen, **dict(inspection)}, **dict(of_host)}, "n2": {}}
        return renew_certificates.renew(
            run_inputs("renew_certificates", holdfast_home=str(tmp_path), hosts=hosts, **given), Servers(), {}
        )

    return planned


@pytest.mark.parametrize(("given", "due"), [({}, False), (EXPIRING, True)])
def test_only_installed_certificates_that_expire_are_due(renew, given, due):
    found = renew(**given)
    assert (found["installing"], found["certificates_due"]) == (["n1"], due)


@pytest.mark.parametrize(
    ("given", "planned", "installing"), [({}, [], []), ({}, ["reload"], ["n1"]), (EXPIRING, [], ["n1"])]
)
def test_a_running_server_is_visited_again_only_if_something_would_change(renew, given, planned, installing):
    assert renew(inspection={"running": True, "planned": planned}, **given)["installing"] == installing


def test_a_pending_change_of_address_is_not_applied(renew):
    with pytest.raises(RaftError, match=r"n1\.pem needs more than a renewal \(other names\)"):
        renew({"holdfast_node_api_addr": "https://new:8200"}, **EXPIRING)


def test_no_new_ca_is_made(renew, tmp_path):
    (tmp_path / "pki" / "ca.key").unlink()
    with pytest.raises(RaftError, match="the cluster has a CA"):
        renew(holdfast_pki_new_ca=True)


@pytest.mark.parametrize("given", [{"holdfast_pki": False}, {"holdfast_service": "vault"}])
def test_certificates_from_elsewhere_are_left_alone(renew, given):
    assert renew(**given)["installing"] == []


URL = "https://n1:8200"
REJECTS = Node(URL, error="handshake", untrusted=True)
SEALED = Node(URL, initialized=True)


@pytest.mark.parametrize(
    ("nodes", "has_new_ca", "error"),
    [
        ([REJECTS] * 9, True, r"(?s)not in service.*ca\.pem has changed.*status"),
        ([Node(URL, error="EOF", silent=True)] * 9, True, "not in service"),
        ([REJECTS] * 9, False, ""),
        ([REJECTS, SEALED], True, ""),
        ([Node(URL, error="refused", silent=True, port_state="closed")], True, ""),
    ],
    ids=["old CA in memory", "lost alert", "another cause", "slow reload", "stopped"],
)
def test_a_new_ca_fails_the_run_while_the_servers_reject_their_clients(clock, monkeypatch, nodes, has_new_ca, error):
    monkeypatch.setattr(closing, "check_result", lambda *_arguments: {})
    host = {"holdfast_node_api_addr": URL, "_holdfast_node_seen": {"changed": True}}
    settings = {"tls_client_ca_file": "/etc/ca.pem"}
    inputs = run_inputs("renew_certificates", hosts={"n1": host}, holdfast_node_listener_settings=settings)
    plan = {**inputs.described(), **closing.plan_check(inputs, {"n1": REJECTS}), "installing": ["n1"]}
    plan["client_files"] = {plan["ca"]: "now"} if has_new_ca else {}
    with expecting(error):
        run_step(inputs, "check_result", plan, Servers(statuses=[{"nodes": [node.as_dict()]} for node in nodes]))
