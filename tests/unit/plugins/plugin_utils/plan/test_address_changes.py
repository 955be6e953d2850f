# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the rules for new addresses and certificates, and of the controller's part of their rollback."""

from __future__ import annotations

import re

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import addresses
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import first_error
from ansible_collections.holdfast.raft.tests.unit.plugins.certificates import issued
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import Servers, run_inputs, step

ALIASES = {"holdfast_node_instance": "i#"}


def tunnelled(**variables):
    """Return three hosts with loopback API addresses. In a value, # stands for the host's number."""
    variables = {"holdfast_node_api_addr": "https://127.0.0.1:82#0", **variables}
    return {f"n{digit}": {name: value.replace("#", digit) for name, value in variables.items()} for digit in "123"}


@pytest.mark.parametrize("playbook", ["build", "grow", "upgrade", "rolling_restart"])
@pytest.mark.parametrize(
    "variables",
    [
        {},
        {"ansible_host": "192.0.2.#", **ALIASES},
        {"ansible_host": "127.0.0.1", "ansible_port": "222#"},
        {"holdfast_node_api_addr": "https://localhost:8200"},
        {"holdfast_node_api_addr": "https://[::1]:82#0", "holdfast_node_cluster_addr": "n#"},
        {"holdfast_node_api_addr": "n#", "holdfast_node_cluster_addr": "127.0.1.#"},
    ],
)
def test_loopback_addresses_on_several_machines_are_refused(playbook, variables):
    assert "holdfast_proxy: ssh" in first_error(
        run_inputs(playbook, ["n1"], hosts=tunnelled(**variables), check_mode=True)
    )


@pytest.mark.parametrize(
    ("playbook", "variables", "extra_variables"),
    [
        ("build", {"ansible_connection": "local", **ALIASES}, {}),
        ("build", {"ansible_host": "192.0.2.1", **ALIASES}, {}),
        ("build", ALIASES, {}),
        ("snapshot", {}, {}),
        ("status", {}, {}),
        ("unseal", {}, {}),
        ("rolling_restart", {}, {"holdfast_service": "vault"}),
        ("rolling_restart", {}, {"holdfast_reboot": True}),
    ],
)
def test_harmless_loopback_addresses_are_accepted(playbook, variables, extra_variables):
    assert first_error(run_inputs(playbook, hosts=tunnelled(**variables), **extra_variables)) == ""


def test_the_inspection_tells_machines_apart():
    hosts = tunnelled(**ALIASES)
    for name, variables in hosts.items():
        variables["_holdfast_node_seen"] = {"network_id": name}
    with pytest.raises(RaftError, match="several machines"):
        step("build", "plan")(run_inputs(hosts=hosts), None, {})


@pytest.mark.parametrize(
    ("playbook", "variables", "remedy"),
    [("rolling_restart", {}, "build first"), ("build", {"holdfast_pki": False}, "holdfast_tls_cert")],
)
def test_a_stored_certificate_for_another_address_is_refused(tmp_path, playbook, variables, remedy):
    hosts = {"n1": {"_holdfast_node_seen": {"certificate": issued(tmp_path / "pki", "DNS:n1")["tls_cert_content"]}}}
    issued(tmp_path / "pki", "DNS:other")
    with pytest.raises(RaftError, match=f"lacks n1.*{remedy}"):
        step(playbook, "plan")(run_inputs(playbook, hosts=hosts, holdfast_home=str(tmp_path), **variables), None, {})


@pytest.mark.parametrize(
    ("inspection", "age_days", "new_key", "is_restored"),
    [
        pytest.param({}, 0, False, True, id="rolled back"),
        pytest.param({"restart": True}, 0, False, True, id="not reached"),
        pytest.param({"restart": False}, 0, False, False, id="moved"),
        pytest.param({}, 31, False, False, id="expired"),
        pytest.param({}, 0, True, False, id="rotated"),
    ],
)
def test_a_failed_build_restores_the_stored_certificate(tmp_path, inspection, age_days, new_key, is_restored):
    old = issued(tmp_path / "pki", "DNS:old", age_days=age_days)["tls_cert_content"]
    new = issued(tmp_path / "pki", "DNS:n1", new_key=new_key)["tls_cert_content"]
    hosts = {"n1": {"_holdfast_node_seen": {"certificate": old.strip(), **inspection}}}
    run = run_inputs(hosts=hosts, holdfast_home=str(tmp_path), result={"fault": "failed", "inspecting": []})
    with pytest.raises(RaftError, match=r"^failed$"):
        step("build", "fail")(run, None, {})
    assert (tmp_path / "pki" / "n1.pem").read_text() == (old if is_restored else new)


@pytest.mark.parametrize(
    ("configured", "silent", "expected"),
    [
        ("https://old:8200", ["https://n1:8200"], "https://old:8200"),
        ("https://balancer:8200", [], "https://n1:8200"),
        ("http://old:8200", ["https://n1:8200"], "https://n1:8200"),
    ],
)
def test_a_server_is_found_after_its_rollback(configured, silent, expected):
    run = run_inputs(hosts={"n1": {"_holdfast_node_seen": {"api_addr": configured}}}, result={"host": "n1"})
    located = step("build", "locate_rolled_back")(run, Servers(raft_info={"not_answering": silent}), run.described())
    assert (located["url"], located["url_of"]) == (expected, {"n1": expected})


STAGING = {"VAULT_TLS_SERVER_NAME": "staging.example.com"}


@pytest.mark.parametrize(
    ("env", "host_variables", "variables", "is_refused"),
    [
        (STAGING, {}, {}, True),
        ({}, {}, {}, False),
        ({**STAGING, "VAULT_SKIP_VERIFY": "1"}, {}, {}, True),
        (STAGING, {"holdfast_pki_subject_alt_names": ["DNS:staging.example.com"]}, {}, False),
        (STAGING, {}, {"holdfast_tls_server_name": "n1"}, False),
        (STAGING, {}, {"holdfast_pki": False}, False),
    ],
)
def test_a_server_name_from_the_environment_must_be_in_new_certificates(env, host_variables, variables, is_refused):
    error = addresses.check_server_name(run_inputs(hosts={"n1": host_variables}, env=env, **variables))
    assert ("unset VAULT_TLS_SERVER_NAME" in error) == is_refused


@pytest.mark.parametrize(
    ("old_name", "variables", "advice"),
    [
        ("localhost", {}, "build.yml -e holdfast_tls_server_name=localhost$"),
        ("localhost", {"holdfast_leave_sealed": True}, "key holders can unseal it with -e holdfast_tls_server_name="),
        ("old", {}, "or else stop those servers. Run: .*build.yml$"),
        ("n1", {}, "^$"),
        ("localhost", {"holdfast_tls_server_name": "localhost"}, "^$"),
        ("localhost", {"holdfast_pki": False}, "certificate of n1 lacks its API address. Provide one"),
        ("n1", {"holdfast_pki": False}, "^$"),
        ("localhost", {"holdfast_pki": False, "holdfast_tls_server_name": "localhost"}, "^$"),
    ],
)
def test_a_certificate_that_lacks_a_new_api_address_gets_advice(tmp_path, old_name, variables, advice):
    issued(tmp_path / "pki", f"DNS:{old_name}")
    inputs = run_inputs("unseal", hosts={"n1": {}}, holdfast_home=str(tmp_path), **variables)
    assert re.search(advice, addresses.api_change_advice(inputs))


@pytest.mark.parametrize("is_untrusted", [True, False])
def test_unseal_gives_that_advice_only_after_a_rejected_certificate(tmp_path, is_untrusted):
    issued(tmp_path / "pki", "DNS:localhost")
    hosts = {
        "n1": {"ansible_failed_result": {"symptoms": [["other_name" if is_untrusted else "closed", "https://n1:8200"]]}}
    }
    inputs = run_inputs("unseal", hosts=hosts, holdfast_home=str(tmp_path), result={"fault": "no", "inspecting": []})
    with pytest.raises(RaftError) as raised:
        step("unseal", "fail")(inputs, None, {})
    assert ("holdfast_tls_server_name=localhost" in str(raised.value)) == is_untrusted


@pytest.mark.parametrize("keeps_change", [True, False])
def test_the_error_says_what_a_server_keeps_without_a_rollback(keeps_change):
    hosts = {"n1": {"_holdfast_node_seen": {"keeps_change": keeps_change}}}
    run = run_inputs(hosts=hosts, result={"host": "n1", "error": "timed out"})
    error = step("build", "locate_rolled_back")(run, None, run.described())["error"]
    assert error.startswith("timed out")
    assert ("keeps its new version, configuration and certificate" in error) == keeps_change
