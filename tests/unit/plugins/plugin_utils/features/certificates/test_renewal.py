# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the plan of renew_certificates, with real certificates."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.modules import holdfast_pki
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.certificates import steps as renew_certificates
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers.options import pki_options
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import Servers, run_inputs

EXPIRING = {"holdfast_pki_valid_days": 800, "holdfast_pki_renew_before_days": 400}


@pytest.fixture
def renew(tmp_path):
    """Provide a function that plans a renewal for the installed host n1 and the bare host n2."""
    run_module(holdfast_pki.main, pki_options(run_inputs(holdfast_home=str(tmp_path), hosts={"n1": {}})))
    seen = {name: (tmp_path / "pki" / file).read_text() for name, file in (("ca", "ca.pem"), ("certificate", "n1.pem"))}

    def planned(of_host=(), **given):
        hosts = {"n1": {"_holdfast_node_seen": seen, **dict(of_host)}, "n2": {}}
        return renew_certificates.renew(
            run_inputs("renew_certificates", holdfast_home=str(tmp_path), hosts=hosts, **given), Servers(), {}
        )

    return planned


@pytest.mark.parametrize(("given", "due"), [({}, False), (EXPIRING, True)])
def test_only_installed_certificates_that_expire_are_due(renew, given, due):
    found = renew(**given)
    assert (found["installing"], found["certificates_due"]) == (["n1"], due)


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
