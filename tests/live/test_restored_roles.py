# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that raft_snapshot keeps the roles and is idempotent, on holdfast and on the program in BAO_BIN."""

from __future__ import annotations

import shutil
import time

import pytest
from ansible.module_utils import basic

from ansible_collections.holdfast.raft.plugins.modules import raft_info, raft_peer, raft_snapshot
from ansible_collections.holdfast.raft.tests.live.test_module_examples import (  # pylint: disable=unused-import
    site,  # noqa: F401
)
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module

pytestmark = pytest.mark.gate
AUTOPILOT_S = 6  # With the settings of these tests, autopilot acts on a replaced list within this time.


@pytest.fixture
def warnings(monkeypatch):
    texts = []
    monkeypatch.setattr(basic.AnsibleModule, "warn", lambda _module, text: texts.append(text))
    return texts


def run(servers, module, check=False, **options):
    return run_module(module.main, {**servers.options("n1", "n2", "n3", ca_cert=servers.ca), **options}, check)


def voters(servers):
    time.sleep(AUTOPILOT_S)
    members = servers.api("GET", "sys/storage/raft/configuration").json()["data"]["config"]["servers"]
    return sorted(member["node_id"] for member in members if member["voter"])


def test_a_restore_keeps_the_roles(site, warnings):  # noqa: F811
    site.initialise()
    site.grow("n2", "n3")
    first, second = (str(site.place / name) for name in ("first.snap", "second.snap"))
    restore = {"state": "restored", "url": site.urls("n1", "n2", "n3", "unused"), **site.keys}
    run(site, raft_snapshot, path=first)
    if site.vault:  # It has no non-voters without a licence.
        assert run(site, raft_snapshot, path=first, **restore)["unset_roles"] == {}
        assert (voters(site), warnings) == (["n1", "n2", "n3"], [])
        return
    run(site, raft_peer, node_ids=["n1", "n3"], non_voters=["n2"])
    run(site, raft_snapshot, path=second)
    run(site, raft_peer, node_ids=["n2"], non_voters=["n1", "n3"])  # The second snapshot lists this leader.
    warnings.clear()
    for path in (first, second):
        assert run(site, raft_snapshot, check=True, path=path, **restore)["unset_roles"] == {}
        assert run(site, raft_snapshot, path=path, **restore)["unset_roles"] == {}
        assert (voters(site), warnings) == (["n2"], [])

    site["n3"].stop()
    assert run(site, raft_snapshot, path=first, **restore)["unset_roles"] == {}
    assert voters(site) == ["n2"]


def test_a_dry_run_predicts_the_restore_of_another_cluster(site, warnings):  # noqa: F811
    site.initialise()
    path = str(site.place / "other.snap")
    run(site, raft_snapshot, path=path)
    other_keys = str(shutil.move(site.place / "init.json", site.place / "other.json"))
    site["n1"].wipe()
    site["n1"].start()
    site.initialise()
    site.join("n2", "n1", ca_cert=site.ca, non_voter=not site.vault)
    outcomes = []
    for check in (True, False):
        warnings.clear()
        options = {"state": "restored", "force": True, "take_over": True, "shares_file": other_keys}
        result = run(site, raft_snapshot, check, path=path, **options)
        outcomes.append((result["foreign"], result["unset_roles"], sorted(warnings)))
    assert outcomes[0] == outcomes[1]
    assert result["foreign"]
    is_openbao = run(site, raft_snapshot, path=path, state="checked", shares_file=other_keys)["product"] == "OpenBao"
    assert result["unset_roles"] == ({"voter": [], "non_voter": ["n2"]} if is_openbao else {})


def test_saving_again_with_a_periodic_token_changes_nothing(site):  # noqa: F811
    site.initialise()
    token = site.api("POST", "auth/token/create", {"period": "100s"}).json()["auth"]["client_token"]
    options = {"token_file": None, "token": token, "url": site.urls("n1")}
    path = str(site.place / "a.snap")
    time.sleep(11)
    assert run(site, raft_snapshot, path=path, **options)["changed"]
    assert site.api("POST", "auth/token/lookup", {"token": token}).json()["data"]["ttl"] >= 90
    time.sleep(3)
    run(site, raft_info, **options)
    assert not run(site, raft_snapshot, path=path, **options)["changed"]
