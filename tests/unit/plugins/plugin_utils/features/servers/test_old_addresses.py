# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the refusal to lock out the clients of a former API address."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import addresses
from ansible_collections.holdfast.raft.tests.unit.plugins.certificates import issued
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import expecting
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import JUDGED, Servers, run_inputs, step
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import nodes_of

OLD = "https://192.0.2.11:8200"
REFUSAL = r"n1 would lack 192\.0\.2\.11\. Nothing was changed\. First add .*_alt_names \(IP:192\.0\.2\.11 for n1\)"
BALANCED = {"holdfast_node_settings": {"api_addr": "https://balancer:8200"}}
PINNED = {"holdfast_node_api_addr": "192.0.2.21", "holdfast_node_listen_address": "192.0.2.21:8200"}


def renamed(home, playbook="build", host=None, seen=None, others=None, **variables):
    """Return a run in which n1 has its name as the API address, and was installed with an IP address."""
    certificate = issued(home / "pki", "IP:192.0.2.11", "DNS:localhost")["tls_cert_content"]
    inspection = {"running": True, "certificate": certificate, "api_addr": OLD, **(seen or {})}
    hosts = {"n1": {"_holdfast_node_seen": inspection, **(host or {})}, **(others or {})}
    return run_inputs(playbook, hosts=hosts, holdfast_home=str(home), **variables)


def plan(inputs, port_state="open"):
    servers = Servers(preflight={**JUDGED, "certificates_due": inputs.paths.certificates.issued_by_us})

    def run_module(module, **options):
        if options.get("url") == [OLD]:
            return nodes_of([{"url": OLD, "port_state": port_state}])
        return servers(module, **options)

    return step(inputs.playbook.name, "plan")(inputs, run_module, {})


@pytest.mark.parametrize("playbook", ["build", "grow", "upgrade", "rotate_certificates"])
@pytest.mark.parametrize("check_mode", [False, True])
def test_an_old_address_that_works_stays_in_the_certificate(tmp_path, playbook, check_mode):
    with expecting(REFUSAL):
        plan(renamed(tmp_path, playbook, check_mode=check_mode))


@pytest.mark.parametrize(("playbook", "variables"), [("build", {"holdfast_pki": False}), ("rolling_restart", {})])
def test_a_stored_certificate_must_have_the_old_address_too(tmp_path, playbook, variables):
    inputs = renamed(tmp_path, playbook, **variables)
    issued(tmp_path / "pki", "DNS:n1")
    with expecting("would lack 192.0.2.11.*" + ("holdfast_tls_cert" if variables else "alt_names")):
        plan(inputs)


@pytest.mark.parametrize(
    ("port_state", "is_running", "is_refused"),
    [
        ("stalled", True, True),
        ("route_failed", True, True),
        ("closed", False, True),
        ("closed", True, False),
        ("silent", False, False),
        ("unreachable", True, False),
    ],
)
def test_only_an_address_that_is_gone_may_be_dropped(tmp_path, port_state, is_running, is_refused):
    with expecting(REFUSAL if is_refused else ""):
        plan(renamed(tmp_path, seen={"running": is_running}), port_state)


def test_the_old_address_of_a_server_that_advertises_its_load_balancer_is_found(tmp_path):
    with expecting(REFUSAL):
        plan(renamed(tmp_path, host=BALANCED, seen={"api_addr": "https://balancer:8200"}))


@pytest.mark.parametrize(
    "situation",
    [
        pytest.param({"host": {"holdfast_pki_subject_alt_names": ["IP:192.0.2.11"]}}, id="kept"),
        pytest.param({"seen": {"api_addr": "https://N1.:8200/"}}, id="dropped after the change"),
        pytest.param({"host": {"holdfast_node_api_addr": "https://n1:9200"}}, id="another port"),
        pytest.param({"host": PINNED}, id="the listener moves"),
        pytest.param({"others": {"n2": {"holdfast_node_api_addr": OLD}}}, id="another host has it"),
    ],
)
def test_a_change_that_locks_out_no_client_by_surprise_is_planned(tmp_path, situation):
    assert plan(renamed(tmp_path, **situation))["certificates_due"]


def test_the_advice_for_a_rejected_certificate_has_the_safe_order(tmp_path):
    issued(tmp_path / "pki", "IP:192.0.2.11", "DNS:localhost")
    advice = addresses.api_change_advice(run_inputs("unseal", hosts={"n1": {}}, holdfast_home=str(tmp_path)))
    assert "holdfast_pki_subject_alt_names (IP:192.0.2.11 for n1)" in advice
